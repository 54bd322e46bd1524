// The filters of an agent that was killed or is restarted go on opening flows, and nobody reads their records.
// The next agent fetches them as reports (common/bpf/cache/layout.h), so that it knows every connection that the
// machine has.
//
// Opening another process's map would need CAP_SYS_ADMIN, so it asks the filters themselves, with frames.
// Threads: the control thread, before its own filters are attached.
#pragma once

#include "common/bpf/loader/filter_set.h"

// Fetches the reports of one format from the filter behind this port, and restores their connections. That filter opens
// no flows from then on. With s->replies.has_no_flows, CACHE_RECORD_FORMAT fetches all its records.
// Returns the number of reports.
uint32_t unread_reports_fetch(struct filter_set *s, uint32_t port_index, const uint8_t mac[6], uint16_t format);

// Fetches s->earlier_usage from the filter behind this port, if it is the one that the request names. That filter's
// flow cache then ends, so call this just before the last of the earlier filters on the uplink is replaced.
void unread_reports_fetch_usage(struct filter_set *s, uint32_t port_index, const uint8_t mac[6]);

// Returns the number of the machine's own connections whose client port the filters behind this port still change
// (hostagent/bpf/remaps.h). No agent may be running.
uint32_t unread_reports_count_remapped_direct(uint32_t port_index);
