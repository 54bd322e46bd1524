#include "manager/core/state/port_tracker.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "manager/core/state/cluster_state.h"

#define BLOCKS_MAX 3 // on the VM's host, and on the two hosts where a moved VM may still have connections

struct block {
	struct lease ports;
	char host[NAME_BYTES];
};

// What a DIP holds at one moment. Of a VIP it has only the tenant.
struct holding {
	bool exists;
	struct port_holder holder;
	uint32_t n_blocks;
	struct block blocks[BLOCKS_MAX];
};

struct port_note {
	struct ip_addr addr;
	bool is_of_vip;
	uint32_t order;
	struct holding *was; // NULL: it had no ports, as most of the DIPs in a large change
};

void port_tracker_fini(struct port_tracker *w)
{
	for (uint32_t i = 0; i < w->n; i++)
		memory_free(w->notes[i].was);
	memory_free(w->notes);
	*w = (struct port_tracker){};
}

// ---- notes ----

static bool has_block(const struct holding *h, const struct block *b)
{
	for (const struct block *own = h->blocks; own < h->blocks + h->n_blocks; own++)
		if (ip_addr_equal(&own->ports.vip, &b->ports.vip) && own->ports.first_port == b->ports.first_port &&
		    own->ports.n_ports == b->ports.n_ports && strcmp(own->host, b->host) == 0)
			return true;
	return false;
}

static void add_block(const struct store *store, const struct ip_addr *dip, const char *host_name, uint16_t slot,
                      struct holding *h)
{
	const struct node_info *host = slot != 0 ? store_lookup_host(store, host_name) : nullptr;
	const uint16_t first_port = host != nullptr ? outside_first_port(&host->outside, dip, slot) : 0;
	if (first_port == 0)
		return;
	struct block b = { .ports = { .vip = *outside_addr_for(&host->outside, dip),
		                          .dip = *dip,
		                          .first_port = first_port,
		                          .n_ports = host->outside.n_ports } };
	memcpy(b.host, host->name, sizeof b.host);
	if (!has_block(h, &b))
		h->blocks[h->n_blocks++] = b;
}

static struct holding describe_dip(const struct cluster_state *s, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_address(&s->store, addr);
	struct holding holding = { .exists = dip != nullptr };
	struct port_holder *h = &holding.holder;
	if (dip == nullptr)
		return holding;
	const struct network *network = block_index_lookup(&s->index.blocks, addr);
	memcpy(h->vm, dip->vm, sizeof h->vm);
	memcpy(h->host, dip->host, sizeof h->host);
	text_copy(h->tenant, sizeof h->tenant, network != nullptr ? network->tenant : store_owner(&s->store, addr));
	if (network != nullptr && network_to_address(network, addr, &h->address))
		memcpy(h->network, network->name, sizeof h->network);
	add_block(&s->store, addr, dip->host, dip->outside_slot, &holding);
	add_block(&s->store, addr, dip->move.other_host, dip->move.other_slot, &holding);
	add_block(&s->store, addr, dip->move.first_host, dip->move.first_slot, &holding);
	return holding;
}

// `was` may be NULL.
static int add_note(struct port_tracker *w, const struct ip_addr *addr, bool is_of_vip, const struct holding *was)
{
	struct port_note *notes = memory_grow(w->notes, w->n, &w->capacity, sizeof *notes);
	if (notes == nullptr)
		return ERR_NO_MEMORY;
	w->notes = notes;
	struct holding *copy = was != nullptr ? memory_copy(was, sizeof *was) : nullptr;
	if (was != nullptr && copy == nullptr)
		return ERR_NO_MEMORY;
	notes[w->n] = (struct port_note){ *addr, is_of_vip, w->n, copy };
	w->n++;
	return 0;
}

static int note_dip(struct cluster_state *s, const struct ip_addr *dip)
{
	const struct holding was = describe_dip(s, dip);
	const bool may_have_leases = snat_dips_next_vip(&s->snat.dips, dip, &(uint32_t){ 0 }) != nullptr;
	return add_note(&s->ports, dip, false, was.exists && (was.n_blocks > 0 || may_have_leases) ? &was : nullptr);
}

static int note_host(struct cluster_state *s, const struct change *c)
{
	const struct node_info *old = store_lookup_host(&s->store, c->key.name);
	const struct outside before = old != nullptr ? old->outside : (struct outside){};
	const struct outside after = c->is_delete ? (struct outside){} : c->node.outside;
	if (before.n_ports == after.n_ports && ip_addr_equal(&before.addrs[0], &after.addrs[0]) &&
	    ip_addr_equal(&before.addrs[1], &after.addrs[1]))
		return 0;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(s, c->key.name, &i)) != nullptr;)
		TRY(note_dip(s, &dip->dip));
	return 0;
}

int port_tracker_note(struct cluster_state *s, const struct change *c)
{
	if (!s->ports.is_on)
		return 0;
	if (c->key.kind == OBJECT_DIP || c->key.kind == OBJECT_DIP_POLICY)
		return note_dip(s, &c->key.addr);
	if (c->key.kind == OBJECT_HOST)
		return note_host(s, c);
	const struct vip_config *vip = c->key.kind == OBJECT_VIP ? store_lookup_vip(&s->store, &c->key.addr) : nullptr;
	if (vip == nullptr || vip->n_snat_dips == 0)
		return 0;
	struct holding was = { .exists = true };
	memcpy(was.holder.tenant, vip->tenant, sizeof was.holder.tenant);
	return add_note(&s->ports, &vip->vip, true, &was);
}

