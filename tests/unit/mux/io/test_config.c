// The mux's configuration file: what stands in it, and what is refused by which field.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "mux/core/path/burst/vectors.h"
#include "mux/io/config.h"

#define NODE                                                                                                          \
	"\"name\": \"mux1\", \"address\": \"10.0.0.31/24\", \"uplink\": { \"interface\": \"eth0\" }, \"tap\": \"mux0\", " \
	"\"gateways\": [\"10.0.0.1\"], \"managers\": [\"10.0.0.11:7400\"]"
#define ROUTES "\"routes\": { \"interface\": \"vip0\" }"
#define PEER "{ \"name\": \"r1\", \"address\": \"10.0.0.1\", \"as\": 65000 }"

static int read_text(const char *text, struct mux_config *c, struct error *err)
{
	char path[] = "/tmp/mux-config.XXXXXX";
	int fd = mkstemp(path);
	ck_assert_int_ge(fd, 0);
	ck_assert_int_eq(write(fd, text, strlen(text)), (ssize_t)strlen(text));
	close(fd);
	int code = mux_config_read(path, c, err);
	unlink(path);
	return code;
}

static struct mux_config right(const char *text)
{
	static struct mux_config c;
	struct error err;
	ck_assert_msg(read_text(text, &c, &err) == 0, "%s", err.text);
	return c;
}

START_TEST(defaults_are_those_of_the_documentation)
{
	struct mux_config c = right("{ " NODE ", " ROUTES " }");
	ck_assert_uint_eq(c.routes.table, 100);
	ck_assert_uint_eq(c.routes.prefixes.n, 0);
	ck_assert_uint_eq(c.watchdog_ms, 600);
	ck_assert(c.probes_hosts);
	ck_assert_uint_eq(c.drain_on_stop_ms, 5000);
	ck_assert_uint_eq(c.n_workers, 1);
	ck_assert_uint_eq(c.max_pps, 0);
	ck_assert_int_eq(c.oversized, MUX_OVERSIZED_CUT);
	ck_assert_int_eq(c.bgp.mode, BGP_UNMANAGED);
}
END_TEST

START_TEST(what_is_too_long_is_cut_or_dropped)
{
	static struct mux_config bad;
	struct error err;
	struct mux_config c = right("{ " NODE ", " ROUTES ", \"oversized\": \"drop\" }");
	ck_assert_int_eq(c.oversized, MUX_OVERSIZED_DROP);
	c = right("{ " NODE ", " ROUTES ", \"oversized\": \"fragment\" }");
	ck_assert_int_eq(c.oversized, MUX_OVERSIZED_CUT);
	ck_assert_int_ne(read_text("{ " NODE ", " ROUTES ", \"oversized\": \"outer\" }", &bad, &err), 0);
	ck_assert_ptr_nonnull(strstr(err.text, "oversized: must be \"fragment\" or \"drop\""));
}
END_TEST

#define WITH_UPLINK(fields)                                                                                  \
	"{ \"name\": \"mux1\", \"address\": \"10.0.0.31/24\", \"tap\": \"mux0\", \"gateways\": [\"10.0.0.1\"], " \
	"\"managers\": [\"10.0.0.11:7400\"], \"uplink\": { " fields " } }"

START_TEST(a_device_is_polled_without_pause_unless_the_file_says_otherwise)
{
	ck_assert(right(WITH_UPLINK("\"device\": \"3b:00.0\"")).node.uplink_busy_poll);
	ck_assert(right(WITH_UPLINK("\"device\": \"3b:00.0\", \"busy_poll\": true")).node.uplink_busy_poll);
	ck_assert(!right(WITH_UPLINK("\"device\": \"3b:00.0\", \"busy_poll\": false")).node.uplink_busy_poll);
	ck_assert(!right(WITH_UPLINK("\"interface\": \"eth0\"")).node.uplink_busy_poll);
	ck_assert(!right(WITH_UPLINK("\"interface\": \"eth0\", \"busy_poll\": false")).node.uplink_busy_poll);
}
END_TEST

START_TEST(only_a_device_has_offloads_to_turn_off)
{
	static struct mux_config c;
	struct error err = { 0 };
	ck_assert(right(WITH_UPLINK("\"device\": \"3b:00.0\"")).node.uplink_offloads);
	ck_assert(!right(WITH_UPLINK("\"device\": \"3b:00.0\", \"offloads\": false")).node.uplink_offloads);
	ck_assert_int_eq(read_text(WITH_UPLINK("\"interface\": \"eth0\", \"offloads\": false"), &c, &err), ERR_INVALID);
	ck_assert_ptr_nonnull(strstr(err.text, "uplink.offloads: applies only"));
}
END_TEST

