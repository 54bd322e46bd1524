// Finds the VM or server that a name means. common/model/qualified_name.h has the forms of the name.
//
// Names of VMs need not be unique, and a VM may have several addresses. So a caller says what it knows in a scope, and
// a name that still means several addresses is refused. Errors name no field, so the caller puts its own before them.
#pragma once

#include "common/model/qualified_name.h"
#include "manager/clients/rpc/client.h"

enum vm_family { VM_ANY_FAMILY, VM_IP4, VM_IP6 };

// Only `state` is required.
struct vm_scope {
	const struct store *state; // vm_lookup_fetch has added the name's DIPs to it
	enum vm_family family;
	const char *tenant; // VMs without a tenant count, too
	const struct network *network;
	bool is_outside_networks;
	const struct vip_config *vip; // its backends count as a last resort, even if they have changed their tenant
	// A running VM hides a stopped one of the same name. A command that stops or deletes VMs must not set this, because
	// its second run would then hit the other VM.
	bool prefers_running;
};

static inline enum vm_family vm_family_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? VM_IP4 : VM_IP6;
}

// Adds the DIPs of all VMs of this name to `state`, with their tenants and networks. Returns ERR_INVALID if the text is
// not a name.
NODISCARD int vm_lookup_fetch(struct client *c, const char *text, struct store *state, struct error *err);

// Returns the number of addresses that the name matches within the scope, and stores the first one in *ret_dip.
uint32_t vm_lookup_count(struct vm_scope in, const char *text, struct ip_addr *ret_dip);

// Resolves a VM's name to a single DIP within the scope. Returns ERR_NOT_FOUND if none matches, and says why if a VM of
// that name was ruled out. Returns ERR_CONFLICT, with a list of the addresses, if several match.
NODISCARD int vm_lookup(struct vm_scope in, const char *text, struct ip_addr *ret_dip, struct error *err);

// Returns true if the name matches an IPv4 and an IPv6 address of one VM, and nothing else. Stores them in that order.
bool vm_lookup_dual_stack(struct vm_scope in, const char *text, struct ip_addr ret_dips[2]);

// Returns true if `dip` is one of the addresses that the name matches within the scope.
bool vm_lookup_matches(struct vm_scope in, const char *text, const struct dip_info *dip);

// Checks that a backend that was given by its address exists. The caller must have fetched that address into `state`.
// Returns ERR_NOT_FOUND if it is missing.
NODISCARD int vm_lookup_check_address(const struct store *state, const struct ip_addr *dip, struct error *err);

// Returns the private network of `state` that contains the DIP, or NULL if there is none.
const struct network *vm_lookup_network(const struct store *state, const struct ip_addr *dip);

// Translates *backend to its DIP if it is a private address in the VIP's network. So the backend of a VIP with "in" may
// be named by its private address alone, as in the document.
void vm_lookup_in_network_of(const struct store *state, const struct ip_addr *vip, struct ip_addr *backend);
