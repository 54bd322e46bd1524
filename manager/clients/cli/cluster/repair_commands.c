#include "manager/clients/cli/cluster/repair_commands.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/config/config.h"
#include "manager/core/lineage/lineage_rules.h"

enum { SETTLE_MS = 20000 }; // until a manager no longer reports a rival that has fallen silent

int repair_send(const struct cli *cli, const char *manager, enum repair_step step, const char *about, struct error *err)
{
	struct message request = { .type = MESSAGE_REPAIR_REQUEST, .repair.step = step };
	struct message reply;
	text_copy(request.repair.address, sizeof request.repair.address, about);
	TRY(client_ask(cli->credentials, manager, cli->options->timeout_ms, &request, &reply, err));
	const bool is_done = reply.type == MESSAGE_COMMAND_REPLY;
	message_fini(&reply);
	return is_done ? 0 : error_set(err, ERR_MALFORMED, "it gave an invalid answer");
}

json_t *repair_make_rivals_json(const struct cluster_reply *reply)
{
	static const char *const kinds[] = { "other-history", "other-cluster", "untrusted" };
	json_t *list = json_array();
	for (const struct rival *r = reply->rivals; r < reply->rivals + reply->n_rivals; r++)
		json_array_append_new(list, json_pack("{s:I, s:s, s:s, s:b}", "id", (json_int_t)r->id, "api", r->api, "kind",
		                                      kinds[r->kind], "leads", r->leads));
	return list;
}

int repair_found_cluster(const struct cli *cli, struct error *err)
{
	static struct cluster_view view;
	const struct client_config managers = cli_managers(cli);
	TRY(cluster_view_ask(&managers, false, &view, err));
	const struct replica_view *end = view.items + view.n;
	for (const struct replica_view *r = view.items; r < end; r++)
		if (r->is_member)
			return 0;
	for (const struct replica_view *r = view.items; r < end; r++) {
		const bool is_empty = r->has_lost_data || (r->has_answered && r->reply.stage == STAGE_NEW);
		if (is_empty && repair_send(cli, r->info.api, REPAIR_FOUND, "", &(struct error){}) == 0) {
			fprintf(stderr, "No manager has the site's data, so the one at %s founds a new site.\n", r->info.api);
			break;
		}
	}
	return 0;
}

// ---- cluster keep ----

struct decision {
	char keeper[ENDPOINT_TEXT_BYTES]; // the leader of the side that stays, if it has one
	struct cluster_reply kept;
	struct lineage others; // has only the managers of the other sides
	json_t *yielded;
	bool keeps_member; // a manager that yields stays a member, as after a rollback
};

static int ask_for_history(const struct cli *cli, const char *api, struct cluster_reply *ret_reply, struct error *err)
{
	struct message reply;
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	if (client_ask(cli->credentials, api, cli->options->timeout_ms, &request, &reply, err) != 0)
		return error_prefix(err, "manager %s: ", api);
	const bool has_state = reply.type == MESSAGE_CLUSTER_REPLY && reply.cluster.stage == STAGE_MEMBER;
	if (has_state)
		*ret_reply = reply.cluster;
	message_fini(&reply);
	return has_state ? 0 : error_set(err, ERR_CONFLICT, "the manager at %s has no history of its own", api);
}

static int find_keeper(const struct cli *cli, struct decision *d, struct error *err)
{
	TRY(ask_for_history(cli, d->keeper, &d->kept, err));
	const uint64_t wanted = d->kept.leader_id != 0 ? d->kept.leader_id : d->kept.id;
	for (uint32_t i = 0; i < d->kept.n_replicas; i++)
		if (d->kept.replicas[i].id == wanted && d->kept.replicas[i].api[0] != '\0')
			memcpy(d->keeper, d->kept.replicas[i].api, sizeof d->keeper);
	return wanted != d->kept.id ? ask_for_history(cli, d->keeper, &d->kept, err) : 0;
}

static bool is_rival(const struct cluster_reply *side, const char *api)
{
	for (uint32_t i = 0; i < side->n_rivals; i++)
		if (strcmp(side->rivals[i].api, api) == 0)
			return true;
	return false;
}

