#include "mux/core/path/kernel_gate.h"

#include "mux/core/overload/packet_budget.h"

#define SHARES_LAST_US 1000000 // without a worker. After that, the filters only keep to max_pps

static_assert(sizeof(struct vip_dues) == DUES_PER_VIP * sizeof(uint64_t) &&
                  offsetof(struct vip_dues, syn) == CACHE_OVER_SYN * sizeof(uint64_t) &&
                  offsetof(struct vip_dues, packet) == CACHE_OVER_PPS * sizeof(uint64_t) &&
                  offsetof(struct vip_dues, bits) == CACHE_OVER_BPS * sizeof(uint64_t),
              "the worker and the filters share the dues");
static_assert(LIMIT_BURST_MS <= UINT16_MAX && LIMIT_VIP_WEIGHT <= UINT16_MAX, "they fit into struct cache_limits");
static_assert(ANSWER_SHARES == TOKEN_SHARES, "the worker and the filters give a VIP the same share");

static struct answer_budget make_answer_budget(uint64_t per_s, uint64_t burst)
{
	const uint64_t second_ns = 1000000000;
	const uint64_t own_per_s = per_s / TOKEN_OWN_PART;
	return (struct answer_budget){ .own_price = second_ns / own_per_s,
		                           .rest_price = second_ns / (per_s - own_per_s),
		                           .burst = second_ns * burst / per_s };
}

void kernel_gate_init(struct kernel_gate *k, struct gate *gate, const struct cache_memory *memory,
                      struct gate_clock clock)
{
	struct cache_budgets *b = memory->budgets;
	*k = (struct kernel_gate){ .gate = gate, .budgets = b, .cpus = memory->cpus, .n_cpus = memory->n_cpus };
	gate->dues = (struct vip_dues *)b->dues;
	gate->syns = &b->syns;
	gate->clock = clock;
	gate->clock_offset_ns = memory->control->monotonic_offset_ns;
	b->echo_replies = make_answer_budget(MUX_ECHO_RATE_PER_S, MUX_ECHO_RATE_PER_S);
	b->refusals = make_answer_budget(MUX_REFUSAL_RATE_PER_S, MUX_REFUSALS_SAVED);
	b->batch_shift = BUDGET_BATCHES_SHIFT;
	for (uint32_t n = 1; n < memory->n_cpus; n *= 2)
		b->batch_shift++;
	kernel_gate_set_max_pps(k, gate->overload.max_pps);
}

void kernel_gate_set_max_pps(struct kernel_gate *k, uint64_t max_pps)
{
	struct cache_budgets *b = k->budgets;
	const uint64_t price = max_pps != 0 ? allowance_price(max_pps) : 0;
	k->gate->overload.max_pps = max_pps;
	k->is_metering &= max_pps != 0;
	b->max_pps_burst = (packet_budget_most(&(struct packet_budget){ .per_s = max_pps }) / 1000000 - 1) * price;
	__atomic_store_n(&b->max_pps_price, price, __ATOMIC_RELEASE);
}

bool kernel_gate_put_limits(const struct kernel_gate *k, const struct mux_tables *t, uint32_t slot, bool is_service,
                            struct cache_dry_run *dry_run)
{
	const struct policy_limits *l = gate_find_limits(t, slot);
	struct cache_limits copy = { .slot = (uint16_t)slot,
		                         .weight = (uint16_t)t->vip_policies->vips[slot].weight,
		                         .is_service = is_service };
	if (l == nullptr && k->budgets->max_pps_price == 0)
		return true;
	if (l != nullptr) {
		copy.syn = l->syn;
		copy.packet = l->packet;
		copy.bits = l->bits;
		copy.burst_ms = (uint16_t)(l->burst / allowance_time(1000));
	}
	dry_run->entry.limits = cache_arena_put_limits(dry_run->arena, &copy);
	return dry_run->entry.limits != 0;
}

// ---- Counts ----

// The tables may have lost the slot since the filters counted.
static void add_demand(struct gate *g, const struct mux_tables *t, uint32_t slot, uint32_t n_packets)
{
	struct vip_meter *m = &g->meters[slot];
	if (n_packets == 0 || t == nullptr || slot >= t->vip_policies->n_slots || t->vip_policies->vips[slot].weight == 0)
		return;
	if (m->window != g->window)
		gate_enter_window(g, m, slot, t->vip_policies->vips[slot].weight);
	m->n += n_packets;
}

