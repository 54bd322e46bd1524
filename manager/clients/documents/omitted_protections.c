#include "manager/clients/documents/omitted_protections.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/documents/json_values.h"
#include "manager/core/state/protections.h"

#define NO_LIMIT "none"

// A bit of struct omitted_protections has the index of its name.
static const char *const list_names[] = { "allow", "deny" };
static const char *const limit_names[] = { "pps", "bps", "syn_per_s" };

static bool is_no_limit(const json_t *value)
{
	return json_is_string(value) && strcasecmp(json_string_value(value), NO_LIMIT) == 0;
}

static uint8_t find_omitted(const json_t *object, const char *const *names, size_t n_names)
{
	uint8_t bits = 0;
	for (size_t i = 0; i < n_names; i++)
		if (json_given(object, names[i]) == nullptr)
			bits |= (uint8_t)(1u << i);
	return bits;
}

struct omitted_protections omitted_protections_find(const json_t *document, const struct vip_config *vip)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	const json_t *limits = json_object_get(document, "limits");
	struct omitted_protections omitted = {
		.vm = find_omitted(json_object_get(document, "vm"), list_names, countof(list_names)),
		.limits = is_no_limit(limits) ? 0 : find_omitted(limits, limit_names, countof(limit_names)),
	};
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *endpoint = json_array_get(endpoints, i);
		const char *name = json_get_text(endpoint, "name");
		for (uint32_t k = 0; k < vip->n_endpoints; k++)
			if (strcmp(vip->endpoints[k].name, name) == 0)
				omitted.endpoints[k] = find_omitted(endpoint, list_names, countof(list_names));
	}
	return omitted;
}

// ---- the check ----

struct access_list {
	const struct access_rule *rules;
	uint32_t n;
};

#define ACCESS_OF(object) ((struct access_list){ (object)->access, (object)->n_access })

// Returns the name of an omitted list that `before` has, if `after` admits more sources. Otherwise returns NULL.
static const char *find_dropped_list(struct access_list before, struct access_list after, uint8_t omitted)
{
	for (uint32_t i = 0; i < before.n; i++) {
		const unsigned list = before.rules[i].allows ? 0 : 1;
		if ((omitted >> list & 1) != 0)
			return protections_access_opens(before.rules, before.n, after.rules, after.n) ? list_names[list] : nullptr;
	}
	return nullptr;
}

static bool ports_overlap(const struct endpoint *a, const struct endpoint *b)
{
	return a->protocol == b->protocol && a->port <= endpoint_last_port(b) && b->port <= endpoint_last_port(a);
}

// Returns true if both endpoints lead to the same port of some backend.
static bool share_service(const struct endpoint *a, const struct endpoint *b)
{
	for (uint32_t i = 0; a->protocol == b->protocol && i < a->n_dips; i++) {
		const struct endpoint_dip *x = &a->dips[i];
		for (const struct endpoint_dip *y = endpoint_lookup_dip(b, &x->dip); y != nullptr;
		     y = endpoint_next_instance(b, y)) {
			const bool is_below = (x->port != 0 ? x->port : endpoint_last_port(a)) < (y->port != 0 ? y->port : b->port);
			const bool is_above = (x->port != 0 ? x->port : a->port) > (y->port != 0 ? y->port : endpoint_last_port(b));
			if (!is_below && !is_above)
				return true;
		}
	}
	return false;
}

// Returns the omitted list that guards all stored endpoints of the new endpoint's service, or NULL. If the service is
// new too, all stored endpoints count.
static const char *find_list_of_others(const struct vip_config *stored, const struct endpoint *e, uint8_t omitted)
{
	const struct endpoint *end = stored->endpoints + stored->n_endpoints;
	const char *list = nullptr;
	bool is_served = false;
	for (const struct endpoint *old = stored->endpoints; !is_served && old < end; old++)
		is_served = share_service(old, e);
	for (const struct endpoint *old = stored->endpoints; old < end; old++) {
		if (is_served && !share_service(old, e))
			continue;
		list = find_dropped_list(ACCESS_OF(old), ACCESS_OF(e), omitted);
		if (list == nullptr)
			break;
	}
	return list;
}

