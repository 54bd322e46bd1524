// A flow lives as long as its ground. The configuration follows change by change, in two snapshots, as an agent's does.
#include "common/base/memory.h"
#include "hostagent/core/path/moves/flow_copy.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

#define N_FLOWS 1024
#define CLIENT in_family("198.51.100.7")
#define VIP in_family("203.0.113.40")
#define SNAT_VIP in_family("203.0.113.20")
#define VM0 in_family("10.1.1.11")
#define VM1 in_family("10.1.1.12")
#define PEER in_family("10.1.2.11")
#define NOBODY (-1)

static struct agent_fixture f;
static bool is_ip6;

static const char *in_family(const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

static void apply(struct change c)
{
	struct config_change change;
	struct agent_config *spare;
	ck_assert_int_eq(config_change_init(&change, &f.store, &(struct change_list){ 1, 1, &c }, false), 0);
	if (change.is_all) {
		fixture_change(&f, c);
	} else {
		ck_assert_int_eq(agent_config_create(&f.store, f.host, 4, f.handles, f.config, &spare, NULL), 0);
		ck_assert_int_eq(store_apply(&f.store, &c), 0);
		f.store.version++;
		if (!config_change_is_empty(&change)) {
			ck_assert_int_eq(agent_config_update(spare, &f.store, f.host, f.handles, &change, f.config), 0);
			ck_assert_int_eq(agent_config_update(f.config, &f.store, f.host, f.handles, &change, spare), 0);
		}
		agent_config_destroy(spare);
	}
	config_change_fini(&change);
}

// Returns how many flows are left.
static uint32_t settle(struct change c)
{
	apply(c);
	fixture_pass(&f, 1);
	return f.agent.flows.n_flows;
}

static struct change removal(enum object_kind kind, const char *text)
{
	const struct ip_addr addr = test_addr(text);
	return (struct change){ .key = object_key_of_addr(kind, &addr), .is_delete = true };
}

static struct change service(const char *tenant, const char *dip, uint16_t dip_port)
{
	struct vip_config *vip = test_empty_vip(VIP);
	(void)text_copy(vip->tenant, sizeof vip->tenant, tenant);
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 69, 0, dip, dip_port);
	return test_put_valid_vip(vip);
}

static struct change history(void)
{
	return fixture_history(VIP, IP_PROTO_UDP, 69, (const char *const[]){ VM0, VM1, NULL });
}

static struct change stored(enum object_kind kind, const char *text)
{
	struct change c = removal(kind, text);
	const struct object_key key = c.key;
	ck_assert_int_eq(store_get_change(&f.store, &key, &c), 0);
	return c;
}

static int receiver_of(struct test_frame frame)
{
	const struct agent_packet p = fixture_inbound(&f, &frame);
	return p.verdict == AGENT_TO_VM ? p.port : NOBODY;
}

static int by_mux(const char *dip, struct test_frame inner)
{
	return receiver_of(fixture_encapsulate(in_family("10.0.0.31"), dip, &inner));
}

static struct test_frame datagram(const char *src, uint16_t src_port, const char *dst, uint16_t dst_port)
{
	return test_udp(&(struct test_tuple){ .src = src, .dst = dst, .src_port = src_port, .dst_port = dst_port }, NULL,
	                8);
}

// Which VM gets the client's datagram that a mux sends to this DIP?
static int asks(const char *dip)
{
	return by_mux(dip, datagram(CLIENT, 5001, VIP, 69));
}

static bool leaves_from(const char *source, uint16_t vm_port, const char *dst)
{
	const struct test_tuple t = vm_tuple(VM0, vm_port, dst, 5001);
	struct test_frame frame = test_udp(&t, NULL, 8);
	const struct agent_packet p = fixture_outbound(&f, 0, &frame);
	const uint8_t *ip = p.frame + ETH_BYTES;
	return p.verdict == AGENT_TO_UPLINK &&
	       (is_ip6 ? ip6_addr_equal(ip + 8, test_ip6(source)) : load32(ip + 12) == test_ip4(source));
}

