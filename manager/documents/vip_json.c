#include "manager/documents/vip_json.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/fields_json.h"
#include "common/model/pools/pool.h"
#include "common/model/typed_addr.h"

// { "vip": "2001:db8:f:50::/64", "vm": {...} } stands for the address, and vm.prefix_length. Returns a document to be released.
static json_t *split_prefix(json_t *root)
{
	const char *text = json_string_value(json_object_get(root, "vip"));
	const json_t *vm = json_object_get(root, "vm");
	struct ip_prefix prefix;
	char addr[IP_ADDR_TEXT_BYTES];
	if (text == NULL || !json_is_object(vm) || json_given(vm, "prefix_length") != NULL ||
	    typed_prefix_parse_any(text, &prefix, NULL) != 0 || ip_addr_is_v4(&prefix.addr) || prefix.bits == 128)
		return json_incref(root);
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

static bool asks_pool(const json_t *root)
{
	return json_given(root, "vip") == NULL && (json_given(root, "name") != NULL || json_given(root, "pool") != NULL);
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
	if (family == 0 && vip->n_endpoints > 0)
		return error_set(err, ERR_INVALID,
		                 "family: must be \"ipv4\" or \"ipv6\" in a document without \"vip\" and DIPs");
	if (vip->pool[0] == '\0')
		(void)text_copy(vip->pool, sizeof vip->pool, POOL_DEFAULT);
	vip_unplace(vip, family != 6);
	return 0;
}

static int read_document(json_t *root, const char *path, struct vip_config *vip, struct error *err)
{
	struct json_reader r;
	const bool is_unplaced = asks_pool(root);
	// A template leaves it blank when its variable is unset.
	if (!is_unplaced && json_is_null(json_object_get(root, "vip")))
		return error_set(err, ERR_INVALID, "%svip: is blank; give an address, or a \"name\" to get one from a pool",
		                 path);
	root = is_unplaced ? json_copy(root) : split_prefix(root);
	if (is_unplaced)
		json_object_set_new(root, "vip", json_string("::"));
	json_reader_init(&r, root, path, err);
	(void)json_reader_object(&r, "status", false);
	fields_json_read(&r, &vip_record, vip);
	int code = json_reader_finish(&r);
	json_decref(root);
	if (code == 0 && (settle_family(vip, is_unplaced, err) != 0 || vip_config_validate(vip, err) != 0))
		return error_prefix(err, "%s", path);
	return code;
}

int vip_json_read(json_t *root, const char *path, struct vip_config **ret_vip, struct error *err)
{
	memset(err, 0, sizeof *err);
	struct vip_config *vip = memory_array(1, sizeof *vip);
	if (vip == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	int code = read_document(root, path, vip, err);
	if (code != 0) {
		vip_config_destroy(vip);
		return code;
	}
	*ret_vip = vip;
	return 0;
}

bool vip_json_lacks_address(const json_t *root)
{
	return json_object_get(root, "vip") == NULL && !asks_pool(root) && json_object_get(root, "tenant") != NULL &&
	       !json_is_number(json_object_get(json_object_get(root, "vm"), "prefix_length"));
}

// Stand-ins count down from the end of the ranges for benchmarks, 198.18.0.0/15 and 2001:2::/48.
int vip_json_read_stand_in(json_t *root, const char *path, uint32_t n, struct vip_config **ret_vip, struct error *err)
{
	struct json_reader r;
	struct vip_config *draft = memory_array(1, sizeof *draft);
	if (draft == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const uint16_t number = (uint16_t)~n;
	json_t *copy = json_copy(root);
	json_object_set_new(copy, "vip", json_sprintf("198.19.%u.%u", number / 256u, number % 256u));
	memset(err, 0, sizeof *err);
	json_reader_init(&r, copy, path, err);
	fields_json_read(&r, &vip_record, draft);
	if (err->code == 0 && (draft->family != 0 ? draft->family : family_of_dips(draft)) == 6)
		json_object_set_new(copy, "vip", json_sprintf("2001:2:0:ffff::%x", number));
	vip_config_destroy(draft);
	const int code = vip_json_read(copy, path, ret_vip, err);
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

json_t *vip_json_make(const struct vip_config *vip)
{
	json_t *document = json_object();
	fields_json_put(document, &vip_record, vip);
	if (vip_is_unplaced(vip)) {
		json_object_del(document, "vip");
		json_object_set_new(document, "family", json_sprintf("ipv%d", family_of(&vip->vip)));
	}
	if (vip->snat.prealloc_grows) // what nobody set stays so when the document is applied again
		json_object_del(json_object_get(document, "snat"), "prealloc_ports");
	return document;
}
