// What the files of the pool share. Included by snat_pool*.c only.
#pragma once

#include "manager/core/snat/snat_pool.h"

// The place of a range in the scrambled order.
uint32_t snat_pool_position_of(const struct snat_pool *p, uint32_t range);
void snat_pool_set_shape(struct snat_pool *p, uint32_t range_size, uint64_t seed);

// Works out `unused` and the counts from the rest.
NODISCARD int snat_pool_recount(struct snat_pool *p);

// Takes whatever is unused of the span out of the unused ranges.
NODISCARD int snat_pool_take_unused(struct snat_pool *p, struct snat_span span);

// Make ranges that are in no list the holder's newest, or freed ones. `joins`: a run that ended at the same time may be extended.
NODISCARD int snat_pool_hold(struct snat_pool *p, struct snat_holder *holder, const struct snat_held *run);
NODISCARD int snat_pool_put_freed(struct snat_pool *p, struct snat_freed run, bool joins);

// Of a record of leases only the VIP and the ports.
struct lease snat_pool_ports_of(const struct snat_pool *p, struct snat_span span);
struct lease snat_pool_lease_of(const struct snat_pool *p, const struct snat_held *run);

static inline struct snat_span snat_pool_span_of(const struct snat_pool *p, const struct lease *run)
{
	return snat_span_of(run->first_port / p->range_size, ((uint32_t)run->first_port + run->n_ports) / p->range_size);
}
