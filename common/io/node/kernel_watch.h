// Restores what other programs take from the node's network configuration: its claims (kernel_claims.h), and the routes that it announces.
//
// It listens to rtnetlink, and checks only the interfaces that a notification names, or all when notifications were lost. Without notifications it
// costs nothing. common/model/repair_pace.h sets the pace. A repair is the trouble `network-changed`, and a failure `network-broken`.
// DPDK cannot replace a tap that was deleted, so the process then sends itself SIGTERM. It does so, too,
// when an address of link_local.h collides.
// Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_troubles.h"

#define KERNEL_POLL_MS 100 // while the program has connections that another's filter could break
#define KERNEL_IDLE_POLL_MS 500

struct kernel_watch_parts { // borrowed
	const char *tap;
	struct node_troubles *troubles;
	struct watched_routes *routes; // NULL: the node announces nothing
	int (*restore_routes)(void *user, struct error *err);
	void (*on_addresses)(void *user); // the machine's addresses may have changed; may be NULL
	void *user;
	void (*on_notice)(const struct netlink_notice *n, void *listener); // gets every notification; may be NULL
	void *listener;
	void *shared_uplink; // NULL: the uplink is not shared
	int (*restore_uplink)(void *shared_uplink, uint32_t *repaired, struct error *err); // as kernel_repair_link
	void (*guard_link)(void *shared_uplink, uint32_t link_index); // at once, for a new or changed link; may be NULL
	// These two follow each other in each poll, for changes that have no notification. They may be NULL.
	void (*sample_uplink)(void *shared_uplink); // on another thread, since it may wait for the kernel
	bool (*review_uplink)(void *shared_uplink, struct node_troubles *troubles); // true: it needs restore_uplink
	bool (*has_connections)(void *user); // NULL: never
};

struct kernel_watch;

// Starts watching the network configuration, and claims the tap's state, MTU and MAC address. Sets *ret_watch to NULL
// if the process has no claim on the tap. Fails with ERR_IO or ERR_NO_MEMORY.
NODISCARD int kernel_watch_create(uv_loop_t *loop, const struct kernel_watch_parts *parts,
                                  struct kernel_watch **ret_watch, struct error *err);

// Stops the watch, and frees it once its handles have closed. Accepts NULL.
void kernel_watch_destroy(struct kernel_watch *w);
// Returns the number of repairs so far, or 0 if `w` is NULL.
uint64_t kernel_watch_repairs(const struct kernel_watch *w);