static int refuse_list(const char *block, const char *list, const char *why, struct error *err)
{
	return error_set(err, ERR_INVALID, "%s.%s: is omitted, but %s; repeat the list, or write `%s: []` to do without it",
	                 block, list, why, list);
}

static int check_endpoint(const struct vip_config *stored, const struct endpoint *e, uint8_t omitted, struct error *err)
{
	char block[NAME_BYTES + 16];
	const char *list = nullptr;
	bool is_new = true;
	text_format(block, sizeof block, "endpoints[%s]", e->name);
	for (uint32_t i = 0; list == nullptr && i < stored->n_endpoints; i++) {
		if (!ports_overlap(&stored->endpoints[i], e))
			continue;
		is_new = false;
		list = find_dropped_list(ACCESS_OF(&stored->endpoints[i]), ACCESS_OF(e), omitted);
	}
	if (list == nullptr && is_new) // the port was the VM's
		list = find_dropped_list(ACCESS_OF(&stored->vm), ACCESS_OF(e), omitted);
	if (list != nullptr)
		return refuse_list(block, list, "the port has such a list now", err);
	list = is_new ? find_list_of_others(stored, e, omitted) : nullptr;
	return list != nullptr ? refuse_list(block, list, "the VIP's other ports have such a list", err) : 0;
}

static bool has_successor(const struct vip_config *vip, const struct endpoint *old)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (ports_overlap(&vip->endpoints[i], old))
			return true;
	return false;
}

static int check_vm(const struct vip_config *stored, const struct vip_config *vip, uint8_t omitted, struct error *err)
{
	const char *list = find_dropped_list(ACCESS_OF(&stored->vm), ACCESS_OF(&vip->vm), omitted);
	if (list != nullptr)
		return refuse_list("vm", list, "the VIP has such a list now", err);
	for (uint32_t i = 0; list == nullptr && i < stored->n_endpoints; i++)
		if (!has_successor(vip, &stored->endpoints[i]))
			list = find_dropped_list(ACCESS_OF(&stored->endpoints[i]), ACCESS_OF(&vip->vm), omitted);
	return list != nullptr ? refuse_list("vm", list, "the VM gets a port that has such a list now", err) : 0;
}

int omitted_protections_check(const struct omitted_protections *omitted, const struct vip_config *stored,
                              const struct vip_config *vip, struct error *err)
{
	if (stored == nullptr)
		return 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		TRY(check_endpoint(stored, &vip->endpoints[i], omitted->endpoints[i], err));
	if (vip_config_has_vm(vip))
		TRY(check_vm(stored, vip, omitted->vm, err));
	const uint64_t limits[countof(limit_names)] = { stored->limits.pps, stored->limits.bps, stored->limits.syn_per_s };
	for (size_t i = 0; i < countof(limits); i++)
		if (limits[i] != 0 && (omitted->limits >> i & 1) != 0)
			return error_set(
				err, ERR_INVALID,
				"limits.%s: is omitted, but the VIP has a limit of %llu now; repeat it, or write `%s: " NO_LIMIT
				"` to do without it",
				limit_names[i], (unsigned long long)limits[i], limit_names[i]);
	return 0;
}

static bool has_empty_allow(struct access_list list, uint8_t omitted)
{
	for (uint32_t i = 0; i < list.n; i++)
		if (list.rules[i].allows)
			return false;
	return (omitted & 1) == 0;
}

json_t *omitted_protections_warn_of_new(const struct omitted_protections *omitted, const struct vip_config *vip)
{
	bool is_empty = has_empty_allow(ACCESS_OF(&vip->vm), omitted->vm);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		is_empty |= has_empty_allow(ACCESS_OF(&vip->endpoints[i]), omitted->endpoints[i]);
	return is_empty ? json_sprintf("%s: `allow: []` admits every source; to admit none, deny 0.0.0.0/0 or ::/0",
	                               vip_title(vip, (char[VIP_NAME_BYTES]){}))
	                : nullptr;
}

// ---- named removals ----

static void name_removed_lists(uint8_t omitted, json_t *block)
{
	for (size_t i = 0; block != nullptr && i < countof(list_names); i++)
		if ((omitted >> i & 1) == 0 && json_object_get(block, list_names[i]) == nullptr)
			json_object_set_new(block, list_names[i], json_array());
}

