// anantactl cluster status: asks every manager itself, so that it tells the truth also when there is no leader.
#include <string.h>
#include <unistd.h>

#include "common/base/reason.h"
#include "common/base/text.h"
#include "common/tls/credentials.h"
#include "common/model/objects/inherited.h"
#include "common/model/schema.h"
#include "manager/clients/cli/cluster/backup_list.h"
#include "manager/clients/cli/cluster/repair_commands.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/shell/ack_wait.h"
#include "manager/clients/cli/shell/table.h"
#include "manager/clients/api/status/cluster_notes.h"
#include "manager/clients/cli/status/status_view.h"
#include "manager/clients/cli/cluster/cluster_commands.h"
#include "manager/clients/cli/shell/shared_rows.h"

static const char *role_of(const struct replica_view *r)
{
	if (!r->has_answered && !r->has_lost_data)
		return "unreachable";
	if (r->reply.is_leader)
		return "leader";
	return r->reply.stage == STAGE_MEMBER ? "follower" : "new";
}

// What the leader says of it.
static const char *member_of(const struct replica_view *r)
{
	static const char *const names[] = { "yes", "joining", "leaving", "standby" };
	return r->is_member ? names[r->info.state] : "no";
}

static uint64_t counter_of_queue(const struct cluster_reply *reply, const char *name, const char *queue)
{
	for (uint32_t i = 0; i < reply->n_counters; i++)
		if (strcmp(reply->counters[i].name, name) == 0 && strcmp(reply->counters[i].label, queue) == 0)
			return reply->counters[i].value;
	return 0;
}

// What waits at the leader.
static void print_queues(const struct cluster_reply *leader)
{
	struct table *t = table_create("QUEUE <WAITING <LIMIT <REFUSED");
	for (uint32_t i = 0; i < leader->n_counters; i++) {
		const struct counter *c = &leader->counters[i];
		if (strcmp(c->name, "queue_waiting") != 0)
			continue;
		table_add(t, c->label);
		table_add_u64(t, c->value);
		table_add_u64(t, counter_of_queue(leader, "queue_limit", c->label));
		table_add_u64(t, counter_of_queue(leader, "queue_refused", c->label));
	}
	putchar('\n');
	table_print(t, stdout);
	table_destroy(t);
}

// Those of the leader, which does the work, that are not 0; JSON has them all.
static void print_counters(const struct replica_view *leader)
{
	struct table *t = table_create("COUNTER <VALUE");
	for (uint32_t i = 0; i < leader->reply.n_counters; i++) {
		const struct counter *c = &leader->reply.counters[i];
		char text[COUNTER_TEXT_BYTES];
		if (c->value == 0 || strncmp(c->name, "queue_", 6) == 0)
			continue;
		table_add(t, counter_format(c, text));
		table_add_u64(t, c->value);
	}
	putchar('\n');
	table_print(t, stdout);
	table_destroy(t);
}

static void print_passed_over(const struct cluster_reply *best)
{
	uint64_t n = cluster_reply_counter(best, "entries_passed_over", 0);
	if (n > 0)
		printf("\nentry %llu of the log could not be read, and was skipped (%llu in all): see `anantactl events`, and "
		       "repeat the change that was not made\n",
		       (unsigned long long)cluster_reply_counter(best, "entry_passed_over_last", 0), (unsigned long long)n);
}

static void print_notes(const struct cluster_view *v)
{
	const struct cluster_reply *best = cluster_view_best(v);
	if (cluster_reply_counter(best, "foreign_nodes", 0) != 0)
		puts("\nsome nodes hold the state of another site, and may need a restore: see `anantactl status`");
	for (const struct replica_view *r = v->items; r < v->items + v->n; r++)
		for (uint32_t i = 0; r->has_answered && i < r->reply.n_rivals; i++)
			printf("\nmanager %llu at %s runs apart from %s: see `anantactl status`\n",
			       (unsigned long long)r->reply.rivals[i].id, r->reply.rivals[i].api, r->info.api);
	print_passed_over(best);
	json_t *notes = cluster_notes_make(v);
	status_view_print_notes(notes, "\n", stdout);
	json_decref(notes);
}

