// What a command reports for the archive: who gets and loses ports, and one event for a large transaction.
#include <string.h>

#include "common/base/memory.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define N_VMS 6
#define HOLDINGS_MAX 4096

static struct cluster_state state;
static unsigned seed;

// A range of ports and its VM, as text.
static char holdings[HOLDINGS_MAX][160];
static uint32_t n_holdings;

static unsigned draw(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static uint32_t find_holding(const struct lease *range, const char *vm, const char *tenant)
{
	uint32_t i = 0;
	text_format(holdings[n_holdings], sizeof *holdings, "%s:%u+%u %s %s %s", IP_ADDR_TEXT(&range->vip),
	            range->first_port, range->n_ports, IP_ADDR_TEXT(&range->dip), vm, tenant);
	while (strcmp(holdings[i], holdings[n_holdings]) != 0)
		i++;
	return i;
}

static void follow_uses(const struct port_use_list *uses)
{
	for (const struct port_use *use = uses->items; use < uses->items + uses->n; use++) {
		for (uint32_t k = 0; k <= use->ports.n_more; k++) {
			const struct lease range = lease_range_at(&use->ports, k);
			const uint32_t i = find_holding(&range, use->holder.vm, use->holder.tenant);
			ck_assert_msg((i < n_holdings) == use->is_released, "%s", holdings[i]);
			if (use->is_released)
				memmove(holdings[i], holdings[--n_holdings], sizeof *holdings);
			else
				ck_assert_uint_lt(++n_holdings, HOLDINGS_MAX);
		}
	}
}

// Returns 1 if the slot is a block, which must then be among the holdings.
static uint32_t check_block(const struct dip_info *dip, const char *host_name, uint16_t slot)
{
	const struct node_info *host = store_lookup_host(&state.store, host_name);
	const uint16_t port = host != nullptr ? outside_first_port(&host->outside, &dip->dip, slot) : 0;
	if (port == 0)
		return 0;
	const struct lease block = {
		.vip = host->outside.addrs[0], .dip = dip->dip, .first_port = port, .n_ports = host->outside.n_ports
	};
	ck_assert_uint_lt(find_holding(&block, dip->vm, store_owner(&state.store, &dip->dip)), n_holdings);
	return 1;
}

static void check_holdings(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < state.store.dips.n; i++) {
		const struct dip_info *dip = store_dip(&state.store, i);
		const struct dip_move *m = &dip->move;
		struct lease_list runs = {};
		n += check_block(dip, dip->host, dip->outside_slot) + check_block(dip, m->other_host, m->other_slot);
		if (strcmp(m->first_host, m->other_host) != 0 || m->first_slot != m->other_slot)
			n += check_block(dip, m->first_host, m->first_slot);
		ck_assert_int_eq(snat_state_list_of_dip(&state.snat, &dip->dip, &runs), 0);
		for (const struct lease *run = runs.items; run < runs.items + runs.n; run++) {
			for (uint32_t k = 0; k <= run->n_more; k++, n++) {
				const struct lease range = lease_range_at(run, k);
				ck_assert_uint_lt(find_holding(&range, dip->vm, "shop"), n_holdings);
			}
		}
		lease_list_fini(&runs);
	}
	ck_assert_uint_eq(n, n_holdings);
}

