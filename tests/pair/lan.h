// The way of a frame: through a server's tc hooks and veths, and over the switch to the other server or the router.
// Frames take no time, and get lost only at a server without power or link.
#pragma once

#include <sys/queue.h>

#include "tests/native/native.h"
#include "tests/pair/os/processes.h"

// A server's interfaces: its own, and the kernel's ends of the programs' veths.
enum link { LINK_UPLINK = 1, LINK_MUX, LINK_AGENT, LINK_SELF, N_LINKS };

struct lan_frame {
	STAILQ_ENTRY(lan_frame) link;
	struct server *server; // NULL: the router
	struct native_frame native; // its target is the next hook
	uint8_t bytes[LAN_MTU + 128];
};

extern const struct mac router_mac;
extern const struct ip_addr router_addrs[2];
extern bool lan_drops_tunnels;

// For the programs, about their own server.
typedef int lan_filter_fn(enum filter_id filter, struct native_frame *frame);
void lan_attach_filters(enum native_role role, lan_filter_fn *run);
void lan_set_reader(enum link link, int eventfd); // 0: none
struct lan_frame *lan_receive(enum link link); // NULL: there is none
void lan_free(struct lan_frame *f);
void lan_send_from_worker(enum link link, const uint8_t *bytes, uint32_t n);

// Sends from a server's network stack, or for NULL from the router.
void lan_send(struct server *s, const uint8_t *bytes, uint32_t n);

// The server loses its filters and veths.
void lan_reset(const struct server *s);
