#include "tests/sim/writers.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/health/modes.h"
#include "hostagent/core/path/conntrack/failover.h"
#include "tests/sim/failover.h"
#include "tests/sim/networks.h"
#include "tests/sim/snat.h"

constexpr uint64_t OVERLAP_US = 2'000'000; // the limit of docs/internals/priorities.md
constexpr uint64_t TURN_US = 500'000; // two writers of a busy VIP take turns more often

struct host_modes {
	struct modes modes;
	struct passive_table table;
	uint64_t version; // of the store that `modes` knows
};

struct vip_writes {
	uint32_t last_vm;
	uint64_t first_turn_us; // of the present series
	uint64_t last_turn_us;
};

struct writers {
	struct host_modes *hosts;
	struct vip_writes *vips;
	uint64_t *fenced_us; // when each VM last was
};

void writers_create(struct sim *s)
{
	if (!s->options.is_ordered)
		return;
	struct writers *w = s->writers = memory_array(1, sizeof *w);
	CHECK(w != nullptr);
	w->hosts = memory_array(s->options.n_hosts, sizeof *w->hosts);
	w->vips = memory_array(s->options.n_vips, sizeof *w->vips);
	w->fenced_us = memory_array(s->options.n_dips, sizeof *w->fenced_us);
	CHECK(w->hosts != nullptr && w->vips != nullptr && w->fenced_us != nullptr);
}

void writers_destroy(struct sim *s)
{
	if (s->writers == nullptr)
		return;
	for (uint32_t i = 0; i < s->options.n_hosts; i++) {
		modes_fini(&s->writers->hosts[i].modes);
		memory_free(s->writers->hosts[i].table.items);
	}
	memory_free(s->writers->hosts);
	memory_free(s->writers->vips);
	memory_free(s->writers->fenced_us);
	memory_free(s->writers);
}

void writers_send_notices(struct sim *s, uint32_t mux, struct role_notices *notices, const struct role_source *from)
{
	struct path_note notes[ROLE_NOTICES_PER_STEP];
	const uint32_t n = role_notices_step(notices, from, sim_now(s), sim_wall_us(s), notes);
	for (const struct path_note *note = notes; note < notes + n; note++) {
		const uint32_t host = be32_to(pin_addr_to_ip4(&note->addr)) - be32_to(s->hosts[0].address);
		if (!host_is_up(s, host) || failover_is_cut(s, mux, host) || sim_is_sabotaged(s, "no-notices"))
			continue;
		const struct path_probe probe = { .next = note->next, .stamp_us = note->stamp_us, .flags = note->notice_flags };
		const struct heard_notice heard = { .notice = role_notice_of_probe(&probe), .mux_tag = mux + 1 };
		modes_on_notice(&s->writers->hosts[host].modes, &heard, sim_now(s));
	}
}

static bool is_never_unhealthy(const struct mode_entry *e, void *user)
{
	return false;
}

static void ignore_change(const struct mode_entry *e, enum backend_mode before, void *user)
{
}

void writers_on_host_tick(struct sim *s, uint32_t host)
{
	if (s->writers == nullptr)
		return;
	struct host_modes *h = &s->writers->hosts[host];
	const struct store *store = &s->hosts[host].store;
	if (h->version != store->version)
		CHECK(modes_configure(&h->modes, store, s->hosts[host].name, sim_now(s)) == 0);
	h->version = store->version;
	modes_evaluate(&h->modes, &(struct modes_handler){ is_never_unhealthy, ignore_change, nullptr }, sim_now(s));
	for (const struct mode_entry *e = h->modes.items; e != h->modes.items + h->modes.n; e++)
		if (e->state.mode == MODE_FENCED)
			s->writers->fenced_us[dip_number(s, ip_addr_to_v4(&e->dip))] = s->now_us;
	struct agent *a = host_agent(s, host);
	if (!h->modes.has_changed && a->failover.passive.items == h->table.items)
		return;
	struct passive_table table;
	CHECK(modes_make_table(&h->modes, s->handles, &table) == 0);
	agent_use_passive(a, &table);
	memory_free(h->table.items);
	h->table = table;
	h->modes.has_changed = false;
}

void writers_on_data(struct sim *s, uint32_t vm)
{
	if (s->writers == nullptr || vm == NONE)
		return;
	struct vip_writes *w = &s->writers->vips[s->vms[vm].vip];
	if (vm == w->last_vm)
		return;
	if (s->now_us - w->last_turn_us > TURN_US)
		w->first_turn_us = s->now_us;
	if (s->now_us - w->first_turn_us > OVERLAP_US)
		truth_violated(s, VIOLATION_TWO_WRITERS, "VMs %u and %u both take writes", w->last_vm, vm);
	w->last_vm = vm;
	w->last_turn_us = s->now_us;
}

bool writers_was_fenced(const struct sim *s, uint32_t vm, uint64_t since_us)
{
	return s->writers != nullptr && vm != NONE && s->writers->fenced_us[vm] >= since_us;
}
