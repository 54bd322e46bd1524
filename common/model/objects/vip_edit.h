// A change that the leader derives from a VIP as it is. manager/core/edits/vip_edits.h has the rules.
#pragma once

#include "common/model/vip.h"

enum vip_edit_kind {
	VIP_EDIT_ROLLBACK,
	VIP_EDIT_GIVE,
	VIP_EDIT_TAKE,
	VIP_EDIT_POLICY,
	VIP_EDIT_ADD_BACKEND,
	VIP_EDIT_REMOVE_BACKEND,
	VIP_EDIT_SERVE,
};

struct vip_edit {
	struct ip_addr vip;
	uint32_t kind; // enum vip_edit_kind
	bool is_dry_run;
	bool has_expect;
	uint64_t expect; // the version that the VIP must be at; 0: deleted
	uint64_t to_version; // VIP_EDIT_ROLLBACK
	uint32_t on_overload; // VIP_EDIT_POLICY: enum overload_policy
	bool stays_at_holder; // VIP_EDIT_SERVE
	struct ip_addr dip; // the VM or the backend
	// VIP_EDIT_GIVE:
	char tenant[NAME_BYTES]; // "": it stays
	uint32_t prefix_bits; // 0: it stays
	bool as_is;
	bool is_direct;
	bool by_dhcp;
	bool sets_open; // otherwise the open ports stay
	uint32_t n_open;
	struct open_port open[LIMIT_OPEN_PORTS];
	bool reserves; // VIP_EDIT_TAKE: the VIP stays, and becomes a reserved one
	// Of a backend:
	char endpoint[NAME_BYTES]; // "": all endpoints
	uint16_t port; // 0: the address names the backend, and a new one gets the port of the others
	uint16_t weight; // 0: it stays, or is 1
	uint8_t priority; // likewise
	bool sets_probe; // the backend gets `probe` as its own
	struct probe probe;
};

static inline bool vip_edit_is_of_backend(const struct vip_edit *edit)
{
	return edit->kind == VIP_EDIT_ADD_BACKEND || edit->kind == VIP_EDIT_REMOVE_BACKEND;
}
