#include "manager/clients/api/names/name_lookup.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/api/names/vip_lookup.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/rpc/network_cache.h"
#include "manager/clients/documents/vip_network.h"

static bool is_vip_name(const char *text)
{
	struct vip_reference vip;
	return vip_reference_parse(text, &vip, &(struct error){}) == 0 && vip.name[0] != '\0';
}

static bool is_vm_name(const char *text)
{
	struct vm_name vm;
	const char after_digits = text[strspn(text, "0123456789./")];
	return after_digits != '\0' && after_digits != '%' && vm_name_parse(text, &vm);
}

bool name_lookup_applies(enum name_kind kind, const char *text)
{
	switch (kind) {
	case NAME_VIP: return is_vip_name(text);
	case NAME_PREFIX: return strchr(text, '/') != nullptr;
	case NAME_BACKEND:
	case NAME_CLIENT: return is_vm_name(text);
	case NAME_DESTINATION: return is_vip_name(text) || is_vm_name(text);
	case NAME_INTERFACE:
		return vm_name_parse(text, &(struct vm_name){}) || typed_addr_parse(text, &(struct ip_addr){}, nullptr) == 0;
	case NAME_GROUP:
	case NAME_NETWORK: break;
	}
	return text_is_name(text);
}

// ---- VIPs ----

// Looks up a VIP by its name. The request may move the VIP to another tenant, so the request's tenant only decides
// between several VIPs of that name.
static int find_vip(struct api_call *call, const char *text, const struct name_context *context,
                    struct ip_addr *ret_vip)
{
	char qualified[VIP_NAME_BYTES + NAME_BYTES];
	const int code = vip_lookup(call, text, ret_vip, context->notes);
	if (code != ERR_CONFLICT || context->tenant == nullptr || strpbrk(text, "@/") != nullptr)
		return code;
	text_format(qualified, sizeof qualified, "%s@%s", text, context->tenant);
	call->err = (struct error){};
	return vip_find_addr(call, qualified, ret_vip);
}

static int find_prefix(struct api_call *call, const char *text, struct ip_addr *ret_vip)
{
	struct ip_prefix prefix;
	TRY(typed_prefix_parse_any(text, &prefix, &call->err));
	TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &prefix.addr, 0)));
	const struct vip_config *vip = store_lookup_vip(&call->state, &prefix.addr);
	if (vip == nullptr || vip->vm.prefix_bits != prefix.bits)
		return error_set(&call->err, ERR_NOT_FOUND, "vip: no VIP is the prefix %s", text);
	*ret_vip = prefix.addr;
	return 0;
}

// ---- VMs ----

static int find_vm(struct api_call *call, struct vm_scope in, const char *text, struct ip_addr *ret_dip)
{
	return vm_lookup(in, text, ret_dip, &call->err) == 0 ? 0 : error_prefix(&call->err, "vm: ");
}

// Finds the DIP of the named VM as a backend of the VIP context->peer. That VIP need not exist yet.
static int find_backend(struct api_call *call, const char *text, const struct name_context *context,
                        struct ip_addr *ret_dip)
{
	const struct ip_addr *vip = &context->peer;
	struct vm_scope in = { .state = &call->state };
	TRY(vm_lookup_fetch(call->client, text, &call->state, &call->err));
	if (ip_addr_is_unspecified(vip))
		return find_vm(call, in, text, ret_dip);
	TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_KEY, vip, WITH_NETWORK)));
	in.family = vm_family_of(vip);
	in.prefers_running = true;
	in.tenant = context->tenant;
	in.vip = store_lookup_vip(&call->state, vip);
	if (in.vip != nullptr && in.vip->n_endpoints > 0)
		in.network = vip_network_lookup(&call->state, in.vip);
	if (in.vip != nullptr && in.tenant == nullptr)
		in.tenant = in.vip->tenant;
	return find_vm(call, in, text, ret_dip);
}

// Finds the DIP of the named VM. Among several VMs of that name, the VM in the peer's own network wins.
static int find_client(struct api_call *call, const char *text, const struct ip_addr *peer, struct ip_addr *ret_dip)
{
	struct vm_scope in = { .state = &call->state, .prefers_running = true };
	TRY(vm_lookup_fetch(call->client, text, &call->state, &call->err));
	if (!ip_addr_is_unspecified(peer)) {
		in.family = vm_family_of(peer);
		in.network = vm_lookup_network(&call->state, peer);
	}
	return find_vm(call, in, text, ret_dip);
}

static int find_destination(struct api_call *call, const char *text, const struct name_context *context,
                            struct ip_addr *ret_addr)
{
	if (!is_vip_name(text))
		return find_client(call, text, &context->peer, ret_addr);
	int code = find_vip(call, text, context, ret_addr);
	if (code != ERR_NOT_FOUND || !is_vm_name(text))
		return code;
	const struct error no_vip = call->err;
	call->err = (struct error){};
	code = find_client(call, text, &context->peer, ret_addr);
	return code == ERR_NOT_FOUND && store_n_addresses(&call->state) == 0 ? error_copy(&call->err, &no_vip) : code;
}

// Returns true if all addresses that match the text are in one private network. One request stops all addresses of a
// member, so any of them stands for the interface.
static bool find_only_member(const struct store *state, const char *text, struct ip_addr *ret_dip)
{
	struct vm_scope in = { .state = state };
	const uint32_t n = vm_lookup_count(in, text, ret_dip);
	if (n == 0)
		return false;
	in.network = vm_lookup_network(state, ret_dip);
	return in.network != nullptr && vm_lookup_count(in, text, ret_dip) == n;
}

