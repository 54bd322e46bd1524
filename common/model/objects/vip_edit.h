// A change that the leader derives from a VIP as it is. manager/core/edits/vip_edits.h has the rules.
#pragma once

#include "common/model/vip.h"

enum vip_edit_kind { VIP_EDIT_ROLLBACK, VIP_EDIT_GIVE, VIP_EDIT_TAKE, VIP_EDIT_POLICY };

struct vip_edit {
	struct ip_addr vip;
	uint32_t kind; // enum vip_edit_kind
	bool is_dry_run;
	bool has_expect;
	uint64_t expect; // the version that the VIP must be at; 0: deleted
	uint64_t to_version; // VIP_EDIT_ROLLBACK
	uint32_t on_overload; // VIP_EDIT_POLICY: enum overload_policy
	// VIP_EDIT_GIVE:
	struct ip_addr dip;
	char tenant[NAME_BYTES]; // "": it stays
	uint32_t prefix_bits; // 0: it stays
	bool as_is;
	bool is_direct;
};
