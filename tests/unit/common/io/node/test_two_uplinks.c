// Which routed links and bonds a node takes, and what it says of the others.
#include <linux/if_bonding.h>

#include "common/bgp/bgp_config.h"
#include "common/io/netlink/bond.h"
#include "tests/support/suite.h"

#define SECOND ",{'interface':'eth1','address':'10.2.2.1/31','gateways':['10.2.2.0']}"
#define PEER ",{'name':'b','address':'10.2.2.0','as':2}"

static const char GOOD[] =
	"{'name':'n','address':'10.0.9.1/32','tap':'tap0','managers':['10.0.0.11:7400'],"
	"'uplink':{'links':[{'interface':'eth0','address':'10.2.1.1/31','gateways':['10.2.1.0']}" SECOND "]},"
	"'bgp':{'as':1,'peers':[{'name':'a','address':'10.2.1.0','as':2}" PEER "]}}";

static const char UNNUMBERED[] =
	"{'name':'n','address':'10.0.9.1/32','tap':'tap0','managers':['10.0.0.11:7400'],"
	"'uplink':{'links':[{'interface':'eth0','gateways':['fe80::1']},{'interface':'eth1'}]},"
	"'bgp':{'as':1,'peers':[{'name':'a','interface':'eth0','as':2},{'name':'b','interface':'eth1','as':3}]}}";

static const char SINGLE[] =
	"{'name':'n','address':'10.0.9.1/32','gateways':['fe80::1'],'address6':'2001:db8::1/128','tap':'tap0',"
	"'managers':['10.0.0.11:7400'],'uplink':{'interface':'eth0'},"
	"'bgp':{'as':1,'bfd':false,'peers':[{'name':'a','address':'fe80::1','as':2,'password':'p'}]}}";

static struct node_config node;
static struct bgp_file_config bgp;

static struct error read_changed(const char *base, const char *old, const char *new)
{
	char text[1024];
	struct error err = { 0 };
	struct json_reader r;
	json_t *root;
	const char *at = strstr(base, old);
	ck_assert(text_format(text, sizeof text, "%.*s%s%s", (int)(at - base), base, new, at + strlen(old)));
	for (char *quote; (quote = strchr(text, '\'')) != NULL;)
		*quote = '"';
	ck_assert_int_eq(json_read_text(text, strlen(text), &root, &err), 0);
	json_reader_init(&r, root, "", &err);
	node_config_read(&node, &r);
	memset(&bgp, 0, sizeof bgp);
	bgp_config_read(&bgp, &node, &r);
	(void)!json_reader_finish(&r);
	json_decref(root);
	return err;
}

static void assert_says(const char *text, const char *part)
{
	ck_assert_msg(text != NULL && strstr(text, part) != NULL, "no \"%s\" in: %.900s", part, text != NULL ? text : "");
}

START_TEST(each_link_has_its_session_and_the_node_announces_itself)
{
	char text[BIRD_CONFIG_BYTES_MAX];
	struct error err = read_changed(GOOD, "", "");
	ck_assert_str_eq(err.text, "");
	ck_assert_uint_eq(node.n_gateways, 2);
	ck_assert_int_eq(ip_prefix_parse("10.0.4.0/28", &node.encap_sources[node.n_encap_sources++], &err), 0);
	ck_assert_int_eq(bgp_config_text(&bgp, &node, &(struct routes_config){ .table = 100 }, text, &err), 0);
	assert_says(text, "local 10.2.1.1 as 1; neighbor 10.2.1.0");
	assert_says(text, "local 10.2.2.1 as 1; neighbor 10.2.2.0");
	assert_says(text, "route 10.0.9.1/32 via \"tap0\"");
	assert_says(text, "route 10.0.4.0/28 via \"tap0\"");
}
END_TEST

