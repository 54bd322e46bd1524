#include "hostagent/core/config/deferred.h"

#include <string.h>

// The store's address, if it is this VM's on this host.
static const struct dip_info *find_own(const struct store *store, const struct dip_info *step)
{
	const struct dip_info *dip = store_lookup_address(store, &step->dip);
	return dip != NULL && strcmp(dip->host, step->host) == 0 && strcmp(dip->vm, step->vm) == 0 ? dip : NULL;
}

static bool is_step(const struct change *c)
{
	return c->key.kind == OBJECT_DIP && !c->is_delete && move_is_start_or_stop(&c->dip.move);
}

// A bare address does not say whose it is, nor whether its VM runs.
static bool is_taken(const struct store *store, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_address(store, addr);
	return dip != NULL && dip->host[0] != '\0';
}

bool deferred_admits(const struct store *store, const struct change_list *command)
{
	if (command->n == 0 || !is_step(&command->items[0]) || deferred_entry(command, 0).n != command->n)
		return false;
	const struct dip_info *step = &command->items[0].dip;
	if (step->move.step == MOVE_STOP)
		return true;
	if (find_own(store, step) == NULL)
		return step->move.may_defer && !is_taken(store, &step->dip);
	const struct dip_policy *policy = store_lookup_policy(store, &step->dip);
	return step->move.may_defer || command->n == 1 || command->items[1].is_delete ||
	       (policy != NULL && fields_equal(&dip_policy_record, policy, command->items[1].policy));
}

uint32_t deferred_find(const struct change_list *list, const struct change *c)
{
	uint32_t i = 0;
	while (i < list->n && !(is_step(&list->items[i]) && object_key_equal(&list->items[i].key, &c->key) &&
	                        (c->is_delete || strcmp(list->items[i].dip.vm, c->dip.vm) == 0)))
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

// The rest of the attachment stays: if the VM comes back as it was, the managers see no change, and send none.
static int set_aside(struct store *store, const struct dip_info *dip)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip), .dip = *dip };
	put.dip.is_stopped = true;
	return store_apply(store, &put);
}

static const struct dip_info *find_occupant(const struct store *store, const struct dip_info *start)
{
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, i);
		if (strcmp(dip->host, start->host) == 0 && strcmp(dip->interface, start->interface) == 0 &&
		    !dip_info_is_same_card(dip, start))
			return dip;
	}
	return NULL;
}

static int place(struct change_list *list, struct store *store, struct dip_info start)
{
	for (const struct dip_info *stale; (stale = find_occupant(store, &start)) != NULL;) {
		if (!start.move.takes_interface)
			return 0;
		struct change stop = change_of_step(stale, start.host, MOVE_STOP);
		const bool needs_stop = list->n < DEFERRED_MAX && deferred_find(list, &stop) == list->n;
		if (set_aside(store, stale) != 0 || (needs_stop && change_list_append(list, &stop) != 0))
			return ERR_NO_MEMORY;
	}
	const struct dip_info *own = find_own(store, &start);
	if (own == NULL)
		return 0;
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &own->dip), .dip = *own };
	put.dip.is_stopped = false;
	memcpy(put.dip.interface, start.interface, sizeof start.interface);
	if (dip_info_has_mac(&start))
		memcpy(put.dip.mac, start.mac, sizeof start.mac);
	return store_apply(store, &put);
}

// All leave their interfaces first, since VMs may have swapped theirs. A VM that is expected elsewhere still has flows to hand over.
int deferred_apply(struct change_list *list, struct store *store)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < list->n; i++) {
		const struct dip_info *own = is_step(&list->items[i]) ? find_own(store, &list->items[i].dip) : NULL;
		if (own != NULL && !own->move.is_incoming)
			code = set_aside(store, own);
	}
	for (uint32_t i = 0; code == 0 && i < list->n; i++)
		if (is_step(&list->items[i]) && list->items[i].dip.move.step == MOVE_START)
			code = place(list, store, list->items[i].dip);
	return code;
}
