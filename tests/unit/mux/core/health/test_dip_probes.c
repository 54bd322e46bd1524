// The verdicts on single DIPs, in a network that the test plays.
#include "mux/core/health/dip_probes.h"

#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

#define VIP "203.0.113.10"
enum { DECISIVE_STEPS = (PATH_PROBES_DECISIVE + 2) * DIP_PROBES_RETRY_STEPS };

static struct store store;
static struct path_probes paths;
static struct dip_probes probes;
static struct mono_time now;
static struct ip_addr unrouted;
static struct unreached_vip report;

static void put(struct change c)
{
	ck_assert_int_eq(store_apply(&store, &c), 0);
}

static void put_vip(const char *addr, const char *const *dips)
{
	struct ip_addr vip = test_addr(addr);
	put(test_put_vip(test_vip(addr, "shop", dips)));
	dip_probes_on_change(&probes, &store, &(struct tables_change){ .n_vips = 1, .vips = &vip });
}

static void put_via(const char *dip, const char *via)
{
	struct change c = test_put_dip(dip, "host1", "tap0");
	c.dip.via = test_addr(via);
	put(c);
}

// One host with IPv4 alone has both DIPs of VIP.
static void begin(void)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	host.node.answers_probes = true;
	now = mono_from_us(1000000);
	unrouted = (struct ip_addr){ 0 };
	store_init(&store);
	put(host);
	put(test_put_dip("10.1.1.11", "host1", "tap1"));
	put(test_put_dip("10.1.1.12", "host1", "tap2"));
	path_probes_init(&paths, true, true, now);
	ck_assert_int_eq(path_probes_update(&paths, &store), 0);
	dip_probes_init(&probes, &paths, "mux0");
	put_vip(VIP, (const char *[]){ "10.1.1.11", "10.1.1.12", NULL });
}

static void end(void)
{
	dip_probes_fini(&probes);
	path_probes_fini(&paths);
	store_fini(&store);
}

// Returns the number of probes.
static uint32_t run_steps(uint32_t n_steps)
{
	struct path_note notes[DIP_PROBES_PER_STEP];
	uint32_t n_sent = 0;
	while (n_steps-- > 0) {
		now = mono_add_us(now, PATH_PROBES_STEP_US);
		const uint32_t n = dip_probes_step(&probes, &store, now, notes);
		for (uint32_t i = 0; i < n; i++)
			if (memcmp(notes[i].addr.bytes, unrouted.bytes, sizeof unrouted.bytes) != 0)
				dip_probes_on_answer(&probes, &notes[i]);
		n_sent += n;
	}
	return n_sent;
}

static const struct vip_config *vip_at(const char *addr)
{
	const struct ip_addr vip = test_addr(addr);
	return store_lookup_vip(&store, &vip);
}

static bool is_reported(const char *vip)
{
	return dip_probes_report(&probes, &store, vip_at(vip), &report);
}

START_TEST(a_dip_that_answers_does_not_hide_another_of_its_host)
{
	begin();
	ck_assert(dip_probes_is_testing(&probes, &store, vip_at(VIP)));
	run_steps(1);
	ck_assert(!dip_probes_is_testing(&probes, &store, vip_at(VIP)));
	unrouted = test_addr("10.1.1.12");
	run_steps(DIP_PROBES_PASS_STEPS + DIP_PROBES_RETRY_STEPS);
	ck_assert(!is_reported(VIP));
	run_steps(DECISIVE_STEPS);
	for (int i = 0; i < 200; i++) { // the verdict lasts from pass to pass
		ck_assert(is_reported(VIP) && report.n_unreached == 1 && report.n_dips == 2);
		run_steps(1);
	}
	ck_assert(ip_addr_equal(&report.dip, &unrouted) && report.cause == UNREACHED_ROUTE);
	unrouted = (struct ip_addr){ 0 };
	run_steps(DIP_PROBES_PASS_STEPS + DIP_PROBES_RETRY_STEPS);
	ck_assert(!is_reported(VIP));
	end();
}
END_TEST

START_TEST(the_probe_goes_where_the_tunnel_does)
{
	begin();
	unrouted = test_addr("10.1.1.12");
	run_steps(DECISIVE_STEPS);
	ck_assert(is_reported(VIP));
	put_via("10.1.1.12", "10.2.0.1");
	for (int i = 0; i < 200; i++) {
		ck_assert(!is_reported(VIP));
		run_steps(1);
	}
	unrouted = test_addr("10.2.0.1");
	run_steps(DIP_PROBES_PASS_STEPS + DECISIVE_STEPS);
	ck_assert(is_reported(VIP) && ip_addr_equal(&report.tunnel_dst, &unrouted));
	end();
}
END_TEST

START_TEST(a_dip_of_a_lost_host_counts_only_if_no_other_is_left)
{
	begin();
	unrouted = test_addr("10.1.1.12");
	put_vip("203.0.113.11", (const char *[]){ "10.1.1.12", NULL });
	struct path *path = &((struct probed_host *)paths.hosts.items)->paths[PATH_IP4];
	path->state = PATH_SILENT;
	run_steps(DECISIVE_STEPS);
	ck_assert(!is_reported(VIP));
	ck_assert(is_reported("203.0.113.11") && report.cause == UNREACHED_HOST);
	path->state = PATH_REACHED; // its return must not look like a missing route
	ck_assert(!is_reported(VIP) && !is_reported("203.0.113.11"));
	end();
}
END_TEST

START_TEST(a_host_without_the_family_of_a_dip_cannot_send_its_replies)
{
	begin();
	put_via("2001:db8::11", "10.2.0.1");
	put_vip("2001:db8:5::10", (const char *[]){ "2001:db8::11", NULL });
	run_steps(1);
	ck_assert(is_reported("2001:db8:5::10") && report.cause == UNREACHED_FAMILY);
	ck_assert(!dip_probes_is_testing(&probes, &store, vip_at("2001:db8:5::10")));
	end();
}
END_TEST

START_TEST(three_to_five_muxes_test_a_vip_however_many_there_are)
{
	char name[NAME_BYTES];
	char addr[IP_ADDR_TEXT_BYTES];
	begin();
	for (uint32_t n_muxes = 1; n_muxes <= 400; n_muxes++) {
		(void)text_format(name, sizeof name, "mux%u", n_muxes - 1);
		(void)text_format(addr, sizeof addr, "10.9.%u.%u", n_muxes / 250, n_muxes % 250 + 1);
		put(test_put_node(OBJECT_MUX, name, addr));
		uint32_t n_testers = 0;
		for (uint32_t i = 0; i < n_muxes; i++) {
			dip_probes_fini(&probes);
			dip_probes_init(&probes, &paths, store_mux(&store, i)->name);
			n_testers += run_steps(1) > 0;
		}
		ck_assert(n_testers >= (n_muxes < 3 ? n_muxes : 3) && n_testers <= 5);
	}
	end();
}
END_TEST

SUITE_MAIN("DIP probes", a_dip_that_answers_does_not_hide_another_of_its_host, the_probe_goes_where_the_tunnel_does,
           a_dip_of_a_lost_host_counts_only_if_no_other_is_left,
           a_host_without_the_family_of_a_dip_cannot_send_its_replies,
           three_to_five_muxes_test_a_vip_however_many_there_are)
