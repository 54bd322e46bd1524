// Sets the addresses and rights of muxes and hosts, and removes them.
#include <string.h>

#include "common/model/schema.h"
#include "manager/clients/api/facts/host_nodes.h"
#include "manager/clients/api/nodes/nodes.h"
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
	if (json_given(args, "addresses") == NULL)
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
	if (json_given(args, "outside_ports") != NULL) {
		const uint64_t n_ports = json_get_number(args, "outside_ports");
		if (n_ports < OUTSIDE_PORTS_MIN || n_ports > OUTSIDE_PORTS_MAX)
			return error_set(err, ERR_INVALID, "outside_ports: must be a power of two from %u to %u", OUTSIDE_PORTS_MIN,
			                 OUTSIDE_PORTS_MAX);
		if (list == NULL && outside->n_ports == 0)
			return error_advise(err, ERR_INVALID, ERROR_OPTION_OUTSIDE,
			                    "outside_ports: the host has no outside address; give one with --outside");
		outside->n_ports = (uint16_t)n_ports;
	}
	if (list == NULL)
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
	const struct node_info fresh = { .awaits_agent = key->kind == OBJECT_HOST && call->state.schema >= SCHEMA_SERVED };
	struct node_info *node = &ret_change->node;
	*ret_change = (struct change){ .key = *key, .node = old != NULL ? *old : fresh };
	memcpy(node->name, key->name, sizeof node->name);
	if (old == NULL && json_given(args, "addresses") == NULL)
		return error_set(&call->err, ERR_NOT_FOUND,
		                 "host: no host \"%s\" is known; a host appears when its agent connects", key->name);
	if (read_addresses(args, node, &call->err) != 0 || read_outside(args, &node->outside, &call->err) != 0)
		return api_bad_request(call);
	return 0;
}

// ---- the operations ----

static bool has_any(const json_t *args, const char *a, const char *b, const char *c)
{
	return json_given(args, a) != NULL || json_given(args, b) != NULL || json_given(args, c) != NULL;
}

static int try_set(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	const bool has_node = has_any(args, "addresses", "outside", "outside_ports");
	const bool has_grant = has_any(args, "prefixes", "tenants", "max_dips");
	struct object_key key;
	struct change changes[2];
	struct submission s = { .changes = { 0, 2, changes } };
	if (!has_node && !has_grant)
		return api_refuse(call, "the request needs prefixes, tenants, max_dips, addresses or outside");
	int code = node_fetch(call, args, kind, &key);
	if (code == 0 && has_node)
		code = read_node(call, args, &key, &changes[s.changes.n++]);
	if (code == 0 && has_grant) {
		const struct identity who = object_tag_identity(&key);
		code = grant_edit_read(call, args, &who, store_lookup_grant(&call->state, &who), &changes[s.changes.n++]);
	}
	if (code == 0)
		code = edit_submit(call, args, key, &s);
	while (s.changes.n > 0)
		change_fini(&changes[--s.changes.n]);
	if (code != 0)
		return code;
	*ret_result = node_make_change(&s, "set", &key);
	if (has_grant && !store_enforces_ownership(&call->state))
		json_object_set_new(*ret_result, "warnings", json_pack("[s]", NODES_OWNERSHIP_IS_OPEN));
	return 0;
}

static int try_remove(struct api_call *call, const json_t *args, enum object_kind kind, json_t **ret_result)
{
	struct change delete = { .is_delete = true };
	struct submission s = { .changes = { 1, 1, &delete } };
	if (node_fetch(call, args, kind, &delete.key) != 0 || edit_submit(call, args, delete.key, &s) != 0)
		return call->err.code;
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
