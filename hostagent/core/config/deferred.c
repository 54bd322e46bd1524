#include "hostagent/core/config/deferred.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/networks/vm_identity.h"
#include "common/model/objects/covered.h"
#include "common/model/objects/machine.h"
#include "common/model/walls/declared_policy.h"

static bool is_own(const struct dip_info *dip, const struct dip_info *step)
{
	return dip != nullptr && strcmp(dip->host, step->host) == 0 && strcmp(dip->vm, step->vm) == 0 &&
	       vm_origin_may_use(&step->origin, &dip->origin, step->move.adopts);
}

// `network` is nullptr if the step leaves its plain addresses to the managers.
static bool is_meant_member(const struct store *store, const struct network *network, const struct dip_info *dip,
                            const struct dip_info *step)
{
	struct ip_addr address = dip->dip;
	if (!is_own(dip, step) || dip_info_is_shared(dip) || dip_info_is_machine(dip))
		return false;
	if (network != nullptr ? !network_to_address(network, &dip->dip, &address)
	                       : network_prefixes_contain(&store->settings, &dip->dip))
		return false;
	return ip_addr_is_unspecified(&step->dip) ? dip_info_is_same_card(dip, step) : ip_addr_equal(&address, &step->dip);
}

// Returns the lowest address above *after that the step refers to and that belongs to the step's VM on this host, or
// nullptr if there is none. Only a step that names a network can refer to several addresses. *after starts as all
// zeros.
static const struct dip_info *next_own(const struct store *store, const struct dip_info *step, struct ip_addr *after)
{
	const struct network *network = store_lookup_network(store, &step->move.network);
	const struct dip_info *own = nullptr;
	if (ip_addr_is_unspecified(&step->move.network) && ip_addr_is_unspecified(after))
		own = store_lookup_address(store, &step->dip);
	for (uint32_t i = 0; (network != nullptr || dip_info_asks_for_plain(step)) && i < store_n_addresses(store); i++) {
		const struct dip_info *dip = store_address(store, i);
		if (ip_addr_compare(&dip->dip, after) <= 0 || !is_meant_member(store, network, dip, step))
			continue;
		if (own == nullptr || ip_addr_compare(&dip->dip, &own->dip) < 0)
			own = dip;
	}
	if (!is_own(own, step))
		return nullptr;
	*after = own->dip;
	return own;
}

static bool is_step(const struct change *c)
{
	return c->key.kind == OBJECT_DIP && !c->is_delete && move_is_start_or_stop(&c->dip.move);
}

// Only deferred_stop_all leaves an address of this host without an interface.
static bool awaits_first_start(const struct dip_info *dip)
{
	return dip->is_stopped && dip->interface[0] == '\0';
}

// Returns true if the address is known to belong to a VM. A bare address names no owner, and does not show whether its
// VM runs. An owner from before a reboot may be outdated.
static bool is_taken(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_address(store, addr);
	return dip != nullptr && dip->host[0] != '\0' && !awaits_first_start(dip);
}

static const struct dip_policy *find_named_policy(const struct change_list *entry)
{
	return entry->n == 1 || entry->items[1].is_delete ? nullptr : entry->items[1].policy;
}

static bool has_policy(const struct store *store, const struct dip_info *dip, struct dip_policy wanted)
{
	const struct dip_policy *policy = store_lookup_policy(store, &dip->dip);
	wanted.dip = dip->dip;
	return policy != nullptr && dip_policy_has_same_rules(policy, &wanted);
}

// Would the managers leave the VM's tenant, groups and limits as they are?
static bool starts_as_before(const struct store *store, const struct dip_info *dip, const struct dip_info *start,
                             const struct dip_policy *named)
{
	if (named == nullptr)
		return !start->move.clears_omitted || dip->declared <= DECLARED_NOTHING;
	return dip->declared == declared_policy_hash(named) || has_policy(store, dip, *named);
}

bool deferred_admits(const struct store *store, const struct change_list *command)
{
	if (command->n == 0 || !is_step(&command->items[0]) || deferred_entry(command, 0).n != command->n)
		return false;
	const struct dip_info *step = &command->items[0].dip;
	if (step->move.step == MOVE_STOP)
		return true;
	const struct dip_info *own = next_own(store, step, &(struct ip_addr){ { 0 } });
	if (own == nullptr)
		return step->move.may_defer && (change_names_network(command->items) || !is_taken(store, &step->dip));
	if (step->move.may_defer)
		return true;
	const struct dip_policy *named = find_named_policy(command);
	if (awaits_first_start(own))
		return starts_as_before(store, own, step, named);
	return named == nullptr || has_policy(store, own, *named);
}

// In a network, each NIC of a VM has steps of its own.
static bool has_same_subject(const struct change *step, const struct change *c)
{
	if (!object_key_equal(&step->key, &c->key) || change_names_network(step) != change_names_network(c))
		return false;
	if (!change_names_network(c))
		return c->is_delete || strcmp(step->dip.vm, c->dip.vm) == 0;
	return ip_addr_equal(&step->dip.move.network, &c->dip.move.network) && dip_info_is_same_card(&step->dip, &c->dip);
}

uint32_t deferred_find(const struct change_list *list, const struct change *c)
{
	uint32_t i = 0;
	while (i < list->n && !(is_step(&list->items[i]) && has_same_subject(&list->items[i], c)))
		i++;
	return i;
}

struct change_list deferred_entry(const struct change_list *list, uint32_t i)
{
	const uint32_t n = i + 1 < list->n && change_is_policy_of_attachment(list, i + 1) ? 2 : 1;
	return (struct change_list){ .n = n, .capacity = n, .items = &list->items[i] };
}

