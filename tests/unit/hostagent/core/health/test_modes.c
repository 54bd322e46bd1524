// From the muxes' notices and a backend's health to its mode.
#include "hostagent/core/health/modes.h"

#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "203.0.113.70"

enum { OWN = 1, PEER, THIRD };
enum { HOLDER = 1, CLOSES = 2, BACKUP = 4, INSTANCE = 8 };

static struct agent_fixture f;
static struct modes modes;
static struct mono_time now;
static bool is_ill;
static uint16_t ill_instance;

static bool is_unhealthy(const struct mode_entry *e, void *user)
{
	return is_ill || (ill_instance != 0 && e->instance_port == ill_instance);
}

static void on_change(const struct mode_entry *e, enum backend_mode before, void *user)
{
	ck_assert_int_ne(e->state.mode, before);
}

static void configure(uint32_t fields)
{
	struct vip_config *vip = fixture_service(VIP, f.address);
	vip->stays_at_holder = (fields & HOLDER) != 0;
	vip->closes_on_failover = (fields & CLOSES) != 0;
	vip->endpoints[1].probe.type = PROBE_TCP;
	struct endpoint *e = &vip->endpoints[1];
	if ((fields & INSTANCE) != 0) {
		e->dips = memory_resize(e->dips, ++e->n_dips, sizeof *e->dips);
		e->dips[1] = (struct endpoint_dip){ .dip = e->dips[0].dip, .port = 5354, .weight = 3 };
	}
	e->dips[e->n_dips - 1].is_backup = (fields & BACKUP) != 0;
	fixture_change(&f, test_put_vip(vip));
	ck_assert_int_eq(modes_configure(&modes, &f.store, f.host, now), 0);
}

static void begin(uint32_t fields)
{
	fixture_init(&f, 64);
	fixture_share(&f);
	struct change host = test_put_node(OBJECT_HOST, f.host, f.address);
	host.node.is_shared = true;
	fixture_change(&f, host);
	now = mono_from_us(1000000000);
	modes.started = now;
	is_ill = false;
	ill_instance = 0;
	configure(fields);
}

static void end(void)
{
	modes_fini(&modes);
	fixture_fini(&f);
}

// Returns the UDP endpoint's mode, as the workers get it.
static enum backend_mode after_us(uint64_t us)
{
	struct passive_table table;
	enum backend_mode mode = MODE_ACTIVE;
	now = mono_add_us(now, us);
	modes_evaluate(&modes, &(struct modes_handler){ is_unhealthy, on_change, NULL }, now);
	ck_assert_int_eq(modes_make_table(&modes, f.handles, &table), 0);
	for (uint32_t i = 0; i < table.n; i++)
		if (table.items[i].port == be16_from(53))
			mode = table.items[i].mode;
	memory_free(table.items);
	return mode;
}

static enum backend_mode hear(uint32_t mux, uint16_t role)
{
	const struct role_subject subject = { pin_addr_from_ip4(test_ip4(VIP)), role_notice_tag(test_addr(f.address).bytes),
		                                  53, IP_PROTO_UDP };
	const struct role_notice notice = { .subject = subject, .role = role };
	modes_on_notice(&modes, &(struct heard_notice){ notice, mux, mux == OWN }, now);
	return after_us(0);
}

START_TEST(a_backend_is_active_while_any_mux_uses_it)
{
	begin(HOLDER | CLOSES);
	after_us(MODES_SILENCE_US);
	is_ill = true;
	ck_assert_int_eq(hear(OWN, BACKEND_ROLE_SERVING), MODE_ACTIVE);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_REPLACED), MODE_ACTIVE);
	ck_assert_int_eq(hear(OWN, BACKEND_ROLES), MODE_ACTIVE);
	hear(THIRD, BACKEND_ROLE_SERVING);
	ck_assert_int_eq(hear(OWN, BACKEND_ROLE_REPLACED), MODE_ACTIVE);
	ck_assert_int_eq(after_us(MODES_SERVING_US - 1), MODE_ACTIVE);
	ck_assert_int_eq(after_us(1), MODE_CLOSING);
	end();
}
END_TEST

