// Drains and evacuates hosts. The managers turn that into drains of the DIPs (manager/core/state/cluster_state_hosts.c).
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/stored_causes.h"
#include "common/model/value_text.h"
#include "manager/clients/api/addresses/address_fetch.h"
#include "manager/clients/api/addresses/drain_plan.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/nodes.h"
#include "manager/core/state/drains.h"

// Replaces call->state with the host and the DIPs that it runs or forwards for. Returns the host, or null with the
// reason in call->err.
static const struct node_info *fetch_host(struct api_call *call, const json_t *args)
{
	const char *name = json_get_text(args, "name");
	struct object_key key;
	if (text_is_name(name) && (node_fetch(call, args, OBJECT_HOST, &key) != 0 ||
	                           api_query_more(call, query_name(OBJECT_DIP, QUERY_HOST, name, 0)) != 0))
		return nullptr;
	const struct node_info *host = text_is_name(name) ? store_lookup_host(&call->state, name) : nullptr;
	if (host == nullptr)
		error_set(&call->err, ERR_NOT_FOUND, "host: no host \"%.80s\" is known", name);
	return host;
}

// Lists the DIPs on the host, and adds their VIPs to call->state.
static int fetch_vips(struct api_call *call, const char *host, uint32_t with, struct addr_list *dips)
{
	for (uint32_t i = 0; i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		if (strcmp(dip->host, host) == 0 && addr_list_append(dips, &dip->dip) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	}
	return address_fetch_holders(call, (struct query){ .with = with, .n_addrs = dips->n, .addrs = dips->items },
	                             nullptr);
}

// ---- what is left ----

// Returns a VIP that still sends new connections to the DIP, or null if there is none.
static const struct vip_config *find_sender(const struct store *state, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		if (drain_is_balanced(state, vip, dip) ||
		    (ip_addr_equal(&vip->vm.dip, dip) && !store_is_disowned(state, &vip->vip, dip)))
			return vip;
	}
	return nullptr;
}

static json_t *warn_of_sender(const struct dip_info *dip, const struct vip_config *vip)
{
	char text[2][IP_ADDR_TEXT_BYTES];
	const bool is_whole = ip_addr_equal(&vip->vm.dip, &dip->dip);
	return json_sprintf("%s of %s %s still gets new connections of VIP %s: %s", ip_addr_format(&dip->dip, text[0]),
	                    dip_info_is_machine(dip) ? "server" : "VM", dip->vm, ip_addr_format(&vip->vip, text[1]),
	                    is_whole ? "it has the whole VIP" : "it is the last backend of an endpoint");
}

static void add_name(json_t *names, const char *name)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		if (strcmp(json_string_value(json_array_get(names, i)), name) == 0)
			return;
	json_array_append_new(names, json_string(name));
}

// Adds the fields of the shape HostLeft, which list the load that remains on the host. `warnings` may be null.
static void put_left(json_t *result, const struct store *state, const char *host, json_t *warnings)
{
	json_object_update_new(result, json_pack("{s:[], s:[], s:[], s:[]}", "draining", "serving", "vms", "forwards_for"));
	for (uint32_t i = 0; i < state->dips.n; i++) {
		const struct dip_info *dip = store_dip(state, i);
		const bool is_here = strcmp(dip->host, host) == 0;
		const struct vip_config *sender = is_here ? find_sender(state, &dip->dip) : nullptr;
		if (is_here && !dip_info_is_machine(dip))
			add_name(json_object_get(result, "vms"), dip->vm);
		else if (strcmp(dip->move.first_host, host) == 0)
			add_name(json_object_get(result, "forwards_for"), dip->vm);
		if (is_here && drain_lookup(state, &dip->dip, &(struct ip_addr){}) != nullptr)
			json_array_append_new(json_object_get(result, "draining"), json_from_addr(&dip->dip));
		if (sender != nullptr)
			json_array_append_new(json_object_get(result, "serving"), json_from_addr(&dip->dip));
		if (sender != nullptr && warnings != nullptr)
			json_array_append_new(warnings, warn_of_sender(dip, sender));
	}
}