// Ends the world of the family before, and begins that of IPv4 (0) or IPv6 (1): the client has asked the first VM, which has not answered yet.
static bool begin(int family)
{
	if (family > 0)
		fixture_fini(&f);
	if (family > 1)
		return false;
	is_ip6 = family != 0;
	fixture_init(&f, N_FLOWS);
	fixture_add_ip6(&f);
	fixture_change(&f, fixture_cluster());
	(void)settle(service("shop", VM0, 69));
	ck_assert_int_eq(asks(VM0), 0);
	return true;
}

static void begin_snat(void)
{
	fixture_add_snat(&f, NULL);
	fixture_add_snat6(&f, NULL);
	fixture_lease(&f, SNAT_VIP, VM0, 2048, 8, 1);
	ck_assert(leaves_from(VIP, 69, CLIENT) && leaves_from(SNAT_VIP, 4000, CLIENT));
}

static void restart(void)
{
	struct flow_table next;
	ck_assert_int_eq(
		flow_table_attach(&next, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER, f.handles, f.agent.now, NULL),
		0);
	agent_use_flows(&f.agent, &next);
	f.agent.review = (struct flow_review){ 0 };
	agent_config_destroy(f.config);
	ck_assert_int_eq(agent_config_create(&f.store, f.host, 4, f.handles, NULL, &f.config, NULL), 0);
	f.agent.config = f.config;
	fixture_pass(&f, 1);
}

START_TEST(flows_of_a_deleted_vip_or_endpoint_end_in_both_directions)
{
	for (int keeps_vip = 0; keeps_vip < 2; keeps_vip++)
		for (int family = 0; begin(family); family++) {
			ck_assert(leaves_from(VIP, 69, CLIENT));
			ck_assert_uint_eq(settle(keeps_vip ? test_put_vip(fixture_service(VIP, VM0)) : removal(OBJECT_VIP, VIP)),
			                  0);
			ck_assert(asks(VM0) == NOBODY && !leaves_from(VIP, 69, CLIENT));
			ck_assert_uint_eq(f.agent.counters.flows_disowned, 1);
		}
}
END_TEST

START_TEST(a_removed_dip_keeps_its_flows_until_it_is_gone_or_forgotten_or_the_vip_is_another_tenants)
{
	for (int end = 0; end < 3; end++)
		for (int family = 0; begin(family); family++) {
			ck_assert(leaves_from(VIP, 69, CLIENT));
			apply(history());
			ck_assert_uint_eq(settle(service("shop", VM1, 69)), 1);
			ck_assert(asks(VM1) == 0 && leaves_from(VIP, 69, CLIENT));
			struct change c = end == 0 ? history() : end == 1 ? removal(OBJECT_HISTORY, VIP) : service("bank", VM1, 69);
			if (end == 0) {
				c.history->gone = memory_resize(c.history->gone, 1, sizeof *c.history->gone);
				c.history->gone[c.history->n_gone++] = test_addr(VM0);
			}
			ck_assert_uint_eq(settle(c), 0);
			ck_assert(!leaves_from(VIP, 69, CLIENT) && asks(VM0) != 0 && asks(VM1) == 1);
			ck_assert_uint_eq(settle(fixture_keys()), 1);
		}
}
END_TEST

START_TEST(flows_end_when_their_dip_passes_to_another_owner_and_not_with_its_first_tenant)
{
	for (int next = 0; next < 3; next++)
		for (int family = 0; begin(family); family++) {
			struct change renamed = stored(OBJECT_DIP, VM0);
			renamed.dip.vm[0] = 'x';
			begin_snat();
			apply(renamed);
			struct change other = renamed;
			other.dip.vm[0] = other.dip.interface[0] = 'y';
			ck_assert_uint_eq(settle(test_put_policy(VM0, "shop", "")), 2);
			apply(next == 0 ? test_put_policy(VM0, "bank", "") : next == 1 ? removal(OBJECT_DIP_POLICY, VM0) : other);
			ck_assert_uint_eq(settle(fixture_keys()), 0);
			(void)asks(VM0);
			apply(test_put_policy(VM1, "shop", ""));
			ck_assert_uint_eq(settle(test_put_policy(VM1, "bank", "")), 1);
		}
}
END_TEST