START_TEST(an_uplink_may_be_in_a_vlan)
{
	static const struct {
		const char *vlan;
		uint16_t want; // 0: refused
	} cases[] = { { "1", 1 }, { "4094", 4094 }, { "0", 0 }, { "4095", 0 }, { "\"100\"", 0 } };
	ck_assert_uint_eq(right("{ " NODE ", " ROUTES " }").node.uplink_vlan, 0);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		static struct mux_config c;
		char text[512];
		struct error err = { 0 };
		snprintf(
			text, sizeof text,
			"{ \"name\": \"mux1\", \"address\": \"10.0.0.31/24\", \"tap\": \"mux0\", \"gateways\": [\"10.0.0.1\"], "
			"\"managers\": [\"10.0.0.11:7400\"], \"uplink\": { \"device\": \"0000:3b:00.0\", \"vlan\": %s }, " ROUTES
			" }",
			cases[i].vlan);
		ck_assert_int_eq(read_text(text, &c, &err), cases[i].want != 0 ? 0 : ERR_INVALID);
		ck_assert(cases[i].want != 0 ? c.node.uplink_vlan == cases[i].want
		                             : strstr(err.text, "uplink.vlan: must be") != NULL);
	}
}
END_TEST

START_TEST(bgp_has_defaults_for_all_but_the_numbers_and_the_routers)
{
	struct mux_config c = right("{ " NODE ", " ROUTES ", \"bgp\": { \"as\": 65001, \"peers\": [" PEER "] } }");
	ck_assert_int_eq(c.bgp.mode, BGP_WRITTEN);
	ck_assert_uint_eq(c.bgp.bgp.as, 65001);
	ck_assert(ip_addr_equal(&c.bgp.bgp.router_id, &c.node.address.addr));
	ck_assert(c.bgp.bgp.has_bfd);
	ck_assert_uint_eq(c.bgp.bgp.bfd_interval_ms, 100);
	ck_assert_uint_eq(c.bgp.bgp.bfd_multiplier, 3);
	ck_assert_uint_eq(c.bgp.bgp.hold_s, 9);
	ck_assert_uint_eq(c.bgp.bgp.keepalive_s, 3);
	ck_assert(c.bgp.bgp.peers[0].ttl_security);
	ck_assert_str_eq(c.bgp.files.file, "/etc/bird/ananta.conf");
	ck_assert_str_eq(c.bgp.files.program, "/usr/sbin/bird");
	ck_assert_str_eq(c.bgp.files.control, "/run/bird/bird.ctl");
}
END_TEST

START_TEST(all_of_it_can_be_said)
{
	struct mux_config c =
		right("{ " NODE ", \"routes\": { \"interface\": \"vip0\", \"table\": 77, \"prefixes\": [\"203.0.113.0/24\", "
	          "\"2001:db8::/64\"] },"
	          "\"watchdog_ms\": 0, \"drain_on_stop_ms\": 0, \"probe_hosts\": false, \"bgp\": { \"as\": 1, "
	          "\"router_id\": \"1.2.3.4\", \"bfd\": "
	          "false, \"hold_s\": 30,"
	          "\"keepalive_s\": 10, \"file\": \"/a\", \"bird\": \"/b\", \"control\": \"/c\", \"peers\": [{ \"name\": "
	          "\"r1\", \"address\": \"10.9.0.1\","
	          "\"as\": \"65535.65535\", \"password\": \"x y\", \"multihop\": 2, \"ttl_security\": true }] } }");
	ck_assert_uint_eq(c.routes.table, 77);
	ck_assert_uint_eq(c.routes.prefixes.n, 2);
	ck_assert_uint_eq(c.routes.prefixes.items[1].bits, 64);
	ck_assert_uint_eq(c.watchdog_ms, 0);
	ck_assert(!c.probes_hosts);
	ck_assert_uint_eq(c.drain_on_stop_ms, 0);
	ck_assert(!c.bgp.bgp.has_bfd);
	ck_assert_uint_eq(c.bgp.bgp.peers[0].as, UINT32_MAX);
	ck_assert_uint_eq(c.bgp.bgp.peers[0].multihop, 2);
	ck_assert(c.bgp.bgp.peers[0].ttl_security);
	ck_assert_str_eq(c.bgp.bgp.peers[0].password, "x y");
	ck_assert_str_eq(c.bgp.files.control, "/c");
	c = right("{ " NODE ", " ROUTES ", \"bgp\": { \"operator_file\": \"/etc/bird/bird.conf\" } }");
	ck_assert_int_eq(c.bgp.mode, BGP_OPERATOR);
	ck_assert_str_eq(c.bgp.files.operator_file, "/etc/bird/bird.conf");
}
END_TEST

