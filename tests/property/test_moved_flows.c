// Random changes, flows and reports against a naive model, which knows each flow's backend. Reports are late, lost,
// repeated and out of order, and the node that folds the history skips versions.
#include <stdcountof.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "common/packet/headers.h"
#include "manager/core/state/generations.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

constexpr uint32_t N_DIPS = 5; // the first one always serves
constexpr uint32_t N_FLOWS = 300;
constexpr uint32_t N_ON_WAY = 16;
constexpr uint64_t DRAIN_MS = 20'000;
constexpr uint64_t NEVER = UINT64_MAX;

struct flow {
	bool is_open;
	uint32_t dip;
	uint64_t hash;
	uint64_t client_hash;
};

struct backend {
	uint32_t weight; // 0: the endpoint does not list it
	uint64_t served_ms; // when it last got new flows
	uint64_t ended_ms; // when it was drained or removed
	uint64_t kept_until_ms; // its flows must be found until then
	struct bucket_set plan; // of its agent's scan, without items
};

struct sent_report {
	struct owner_report report;
	uint32_t items[N_FLOWS];
};

static struct {
	unsigned seed;
	uint64_t now_ms;
	struct cluster_state state;
	bool is_by_client;
	bool balances_load;
	struct backend backends[N_DIPS];
	struct flow flows[N_FLOWS];
	struct sent_report on_way[N_ON_WAY];
	struct owner_history folded; // by a node, which folds again only if the fingerprint has changed
	uint64_t fingerprint;
	uint32_t n_entries; // reports in the log
	uint32_t n_outlasted; // checks of moved flows that only a placed owner covers
} w;

static uint32_t pick(uint32_t n)
{
	return (uint32_t)rand_r(&w.seed) % n;
}

static struct ip_addr dip_of(uint32_t i)
{
	return ip_addr_from_v4(be32_from(0x0a01010a + i));
}

static const struct vip_config *config(void)
{
	return store_vip(&w.state.store, 0);
}

static const struct vip_history *history(void)
{
	return store_lookup_history(&w.state.store, &config()->vip);
}

static const struct endpoint_history *endpoint_history(void)
{
	return vip_history_lookup(history(), IP_PROTO_TCP, 80);
}

// Returns the present generation. An endpoint without a history has its configuration.
static struct generation find_present(void)
{
	static struct maglev_member members[N_DIPS];
	if (endpoint_history() != nullptr)
		return *endpoint_history_present(endpoint_history());
	const struct endpoint *e = config()->endpoints;
	for (uint32_t i = 0; i < e->n_dips; i++)
		members[i] = (struct maglev_member){ e->dips[i].dip, e->dips[i].weight };
	return (struct generation){ .n_members = e->n_dips, .members = members };
}

// Returns the present owner of the flow's bucket, or its candidate, straight from a Maglev table.
static uint32_t find_owner(const struct flow *f, bool wants_candidate)
{
	static uint16_t slots[1009];
	static struct maglev_member members[N_DIPS];
	static struct generation built = { .members = members };
	const struct generation g = find_present();
	if (!generation_equal(&g, &built)) {
		ck_assert_uint_eq(maglev_table_size(g.n_members), countof(slots));
		ck_assert_int_eq(maglev_build(g.members, g.n_members, slots, countof(slots)), 0);
		built = g;
		built.members = memcpy(members, g.members, g.n_members * sizeof *members);
	}
	const uint32_t slot = hash_reduce(g.is_by_client ? f->client_hash : f->hash, countof(slots));
	const bool is_candidate = wants_candidate && g.has_candidates;
	const uint16_t member = is_candidate ? maglev_candidate(slots, countof(slots), g.n_members, slot) : slots[slot];
	return g.members[member].dip.bytes[15] - dip_of(0).bytes[15];
}

static bool has_moved(const struct flow *f)
{
	return f->dip != find_owner(f, false) && f->dip != find_owner(f, true);
}

// ---- Commands ----

// A backend that had already left the generations when it was removed has drain_s from that earlier time.
static void follow_backend(uint32_t i, bool has_served)
{
	struct backend *b = &w.backends[i];
	const struct ip_addr dip = dip_of(i);
	b->served_ms = has_served ? w.now_ms : b->served_ms;
	if (b->weight > 0 && store_lookup_drain(&w.state.store, &dip, &config()->vip) == nullptr)
		b->ended_ms = b->kept_until_ms = NEVER;
	else if (b->ended_ms == NEVER)
		b->kept_until_ms = (b->ended_ms = w.now_ms) + DRAIN_MS;
	if (b->weight == 0 && b->served_ms + DRAIN_MS < b->kept_until_ms)
		b->kept_until_ms = b->served_ms + DRAIN_MS;
	for (struct flow *f = w.flows; f < w.flows + N_FLOWS; f++)
		f->is_open &= f->dip != i || w.now_ms < b->kept_until_ms;
}