START_TEST(snat_flows_end_with_their_vip_also_those_that_begin_before_the_lease_ends)
{
	for (int family = 0; begin(family); family++) {
		begin_snat();
		struct change given = stored(OBJECT_VIP, SNAT_VIP);
		given.vip->tenant[0] = 'x';
		ck_assert_uint_eq(settle(given), 1);
		ck_assert(leaves_from(SNAT_VIP, 4000, CLIENT));
		ck_assert_uint_eq(settle(removal(OBJECT_VIP, SNAT_VIP)), 1);
		(void)leaves_from(SNAT_VIP, 4000, CLIENT);
		fixture_end(&f, SNAT_VIP, VM0, 2048, 1);
		fixture_lease(&f, in_family("203.0.113.21"), VM0, 2048, 8, 2);
		fixture_pass(&f, 1);
		ck_assert(leaves_from(in_family("203.0.113.21"), 4000, CLIENT));
	}
}
END_TEST

START_TEST(a_restarted_agent_ends_flows_by_a_newer_configuration_and_not_by_an_older_one)
{
	for (uint32_t is_older = 0; is_older < 2; is_older++)
		for (int family = 0; begin(family); family++) {
			apply(removal(OBJECT_VIP, VIP));
			f.store.version -= 2 * is_older;
			restart();
			ck_assert_uint_eq(f.agent.flows.n_flows, is_older);
			ck_assert_uint_eq(settle(fixture_keys()), 0);
		}
}
END_TEST

START_TEST(later_fragments_end_with_their_flow)
{
	for (int family = 0; begin(family); family++) {
		for (uint16_t i = 0; i < 3; i++) {
			struct test_frame piece = datagram(CLIENT, 5001, VIP, 69);
			test_set_fragment(&piece, 2 * i, true);
			ck_assert_int_eq(by_mux(VM0, piece), i < 2 ? 0 : NOBODY);
			(void)settle(i == 0 ? fixture_keys() : removal(OBJECT_VIP, VIP));
		}
	}
}
END_TEST

START_TEST(an_answer_from_another_port_lives_by_the_rule_for_the_port_that_was_asked)
{
	for (int family = 0; begin(family); family++) {
		apply(test_put_group("shop", "a", "in udp 69 from anywhere"));
		apply(test_put_policy(VM0, "shop", "a"));
		ck_assert(leaves_from(VIP, 40000, CLIENT));
		ck_assert_uint_eq(settle(test_put_policy(VM1, "bank", "")), 1);
		restart();
		apply(history());
		ck_assert_uint_eq(settle(service("shop", VM1, 6969)), 1);
		ck_assert_uint_eq(settle(test_put_group("shop", "a", "in udp 40000 from anywhere")), 0);
	}
}
END_TEST

START_TEST(a_flow_to_the_port_that_an_endpoint_had_lives_by_the_rule_for_that_port)
{
	for (int family = 0; begin(family); family++) {
		apply(test_put_group("shop", "a", "in udp 69 from anywhere"));
		apply(test_put_policy(VM0, "shop", "a"));
		ck_assert_uint_eq(settle(service("shop", VM0, 6969)), 1);
		ck_assert_uint_eq(settle(test_put_group("shop", "a", "in udp 6969 from anywhere")), 0);
	}
}
END_TEST

START_TEST(a_call_of_a_vm_to_itself_ends_with_its_rule)
{
	for (int family = 0; begin(family); family++) {
		ck_assert_int_eq(by_mux(VM0, datagram(VM0, 5001, VIP, 69)), 0);
		apply(test_put_group("shop", "a", "in udp 69 from group a"));
		ck_assert_uint_eq(settle(test_put_policy(VM0, "shop", "a")), 1);
		ck_assert_uint_eq(settle(test_put_group("shop", "a", "")), 0);
	}
}
END_TEST

START_TEST(a_forbidden_conversation_stays_so_in_the_next_process)
{
	for (int family = 0; begin(family); family++) {
		apply(test_put_group("shop", "a", "in udp 5000 from anywhere"));
		apply(test_put_policy(VM0, "shop", "a"));
		ck_assert_int_eq(receiver_of(datagram(CLIENT, 5001, VM0, 5000)), 0);
		(void)settle(test_put_group("shop", "a", "out any to anywhere"));
		f.agent.counters.flows_forbidden = 0;
		restart();
		ck_assert(!leaves_from(VM0, 5000, CLIENT) && f.agent.counters.flows_forbidden == 0);
	}
}
END_TEST

