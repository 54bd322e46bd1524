// What an agent reports of the packets that its walls have refused.
#pragma once

#include <stdint.h>

#include "common/model/ip_addr.h"
#include "common/model/walls/security_group.h"

#define REFUSALS_KEPT 16 // of each VM
#define GROUPS_REPORTED_MAX 4096 // by one host

// Of one group on one host, since it has had a member there. A refusal counts for every group of the DIP.
struct group_refusals {
	struct ip_addr id;
	uint64_t n_in;
	uint64_t n_out;
};

// Packets of one kind.
struct refusal {
	struct ip_addr dip;
	struct ip_addr remote;
	uint16_t port; // destination of TCP and UDP; else 0
	uint8_t protocol;
	enum rule_direction direction;
	char reason[24]; // as the counter drop_<reason> has it
	uint64_t n_packets;
	uint64_t age_ms; // of the last one
};
