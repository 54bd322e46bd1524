#include "manager/cli/commands/schema_raise.h"

#include <stdio.h>

#include "common/model/schema.h"
#include "manager/client/cluster_view.h"
#include "manager/core/state/rules.h"

static uint32_t schema_known(const struct cluster_reply *reply)
{
	return (uint32_t)cluster_reply_counter(reply, SCHEMA_COUNTER, SCHEMA_FIRST);
}

static uint32_t schema_of_state(const struct cluster_view *v)
{
	return (uint32_t)cluster_reply_counter(cluster_view_best(v), "schema", SCHEMA_FIRST);
}

// The manager that knows the fewest schemas. NULL: one of them does not say.
static const struct cluster_reply *find_oldest(const struct cluster_view *v)
{
	const struct cluster_reply *oldest = NULL;
	for (uint32_t i = 0; i < v->n; i++) {
		const struct replica_view *r = &v->items[i];
		if (!r->has_answered) {
			cli_complain("manager %llu (%s) does not answer; all must be there, with the new version: %s",
			             (unsigned long long)r->info.id, r->info.api, r->err.text);
			return NULL;
		}
		if (oldest == NULL || schema_known(&r->reply) < schema_known(oldest))
			oldest = &r->reply;
	}
	return oldest;
}

static enum status ask(struct cli *cli, struct cluster_view *view)
{
	enum status status = cli_read_managers(cli);
	return status != STATUS_DONE ? status : cli_ask_managers(cli, view);
}

static enum status submit_schema(struct cli *cli, uint32_t schema)
{
	struct command_terms terms = { .schema = schema };
	struct change_list nothing = { 0 };
	struct error err = { 0 };
	uint64_t version;
	bool is_unchanged;
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE && client_submit(cli->client, &nothing, &terms, &version, &is_unchanged, &err) != 0)
		status = cli_report(&err);
	return status;
}

enum status schema_raise(struct cli *cli, uint32_t *schema, bool *ret_is_raised)
{
	static struct cluster_view view;
	enum status status = ask(cli, &view);
	if (status != STATUS_DONE)
		return status;
	const uint32_t present = schema_of_state(&view);
	*ret_is_raised = false;
	if (present >= *schema)
		return STATUS_DONE;
	const struct cluster_reply *oldest = find_oldest(&view);
	if (oldest == NULL)
		return STATUS_UNREACHABLE;
	const uint32_t common = schema_known(oldest);
	const uint32_t next = common < *schema ? common : *schema;
	*ret_is_raised = next > present;
	*schema = next > present ? next : present;
	return next > present ? submit_schema(cli, next) : STATUS_DONE;
}

enum status schema_step_for(struct cli *cli, const struct change_list *changes, struct schema_step *ret_step)
{
	static struct cluster_view view;
	const uint32_t needed = rules_schema_for(changes);
	const uint32_t needed_of_nodes = rules_node_schema_for(changes);
	*ret_step = (struct schema_step){ 0 };
	if (needed == SCHEMA_FIRST)
		return STATUS_DONE;
	enum status status = ask(cli, &view);
	if (status != STATUS_DONE)
		return status;
	const struct cluster_reply *leader = cluster_view_best(&view);
	const uint64_t of_nodes = cluster_reply_counter(leader, SCHEMA_NODES_COUNTER, needed);
	ret_step->from = schema_of_state(&view);
	if (ret_step->from < needed) {
		const struct cluster_reply *oldest = find_oldest(&view);
		if (oldest == NULL)
			return STATUS_UNREACHABLE;
		if (schema_known(oldest) >= needed)
			ret_step->to = needed;
		else if (schema_known(leader) >= needed) // an older leader keeps the field, without effect
			error_set(&ret_step->refusal, ERR_VERSION,
			          "manager %llu runs version %s, which knows schema %u, not %u; upgrade it first",
			          (unsigned long long)oldest->id, oldest->program_version, schema_known(oldest), needed);
	}
	if (ret_step->refusal.code == 0 && schema_known(leader) >= needed && of_nodes < needed_of_nodes)
		error_set(&ret_step->refusal, ERR_VERSION,
		          "a mux or agent that is connected knows schema %u, not %u; `anantactl mux list` and `host list` show "
		          "their versions",
		          (uint32_t)of_nodes, needed_of_nodes);
	return STATUS_DONE;
}

static bool has_long_history(const struct store *state)
{
	for (uint32_t i = 0; i < state->histories.n; i++) {
		const struct vip_history *h = store_history(state, i);
		for (uint32_t k = 0; k < h->n_endpoints; k++)
			if (h->endpoints[k].n_generations >= OWNERS_MAX || h->endpoints[k].n_merged > 0)
				return true;
		if (vip_history_count_members(h) > HISTORY_MEMBERS_MAX / 2)
			return true;
	}
	return false;
}

void schema_ask_for_nodes(struct cli *cli, struct store *state)
{
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct message reply;
	struct error err = { 0 };
	if (!has_long_history(state) || client_request(cli->client, &request, MESSAGE_CLUSTER_REPLY, &reply, &err) != 0)
		return;
	state->nodes_schema = (uint32_t)cluster_reply_counter(&reply.cluster, SCHEMA_NODES_COUNTER, SCHEMA_FIRST);
	message_fini(&reply);
}

void schema_step_report(const struct schema_step *step)
{
	if (step->to > step->from)
		fprintf(
			stderr,
			"the cluster is at schema %u now, as `anantactl cluster finalize` does it: it takes no programs of earlier "
			"versions any more\n",
			step->to);
}

// The leader is asked first: nearly always the cluster is at the schema, and the other managers need not be waited for.
enum status schema_submit_if(struct cli *cli, const struct change_list *changes, struct command_terms terms,
                             struct submission *ret)
{
	struct schema_step step;
	*ret = (struct submission){ 0 };
	enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	int code = client_submit(cli->client, changes, &terms, &ret->version, &ret->is_unchanged, &ret->err);
	if (code == ERR_VERSION) {
		status = schema_step_for(cli, changes, &step);
		ret->err = step.refusal;
		if (status != STATUS_DONE || ret->err.code != 0)
			return status;
		struct command_terms raising = terms;
		raising.schema = step.to;
		code = client_submit(cli->client, changes, &raising, &ret->version, &ret->is_unchanged, &ret->err);
		if (code == 0)
			schema_step_report(&step);
	}
	ret->err.code = code;
	return STATUS_DONE;
}

enum status schema_submit(struct cli *cli, const struct change_list *changes, uint64_t *ret_version,
                          bool *ret_is_unchanged)
{
	struct submission s;
	const enum status status = schema_submit_if(cli, changes, (struct command_terms){ 0 }, &s);
	*ret_version = s.version;
	*ret_is_unchanged = s.is_unchanged;
	return status == STATUS_DONE && s.err.code != 0 ? cli_report(&s.err) : status;
}