// `allowed`: the only address in its lists; NULL: it has none.
static struct change whole(const char *addr, const char *allowed)
{
	struct vip_config *vip = test_empty_vip(in_family(addr));
	struct endpoint lists = { 0 };
	if (allowed != NULL)
		test_add_access(&lists, allowed, true);
	vip->vm = (struct vip_vm){
		.dip = test_addr(VM0), .as_is = allowed == NULL, .n_access = lists.n_access, .access = lists.access
	};
	return test_put_valid_vip(vip);
}

START_TEST(the_lists_of_a_whole_vip_hold_at_its_dip)
{
	for (int family = 0; begin(family); family++) {
		apply(whole("203.0.113.50", CLIENT));
		ck_assert_int_eq(receiver_of(datagram(PEER, 5001, VM0, 1)), 0);
		fixture_close_walls(&f);
		ck_assert_int_eq(receiver_of(datagram(PEER, 5001, VM0, 1)), NOBODY);
		ck_assert_int_eq(receiver_of(datagram(PEER, 5001, VM0, 69)), 0); // an endpoint without lists
		ck_assert(leaves_from(VM0, 2, PEER) && receiver_of(datagram(PEER, 5001, VM0, 2)) == 0);
		apply(test_put_policy(PEER, "shop", ""));
		ck_assert_int_eq(receiver_of(datagram(PEER, 5001, VM0, 3)), 0);
		(void)settle(test_put_policy(PEER, "bank", ""));
		ck_assert(!leaves_from(VM0, 3, PEER) && receiver_of(datagram(PEER, 5001, VM0, 3)) == NOBODY);
		apply(whole("203.0.113.51", NULL));
		ck_assert_int_eq(receiver_of(datagram(PEER, 5001, VM0, 3)), 0);
	}
}
END_TEST

START_TEST(clients_of_a_whole_vip_with_lists_need_no_flow_and_errors_about_them_pass)
{
	for (int family = 0; begin(family); family++) {
		ck_assert(leaves_from(VIP, 69, CLIENT));
		fixture_close_walls(&f);
		apply(whole("203.0.113.50", CLIENT));
		ck_assert_int_eq(by_mux(VM0, datagram(CLIENT, 5001, in_family("203.0.113.50"), 1)), 0);
		ck_assert(leaves_from(in_family("203.0.113.50"), 1, CLIENT) && f.agent.flows.n_flows == 1);
		const struct test_tuple router = { .src = in_family("192.0.2.1"), .dst = in_family("203.0.113.50") };
		const struct test_frame sent = datagram(router.dst, 1, CLIENT, 5001);
		ck_assert_int_eq(by_mux(VM0, test_icmp_error(&router, 3, 0, &sent, UINT32_MAX)), 0);
	}
}
END_TEST

START_TEST(a_vm_that_has_always_had_groups_gets_no_keepalive)
{
	for (int family = 0; begin(family); family++) {
		const struct change attachment = stored(OBJECT_DIP, VM0);
		apply(test_put_group("shop", "a", "out any to anywhere"));
		apply(test_put_policy(VM0, "shop", "a"));
		const struct test_frame segment = test_tcp(
			&(struct test_tuple){ .src = PEER, .dst = VM0, .src_port = 5672, .dst_port = 40000 }, TCP_ACK, NULL, 8);
		ck_assert_int_eq(receiver_of(segment), 0);
		apply(removal(OBJECT_DIP, VM0));
		apply(attachment);
		ck_assert(receiver_of(segment) == NOBODY && f.agent.counters.wall_keepalives == 1);
	}
}
END_TEST

START_TEST(a_rule_by_number_lets_in_that_protocol_alone)
{
	for (int family = 0; begin(family); family++) {
		struct change group = test_put_group("shop", "a", "in gre from anywhere");
		group.group->rules[0].traffic.protocol = 112;
		apply(group);
		apply(test_put_policy(VM0, "shop", "a"));
		for (uint8_t protocol = 111; protocol <= 113; protocol++)
			ck_assert_int_eq(
				receiver_of(test_ip_proto(&(struct test_tuple){ .src = PEER, .dst = VM0 }, protocol, NULL, 20)),
				protocol == 112 ? 0 : NOBODY);
	}
}
END_TEST