// The managers that this command was given may belong to a side that the keeper has never met, or does not report yet.
static int find_separate_leader(const struct cli *cli, struct decision *d, struct error *err)
{
	static struct cluster_view view;
	const struct client_config managers = cli_managers(cli);
	TRY(cluster_view_ask(&managers, false, &view, err));
	const struct replica_view *other = cluster_view_separate_leader(&view, &d->kept);
	for (const struct replica_view *m = view.items; other == nullptr && m < view.items + view.n; m++)
		if (m->has_answered && m->reply.is_leader && is_rival(&m->reply, d->keeper))
			other = m;
	if (other == nullptr)
		return 0;
	struct rival *r = &d->kept.rivals[d->kept.n_rivals++];
	*r = (struct rival){ .id = other->reply.id, .leads = true };
	memcpy(r->api, other->info.api, sizeof r->api);
	return 0;
}

static void print_side(const char *verb, const char *api, const struct cluster_reply *side)
{
	fprintf(stderr, "%s  manager %llu at %s: version %llu, %llu VIPs\n", verb, (unsigned long long)side->id, api,
	        (unsigned long long)side->version, (unsigned long long)cluster_reply_counter(side, "used_vips", 0));
}

static bool lists_number(const struct cluster_reply *side, uint64_t id)
{
	for (uint32_t i = 0; i < side->n_replicas; i++)
		if (side->replicas[i].id == id)
			return true;
	return false;
}

// Returns true if the other manager belongs to the keeper's cluster, and neither side has removed the other's manager.
static bool stays_member(const struct cluster_reply *kept, const struct cluster_reply *other)
{
	if (kept->cluster_id != other->cluster_id || kept->id == other->id || !lists_number(kept, other->id))
		return false;
	return lists_number(other, kept->id) || kept->id > other->last_manager;
}

// Lists the managers that must yield. All managers of a side get the request, or the remaining ones would elect another
// leader.
static void find_others(const struct cli *cli, struct decision *d)
{
	static struct cluster_reply other;
	print_side("stays ", d->keeper, &d->kept);
	for (const struct rival *r = d->kept.rivals; r < d->kept.rivals + d->kept.n_rivals; r++) {
		lineage_remember(&d->others, r->id, r->api);
		if (ask_for_history(cli, r->api, &other, &(struct error){}) != 0) {
			fprintf(stderr, "yields  manager %llu at %s\n", (unsigned long long)r->id, r->api);
			continue;
		}
		print_side("yields", r->api, &other);
		d->keeps_member |= stays_member(&d->kept, &other);
		for (const struct replica_info *m = other.replicas; m < other.replicas + other.n_replicas; m++)
			if (!cluster_reply_has_member_at(&d->kept, m->api))
				lineage_remember(&d->others, m->id, m->api);
	}
}

// A manager that is switched off is no rival yet, and `status` reports it when it comes back.
static enum status make_yield(const struct cli *cli, struct decision *d, const char *api)
{
	struct error err = {};
	if (repair_send(cli, api, REPAIR_YIELD, d->keeper, &err) == 0) {
		json_array_append_new(d->yielded, json_string(api));
		return STATUS_DONE;
	}
	if (!is_rival(&d->kept, api))
		return STATUS_DONE;
	if (!options_has(cli->options, "--force")) {
		cli_complain("the manager at %s does not yield (%s). Run `anantactl reset` on its machine. If that machine is "
		             "no longer yours, add --force",
		             api, err.text);
		return STATUS_REFUSED;
	}
	cli_complain("warning: the manager at %s goes on, and this site no longer looks for it", api);
	return repair_send(cli, d->keeper, REPAIR_FORGET, api, &err) == 0 ? STATUS_DONE : cli_report(&err);
}

static bool follows_keeper(const struct cluster_reply *other, const struct cluster_reply *kept)
{
	return !other->is_yielding && other->leader_id == kept->id && other->term == kept->term;
}

// Returns true if the split is over. A manager still answers for a moment after it has agreed to yield, and saves its
// state as soon as it has stopped.
static bool has_one_side(const struct cli *cli, const struct decision *d)
{
	static struct cluster_reply other;
	for (size_t i = 0; i < json_array_size(d->yielded); i++)
		if (ask_for_history(cli, json_string_value(json_array_get(d->yielded, i)), &other, &(struct error){}) == 0 &&
		    !follows_keeper(&other, &d->kept))
			return false;
	return d->kept.n_rivals == 0;
}

