// What a worker does between bursts.
#include <unistd.h>

#include "common/io/os/clock.h"
#include "hostagent/dpdk/loop_parts.h"
#include "hostagent/dpdk/loop_send.h"
#include "hostagent/dpdk/exchange.h"
#include "hostagent/dpdk/host_state.h"

#define MACS_US 1000000 // between queries for a VM's MAC
#define ORDERS_BURST 64
#define ORDERS_PER_ITERATION 1024 // orders carried out in one loop iteration: some 100 us

// ---- Orders and reports ----

uint32_t loop_take_orders(struct loop *l)
{
	struct snat_order orders[ORDERS_BURST];
	uint32_t n_all = 0;
	uint32_t n;
	do {
		n = snat_rings_take_orders(&l->rings, orders, ORDERS_BURST);
		for (uint32_t i = 0; i < n; i++) {
			agent_snat_order(&l->agent, &orders[i]);
			if (l->agent.pin_reports.n == PINS_MAX)
				loop_send_pins(l);
		}
		n_all += n;
	} while (n == ORDERS_BURST && n_all < ORDERS_PER_ITERATION);
	return n_all;
}

void loop_send_reports(struct loop *l)
{
	struct snat_report report;
	bool is_any = false;
	while (snat_rings_has_room(&l->rings) && agent_snat_next_report(&l->agent, &report)) {
		snat_rings_put_report(&l->rings, &report);
		is_any = true;
	}
	if (is_any)
		snat_rings_wake(&l->rings);
}

// ---- Pins ----

static_assert(PINS_MAX * sizeof(struct pin) <= 1500, "a buffer holds the pins of a turn");

static void pass_pins(struct loop *l)
{
	struct pin_reports *pins = &l->agent.pin_reports;
	(void)!loop_write_shard(l, HOST_SHARD, HANDOFF_PINS, (const uint8_t *)pins->items, pins->n * sizeof *pins->items);
	pins->n = 0;
	exchange_flush(l);
}

void loop_send_pins(struct loop *l)
{
	if (__builtin_expect(l->agent.pin_reports.n == 0, 1))
		return;
	if (!loop_serves_host(l)) {
		pass_pins(l);
		return;
	}
	uint32_t n = agent_pins_begin(&l->agent, clock_us(CLOCK_REALTIME));
	for (uint32_t i = 0; i < n; i++) {
		uint8_t frame[PIN_REPORTS_FRAME_BYTES];
		const uint32_t n_bytes = agent_pins_write(&l->agent, i, frame);
		if (n_bytes > 0)
			(void)!loop_write_uplink(l, frame, n_bytes); // else it is reported with a later packet of the flow
	}
	loop_send_uplink(l);
}

// ---- What time brings ----

// Sends up to a burst of queries for the MAC addresses of one family's next hops. The rest wait for the next call.
static void ask_neighbors(struct loop *l, struct neighbor_table *neighbors, struct mono_time now)
{
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	uint32_t n;
	while (l->to_uplink.n < AGENT_BURST && (n = neighbor_table_step(neighbors, now, frame)) > 0)
		if (!loop_write_uplink(l, frame, n))
			break; // the next probe is due in a second
	loop_send_uplink(l);
}

// To VMs, that the gateway is still there.
static void advertise(struct loop *l)
{
	uint8_t frame[AGENT_ADVERTISEMENT_BYTES_MAX];
	uint16_t port;
	uint32_t n;
	for (uint32_t i = 0; i < AGENT_BURST && (n = agent_next_advertisement(&l->agent, frame, &port)) > 0; i++)
		if (!loop_write_vm(l, port, frame, n))
			break; // it holds for many times as long
	loop_send_all(l);
}

static bool write_own(struct loop *l, const struct agent_packet *p)
{
	if (p->verdict == AGENT_HAND_OVER)
		return loop_write_shard(l, p->port, PARCEL_HANDED_OVER, p->frame, p->len);
	return p->verdict == AGENT_TO_VM ? loop_write_vm(l, p->port, p->frame, p->len)
	                                 : loop_write_uplink(l, p->frame, p->len);
}

