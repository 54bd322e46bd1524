#include "manager/clients/api/names/document_names.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "manager/clients/api/names/name_lookup.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/names/vm_lookup.h"

struct walk {
	// Gets each string that stands for a VM's address. `route` is the route that has it, or NULL.
	int (*visit)(struct walk *w, json_t *value, const json_t *route);
	bool has_name;
	enum vm_family family;
	struct api_call call;
	json_t *known;
	const char *tenant;
	const char *network; // "": the fabric
};

static int visit_addresses(struct walk *w, json_t *document)
{
	const json_t *endpoints = json_object_get(document, "endpoints");
	const json_t *sources = json_object_get(json_object_get(document, "snat"), "dips");
	const json_t *routes = json_object_get(document, "routes");
	for (size_t i = 0; i < json_array_size(endpoints); i++) {
		const json_t *dips = json_object_get(json_array_get(endpoints, i), "dips");
		for (size_t k = 0; k < json_array_size(dips); k++)
			if (w->visit(w, json_object_get(json_array_get(dips, k), "dip"), nullptr) != 0)
				return error_prefix(&w->call.err, "endpoints[%zu].dips[%zu].dip: ", i, k);
	}
	for (size_t i = 0; i < json_array_size(sources); i++)
		if (w->visit(w, json_array_get(sources, i), nullptr) != 0)
			return error_prefix(&w->call.err, "snat.dips[%zu]: ", i);
	for (size_t i = 0; i < json_array_size(routes); i++)
		if (w->visit(w, json_object_get(json_array_get(routes, i), "via"), json_array_get(routes, i)) != 0)
			return error_prefix(&w->call.err, "routes[%zu].via: ", i);
	if (w->visit(w, json_object_get(json_object_get(document, "vm"), "dip"), nullptr) != 0)
		return error_prefix(&w->call.err, "vm.dip: ");
	return 0;
}

static bool is_name(const json_t *value)
{
	return json_is_string(value) && name_lookup_applies(NAME_BACKEND, json_string_value(value));
}

static enum vm_family family_of_value(const json_t *value)
{
	const char *text = json_is_string(value) ? json_string_value(value) : "";
	if (strchr(text, ':') != nullptr || strcasecmp(text, "ipv6") == 0)
		return VM_IP6;
	return text[0] != '\0' && strcasecmp(text, "auto") != 0 ? VM_IP4 : VM_ANY_FAMILY;
}

// Notes a name, or else the family of an address.
static int note_value(struct walk *w, json_t *value, const json_t *route)
{
	if (is_name(value))
		w->has_name = true;
	else if (w->family == VM_ANY_FAMILY)
		w->family = family_of_value(value);
	return 0;
}

bool document_names_any(json_t *document)
{
	struct walk w = { .visit = note_value };
	return visit_addresses(&w, document) == 0 && w.has_name;
}

static int look_up_address(struct walk *w, const char *name, enum vm_family family, struct ip_addr *ret_addr)
{
	struct store *state = &w->call.state;
	struct network absent = {};
	struct ip_addr dips[2];
	struct vm_scope in = { state, family, w->tenant[0] != '\0' ? w->tenant : nullptr,
		                   .is_outside_networks = w->network[0] == '\0', .prefers_running = true };
	store_fini(state);
	TRY(vm_lookup_fetch(w->call.client, name, state, &w->call.err));
	if (!in.is_outside_networks) {
		const struct ip_addr id = network_id(w->tenant, w->network);
		text_copy(absent.name, sizeof absent.name, w->network);
		text_copy(absent.tenant, sizeof absent.tenant, w->tenant);
		in.network = store_lookup_network(state, &id) != nullptr ? store_lookup_network(state, &id) : &absent;
	}
	if (!vm_lookup_dual_stack(in, name, dips))
		TRY(vm_lookup(in, name, &dips[0], &w->call.err));
	if (in.network == nullptr || !network_to_address(in.network, &dips[0], ret_addr))
		*ret_addr = dips[0];
	return 0;
}

static int replace_name(struct walk *w, json_t *value, const json_t *route)
{
	char key[ARG_TEXT_MAX];
	struct ip_addr addr;
	if (!is_name(value))
		return 0;
	const enum vm_family family = route != nullptr ? family_of_value(json_object_get(route, "prefix")) : w->family;
	const size_t n = json_object_size(w->known);
	text_format(key, sizeof key, "%s %d %s %s", json_string_value(value), family, w->tenant, w->network);
	if (json_object_get(w->known, key) == nullptr && w->call.client == nullptr) {
		json_object_set_new_nocheck(
			w->known, key, json_sprintf(family == VM_IP6 ? "2001:2::%zu:%zu" : "198.18.%zu.%zu", n / 250, n % 250 + 1));
	} else if (json_object_get(w->known, key) == nullptr) {
		TRY(look_up_address(w, json_string_value(value), family, &addr));
		json_object_set_new_nocheck(w->known, key, json_from_addr(&addr));
	}
	json_string_set(value, json_get_text(w->known, key));
	return note_value(w, value, route); // the further names get this family
}

// A VIP keeps its family if its VMs get addresses of the other one.
static int follow_stored_vip(struct walk *w, const char *name)
{
	char text[ARG_TEXT_MAX];
	struct ip_addr vip;
	text_format(text, sizeof text, "%s@%s", name, w->tenant);
	const int code = vip_find_addr(&w->call, text, &vip);
	if (code == 0)
		w->family = vm_family_of(&vip);
	if (code != 0 && code != ERR_NOT_FOUND && code != ERR_CONFLICT && code != ERR_INVALID)
		return code;
	w->call.err = (struct error){};
	return 0;
}

json_t *document_names_resolve(struct client *c, json_t *known, json_t *document, struct error *err)
{
	static const char *const family_keys[] = { "family", "vip", "private" };
	char network[VIP_NAME_BYTES];
	json_auto_t *copy = json_deep_copy(document); // YAML's aliases share parts between documents
	struct walk w = { note_value, .call.client = c, .known = known, .tenant = json_get_text(document, "tenant") };
	const char *key = json_given(document, "routes") != nullptr ? "network" : "in";
	w.network = qualified_name_within(json_get_text(document, key), w.tenant, network);
	for (size_t i = 0; i < countof(family_keys) && w.family == VM_ANY_FAMILY; i++)
		w.family = family_of_value(json_object_get(document, family_keys[i]));
	int code = visit_addresses(&w, copy);
	if (w.family == VM_ANY_FAMILY && c != nullptr && json_given(document, "name") != nullptr)
		code = follow_stored_vip(&w, json_get_text(document, "name"));
	w.visit = replace_name;
	if (code == 0)
		code = visit_addresses(&w, copy);
	api_call_clear(&w.call);
	if (code != 0) {
		error_copy(err, &w.call.err);
		return nullptr;
	}
	if (c == nullptr) { // a stand-in lies in no subnet
		json_object_del(copy, "routes");
		if (json_given(copy, "in") != nullptr)
			json_object_set_new(copy, "in", json_sprintf("%.60s-x", w.network));
	}
	return TAKE(copy);
}