START_TEST(links_that_cannot_work_are_refused_with_the_alternative)
{
	static const char *const rows[][3] = {
		{ SECOND, "", "must contain two links" },
		{ SECOND, SECOND SECOND, "must contain two links" },
		{ SECOND, ",7", "uplink.links[1]" },
		{ "'links'", "'interface':'eth2','links'", "takes the place of" },
		{ "'links'", "'device':'net_bonding0,mode=4','other'", "name a kernel bond" },
		{ "eth1", "eth0", "two different interfaces" },
		{ "'interface':'eth1'", "'device':'0000:3b:00.1'", "two different interfaces" },
		{ "tap0", "eth1", "is the name of the uplink" },
		{ "10.2.2.1/31", "10.2.2.1/16", "make a bond" },
		{ "['10.2.2.0']", "['10.2.3.0']", "one router in the subnet" },
		{ "['10.2.2.0']", "['10.2.2.0','fe80::1']", "one router in the subnet" },
		{ "10.0.9.1/32", "10.0.9.1/24", "must be a /32" },
		{ "10.0.9.1/32", "10.2.1.1/32", "outside their subnets" },
		{ "'tap'", "'address6':'2001:db8::1/128','tap'", "same families" },
		{ "'tap'", "'gateways':['10.2.1.0'],'tap'", "leave this out" },
		{ "'bgp'", "'other'", "without BGP, make a bond" },
		{ PEER, "", "add the gateway of eth1" },
		{ "'as':2", "'as':2,'multihop':2", "must be the gateway" },
		{ "'as':1", "'as':1,'bfd':false", "without BFD use a bond" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct error err = read_changed(GOOD, rows[i][0], rows[i][1]);
		assert_says(err.text, rows[i][2]);
	}
}
END_TEST

static const char *bird_text_of(const char *base, const char *old, const char *new)
{
	static char text[BIRD_CONFIG_BYTES_MAX];
	struct error err = read_changed(base, old, new);
	ck_assert_str_eq(err.text, "");
	ck_assert_int_eq(bgp_config_text(&bgp, &node, &(struct routes_config){ .table = 100 }, text, &err), 0);
	return text;
}

START_TEST(an_unnumbered_router_gets_an_alias_if_its_address_is_unknown_or_repeated)
{
	char name[IP_ADDR_TEXT_BYTES];
	const char *text = bird_text_of(UNNUMBERED, "", "");
	assert_says(text, "neighbor fe80::1 as 2");
	assert_says(text, "neighbor fe80::ffff:2 as 3");
	assert_says(text, "extended next hop on");
	ck_assert_str_eq(node_config_name_gateway(&node, &node.gateways[1], name), "on eth1");
	assert_says(bird_text_of(UNNUMBERED, "'eth1'}", "'eth1','gateways':['fe80::1']}"), "neighbor fe80::ffff:2 as 3");
	assert_says(bird_text_of(UNNUMBERED, "'eth1'}", "'eth1','gateways':['fe80::2']}"), "neighbor fe80::2 as 3");
}
END_TEST

START_TEST(a_single_uplink_is_unnumbered_only_with_a_link_local_peer_and_no_subnet)
{
	assert_says(bird_text_of(SINGLE, "", ""), "route 10.0.9.1/32");
	ck_assert(node.n_links == 1 && node.n_gateways == 2);
	assert_says(bird_text_of(SINGLE, "/32','gateways':[", "/24','gateways':['10.0.9.9',"), "extended next hop on");
	ck_assert_uint_eq(node.n_links, 0);
	(void)bird_text_of(SINGLE, "'address':'fe80::1'", "'address':'2001:db8:7::1','multihop':2");
	ck_assert_uint_eq(node.n_links, 0);
}
END_TEST

START_TEST(unnumbered_links_that_cannot_work_are_refused)
{
	static const char *const rows[][4] = {
		{ UNNUMBERED, "/32", "/24", "must be a /32" },
		{ UNNUMBERED, "fe80::1", "10.2.1.0", "one link-local router" },
		{ UNNUMBERED, ",{'interface':'eth1'}", SECOND, "or neither" },
		{ UNNUMBERED, "'eth1','as'", "'eth2','as'", "not one of the node's uplinks" },
		{ UNNUMBERED, "'as':3", "'as':3,'password':'p'", "signs the router's address" },
		{ UNNUMBERED, "'as':3", "'as':3,'address':'fe80::2'", "takes the place of" },
		{ UNNUMBERED, "'as':3", "'as':3,'multihop':2", "own link" },
		{ UNNUMBERED, "'interface':'eth1','as'", "'address':'fe80::2','as'", "name the \"interface\"" },
		{ UNNUMBERED, "'tap'", "'mtu':1279,'tap'", "at least 1280" },
		{ SINGLE, "['fe80::1']", "['fe80::1','fe80::2']", "one link-local router" },
		{ SINGLE, "/32", "/24", "add an IPv4 gateway" },
		{ GOOD, "'address':'10.2.2.0'", "'interface':'eth1'", "without a subnet" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		const struct error err = read_changed(rows[i][0], rows[i][1], rows[i][2]);
		assert_says(err.text, rows[i][3]);
	}
}
END_TEST

START_TEST(af_xdp_on_a_bond_and_a_member_of_one_are_refused)
{
	struct bond b = { .relation = BOND_BELOW, .name = "bond0" };
	struct error err = { 0 };
	ck_assert_int_eq(bond_check(&b, "bond0", false, &err), 0);
	ck_assert_int_eq(bond_check(&b, "bond0", true, &err), ERR_INVALID);
	assert_says(err.text, "af_packet");
	b.relation = BOND_ABOVE;
	ck_assert_int_eq(bond_check(&b, "eth0", false, &err), ERR_INVALID);
	assert_says(err.text, "\"bond0\"");
}
END_TEST

START_TEST(a_bond_says_what_keeps_it_from_failing_over)
{
	struct bond b = { .mode = BOND_MODE_ALB, .changes_mac = true, .n_members = 1 };
	assert_says(bond_problem(&b), "use mode");
	b.mode = BOND_MODE_ACTIVEBACKUP;
	assert_says(bond_problem(&b), "fail_over_mac");
	b.changes_mac = false;
	assert_says(bond_problem(&b), "set miimon");
	b.miimon_ms = 100;
	assert_says(bond_problem(&b), "fewer than two");
	b.n_members = 2;
	ck_assert_ptr_null(bond_problem(&b));
	b.has_more_members = true;
	assert_says(bond_problem(&b), "too many members");
}
END_TEST

START_TEST(a_member_needs_a_carrier_the_monitor_and_lacp)
{
	const struct bond b = { .mode = BOND_MODE_8023AD };
	struct bond_member m = { .actor_state = LACP_STATE_EXPIRED };
	assert_says(bond_member_problem(&b, &m), "no carrier");
	m.has_carrier = true;
	assert_says(bond_member_problem(&b, &m), "monitor");
	m.is_up = true;
	assert_says(bond_member_problem(&b, &m), "no LACP packets");
	m.actor_state = 0;
	assert_says(bond_member_problem(&b, &m), "aggregation group");
	m.partner_state = LACP_STATE_SYNCHRONIZATION;
	ck_assert_ptr_null(bond_member_problem(&b, &m));
}
END_TEST

START_TEST(a_peers_own_settings_are_refused_where_they_cannot_work)
{
	static const char *const cases[][2] = {
		{ "'as':2,'port':1179", "peers[0].port: needs a shared uplink" },
		{ "'as':2,'source_address':'10.0.9.2'", "peers[0].source_address: needs a shared uplink" },
		{ "'as':2,'bfd':false", "routed \"links\" need it" },
		{ "'as':2,'keepalive_s':9", "peers[0].keepalive_s: " },
		{ "'as':2,'router_id':'0.0.0.0'", "peers[0].router_id: " },
		{ "'as':'any'", "peers[0].as: " },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct error err = read_changed(GOOD, "'as':2", cases[i][0]);
		assert_says(err.text, cases[i][1]);
	}
}
END_TEST

SUITE_MAIN("two-uplinks", each_link_has_its_session_and_the_node_announces_itself,
           links_that_cannot_work_are_refused_with_the_alternative,
           an_unnumbered_router_gets_an_alias_if_its_address_is_unknown_or_repeated,
           a_single_uplink_is_unnumbered_only_with_a_link_local_peer_and_no_subnet,
           unnumbered_links_that_cannot_work_are_refused, af_xdp_on_a_bond_and_a_member_of_one_are_refused,
           a_bond_says_what_keeps_it_from_failing_over, a_peers_own_settings_are_refused_where_they_cannot_work,
           a_member_needs_a_carrier_the_monitor_and_lacp)
