// The records of VMs that have lost their DIPs (common/model/objects/former_dip.h).
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/pools/addr_range.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/networks/leftovers.h"
#include "manager/core/state/cluster_state_parts.h"

static struct ip_addr next_id(const struct paged_array *records)
{
	if (records->n == 0)
		return (struct ip_addr){ { 0xfe, 0x80 } }; // like the other ids, it is not a usable address
	const struct former_dip *last = store_at(records, records->n - 1);
	return addr_range_at(&(struct addr_range){ last->id, last->id }, 1);
}

// Returns the network of which the DIP was a member, or NULL. The same command may have deleted that network.
static const struct network *find_former_network(const struct cluster_state *s, const struct progress *p,
                                                 const struct ip_addr *dip)
{
	const struct network *network = block_index_lookup(&s->index.blocks, dip);
	if (network != nullptr || !network_prefixes_contain(&s->store.settings, dip))
		return network;
	for (const struct change *old = p->undo.items; old < p->undo.items + p->undo.n; old++)
		if (old->key.kind == OBJECT_NETWORK && !old->is_delete && network_find_block(old->network, dip) >= 0)
			return old->network;
	return nullptr;
}

// Returns the tenant that the DIP had before the i-th change. The same command may have given the DIP to a VM of
// another tenant, and the DIP's old policy then follows that change in `undo`.
static const char *find_former_tenant(const struct cluster_state *s, const struct change_list *undo, uint32_t i)
{
	const struct object_key key = object_key_of_addr(OBJECT_DIP_POLICY, &undo->items[i].key.addr);
	if (i + 1 == undo->n || !object_key_equal(&undo->items[i + 1].key, &key))
		return store_owner(&s->store, &key.addr);
	return undo->items[i + 1].is_delete ? "" : undo->items[i + 1].policy->tenant;
}

// Deletes the oldest record together with its logged leases, which the log would otherwise blame on the DIP's next VM.
static int forget_oldest(struct cluster_state *s)
{
	const struct former_dip *oldest = store_at(&s->store.former_dips, 0);
	snat_log_forget_until(&s->snat.log, oldest->until_ms);
	return cluster_state_replace(
		s, &(struct change){ .key = object_key_of(OBJECT_FORMER_DIP, oldest), .is_delete = true });
}

static bool has_outdated_record(const struct cluster_state *s, uint64_t now_ms)
{
	const struct former_dip *oldest = store_at(&s->store.former_dips, 0);
	if (s->store.former_dips.n > FORMER_DIPS_MAX)
		return true;
	if (oldest->until_ms + 1000 * (uint64_t)s->store.settings.snat_log_s >= now_ms)
		return false;
	const struct network_facts facts = state_index_network_facts(&s->index, &s->store);
	const struct network *network = block_index_lookup(&s->index.blocks, &oldest->dip);
	return network == nullptr || store_lookup_address(&s->store, &oldest->dip) != nullptr ||
	       !leftovers_exist(&facts, network, nullptr, &oldest->dip);
}

static int record_former_dip(struct cluster_state *s, const struct progress *p, uint32_t i)
{
	const struct dip_info *old = &p->undo.items[i].dip;
	const struct network *network = find_former_network(s, p, &old->dip);
	struct former_dip f = { .id = next_id(&s->store.former_dips),
		                    .dip = old->dip,
		                    .until_ms = p->now_ms,
		                    .version = s->store.version + 1,
		                    .mac = leftovers_last_mac(old) };
	memcpy(f.host, old->host, sizeof f.host);
	if (!replays_before(&s->store, SCHEMA_NAMES))
		memcpy(f.interface, old->interface, sizeof f.interface);
	if (!dip_info_is_shared(old))
		memcpy(f.vm, old->vm, sizeof f.vm);
	text_copy(f.tenant, sizeof f.tenant, network != nullptr ? network->tenant : find_former_tenant(s, &p->undo, i));
	if (network != nullptr && network_to_address(network, &old->dip, &f.address))
		memcpy(f.network, network->name, sizeof f.network);
	SCOPED(change_fini) struct change put = { .key = object_key_of(OBJECT_FORMER_DIP, &f) };
	put.former_dip = memory_copy(&f, sizeof f);
	if (put.former_dip == nullptr)
		return ERR_NO_MEMORY;
	TRY(cluster_state_replace(s, &put));
	for (int k = 0; k < 2 && has_outdated_record(s, p->now_ms); k++) // two, so that their number can fall
		TRY(forget_oldest(s));
	return 0;
}

int cluster_state_record_former_dips(struct cluster_state *s, const struct progress *p)
{
	if (replays_before(&s->store, SCHEMA_SEAMS))
		return 0;
	for (uint32_t i = 0; i < p->undo.n; i++) {
		const struct change *old = &p->undo.items[i];
		if (old->key.kind != OBJECT_DIP || old->is_delete)
			continue;
		const struct dip_info *now = store_lookup_address(&s->store, &old->key.addr);
		if (now == nullptr || (!dip_info_is_shared(now) && strcmp(now->vm, old->dip.vm) != 0))
			TRY(record_former_dip(s, p, i));
	}
	return 0;
}
