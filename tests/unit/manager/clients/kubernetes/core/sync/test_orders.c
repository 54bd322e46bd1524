// Services go from one assignment of addresses to another, by edits in any order and at any pace. The pools are so
// small that the Services must often wait for each other. In the end each has what it requests, and meanwhile none is
// at an address that has nothing to do with its request.
#include "common/base/hash.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define POOL_SIZE 3
#define ADDRS (2 * POOL_SIZE)
#define SERVICES 8
#define RUNS 100
#define ROUNDS 4
#define NONE UINT32_MAX

static const char *const pools[] = { "public", "other" };

// How the Services at one address share it.
enum sharing { SHARING_OFF, SHARING_BY_OUR_KEY, SHARING_BY_METALLBS_KEY };

// A solution: the address of each Service, or NONE for one that should not exist.
static uint32_t goals[SERVICES];
static enum sharing sharings[ADDRS];
static bool is_edited[SERVICES]; // in this round
static uint32_t before[SERVICES];
static uint64_t randomness;
static char story[1 << 14];

static uint32_t below(uint32_t n)
{
	return hash_reduce(hash_mix64(++randomness), n);
}

static struct ip_addr addr_at(uint32_t idx)
{
	struct ip_addr addr = addr_of(idx < POOL_SIZE ? "198.18.0.1" : "198.19.0.1");
	addr.bytes[15] += idx % POOL_SIZE;
	return addr;
}

static uint32_t idx_of(const struct service *v)
{
	const struct ip_addr *addr = v->object.is_deleting ? NULL : status_addr(v, KUBE_IPV4);
	for (uint32_t idx = 0; addr != NULL && idx < ADDRS; idx++) {
		const struct ip_addr candidate = addr_at(idx);
		if (ip_addr_equal(addr, &candidate))
			return idx;
	}
	return NONE;
}

static uint32_t count_at(const uint32_t *places, uint32_t idx)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < SERVICES; i++)
		n += places[i] == idx;
	return n;
}

// ---- the users ----

// Some Services stay as they are, and the others get any address that is free or that its Services share.
static void choose_goals(bool shares)
{
	for (uint32_t i = 0; i < SERVICES; i++) {
		before[i] = idx_of(&api.services[i]);
		is_edited[i] = before[i] == NONE || below(3) > 0;
		goals[i] = is_edited[i] ? NONE : before[i];
	}
	for (uint32_t idx = 0; idx < ADDRS; idx++)
		sharings[idx] = shares ? below(3) : SHARING_OFF;
	for (uint32_t i = 0; i < SERVICES; i++)
		if (!is_edited[i]) {
			const struct kube_options *o = &api.services[i].object.options;
			sharings[goals[i]] = o->is_share_optional ? SHARING_BY_METALLBS_KEY : o->share[0] != '\0';
		}
	for (uint32_t n = 0; n < 4 * SERVICES; n++) {
		const uint32_t i = below(SERVICES);
		const uint32_t idx = below(ADDRS);
		if (goals[i] == NONE && (count_at(goals, idx) == 0 || sharings[idx] != SHARING_OFF))
			goals[i] = idx;
	}
}

// A request for a pool is no request to move within it. And once a Service has any address of the pool, a later
// request for that address cannot be met. So this needs a pool in which all requests for addresses are in already.
static bool may_request_pool(uint32_t i, const bool *is_done)
{
	const uint32_t pool = goals[i] / POOL_SIZE;
	if (sharings[goals[i]] != SHARING_OFF || api.services[i].object.options.share[0] != '\0' ||
	    (before[i] != NONE && before[i] / POOL_SIZE == pool))
		return false;
	for (uint32_t k = 0; k < SERVICES; k++)
		if (k != i && !is_done[k] && goals[k] != NONE && goals[k] / POOL_SIZE == pool)
			return false;
	return true;
}