static int compare_subjects(const void *a, const void *b)
{
	const struct port_note *x = a;
	const struct port_note *y = b;
	return x->is_of_vip != y->is_of_vip ? x->is_of_vip - y->is_of_vip : ip_addr_compare(&x->addr, &y->addr);
}

static int compare_notes(const void *a, const void *b)
{
	const int order = compare_subjects(a, b);
	return order != 0 ? order : (int)((const struct port_note *)a)->order - (int)((const struct port_note *)b)->order;
}

// Sorts the notes, and keeps the first one of each address, which describes the state before the command.
static void keep_first_notes(struct port_tracker *w)
{
	uint32_t n = 0;
	if (w->n > 0)
		qsort(w->notes, w->n, sizeof *w->notes, compare_notes);
	for (uint32_t i = 0; i < w->n; i++) {
		if (n == 0 || compare_subjects(&w->notes[n - 1], &w->notes[i]) != 0)
			w->notes[n++] = w->notes[i];
		else
			memory_free(w->notes[i].was);
	}
	w->n = n;
}

// Returns the earlier holding of a DIP or VIP that had ports and was changed by the command, or NULL.
static const struct holding *lookup_note(const struct port_tracker *w, const struct ip_addr *addr, bool is_of_vip)
{
	const struct port_note key = { .addr = *addr, .is_of_vip = is_of_vip };
	bool is_there = false;
	const uint32_t i = w->n > 0 ? sorted_find(&key, w->notes, w->n, sizeof key, compare_subjects, &is_there) : 0;
	return is_there ? w->notes[i].was : nullptr;
}

// ---- uses ----

static int append_use(struct port_use_list *uses, const struct port_use *use)
{
	struct port_use *items = memory_grow(uses->items, uses->n, &uses->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	uses->items = items;
	items[uses->n++] = *use;
	return 0;
}

// A release names the holder before the command, and an assignment the holder after it.
static int append_lease(const struct cluster_state *s, const struct lease *lease, bool is_released,
                        struct port_use_list *uses)
{
	const struct holding *old_dip = is_released ? lookup_note(&s->ports, &lease->dip, false) : nullptr;
	const struct holding *old_vip = is_released ? lookup_note(&s->ports, &lease->vip, true) : nullptr;
	const struct vip_config *vip = store_lookup_vip(&s->store, &lease->vip);
	struct port_use use = { *lease, old_dip != nullptr ? old_dip->holder : describe_dip(s, &lease->dip).holder,
		                    is_released };
	if (old_vip != nullptr || vip != nullptr)
		memcpy(use.holder.tenant, old_vip != nullptr ? old_vip->holder.tenant : vip->tenant, NAME_BYTES);
	return append_use(uses, &use);
}

// Appends the blocks of `from` that `other` does not hold in the name of the same VM.
static int append_blocks(const struct holding *from, const struct holding *other, bool is_released,
                         struct port_use_list *uses)
{
	const bool is_same_vm =
		strcmp(from->holder.vm, other->holder.vm) == 0 && strcmp(from->holder.tenant, other->holder.tenant) == 0;
	for (const struct block *b = from->blocks; b < from->blocks + from->n_blocks; b++) {
		struct port_use use = { b->ports, from->holder, is_released };
		memcpy(use.holder.host, b->host, sizeof use.holder.host);
		if (!is_same_vm || !has_block(other, b))
			TRY(append_use(uses, &use));
	}
	return 0;
}

// A DIP keeps its leases when it passes to another VM, so they count as released and assigned again.
static int append_passed_leases(const struct cluster_state *s, const struct ip_addr *dip, bool is_released,
                                bool have_leases_changed, struct port_use_list *uses)
{
	SCOPED(lease_list_fini) struct lease_list held = {};
	TRY(snat_state_list_of_dip(&s->snat, dip, &held));
	if (have_leases_changed)
		snat_state_drop_later_grants(&s->snat, s->snat.version - 1, &held, 0);
	for (uint32_t i = 0; i < held.n; i++)
		TRY(append_lease(s, &held.items[i], is_released, uses));
	return 0;
}

static int append_changed_dips(const struct cluster_state *s, bool is_released, bool have_leases_changed,
                               struct port_use_list *uses)
{
	for (uint32_t i = 0; i < s->ports.n && !s->ports.notes[i].is_of_vip; i++) {
		const struct port_note *note = &s->ports.notes[i];
		const struct holding *old = note->was != nullptr ? note->was : &(const struct holding){};
		const struct holding now = describe_dip(s, &note->addr);
		TRY(is_released ? append_blocks(old, &now, true, uses) : append_blocks(&now, old, false, uses));
		if (old->exists && now.exists && strcmp(old->holder.vm, now.holder.vm) != 0)
			TRY(append_passed_leases(s, &note->addr, is_released, have_leases_changed, uses));
	}
	return 0;
}

int port_tracker_collect(struct cluster_state *s, bool have_leases_changed, struct port_use_list *uses)
{
	uint64_t at;
	if (!s->ports.is_on)
		return 0;
	keep_first_notes(&s->ports);
	TRY(append_changed_dips(s, true, have_leases_changed, uses));
	TRY(append_changed_dips(s, false, have_leases_changed, uses));
	if (!have_leases_changed)
		return 0;
	uses->is_incomplete = snat_state_seek_changes(&s->snat, s->snat.version - 1, &at) != 0;
	for (struct lease l; !uses->is_incomplete && snat_state_next_change(&s->snat, &at, s->snat.version, &l);)
		TRY(append_lease(s, &l, l.ended_ms != 0, uses));
	return 0;
}
