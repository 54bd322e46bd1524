#include "manager/clients/documents/vip_json.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/json/fields_json.h"
#include "common/model/limits.h"
#include "common/model/pools/pool.h"
#include "common/model/qualified_name.h"
#include "common/model/typed_addr.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/omitted_protections.h"

// { "vip": "2001:db8:f:50::/64", "vm": {...} } stands for the address, and vm.prefix_length. Returns a copy.
static json_t *split_prefix(json_t *root)
{
	const char *text = json_string_value(json_object_get(root, "vip"));
	const json_t *vm = json_object_get(root, "vm");
	struct ip_prefix prefix;
	char addr[IP_ADDR_TEXT_BYTES];
	if (text == NULL || !json_is_object(vm) || json_given(vm, "prefix_length") != NULL ||
	    typed_prefix_parse_any(text, &prefix, NULL) != 0 || ip_addr_is_v4(&prefix.addr) || prefix.bits == 128)
		return json_copy(root);
	json_t *copy = json_deep_copy(root);
	json_object_set_new(copy, "vip", json_string(ip_addr_format(&prefix.addr, addr)));
	json_object_set_new(json_object_get(copy, "vm"), "prefix_length", json_integer(prefix.bits));
	return copy;
}

static int family_of(const struct ip_addr *addr)
{
	return ip_addr_is_v4(addr) ? 4 : 6;
}

// 0: it has none.
static int family_of_dips(const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].n_dips > 0)
			return family_of(&vip->endpoints[i].dips[0].dip);
	if (vip->n_snat_dips > 0)
		return family_of(&vip->snat_dips[0]);
	return vip_config_has_vm(vip) ? family_of(&vip->vm.dip) : 0;
}

// ---- private networks ----

static bool is_auto(const json_t *value)
{
	return json_is_string(value) && strcasecmp(json_string_value(value), "auto") == 0;
}

// The row of "private" knows only the word "auto", so an address moves to "vip".
static int move_private_address(json_t *document, struct error *err)
{
	char got[JSON_DESCRIPTION_BYTES];
	json_t *address = json_given(document, "private");
	if (address == NULL)
		return 0;
	if (!json_is_string(address))
		return error_set(err, ERR_INVALID, "private: must be \"auto\" or an address of the network, got %s",
		                 json_describe(address, got));
	if (json_given(document, "vip") != NULL || json_given(document, "pool") != NULL)
		return error_set(err, ERR_INVALID, "private: replaces \"vip\" and \"pool\"; omit those");
	if (json_given(document, "in") == NULL)
		return error_set(err, ERR_INVALID, "in: is missing; a private VIP needs the name of its network");
	if (is_auto(address) && json_given(document, "name") == NULL)
		return error_set(err, ERR_INVALID, "name: is missing; with \"private\": \"auto\", the name keeps the address");
	if (!is_auto(address))
		json_object_set(document, "vip", address);
	json_object_set_new(document, "private", json_string("auto"));
	return 0;
}

static bool is_prefix(const json_t *item)
{
	return json_is_string(item) && strchr(json_string_value(item), '/') != NULL;
}

