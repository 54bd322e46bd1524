// The verdicts on the prefixes of VMs, in a network that the test plays.
#include "mux/core/health/prefix_probes.h"

#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

constexpr uint32_t DECISIVE_STEPS =
	PREFIX_PROBES_QUIET_STEPS + 2 * (PATH_PROBES_DECISIVE + 5) * PREFIX_PROBES_RETRY_STEPS;

static struct store store;
static struct path_probes paths;
static struct prefix_probes probes;
static struct mono_time now;
static struct ip_prefix refused; // by the routers; no bits: none
static struct ip_addr closed; // the DIP whose port is closed
static enum { HOST_ANSWERS, HOST_IS_OLD, HOST_IS_SILENT } host_state;

static void put(struct change c)
{
	ck_assert_int_eq(store_apply(&store, &c), 0);
}

static void put_dip(const char *dip)
{
	put(test_put_dip(dip, "host1", "tap0"));
}

static void put_host(const char *addr6)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	host.node.addr6 = addr6 != nullptr ? test_addr(addr6) : (struct ip_addr){};
	host.node.prefixes[host.node.n_prefixes++] = (struct ip_prefix){ test_addr("10.1.0.0"), 16 };
	put(host);
}

// The site has only IPv4, and no VIP.
static void begin(void)
{
	struct change settings = { .key.kind = OBJECT_SETTINGS };
	settings.settings.network_prefixes[settings.settings.n_network_prefixes++] =
		(struct ip_prefix){ test_addr("198.18.0.0"), 15 };
	now = mono_from_us(1000000);
	refused = (struct ip_prefix){};
	closed = (struct ip_addr){};
	host_state = HOST_ANSWERS;
	store_init(&store);
	put(settings);
	put(test_put_node(OBJECT_MUX, "mux0", "10.0.0.30"));
	put(test_put_node(OBJECT_HOST, "host2", "10.0.0.22"));
	put_host(nullptr);
	put_dip("10.1.1.11");
	path_probes_init(&paths, true, false, now);
	prefix_probes_init(&probes, &paths, "mux0");
}

static void end(void)
{
	prefix_probes_fini(&probes);
	path_probes_fini(&paths);
	store_fini(&store);
}

static struct ip_addr addr_of(const struct pin_addr *pin)
{
	struct ip_addr addr;
	memcpy(addr.bytes, pin->bytes, sizeof addr.bytes);
	return addr;
}

static void play_network(struct path_note note)
{
	const struct ip_addr dst = addr_of(&note.addr);
	const struct ip_addr asked = addr_of(&note.next);
	if (host_state == HOST_IS_SILENT || (refused.bits != 0 && ip_prefix_contains(&refused, &dst)))
		return;
	if (note.asks_route && host_state == HOST_ANSWERS)
		note.next = ip_addr_equal(&asked, &closed) ? (struct pin_addr){} : note.addr;
	if (!ip_addr_equal(&dst, &closed))
		prefix_probes_on_answer(&probes, &note);
}

// Returns the number of probes.
static uint32_t run_steps(uint32_t n_steps)
{
	struct path_note notes[PREFIX_PROBES_PER_STEP];
	uint32_t n_sent = 0;
	while (n_steps-- > 0) {
		now = mono_add_us(now, PATH_PROBES_STEP_US);
		const uint32_t n = prefix_probes_step(&probes, &store, now, notes);
		for (uint32_t i = 0; i < n; i++)
			play_network(notes[i]);
		n_sent += n;
	}
	return n_sent;
}

// Returns the only prefix with a fault, or NULL.
static const struct probed_prefix *find_fault(void)
{
	const struct probed_prefix *found = nullptr;
	for (uint32_t i = 0; i < probes.prefixes.n; i++) {
		const struct probed_prefix *x = keyed_array_at(&probes.prefixes, i);
		ck_assert(x->verdict == PREFIX_WELL || found == nullptr);
		found = x->verdict != PREFIX_WELL ? x : found;
	}
	return found;
}

static void assert_lasting(enum prefix_verdict verdict)
{
	for (uint32_t i = 0; i < 3 * DECISIVE_STEPS; i++) {
		run_steps(1);
		ck_assert_int_eq(find_fault() != nullptr ? find_fault()->verdict : PREFIX_WELL, verdict);
	}
}

START_TEST(a_prefix_that_answers_does_not_hide_another_of_its_host)
{
	begin();
	put_dip("198.18.0.2");
	refused = (struct ip_prefix){ test_addr("198.18.0.0"), 15 };
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_UNREACHED);
	ck_assert(strcmp(find_fault()->key.host, "host1") == 0 && find_fault()->key.bits == 15);
	put((struct change){ .key = object_key_of_addr(OBJECT_DIP, &find_fault()->tested), .is_delete = true });
	closed = test_addr("198.18.0.2");
	run_steps(DECISIVE_STEPS);
	ck_assert(find_fault() == nullptr && probes.prefixes.n == 1);
	end();
}
END_TEST

