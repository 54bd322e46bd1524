#include "mux/core/tables/dip_users.h"

struct use {
	struct addr_ref dip;
	uint32_t slot; // DIP_USERS_END: the head of the ring
};

struct link {
	struct use use;
	uint16_t previous;
	uint16_t next;
};

void dip_users_init(struct dip_users *u)
{
	u->links = KEYED_ARRAY(struct link, use);
}

void dip_users_fini(struct dip_users *u)
{
	keyed_array_fini(&u->links);
}

static struct link *link_of(const struct dip_users *u, struct addr_ref dip, uint32_t slot)
{
	return keyed_array_lookup(&u->links, &(struct use){ dip, slot });
}

uint32_t dip_users_next(const struct dip_users *u, struct addr_ref dip, uint32_t slot)
{
	const struct link *link = link_of(u, dip, slot);
	return link != nullptr ? link->next : DIP_USERS_END;
}

static bool put_link(struct dip_users *u, struct addr_ref dip, uint32_t slot, uint32_t next)
{
	struct link *link = keyed_array_put(&u->links, &(struct use){ dip, slot });
	if (link == nullptr)
		return false;
	link->previous = DIP_USERS_END;
	link->next = (uint16_t)next;
	return true;
}

int dip_users_insert(struct dip_users *u, struct addr_ref dip, uint32_t slot)
{
	if (link_of(u, dip, slot) != nullptr)
		return 0;
	const uint32_t first = dip_users_next(u, dip, DIP_USERS_END);
	if ((first == DIP_USERS_END && !put_link(u, dip, DIP_USERS_END, DIP_USERS_END)) || !put_link(u, dip, slot, first))
		return ERR_NO_MEMORY;
	link_of(u, dip, first)->previous = (uint16_t)slot;
	link_of(u, dip, DIP_USERS_END)->next = (uint16_t)slot;
	return 0;
}

void dip_users_remove(struct dip_users *u, struct addr_ref dip, uint32_t slot)
{
	const struct link *link = link_of(u, dip, slot);
	if (link == nullptr)
		return;
	if (link->previous == link->next) { // the last one
		keyed_array_remove(&u->links, &(struct use){ dip, DIP_USERS_END });
	} else {
		link_of(u, dip, link->previous)->next = link->next;
		link_of(u, dip, link->next)->previous = link->previous;
	}
	keyed_array_remove(&u->links, &(struct use){ dip, slot });
}