static json_t *make_replica_json(const struct replica_view *r)
{
	char digest[24];
	json_t *document = json_pack("{s:I, s:s, s:s, s:s, s:s}", "id", (json_int_t)r->info.id, "api", r->info.api, "raft",
	                             r->info.raft, "member", member_of(r), "role", role_of(r));
	if (r->has_answered || r->has_lost_data) {
		json_object_set_new(document, "term", json_integer((json_int_t)r->reply.term));
		json_object_set_new(document, "applied", json_integer((json_int_t)r->reply.applied_index));
		json_object_set_new(document, "version", json_integer((json_int_t)r->reply.version));
		json_object_set_new(document, "program_version", json_string(r->reply.program_version));
		json_object_set_new(document, "rivals", repair_make_rivals_json(&r->reply));
		json_object_set_new(document, "counters", json_from_counters(r->reply.counters, r->reply.n_counters));
		if (r->reply.digest != 0) {
			(void)text_format(digest, sizeof digest, "%016llx", (unsigned long long)r->reply.digest);
			json_object_set_new(document, "digest", json_string(digest));
		}
	} else {
		json_object_set_new(document, "error", json_string(r->err.text));
	}
	return document;
}

static json_t *make_rows(const struct cluster_view *v)
{
	json_t *rows = json_array();
	for (uint32_t i = 0; i < v->n; i++) {
		json_array_append_new(rows, make_replica_json(&v->items[i]));
		if (v->items[i].info.id == 0)
			json_object_del(json_array_get(rows, i), "id");
	}
	return rows;
}

static bool has_busy_queue(const struct cluster_reply *reply)
{
	for (uint32_t i = 0; i < reply->n_counters; i++) {
		const struct counter *c = &reply->counters[i];
		if (strcmp(c->name, "queue_waiting") == 0 && c->value > counter_of_queue(reply, "queue_limit", c->label) / 2)
			return true;
	}
	return false;
}

static void print_summary(const struct cluster_view *v)
{
	const struct cluster_reply *best = cluster_view_best(v);
	json_t *rows = make_rows(v);
	uint64_t furthest = 0;
	for (uint32_t i = 0; i < v->n; i++)
		if (v->items[i].has_answered && v->items[i].reply.applied_index > furthest)
			furthest = v->items[i].reply.applied_index;
	for (uint32_t i = 0; i < v->n; i++) {
		const struct cluster_reply *r = &v->items[i].reply;
		if (!v->items[i].has_answered)
			continue;
		json_object_set_new(json_array_get(rows, i), "release", json_string(r->program_version));
		json_object_set_new(json_array_get(rows, i), "behind", json_integer((json_int_t)(furthest - r->applied_index)));
	}
	if (best->cluster_id != 0)
		printf("cluster  %016llx\nversion  %llu\nnodes    %u connected\n\n", (unsigned long long)best->cluster_id,
		       (unsigned long long)best->version, best->n_subscribers);
	table_print_rows("<ID API RAFT MEMBER ROLE RELEASE <BEHIND", rows);
	for (uint32_t i = 0; i < v->n; i++)
		if (v->items[i].has_lost_data)
			printf("\n%s has lost its data: see `anantactl status`\n", v->items[i].info.api);
		else if (!v->items[i].has_answered)
			printf("\n%s does not answer: %s\n", v->items[i].info.api, v->items[i].err.text);
	print_notes(v);
	if (has_busy_queue(best))
		print_queues(best);
}

