#include "manager/io/server/counter_order.h"

#include <string.h>

// Each name stands between spaces. New counters need no entry.
static const char *const released[] = {
	// 0.1.0
	" snat_requests snat_granted snat_granted_ports snat_repeated snat_refused_at_limit snat_refused_pool_empty"
	" snat_refused_not_configured snat_refused_queue_full snat_refused_foreign snat_failed snat_returned"
	" snat_revoked snat_batches snat_batch_ops snat_batch_ops_max snat_answers snat_fences snat_commit_p50_us"
	" snat_commit_p99_us snat_answer_p50_us snat_answer_p99_us snat_waiting muxes_fenced lease_version lease_floor"
	" dips_unhealthy hosts_gone hosts_away fail_static health_reports health_results_dropped marks_proposed"
	" marks_failed events events_dropped config_version versions_bytes transactions_staged waits nodes_cut_off"
	" key_signing key_steps_left leadership_proofs leadership_doubts refused_as_stale schema schema_known"
	" certificate_days certificate_due refused_full refused_readers refused_certificate refused_no_tls refused_slow"
	" refused_frame refused_role queue_waiting queue_limit queue_refused ",
	// 0.2.0
	" ports_closed hosts_silent hosts_dead path_asks path_reports log_room_bytes walls_infrastructure_open"
	" ownership_open refused_revoked refused_replicas authority_days authority_due certificates_issued"
	" certificates_not_renewed audit_records audit_lost audit_not_exported walls_dips_open schema_known_by_nodes"
	" clock_us connections_waited connections_turned_away connections_left handshakes handshakes_limited"
	" accept_pauses unreadable_messages unreadable_commands unreadable_updates unreadable_snapshots"
	" entries_passed_over entry_passed_over_last ",
};

void counter_order_by_release(struct cluster_reply *reply)
{
	struct counter *next = reply->counters;
	for (size_t i = 0; i < sizeof released / sizeof *released; i++) {
		for (struct counter *c = next; c < reply->counters + reply->n_counters; c++) {
			char word[sizeof c->name + 2];
			(void)text_format(word, sizeof word, " %s ", c->name);
			if (strstr(released[i], word) == NULL)
				continue;
			const struct counter found = *c;
			memmove(next + 1, next, (size_t)(c - next) * sizeof *c);
			*next++ = found;
		}
	}
}
