// Packet sockets as the queues of one interface. The kernel gives each frame to one of them, chosen by its destination address (PACKET_FANOUT_CBPF).
// So a flood to one address overflows only that queue, and costs the readers of the others nothing.
//
// The choice is a hint, and readers must cope with any frame: two IPv6 addresses may have one key, and a frame without a route goes to the first queue.
// Threads: the control thread.
#pragma once

#include "common/base/error.h"
#include "common/model/ip_addr.h"

#define FANOUT_ROUTES_MAX 1600 // a program for these has fewer than 4,096 instructions

struct fanout_route {
	uint32_t key;
	uint32_t queue;
};

struct fanout_routes {
	uint32_t n;
	struct fanout_route list[FANOUT_ROUTES_MAX];
};

// Adds a route from a destination address to a queue. Ignores a route to queue 0, which is the default, and any beyond
// FANOUT_ROUTES_MAX.
void fanout_routes_add(struct fanout_routes *r, const struct ip_addr *addr, uint32_t queue);
void fanout_routes_sort(struct fanout_routes *r);

// Makes a bound socket the next queue of the group of `first_fd`. The first socket joins itself. Fails with ERR_IO.
NODISCARD int packet_fanout_join(int fd, int first_fd, struct error *err);

// Replaces the routes of the socket's group atomically. `routes` must be sorted. It waits some milliseconds for the
// kernel. Fails with ERR_IO.
NODISCARD int packet_fanout_steer(int fd, const struct fanout_routes *routes, struct error *err);