// ---- the plan ----

static bool can_be_drained(const struct store *state, const struct ip_addr *dip)
{
	bool has_endpoint = false;
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		for (uint32_t k = 0; k < vip->n_endpoints; k++) {
			if (drains_is_last(state, &vip->vip, &vip->endpoints[k], dip))
				return false;
			has_endpoint |= endpoint_lookup_dip(&vip->endpoints[k], dip) != nullptr;
		}
	}
	return has_endpoint;
}

// Adds the plan of a dry run to the result. Also drains the DIPs in call->state, in the same order and by the same rule
// as the managers.
static int add_plan(struct api_call *call, const char *host, const struct addr_list *dips, json_t *result)
{
	struct store *state = &call->state;
	drain_plan_begin(result);
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		const struct dip_info *vm = store_lookup_member(state, &vip->vip, &vip->vm.dip);
		drain_plan_add_endpoints(result, state, vip, dips);
		if (vm != nullptr && strcmp(vm->host, host) == 0)
			drain_plan_add(result, &vip->vip, nullptr,
			               json_sprintf("VIP %s belongs to VM %s alone", IP_ADDR_TEXT(&vip->vip), vm->vm));
	}
	for (uint32_t i = 0; i < dips->n; i++) {
		struct change put = { .key = object_key_of_addr(OBJECT_DRAIN, &dips->items[i]) };
		if (can_be_drained(state, &dips->items[i]) && store_apply(state, &put) != 0)
			return error_set(&call->err, ERR_NO_MEMORY, "out of memory");
	}
	return 0;
}

// ---- draining and undraining ----

static int set_drain(struct api_call *call, const json_t *args, const struct node_info *host, enum host_drain drain,
                     struct submission *s)
{
	struct change put = { .key = object_key_of(OBJECT_HOST, host), .node = *host };
	*s = (struct submission){ .version = call->state.version, .is_unchanged = true };
	put.node.drain = (uint8_t)drain;
	s->changes = (struct change_list){ 1, 1, &put };
	const int code = edit_submit(call, args, put.key, s);
	s->changes = (struct change_list){};
	return code;
}

// Submits one more change, and adds its outcome to `all`.
static int submit_more(struct api_call *call, const json_t *args, struct change change, struct submission *all)
{
	struct submission s = { .changes = { 1, 1, &change } };
	TRY(api_submit(call, args, &s));
	if (!s.is_unchanged) {
		all->version = s.version;
		all->is_unchanged = false;
	}
	return 0;
}

// Drains each DIP of the host. A DIP that serves no endpoint has nothing to drain, and the last DIP of an endpoint
// keeps its connections until it moves.
static int evacuate_dips(struct api_call *call, const json_t *args, const char *host, struct submission *s,
                         json_t *warnings)
{
	for (uint32_t i = 0; i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		const struct change put = { .key = object_key_of_addr(OBJECT_DRAIN, &dip->dip), .mark.cause = MOVE_EVACUATION };
		const int code = strcmp(dip->host, host) == 0 ? submit_more(call, args, put, s) : 0;
		if (code == ERR_CONFLICT)
			json_array_append_new(warnings, json_sprintf("VM %s is not drained: %s", dip->vm, call->err.text));
		else if (code != 0 && code != ERR_NOT_FOUND)
			return code;
	}
	call->err = (struct error){};
	return 0;
}

static int add_effects(struct api_call *call, const json_t *args, json_t *warnings, json_t *result)
{
	const char *host = json_get_text(args, "name");
	const bool is_dry_run = json_get_flag(args, "dry_run");
	struct addr_list dips = {};
	int code = is_dry_run ? 0 : api_query(call, query_name(OBJECT_DIP, QUERY_HOST, host, 0));
	if (code == 0)
		code = fetch_vips(call, host, is_dry_run ? WITH_DIPS : 0, &dips);
	if (code == 0 && is_dry_run)
		code = add_plan(call, host, &dips, result);
	put_left(result, &call->state, host, warnings);
	addr_list_fini(&dips);
	return code != 0 && !is_dry_run
	           ? error_prefix(&call->err, "host %s is drained, but its remaining load is unknown: ", host)
	           : code;
}