void deferred_remove(struct change_list *list, uint32_t i)
{
	const uint32_t n = deferred_entry(list, i).n;
	for (uint32_t k = 0; k < n; k++)
		change_fini(&list->items[i + k]);
	list->n -= n;
	memmove(&list->items[i], &list->items[i + n], (list->n - i) * sizeof *list->items);
}

int deferred_add(struct change_list *list, struct change_list *command)
{
	const uint32_t old = deferred_find(list, &command->items[0]);
	const uint32_t n_replaced = old < list->n ? deferred_entry(list, old).n : 0;
	if (list->n - n_replaced + command->n > DEFERRED_MAX)
		return ERR_LIMIT;
	if (change_list_append_all(list, command) != 0)
		return ERR_NO_MEMORY;
	if (n_replaced > 0)
		deferred_remove(list, old);
	return 0;
}

// ---- the store ----

// Marks the DIP as stopped, and keeps the rest of its attachment. If the VM comes back as it was, the managers see no
// change, and send none.
static int set_aside(struct store *store, const struct dip_info *dip)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	put.dip.is_stopped = true;
	return store_apply(store, &put);
}

// Identifies the VM of an address or of a step. A step may name its network instead of an address.
static struct vm_identity identify_vm(const struct store *store, const struct dip_info *dip)
{
	for (uint32_t i = 0; ip_addr_is_unspecified(&dip->move.network) && i < store->networks.n; i++) {
		const struct network *network = store_at(&store->networks, i);
		if (network_find_block(network, &dip->dip) >= 0)
			return vm_identity_of(network, dip->vm);
	}
	return dip_info_asks_for_plain(dip) ? vm_identity_of(nullptr, dip->vm)
	                                    : (struct vm_identity){ dip->move.network, dip->vm };
}

static const struct dip_info *find_occupant(const struct store *store, const struct dip_info *start)
{
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		if (strcmp(dip->host, start->host) != 0 || strcmp(dip->interface, start->interface) != 0)
			continue;
		if (!vm_identity_equal(identify_vm(store, dip), identify_vm(store, start)) ||
		    !dip_info_is_same_card(dip, start))
			return dip;
	}
	return nullptr;
}

static int apply_start(struct change_list *list, struct store *store, uint32_t i)
{
	const struct change_list entry = deferred_entry(list, i);
	const struct dip_policy *named = find_named_policy(&entry);
	const struct dip_info start = entry.items[0].dip; // the list may grow and move
	for (const struct dip_info *stale; (stale = find_occupant(store, &start)) != nullptr;) {
		if (!start.move.takes_interface)
			return 0;
		struct change stop = change_of_step(stale, start.host, MOVE_STOP);
		const bool needs_stop = list->n < DEFERRED_MAX && deferred_find(list, &stop) == list->n;
		if (set_aside(store, stale) != 0 || (needs_stop && change_list_append(list, &stop) != 0))
			return ERR_NO_MEMORY;
	}
	struct ip_addr after = { { 0 } };
	for (const struct dip_info *own; (own = next_own(store, &start, &after)) != nullptr;) {
		if (awaits_first_start(own) && !starts_as_before(store, own, &start, named))
			continue;
		struct change put = { .key = object_key_of_addr(OBJECT_DIP, &own->dip), .dip = *own };
		put.dip.is_stopped = false;
		memcpy(put.dip.interface, start.interface, sizeof start.interface);
		if (dip_info_has_mac(&start))
			memcpy(put.dip.mac, start.mac, sizeof start.mac);
		if (store_apply(store, &put) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// Takes all VMs off their interfaces before it applies any start, since VMs may have swapped interfaces. A VM that is
// expected on another host is skipped, because it still has flows to hand over.
int deferred_apply(struct change_list *list, struct store *store)
{
	for (uint32_t i = 0; i < list->n; i++) {
		if (!is_step(&list->items[i]))
			continue;
		struct ip_addr after = {};
		for (const struct dip_info *own; (own = next_own(store, &list->items[i].dip, &after)) != nullptr;)
			if (!own->move.is_incoming)
				TRY(set_aside(store, own));
	}
	for (uint32_t i = 0; i < list->n; i++)
		if (is_step(&list->items[i]) && list->items[i].dip.move.step == MOVE_START)
			TRY(apply_start(list, store, i));
	return 0;
}

// The route to the VM stays as it is.
static void end_move(struct dip_move *move)
{
	struct dip_move rest = { .number = move->number,
		                     .first_slot = move->first_slot,
		                     .first_locator = move->first_locator };
	memcpy(rest.first_host, move->first_host, sizeof rest.first_host);
	*move = rest;
}

int deferred_stop_all(struct store *store, const char *host)
{
	for (uint32_t i = store->dips.n; i-- > 0;) {
		const struct dip_info *dip = store_dip(store, i);
		if (dip_info_is_machine(dip) || dip_info_interface_on(dip, host)[0] == '\0')
			continue;
		struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
		put.dip.is_stopped = strcmp(dip->host, host) == 0;
		end_move(&put.dip.move);
		if (store_apply(store, &put) != 0)
			return ERR_NO_MEMORY;
	}
	for (uint32_t i = 0; i < store->stopped.n; i++) {
		const struct dip_info *dip = store_at(&store->stopped, i);
		struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
		memset(put.dip.interface, 0, sizeof put.dip.interface);
		if (store_apply(store, &put) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}
