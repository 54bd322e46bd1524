// Remembers which VIPs the machine of another mux has on an interface. Only that machine, the VIP's keeper, may answer
// for such a VIP, because no other one can deliver the ports that the VIP does not serve.
//
// This mux polls each keeper by unicast ARP or ND, and forgets one that stays silent. The keeper's kernel answers even
// while its mux restarts. A keeper that loses the address or its power is forgotten within 1.1 s.
// Pure; one owner. A full table takes no further VIP.
#pragma once

#include "common/base/mono.h"
#include "common/packet/headers.h"
#include "common/model/ip_addr.h"

#define KEEPERS_MAX 1024
#define KEEPER_POLL_US 500000
#define KEEPER_RETRY_US 200000
#define KEEPER_POLLS_MAX 3 // without an answer

struct keeper {
	struct ip_addr vip;
	struct mono_time due;
	struct mac mac;
	uint8_t n_unanswered;
};

struct keepers {
	uint32_t n;
	struct keeper items[KEEPERS_MAX];
};

enum keeper_action { KEEPER_WAIT, KEEPER_POLL, KEEPER_FORGET };

// Records that the machine with this MAC address has the VIP, and schedules its next poll. Returns false if the table
// is full.
bool keepers_on_heard(struct keepers *k, const struct ip_addr *vip, const struct mac *mac, struct mono_time now);

// Returns whether to wait, to poll the keeper now, or to forget it. A poll counts as unanswered until keepers_on_heard.
enum keeper_action keeper_step(struct keeper *keeper, struct mono_time now);

// Removes the keeper at `idx`. The last item takes its place.
void keepers_remove(struct keepers *k, uint32_t idx);
