// Finds the VIP that an argument means: ADDRESS, NAME or NAME@TENANT.
//
// Errors begin with "vip: ". A bad request: the text has none of these forms. ERR_NOT_FOUND. ERR_CONFLICT: several VIPs have the name.
#pragma once

#include "manager/clients/api/base/operation.h"

#define ARG_VIP \
	ARG("vip", ARG_TEXT, IN_PATH, "The VIP's address, its name, or NAME@TENANT. Write a name's slashes as ~.")

struct vip_reference {
	struct ip_addr addr; // if there is no name
	char name[VIP_NAME_BYTES];
	char tenant[NAME_BYTES]; // "": any
};

// ERR_INVALID. Fuzz target: tests/fuzz/vip_words.
NODISCARD int vip_reference_parse(const char *text, struct vip_reference *ret_reference, struct error *err);

// An address costs no request, and need not be configured. The name of a deleted VIP works while its pool remembers it.
// A name replaces call->state.
NODISCARD int vip_find_addr(struct api_call *call, const char *text, struct ip_addr *ret_addr);

struct found_vip {
	const struct vip_config *config; // in call->state
	uint64_t version; // its ETag, which struct vip_expect takes; 0 from a leader up to 0.2.0
};

// Replaces call->state by a configured VIP and what `with` names (query.h), in one request.
NODISCARD int vip_find(struct api_call *call, const char *text, uint32_t with, struct found_vip *ret_found);

// Does a VIP or a resting address have this name? The tenant may be "". It leaves call->state alone.
NODISCARD int vip_find_name(struct api_call *call, const char *name, const char *tenant, bool *ret_exists);

// The name of a VIP that has this one as its alias (vip_name.h), or "". It leaves call->state alone.
NODISCARD int vip_find_alias(struct api_call *call, const struct vip_reference *r, char ret_name[VIP_NAME_BYTES]);

// The document of a stored VIP, with private addresses if it has a network. That network is added to call->state.
// NULL: see call->err.
json_t *vip_find_document(struct api_call *call, const struct vip_config *vip);
