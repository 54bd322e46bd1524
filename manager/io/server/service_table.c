// The services of a manager.
#include "manager/io/access/access_service.h"
#include "manager/io/access/callers.h"
#include "manager/io/backups/auto_backups.h"
#include "manager/io/backups/saved_states.h"
#include "manager/io/joining/join_service.h"
#include "manager/io/lineage_service.h"
#include "manager/io/lineage/rival_service.h"
#include "manager/io/lineage/rollback_service.h"
#include "manager/io/peers/agent_queue.h"
#include "manager/io/peers/audit_service.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/copy_reads.h"
#include "manager/io/peers/event_service.h"
#include "manager/io/peers/mux_rounds.h"
#include "manager/io/peers/questions.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/recovery.h"
#include "manager/io/peers/refusals.h"
#include "manager/io/peers/renewal_service.h"
#include "manager/io/peers/roster.h"
#include "manager/io/peers/pending_subscribers.h"
#include "manager/io/peers/schema_floor.h"
#include "manager/io/peers/shares.h"
#include "manager/io/services/standby_links.h"
#include "manager/io/peers/streams.h"
#include "manager/io/peers/subscriptions.h"
#include "manager/io/peers/unreadable.h"
#include "manager/io/queries/mux_lag.h"
#include "manager/io/server/descriptors.h"
#include "manager/io/server/long_work_service.h"
#include "manager/io/service.h"
#include "manager/io/services/backup_service.h"
#include "manager/io/services/block_rest_service.h"
#include "manager/io/services/clock_service.h"
#include "manager/io/services/explain_service.h"
#include "manager/io/health/health_service.h"
#include "manager/io/services/history_bounds.h"
#include "manager/io/services/history_watch.h"
#include "manager/io/services/scatter.h"
#include "manager/io/services/host_reports.h"
#include "manager/io/services/keys_service.h"
#include "manager/io/snat/leases_query.h"
#include "manager/io/services/members_service.h"
#include "manager/io/services/mux_events.h"
#include "manager/io/queries/nodes_query.h"
#include "manager/io/services/overload_service.h"
#include "manager/io/health/path_service.h"
#include "manager/io/snat/snat_service.h"
#include "manager/io/snat/snat_watch.h"
#include "manager/io/queries/state_query.h"
#include "manager/io/health/traffic_service.h"
#include "manager/io/services/source_service.h"
#include "manager/io/services/trouble_events.h"
#include "manager/io/services/usage_service.h"
#include "manager/io/services/vip_moves.h"
#include "manager/io/services/wait_service.h"
#include "manager/io/trust/admission.h"
#include "manager/io/trust/certificate_watch.h"
#include "manager/io/trust/last_seen.h"

// Hooks run in this order. Subscriptions end before the services that follow nodes do. Shares come last, since others hold their accounts.
const struct service *const services[] = {
	&schema_floor_hooks,
	&read_barriers_hooks,
	&certificate_watch_hooks,
	&nodes_query_hooks,
	&host_reports_hooks,
	&state_query_hooks,
	&explain_service_hooks,
	&scatter_hooks,
	&pending_subscribers_hooks,
	&copy_reads_hooks,
	&standby_links_hooks,
	&roster_hooks,
	&subscriptions_hooks,
	&mux_rounds_hooks, // after the subscriptions have ended, which hold its updates
	&snat_service_hooks,
	&snat_watch_hooks,
	&leases_query_hooks,
	&agent_queue_hooks, // after the lease floor has risen, and before waits are evaluated
	&health_service_hooks,
	&event_service_hooks,
	&wait_service_hooks,
	&members_service_hooks,
	&lineage_service_hooks,
	&rival_service_hooks,
	&rollback_service_hooks,
	&history_watch_hooks,
	&history_bounds_hooks,
	&keys_service_hooks,
	&block_rest_service_hooks,
	&source_service_hooks,
	&mux_events_hooks,
	&mux_lag_hooks,
	&vip_moves_hooks,
	&path_service_hooks,
	&overload_service_hooks,
	&trouble_events_hooks,
	&traffic_service_hooks,
	&usage_service_hooks,
	&commands_hooks,
	&backup_service_hooks,
	&streams_hooks,
	&questions_hooks,
	&refusals_hooks,
	&recovery_hooks,
	&unreadable_hooks,
	&admission_hooks,
	&renewal_service_hooks,
	&clock_service_hooks,
	&join_service_hooks,
	&access_service_hooks,
	&callers_hooks,
	&audit_service_hooks,
	&last_seen_hooks,
	&long_work_hooks,
	&descriptors_hooks,
	&auto_backups_hooks,
	&saved_states_hooks,
	&shares_hooks,
	// The end.
	nullptr,
};