static int try_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	const bool evacuates = json_get_flag(args, "evacuate");
	const struct node_info *host = fetch_host(call, args);
	struct submission s;
	if (host == nullptr)
		return call->err.code;
	TRY(set_drain(call, args, host, evacuates && host->drain != HOST_DRAINED ? HOST_EVACUATED : HOST_DRAINED, &s));
	const struct object_key key = object_key_of(OBJECT_HOST, host);
	json_auto_t *warnings = json_array();
	int code = evacuates ? evacuate_dips(call, args, host->name, &s, warnings) : 0;
	*ret_result = node_make_change(&s, evacuates ? "evacuated" : "drained", &key);
	json_object_set(*ret_result, "warnings", warnings);
	return code == 0 ? add_effects(call, args, evacuates ? nullptr : warnings, *ret_result) : code;
}

static int submit_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_drain, ret_result);
}

int nodes_drain_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return drain_plan_run(call, args, submit_drain, ret_result);
}

// Puts the host back in service. A stored evacuation may consist of nothing but the drains of the DIPs, with the host
// still in service, so those drains are deleted too.
static int try_undrain(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct node_info *host = fetch_host(call, args);
	struct submission s;
	if (host == nullptr)
		return call->err.code;
	TRY(set_drain(call, args, host, HOST_IN_SERVICE, &s));
	for (uint32_t i = 0; host->drain == HOST_IN_SERVICE && i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		const struct store_mark *drain = store_lookup_evacuation(&call->state, &dip->dip);
		if (drain != nullptr && strcmp(dip->host, host->name) == 0)
			TRY(submit_more(call, args, (struct change){ .key = drain->key, .is_delete = true }, &s));
	}
	const struct object_key key = object_key_of(OBJECT_HOST, host);
	*ret_result = node_make_change(&s, "undrained", &key);
	return 0;
}

int nodes_undrain_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_undrain, ret_result);
}

// ---- progress ----

// The drain ends with the slowest DIP, and never while a DIP gets new connections.
static json_t *make_progress(const struct drain_facts *facts, const struct node_info *host,
                             const struct addr_list *dips)
{
	json_t *result =
		json_pack("{s:s, s:b, s:s?, s:o}", "host", host->name, "drained", host->drain != HOST_IN_SERVICE, "drain",
	              host_drain_state(host->drain, facts->host), "since", json_from_time(host->drained_since_ms));
	put_left(result, facts->state, host->name, nullptr);
	const bool can_end = host->drain != HOST_IN_SERVICE && json_array_size(json_object_get(result, "serving")) == 0;
	enum drain_end worst = can_end ? DRAIN_EMPTY : DRAIN_GOES_ON;
	json_t *items = json_array();
	uint64_t n_left = 0;
	bool is_known = true;
	for (uint32_t i = 0; i < dips->n; i++) {
		enum drain_end end;
		json_t *item = drain_make_progress(facts, &dips->items[i], &(struct ip_addr){}, &end);
		worst = end > worst ? end : worst;
		is_known &= json_given(item, "left") != nullptr;
		n_left += json_get_number(item, "left");
		json_array_append_new(items, item);
	}
	json_object_update_new(result, json_pack("{s:o, s:o?, s:s?}", "dips", items, "left",
	                                         is_known ? json_integer((json_int_t)n_left) : nullptr, "end",
	                                         drain_end_name(worst)));
	return result;
}

int nodes_show_host_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	SCOPED(addr_list_fini) struct addr_list dips = {};
	struct drain_facts facts;
	const struct node_info *host = fetch_host(call, args);
	if (host == nullptr)
		return call->err.code;
	TRY(fetch_vips(call, host->name, 0, &dips));
	TRY(drain_ask(call, args, host->name, &facts));
	*ret_result = make_progress(&facts, host, &dips);
	return 0;
}