// Waits until the keeper leads. A standby restarts as the voter once the former voter has yielded to it.
static int await_takeover(const struct cli *cli, struct decision *d, struct error *err)
{
	struct polling polling = polling_begin(100, 500, SETTLE_MS);
	do {
		if (ask_for_history(cli, d->keeper, &d->kept, &(struct error){}) == 0 && d->kept.is_leader)
			return 0;
	} while (polling_pause(&polling));
	return error_set(err, ERR_TIMEOUT, "the manager at %s does not take over; see `anantactl status`", d->keeper);
}

static enum status await_end_of_split(const struct cli *cli, struct decision *d)
{
	struct error err = {};
	struct polling polling = polling_begin(100, 500, SETTLE_MS);
	if (d->keeps_member && d->kept.log.lone_voter != 0 && await_takeover(cli, d, &err) != 0)
		return cli_report(&err);
	if (d->kept.is_leader && repair_send(cli, d->keeper, REPAIR_SUPERSEDE, "", &err) != 0)
		return cli_report(&err);
	do {
		if (ask_for_history(cli, d->keeper, &d->kept, &err) != 0)
			return cli_report(&err);
	} while (!has_one_side(cli, d) && polling_pause(&polling));
	if (d->kept.n_rivals == 0)
		return STATUS_DONE;
	cli_complain("the manager at %s still runs apart; run this command again", d->kept.rivals[0].api);
	return STATUS_UNREACHABLE;
}

static enum status end_split(struct cli *cli, struct decision *d)
{
	find_others(cli, d);
	fprintf(stderr, "The site loses the changes of the side that yields. Its managers save them to a file first.\n");
	enum status status = consent_ask(cli->options, "cluster keep", true);
	if (status != STATUS_DONE)
		return status;
	for (uint32_t i = 0; i < d->others.n_managers; i++) {
		const enum status told = make_yield(cli, d, d->others.managers[i].api);
		status = status != STATUS_DONE ? status : told;
	}
	return status == STATUS_DONE ? await_end_of_split(cli, d) : status;
}

static void print_decision(const struct cli *cli, const struct decision *d)
{
	const bool is_changed = d->others.n_managers > 0;
	if (cli->options->is_json) {
		cli_print_json(json_pack("{s:s, s:s, s:O}", "result", is_changed ? "kept" : "unchanged", "manager", d->keeper,
		                         "yielded", d->yielded));
	} else if (is_changed) {
		printf("The site has one history again, that of %s.\n"
		       "Each manager that has yielded saves its state as " MANAGER_YIELDED_FILE " in its data_dir, which "
		       "`anantactl cluster inspect` prints.%s\n",
		       d->keeper, d->keeps_member ? "" : " `anantactl rejoin` gives its server a new manager.");
	} else {
		printf("The manager at %s knows of no other history, so nothing was changed.\n", d->keeper);
	}
}

enum status repair_keep_history(struct cli *cli, const char *operand)
{
	static struct decision d;
	struct manager_names names = {};
	struct error err = {};
	d = (struct decision){};
	if (manager_names_read(operand, &names, &err) != 0 || names.n != 1) {
		cli_complain("MANAGER: %s",
		             err.code != 0 ? err.text : "must be one ADDRESS:PORT, as `anantactl status` prints it");
		return STATUS_USAGE;
	}
	memcpy(d.keeper, names.items[0], sizeof d.keeper);
	enum status status = cli_read_managers(cli);
	if (status != STATUS_DONE)
		return status;
	if (find_keeper(cli, &d, &err) != 0)
		return cli_report(&err);
	if (d.kept.n_rivals == 0 && find_separate_leader(cli, &d, &err) != 0)
		return cli_report(&err);
	d.yielded = json_array();
	if (d.kept.n_rivals > 0)
		status = end_split(cli, &d);
	if (status == STATUS_DONE)
		print_decision(cli, &d);
	json_decref(d.yielded);
	return status;
}