static void print_details(const struct cluster_view *v, bool wants_digest)
{
	const struct cluster_reply *best = cluster_view_best(v);
	const struct replica_view *leader = cluster_view_leader(v);
	printf("cluster      %016llx\nversion      %llu\nsubscribers  %u\n\n", (unsigned long long)best->cluster_id,
	       (unsigned long long)best->version, best->n_subscribers);
	table_print_rows(wants_digest ? "<ID API RAFT MEMBER ROLE <TERM <APPLIED DIGEST"
	                              : "<ID API RAFT MEMBER ROLE <TERM <APPLIED",
	                 make_rows(v));
	print_notes(v);
	if (leader == NULL || leader->reply.n_counters == 0)
		return;
	print_queues(&leader->reply);
	print_counters(leader);
}

static void print_json(const struct cluster_view *v)
{
	const struct cluster_reply *best = cluster_view_best(v);
	const struct replica_view *leader = cluster_view_leader(v);
	char cluster_id[24];
	json_t *replicas = json_array();
	(void)text_format(cluster_id, sizeof cluster_id, "%016llx", (unsigned long long)best->cluster_id);
	for (uint32_t i = 0; i < v->n; i++)
		json_array_append_new(replicas, make_replica_json(&v->items[i]));
	cli_print_json(json_pack("{s:s, s:I, s:I, s:i, s:o}", "cluster_id", cluster_id, "version",
	                         (json_int_t)best->version, "leader", (json_int_t)(leader != NULL ? leader->info.id : 0),
	                         "subscribers", (int)best->n_subscribers, "replicas", replicas));
}

static bool any_has_answered(const struct cluster_view *v)
{
	for (uint32_t i = 0; i < v->n; i++)
		if (v->items[i].has_answered || v->items[i].has_lost_data)
			return true;
	return false;
}

static enum status show_status(struct cli *cli, const char *operand)
{
	static struct cluster_view view;
	enum status status = cli_read_managers(cli);
	if (status == STATUS_DONE)
		status = cli_ask_managers(cli, &view);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		print_json(&view);
	else if (isatty(STDOUT_FILENO) && !options_has_any(cli->options, "--verbose", "--digest"))
		print_summary(&view);
	else
		print_details(&view, options_has(cli->options, "--digest"));
	if (cluster_view_leader(&view) != NULL)
		return STATUS_DONE;
	for (const struct replica_view *r = view.items; r < view.items + view.n; r++) {
		if (r->has_answered || (error_reason(&r->err) != REASON_CONNECTION_LIMIT && r->err.code != ERR_DENIED))
			continue;
		cli_complain("manager %s: %s", r->info.api, r->err.text);
		return STATUS_UNREACHABLE;
	}
	cli_complain(any_has_answered(&view) ? "the managers have no leader" : "no manager can be reached");
	return STATUS_UNREACHABLE;
}

// ---- finalize ----

// Lists the settings that a raise to `schema` writes, because the site has inherited their values.
static int list_inherited(struct cli *cli, uint32_t schema, json_t *settings, struct error *err)
{
	char assignments[INHERITED_MAX][NAME_BYTES];
	if (schema < SCHEMA_EXPLICIT)
		return 0;
	if (client_query(cli->client, query_all(OBJECT_CLUSTER, 0), &cli->state, err) != 0)
		return err->code;
	const uint32_t n = store_inherited_settings(&cli->state, assignments);
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(settings, json_string(assignments[i]));
	return 0;
}

static void print_finalized(const struct schema_step *step, const json_t *settings, bool is_dry_run)
{
	if (step->to == 0)
		printf("the site is at schema %u, as before\n", step->from);
	else if (is_dry_run)
		printf("the site would go from schema %u to %u, which cannot be undone\n", step->from, step->to);
	else
		printf("the site is at schema %u now\n", step->to);
	if (json_array_size(settings) > 0)
		printf("these inherited values %s ordinary settings:\n", is_dry_run ? "would become" : "are now");
	for (size_t i = 0; i < json_array_size(settings); i++)
		printf("  %s\n", json_string_value(json_array_get(settings, i)));
}