static struct state_command draw_command(uint64_t time_ms)
{
	char text[256];
	const unsigned vm = 1 + draw(N_VMS);
	const unsigned host = 1 + draw(2);
	const unsigned kind = draw(10);
	if (kind == 0)
		text_format(text, sizeof text, "-dip 10.1.1.%u", vm);
	else if (kind == 1)
		text_format(text, sizeof text, "host host%u 10.0.0.2%u", host, host);
	else if (kind == 2)
		text_format(text, sizeof text, "vip 203.0.113.10 shop snat prealloc=16 10.1.1.%u", vm);
	else if (kind == 3)
		text_format(text, sizeof text, draw(4) == 0 ? "-vip 203.0.113.10" : "revoke 10.1.1.%u", vm);
	else if (kind == 4)
		text_format(text, sizeof text, "request 10.1.1.%u %llu 16", vm, (unsigned long long)time_ms);
	else
		text_format(text, sizeof text, "dip 10.1.1.%u host%u vm%u%s if%u 02:00:00:00:00:0%u", vm, host, vm,
		            draw(4) == 0 ? "b" : "", vm, vm);
	struct state_command command = command_of(time_ms, text);
	struct change *c = command.changes.items;
	if (kind == 1 && draw(4) != 0) {
		text_format(text, sizeof text, "198.51.100.%u", 10 * host + draw(2));
		c->node.outside = (struct outside){ { addr_of(text) }, draw(2) == 0 ? 64 : 1024 };
	} else if (kind == 5) {
		const struct dip_policy policy = { .dip = c->key.addr, .tenant = "shop" };
		*c = (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, &policy.dip) };
		c->policy = memory_copy(&policy, sizeof policy);
	} else if (kind == 6 || kind == 7) {
		c->dip.move.step = kind == 6 ? MOVE_PREPARE : MOVE_SWITCH;
	}
	text_copy(command.author, sizeof command.author, "operator/alice");
	return command;
}

START_TEST(the_reported_uses_add_up_to_the_holders_in_the_state)
{
	uint32_t n_uses = 0;
	seed = test_seed();
	ck_assert_int_eq(cluster_state_init(&state), 0);
	state.is_archived = true;
	must_apply(&state, "schema 17 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	for (uint64_t round = 0; round < 5000; round++) {
		struct apply_result result;
		struct state_command command = draw_command(TEST_TIME_MS + 1000 * round);
		if (cluster_state_apply(&state, &command, &result, &(struct error){}) == 0) {
			follow_uses(&result.port_uses);
			n_uses += result.port_uses.n;
			apply_result_fini(&result);
		}
		state_command_fini(&command);
		check_holdings();
	}
	ck_assert_uint_gt(n_uses, 1000);
	cluster_state_fini(&state);
}
END_TEST

// Applies n VIPs without a running backend, and returns the last event. The first VIP belongs to `first_tenant`.
static struct cluster_event apply_vips(uint32_t schema, uint32_t n, const char *first_tenant, uint32_t n_events)
{
	static char text[65536];
	struct apply_result result;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	state.is_archived = true;
	text_format(text, sizeof text, "schema %u ; cluster 7", schema);
	must_apply(&state, text);
	text[0] = '\0';
	for (uint32_t i = 0; i < n; i++)
		text_format(text + strlen(text), 80, "%svip 10.9.%u.%u %s web tcp 80 10.1.1.11:80", i > 0 ? " ; " : "", i / 250,
		            i % 250 + 1, i == 0 ? first_tenant : "shop");
	ck_assert_int_eq(apply_text(&state, text, &result, &(struct error){}), 0);
	ck_assert_uint_eq(result.events.n, n_events);
	const struct cluster_event last = result.events.items[n_events - 1];
	apply_result_fini(&result);
	cluster_state_fini(&state);
	return last;
}

START_TEST(a_large_transaction_is_one_event)
{
	apply_vips(17, EVENTS_PER_TRANSACTION, "shop", 2 * EVENTS_PER_TRANSACTION);
	const struct cluster_event e = apply_vips(17, EVENTS_PER_TRANSACTION + 1, "shop", 1);
	ck_assert(event_is(&e, EVENT_TRANSACTION_APPLIED));
	ck_assert_str_eq(e.object, "version 2");
	ck_assert_str_eq(e.tenant, "shop");
	const struct cluster_event mixed = apply_vips(17, 1000, "bank", 1);
	ck_assert_str_eq(mixed.tenant, "");
	apply_vips(16, 1000, "shop", 2000); // managers of the previous release raise them all, and the result has them all
}
END_TEST

SUITE_MAIN("port_tracker", the_reported_uses_add_up_to_the_holders_in_the_state, a_large_transaction_is_one_event)
