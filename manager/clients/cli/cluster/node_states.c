#include "manager/clients/cli/cluster/node_states.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/model/value_text.h"
#include "common/tls/credentials.h"
#include "common/wire/changes.h"
#include "common/wire/state_header.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/clients/rpc/leader_time.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/lineage/node_memory.h"
#include "manager/core/state/cluster_state_adopt.h"

constexpr uint64_t ARRIVAL_MS = 5000; // for the next node to find the leader, past managers that are lost
constexpr uint64_t LAST_ARRIVAL_MS = 500; // likewise once all nodes of the backup have come, since there may be more
constexpr uint32_t POLL_MS = 50;

struct gathering {
	struct store backup;
	struct state_snapshot rest; // of the backup
	struct node_memory memory;
	uint32_t n_arrived;
	uint32_t n_read;
};

static void gathering_fini(struct gathering *g)
{
	store_fini(&g->backup);
	state_snapshot_fini(&g->rest);
	node_memory_fini(&g->memory);
}

// A file that is missing, damaged or of another site adds nothing.
static int add_node(struct gathering *g, const struct saved_state *node, const struct state_part *file)
{
	SCOPED(store_fini) struct store state = {};
	SCOPED(state_snapshot_fini) struct state_snapshot rest = {};
	struct state_header header;
	store_init(&state);
	if (state_header_decode(file->bytes, file->n_bytes, &header) != 0 ||
	    snapshot_decode_store(file->bytes, STATE_HEADER_BYTES + header.n_bytes, &state, &rest, &(struct error){}) !=
	        0 ||
	    state.cluster.cluster_id != g->backup.cluster.cluster_id)
		return 0;
	g->n_read++;
	if (node->role == ROLE_MUX)
		return node_memory_add_mux(&g->memory, &g->backup, g->rest.snat.version, node->name, &state, &rest.snat);
	return node_memory_add_host(&g->memory, &g->backup, node->name, &state, &rest.snat);
}

// Reads the node with this number, if it has come.
static int read_node(struct cli *cli, struct gathering *g, uint32_t node_idx, struct error *err)
{
	SCOPED(state_part_fini) struct state_part file = {};
	struct message request = { .type = MESSAGE_SAVED_STATE_REQUEST };
	request.saved_state = (struct saved_state){ .cluster_id = g->backup.cluster.cluster_id, .node_idx = node_idx };
	for (;; request.saved_state.part.part++) {
		SCOPED(message_fini) struct message reply = {};
		TRY(client_request(cli->client, &request, MESSAGE_SAVED_STATE_REPLY, &reply, err));
		const struct state_part *part = &reply.saved_state.part;
		g->n_arrived = reply.saved_state.n_nodes;
		if (reply.saved_state.role == ROLE_NONE || file.n_bytes + part->n_bytes > ADOPTION_MAX_BYTES)
			return 0;
		uint8_t *bytes = memory_resize(file.bytes, file.n_bytes + part->n_bytes + 1, 1);
		if (bytes == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		if (part->n_bytes > 0)
			memcpy(bytes + file.n_bytes, part->bytes, part->n_bytes);
		file.bytes = bytes;
		file.n_bytes += part->n_bytes;
		if (part->is_last || part->n_bytes == 0)
			return add_node(g, &reply.saved_state, &file) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
	}
}

static int read_nodes(struct cli *cli, struct gathering *g, uint32_t n_expected, struct error *err)
{
	uint64_t last_ms = clock_ms(CLOCK_MONOTONIC);
	for (uint32_t i = 0; i < 2 * n_expected + LIMIT_MUXES;) { // a node that keeps coming back must not hold it up
		const bool has_come = i < g->n_arrived;
		TRY(read_node(cli, g, has_come ? i : UINT32_MAX, err));
		if (has_come) {
			last_ms = clock_ms(CLOCK_MONOTONIC);
			i++;
		} else if (i >= g->n_arrived) {
			if (clock_ms(CLOCK_MONOTONIC) - last_ms >= (i < n_expected ? ARRIVAL_MS : LAST_ARRIVAL_MS))
				break;
			clock_sleep(POLL_MS);
		}
	}
	return 0;
}

// The managers refuse a revocation that they have already, or that names one of them. The caller is spared.
static int commit_revocations(struct cli *cli, const struct store *revocations, struct error *err)
{
	const struct ip_addr own = identity_id(&credentials_certificate(cli->credentials)->identity);
	for (uint32_t i = 0; i < revocations->standings.n; i++) {
		const struct standing *s = store_at(&revocations->standings, i);
		struct change put = { .key = object_key_of(OBJECT_STANDING, s), .standing = *s };
		struct error refusal = {};
		uint64_t version;
		bool is_unchanged;
		if (put.standing.state == REVOCATION_REMOVED) // only the cut-off of its earlier certificates is at stake
			put.standing.state = STANDING_ADMITTED;
		if (ip_addr_equal(&s->id, &own) && s->state == STANDING_REVOKED) {
			cli_complain("warning: %s was revoked after the backup; revoke it again when you no longer need it",
			             IDENTITY_TEXT(&s->who));
			continue;
		}
		const int code = transaction_submit(cli->client, &(struct change_list){ 1, 1, &put }, &(struct command_terms){},
		                                    &version, &is_unchanged, &refusal);
		if (code != 0 && code != ERR_CONFLICT && code != ERR_INVALID)
			return error_copy(err, &refusal);
	}
	return 0;
}

int node_states_update_backup(struct cli *cli, const uint8_t *backup, size_t n, uint8_t **ret_bytes, size_t *ret_n,
                              struct error *err)
{
	SCOPED(gathering_fini) struct gathering g = {};
	struct leader_time now;
	struct merged_counts counts = {};
	SCOPED(message_fini) struct message leader = {};
	store_init(&g.backup);
	TRY(snapshot_decode_store(backup, n, &g.backup, &g.rest, err));
	g.backup.schema = g.rest.schema;
	TRY(client_request(cli->client, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY,
	                   &leader, err));
	const bool can_ask = leader.cluster.backups_dir[0] != '\0'; // a leader of 0.7.0 cannot
	const uint32_t n_expected = g.backup.muxes.n + g.backup.hosts.n;
	if (!can_ask || leader.cluster.cluster_id == g.backup.cluster.cluster_id || n_expected == 0)
		return 0;
	TRY(read_nodes(cli, &g, n_expected, err));
	if (g.n_read < n_expected && (g.n_arrived > 0 || cluster_reply_counter(&leader.cluster, "foreign_nodes", 0) > 0))
		cli_complain("warning: only %u of the backup's %u muxes and hosts have given their saved state, so later "
		             "leases, locators and revocations may be lost",
		             g.n_read, n_expected);
	if (g.n_read == 0)
		return 0;
	TRY(commit_revocations(cli, &g.memory.revocations, err));
	TRY(leader_time_fetch(cli->client, &now, err));
	if (node_memory_merge(&g.memory, &g.backup, &g.rest.snat, now.site_ms, &counts) != 0 ||
	    snapshot_encode_store(&g.backup, &g.rest, ret_bytes, ret_n) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (counts.n_ports + counts.n_locators + g.memory.revocations.standings.n > 0)
		cli_complain("taken from the nodes, as newer than the backup: %u SNAT ports, %u locators, %u revocations",
		             counts.n_ports, counts.n_locators, g.memory.revocations.standings.n);
	return 0;
}
