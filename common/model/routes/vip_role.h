// What muxes report about VIPs with "serve": "holder": which server is active, and why that has changed.
#pragma once

#include "common/base/text.h"
#include "common/model/ip_addr.h"

#define VIP_ROLES_MAX 1024 // in one subnet
#define VIP_MOVES_MAX 128 // that a mux keeps for the leader
#define VIP_MOVE_CAUSE_BYTES 64

// Why a mux is a worse holder than it could be. Append only.
enum role_blocker : uint8_t {
	BLOCKER_NONE,
	BLOCKER_OUT_OF_SERVICE,
	BLOCKER_NO_BACKEND,
	BLOCKER_SOME_BACKENDS,
	BLOCKER_BARRED
};

struct vip_role {
	struct ip_addr vip;
	bool is_active;
	bool is_preferred;
	bool is_movable; // all live muxes of the subnet have a role for the VIP, and no machine has it on an interface
	enum role_blocker blocker;
};

// A past move, or a request for one, which has no time and no cause.
struct vip_move {
	struct ip_addr vip;
	char from[NAME_BYTES]; // muxes
	char to[NAME_BYTES];
	uint64_t time_ms; // by the mux's clock
	char cause[VIP_MOVE_CAUSE_BYTES];
};
