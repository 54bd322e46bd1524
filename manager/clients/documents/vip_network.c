#include "manager/clients/documents/vip_network.h"

#include "common/base/scope.h"
#include "common/model/limits.h"
#include "common/model/value_text.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/vip_json.h"

SCOPED_PTR_DEFINE(struct vip_config *, vip_config_destroy)

const struct network *vip_network_lookup(const struct store *networks, const struct vip_config *vip)
{
	if (vip->network[0] == '\0')
		return nullptr;
	const struct ip_addr id = network_id(vip->tenant, vip->network);
	return store_lookup_network(networks, &id);
}

// ---- to DIPs ----

static int map_to_dip(const struct network *n, struct ip_addr *addr, struct error *err)
{
	const struct ip_addr address = *addr;
	const int subnet = network_find_subnet(n, &address);
	const char *problem = "it lies in none of the subnets";
	if (subnet >= 0)
		problem = subnet_address_problem(&n->subnets[subnet], &address);
	if (problem == nullptr && network_to_dip(n, &address, addr))
		return 0;
	return error_set(err, ERR_INVALID, "%s cannot be used in network %s: %s", IP_ADDR_TEXT(&address), n->name,
	                 problem != nullptr ? problem : "its subnet has no block");
}

// Returns true if the i-th SNAT address is reserved in its subnet and came from a prefix in "snat.dips". A prefix
// brings each reserved address together with the neighbouring one.
static bool is_reserved_part_of_prefix(const struct network *n, const struct vip_config *vip, uint32_t i)
{
	struct ip_addr neighbour = vip->snat_dips[i];
	const int subnet = network_find_subnet(n, &neighbour);
	if (subnet < 0 || subnet_address_problem(&n->subnets[subnet], &neighbour) == nullptr)
		return false;
	neighbour.bytes[15] ^= 1;
	const uint32_t k = neighbour.bytes[15] % 2 == 1 ? i + 1 : i - 1;
	return k < vip->n_snat_dips && ip_addr_equal(&vip->snat_dips[k], &neighbour);
}

static int map_snat_list(const struct network *n, struct vip_config *vip, struct error *err)
{
	bool is_omitted[LIMIT_SNAT_DIPS_PER_VIP];
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		is_omitted[i] = is_reserved_part_of_prefix(n, vip, i);
	for (uint32_t i = 0; i < vip->n_snat_dips; i++) {
		const bool is_last_chance = n_kept == 0 && i + 1 == vip->n_snat_dips; // the list must not become empty
		if (is_omitted[i] && !is_last_chance)
			continue;
		vip->snat_dips[n_kept] = vip->snat_dips[i];
		if (map_to_dip(n, &vip->snat_dips[n_kept++], err) != 0)
			return error_prefix(err, "snat.dips: ");
	}
	vip->n_snat_dips = n_kept;
	return 0;
}

int vip_network_to_dips(const struct network *n, struct vip_config *vip, struct error *err)
{
	if (vip->network[0] == '\0')
		return 0;
	if (n == nullptr)
		return error_set(err, ERR_NOT_FOUND, "in: tenant %s has no network \"%s\"; see `anantactl network list`",
		                 vip->tenant, vip->network);
	if (vip->is_private && !vip_is_unplaced(vip) && map_to_dip(n, &vip->vip, err) != 0)
		return error_prefix(err, "private: ");
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++)
		for (uint32_t i = 0; i < e->n_dips; i++)
			if (map_to_dip(n, &e->dips[i].dip, err) != 0)
				return error_prefix(err, "endpoints: the dips of \"%s\": ", e->name);
	if (vip_config_has_vm(vip) && map_to_dip(n, &vip->vm.dip, err) != 0)
		return error_prefix(err, "vm.dip: ");
	TRY(map_snat_list(n, vip, err));
	return vip_config_validate(vip, err); // it sorts the lists again
}

int vip_network_check(const struct network *n, const struct vip_config *vip, struct error *err)
{
	struct network identity = n != nullptr ? *n : (struct network){};
	identity.n_blocks = identity.n_subnets;
	memcpy(identity.blocks, identity.subnets, sizeof identity.blocks);
	SCOPED_PTR(vip_config_destroy) struct vip_config *copy = vip_config_clone(vip);
	if (copy == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return vip_network_to_dips(n != nullptr ? &identity : nullptr, copy, err);
}

// ---- to a document ----

static json_t *make_address(const struct network *n, const struct ip_addr *dip)
{
	struct ip_addr address;
	return json_from_addr(network_to_address(n, dip, &address) ? &address : dip);
}

// If the SNAT DIPs from the i-th on cover all usable addresses of the block, returns the number of those addresses.
// Otherwise returns 0.
static uint32_t count_whole_block(const struct ip_prefix *block, const struct vip_config *vip, uint32_t i)
{
	if (!ip_addr_is_v4(&block->addr))
		return 0;
	const uint32_t n_usable = (1u << (32 - block->bits)) - 3;
	const bool is_whole =
		n_usable <= vip->n_snat_dips - i && ip_prefix_contains(block, &vip->snat_dips[i + n_usable - 1]);
	return is_whole ? n_usable : 0;
}

static json_t *make_snat_list(const struct network *n, const struct vip_config *vip)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < vip->n_snat_dips;) {
		const int block = network_find_block(n, &vip->snat_dips[i]);
		const uint32_t n_whole = block >= 0 ? count_whole_block(&n->blocks[block], vip, i) : 0;
		if (n_whole > 0)
			json_array_append_new(list, json_string(IP_PREFIX_TEXT(&n->subnets[block])));
		else
			json_array_append_new(list, make_address(n, &vip->snat_dips[i]));
		i += n_whole > 0 ? n_whole : 1;
	}
	return list;
}

json_t *vip_network_make_document(const struct network *n, const struct vip_config *vip)
{
	json_t *document = vip_json_make(vip);
	if (n == nullptr)
		return document;
	if (vip->is_private && !vip_is_unplaced(vip))
		json_object_set_new(document, "private", make_address(n, &vip->vip));
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const json_t *dips = json_object_get(json_array_get(json_object_get(document, "endpoints"), i), "dips");
		for (uint32_t k = 0; k < vip->endpoints[i].n_dips; k++)
			json_object_set_new(json_array_get(dips, k), "dip", make_address(n, &vip->endpoints[i].dips[k].dip));
	}
	if (vip_config_has_vm(vip))
		json_object_set_new(json_object_get(document, "vm"), "dip", make_address(n, &vip->vm.dip));
	if (vip->n_snat_dips > 0)
		json_object_set_new(json_object_get(document, "snat"), "dips", make_snat_list(n, vip));
	return document;
}
