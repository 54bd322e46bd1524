#include "manager/core/state/endpoint_states.h"

#include "manager/core/index/owned_array.h"

void endpoint_states_fini(struct endpoint_states *s)
{
	owned_array_fini(&s->entries);
}

static int compare(const void *key, const void *item)
{
	const struct endpoint_state_entry *a = key;
	const struct endpoint_state_entry *b = *(const struct endpoint_state_entry *const *)item;
	int order = ip_addr_compare(&a->vip, &b->vip);
	if (order != 0)
		return order;
	return a->protocol != b->protocol ? (int)a->protocol - (int)b->protocol : (int)a->port - (int)b->port;
}

enum endpoint_state endpoint_states_lookup(const struct endpoint_states *s, const struct ip_addr *vip, uint8_t protocol,
                                           uint16_t port)
{
	const struct endpoint_state_entry key = { .vip = *vip, .port = port, .protocol = protocol };
	const struct endpoint_state_entry *e = paged_array_lookup(&s->entries, &key, compare);
	return e != NULL ? (enum endpoint_state)e->state : ENDPOINT_SERVED;
}

int endpoint_states_set(struct endpoint_states *s, const struct ip_addr *vip, uint8_t protocol, uint16_t port,
                        enum endpoint_state state)
{
	const struct endpoint_state_entry e = { .vip = *vip, .port = port, .protocol = protocol, .state = (uint8_t)state };
	if (state != ENDPOINT_SERVED)
		return owned_array_put(&s->entries, &e, sizeof e, compare);
	owned_array_remove(&s->entries, &e, compare);
	return 0;
}

void endpoint_states_drop_vip(struct endpoint_states *s, const struct ip_addr *vip)
{
	while (owned_array_remove(&s->entries, vip, ip_addr_compare_pointed))
		continue;
}
