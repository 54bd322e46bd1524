// What an agent tells the muxes about its backends. The server and a VM each have a probed port 80 and a plain port 81.
#include "hostagent/core/health/reports.h"

#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define SERVER_VIP "203.0.113.70"
#define VM_VIP "203.0.113.71"
#define VM "10.1.1.11"

static struct agent_fixture f;
static struct probes probes;
static struct port_watch ports;
static struct ejections ejections;
static struct report_facts facts;
static char said[128];

static void put_vip(const char *addr, const char *dip)
{
	struct vip_config *vip = fixture_service(addr, dip);
	vip->endpoints[0].probe =
		(struct probe){ .type = PROBE_TCP, .port = 80, .interval_ms = 1000, .timeout_ms = 500, .up = 1, .down = 1 };
	vip->endpoints[1].port = 81;
	fixture_change(&f, test_put_vip(vip));
}

static void begin(void)
{
	fixture_init(&f, 64);
	fixture_share(&f);
	struct change host = test_put_node(OBJECT_HOST, f.host, f.address);
	host.node.is_shared = true;
	fixture_change(&f, host);
	put_vip(SERVER_VIP, f.address);
	put_vip(VM_VIP, VM);
	facts = (struct report_facts){ &f.store, f.host, &probes, &ports, &ejections, .now = mono_from_us(1000000000) };
	probes_init(&probes, 1);
	ck_assert_int_eq(probes_configure(&probes, &f.store, f.host, facts.now), 0);
	ck_assert_int_eq(port_watch_configure(&ports, &f.store, f.host), 0);
	const struct ip_addr server = test_addr(f.address);
	port_watch_set(&ports, &server, true, "", facts.now);
	probes_on_link(&probes, true);
}

static void end(void)
{
	probes_fini(&probes);
	port_watch_fini(&ports);
	ejections_fini(&ejections);
	fixture_fini(&f);
}

static void set_verdicts(enum probe_verdict verdict)
{
	for (uint32_t i = 0; i < probes.n_targets; i++)
		probes.targets[i].health.verdict = verdict;
}

static void on_report(const struct traffic_key *key, bool serves, void *user)
{
	const size_t n = strlen(said);
	(void)text_format(said + n, sizeof said - n, "%s%s:%u%c", n > 0 ? " " : "",
	                  key->vip.bytes[15] == 70 ? "server" : "vm", key->port, serves ? '+' : '-');
}

static const char *report(void)
{
	said[0] = '\0';
	(void)reports_make(&facts, on_report, NULL);
	return said;
}

START_TEST(with_a_leader_only_a_server_reports_and_only_when_it_is_asked)
{
	begin();
	set_verdicts(PROBE_UNHEALTHY);
	ck_assert_str_eq(report(), "");
	facts.is_asked = true;
	ck_assert_str_eq(report(), "server:80- server:81+");
	set_verdicts(PROBE_HEALTHY);
	ck_assert_str_eq(report(), "server:80+ server:81+");
	end();
}

START_TEST(a_new_backend_is_probed_at_once_and_fails_for_the_muxes_until_it_has_passed)
{
	const struct ip_addr server = test_addr(SERVER_VIP);
	struct mono_time due;
	begin();
	fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &server), .is_delete = true });
	ck_assert_int_eq(probes_configure(&probes, &f.store, f.host, facts.now), 0);
	set_verdicts(PROBE_HEALTHY);
	probes.owes_whole = false;
	probes.n_attempts = 1;
	put_vip(SERVER_VIP, f.address);
	ck_assert_int_eq(probes_configure(&probes, &f.store, f.host, facts.now), 0);
	const struct ip_addr dip = test_addr(f.address);
	(void)probes_set_port(&probes, &dip, true, "", facts.now);
	ck_assert(probes_due(&probes, &due) && due.us == facts.now.us);
	probes_on_link(&probes, false);
	ck_assert_str_eq(report(), ""); // the leader lets it serve
	struct vip_history *h = memory_array(1, sizeof *h);
	*h = (struct vip_history){ .vip = server, .is_withdrawn = true };
	fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &server), .history = h });
	ck_assert_str_eq(report(), "server:80- server:81+");
	end();
}

