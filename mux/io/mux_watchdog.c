#include "mux/io/mux_watchdog.h"

#include <stdlib.h>

#include "common/io/os/log.h"
#include "mux/core/counters.h"

static_assert(MUX_WORKERS_MAX <= WATCHDOG_WORKERS_MAX, "the watchdog sees every worker");

const struct watchdog_program mux_watchdog = { .process_name = "mux-watchdog",
	                                           .node_key = "mux",
	                                           .kill_text = "the mux hangs, so its routes are withdrawn",
	                                           .page_bytes = sizeof(struct session_guard_page) };

int mux_watchdog_main(void)
{
	const struct watchdog_page *page = watchdog_process_attach(&mux_watchdog);
	if (page == nullptr)
		return EXIT_FAILURE;
	const struct ended_sessions ended = session_guard_watch(&mux_watchdog, page);
	log_warn("mux-died", "mux=%s pid=%d routers_told=%u of=%u", page->name, page->pid, ended.n_reached,
	         ended.n_routers);
	return EXIT_SUCCESS;
}
