#include "common/model/lease.h"

#include "common/base/hash.h"
#include "common/base/memory.h"

int lease_list_append(struct lease_list *list, const struct lease *lease)
{
	struct lease *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	list->items = items;
	items[list->n++] = *lease;
	return 0;
}

void lease_list_fini(struct lease_list *list)
{
	memory_free(list->items);
	*list = (struct lease_list){ 0 };
}

struct lease lease_range_at(const struct lease *run, uint32_t i)
{
	struct lease range = *run;
	range.n_ports = (uint16_t)lease_range_size(run);
	range.first_port = (uint16_t)(run->first_port + i * range.n_ports);
	range.epoch += i;
	range.n_more = 0;
	return range;
}

struct lease lease_range_of_port(const struct lease *run, uint32_t port)
{
	return lease_range_at(run, (port - run->first_port) / lease_range_size(run));
}

bool lease_join(struct lease *run, const struct lease *other)
{
	const struct lease *low = run->first_port < other->first_port ? run : other;
	const struct lease *high = low == run ? other : run;
	if (low->first_port + low->n_ports != high->first_port || low->epoch + low->n_more + 1 != high->epoch ||
	    run->granted_ms != other->granted_ms || run->ended_ms != other->ended_ms ||
	    lease_range_size(run) != lease_range_size(other) || run->n_ports + other->n_ports > UINT16_MAX ||
	    !ip_addr_equal(&run->vip, &other->vip) || !ip_addr_equal(&run->dip, &other->dip))
		return false;
	run->first_port = low->first_port;
	run->epoch = low->epoch;
	run->n_ports = (uint16_t)(run->n_ports + other->n_ports);
	run->n_more = (uint16_t)(run->n_more + other->n_more + 1);
	return true;
}

int lease_list_append_ranges(struct lease_list *list, const struct lease *run)
{
	const uint32_t end = (uint32_t)run->first_port + run->n_ports;
	for (uint32_t port = run->first_port; port < end;) {
		const struct lease range = lease_range_of_port(run, port);
		if (lease_list_append(list, &range) != 0)
			return ERR_NO_MEMORY;
		port += range.n_ports;
	}
	return 0;
}

uint64_t lease_list_count_ranges(const struct lease_list *list)
{
	uint64_t n = list->n;
	for (uint32_t i = 0; i < list->n; i++)
		n += list->items[i].n_more;
	return n;
}

// The digests of adjacent ranges telescope: each is the difference between the hashes of its two ends.
uint64_t lease_digest(const struct lease *run)
{
	uint64_t seed = hash_bytes(run->vip.bytes, sizeof run->vip.bytes, run->granted_ms);
	seed = hash_bytes(run->dip.bytes, sizeof run->dip.bytes, seed);
	const uint64_t begin = (uint64_t)run->epoch << 32 | run->first_port;
	const uint64_t end = begin + ((run->n_more + 1ULL) << 32 | run->n_ports);
	return hash_mix64(seed ^ end) - hash_mix64(seed ^ begin);
}

int snat_op_list_append(struct snat_op_list *list, const struct snat_op *op)
{
	struct snat_op *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	list->items = items;
	items[list->n++] = *op;
	return 0;
}

void snat_op_list_fini(struct snat_op_list *list)
{
	memory_free(list->items);
	*list = (struct snat_op_list){ 0 };
}

int snat_demand_list_append(struct snat_demand_list *list, const struct snat_demand *demand)
{
	struct snat_demand *items = memory_grow(list->items, list->n, &list->capacity, sizeof *items);
	if (items == NULL)
		return ERR_NO_MEMORY;
	list->items = items;
	items[list->n++] = *demand;
	return 0;
}

void snat_demand_list_fini(struct snat_demand_list *list)
{
	memory_free(list->items);
	*list = (struct snat_demand_list){ 0 };
}

void snat_image_fini(struct snat_image *image)
{
	lease_list_fini(&image->held);
	lease_list_fini(&image->freed);
	lease_list_fini(&image->log);
	snat_demand_list_fini(&image->demands);
	*image = (struct snat_image){ 0 };
}
