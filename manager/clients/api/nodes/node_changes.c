// Sets the addresses and rights of muxes and hosts, and removes them.
#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/audit/object_json.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/nodes.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/grant_edit.h"

json_t *node_make_change(const struct submission *s, const char *what, const struct object_key *key)
{
	return submission_result(s, what, json_pack("{s:s}", node_noun(key->kind), key->name));
}

// ---- addresses ----

static int read_addresses(const json_t *args, struct node_info *node, struct error *err)
{
	static const char rule[] = "takes one address, or an IPv4 and an IPv6 address";
	struct ip_addr addrs[2];
	if (json_given(args, "addresses") == nullptr)
		return 0;
	if (edit_read_pair(args, "addresses", rule, addrs, err) != 0)
		return ERR_INVALID;
	node->addr = addrs[0];
	node->addr6 = addrs[1];
	return json_array_size(json_given(args, "addresses")) > 0 ? 0 : error_set(err, ERR_INVALID, "addresses: %s", rule);
}

static int read_outside(const json_t *args, struct outside *outside, struct error *err)
{
	static const char rule[] = "takes one address of each family";
	const json_t *list = json_given(args, "outside");
	struct ip_addr addrs[2];
	if (json_given(args, "outside_ports") != nullptr) {
		const uint64_t n_ports = json_get_number(args, "outside_ports");
		if (n_ports < OUTSIDE_PORTS_MIN || n_ports > OUTSIDE_PORTS_MAX)
			return error_set(err, ERR_INVALID, "outside_ports: must be a power of two from %u to %u", OUTSIDE_PORTS_MIN,
			                 OUTSIDE_PORTS_MAX);
		if (list == nullptr && outside->n_ports == 0)
			return error_advise(err, ERR_INVALID, ERROR_OPTION_OUTSIDE,
			                    "outside_ports: the host has no outside address; give one with --outside");
		outside->n_ports = (uint16_t)n_ports;
	}
	if (list == nullptr)
		return 0;
	if (edit_read_pair(args, "outside", rule, addrs, err) != 0)
		return ERR_INVALID;
	if (json_array_size(list) == 2 && ip_addr_is_same_family(&addrs[0], &addrs[1]))
		return error_set(err, ERR_INVALID, "outside: %s", rule);
	*outside = (struct outside){ .n_ports = outside->n_ports };
	for (size_t i = 0; i < 2 && i < json_array_size(list); i++)
		outside->addrs[!ip_addr_is_v4(&addrs[i])] = addrs[i];
	return 0;
}

static int read_node(struct api_call *call, const json_t *args, const struct object_key *key, struct change *ret_change)
{
	const struct node_info *old = store_lookup(&call->state, key);
	const struct node_info fresh = { .awaits_agent = key->kind == OBJECT_HOST };
	struct node_info *node = &ret_change->node;
	*ret_change = (struct change){ .key = *key, .node = old != nullptr ? *old : fresh };
	memcpy(node->name, key->name, sizeof node->name);
	if (old == nullptr && json_given(args, "addresses") == nullptr)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "host: no host \"%s\" is known; a host appears when its agent connects", key->name);
	if (read_addresses(args, node, &call->err) != 0 || read_outside(args, &node->outside, &call->err) != 0)
		return api_bad_request(call);
	return 0;
}

// ---- further prefixes ----

// Removes a prefix from a list. Returns false if the list does not have it.
static bool remove_prefix(struct ip_prefix *list, uint32_t *n, const struct ip_prefix *prefix)
{
	for (uint32_t i = 0; i < *n; i++) {
		if (ip_prefix_compare(&list[i], prefix) != 0)
			continue;
		(*n)--;
		memmove(&list[i], &list[i + 1], (*n - i) * sizeof *list);
		return true;
	}
	return false;
}

static int add_vm_prefix(struct node_info *host, struct grant *g, const struct ip_prefix *prefix, struct error *err)
{
	if (!ip_prefixes_cover(g->dips, g->n_dips, prefix))
		g->dips[g->n_dips++] = *prefix;
	for (uint32_t i = 0; i < host->n_added_prefixes; i++)
		if (ip_prefix_compare(&host->added_prefixes[i], prefix) == 0)
			return 0;
	if (host->n_added_prefixes == LIMIT_VM_PREFIXES)
		return error_set(err, ERR_LIMIT, "prefixes: a host can have at most %d", LIMIT_VM_PREFIXES);
	host->added_prefixes[host->n_added_prefixes++] = *prefix;
	return 0;
}

static int remove_vm_prefix(struct node_info *host, struct grant *g, const struct ip_prefix *prefix, struct error *err)
{
	if (!remove_prefix(host->added_prefixes, &host->n_added_prefixes, prefix))
		return error_set(err, ERR_NOT_FOUND,
		                 "%s was not added to host \"%s\"; `anantactl host show` lists those that were",
		                 IP_PREFIX_TEXT(prefix), host->name);
	(void)remove_prefix(g->dips, &g->n_dips, prefix);
	return 0;
}

// Refuses the removal of a prefix while a member is reached at one of its addresses.
static int check_no_locator(struct api_call *call, const char *host, const struct ip_prefix *prefix)
{
	TRY(api_query_more(call, query_name(OBJECT_DIP, QUERY_HOST, host, 0)));
	for (uint32_t i = 0; i < call->state.dips.n; i++) {
		const struct dip_info *dip = store_dip(&call->state, i);
		const struct ip_addr locator = dip_info_locator_on(dip, host);
		if (!ip_addr_is_unspecified(&locator) && ip_prefix_contains(prefix, &locator))
			return error_set(&call->err, ERR_CONFLICT,
			                 "VM \"%s\" has its locator in that prefix; move or stop it first", dip->vm);
	}
	return 0;
}

