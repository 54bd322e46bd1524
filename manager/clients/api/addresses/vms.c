// Operations on a whole VM, with all its addresses.
#include <string.h>

#include "common/base/check.h"
#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/names/vm_lookup.h"

// Names need not be unique. So addresses belong to one VM if its orchestrator says so, or else if they have the same
// tenant and host.
static bool is_of_same_vm(const struct store *state, const struct dip_info *a, const struct dip_info *b)
{
	const bool has_same_tenant = strcmp(store_owner(state, &a->dip), store_owner(state, &b->dip)) == 0;
	const bool has_same_host = strcmp(a->host, b->host) == 0 || strcmp(a->host, b->move.other_host) == 0 ||
	                           strcmp(b->host, a->move.other_host) == 0;
	if (strcmp(a->vm, b->vm) != 0 || dip_info_is_shared(b))
		return false;
	if (vm_origin_is_set(&a->origin) && vm_origin_is_set(&b->origin))
		return vm_origin_is_same_vm(&a->origin, &b->origin) && (has_same_tenant || has_same_host);
	return has_same_tenant && has_same_host;
}

// A VM's name may look like an address, and that reading comes first.
static int find_first_address(struct api_call *call, const char *text, struct ip_addr *ret_dip)
{
	const struct store *state = &call->state;
	const struct vm_scope in = { .state = state };
	store_fini(&call->state);
	if (vm_name_parse(text, &(struct vm_name){}))
		TRY(vm_lookup_fetch(call->client, text, &call->state, &call->err));
	if (vm_lookup_count(in, text, ret_dip) == 0) {
		if (typed_addr_parse(text, ret_dip, nullptr) != 0)
			return error_set(&call->err, ERR_NOT_FOUND, "vm: no VM is called \"%.80s\"; see `anantactl vm list`", text);
		TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, ret_dip, 0)));
		const struct dip_info *dip = store_lookup_address(state, ret_dip);
		if (dip == nullptr || dip_info_is_shared(dip))
			return error_set(&call->err, ERR_NOT_FOUND, "vm: no VM has %s as its own address", IP_ADDR_TEXT(ret_dip));
		return 0;
	}
	for (uint32_t i = 0; i < store_n_addresses(state); i++) {
		const struct dip_info *dip = store_address(state, i);
		if (vm_lookup_matches(in, text, dip) && !is_of_same_vm(state, store_lookup_address(state, ret_dip), dip))
			return error_set(&call->err, ERR_CONFLICT,
			                 "vm: several VMs are called \"%s\"; add the tenant, as in %s@shop, or give an address, "
			                 "such as %s or %s",
			                 dip->vm, dip->vm, IP_ADDR_TEXT(ret_dip), IP_ADDR_TEXT(&dip->dip));
	}
	return 0;
}

int addresses_fetch_vm(struct api_call *call, const json_t *args, struct addr_list *dips)
{
	const struct store *state = &call->state;
	struct ip_addr first;
	TRY(find_first_address(call, json_get_text(args, "vm"), &first));
	const struct dip_info named = *store_lookup_address(state, &first);
	TRY(api_query(call,
	              query_name(OBJECT_DIP, QUERY_VM, named.vm, WITH_POLICY | WITH_GROUPS | WITH_NETWORK | WITH_STOPPED)));
	for (uint32_t i = 0; i < store_n_addresses(state); i++)
		if (is_of_same_vm(state, &named, store_address(state, i)) &&
		    addr_list_append(dips, &store_address(state, i)->dip) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	addr_list_make_set(dips);
	return dips->n > 0 ? 0 : error_set(&call->err, ERR_NOT_FOUND, "vm: \"%s\" has just been deleted", named.vm);
}

// Submits one change for each address, on condition that the first one is still as it was read.
static int submit_changes(struct api_call *call, const json_t *args, const struct change_list *changes,
                          const char *what, json_t **ret_result)
{
	CHECK(changes->n > 0 && changes->items != nullptr); // addresses_fetch_vm has found an address
	const struct dip_info *first = store_lookup_address(&call->state, &changes->items[0].key.addr);
	struct submission s = { .changes = *changes };
	TRY(edit_submit(call, args, changes->items[0].key, &s));
	json_t *dips = json_array();
	for (uint32_t i = 0; i < changes->n; i++)
		json_array_append_new(dips, json_from_addr(&changes->items[i].key.addr));
	const char *host = json_given(args, "host") != nullptr ? json_get_text(args, "host") : first->host;
	*ret_result =
		submission_result(&s, what, json_pack("{s:s, s:s, s:o}", "vm", first->vm, "host", host, "dips", dips));
	return 0;
}

static int try_stop(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *host = json_get_text(args, "host");
	SCOPED(addr_list_fini) struct addr_list dips = {};
	SCOPED(change_list_fini) struct change_list stops = {};
	TRY(addresses_fetch_vm(call, args, &dips));
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct dip_info *dip = store_lookup_address(&call->state, &dips.items[i]);
		struct change stop = change_of_step(dip, host, MOVE_STOP);
		if (dip->move.number == 0 && strcmp(dip->host, host) != 0)
			return error_set(&call->err, ERR_CONFLICT, "host: VM \"%s\" is on host \"%s\"", dip->vm, dip->host);
		if (change_list_append(&stops, &stop) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	}
	return submit_changes(call, args, &stops, "stopped", ret_result);
}

int addresses_stop_vm(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_stop, ret_result);
}

static int try_delete(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	SCOPED(change_list_fini) struct change_list deletions = {};
	json_auto_t *warnings = json_array();
	TRY(addresses_fetch_vm(call, args, &dips));
	TRY(address_fetch_holders(call, (struct query){ .n_addrs = dips.n, .addrs = dips.items }, &(bool){ false }));
	for (uint32_t i = 0; i < dips.n; i++) {
		const struct dip_info *dip = store_lookup_address(&call->state, &dips.items[i]);
		if (change_list_append(&deletions,
		                       &(struct change){ .key = object_key_of(OBJECT_DIP, dip), .is_delete = true }) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
		addresses_warn_of_vips(&call->state, &dip->dip, warnings);
		if (i == 0 && !dip->is_stopped && vm_origin_is_set(&dip->origin))
			json_array_append_new(warnings, json_sprintf("%s attaches VM %s again for as long as it runs",
			                                             dip->origin.orchestrator, dip->vm));
	}
	TRY(submit_changes(call, args, &deletions, "deleted", ret_result));
	if (json_array_size(warnings) > 0)
		json_object_set(*ret_result, "warnings", warnings);
	return 0;
}

int addresses_delete_vm(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_delete, ret_result);
}
