#include "hostagent/dpdk/host_state.h"

static void publish_gateways(const struct neighbor_table *t, _Atomic uint64_t *macs)
{
	for (uint32_t i = 0; i < t->n; i++) {
		uint64_t mac = 0;
		if (neighbor_is_used(&t->entries[i]))
			memcpy(&mac, &t->entries[i].mac, MAC_BYTES);
		if (atomic_load_explicit(&macs[i], memory_order_relaxed) != mac) // a store would take the line from its readers
			atomic_store_explicit(&macs[i], mac, memory_order_relaxed);
	}
}

static void adopt_gateways(struct neighbor_table *t, _Atomic uint64_t *macs)
{
	for (uint32_t i = 0; i < t->n && !t->is_fixed; i++) {
		const uint64_t mac = atomic_load_explicit(&macs[i], memory_order_relaxed);
		t->entries[i].has_mac = mac != 0;
		memcpy(&t->entries[i].mac, &mac, MAC_BYTES);
	}
}

void host_state_share_gateways(struct loop *l)
{
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		struct neighbor_table *t = is_ip6 ? &l->agent.neighbors6 : &l->agent.neighbors;
		if (loop_serves_host(l))
			publish_gateways(t, l->shards->gateways[is_ip6]);
		else
			adopt_gateways(t, l->shards->gateways[is_ip6]);
	}
}

void host_state_sum_load(struct loop *l)
{
	l->agent.shard.others_inbound_packets = 0;
	for (uint32_t i = HOST_SHARD + 1; i < l->shards->n; i++)
		l->agent.shard.others_inbound_packets += counter_read(&l->shards->loops[i]->agent.counters.inbound_packets);
}