static void edit(uint32_t i, const bool *is_done)
{
	struct service *v = api.services[i].exists ? &api.services[i] : api_draft(i);
	struct kube_options o = { 0 };
	v->object.is_deleting = goals[i] == NONE;
	if (goals[i] != NONE && may_request_pool(i, is_done)) {
		(void)text_copy(o.pool, sizeof o.pool, pools[goals[i] / POOL_SIZE]);
	} else if (goals[i] != NONE) {
		o.addresses[KUBE_IPV4] = addr_at(goals[i]);
		o.is_share_optional = sharings[goals[i]] == SHARING_BY_METALLBS_KEY;
		if (sharings[goals[i]] != SHARING_OFF)
			(void)text_format(o.share, sizeof o.share, "k%u", o.is_share_optional ? 0 : goals[i]);
	}
	v->object.options = o;
	const size_t n = strlen(story);
	(void)text_format(story + n, sizeof story - n, "s%u %d>%d %s %s%s; ", i, (int)before[i], (int)goals[i], o.pool,
	                  o.is_share_optional ? "?" : "", o.share);
	api_save(v);
}

// ---- what must hold ----

static bool fulfils(uint32_t i, uint32_t idx)
{
	if (goals[i] == NONE || idx == NONE || api.services[i].object.options.pool[0] == '\0')
		return idx == goals[i];
	return idx / POOL_SIZE == goals[i] / POOL_SIZE;
}

// A Service that joins others waits with them at their present address, unless it already has the one that they want.
static bool waits_with_partner(uint32_t i, uint32_t idx)
{
	for (uint32_t k = 0; before[i] != goals[i] && k < SERVICES; k++)
		if (goals[k] == goals[i] && before[k] == idx)
			return true;
	return false;
}

static void check_nobody_is_moved(const bool *is_done)
{
	for (uint32_t i = 0; i < SERVICES; i++) {
		const uint32_t idx = idx_of(&api.services[i]);
		const bool has_asked = is_edited[i] && is_done[i];
		ck_assert_msg(idx == before[i] || (has_asked && (idx == NONE || fulfils(i, idx) || waits_with_partner(i, idx))),
		              "s%u is at %d: %s", i, (int)idx, story);
		if (!has_asked && idx != NONE)
			assert_leads_to_pods(&api.services[i]);
	}
}

static void go_on(const bool *is_done)
{
	for (uint32_t n = below(3) * below(20); n > 0; n--) {
		if (below(2) == 0)
			world_deliver();
		world_take();
		const uint32_t what = below(100);
		if (what == 0)
			world_restart();
		else if (what < 4)
			world_run(below(40));
		else if (what < 50 && world.request != NULL)
			world_end_request(FATE_DONE);
		else if (what < 70 && world.check != NULL)
			world_end_check();
		else if (world.n_writes > 0)
			world_end_write(below(world.n_writes), FATE_DONE);
		check_nobody_is_moved(is_done);
	}
}

static void play_round(bool shares)
{
	bool is_done[SERVICES];
	choose_goals(shares);
	story[0] = '\0';
	for (uint32_t i = 0; i < SERVICES; i++)
		is_done[i] = !is_edited[i];
	for (uint32_t n = 0; n < 100 * SERVICES; n++) {
		const uint32_t i = n < 99 * SERVICES ? below(SERVICES) : n % SERVICES;
		if (is_done[i])
			continue;
		edit(i, is_done);
		is_done[i] = true;
		go_on(is_done);
	}
	world_run(RELIST_S);
	check_nobody_is_moved(is_done);
	for (uint32_t i = 0; i < SERVICES; i++) {
		const struct service *v = &api.services[i];
		ck_assert_msg(goals[i] == NONE ? !v->exists : fulfils(i, idx_of(v)) && v->object.condition.is_true,
		              "s%u is at %d (%s): %s", i, (int)idx_of(v), v->message, story);
		if (v->exists)
			assert_leads_to_pods(v);
	}
}

static void play(bool shares)
{
	randomness = (uint64_t)test_seed() << 32;
	for (int run = 0; run < RUNS; run++) {
		world_begin(POD_NODES);
		world.has_moves = true;
		managers_set_pool("public", "198.18.0.1-198.18.0.3", "prod");
		managers_set_pool("other", "198.19.0.1-198.19.0.3", "prod");
		for (int round = 0; round < ROUNDS; round++)
			play_round(shares);
		world_end();
	}
}

START_TEST(requests_that_can_all_be_met_are_met_in_any_order)
{
	play(false);
}
END_TEST

START_TEST(they_are_also_met_where_services_share_addresses)
{
	play(true);
}
END_TEST

SUITE_MAIN("kubernetes-sync-orders", requests_that_can_all_be_met_are_met_in_any_order,
           they_are_also_met_where_services_share_addresses)
