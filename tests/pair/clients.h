// Clients behind the router. The router's neighbor cache never expires, so a new holder must announce itself.
#pragma once

#include "tests/pair/site.h"
#include "tests/support/packet_builder.h"

enum { CLIENTS_PER_PORT = 6 };

#define CLIENTS_ANSWER_US (50 * MS_US)

// The clients' experience of one VIP.
struct outcome {
	uint32_t n_tried;
	uint32_t n_served_by[N_SERVERS];
	uint32_t n_refused_by[N_SERVERS]; // they have reached its stopped service
	bool is_claimed_by[N_SERVERS]; // it answers ARP or Neighbor Discovery
	const struct server *holder; // in the router's cache; NULL: none
	uint32_t n_moves; // of that entry
	uint64_t first_move_us;
	uint64_t last_move_us;
};

// New clients try each port of each VIP once. A TCP connection counts when both sides have closed it.
// `ret_meanwhile` covers the time since the last call.
void clients_try(struct outcome ret_meanwhile[VIPS_MAX], struct outcome ret_outcomes[VIPS_MAX]);

// From now on each port also gets a client every 100 ms, and the open connections send as often.
void clients_start_steady(void);

// Returns the address of one of a VIP's clients, chosen by any number.
const char *clients_format_address(const struct vip *v, uint32_t number, char buf[IP_ADDR_TEXT_BYTES]);

// Sends a client's frame to the server that the router has learned for the VIP.
void clients_send(const struct vip *v, struct test_frame f);

void clients_on_refused(const struct server *by, const uint8_t *frame);

void clients_on_frame(const struct server *from, const uint8_t *frame, uint32_t n);