static json_t *make_removed_limits(uint8_t omitted)
{
	json_t *limits = json_object();
	for (size_t i = 0; i < countof(limit_names); i++)
		if ((omitted >> i & 1) == 0)
			json_object_set_new(limits, limit_names[i], json_string(NO_LIMIT));
	return limits;
}

void omitted_protections_name_removals(const struct omitted_protections *omitted, json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		name_removed_lists(omitted->endpoints[i], json_array_get(endpoints, i));
	name_removed_lists(omitted->vm, json_object_get(document, "vm"));
	json_auto_t *limits = make_removed_limits(omitted->limits);
	json_object_update(limits, json_object_get(document, "limits"));
	if (json_object_size(limits) > 0)
		json_object_set(document, "limits", limits);
}

json_t *omitted_protections_make_removal(const char *field)
{
	for (size_t i = 0; i < countof(list_names); i++)
		if (strcmp(field, list_names[i]) == 0)
			return json_array();
	for (size_t i = 0; i < countof(limit_names); i++)
		if (strcmp(field, limit_names[i]) == 0)
			return json_string(NO_LIMIT);
	return strcmp(field, "limits") == 0 ? make_removed_limits(0) : nullptr;
}

void omitted_protections_strip_limits(json_t *document)
{
	json_auto_t *limits = json_copy(json_object_get(document, "limits"));
	bool has_removal = is_no_limit(limits);
	bool has_limit = false;
	for (size_t i = 0; i < countof(limit_names); i++) {
		if (is_no_limit(json_object_get(limits, limit_names[i])))
			has_removal = json_object_del(limits, limit_names[i]) == 0;
		has_limit |= json_given(limits, limit_names[i]) != nullptr;
	}
	if (has_removal && !has_limit)
		json_object_del(limits, "burst_ms");
	if (has_removal && json_object_size(limits) == 0)
		json_object_del(document, "limits");
	else if (has_removal)
		json_object_set(document, "limits", limits);
}

static void strip_lists(json_t *block)
{
	for (size_t i = 0; i < countof(list_names); i++)
		if (json_array_size(json_object_get(block, list_names[i])) == 0)
			json_object_del(block, list_names[i]);
}

void omitted_protections_strip(json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	for (size_t i = 0; i < json_array_size(endpoints); i++)
		strip_lists(json_array_get(endpoints, i));
	strip_lists(json_object_get(document, "vm"));
	omitted_protections_strip_limits(document);
}

// ---- new ports ----

static bool has_same_text(const json_t *a, const json_t *b, const char *field)
{
	return strcmp(json_get_text(a, field), json_get_text(b, field)) == 0;
}

static uint64_t find_backend_port(const json_t *endpoint)
{
	const uint64_t port = json_get_number(json_array_get(json_object_get(endpoint, "dips"), 0), "port");
	return port != 0 ? port : json_get_number(endpoint, "port");
}

static bool is_guarded(const json_t *endpoint)
{
	return json_array_size(json_object_get(endpoint, "allow")) + json_array_size(json_object_get(endpoint, "deny")) > 0;
}

static const json_t *choose_model(const json_t *others, const json_t *endpoint)
{
	const json_t *of_service = nullptr;
	for (size_t i = 0; i < json_array_size(others); i++) {
		const json_t *other = json_array_get(others, i);
		if (!has_same_text(other, endpoint, "protocol"))
			continue;
		if (json_get_number(other, "port") == json_get_number(endpoint, "port") &&
		    has_same_text(other, endpoint, "ports"))
			return other;
		if (of_service == nullptr && is_guarded(other) && find_backend_port(other) == find_backend_port(endpoint))
			of_service = other;
	}
	return of_service != nullptr ? of_service : json_array_get(others, 0);
}

void omitted_protections_inherit(const json_t *others, json_t *endpoint)
{
	const json_t *model = choose_model(others, endpoint);
	for (size_t i = 0; i < countof(list_names); i++)
		if (json_given(model, list_names[i]) != nullptr)
			json_object_set_new(endpoint, list_names[i], json_deep_copy(json_object_get(model, list_names[i])));
}