START_TEST(outer_sources_are_a_small_prefix_of_each_family)
{
	struct mux_config c = right("{ " NODE ", " ROUTES " }");
	ck_assert_uint_eq(c.node.n_encap_sources, 0);
	c = right("{ " NODE ", \"address6\": \"2001:db8::31/64\", " ROUTES
	          ", \"encap_sources\": [\"10.0.4.0/28\", \"2001:db8:4::/127\"] }");
	const struct node_info node = node_config_info(&c.node);
	ck_assert_uint_eq(node.n_encap_sources, 2);
	ck_assert_uint_eq(encap_sources_count(&node.encap_sources[0]), 16);
	ck_assert_uint_eq(encap_sources_count(&node.encap_sources[1]), 2);
}
END_TEST

START_TEST(what_is_wrong_is_named_by_its_field)
{
	static const struct {
		const char *more, *complaint;
	} cases[] = {
		{ ROUTES ", \"watchdog_ms\": 100", "watchdog_ms: must be 0 (off) or at least 300" },
		{ ROUTES ", \"watchdog_ms\": 60001", "watchdog_ms: must be 0 to 60000, got 60001" },
#define SOURCES(list) ROUTES ", \"encap_sources\": [" list "]"
		{ SOURCES("\"10.0.4.0/27\""),
		  "encap_sources: 10.0.4.0/27 must have 2 to 16 addresses: /28 to /31 of IPv4, /124 to /127 of IPv6" },
		{ SOURCES("\"10.0.4.1/32\""),
		  "encap_sources: 10.0.4.1/32 must have 2 to 16 addresses: /28 to /31 of IPv4, /124 to /127 of IPv6" },
		{ SOURCES("\"10.0.4.1/28\""), "encap_sources: 10.0.4.1/28 has bits beyond its length" },
		{ SOURCES("\"224.0.4.0/28\""), "encap_sources: 224.0.4.0/28 has no usable host addresses" },
		{ SOURCES("\"2001:db8:4::/124\""),
		  "encap_sources: 2001:db8:4::/124 is of an address family in which the mux has no address" },
		{ SOURCES("\"10.0.0.64/28\""),
		  "encap_sources: 10.0.0.64/28 lies in the segment of the mux's own address; choose "
		  "unused addresses, and route them to the mux" },
		{ SOURCES("\"10.0.4.0/28\", \"10.0.5.0/28\""),
		  "encap_sources: must contain at most one prefix of each address family" },
		{ SOURCES("\"10.0.4.0/28\", \"10.0.5.0/28\", \"10.0.6.0/28\""),
		  "encap_sources: must contain at most one prefix of each address family" },
		{ SOURCES("7"), "encap_sources: must contain prefixes as strings, like \"10.0.4.0/28\", got the number 7" },
		{ SOURCES("\"10.0.4/28\""), "encap_sources: \"10.0.4\" is not an IP address" },
		{ "\"routes\": { \"interface\": \"vip0\", \"prefixes\": [\"203.0.113.1/24\"] }",
		  "routes.prefixes: 203.0.113.1/24 has bits beyond its length" },
		{ "\"routes\": { \"interface\": \"vip0\", \"prefixes\": [\"203.0.113.1\"] }",
		  "routes.prefixes: must contain prefixes as strings, like \"203.0.113.0/24\", got the string "
		  "\"203.0.113.1\"" },
		{ ROUTES ", \"bgp\": { \"router_id\": null, \"divert_community\": null, \"operator_file\": null, "
		         "\"as\": 1, \"peers\": [" PEER "], \"zzz\": null }",
		  "bgp.zzz: unknown field" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [{ \"name\": \"r1\", \"address\": \"10.0.0.1\", \"as\": 1, "
		         "\"password\": null }] }",
		  "bgp.peers[0].password: is null; omit it for a session without a password" },
		{ "\"routes\": { \"interface\": \"vip0\", \"prefixes\": null }",
		  "routes.prefixes: is null; give a list, or omit it" },
		{ ROUTES ", \"bgp\": { }", "bgp.as: is missing" },
		{ ROUTES ", \"bgp\": { \"as\": 1 }", "bgp.peers: is missing" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [] }", "bgp.peers: must contain 1 to 16 routers, got 0" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [{ \"name\": \"r1\" }] }", "bgp.peers[0].address: is missing" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER ", " PEER "] }",
		  "bgp.peers[1].name: \"r1\" is already used by peers[0]" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"bfd\": { \"interval_ms\": 1 } }",
		  "bgp.bfd.interval_ms: must be 10 to 60000, got 1" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"bfd\": 7 }",
		  "bgp.bfd: must be an object ({...}), got the number 7" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"file\": \"bird.conf\" }",
		  "bgp.file: must be an absolute path, got \"bird.conf\"" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"external\": true }", "bgp.as: unknown field" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"restart_s\": 1 }", "bgp.restart_s: unknown field" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"host_prefixes\": [\"10.1.1.0/24\"] }",
		  "bgp.host_prefixes: needs an uplink that the mux shares with the machine's agent" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"operator_file\": \"/bird.conf\" }", "bgp.as: unknown field" },
		{ ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [{ \"name\": \"r1\", \"address\": \"10.0.0.1\", \"as\": 1, "
		         "\"password\": \"\" }] }",
		  "bgp.peers[0].password: must not be empty; omit it instead" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char text[1024];
		static struct mux_config c;
		struct error err = { 0 };
		snprintf(text, sizeof text, "{ " NODE ", %s }", cases[i].more);
		ck_assert_int_eq(read_text(text, &c, &err), ERR_INVALID);
		const char *said = strstr(err.text, ": ") + 2; // behind the file
		ck_assert_str_eq(said, cases[i].complaint);
	}
}
END_TEST

START_TEST(vectors_are_the_best_of_the_cpu_unless_the_file_names_others)
{
	struct mux_config bad;
	struct error err;
	ck_assert_int_eq(right("{ " NODE " }").vectors, vectors_best());
	ck_assert_int_eq(right("{ " NODE ", \"vectors\": \"off\" }").vectors, MUX_VECTORS_OFF);
	ck_assert_int_eq(right("{ " NODE ", \"vectors\": \"avx512\" }").vectors, MUX_VECTORS_AVX512);
	ck_assert_int_ne(read_text("{ " NODE ", \"vectors\": \"sse\" }", &bad, &err), 0);
	ck_assert_ptr_nonnull(strstr(err.text, "vectors: must be \"auto\""));
}
END_TEST

#define FOUR "\"0:0\", \"65535:65535\", \"0:0:0\", \"4294967295:4294967295:4294967295\""
#define SIXTEEN FOUR "," FOUR "," FOUR "," FOUR
#define WITH_COMMUNITIES(list) \
	"{ " NODE ", " ROUTES ", \"bgp\": { \"as\": 1, \"peers\": [" PEER "], \"communities\": " list " } }"

START_TEST(communities_are_standard_or_large_and_at_most_sixteen)
{
	static const char *const wrong[] = {
		"[\"65536:1\"]", "[\"1:65536\"]", "[\"1\"]", "[\"1:\"]", "[\"1:2:3:4\"]",           "[\"1:2:4294967296\"]",
		"[\"1:2));\"]",  "[7]",           "null",    "\"1:2\"",  ("[" SIXTEEN ", \"1:1\"]")
	};
	struct mux_config c = right(WITH_COMMUNITIES("[" SIXTEEN "]"));
	const struct communities *list = &c.bgp.bgp.communities;
	ck_assert_uint_eq(list->n, COMMUNITIES_MAX);
	ck_assert(!list->items[1].is_large && list->items[15].is_large && list->items[15].parts[2] == UINT32_MAX);
	for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
		char text[2048];
		struct error err;
		(void)text_format(text, sizeof text, WITH_COMMUNITIES("%s"), wrong[i]);
		ck_assert_msg(read_text(text, &c, &err) == ERR_INVALID && strstr(err.text, "bgp.communities"), "%s", wrong[i]);
	}
}
END_TEST

SUITE_MAIN("mux configuration", communities_are_standard_or_large_and_at_most_sixteen,
           vectors_are_the_best_of_the_cpu_unless_the_file_names_others, defaults_are_those_of_the_documentation,
           an_uplink_may_be_in_a_vlan, a_device_is_polled_without_pause_unless_the_file_says_otherwise,
           only_a_device_has_offloads_to_turn_off, what_is_too_long_is_cut_or_dropped,
           bgp_has_defaults_for_all_but_the_numbers_and_the_routers, outer_sources_are_a_small_prefix_of_each_family,
           all_of_it_can_be_said, what_is_wrong_is_named_by_its_field)
