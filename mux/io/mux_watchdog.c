#include "mux/io/mux_watchdog.h"

#include <stdlib.h>

#include "common/io/log.h"
#include "common/io/uplink/frame_socket.h"
#include "mux/core/counters.h"

_Static_assert(MUX_WORKERS_MAX <= WATCHDOG_WORKERS_MAX, "the watchdog sees every worker");

const struct watchdog_program mux_watchdog = { .process_name = "mux-watchdog",
	                                           .node_key = "mux",
	                                           .kill_text = "the mux hangs, so its routes are withdrawn",
	                                           .page_bytes = sizeof(struct mux_watchdog_page) };

static void send_bfd_down(const struct mux_watchdog_page *page, int uplink_fd)
{
	struct bfd_frame frames[BFD_ROUTERS_MAX];
	uint32_t n = bfd_book_make_down(&page->bfd, frames);
	uint32_t n_sent = 0;
	for (uint32_t i = 0; i < n; i++)
		n_sent += frame_socket_send(uplink_fd, page->interface, page->vlan, frames[i].bytes, frames[i].n_bytes);
	log_warn("mux-died", "mux=%s pid=%d routers_told=%u of=%u", page->common.name, page->common.pid, n_sent, n);
}

int mux_watchdog_main(void)
{
	const struct mux_watchdog_page *page = (const struct mux_watchdog_page *)watchdog_process_attach(&mux_watchdog);
	if (page == NULL)
		return EXIT_FAILURE;
	const int uplink_fd = frame_socket_open();
	watchdog_process_watch(&mux_watchdog, &page->common, NULL, NULL);
	send_bfd_down(page, uplink_fd);
	return EXIT_SUCCESS;
}