static enum status finalize(struct cli *cli, const char *operand)
{
	struct error err = { 0 };
	struct schema_step step;
	cli->means_to_raise = true;
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	client_accept_old_site(cli->client);
	const struct client_config managers = cli_managers(cli);
	if (schema_step_up_to(&managers, UINT32_MAX, &step, &err) != 0)
		return cli_report(&err);
	json_t *settings = json_array();
	if (list_inherited(cli, step.to, settings, &err) != 0 || schema_take_step(cli, &step, &err) != 0) {
		json_decref(settings);
		return cli_report(&err);
	}
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:i, s:b, s:O, s:o*}", "schema", (int)(step.to != 0 ? step.to : step.from), "raised",
		                         step.to != 0, "settings", settings, "dry_run", cli->is_plan ? json_true() : NULL));
	else
		print_finalized(&step, settings, cli->is_plan);
	json_decref(settings);
	return STATUS_DONE;
}

// ---- reset-nodes ----

static enum status reset_nodes(struct cli *cli, const char *operand)
{
	uint64_t version = 0;
	if (!options_has(cli->options, "--yes")) {
		cli_complain("cluster reset-nodes: muxes and hosts will stop serving every VIP that these managers do not "
		             "have; add --yes to confirm");
		return STATUS_USAGE;
	}
	struct error err = { 0 };
	enum status status = cli_read_managers(cli);
	if (status == STATUS_DONE && repair_found_cluster(cli, &err) != 0)
		return cli_report(&err);
	if (status == STATUS_DONE)
		status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status == STATUS_DONE && credentials_certificate(cli->credentials)->identity.role != IDENTITY_OPERATOR)
		return cli_report(&(struct error){ .code = ERR_DENIED, .text = "cluster reset-nodes needs the role operator" });
	if (status == STATUS_DONE)
		status = cli_send_change(cli, &(struct change){ .key.kind = OBJECT_CLUSTER, .cluster = cli->state.cluster },
		                         &version);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:I}", "result", "reset", "version", (json_int_t)version));
	else
		puts("nodes that hold the state of another site now drop it, and join this one");
	return STATUS_DONE;
}

// ---- keys ----

static void print_keys(const struct cli *cli, uint32_t n_steps_left)
{
	const struct cluster_keys *keys = &cli->state.keys;
	bool is_done = n_steps_left == 0;
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:b, s:i, s:i, s:I}", "done", (int)is_done, "signing", (int)keys->signing.id,
		                         "accepted", (int)keys->other.id, "steps_left", (json_int_t)n_steps_left));
	else if (is_done)
		printf("keys replaced: muxes and agents sign with key %u, and know key %u for later\n", keys->signing.id,
		       keys->other.id);
	else
		printf("keys are being replaced, in %u steps on all muxes and agents\n", n_steps_left);
}

static enum status rotate_keys(struct cli *cli, const char *operand)
{
	const bool waits = options_has(cli->options, "--wait");
	struct change wish = { .key.kind = OBJECT_KEYS };
	uint64_t version;
	uint32_t n_steps_left = 0;
	enum status status = cli_send_change(cli, &wish, &version);
	if (status == STATUS_DONE)
		status = waits ? ack_wait_for_keys(cli, cli->options->wait_ms, &n_steps_left)
		               : cli_query(cli, query_all(OBJECT_CLUSTER, 0));
	if (status != STATUS_DONE)
		return status;
	print_keys(cli, waits ? n_steps_left : cli->state.keys.n_hasty);
	return n_steps_left == 0 ? STATUS_DONE : STATUS_UNREACHABLE;
}

