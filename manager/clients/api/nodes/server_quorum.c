#include "manager/clients/api/nodes/server_quorum.h"

#include "manager/core/machines/drained_server.h"

const struct replica_view *server_quorum_member(const struct cluster_view *view, uint64_t id)
{
	for (const struct replica_view *r = view->items; r < view->items + view->n; r++)
		if (r->is_member && r->info.id == id)
			return r;
	return nullptr;
}

// The manager of another drained server may go away at any moment, so it does not count.
enum quorum_step server_quorum_step(const struct store *state, const struct cluster_view *view, uint64_t id,
                                    uint64_t *ret_heir)
{
	const struct replica_view *own = server_quorum_member(view, id);
	uint32_t n_voters = 0;
	uint32_t n_voters_left = 0;
	bool has_partner = false;
	if (own == nullptr || own->info.state != MEMBER_VOTES)
		return QUORUM_SPARES;
	for (const struct replica_view *r = view->items; r < view->items + view->n; r++) {
		const bool votes = r->is_member && r->info.state == MEMBER_VOTES;
		n_voters += votes;
		if (r == own || !r->is_member || !r->has_answered || drained_server_has_manager(state, r->info.id))
			continue;
		has_partner = true;
		if (votes) {
			n_voters_left++;
			*ret_heir = r->info.id;
		}
	}
	if (2 * n_voters_left > n_voters)
		return own == cluster_view_leader(view) ? QUORUM_TRANSFER : QUORUM_SPARES;
	return has_partner && drained_server_can_yield(state, id) ? QUORUM_YIELD : QUORUM_NEEDS;
}