void kernel_gate_count(struct kernel_gate *k, struct mux_worker *w, const struct cache_traffic *traffic,
                       uint32_t n_admitted)
{
	static const uint32_t none[CACHE_LIMIT_COUNTS];
	const uint32_t slot = traffic->cookie.flow;
	const uint32_t *n = traffic->of_limits;
	if (k->is_metering) {
		k->gate->seen.n_offered += traffic->n_offered;
		add_demand(k->gate, w->tables, slot, n_admitted + n[CACHE_OVER_SHARE]);
	}
	if (memcmp(n, none, sizeof none) == 0)
		return;
	w->counters.drops[DROP_OVER_VIP_SYN] += n[CACHE_OVER_SYN];
	w->counters.drops[DROP_OVER_VIP_PPS] += n[CACHE_OVER_PPS];
	w->counters.drops[DROP_OVER_VIP_BPS] += n[CACHE_OVER_BPS];
	w->counters.drops[DROP_OVER_FAIR_SHARE] += n[CACHE_OVER_SHARE];
	w->vips->refused[slot].over_limits += (uint64_t)n[CACHE_OVER_SYN] + n[CACHE_OVER_PPS] + n[CACHE_OVER_BPS];
	w->vips->refused[slot].over_share += n[CACHE_OVER_SHARE];
	struct vip_limit_signs *signs = &w->vips->limit_signs[slot];
	signs->mid_stream += n[CACHE_MID_STREAM];
	signs->syns += n[CACHE_SYNS];
	signs->syns_retried += n[CACHE_SYNS_RETRIED];
	signs->syns_in_a_row += n[CACHE_SYNS_IN_A_ROW];
}

// ---- max_pps ----

uint32_t kernel_gate_admit(struct kernel_gate *k, uint32_t n)
{
	struct cache_budgets *b = k->budgets;
	_Atomic uint64_t *due = (_Atomic uint64_t *)&b->dues[DUE_OF_MAX_PPS];
	if (b->max_pps_price == 0)
		return n;
	const uint64_t now = gate_read_clock(k->gate);
	uint32_t n_admitted = 0;
	while (n_admitted < n && allowance_take_shared(due, b->max_pps_price, now, b->max_pps_burst))
		n_admitted++;
	return n_admitted;
}

static struct vip_traffic read_over_max_pps(struct kernel_gate *k)
{
	const struct vip_traffic before = k->over_max_pps;
	struct vip_traffic sum = {};
	for (const volatile struct cache_cpu *cpu = k->cpus; cpu < k->cpus + k->n_cpus; cpu++) {
		sum.packets += cpu->over_max_pps;
		sum.bytes += cpu->over_max_pps_bytes;
	}
	k->over_max_pps = sum;
	return (struct vip_traffic){ sum.packets - before.packets, sum.bytes - before.bytes };
}

// The filters count these drops for no VIP. All packets have had the same chance, so each demand grows in proportion.
static void spread_demand(struct gate *g, uint64_t n_dropped)
{
	uint64_t n_metered = 0;
	for (uint32_t i = 0; i < g->n_active; i++)
		n_metered += g->meters[g->active[i]].n;
	for (uint32_t i = 0; n_metered != 0 && i < g->n_active; i++) {
		struct vip_meter *m = &g->meters[g->active[i]];
		m->n += (uint32_t)(m->n * n_dropped / n_metered);
	}
}

static void publish_shares(const struct kernel_gate *k)
{
	uint64_t until = 0;
	if (k->gate->level != FAIR_SHARE_UNLIMITED) {
		until = gate_read_clock(k->gate) + allowance_time(SHARES_LAST_US);
		__atomic_store_n(&k->budgets->level, k->gate->level, __ATOMIC_RELAXED);
	}
	__atomic_store_n(&k->budgets->shares_until, until, __ATOMIC_RELEASE);
}

// Without max_pps, an overload is only the worker's, and dropping the kernel's packets would not relieve it.
struct vip_traffic kernel_gate_end_window(struct kernel_gate *k, struct flow_cache *flows, struct mono_time now)
{
	struct gate *g = k->gate;
	if (k->budgets->max_pps_price == 0) {
		gate_end_window(g, now);
		return (struct vip_traffic){};
	}
	const struct vip_traffic over = read_over_max_pps(k);
	if (k->is_metering)
		flow_cache_count(flows);
	spread_demand(g, over.packets);
	g->seen.n_offered += over.packets;
	g->seen.n_over += over.packets;
	gate_end_window(g, now);
	const bool is_strained = g->overload.state != OVERLOAD_NONE;
	if (is_strained && !k->is_metering)
		flow_cache_count(flows); // these packets are older than the new window
	k->is_metering = is_strained;
	publish_shares(k);
	return over;
}