// clang-format off
const struct command cluster_commands[] = {
	{ "cluster", "finalize", CHANGES, TOPIC_SITE,
	  "enable the new version's features after all programs are upgraded. This cannot be undone", "cluster finalize",
	  .run = finalize,
	  OPTIONS(FLAG("--dry-run", "change nothing, and show the new schema and the settings that it writes")) },
	{ "cluster", "rotate-keys", CHANGES, TOPIC_SITE,
	  "replace the keys that sign messages between muxes and agents, without interruption",
	  "cluster rotate-keys --wait", .run = rotate_keys,
	  OPTIONS(OPTION("--wait", "SECONDS", VALUE_WAIT, "wait until the old keys are invalid")) },
	{ "cluster", "status", READS, TOPIC_SITE,
	  "ask each manager for its state. A terminal gets Raft terms, queues and counters only with --verbose",
	  "cluster status", .run = show_status,
	  OPTIONS(FLAG("--digest",
	               "add a hash of each manager's state. Managers with the same TERM and APPLIED must agree"),
	          OPTION_VERBOSE) },
	{ "cluster", "add", CHANGES, TOPIC_SITE, "add a manager, and wait until it has a vote",
	  "cluster add 4 --api 10.0.0.14:7400 --raft 10.0.0.14:7401", .run = member_add,
	  OPERANDS(OPERAND("ID", VALUE_TEXT)),
	  OPTIONS(OPTION("--api", "ADDRESS:PORT", VALUE_TEXT, "the manager's address for muxes, agents and anantactl",
	                 .presence = REQUIRED, .on_empty = EMPTY_PASSED),
	          OPTION("--raft", "ADDRESS:PORT", VALUE_TEXT, "its address for the other managers", .presence = REQUIRED,
	                 .on_empty = EMPTY_PASSED)) },
	{ "cluster", "remove", CHANGES, TOPIC_SITE, "remove a manager, running or not", "cluster remove 2",
	  .run = member_remove, OPERANDS(OPERAND("ID", VALUE_TEXT)) },
	{ "cluster", "transfer", CHANGES, TOPIC_SITE, "transfer leadership to another manager", "cluster transfer 3",
	  .run = member_transfer, OPERANDS(OPTIONAL_OPERAND("ID", VALUE_TEXT)) },
	{ "cluster", "backup", CHANGES, TOPIC_SITE, "write the managers' whole state to a file",
	  "cluster backup monday.ananta", .run = backup_write, OPERANDS(OPERAND("FILE", VALUE_TEXT)), OPTIONS(OPTION_YES) },
	{ "cluster", "backups", READS, TOPIC_SITE, "list the backups that this machine's manager has taken by itself",
	  "cluster backups", .run = backup_list_print, OPERANDS(OPTIONAL_OPERAND("DIRECTORY", VALUE_TEXT)) },
	{ "cluster", "restore", CHANGES, TOPIC_SITE, "restore a backup into a new site; without a file, list the backups",
	  "cluster restore monday.ananta", .run = backup_restore, OPERANDS(OPTIONAL_OPERAND("FILE", VALUE_TEXT)),
	  OPTIONS(OPTION_YES, OPTION_OLD_CERTIFICATES) },
	{ "cluster", "inspect", READS, TOPIC_SITE, "print the configuration in a backup, as `export` prints a site's",
	  "cluster inspect monday.ananta", .run = backup_print, .refuses_empty_values = true,
	  OPERANDS(OPERAND("FILE", VALUE_TEXT)),
	  OPTIONS(OPTION("--tenant", "NAME", VALUE_TEXT, "only this tenant's objects")) },
	{ "cluster", "keep", CHANGES, TOPIC_SITE,
	  "end a split of the site: the side of the manager at this address stays, and the other side yields",
	  "cluster keep 192.0.2.11:7400", .run = repair_keep_history, OPERANDS(OPERAND("MANAGER", VALUE_TEXT)),
	  OPTIONS(OPTION_YES,
	          FLAG("--force", "stop looking for a manager of the other side that cannot be told to yield")) },
	{ "cluster", "reset-nodes", CHANGES, TOPIC_SITE,
	  "begin afresh without a backup: make muxes and agents drop the state of another site",
	  "cluster reset-nodes --yes", .run = reset_nodes, OPTIONS(OPTION_YES) },
	{ 0 },
};
// clang-format on