// The command may be refused, as the drain of a removed backend is.
static void apply(struct state_command command)
{
	bool has_served[N_DIPS] = {};
	struct apply_result result;
	for (uint32_t i = 0; w.state.store.vips.n > 0 && i < N_DIPS; i++) {
		const struct generation present = find_present();
		const struct ip_addr dip = dip_of(i);
		has_served[i] = generation_has_dip(&present, &dip);
	}
	if (cluster_state_apply(&w.state, &command, &result, &(struct error){}) == 0)
		apply_result_fini(&result);
	state_command_fini(&command);
	for (uint32_t i = 0; i < N_DIPS; i++)
		follow_backend(i, has_served[i]);
}

static void put_vip(void)
{
	char text[256];
	text_format(text, sizeof text, "vip 203.0.113.10 shop drain_s=%u web tcp 80 affinity=%d probe=0",
	            (unsigned)(DRAIN_MS / 1000), w.is_by_client);
	for (uint32_t i = 0; i < N_DIPS; i++)
		if (w.backends[i].weight > 0)
			text_format(text + strlen(text), sizeof text - strlen(text), " 10.1.1.%u:80*%u", 10 + i,
			            w.backends[i].weight);
	struct state_command command = command_of(w.now_ms, text);
	if (w.balances_load && !w.is_by_client)
		command.changes.items[0].vip->endpoints->balance = BALANCE_LOAD;
	apply(command);
}

static void put_mark(const char *kind, uint32_t i, const char *rest)
{
	char text[128];
	text_format(text, sizeof text, "%s%s 10.1.1.%u%s", pick(3) > 0 ? "-" : "", kind, 10 + i, rest);
	apply(command_of(w.now_ms, text));
}

static void change_something(void)
{
	const uint32_t i = 1 + pick(N_DIPS - 1);
	const uint32_t kind = pick(20);
	if (kind < 5) {
		put_mark("drain", i, "");
	} else if (kind < 14) {
		put_mark("unhealthy", i, " 203.0.113.10 tcp 80");
	} else {
		w.is_by_client ^= kind == 14 && pick(2) == 0;
		w.balances_load ^= kind == 15 && pick(2) == 0;
		w.backends[i].weight = pick(4);
		put_vip();
	}
}

static void pass_time(uint64_t ms)
{
	w.now_ms += ms;
	for (uint32_t i = 0; i < N_DIPS; i++)
		follow_backend(i, false);
	if (cluster_state_next_expire_ms(&w.state) <= w.now_ms)
		apply((struct state_command){ .time_ms = w.now_ms });
}

// ---- Agents ----

static void plan_scan(uint32_t i)
{
	const struct generation g = find_present();
	w.backends[i].plan =
		(struct bucket_set){ .as_of_ms = g.since_ms, .n_buckets = 1009u << pick(3), .is_by_client = g.is_by_client };
}

// The scan may read the flows by a later configuration than that of its plan.
static void scan_flows(uint32_t i, struct sent_report *sent)
{
	struct bucket_set set = TAKE(w.backends[i].plan);
	bool has_flows[1009 << 2] = {};
	if (set.n_buckets == 0 || set.is_by_client != find_present().is_by_client)
		return;
	for (const struct flow *f = w.flows; f < w.flows + N_FLOWS; f++)
		if (f->is_open && f->dip == i && has_moved(f))
			has_flows[hash_reduce(set.is_by_client ? f->client_hash : f->hash, set.n_buckets)] = true;
	set.items = sent->items;
	for (uint32_t bucket = 0; bucket < set.n_buckets; bucket++)
		if (has_flows[bucket])
			set.items[set.n++] = bucket;
	sent->report = (struct owner_report){
		.vip = config()->vip, .dip = dip_of(i), .port = 80, .protocol = IP_PROTO_TCP, .buckets = set
	};
}

// A report that was useful to a leader may reach the log at any later time, so the state machine gets all of them.
static void deliver(const struct owner_report *r)
{
	struct state_command command = { .time_ms = w.now_ms };
	if (r->port == 0 || endpoint_history() == nullptr)
		return;
	w.n_entries += owner_report_is_useful(endpoint_history(), vip_history_size(history()), r);
	ck_assert_int_eq(owner_report_list_append(&command.owner_reports, r), 0);
	apply(command);
}

static void report_at_once(void)
{
	for (uint32_t i = 0; i < N_DIPS; i++) {
		plan_scan(i);
		w.backends[i].plan.n_buckets = 1009;
		scan_flows(i, &w.on_way[0]);
		deliver(&w.on_way[0].report);
	}
}

// ---- Checks ----

static bool is_asked(const struct flow *f)
{
	const struct owner_history *o = &w.folded;
	const struct ip_addr dip = dip_of(f->dip);
	const struct ip_addr *known = bsearch(&dip, o->dips, o->n_dips, sizeof dip, ip_addr_compare_items);
	uint16_t owners[OWNERS_MAX];
	const bool has_more = owner_history_gather(o, f->hash, f->client_hash, owners);
	for (uint32_t i = 0; known != nullptr && i < OWNERS_MAX; i++)
		if (owners[i] == known - o->dips)
			return true;
	return known != nullptr && has_more && o->is_unlisted[known - o->dips];
}

