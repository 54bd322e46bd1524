// The filters of an agent that was killed or is restarted go on opening flows, and nobody reads their reports
// (common/cache/layout.h). The next agent fetches them, so that it knows every connection that the machine has.
//
// Opening another process's map would need CAP_SYS_ADMIN, so it asks the filters themselves, with frames.
// Threads: the control thread, before the worker starts.
#pragma once

#include "common/sharing/steering.h"

// Asks the filter behind this port, which stops reporting. The reports go to the new cache's board, and their
// connections into the reply tables. Returns how many there were.
uint32_t unread_reports_fetch(struct steering *s, uint32_t port_index, const uint8_t mac[6]);

// Its step for each report.
void unread_reports_adopt(struct steering *s, const struct cache_report *report);