START_TEST(a_silent_mux_makes_its_server_a_standby_and_closes_nothing)
{
	begin(HOLDER | CLOSES);
	ck_assert_int_eq(after_us(MODES_SILENCE_US - 1), MODE_UNKNOWN);
	ck_assert_int_eq(after_us(1), MODE_STANDBY);
	ck_assert_int_eq(hear(OWN, BACKEND_ROLE_SERVING), MODE_ACTIVE);
	hear(OWN, BACKEND_ROLE_STANDBY);
	for (uint32_t i = 0; i < 600; i++)
		ck_assert_int_eq(after_us(100000), MODE_STANDBY);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_REPLACED), MODE_CLOSING);
	configure(HOLDER);
	ck_assert_int_eq(after_us(0), MODE_STANDBY);
	configure(0);
	ck_assert_int_eq(after_us(0), MODE_ACTIVE);
	end();
}
END_TEST

START_TEST(a_new_process_waits_for_all_muxes_before_it_closes)
{
	begin(HOLDER | CLOSES);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_REPLACED), MODE_STANDBY);
	ck_assert_int_eq(after_us(MODES_SILENCE_US), MODE_CLOSING);
	end();
}
END_TEST

START_TEST(a_spread_vip_closes_only_at_a_backend_that_is_both_unhealthy_and_unused)
{
	begin(CLOSES);
	after_us(MODES_SILENCE_US);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_UNUSED), MODE_ACTIVE);
	is_ill = true;
	ck_assert_int_eq(after_us(0), MODE_CLOSING);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_SERVING), MODE_ACTIVE);
	ck_assert_int_eq(after_us(MODES_SERVING_US), MODE_ACTIVE);
	end();
}
END_TEST

START_TEST(an_unhealthy_server_has_failed_once_the_managers_have_taken_it_out)
{
	begin(0);
	is_ill = true;
	ck_assert_int_eq(after_us(0), MODE_ACTIVE);
	fixture_change(&f, fixture_history(VIP, IP_PROTO_UDP, 53, (const char *[]){ f.address, "10.1.2.11", NULL }));
	configure(0);
	ck_assert_int_eq(after_us(0), MODE_FAILED);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_STANDBY), MODE_STANDBY);
	is_ill = false;
	ck_assert_int_eq(after_us(0), MODE_ACTIVE);
	end();
}
END_TEST

START_TEST(one_mux_fences_a_backend_whatever_the_others_say)
{
	begin(CLOSES | BACKUP);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_REPLACED), MODE_FENCED);
	ck_assert_int_eq(hear(OWN, BACKEND_ROLE_REPLACED), MODE_FENCED);
	ck_assert_int_eq(hear(THIRD, BACKEND_ROLE_SERVING), MODE_FENCED);
	ck_assert_int_eq(hear(OWN, BACKEND_ROLE_SERVING), MODE_FENCED);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_SERVING), MODE_ACTIVE);
	hear(PEER, BACKEND_ROLE_REPLACED);
	ck_assert_int_eq(after_us(MODES_SERVING_US - 1), MODE_FENCED);
	ck_assert_int_eq(after_us(1), MODE_ACTIVE);
	configure(CLOSES);
	ck_assert_int_eq(hear(PEER, BACKEND_ROLE_REPLACED), MODE_ACTIVE);
	end();
}
END_TEST

static void expect_instance(uint16_t port, enum backend_mode mode, uint16_t share)
{
	after_us(0);
	const struct mode_entry *e = modes.items;
	while (e->instance_port != port)
		e++;
	ck_assert(e->state.mode == mode && e->state.share == share);
}

START_TEST(an_instance_that_fails_leaves_its_flows_to_the_others_without_a_leader)
{
	for (uint32_t closes = 0; closes <= CLOSES; closes += CLOSES) {
		begin(INSTANCE | closes);
		after_us(MODES_SILENCE_US);
		expect_instance(5353, MODE_ACTIVE, 1);
		expect_instance(5354, MODE_ACTIVE, 3);
		ill_instance = 5354;
		expect_instance(5353, MODE_ACTIVE, 1);
		expect_instance(5354, closes ? MODE_CLOSING : MODE_STANDBY, 0);
		is_ill = true;
		expect_instance(5354, MODE_ACTIVE, 3);
		end();
	}
}
END_TEST

SUITE_MAIN("agent modes", one_mux_fences_a_backend_whatever_the_others_say,
           an_instance_that_fails_leaves_its_flows_to_the_others_without_a_leader,
           a_backend_is_active_while_any_mux_uses_it, a_silent_mux_makes_its_server_a_standby_and_closes_nothing,
           a_new_process_waits_for_all_muxes_before_it_closes,
           a_spread_vip_closes_only_at_a_backend_that_is_both_unhealthy_and_unused,
           an_unhealthy_server_has_failed_once_the_managers_have_taken_it_out)
