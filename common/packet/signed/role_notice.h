// A role notice tells an agent how a mux uses one of its backends (docs/internals/passive-backends.md).
// It travels as a small path probe (path_probe.h), and needs no answer:
//
//   next    the VIP
//   stamp   the DIP's tag (32 bits) | the mux's real time in ticks (32)
//   cookie  ROLE_NOTICE_COOKIE
//   flags   the endpoint's port (16) | its protocol (8) | the role (4) | ROLE_NOTICE_DATED (1) | the flags of a probe, all 0 (3)
#pragma once

#include "common/base/hash.h"
#include "common/packet/addr_handles.h"
#include "common/packet/signed/path_probe.h"

#define ROLE_NOTICE_COOKIE 0x00ffffffu
#define ROLE_NOTICE_REPEAT_US 400000u
#define ROLE_NOTICE_TICK_US 32000u // stamps repeat after four years
#define ROLE_NOTICE_DATED 8u // always set, since an agent of 0.7.0 ignores a notice without it

// The numbers are on the wire. Agents ignore those that they do not know.
enum backend_role : uint8_t {
	BACKEND_ROLE_NONE,
	BACKEND_ROLE_SERVING, // the mux gives it new connections
	BACKEND_ROLE_UNUSED, // the mux gives them to others, or refuses them
	BACKEND_ROLE_STANDBY, // the datagrams of its clients go elsewhere, too
	BACKEND_ROLE_REPLACED, // another priority serves, or another server holds the VIP for longer than a restart
	BACKEND_ROLES,
};

// A DIP's part in an endpoint. It has no padding.
struct role_subject {
	struct pin_addr vip;
	uint32_t dip_tag;
	uint16_t port;
	uint16_t protocol;
};

struct role_notice {
	struct role_subject subject;
	uint32_t stamp;
	uint16_t role; // enum backend_role
};

// An authentic notice on its way to an agent's control thread.
struct heard_notice {
	struct role_notice notice;
	uint32_t mux_tag; // role_notice_tag of its sender
	bool is_from_own_mux;
};

// Returns a 32-bit tag for an address. It only has to tell one host's DIPs in one endpoint apart. DIPs of one /96 never
// share a tag.
static inline uint32_t role_notice_tag(const uint8_t dip[IP6_ADDR_BYTES])
{
	return (uint32_t)hash_mix64(hash_mix64(load64(dip)) ^ load32(dip + 8)) ^ load32(dip + 12);
}

// Returns true if a stamp is no further from the real time than a pin's may be.
static inline bool role_notice_is_of_now(uint32_t stamp, uint64_t wall_us)
{
	const uint32_t most = PIN_STAMP_SKEW_US / ROLE_NOTICE_TICK_US;
	return stamp - (uint32_t)(wall_us / ROLE_NOTICE_TICK_US) + most <= 2 * most;
}

// Encodes a notice as a path probe. The caller sets the key, the cluster and the sender.
static inline struct path_probe role_notice_to_probe(const struct role_notice *n)
{
	return (struct path_probe){
		.kind = PATH_PROBE,
		.next = n->subject.vip,
		.stamp_us = (uint64_t)n->subject.dip_tag << 32 | n->stamp,
		.cookie = ROLE_NOTICE_COOKIE,
		.flags = (uint32_t)n->subject.port << 16 | (uint32_t)n->subject.protocol << 8 | (uint32_t)n->role << 4 |
		         ROLE_NOTICE_DATED,
	};
}

static inline struct role_notice role_notice_of_probe(const struct path_probe *p)
{
	return (struct role_notice){
		.subject = { .vip = p->next,
		             .dip_tag = (uint32_t)(p->stamp_us >> 32),
		             .port = (uint16_t)(p->flags >> 16),
		             .protocol = (uint8_t)(p->flags >> 8) },
		.stamp = (uint32_t)p->stamp_us,
		.role = p->flags >> 4 & 0xf,
	};
}
