#include "hostagent/core/handle_sweeper.h"

#include "common/base/memory.h"
#include "common/base/scope.h"

SCOPED_PTR_DEFINE(struct addr_handles *, addr_handles_destroy)
SCOPED_PTR_DEFINE(struct agent_config *, agent_config_destroy)

bool handle_sweeper_is_due(struct handle_sweeper *s, const struct agent_config *config, struct mono_time now)
{
	const uint32_t n_known = config->known.n;
	if (n_known > s->n_known)
		s->n_known = n_known;
	if (s->is_resting && mono_is_before(now, s->rests_until))
		return false;
	if (s->is_resting)
		addr_handles_end_rest(s->handles);
	s->is_resting = false;
	const bool has_shrunk = s->n_known >= n_known + n_known / 2 + ADDR_HANDLES_SWEEP_MIN;
	return addr_handles_should_sweep(s->handles) || (has_shrunk && s->handles->n_in_use >= ADDR_HANDLES_SWEEP_MIN);
}

static void keep_handle(bool *is_kept, struct addr_ref addr)
{
	if (addr_ref_is_handle(addr))
		is_kept[be32_to(addr.value)] = true;
}

// The new configuration has handles of its own, which list exactly the addresses that it needs.
static int keep_configured(bool *is_kept, const struct addr_handles *handles, const struct handle_holders *holders)
{
	SCOPED_PTR(addr_handles_destroy) struct addr_handles *needed = addr_handles_create();
	if (needed == nullptr)
		return ERR_NO_MEMORY;
	SCOPED_PTR(agent_config_destroy) struct agent_config *config = nullptr;
	TRY(agent_config_create(holders->store, holders->host, holders->config->n_ports, needed, nullptr, &config,
	                        nullptr));
	for (uint32_t i = 1; i <= needed->n; i++)
		keep_handle(is_kept,
		            addr_handles_lookup(handles, addr_handle_address(needed, (struct addr_ref){ be32_from(i) })));
	// On a host with more interfaces than ports, the configuration in use may serve other VMs than the new one.
	for (uint32_t i = 0; i < holders->store->vips.n; i++)
		keep_handle(is_kept, addr_handles_lookup(handles, store_vip(holders->store, i)->vip.bytes));
	return 0;
}

static void keep_leased(bool *is_kept, const struct lease_set *leases)
{
	for (uint32_t i = 0; leases->slots != nullptr && i <= leases->mask; i++) {
		if (leases->slots[i].state == HELD_NONE)
			continue;
		keep_handle(is_kept, leases->slots[i].vip);
		keep_handle(is_kept, leases->slots[i].dip);
	}
}

void handle_sweeper_run(struct handle_sweeper *s, const struct handle_holders *holders, struct mono_time now)
{
	s->is_resting = true;
	s->rests_until = mono_add_us(now, HANDLE_REST_MS * 1000ull);
	SCOPED_MEMORY bool *is_kept = memory_array(s->handles->n + 1, sizeof *is_kept);
	if (is_kept == nullptr || keep_configured(is_kept, s->handles, holders) != 0)
		return;
	keep_leased(is_kept, holders->leases);
	for (uint32_t i = 0; i < holders->n_others; i++)
		keep_handle(is_kept, holders->others[i]);
	addr_handles_sweep(s->handles, is_kept);
	s->n_known = holders->config->known.n;
}
