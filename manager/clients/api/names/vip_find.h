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

// Parses ADDRESS, NAME or NAME@TENANT. Returns ERR_INVALID for any other text. Fuzz target: tests/fuzz/vip_words.
NODISCARD int vip_reference_parse(const char *text, struct vip_reference *ret_reference, struct error *err);

// Resolves the text to a VIP's address. An address costs no request, and need not be configured. Looking up a name
// replaces call->state. The name of a deleted VIP works for as long as its pool remembers it.
NODISCARD int vip_find_addr(struct api_call *call, const char *text, struct ip_addr *ret_addr);

struct found_vip {
	const struct vip_config *config; // in call->state
	uint64_t version; // its ETag, which struct vip_expect takes
};

// Fetches the configured VIP that the text names and the objects that `with` selects (query.h), in one request. The
// answer replaces call->state.
NODISCARD int vip_find(struct api_call *call, const char *text, uint32_t with, struct found_vip *ret_found);

// Sets *ret_exists to whether a VIP or a resting address has this name. `tenant` may be "" for any tenant. Leaves
// call->state alone.
NODISCARD int vip_find_name(struct api_call *call, const char *name, const char *tenant, bool *ret_exists);

// Finds a VIP whose alias (vip_name.h) is the name in `r`, and writes that VIP's name to `ret_name`, or "" if there is
// none. Leaves call->state alone.
NODISCARD int vip_find_alias(struct api_call *call, const struct vip_reference *r, char ret_name[VIP_NAME_BYTES]);

// Returns the document of a stored VIP. If the VIP has a network, the document has private addresses, and the network
// is added to call->state. Returns NULL on failure, with the reason in call->err.
json_t *vip_find_document(struct api_call *call, const struct vip_config *vip);
