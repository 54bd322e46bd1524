// `hosts.prefixes` stand for hosts that the agent has never heard of.
#include "tests/support/suite.h"

#include "common/model/objects/covered.h"
#include "tests/unit/hostagent/fixture.h"

#define FAR_HOST "198.51.100.7" // not in snat.never

static struct agent_fixture f;

static const char *in_family(const char *ip4, bool is_ip6)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void begin(void)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
}

static void name_prefixes(void)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f.store.settings };
	c.settings.host_prefixes[0] = (struct ip_prefix){ test_addr("198.51.100.0"), 24 };
	c.settings.host_prefixes[1] = (struct ip_prefix){ test_addr(fixture_ip6("198.51.100.0")), 112 };
	c.settings.n_host_prefixes = 2;
	fixture_change(&f, c);
}

// In how many of the two families is a SYN delivered that this source has encapsulated?
static int count_accepted(const char *source)
{
	int n = 0;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct test_tuple t =
			vm_tuple(in_family("192.0.2.9", is_ip6), 4000, in_family("203.0.113.10", is_ip6), 80);
		const struct test_frame syn = test_tcp(&t, TCP_SYN, NULL, 0);
		struct test_frame frame = fixture_encapsulate(in_family(source, is_ip6), in_family("10.1.1.11", is_ip6), &syn);
		n += fixture_inbound(&f, &frame).verdict == AGENT_TO_VM;
	}
	return n;
}

// In how many does a segment of the VM to the far host leave with the DIP as its source?
static int count_plain(uint16_t port, uint8_t flags)
{
	int n = 0;
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		char text[512];
		const struct test_tuple t = vm_tuple(in_family("10.1.1.11", is_ip6), port, in_family(FAR_HOST, is_ip6), 22);
		struct test_frame frame = test_tcp(&t, flags, NULL, 0);
		const struct agent_packet p = fixture_outbound(&f, 0, &frame);
		n += p.verdict == AGENT_TO_UPLINK &&
		     strstr(fixture_text(&p, text, sizeof text), in_family("10.1.1.11", is_ip6)) != NULL;
	}
	return n;
}

START_TEST(only_addresses_in_the_prefixes_may_encapsulate)
{
	begin();
	ck_assert_int_eq(count_accepted(FAR_HOST), 0);
	name_prefixes();
	ck_assert_int_eq(count_accepted(FAR_HOST), 2);
	ck_assert_int_eq(count_accepted("10.0.0.22"), 2);
	ck_assert_int_eq(count_accepted("198.51.101.7"), 0);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_prefix_does_not_vouch_for_a_revoked_node)
{
	struct change host = test_put_node(OBJECT_HOST, "far", FAR_HOST);
	struct change mux = test_put_node(OBJECT_MUX, "mux9", "10.0.0.39");
	host.node.addr6 = test_addr(fixture_ip6(FAR_HOST));
	mux.node.encap_sources[mux.node.n_encap_sources++] = (struct ip_prefix){ test_addr("198.51.100.16"), 28 };
	begin();
	name_prefixes();
	ck_assert(settings_cover_host(&f.store.settings, &host.node));
	host.node.is_revoked = mux.node.is_revoked = true;
	ck_assert(!settings_cover_host(&f.store.settings, &host.node));
	fixture_change(&f, host);
	fixture_change(&f, mux);
	ck_assert_int_eq(count_accepted(FAR_HOST), 0);
	ck_assert(!agent_config_is_encap_source(f.config, test_ip4("198.51.100.17"), ENCAP_TTL));
	ck_assert_int_eq(count_accepted("198.51.100.8"), 2);
	fixture_fini(&f);
}
END_TEST

START_TEST(the_prefixes_are_behind_the_wall)
{
	begin();
	fixture_close_walls(&f);
	ck_assert_int_eq(count_plain(4000, TCP_SYN), 2);
	name_prefixes();
	ck_assert_int_eq(count_plain(4001, TCP_SYN), 0);
	ck_assert_uint_eq(f.agent.counters.drops[DROP_INFRASTRUCTURE], 2);
	fixture_fini(&f);
}
END_TEST

START_TEST(packets_to_the_prefixes_get_no_snat)
{
	begin();
	fixture_add_snat(&f, NULL);
	fixture_add_snat6(&f, NULL);
	name_prefixes();
	ck_assert_int_eq(count_plain(4000, TCP_SYN), 2);
	fixture_fini(&f);
}
END_TEST

START_TEST(an_answer_to_a_host_is_not_taken_for_one_through_the_vip)
{
	begin();
	name_prefixes();
	ck_assert_int_eq(count_plain(8080, TCP_ACK), 2);
	fixture_fini(&f);
}
END_TEST

START_TEST(a_prefix_that_cannot_be_of_hosts_is_refused)
{
	static const char *const prefixes[] = { "10.0.0.0/8", "10.0.0.0/7", "::/0", "0.0.0.0/8", "10.0.0.1/24" };
	for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
		struct cluster_settings s = cluster_settings_default();
		ck_assert_int_eq(ip_prefix_parse(prefixes[i], &s.host_prefixes[s.n_host_prefixes++], NULL), 0);
		ck_assert_int_eq(cluster_settings_validate(&s, NULL), i == 0 ? 0 : ERR_INVALID);
	}
}
END_TEST

START_TEST(all_lists_of_prefixes_may_be_full)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	struct cluster_settings *s = &c.settings;
	struct ip_prefix next = { test_addr("198.51.100.0"), 24 };
	for (; s->n_host_prefixes < LIMIT_HOST_PREFIXES; next.addr.bytes[14]--)
		s->host_prefixes[s->n_host_prefixes++] = next;
	for (; s->n_no_snat < LIMIT_NO_SNAT_PREFIXES; next.addr.bytes[14]--)
		s->no_snat[s->n_no_snat++] = next;
	for (; s->n_closed < LIMIT_CLOSED_PREFIXES; next.addr.bytes[14]--)
		s->closed[s->n_closed++] = next;
	s->infrastructure = WALL_CLOSED;
	ck_assert_int_eq(cluster_settings_validate(s, NULL), 0);
	begin();
	fixture_change(&f, c);
	ck_assert(agent_config_is_inside(f.config, test_ip4(FAR_HOST)));
	ck_assert(count_accepted(FAR_HOST) == 1 && count_plain(4000, TCP_SYN) == 1); // they are all of IPv4
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("host prefixes", only_addresses_in_the_prefixes_may_encapsulate, a_prefix_does_not_vouch_for_a_revoked_node,
           the_prefixes_are_behind_the_wall, packets_to_the_prefixes_get_no_snat,
           an_answer_to_a_host_is_not_taken_for_one_through_the_vip, a_prefix_that_cannot_be_of_hosts_is_refused,
           all_lists_of_prefixes_may_be_full)
