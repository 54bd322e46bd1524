// Finds the object that a person means by a name, whatever its kind and spelling.
#pragma once

#include "common/model/qualified_name.h"
#include "common/model/typed_port.h"
#include "manager/clients/api/base/operation.h"

enum name_kind {
	NAME_VIP,
	NAME_PREFIX, // a floating IPv6 prefix, with its length
	NAME_BACKEND, // one address of a VM or server. If the peer is a VIP, it must be able to use that address
	NAME_CLIENT, // one address of a VM that can talk to the peer
	NAME_DESTINATION, // a VIP, or else like NAME_CLIENT
	NAME_INTERFACE, // a VM, also by its address. The peer, if any, is its DIP. A member may have an address of each family
	NAME_GROUP, // without its tenant
	NAME_NETWORK, // likewise
};

// What the rest of the request says.
struct name_context {
	const char *tenant; // may be NULL
	struct ip_addr peer; // the VIP, or the connection's other end. It may be unspecified
	json_t *notes; // an array. It gets a sentence if the text has two meanings
};

struct named_object {
	struct ip_addr addr; // of a VIP or VM
	struct vm_name name; // of an interface. A group or a network has only its tenant here
};

// Returns true if the text should be passed to name_lookup. Returns false if it needs no lookup, or cannot be a name of
// this kind, which includes a mistyped address like 10.1.1.
bool name_lookup_applies(enum name_kind kind, const char *text);

// Resolves a name to an object of this kind, replacing call->state. Returns ERR_NOT_FOUND if there is no such object,
// and ERR_CONFLICT if there are several. Except for a network, these two errors begin with a field that the caller may
// rename.
NODISCARD int name_lookup(struct api_call *call, enum name_kind kind, const char *text,
                          const struct name_context *context, struct named_object *ret_found);

// Returns a JSON string in which `addr` replaces the name in NAME, NAME:PORT or a URL. `host` was parsed from the text.
json_t *name_lookup_replace(const char *text, const struct typed_host *host, const struct ip_addr *addr);