static void fold(const struct endpoint_history *h)
{
	const uint64_t fingerprint = endpoint_history_fingerprint(history(), h);
	if (fingerprint == w.fingerprint)
		return;
	SCOPED(owner_history_fini) struct owner_history before = w.folded;
	const struct fold_options options = { .depth = pick(3), .keeps_tables = true, .before = &before };
	ck_assert_int_eq(owner_history_fold(history(), h, &options, &w.folded), 0);
	w.fingerprint = fingerprint;
}

static void check_history(uint32_t step)
{
	const struct endpoint_history *h = endpoint_history();
	if (h != nullptr)
		fold(h);
	for (const struct flow *f = w.flows; f < w.flows + N_FLOWS; f++) {
		if (!f->is_open || !has_moved(f))
			continue;
		ck_assert_msg(h != nullptr && is_asked(f), "step %u: a flow of backend %u is lost", step, f->dip);
		w.n_outlasted += h->n_generations == 1 && !w.folded.all_have_more;
	}
	for (uint32_t i = 0; h != nullptr && i < N_DIPS; i++) {
		const struct ip_addr dip = dip_of(i);
		const uint64_t ended_ms = w.backends[i].ended_ms;
		if (ended_ms != NEVER && w.now_ms > ended_ms + DRAIN_MS + 1100) // times are rounded up to seconds
			ck_assert_msg(!vip_history_has_dip(history(), &dip), "step %u: backend %u outlasts drain_s", step, i);
	}
}

// ---- Runs ----

static void begin(unsigned seed)
{
	char text[128];
	w = (typeof(w)){ .seed = seed, .now_ms = TEST_TIME_MS };
	ck_assert_int_eq(cluster_state_init(&w.state), 0);
	text_format(text, sizeof text, "cluster 7 ; schema %u ; host h 10.0.0.21", SCHEMA_KNOWN);
	must_apply(&w.state, text);
	for (uint32_t i = 0; i < N_DIPS; i++) {
		text_format(text, sizeof text, "dip 10.1.1.%u h vm%u if%u 02:00:00:00:00:1%u", 10 + i, i, i, i);
		must_apply(&w.state, text);
		w.backends[i].weight = 1;
	}
	put_vip();
}

static void renew_flow(struct flow *f)
{
	*f = (struct flow){ true, 0, hash_mix64(pick(UINT32_MAX)), hash_mix64(pick(UINT32_MAX)) };
	f->dip = find_owner(f, pick(2) == 0);
}

static void take_step(bool may_report)
{
	const uint32_t kind = pick(20);
	for (uint32_t i = 0; i < 2; i++)
		renew_flow(&w.flows[pick(1 + pick(N_FLOWS))]); // the last ones live long
	if (kind < 3)
		change_something();
	else if (kind < 6)
		pass_time(pick(20) == 0 ? pick(2 * DRAIN_MS) : pick(1000));
	else if (kind < 10)
		plan_scan(pick(N_DIPS));
	else if (kind < 14)
		scan_flows(pick(N_DIPS), &w.on_way[pick(N_ON_WAY)]);
	else if (kind < 19 && may_report)
		deliver(&w.on_way[pick(N_ON_WAY)].report);
	else if (may_report && pick(3) == 0)
		report_at_once();
}

// Each backend needs one report for the generations, and one for each halving of its buckets.
static void end_flows(void)
{
	w.n_entries = 0;
	for (uint32_t i = 0; i < N_FLOWS; i++) {
		w.flows[i].is_open = false;
		if ((N_FLOWS - 1 - i) % 3 == 0)
			report_at_once();
	}
	const struct endpoint_history *h = endpoint_history();
	ck_assert(h == nullptr || (h->n_generations == 1 && h->n_merged == 0));
	ck_assert_uint_le(w.n_entries, N_DIPS * 10);
}

START_TEST(every_flow_is_found_and_the_history_ends_with_the_last_one)
{
	const unsigned seed = test_seed();
	uint32_t n_outlasted = 0;
	for (unsigned round = 0; round < 8; round++) {
		begin(seed * 8 + round);
		for (uint32_t step = 0; step < 3000; step++) {
			take_step(step % 1000 < 800);
			if (pick(500) == 0)
				replace_by_snapshot(&w.state);
			if (pick(8) == 0)
				check_history(step);
		}
		end_flows();
		n_outlasted += w.n_outlasted;
		owner_history_fini(&w.folded);
		cluster_state_fini(&w.state);
	}
	ck_assert_uint_gt(n_outlasted, 1000);
}
END_TEST

SUITE_MAIN("property-moved-flows", every_flow_is_found_and_the_history_ends_with_the_last_one)