static struct change whole_vip(const char *tenant, bool denies_client)
{
	const struct access_rule rule = { .prefix = { .addr = test_addr(CLIENT), .bits = is_ip6 ? 128 : 32 } };
	struct vip_config *vip = test_empty_vip(VIP);
	(void)text_copy(vip->tenant, sizeof vip->tenant, tenant);
	vip->vm =
		(struct vip_vm){ .dip = test_addr(VM0), .n_access = denies_client, .access = memory_copy(&rule, sizeof rule) };
	return test_put_valid_vip(vip);
}

START_TEST(flows_of_a_vip_that_has_become_whole_end_with_its_tenant_and_lists)
{
	for (int family = 0; begin(family); family++)
		ck_assert_uint_eq(settle(whole_vip("bank", false)), 0);
	for (int family = 0; begin(family); family++) {
		ck_assert_uint_eq(settle(whole_vip("shop", false)), 1);
		ck_assert_uint_eq(settle(whole_vip("shop", true)), 0);
	}
}
END_TEST

START_TEST(the_next_vm_at_the_same_interface_and_mac_inherits_no_flow_not_even_a_forbidden_one)
{
	for (int family = 0; begin(family); family++) {
		struct change next = stored(OBJECT_DIP, VM0);
		apply(test_put_group("shop", "web", "out any to anywhere"));
		(void)settle(test_put_policy(VM0, "shop", "web"));
		ck_assert(leaves_from(VM0, 4000, PEER));
		ck_assert_uint_eq(settle(test_put_group("shop", "web", "")), 1);
		(void)text_copy(next.dip.vm, sizeof next.dip.vm, "next");
		next.dip.declared = 1;
		ck_assert_uint_eq(settle(next), 0);
	}
}
END_TEST

static uint32_t count_copied_flows(void)
{
	static struct move_message message;
	uint32_t sent[N_FLOWS] = { 0 };
	struct flow_copy copy = { .dip = addr_handles_give(f.handles, test_addr(VM0).bytes), .sent = sent };
	ck_assert(flow_copy_read(&f.agent, &copy, &message));
	return message.n_records;
}

START_TEST(a_move_copies_no_flow_of_an_earlier_owner)
{
	for (int family = 0; begin(family); family++) {
		apply(service("bank", VM0, 69));
		ck_assert_uint_eq(count_copied_flows(), 0);
		fixture_pass(&f, 1);
		ck_assert_int_eq(asks(VM0), 0);
		ck_assert_uint_eq(count_copied_flows(), 1);
	}
}
END_TEST

SUITE_MAIN("review", flows_of_a_vip_that_has_become_whole_end_with_its_tenant_and_lists,
           the_next_vm_at_the_same_interface_and_mac_inherits_no_flow_not_even_a_forbidden_one,
           a_move_copies_no_flow_of_an_earlier_owner, flows_of_a_deleted_vip_or_endpoint_end_in_both_directions,
           a_removed_dip_keeps_its_flows_until_it_is_gone_or_forgotten_or_the_vip_is_another_tenants,
           flows_end_when_their_dip_passes_to_another_owner_and_not_with_its_first_tenant,
           snat_flows_end_with_their_vip_also_those_that_begin_before_the_lease_ends,
           a_restarted_agent_ends_flows_by_a_newer_configuration_and_not_by_an_older_one,
           later_fragments_end_with_their_flow,
           an_answer_from_another_port_lives_by_the_rule_for_the_port_that_was_asked,
           a_flow_to_the_port_that_an_endpoint_had_lives_by_the_rule_for_that_port,
           a_call_of_a_vm_to_itself_ends_with_its_rule, a_forbidden_conversation_stays_so_in_the_next_process,
           the_lists_of_a_whole_vip_hold_at_its_dip,
           clients_of_a_whole_vip_with_lists_need_no_flow_and_errors_about_them_pass,
           a_vm_that_has_always_had_groups_gets_no_keepalive, a_rule_by_number_lets_in_that_protocol_alone)