static int try_edit_prefixes(struct api_call *call, json_t *args, json_t **ret_result)
{
	const bool adds = json_given(args, "add") != nullptr;
	const char *field = adds ? "add" : "remove";
	struct ip_prefix prefix;
	struct object_key key;
	struct error why;
	if (adds == (json_given(args, "remove") != nullptr))
		return api_refuse(call, "the request needs either add or remove");
	if (typed_prefix_parse(json_get_text(args, field), &prefix, &why) != 0)
		return api_refuse(call, "%s: %s", field, why.text);
	TRY(node_fetch(call, args, OBJECT_HOST, &key));
	if (!adds)
		TRY(check_no_locator(call, key.name, &prefix));
	const struct node_info *host = store_lookup(&call->state, &key);
	if (host == nullptr)
		return node_refuse_unknown(call, &key);

	struct ip_prefix dips[LIMIT_GRANT_PREFIXES + 1];
	const struct identity who = object_tag_identity(&key);
	const struct grant *old = store_lookup_grant(&call->state, &who);
	struct grant g = old != nullptr ? *old : (struct grant){ .id = identity_id(&who), .who = who };
	for (uint32_t i = 0; i < g.n_dips; i++)
		dips[i] = g.dips[i];
	g.dips = dips;

	struct change changes[] = { { .key = key, .node = *host },
		                        { .key = object_key_of_identity(OBJECT_GRANT, &who), .grant = &g } };
	struct submission s = { .changes = { 2, 2, changes } };
	const int code = adds ? add_vm_prefix(&changes[0].node, &g, &prefix, &call->err)
	                      : remove_vm_prefix(&changes[0].node, &g, &prefix, &call->err);
	if (code != 0 || edit_submit(call, args, key, &s) != 0)
		return error_set_change(&call->err, 0, 0); // the caller has asked for one change
	*ret_result = node_make_change(&s, "set", &key);
	return 0;
}

int nodes_edit_prefixes(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_edit_prefixes, ret_result);
}

// ---- the operations ----

static bool has_any(const json_t *args, const char *a, const char *b, const char *c)
{
	return json_given(args, a) != nullptr || json_given(args, b) != nullptr || json_given(args, c) != nullptr;
}

static json_t *make_pair(const struct ip_addr *a, const struct ip_addr *b)
{
	return json_pack("[o*, o*]", ip_addr_is_unspecified(a) ? nullptr : json_from_addr(a),
	                 ip_addr_is_unspecified(b) ? nullptr : json_from_addr(b));
}

// Returns the lists that a request replaces. Either argument may be NULL.
static json_t *make_lists(const struct node_info *node, const struct grant *grant)
{
	json_t *lists = grant != nullptr ? object_json_of_grant(grant) : json_object();
	if (node == nullptr)
		return lists;
	json_object_set_new(lists, "addresses", make_pair(&node->addr, &node->addr6));
	json_object_set_new(lists, "outside", make_pair(&node->outside.addrs[0], &node->outside.addrs[1]));
	return lists;
}

static void change_pair_fini(struct change (*pair)[2])
{
	change_fini(&(*pair)[0]);
	change_fini(&(*pair)[1]);
}

static int try_set(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	const bool has_node = has_any(args, "addresses", "outside", "outside_ports");
	const bool has_grant = has_any(args, "prefixes", "tenants", "max_dips");
	struct object_key key;
	SCOPED(change_pair_fini) struct change changes[2] = {};
	struct submission s = { .changes = { 0, 2, changes } };
	if (!has_node && !has_grant)
		return api_refuse(call, "the request needs prefixes, tenants, max_dips, addresses or outside");
	TRY(node_fetch(call, args, kind, &key));
	if (has_node)
		TRY(read_node(call, args, &key, &changes[s.changes.n++]));
	const struct grant *old_grant = nullptr;
	if (has_grant) {
		const struct identity who = object_tag_identity(&key);
		old_grant = store_lookup_grant(&call->state, &who);
		TRY(grant_edit_read(call, args, &who, old_grant, &changes[s.changes.n++]));
	}
	TRY(edit_submit(call, args, key, &s));
	*ret_result = node_make_change(&s, "set", &key);
	if (has_grant && !store_enforces_ownership(&call->state))
		json_object_set_new(*ret_result, "warnings", json_pack("[s]", NODES_OWNERSHIP_IS_OPEN));
	body_warn_of_losses(
		kind == OBJECT_MUX ? "the mux" : "the host",
		make_lists(has_node ? store_lookup(&call->state, &key) : nullptr, old_grant),
		make_lists(has_node ? &changes[0].node : nullptr, has_grant ? changes[has_node].grant : nullptr), *ret_result);
	return 0;
}

static int try_remove(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	struct change delete = { .is_delete = true };
	struct submission s = { .changes = { 1, 1, &delete } };
	TRY(node_fetch(call, args, kind, &delete.key));
	TRY(edit_submit(call, args, delete.key, &s));
	*ret_result = node_make_change(&s, "removed", &delete.key);
	return 0;
}

static int try_set_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return try_set(call, args, OBJECT_MUX, ret_result);
}

int nodes_set_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_set_mux, ret_result);
}

static int try_set_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return try_set(call, args, OBJECT_HOST, ret_result);
}

int nodes_set_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_set_host, ret_result);
}

static int try_remove_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return try_remove(call, args, OBJECT_MUX, ret_result);
}

int nodes_remove_mux(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_remove_mux, ret_result);
}

static int try_remove_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return try_remove(call, args, OBJECT_HOST, ret_result);
}

int nodes_remove_host(struct api_call *call, json_t *args, json_t **ret_result)
{
	return edit_run(call, args, try_remove_host, ret_result);
}
