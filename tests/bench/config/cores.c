#include "tests/bench/config/cores.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/handle_sweeper.h"
#include "hostagent/core/snat/lease_set.h"
#include "mux/core/health/path_probes.h"
#include "mux/core/tables/tables_pair.h"

#define AGENT_PORTS 64

struct mux_core {
	struct store store;
	struct addr_handles *handles;
	struct tables_pair tables;
	struct path_probes probes;
};

struct agent_core {
	char host[NAME_BYTES];
	struct store store;
	struct addr_handles *handles;
	struct agent_config *live;
	struct agent_config *spare;
	struct lease_set leases;
	struct snat_order_queue orders;
	struct handle_sweeper sweeper;
};

struct mux_core *mux_core_create(bool has_ip6)
{
	struct mux_core *m = memory_array(1, sizeof *m);
	CHECK(m != NULL);
	m->handles = addr_handles_create();
	CHECK(m->handles != NULL);
	store_init(&m->store);
	tables_pair_init(&m->tables);
	path_probes_init(&m->probes, true, has_ip6, mono_from_us(1));
	return m;
}

void mux_core_add(struct mux_core *m, struct change *object)
{
	CHECK(store_apply(&m->store, object) == 0);
}

void mux_core_on_update(struct mux_core *m, struct update *u)
{
	struct tables_change change;
	uint32_t n_ignored;
	CHECK(tables_change_init(&change, &m->store, &u->changes, update_is_snapshot(u)) == 0);
	CHECK(store_apply_update(&m->store, &u->changes, false, u->to_version) == 0);
	const struct tables_update update = { .store = &m->store,
		                                  .change = &change,
		                                  .leases = &u->leases,
		                                  .replaces_leases = u->replaces_leases,
		                                  .handles = m->handles };
	CHECK(tables_pair_prepare(&m->tables, &update, &n_ignored) == 0 && n_ignored == 0);
	tables_pair_turn(&m->tables, &update);
	CHECK(path_probes_change(&m->probes, &m->store, &change) == 0);
	tables_change_fini(&change);
	addr_handles_collect(m->handles);
}

struct agent_core *agent_core_create(const char *host)
{
	struct agent_core *a = memory_array(1, sizeof *a);
	CHECK(a != NULL && text_copy(a->host, sizeof a->host, host));
	a->handles = addr_handles_create();
	CHECK(a->handles != NULL);
	store_init(&a->store);
	a->leases = (struct lease_set){ .host = a->host, .handles = a->handles };
	a->sweeper.handles = a->handles;
	return a;
}

// Brings the spare up to the store, and makes it the live one.
static void swap_configs(struct agent_core *a, const struct config_change *change)
{
	struct agent_config *next = a->spare;
	if (change->is_all) {
		agent_config_destroy(next);
		CHECK(agent_config_create(&a->store, a->host, AGENT_PORTS, a->handles, a->live, &next, NULL) == 0);
	} else {
		CHECK(agent_config_update(next, &a->store, a->host, a->handles, change, a->live) == 0);
	}
	a->spare = a->live;
	a->live = next;
}

void agent_core_on_update(struct agent_core *a, struct update *u)
{
	struct config_change change;
	CHECK(config_change_init(&change, &a->store, &u->changes, update_is_snapshot(u)) == 0);
	CHECK(store_apply_update(&a->store, &u->changes, update_is_snapshot(u), u->to_version) == 0);
	if (!config_change_is_empty(&change)) {
		swap_configs(a, &change);
		swap_configs(a, &change);
	}
	if (agent_config_concerns_vms(a->live, &a->store, a->host, &change))
		CHECK(lease_set_end_detached(&a->leases, &a->store, &a->orders) == 0);
	CHECK(lease_set_apply(&a->leases, &u->leases, u->replaces_leases ? LEASES_ALL : LEASES_CHANGED, &a->orders) == 0);
	snat_order_queue_take(&a->orders, a->orders.n);
	config_change_fini(&change);
}

void agent_core_sweep(struct agent_core *a, struct mono_time now)
{
	const struct handle_holders holders = {
		.store = &a->store, .host = a->host, .config = a->live, .leases = &a->leases
	};
	if (!handle_sweeper_is_due(&a->sweeper, a->live, now))
		return;
	handle_sweeper_run(&a->sweeper, &holders, now);
	addr_handles_collect(a->handles);
}
