// What a shared uplink needs of a node's file, and its next hop.
#include "common/model/shared_names.h"
#include "common/bpf/loader/shared_uplink.h"
#include "tests/support/suite.h"

static struct node_config node;

static struct error read_with(const char *fields)
{
	char text[512];
	struct error err = { 0 };
	struct json_reader r;
	json_t *root;
	ck_assert(
		text_format(text, sizeof text, "{'name':'n','address':'10.0.0.9/24','managers':['10.0.0.9:7400'],%s}", fields));
	for (char *quote; (quote = strchr(text, '\'')) != NULL;)
		*quote = '"';
	ck_assert_int_eq(json_read_text(text, strlen(text), &root, &err), 0);
	json_reader_init(&r, root, "", &err);
	node_config_read(&node, &r);
	node_config_default_tap(&node, ROLE_AGENT);
	(void)!json_reader_finish(&r);
	json_decref(root);
	return err;
}

START_TEST(a_shared_uplink_needs_only_its_interface)
{
	ck_assert_int_eq(read_with("'uplink':{'interface':'absent0','shared':true}").code, 0);
	ck_assert(node.uplink_is_shared && node.mtu == 1500);
	ck_assert_str_eq(node.tap, SHARED_AGENT_TAP);
	ck_assert_str_eq(node.uplink_driver, "af_packet");
	ck_assert_int_eq(
		read_with(
			"'uplink':{'interface':'e','shared':true,'driver':'auto'},'tap':'t','mtu':1400,'gateways':['10.0.0.1']")
			.code,
		0);
	ck_assert(node.mtu == 1400 && node.n_gateways == 1 && !node.uplink_is_auto);
	ck_assert_str_eq(node.tap, "t");
}

START_TEST(what_cannot_be_shared_is_refused_by_its_field)
{
	static const char *const cases[][2] = {
		{ "'uplink':{'device':'0000:3b:00.0','shared':true}", "uplink.shared" },
		{ "'uplink':{'interface':'e','shared':1}", "uplink.shared" },
		{ "'uplink':{'interface':'e','shared':true,'vlan':7}", "uplink.vlan" },
		{ "'uplink':{'interface':'e','shared':true,'driver':'af_xdp'}", "uplink.driver" },
		{ "'uplink':{'interface':'e','shared':false},'tap':'t'", "gateways" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct error err = read_with(cases[i][0]);
		ck_assert_msg(strstr(err.text, cases[i][1]) != NULL, "%s: %s", cases[i][0], err.text);
	}
}

START_TEST(the_kernel_stays_the_next_hop_and_is_never_asked)
{
	const struct mac next_hop = { { SHARED_NEXT_HOP } };
	const struct mono_time later = mono_from_us(2ull * NEIGHBOR_CONFIRM_US);
	struct neighbor_table ip4 = { 0 };
	struct neighbor_table ip6 = { .is_ip6 = true };
	uint8_t frame[NEIGHBOR_FRAME_BYTES];
	shared_uplink_route(&ip4, &ip6);
	ck_assert_uint_eq(neighbor_table_step(&ip4, later, frame) + neighbor_table_step(&ip6, later, frame), 0);
	neighbor_table_on_arp(&ip4, &(struct arp_info){ .sender_mac = { { 2 } } }, later); // a probe, from 0.0.0.0
	ck_assert_mem_eq(neighbor_table_select(&ip4, 0), &next_hop, sizeof next_hop);
}

SUITE_MAIN("shared-config", a_shared_uplink_needs_only_its_interface, what_cannot_be_shared_is_refused_by_its_field,
           the_kernel_stays_the_next_hop_and_is_never_asked)