static int find_dip_of_interface(struct api_call *call, const char *text, const struct ip_addr *dip,
                                 struct ip_addr *ret_dip)
{
	const struct vm_scope in = { .state = &call->state };
	if (typed_addr_parse(text, ret_dip, nullptr) == 0) {
		TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, ret_dip, WITH_NETWORK)));
		const struct dip_info *found = store_lookup_address(&call->state, ret_dip);
		if (found == nullptr || dip_info_is_shared(found))
			return error_set(&call->err, ERR_NOT_FOUND, "vm: no VM has %s as its own address", text);
		return 0;
	}
	TRY(vm_lookup_fetch(call->client, text, &call->state, &call->err));
	if (ip_addr_is_unspecified(dip) && find_only_member(&call->state, text, ret_dip))
		return 0;
	if (ip_addr_is_unspecified(dip) && vm_lookup_count(in, text, ret_dip) > 1) {
		*ret_dip = *dip; // the name stands for the whole VM
		return 0;
	}
	if (ip_addr_is_unspecified(dip))
		return find_vm(call, in, text, ret_dip);
	const struct dip_info *given = store_lookup_address(&call->state, dip);
	if (given == nullptr || !vm_lookup_matches(in, text, given))
		return error_set(&call->err, ERR_NOT_FOUND, "vm: %s is not an address of \"%s\"", IP_ADDR_TEXT(dip), text);
	*ret_dip = *dip;
	return 0;
}

static int find_interface(struct api_call *call, const char *text, const struct ip_addr *dip,
                          struct named_object *found)
{
	TRY(find_dip_of_interface(call, text, dip, &found->addr));
	if (ip_addr_is_unspecified(&found->addr))
		return 0;
	memcpy(found->name.name, store_lookup_address(&call->state, &found->addr)->vm, NAME_BYTES);
	const struct network *network = vm_lookup_network(&call->state, &found->addr);
	if (network != nullptr) {
		memcpy(found->name.network, network->name, NAME_BYTES);
		memcpy(found->name.tenant, network->tenant, NAME_BYTES);
	}
	return 0;
}

// ---- groups and networks ----

static int find_tenant_of_group(struct api_call *call, const char *name, char ret_tenant[NAME_BYTES])
{
	uint32_t n = 0;
	struct query query = query_all(OBJECT_GROUP, 0);
	text_format(query.filter.text, sizeof query.filter.text, "/%s", name);
	TRY(api_query(call, query));
	for (uint32_t i = 0; i < call->state.groups.n; i++) {
		const struct security_group *group = store_at(&call->state.groups, i);
		if (strcmp(group->name, name) != 0)
			continue;
		memcpy(ret_tenant, group->tenant, NAME_BYTES);
		n++;
	}
	if (n == 0)
		return error_set(
			&call->err, ERR_NOT_FOUND,
			"group: no tenant has a security group \"%s\"; a deleted group needs its tenant, like shop/web", name);
	if (n > 1)
		return error_set(&call->err, ERR_CONFLICT,
		                 "group: %u tenants have a security group \"%s\"; add the tenant, like %s/%s", n, name,
		                 ret_tenant, name);
	return 0;
}

static int find_tenant_of_network(struct api_call *call, const char *name, char ret_tenant[NAME_BYTES])
{
	const struct network *network;
	TRY(network_cache_find(call->client, name, "", &network, &call->err));
	memcpy(ret_tenant, network->tenant, NAME_BYTES);
	return 0;
}

int name_lookup(struct api_call *call, enum name_kind kind, const char *text, const struct name_context *context,
                struct named_object *ret_found)
{
	*ret_found = (struct named_object){};
	store_fini(&call->state);
	switch (kind) {
	case NAME_VIP: return find_vip(call, text, context, &ret_found->addr);
	case NAME_PREFIX: return find_prefix(call, text, &ret_found->addr);
	case NAME_BACKEND: return find_backend(call, text, context, &ret_found->addr);
	case NAME_CLIENT: return find_client(call, text, &context->peer, &ret_found->addr);
	case NAME_DESTINATION: return find_destination(call, text, context, &ret_found->addr);
	case NAME_INTERFACE: return find_interface(call, text, &context->peer, ret_found);
	case NAME_GROUP: return find_tenant_of_group(call, text, ret_found->name.tenant);
	case NAME_NETWORK: break;
	}
	return find_tenant_of_network(call, text, ret_found->name.tenant);
}

json_t *name_lookup_replace(const char *text, const struct typed_host *host, const struct ip_addr *addr)
{
	char buf[ARG_TEXT_MAX];
	const size_t n_scheme = host->scheme[0] != '\0' ? strlen(host->scheme) + strlen("://") : 0;
	const char *service = text + n_scheme + strlen(host->name); // ":53/udp"
	const bool needs_brackets = (n_scheme > 0 || service[0] != '\0') && !ip_addr_is_v4(addr);
	text_format(buf, sizeof buf, needs_brackets ? "%.*s[%s]%s" : "%.*s%s%s", (int)n_scheme, text, IP_ADDR_TEXT(addr),
	            service);
	return json_string_nocheck(buf);
}
