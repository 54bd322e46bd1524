// Shows and cancels live moves (common/model/objects/dip_move.h), and makes cold ones.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/addresses/address_json.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/api/base/page.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/documents/network_json.h"

// ---- live moves ----

static const char *name_state(const struct dip_move *m)
{
	if (m->other_host[0] != '\0')
		return m->is_incoming ? "prepared" : "switched";
	return m->first_host[0] != '\0' ? "forwarded" : "settled";
}

static json_t *make_move(const struct dip_info *dip)
{
	json_t *move = json_pack("{s:o, s:s, s:s, s:s}", "dip", json_from_addr(&dip->dip), "vm", dip->vm, "host", dip->host,
	                         "state", name_state(&dip->move));
	json_object_update_new(move, address_json_make_move(&dip->move));
	return move;
}

int addresses_list_moves(struct api_call *call, json_t *args, json_t **ret_result)
{
	char next[NAME_BYTES];
	const char *host = json_get_text(args, "host");
	const char *state = json_get_text(args, "state");
	TRY(page_query(call, args, query_name(OBJECT_DIP, host[0] != '\0' ? QUERY_HOST : QUERY_MOVING, host, 0), next));
	json_t *items = json_array();
	for (uint32_t i = 0; i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		if (dip_info_moves_with(dip, dip->host) && (state[0] == '\0' || strcmp(state, name_state(&dip->move)) == 0))
			json_array_append_new(items, make_move(dip));
	}
	*ret_result = page_make(items, next);
	return 0;
}

int addresses_show_move(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *blocker = nullptr;
	const struct dip_info *dip = address_fetch(call, args, WITH_POLICY);
	if (dip == nullptr)
		return call->err.code;
	const struct dip_move *m = &dip->move;
	if (m->is_incoming) {
		const uint64_t prepared = m->number >> MOVE_SWITCH_BITS;
		const uint64_t given = json_get_number(args, "version");
		TRY(client_ask_interface(call->client, m->other_host, m->other_interface, &call->nodes, &call->err));
		blocker = node_find_move_obstacle(node_list_lookup(&call->nodes, ROLE_AGENT, m->other_host),
		                                  given > prepared ? given : prepared);
	}
	edit_set_etag(call, object_key_of(OBJECT_DIP, dip));
	*ret_result = make_move(dip);
	json_object_update_new(
		*ret_result, json_pack("{s:b, s:s?}", "ready", m->is_incoming && blocker == nullptr, "obstacle", blocker));
	return 0;
}

// After a switch the same step would delete the address, so it is bound to the move as it was read.
static int try_cancel(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct dip_info *dip = address_fetch(call, args, WITH_POLICY);
	if (dip == nullptr)
		return call->err.code;
	if (dip->move.other_host[0] == '\0')
		return error_set(&call->err, ERR_NOT_FOUND, "dip: no move of VM \"%s\" is prepared; it is on host \"%s\"",
		                 dip->vm, dip->host);
	if (!dip->move.is_incoming)
		return error_set(&call->err, ERR_CONFLICT, "dip: VM \"%s\" has switched to host \"%s\" already", dip->vm,
		                 dip->host);
	struct change leave = change_of_step(dip, dip->move.other_host, MOVE_LEAVE);
	struct submission s = { .changes = { 1, 1, &leave } };
	TRY(edit_submit(call, args, leave.key, &s));
	*ret_result = submission_result(&s, "cancelled",
	                                json_pack("{s:o, s:s}", "dip", json_from_addr(&dip->dip), "host", leave.dip.host));
	return 0;
}

int addresses_cancel_move(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_cancel, ret_result);
}

// ---- cold moves ----

static bool is_at_same_port(const struct dip_info *a, const struct dip_info *b)
{
	return strcmp(a->host, b->host) == 0 && strcmp(a->interface, b->interface) == 0;
}

static bool is_in_network(const struct store *state, const struct network_name *name, const struct ip_addr *dip)
{
	const struct ip_addr id = network_id(name->tenant, name->name);
	const struct network *n = store_lookup_network(state, &id);
	return n != nullptr && network_find_block(n, dip) >= 0;
}

