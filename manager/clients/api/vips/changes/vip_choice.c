#include "manager/clients/api/vips/changes/vip_choice.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/base/unicode.h"
#include "common/model/limits.h"
#include "manager/clients/api/facts/defaults.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/index/object_index.h"

#define PREFIX_ADDRESSES_MAX (2 * LIMIT_VIPS) // limits the search; a VIP with a prefix may cover far more

static bool is_in_set(const struct config_set *set, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < set->n_vips; i++)
		if (ip_addr_equal(&set->vips[i].config->vip, addr))
			return true;
	return false;
}

static bool take_equal(const struct vip_choice *c, const struct config_set *set, const struct config_vip *document)
{
	struct vip_config *vip = document->config;
	struct vip_config placed = *vip;
	for (uint32_t i = 0; i < c->own.vips.n; i++) {
		placed.vip = store_vip(&c->own, i)->vip;
		omitted_probes_fill(&document->omitted_probes, store_vip(&c->own, i), &placed);
		if (vip_config_equal(&placed, store_vip(&c->own, i)) && !is_in_set(set, &placed.vip)) {
			vip->vip = placed.vip;
			return true;
		}
	}
	return false;
}

// Steps to the next address of the prefix. Returns false if the prefix has no more.
static bool next_address(const struct ip_prefix *prefix, uint32_t *n_passed, struct ip_addr *ret_addr)
{
	*ret_addr = object_index_first_of(prefix);
	store32(ret_addr->bytes + 12, be32_from(be32_to(load32(ret_addr->bytes + 12)) + *n_passed));
	return ip_prefix_contains(prefix, ret_addr) && (*n_passed)++ < PREFIX_ADDRESSES_MAX;
}

static int take_next(struct vip_choice *c, const struct config_set *set, struct vip_config *vip, struct error *err)
{
	struct ip_addr addr;
	for (uint32_t i = 0; c->grant != nullptr && i < c->grant->n_vips; i++) {
		const struct ip_prefix *prefix = &c->grant->vips[i];
		while (ip_addr_is_same_family(&prefix->addr, &vip->vip) && next_address(prefix, &c->n_passed[i], &addr))
			if (ip_addr_is_usable(&addr) && store_match_vip(&c->own, &addr) == nullptr && !is_in_set(set, &addr) &&
			    !vip_config_has_dip(vip, &addr)) {
				vip->vip = addr;
				return 0;
			}
	}
	return error_set(err, ERR_LIMIT,
	                 "vip: the grant has no free IPv%d address; delete a VIP, or ask an operator for `anantactl grant "
	                 "set --vip-prefixes`",
	                 ip_addr_is_v4(&vip->vip) ? 4 : 6);
}

static int place_all(struct vip_choice *c, struct config_set *set, struct error *err)
{
	c->expects.items = memory_array(set->n_vips, sizeof *c->expects.items);
	if (c->expects.items == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (uint32_t i = set->n_vips; i-- > 0;) { // stand-ins count down, so this is the order of the documents
		struct vip_config *vip = set->vips[i].config;
		if (!set->vips[i].lacks_address || take_equal(c, set, &set->vips[i]))
			continue;
		TRY(take_next(c, set, vip, err));
		c->expects.items[c->expects.n++].vip = vip->vip;
	}
	return 0;
}

static int compare_vips(const void *a, const void *b)
{
	return ip_addr_compare(&((const struct config_vip *)a)->config->vip, &((const struct config_vip *)b)->config->vip);
}

static int refuse_lack_of_address(struct api_call *call, const struct config_set *set, uint32_t i, bool has_grant)
{
	if (has_grant)
		error_advise(&call->err, ERR_INVALID, ERROR_OPTION_PRUNE,
		             "vip: is missing; --prune needs it, or an edited document would lose its address");
	else
		error_set(&call->err, ERR_INVALID,
		          "vip: is missing; only a tenant's certificate has a grant to take an address from; "
		          "give a \"name\" to get one from a pool");
	config_set_blame(set, i, &call->err);
	return api_bad_request(call);
}

int vip_choice_begin(struct vip_choice *c, struct api_call *call, struct config_set *set, bool prunes)
{
	struct identity who;
	uint32_t first = 0;
	while (first < set->n_vips && !set->vips[first].lacks_address)
		first++;
	if (first == set->n_vips)
		return 0;
	TRY(defaults_find_caller(call, &who));
	if (who.role != IDENTITY_TENANT || prunes)
		return refuse_lack_of_address(call, set, first, who.role == IDENTITY_TENANT);
	const struct ip_addr id = identity_id(&who);
	TRY(client_query(call->client, query_addr(OBJECT_GRANT, QUERY_KEY, &id, 0), &c->own, &call->err));
	TRY(client_query_more(call->client, query_all(OBJECT_VIP, 0), &c->own, &call->err));
	c->grant = store_lookup_grant(&c->own, &who);
	const int code = place_all(c, set, &call->err);
	qsort(set->vips, set->n_vips, sizeof *set->vips, compare_vips);
	return code;
}

void vip_choice_fini(struct vip_choice *c)
{
	store_fini(&c->own);
	memory_free(c->expects.items);
}

// Returns true if the error says that a change cannot have its address. Another tenant's VIP at that address counts
// too.
static bool is_address_refused(const struct error *err)
{
	if (strcmp(err->field, "tenant") == 0)
		return err->code == ERR_CONFLICT;
	return strcmp(err->field, "vip") == 0 && (err->code == ERR_CONFLICT || err->code == ERR_DENIED);
}

bool vip_choice_skip(struct vip_choice *c, struct config_set *set, const struct change_list *changes, struct error *err)
{
	const struct change *refused = transaction_find_refused(changes, err);
	for (uint32_t i = 0; refused != nullptr && is_address_refused(err) && i < c->expects.n; i++) {
		struct ip_addr *addr = &c->expects.items[i].vip;
		if (!ip_addr_equal(addr, &refused->key.addr))
			continue;
		struct config_vip *document =
			sorted_lookup(addr, set->vips, set->n_vips, sizeof *document, ip_addr_compare_pointed);
		*err = (struct error){};
		if (++c->n_refused == VIP_CHOICE_TRIES_MAX)
			error_set(err, ERR_LIMIT, "vip: %u addresses of the grant were tried and are in use; name a free one",
			          c->n_refused);
		if (err->code != 0 || take_next(c, set, document->config, err) != 0)
			return false;
		*addr = document->config->vip;
		qsort(set->vips, set->n_vips, sizeof *set->vips, compare_vips);
		return true;
	}
	return false;
}

void vip_choice_report(const struct config_set *set, json_t *result)
{
	char text[IP_ADDR_TEXT_BYTES];
	char shown[UNICODE_ESCAPED_BYTES(PATH_MAX)];
	json_auto_t *chosen = json_array();
	for (uint32_t i = 0; i < set->n_vips; i++) {
		if (!set->vips[i].lacks_address)
			continue;
		const char *file = unicode_escape(set->files[set->vips[i].file], shown, sizeof shown);
		ip_addr_format(&set->vips[i].config->vip, text);
		json_array_append_new(chosen, json_pack("{s:s, s:s}", "file", file, "vip", text));
		if (set->n_vips == 1)
			json_object_set_new(result, "vip", json_string(text));
	}
	if (json_array_size(chosen) > 0)
		json_object_set(result, "chosen", chosen);
}