void loop_relay(struct loop *l, const struct agent_packet *p)
{
	uint8_t room[VRRP_ROOM_BYTES];
	struct agent_packet copy;
	for (uint32_t cursor = 0; agent_next_copy(&l->agent, p, &cursor, room, &copy);)
		if (!write_own(l, &copy))
			counter_add(&l->agent.counters.drops[DROP_NO_BUFFER], 1);
}

void loop_send_resets(struct loop *l)
{
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	struct agent_packet p;
	for (uint32_t i = 0; i < IDLE_WORDS_MAX && agent_next_idle_frame(&l->agent, frame, &p); i++) {
		if (!write_own(l, &p))
			break; // the flow is forgotten all the same
	}
	loop_send_all(l);
}

// Asks each VM whether it has the addresses that it shares (hostagent/core/claims.h).
static void probe_sharers(struct loop *l)
{
	const struct share_list *shares = &l->agent.config->shares.addresses;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	l->has_sharers = shares->n > 0;
	for (uint32_t i = 0; i < shares->n; i++) {
		const struct share_key *key = &shares->items[i].key;
		if (l->agent.port_is_open[key->port] && agent_owns_port(&l->agent, key->port))
			(void)!loop_write_vm(l, key->port, frame,
			                     vm_macs_write_probe(l->agent.config, key->port, &key->addr, frame));
	}
}

// Asks the VMs that vm_macs.h wants asked, for each of their DIPs.
static void ask_macs(struct loop *l, struct mono_time now)
{
	const struct agent_config *config = l->agent.config;
	struct vm_macs *macs = &l->agent.vm_macs;
	if (config == nullptr || mono_elapsed_us(l->macs_asked, now) < MACS_US)
		return;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	uint32_t n_asked[AGENT_PORTS_MAX] = {};
	l->macs_asked = now;
	for (uint32_t i = 0; i < config->n_dips; i++) {
		const struct agent_dip *dip = &config->dips[i];
		if (dip->port == AGENT_NO_PORT || dip->port == config->machine_port || !l->agent.port_is_open[dip->port] ||
		    !agent_owns_port(&l->agent, dip->port))
			continue;
		const uint32_t n = vm_macs_write_query(macs, config, dip, &config->ports[dip->port].mac, frame);
		n_asked[dip->port] += n > 0 && loop_write_vm(l, dip->port, frame, n);
	}
	probe_sharers(l);
	loop_send_all(l);
	for (uint16_t i = 0; i < l->view_now->n_open; i++) {
		const uint16_t port = l->view_now->open[i];
		const uint64_t *n_cached = l->agent.n_cached[port];
		vm_macs_end_round(macs, port, n_asked[port], l->vms[port].rx_packets + n_cached[FLOW_REPLY],
		                  l->vms[port].tx_packets + n_cached[FLOW_INBOUND]);
	}
}

// The control thread learns them.
static void report_macs(struct loop *l)
{
	const uint64_t one = 1;
	if (l->n_macs_told == l->agent.vm_macs.n_notes)
		return;
	l->n_macs_told = l->agent.vm_macs.n_notes;
	(void)!write(l->vm_events_fd, &one, sizeof one);
}

static void poll_host(struct loop *l, struct mono_time now)
{
	ask_neighbors(l, &l->agent.neighbors, now);
	ask_neighbors(l, &l->agent.neighbors6, now);
	gateway_set_evaluate(&l->gateway_set, &l->gateways, now);
	if (l->shards != nullptr)
		host_state_sum_load(l);
}

void loop_tend(struct loop *l, struct mono_time now)
{
	uint64_t elapsed_us = mono_elapsed_us(l->tended, now);
	if (elapsed_us < LOOP_POLL_US)
		return;
	l->tended = now;
	if (loop_serves_host(l))
		poll_host(l, now);
	advertise(l);
	agent_expire_flows(&l->agent, now, elapsed_us);
	agent_expire_fragments(&l->agent, now);
	loop_submit_fragments(l);
	agent_snat_tend(&l->agent, now, elapsed_us);
	loop_submit_expired(l, now);
	ask_macs(l, now);
	report_macs(l);
	atomic_store_explicit(&l->n_flows, l->agent.flows.n_flows, memory_order_relaxed);
}
