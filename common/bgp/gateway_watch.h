// The control thread's part in the choice of gateways (common/packet/gateway_set.h), for muxes and agents.
//
//   learned_routes.h --> first worker --> view, each GATEWAY_WATCH_MS --> troubles, tap_routes.h, on_change
//
// A mux's on_change comes 0.7 to 0.95 s after a gateway's last sign of life. The watch does nothing on a shared uplink.
#pragma once

#include <uv.h>

#include "common/bgp/bgp_config.h"
#include "common/io/node/node_troubles.h"
#include "common/packet/gateway_set.h"

#define GATEWAY_WATCH_MS 50
#define GATEWAY_UNUSED_MS 5000 // until that is a trouble: sessions that restart together do not return together

struct gateway_watch;

struct gateway_watch_parts { // borrowed; they outlive the watch
	const struct node_config *node;
	enum node_role role;
	const struct bgp_file_config *bgp; // a reload may change its peers
	const struct routes_config *routes;
	struct gateway_sets sets;
	struct node_troubles *troubles;
	void (*on_change)(void *user); // of the answers of the last three functions; may be NULL
	void *user;
};

// Creates the watch, and starts it if the node has gateways and a dedicated uplink. Fails with ERR_NO_MEMORY or ERR_IO.
NODISCARD int gateway_watch_create(uv_loop_t *loop, const struct gateway_watch_parts *parts,
                                   struct gateway_watch **ret_watch, struct error *err);
// Stops and frees the watch. Accepts NULL.
void gateway_watch_destroy(struct gateway_watch *w);

// Handles a netlink notification that may concern the learned routes. It is a callback for kernel_watch.h.
void gateway_watch_on_notice(const struct netlink_notice *n, void *watch);

// Adds the gateways to the first page of a status that is not brief. Adds none if out of memory.
void gateway_watch_fill(const struct gateway_watch *w, struct node_status *status);

// Returns true once it is known for every address family whether a gateway answers. That takes at most 0.8 s after the
// start.
bool gateway_watch_knows(const struct gateway_watch *w);

// Returns true if any gateway answers, or if there are no gateways to watch.
bool gateway_watch_has_one(const struct gateway_watch *w);

// Returns true if there is a gateway of this address's family, or the configuration has none.
bool gateway_watch_serves_family(const struct gateway_watch *w, const struct ip_addr *addr);

// Returns true if there is a gateway for each outer header that the VIP's packets get. It ignores an address family
// that has no gateway in the configuration.
bool gateway_watch_serves(const struct gateway_watch *w, const struct store *store, const struct vip_config *vip);