// Returns a DIP of the VM, or nullptr after a failure. Names of VMs need not be unique, and a VM may have several
// interfaces, so "dip" or "network" tells them apart.
static const struct dip_info *find_vm(struct api_call *call, const json_t *args)
{
	const char *vm = json_get_text(args, "vm");
	const bool has_dip = json_given(args, "dip") != nullptr;
	const struct ip_addr addr = json_get_addr(args, "dip");
	const struct dip_info *found = nullptr;
	const bool has_network = json_given(args, "network") != nullptr;
	struct network_name network = {};
	if (has_network && network_json_parse_full_name(json_get_text(args, "network"), &network, &call->err) != 0) {
		api_bad_request(call);
		return nullptr;
	}
	if (vm_name_parse(vm, &(struct vm_name){}) && vm_lookup_fetch(call->client, vm, &call->state, &call->err) != 0)
		return nullptr;
	// A VM's name may look like an address, and that reading comes first.
	struct ip_addr own;
	const struct vm_scope in = { .state = &call->state };
	const bool is_address = vm_lookup_count(in, vm, &own) == 0 && typed_addr_parse(vm, &own, nullptr) == 0;
	if (is_address && api_query_more(call, query_addr(OBJECT_DIP, QUERY_KEY, &own, WITH_POLICY | WITH_NETWORK)) != 0)
		return nullptr;
	for (uint32_t i = 0; i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		const bool is_meant = is_address ? ip_addr_equal(&dip->dip, &own) : vm_lookup_matches(in, vm, dip);
		if (!is_meant || (has_dip && !ip_addr_equal(&dip->dip, &addr)))
			continue;
		if (has_network && !is_in_network(&call->state, &network, &dip->dip))
			continue;
		if (found != nullptr && !is_at_same_port(dip, found)) {
			error_advise(&call->err, ERR_CONFLICT, ERROR_OPTION_DIP,
			             "vm: \"%s\" is attached at several interfaces; name a DIP of the one that moves with --dip",
			             vm);
			return nullptr;
		}
		found = dip;
	}
	if (found == nullptr)
		error_set(&call->err, ERR_NOT_FOUND,
		          "vm: no VM \"%.80s\" is attached%s%s; a stopped one moves with `anantactl vm start`", vm,
		          has_dip ? " with that DIP" : "", has_network ? " in that network" : "");
	return found;
}

// Lists the steps that move all DIPs of the interface in one command.
static int list_steps(const struct store *state, const struct dip_info *from, const struct dip_info *to,
                      struct change_list *changes, json_t *dips)
{
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		if (!is_at_same_port(dip, from) || dip_info_is_shared(dip)) // a shared address follows its holder
			continue;
		struct change steps[] = { change_of_step(dip, to->host, MOVE_PREPARE),
			                      change_of_step(dip, to->host, MOVE_SWITCH),
			                      change_of_step(dip, from->host, MOVE_LEAVE) };
		const size_t n = strcmp(from->host, to->host) != 0 ? 3 : 1;
		memcpy(steps[0].dip.interface, to->interface, sizeof to->interface);
		json_array_append_new(dips, json_from_addr(&dip->dip));
		for (size_t k = 0; k < n; k++)
			if (change_list_append(changes, &steps[k]) != 0)
				return ERR_NO_MEMORY;
	}
	return 0;
}

static int try_move_cold(struct api_call *call, json_t *args, json_t **ret_result)
{
	const char *host = json_get_text(args, "host");
	struct dip_info to = {};
	if (attachment_read_interface(args, to.interface, &call->err) != 0)
		return api_bad_request(call);
	TRY(api_query(call, query_name(OBJECT_HOST, QUERY_KEY, host, 0)));
	if (!text_copy(to.host, sizeof to.host, host) || store_lookup_host(&call->state, host) == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND, "host: no host \"%.80s\" is known", host);
	const struct dip_info *from = find_vm(call, args);
	if (from == nullptr)
		return call->err.code;
	TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_HOST, from->host, WITH_HOST)));
	SCOPED(change_list_fini) struct change_list steps = {};
	json_auto_t *dips = json_array();
	if (list_steps(&call->state, from, &to, &steps, dips) != 0)
		return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	struct submission s = { .changes = steps };
	TRY(edit_submit(call, args, object_key_of(OBJECT_DIP, from), &s));
	*ret_result = submission_result(
		&s, "moved", json_pack("{s:s, s:s, s:s, s:O}", "vm", from->vm, "from", from->host, "host", host, "dips", dips));
	for (uint32_t i = 0; i < steps.n; i++) {
		const struct dip_info *step = &steps.items[i].dip;
		if (step->move.step == MOVE_PREPARE)
			address_warn_of_route(call, store_lookup_dip(&call->state, &step->dip), host, *ret_result);
	}
	return 0;
}

int addresses_move_cold(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_move_cold, ret_result);
}