START_TEST(each_dip_gets_its_turn_and_a_closed_port_hides_no_fault)
{
	begin();
	put_dip("10.1.1.12");
	put_dip("10.1.1.13");
	closed = test_addr("10.1.1.11");
	assert_lasting(PREFIX_WELL);
	refused = (struct ip_prefix){ test_addr("10.1.1.12"), 32 };
	run_steps(DECISIVE_STEPS + 3 * PREFIX_PROBES_QUIET_STEPS);
	assert_lasting(PREFIX_UNREACHED);
	ck_assert(ip_addr_equal(&find_fault()->tunnel_dst, &refused.addr));
	refused.bits = 0;
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_WELL);
	end();
}
END_TEST

// Each lost probe may cost one of the few errors that a router sends, about one in two seconds.
START_TEST(probes_of_a_closed_port_leave_most_of_the_routers_errors_to_the_vips)
{
	begin();
	closed = test_addr("10.1.1.11");
	const uint32_t n_lost_in_a_minute = run_steps(60'000'000 / PATH_PROBES_STEP_US) / 2; // each is followed by a query
	ck_assert(n_lost_in_a_minute > 0 && n_lost_in_a_minute <= 8);
	end();
}
END_TEST

START_TEST(a_host_that_is_silent_or_does_not_know_the_query_gets_no_verdict)
{
	begin();
	refused = (struct ip_prefix){ test_addr("10.1.0.0"), 16 };
	for (host_state = HOST_IS_OLD; host_state <= HOST_IS_SILENT; host_state++)
		assert_lasting(PREFIX_WELL);
	end();
}
END_TEST

START_TEST(a_family_that_the_host_or_all_muxes_lack_is_named)
{
	begin();
	put_dip("fd00:a::2");
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_HOST_LACKS_FAMILY);
	put_host("2001:db8::21");
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_MUXES_LACK_FAMILY);
	struct change mux = test_put_node(OBJECT_MUX, "mux1", "10.0.0.31");
	mux.node.addr6 = test_addr("2001:db8::31");
	put(mux);
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_WELL);
	end();
}
END_TEST

START_TEST(lost_pings_to_the_networks_prefix_count_only_where_pings_are_known_to_pass)
{
	begin();
	struct change member = test_put_dip("198.18.0.2", "host1", "tap1");
	member.dip.locator = test_addr("10.1.1.254");
	member.dip.locator_stage = LOCATOR_ALONE;
	put(member);
	probes.may_ping = true;
	refused = (struct ip_prefix){ test_addr("198.18.0.0"), 32 };
	assert_lasting(PREFIX_WELL);
	refused.bits = 0;
	run_steps(DECISIVE_STEPS);
	refused.bits = 32;
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_UNREACHED);
	ck_assert_str_eq(find_fault()->key.host, "");
	probes.may_ping = false; // the mux is drained
	run_steps(DECISIVE_STEPS);
	assert_lasting(PREFIX_WELL);
	end();
}
END_TEST

START_TEST(the_probes_that_a_host_gets_grow_neither_with_its_vms_nor_with_the_muxes)
{
	char text[NAME_BYTES];
	begin();
	for (uint32_t i = 0; i < 5000; i++) {
		text_format(text, sizeof text, "10.1.%u.%u", 2 + i / 250, 1 + i % 250);
		put_dip(text);
	}
	for (uint32_t i = 1; i < 60; i++) {
		text_format(text, sizeof text, "mux%u", i);
		put(test_put_node(OBJECT_MUX, text, "10.0.0.30"));
	}
	uint32_t n_sent = 0;
	for (uint32_t i = 0; i < 60; i++) {
		text_format(text, sizeof text, "mux%u", i);
		prefix_probes_fini(&probes);
		prefix_probes_init(&probes, &paths, text);
		n_sent += run_steps(5 * PREFIX_PROBES_PASS_STEPS - 1); // four passes
	}
	ck_assert_uint_eq(n_sent, 3 * 4);
	end();
}
END_TEST

SUITE_MAIN("prefix probes", a_prefix_that_answers_does_not_hide_another_of_its_host,
           each_dip_gets_its_turn_and_a_closed_port_hides_no_fault,
           probes_of_a_closed_port_leave_most_of_the_routers_errors_to_the_vips,
           a_host_that_is_silent_or_does_not_know_the_query_gets_no_verdict,
           a_family_that_the_host_or_all_muxes_lack_is_named,
           lost_pings_to_the_networks_prefix_count_only_where_pings_are_known_to_pass,
           the_probes_that_a_host_gets_grow_neither_with_its_vms_nor_with_the_muxes)