START_TEST(without_a_leader_every_host_reports_failures_and_what_the_last_leader_did_not_know)
{
	begin();
	probes_on_link(&probes, false);
	set_verdicts(PROBE_HEALTHY);
	ck_assert_str_eq(report(), "");
	struct vip_history *h = memory_array(1, sizeof *h);
	*h = (struct vip_history){ .vip = test_addr(VM_VIP), .is_withdrawn = true };
	fixture_change(&f, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &h->vip), .history = h });
	ck_assert_str_eq(report(), "vm:80+");
	set_verdicts(PROBE_UNHEALTHY);
	ck_assert_str_eq(report(), "server:80- vm:80-");
	end();
}

START_TEST(before_its_first_probe_a_backend_fails_after_a_boot_but_not_after_a_restart)
{
	begin();
	facts.is_asked = true;
	ck_assert_str_eq(report(), "server:81+");
	facts.has_booted = true;
	ck_assert_str_eq(report(), "server:80- server:81+");
	end();
}

START_TEST(an_ejection_a_leaders_verdict_and_a_closed_port_are_failures_too)
{
	begin();
	facts.is_asked = true;
	set_verdicts(PROBE_HEALTHY);
	const struct traffic_key key = { test_addr(SERVER_VIP), test_addr(f.address), 80, IP_PROTO_TCP, 0 };
	ejections_on_verdict(&ejections, &key, mono_add_us(facts.now, 1000));
	ck_assert_str_eq(report(), "server:80- server:81+");
	facts.now = mono_add_us(facts.now, 1000);
	ck_assert_str_eq(report(), "server:80+ server:81+");
	ejections.items[0].is_out = true;
	port_watch_set(&ports, &key.dip, false, "down", facts.now);
	ck_assert_str_eq(report(), "server:80-");
	facts.now = mono_add_us(facts.now, PORT_GRACE_MS * 1000);
	ck_assert_str_eq(report(), "server:80- server:81-");
	end();
}

static void count_failure(const struct traffic_key *key, bool serves, void *n)
{
	*(uint32_t *)n += !serves;
}

START_TEST(only_reports_that_confirm_the_leader_are_limited)
{
	char addr[IP_ADDR_TEXT_BYTES];
	uint32_t n_failures = 0;
	begin();
	facts.is_asked = true;
	for (uint32_t i = 0; i < REPORTS_CONFIRMED_MAX; i++) {
		(void)text_format(addr, sizeof addr, "198.18.0.%u", i);
		put_vip(addr, f.address);
	}
	ck_assert_int_eq(probes_configure(&probes, &f.store, f.host, facts.now), 0);
	set_verdicts(PROBE_HEALTHY);
	ck_assert_uint_eq(reports_make(&facts, count_failure, &n_failures), REPORTS_CONFIRMED_MAX);
	set_verdicts(PROBE_UNHEALTHY);
	ck_assert_uint_eq(reports_make(&facts, count_failure, &n_failures), 2 * REPORTS_CONFIRMED_MAX + 1);
	ck_assert_uint_eq(n_failures, REPORTS_CONFIRMED_MAX + 1);
	end();
}

SUITE_MAIN("reports", with_a_leader_only_a_server_reports_and_only_when_it_is_asked,
           a_new_backend_is_probed_at_once_and_fails_for_the_muxes_until_it_has_passed,
           without_a_leader_every_host_reports_failures_and_what_the_last_leader_did_not_know,
           before_its_first_probe_a_backend_fails_after_a_boot_but_not_after_a_restart,
           an_ejection_a_leaders_verdict_and_a_closed_port_are_failures_too,
           only_reports_that_confirm_the_leader_are_limited)
