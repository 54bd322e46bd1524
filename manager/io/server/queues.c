// What waits at the leader, in the order in which it is served. Each queue has a limit, and says why it refuses:
//
//   commands   of operators, and the managers' own: next to nobody. Requests for ports and health go into Raft only when no command
//              is about to, a few entries at a time
//   questions  that wait for a read barrier, and then for their turn
//   waits      for acknowledgements
//   snat       requests for ports; then leases that are given back
//   statuses   questions to muxes and agents
//   events     that only the leader saw
//   connections  whose handshake has not begun (common/io/rpc/conn_handshake_queue.c)
#include "manager/io/server/queues.h"

#include <stdcountof.h>

#include "manager/core/snat/snat_queue.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/questions.h"
#include "manager/io/queries/nodes_query.h"
#include "manager/io/snat/snat_service.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/snat_stats.h"

void queues_fill(const struct server *s, struct counter *counters, uint32_t *n)
{
	struct conn_turns turns = conn_listener_turns(s->listener);
	const struct {
		const char *name;
		uint64_t waiting, limit, refused;
	} queues[] = {
		{ "commands", replica_n_pending(s->replica), REPLICA_PENDING_MAX, s->refused.commands },
		{ "questions", questions_n_waiting(s), SERVER_QUESTIONS_MAX, s->refused.questions },
		{ "waits", wait_service_n_waiting(s), SERVER_WAITS_MAX, s->refused.waits },
		{ "snat", snat_queue_n_waiting(s->snat->queue), SNAT_QUEUE_MAX, s->snat->stats.refused_queue_full },
		{ "snat_ends", snat_queue_n_ends(s->snat->queue), SNAT_QUEUE_ENDS_MAX, s->refused.snat_ends },
		{ "statuses", nodes_query_n_waiting(s), SERVER_QUERIES_MAX, s->refused.statuses },
		{ "events", event_service_n_waiting(s), SERVER_EVENTS_MAX, event_service_n_dropped(s) },
		{ "connections", turns.n_waiting, s->max_conns, turns.n_put_off },
	};
	// Each row of the tables is one counter, except the three that each queue has.
#define X(name, type, help) 0,
	static_assert(sizeof((char[]){ MANAGER_SNAT_COUNTERS(X) MANAGER_OTHER_COUNTERS(X) }) + 3 * (countof(queues) - 1) <=
	                  CLUSTER_COUNTERS_MAX,
	              "a reply has no room for all counters of a manager: raise CLUSTER_COUNTERS_MAX");
#undef X
	for (uint32_t i = 0; i < countof(queues); i++) {
		snat_stats_put_of(counters, n, "queue_waiting", queues[i].name, queues[i].waiting);
		snat_stats_put_of(counters, n, "queue_limit", queues[i].name, queues[i].limit);
		snat_stats_put_of(counters, n, "queue_refused", queues[i].name, queues[i].refused);
	}
}
