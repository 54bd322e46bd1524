// What 5,000 Services on 500 nodes cost, in counts. Under callgrind, tests/bench/check-pod-change also gets the instructions of a pod's change.
#include <valgrind/callgrind.h>

#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

// Every other Service has the policy Cluster.
static void begin(uint32_t n_services, uint32_t n_nodes)
{
	world_begin(n_nodes);
	for (uint32_t i = 0; i < n_services; i++) {
		struct service *v = api_draft(i);
		v->object.is_local = i % 2 == 0;
		v->first_node = i % (n_nodes - POD_NODES);
		memset(v->pods, 1, POD_NODES - 1);
		api_save(v);
	}
	world_run(0);
	ck_assert_uint_eq(kube_sync_stats(world.sync).n_ready, n_services);
}

static uint64_t count_plans(void)
{
	return kube_sync_stats(world.sync).reconciles;
}

static void check_start_and_restart(void)
{
	ck_assert(world.counts.changes == API_SERVICES && world.counts.writes == API_SERVICES);
	ck_assert_uint_le(world.counts.commands + world.counts.lookups, 150);

	world_restart();
	world_run(RELIST_S);
	api_set_node(7, true); // a heartbeat
	world_run(0);
	ck_assert_uint_eq(world.counts.commands + world.counts.lookups + world.counts.writes, 0);
	ck_assert_uint_eq(count_plans(), API_SERVICES);
}

static void check_loss_of_node(void)
{
	const struct ip_addr dip = api_node_addr(7, KUBE_IPV4);
	uint32_t n_concerned = 0;
	for (uint32_t i = 0; i < API_SERVICES; i++)
		n_concerned += vip_config_has_dip(store_vip(managers_store(), i), &dip);
	world.counts.changes = 0;
	api_set_node(7, false);
	world_run(0);
	ck_assert_uint_eq(world.counts.changes, n_concerned);
}

// Only the controller's instructions count.
static void change_pod(struct service *v)
{
	v->pods[POD_NODES - 1] = 1;
	api_save_pods(v);
	CALLGRIND_TOGGLE_COLLECT;
	world_deliver();
	world_take();
	CALLGRIND_TOGGLE_COLLECT;
	ck_assert(world.request->changes.n == 1 && managers_command(world.request) == NULL);
	world.request = NULL;
	CALLGRIND_TOGGLE_COLLECT;
	kube_sync_on_answer(world.sync, NULL, managers_store()->version, NULL, world.now);
	ck_assert(!world_take() && kube_sync_is_in_sync(world.sync));
	CALLGRIND_TOGGLE_COLLECT;
	assert_leads_to_pods(v);
}

static uint64_t count_plans_of_pods(uint32_t n_services)
{
	enum { CHANGES = 25 };
	const uint64_t before = count_plans();
	CALLGRIND_START_INSTRUMENTATION;
	for (uint32_t i = 0; i < n_services; i += n_services / CHANGES)
		change_pod(&api.services[i]);
	CALLGRIND_DUMP_STATS;
	CALLGRIND_STOP_INSTRUMENTATION;
	return count_plans() - before;
}

START_TEST(a_change_costs_what_it_concerns_and_a_restart_writes_nothing)
{
	begin(50, 5);
	const uint64_t n_small = count_plans_of_pods(50);
	world_end();

	begin(API_SERVICES, API_NODES);
	check_start_and_restart();
	ck_assert_uint_eq(count_plans_of_pods(API_SERVICES), n_small);
	check_loss_of_node();
	world_end();
}
END_TEST

SUITE_MAIN("kubernetes-sync-size", a_change_costs_what_it_concerns_and_a_restart_writes_nothing)