// Puts the prefix's first address in its place, so that errors still name the right index.
static int set_prefix_aside(json_t *list, size_t i, struct snat_prefixes *aside, struct error *err)
{
	char text[IP_PREFIX_TEXT_BYTES];
	struct ip_prefix prefix;
	if (typed_prefix_parse(json_string_value(json_array_get(list, i)), &prefix, err) != 0)
		return ERR_INVALID;
	const struct addr_range range = addr_range_of_prefix(&prefix);
	const uint64_t n = addr_range_size(&range);
	if (!ip_prefix_is_clean(&prefix))
		return error_set(err, ERR_INVALID, "%s has bits beyond its length", ip_prefix_format(&prefix, text));
	if (n > 1 && !ip_addr_is_v4(&prefix.addr))
		return error_set(err, ERR_INVALID, "an IPv6 subnet cannot be listed; list the addresses of its VMs");
	if (json_array_size(list) + aside->n_addrs + n - 1 > LIMIT_SNAT_DIPS_PER_VIP)
		return error_set(err, ERR_LIMIT, "with %s the list passes %d addresses, which is the size of a /20",
		                 ip_prefix_format(&prefix, text), LIMIT_SNAT_DIPS_PER_VIP);
	struct ip_prefix *items = memory_grow(aside->items, aside->n, &aside->capacity, sizeof *items);
	if (items == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	aside->items = items;
	aside->items[aside->n++] = prefix;
	aside->n_addrs += (uint32_t)n - 1;
	json_array_set_new(list, i, json_string(ip_addr_format(&range.first, text)));
	return 0;
}

void snat_prefixes_fini(struct snat_prefixes *p)
{
	memory_free(p->items);
	*p = (struct snat_prefixes){ 0 };
}

// Validates a VIP whose "prefer" may still be an address. The operation replaces that by the server's name.
static int validate_document(struct vip_config *vip, struct error *err)
{
	char typed[sizeof vip->preferred];
	memcpy(typed, vip->preferred, sizeof typed);
	if (typed_addr_parse(typed, &(struct ip_addr){ 0 }, NULL) == 0)
		(void)text_copy(vip->preferred, sizeof vip->preferred, "server");
	const int code = vip_config_validate(vip, err);
	memcpy(vip->preferred, typed, sizeof typed);
	return code;
}

int snat_prefixes_expand(struct snat_prefixes *p, struct vip_config *vip, struct error *err)
{
	if (p->n == 0)
		return 0;
	struct ip_addr *dips = memory_resize(vip->snat_dips, vip->n_snat_dips + p->n_addrs, sizeof *dips);
	if (dips == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	vip->snat_dips = dips;
	for (uint32_t i = 0; i < p->n; i++) {
		const struct addr_range range = addr_range_of_prefix(&p->items[i]);
		const uint64_t n = addr_range_size(&range);
		for (uint64_t k = 1; k < n; k++)
			dips[vip->n_snat_dips++] = addr_range_at(&range, k);
	}
	snat_prefixes_fini(p);
	return validate_document(vip, err);
}

// Rewrites a shallow copy of a document into the form that the rows describe.
static int rewrite_for_network(json_t *document, struct snat_prefixes *aside, struct error *err)
{
	const json_t *given = json_object_get(json_object_get(document, "snat"), "dips");
	if (json_object_get(document, "network") != NULL)
		return error_set(err, ERR_INVALID, "network: a VIP's document names its network with \"in\"");
	char network[VIP_NAME_BYTES];
	if (qualified_name_within(json_get_text(document, "in"), json_get_text(document, "tenant"), network) == network)
		json_object_set_new(document, "in", json_string(network));
	if (json_given(document, "in") != NULL && json_is_array(given)) {
		const size_t n_given = json_array_size(given);
		json_object_set_new(document, "snat", json_deep_copy(json_object_get(document, "snat")));
		json_t *list = json_object_get(json_object_get(document, "snat"), "dips");
		for (size_t i = 0; i < n_given; i++)
			if (is_prefix(json_array_get(list, i)) && set_prefix_aside(list, i, aside, err) != 0)
				return error_prefix(err, "snat.dips[%zu]: ", i);
	}
	return move_private_address(document, err);
}

// ---- reading ----

static bool asks_pool(const json_t *root)
{
	if (json_given(root, "private") != NULL)
		return is_auto(json_object_get(root, "private"));
	return json_given(root, "vip") == NULL && (json_given(root, "name") != NULL || json_given(root, "pool") != NULL);
}

// A tool that writes null for every unset field also writes "vip" and "pool", and only gets a warning.
static bool lacks_only_private(const json_t *root)
{
	return json_is_null(json_object_get(root, "private")) && json_given(root, "in") != NULL &&
	       json_object_get(root, "vip") == NULL && json_object_get(root, "pool") == NULL;
}

// There is no default family: an IPv6 document that loses its last DIP would turn into another VIP.
static int settle_family(struct vip_config *vip, bool is_unplaced, struct error *err)
{
	const int given = vip->family;
	const int family = given != 0 ? given : family_of_dips(vip);
	vip->family = 0;
	if (!is_unplaced && vip_is_unplaced(vip))
		return error_set(err, ERR_INVALID, "vip: is all zeros; omit it to get an address of the pool");
	if (!is_unplaced)
		return given == 0 || given == family_of(&vip->vip)
		           ? 0
		           : error_set(err, ERR_INVALID, "family: does not match \"vip\"");
	if (family == 0 && (vip->n_endpoints > 0 || vip->is_reserved))
		return error_set(err, ERR_INVALID,
		                 "family: must be \"ipv4\" or \"ipv6\" in a document without \"vip\" and DIPs");
	if (vip->pool[0] == '\0' && !vip->is_private)
		(void)text_copy(vip->pool, sizeof vip->pool, POOL_DEFAULT);
	vip_unplace(vip, family != 6);
	return 0;
}

static int read_document(json_t *root, const char *path, struct vip_config *vip, struct snat_prefixes *aside,
                         struct error *err)
{
	struct json_reader r;
	const bool is_unplaced = asks_pool(root);
	// A template leaves it blank when its variable is unset.
	if (!is_unplaced && json_is_null(json_object_get(root, "vip")) && json_given(root, "private") == NULL)
		return error_set(err, ERR_INVALID, "%svip: is blank; give an address, or a \"name\" to get one from a pool",
		                 path);
	if (is_unplaced && lacks_only_private(root))
		return error_set(err, ERR_INVALID,
		                 "%sprivate: is blank, so the VIP would get a public address; write \"auto\", or omit it",
		                 path);
	root = is_unplaced ? json_copy(root) : split_prefix(root);
	omitted_protections_strip_limits(root);
	if (rewrite_for_network(root, aside, err) != 0) {
		json_decref(root);
		return error_prefix(err, "%s", path);
	}
	if (is_unplaced)
		json_object_set_new(root, "vip", json_string("::"));
	json_reader_init(&r, root, path, err);
	(void)json_reader_object(&r, "status", false);
	fields_json_read(&r, &vip_record, vip);
	int code = json_reader_finish(&r);
	json_decref(root);
	if (code == 0 && (settle_family(vip, is_unplaced, err) != 0 || validate_document(vip, err) != 0))
		return error_prefix(err, "%s", path);
	return code;
}

// The address of "private" was read as "vip".
static void blame_private(const char *path, struct error *err)
{
	char field[ERROR_FIELD_BYTES];
	(void)text_format(field, sizeof field, "%svip", path);
	if (strcmp(err->field, field) == 0 && text_format(field, sizeof field, "%sprivate", path))
		error_rename_field(err, field);
}

int vip_json_read_deferring(json_t *root, const char *path, struct snat_prefixes *ret_deferred,
                            struct vip_config **ret_vip, struct error *err)
{
	struct snat_prefixes aside = { 0 };
	memset(err, 0, sizeof *err);
	struct vip_config *vip = memory_array(1, sizeof *vip);
	if (vip == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = read_document(root, path, vip, &aside, err);
	if (code == 0 && ret_deferred == NULL && snat_prefixes_expand(&aside, vip, err) != 0)
		code = error_prefix(err, "%s", path);
	if (code != 0) {
		snat_prefixes_fini(&aside);
		if (json_given(root, "private") != NULL)
			blame_private(path, err);
		vip_config_destroy(vip);
		return code;
	}
	if (ret_deferred != NULL)
		*ret_deferred = aside;
	*ret_vip = vip;
	return 0;
}

int vip_json_read(json_t *root, const char *path, struct vip_config **ret_vip, struct error *err)
{
	return vip_json_read_deferring(root, path, NULL, ret_vip, err);
}

bool vip_json_lacks_address(const json_t *root)
{
	return json_object_get(root, "vip") == NULL && !asks_pool(root) && json_object_get(root, "tenant") != NULL &&
	       json_given(root, "private") == NULL &&
	       !json_is_number(json_object_get(json_object_get(root, "vm"), "prefix_length"));
}

// Stand-ins count down from the end of the ranges for benchmarks, 198.18.0.0/15 and 2001:2::/48.
int vip_json_read_stand_in(json_t *root, const char *path, uint32_t n, struct snat_prefixes *ret_deferred,
                           struct vip_config **ret_vip, struct error *err)
{
	struct json_reader r;
	struct vip_config *draft = memory_array(1, sizeof *draft);
	if (draft == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const uint16_t number = (uint16_t)~n;
	json_t *copy = json_copy(root);
	omitted_protections_strip_limits(copy);
	json_object_set_new(copy, "vip", json_sprintf("198.19.%u.%u", number / 256u, number % 256u));
	memset(err, 0, sizeof *err);
	json_reader_init(&r, copy, path, err);
	fields_json_read(&r, &vip_record, draft); // it may fail at a subnet in "snat.dips", which is IPv4
	if (err->code == 0 && (draft->family != 0 ? draft->family : family_of_dips(draft)) == 6)
		json_object_set_new(copy, "vip", json_sprintf("2001:2:0:ffff::%x", number));
	vip_config_destroy(draft);
	const int code = vip_json_read_deferring(copy, path, ret_deferred, ret_vip, err);
	json_decref(copy);
	return code;
}

int vip_json_parse(const char *text, size_t n, struct vip_config **ret_vip, struct error *err)
{
	json_t *root;
	int code = json_read_text(text, n, &root, err);
	if (code != 0)
		return code;
	code = vip_json_read(root, "", ret_vip, err);
	json_decref(root);
	return code;
}

json_t *vip_json_make_probe(const struct probe *probe)
{
	json_t *document = json_pack("{s:s}", "type", probe_type_name(probe->type));
	if (probe->type != PROBE_NONE)
		fields_json_put(document, &probe_record, probe);
	return document;
}

json_t *vip_json_make(const struct vip_config *vip)
{
	json_t *document = json_object();
	fields_json_put(document, &vip_record, vip);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].probe.type == PROBE_NONE)
			json_object_set_new(json_array_get(json_object_get(document, "endpoints"), i), "probe",
			                    vip_json_make_probe(&vip->endpoints[i].probe));
	if (vip_is_unplaced(vip)) {
		json_object_del(document, "vip");
		json_object_set_new(document, "family", json_sprintf("ipv%d", family_of(&vip->vip)));
	}
	if (vip->is_private && !vip_is_unplaced(vip)) {
		json_object_set(document, "private", json_object_get(document, "vip"));
		json_object_del(document, "vip");
	}
	if (vip->snat.prealloc_grows) // what nobody set stays so when the document is applied again
		json_object_del(json_object_get(document, "snat"), "prealloc_ports");
	return document;
}
