// anantactl cluster add, remove, transfer. Who is a manager is an object of the state; then Raft's members follow, and that is what these
// commands wait for.
#include <inttypes.h>
#include <string.h>

#include "common/base/text.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/cluster/cluster_commands.h"

enum { PAUSE_MS = 100 };

static enum status parse_id(const char *operand, uint64_t *ret_id)
{
	if (text_parse_u64(operand, 1, INT64_MAX, ret_id))
		return STATUS_DONE;
	cli_complain("ID: must be the number of a manager, got \"%.40s\"", operand);
	return STATUS_USAGE;
}

// What the leader says of a manager; NULL: it does not know it.
static const struct replica_info *find_member(const struct cluster_reply *leader, uint64_t id)
{
	for (uint32_t i = 0; i < leader->n_replicas; i++)
		if (leader->replicas[i].id == id)
			return &leader->replicas[i];
	return NULL;
}

static bool votes(const struct cluster_reply *leader, uint64_t id)
{
	const struct replica_info *r = find_member(leader, id);
	return r != NULL && r->state == MEMBER_VOTES;
}

static bool is_out(const struct cluster_reply *leader, uint64_t id)
{
	return find_member(leader, id) == NULL;
}

static bool leads(const struct cluster_reply *leader, uint64_t id)
{
	return leader->id == id;
}

static bool leads_not(const struct cluster_reply *leader, uint64_t id)
{
	return leader->id != id;
}

typedef bool (*condition_fn)(const struct cluster_reply *leader, uint64_t id);

// Asks until the leader says so, for as long as --timeout allows.
static bool wait_until(struct cli *cli, condition_fn is_so, uint64_t id, uint64_t *ret_leader)
{
	static struct cluster_view view;
	struct polling polling = polling_begin(PAUSE_MS, PAUSE_MS, cli->options->timeout_ms);
	for (;;) {
		if (cli_ask_managers(cli, &view) != STATUS_DONE)
			return false;
		const struct replica_view *leader = cluster_view_leader(&view);
		*ret_leader = leader != NULL ? leader->reply.id : 0;
		if (leader != NULL && is_so(&leader->reply, id))
			return true;
		if (!polling_pause(&polling))
			return false;
	}
}

static enum status print_done(const struct cli *cli, uint64_t id, const char *what, uint64_t leader)
{
	if (cli->options->is_json)
		cli_print_json(
			json_pack("{s:I, s:s, s:I}", "id", (json_int_t)id, "member", what, "leader", (json_int_t)leader));
	else
		printf("manager %" PRIu64 ": %s; manager %" PRIu64 " leads\n", id, what, leader);
	return STATUS_DONE;
}

enum status member_add(struct cli *cli, const char *operand)
{
	struct change put = { 0 };
	uint64_t version;
	uint64_t leader;
	uint64_t id = 0;
	enum status status = parse_id(operand, &id);
	if (status != STATUS_DONE)
		return status;
	put.key = object_key_of_manager(id);
	put.manager.id = id;
	if (!text_copy(put.manager.api, sizeof put.manager.api, options_get(cli->options, "--api")) ||
	    !text_copy(put.manager.raft, sizeof put.manager.raft, options_get(cli->options, "--raft"))) {
		cli_complain("an address is too long");
		return STATUS_USAGE;
	}
	status = cli_send_change(cli, &put, &version);
	if (status != STATUS_DONE)
		return status;
	if (wait_until(cli, votes, id, &leader))
		return print_done(cli, id, "member", leader);
	cli_complain("manager %" PRIu64
	             " is known, but is not up to date yet, and has no vote: does it run, with that number, these "
	             "addresses and an empty data_dir? It joins as soon as it does; `anantactl cluster status` shows it",
	             id);
	return STATUS_UNREACHABLE;
}

int member_take_out(struct cli *cli, uint64_t id, uint64_t *ret_leader, struct error *err)
{
	uint64_t version;
	struct change delete = { .key = object_key_of_manager(id), .is_delete = true };
	if (client_command(cli->client, &(struct change_list){ 1, 1, &delete }, &version, err) != 0)
		return err->code;
	if (wait_until(cli, is_out, id, ret_leader))
		return 0;
	return error_set(err, ERR_TIMEOUT,
	                 "manager %" PRIu64
	                 " cannot leave yet: a majority of the others must answer. See `anantactl cluster status`",
	                 id);
}

enum status member_remove(struct cli *cli, const char *operand)
{
	struct error err = { 0 };
	uint64_t leader = 0;
	uint64_t id = 0;
	enum status status = parse_id(operand, &id);
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status == STATUS_DONE && member_take_out(cli, id, &leader, &err) != 0)
		status = cli_report(&err);
	return status == STATUS_DONE ? print_done(cli, id, "removed", leader) : status;
}

enum status member_transfer(struct cli *cli, const char *operand)
{
	struct error err = { 0 };
	uint64_t old = 0;
	uint64_t leader = 0;
	uint64_t to = 0;
	enum status status = operand != NULL ? parse_id(operand, &to) : STATUS_DONE;
	if (status == STATUS_DONE)
		status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	if (!wait_until(cli, leads_not, 0, &old)) {
		cli_complain("the managers have no leader");
		return STATUS_UNREACHABLE;
	}
	if (client_transfer(cli->client, to, &err) != 0)
		return cli_report(&err);
	if (wait_until(cli, to != 0 ? leads : leads_not, to != 0 ? to : old, &leader))
		return print_done(cli, leader, "leads", leader);
	cli_complain("no other manager has taken over; manager %" PRIu64 " leads", leader);
	return STATUS_UNREACHABLE;
}
