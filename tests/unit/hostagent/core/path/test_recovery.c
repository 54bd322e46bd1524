// Connections whose flows have expired or were lost, on two hosts and in both families: queries, answers and resets.
#include "hostagent/core/path/conntrack/recovery.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/balanced_site.h"

constexpr uint32_t IDLE_S = 20;
constexpr uint64_t RETRANSMISSION_US = 250000;
constexpr uint32_t VM_SEQ = 7001; // the client's segments acknowledge this number

static struct balanced_site site;
static const char *client; // its address, as the VMs see it
static const char *local; // the VMs' address in their connections; NULL: their DIPs

static struct agent_fixture *host_of(char vm)
{
	return &site.hosts[vm == 'C'];
}

static struct vip_config *clone_vip(const struct agent_fixture *host)
{
	const struct ip_addr addr = test_addr(balanced_addr(&site, BALANCED_VIP));
	return vip_config_clone(store_lookup_vip(&host->store, &addr));
}

static void change_vip(void (*change)(struct vip_config *))
{
	for (struct agent_fixture *host = site.hosts; host < site.hosts + 2; host++) {
		struct vip_config *vip = clone_vip(host);
		change(vip);
		fixture_change(host, test_put_vip(vip));
	}
}

static char client_sends(uint16_t port)
{
	return balanced_client_sends(&site, port, TCP_ACK);
}

static char client_repeats(uint16_t port, uint64_t after_us)
{
	balanced_wait(&site, after_us);
	return client_sends(port);
}

// Returns the VMs that have got a query since the last call, and stores the last query's TCP header.
static const char *take_queries(struct tcp_header *ret_query)
{
	static char vms[8];
	uint32_t n = 0;
	uint8_t frame[AGENT_FRAME_BYTES_MAX];
	for (int host = 0; host < 2; host++) {
		for (struct agent_packet p; agent_next_idle_frame(&site.hosts[host].agent, frame, &p);) {
			ck_assert(p.verdict == AGENT_TO_VM && test_checksums_ok(p.frame, p.len, nullptr) && n < sizeof vms - 1);
			vms[n++] = (char)('A' + 2 * host + p.port);
			memcpy(ret_query, p.frame + p.len - sizeof *ret_query, sizeof *ret_query);
		}
	}
	vms[n] = '\0';
	return vms;
}

static struct tcp_header expect_queries(const char *vms)
{
	struct tcp_header query = {};
	const char *asked = take_queries(&query);
	ck_assert_msg(strlen(asked) == strlen(vms) && strspn(vms, asked) == strlen(vms), "asked %s, want %s", asked, vms);
	return query;
}

static enum agent_verdict vm_sends(char vm, uint16_t port, uint8_t flags, uint32_t seq, uint32_t ack)
{
	const struct test_tuple t = { .src = local != nullptr ? balanced_addr(&site, local) : balanced_dip(&site, vm),
		                          .dst = balanced_addr(&site, client),
		                          .src_port = local != nullptr ? 80 : 9000,
		                          .dst_port = port,
		                          .src_mac = &host_of(vm)->config->ports[vm == 'B'].mac };
	struct test_frame frame = test_tcp(&t, flags, nullptr, 0);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&frame) + frame.len - sizeof *tcp);
	tcp->seq = be32_from(seq);
	tcp->ack = be32_from(ack);
	test_fix_checksums(&frame);
	return fixture_outbound(host_of(vm), vm == 'B', &frame).verdict;
}

static enum agent_verdict vm_confirms(char vm, uint16_t port)
{
	return vm_sends(vm, port, TCP_ACK, VM_SEQ, site.isn + 1);
}

static void vm_denies(char vm, uint16_t port)
{
	const uint32_t n_flows = host_of(vm)->agent.flows.n_flows;
	ck_assert_int_eq(vm_sends(vm, port, TCP_RST, VM_SEQ - RECOVERY_ACK_LAG, 0), AGENT_DROP);
	ck_assert_uint_eq(host_of(vm)->agent.flows.n_flows, n_flows);
}

// Sends a segment from another client than the site's usual one to the DIP of a VM.
static char arrives_from(const char *source, uint16_t port, char vm)
{
	const struct test_tuple t = {
		.src = balanced_addr(&site, source), .dst = balanced_addr(&site, BALANCED_VIP), .src_port = port, .dst_port = 80
	};
	const struct test_frame inner = test_tcp(&t, TCP_ACK, nullptr, 0);
	return balanced_arrives(&site, vm,
	                        fixture_encapsulate(balanced_addr(&site, "10.0.0.31"), balanced_dip(&site, vm), &inner));
}

// Returns the port of a connection in a bucket of A that the agents do not know.
static uint16_t begin(bool is_ip6)
{
	client = BALANCED_CLIENT;
	local = nullptr;
	balanced_init(&site, is_ip6, 256);
	balanced_configure(&site, "AC");
	for (int i = 0; i < 2; i++)
		memset(&site.hosts[i].agent.strays, 0, sizeof site.hosts[i].agent.strays);
	return balanced_port_of(&site, 'A');
}

#define IN_BOTH_FAMILIES(name)                       \
	static void name##_story(uint16_t port);         \
	START_TEST(name)                                 \
	{                                                \
		for (int family = 0; family < 2; family++) { \
			name##_story(begin(family != 0));        \
			balanced_fini(&site);                    \
		}                                            \
	}                                                \
	END_TEST                                         \
	static void name##_story(uint16_t port)

static void expect_recovery(uint16_t port, char vm, char other)
{
	ck_assert_int_eq(client_sends(port), '-');
	const struct tcp_header query = expect_queries((char[]){ vm, other, '\0' });
	ck_assert(query.flags == TCP_ACK && be32_to(query.seq) == site.isn && be32_to(query.ack) < VM_SEQ - 1);
	vm_denies(other, port);
	ck_assert_int_eq(vm_confirms(vm, port), AGENT_TO_UPLINK);
	ck_assert_int_eq(client_repeats(port, RETRANSMISSION_US), vm);
	expect_queries("");
}

IN_BOTH_FAMILIES(the_owner_or_the_candidate_gets_its_connection_back)
{
	expect_recovery(port, 'C', 'A');
	expect_recovery(balanced_port_of(&site, 'A'), 'A', 'C');
	balanced_configure(&site, "AB");
	expect_recovery(balanced_port_of(&site, 'A'), 'B', 'A');
}

IN_BOTH_FAMILIES(an_earlier_owner_gets_its_connection_back)
{
	balanced_configure(&site, "C,A");
	expect_recovery(port, 'C', 'A');
}

static void remove_c(struct vip_config *vip)
{
	vip->endpoints[0].n_dips = 2;
}

IN_BOTH_FAMILIES(a_removed_backend_gets_its_connection_back)
{
	balanced_configure(&site, "C,A");
	change_vip(remove_c);
	expect_recovery(port, 'C', 'A');
}

static void keep_the_vip(struct vip_config *vip)
{
	vip->endpoints[0].as_is = true;
	for (uint32_t i = 0; i < vip->endpoints[0].n_dips; i++)
		vip->endpoints[0].dips[i].port = 80;
}

IN_BOTH_FAMILIES(two_vms_of_one_host_that_keep_the_vip_are_told_apart)
{
	(void)port;
	balanced_configure(&site, "AB");
	change_vip(keep_the_vip);
	local = BALANCED_VIP;
	expect_recovery(balanced_port_of(&site, 'A'), 'B', 'A');
}

IN_BOTH_FAMILIES(a_client_inside_the_data_centre_gets_its_connection_back)
{
	client = "10.1.1.12";
	ck_assert_int_eq(arrives_from(client, port, 'A'), '-');
	expect_queries("AC");
	vm_denies('A', port);
	ck_assert_int_eq(vm_confirms('C', port), AGENT_TO_UPLINK);
	ck_assert_int_eq(arrives_from(client, port, 'A'), 'C');
}

IN_BOTH_FAMILIES(a_vm_gets_back_its_call_to_itself)
{
	client = BALANCED_VIP;
	ck_assert_int_eq(arrives_from("10.1.2.11", port, 'A'), '-');
	expect_queries("AC");
	ck_assert_int_eq(vm_confirms('C', port), AGENT_DROP);
	ck_assert_int_eq(arrives_from("10.1.2.11", port, 'A'), 'C');
}

IN_BOTH_FAMILIES(another_connection_with_the_same_ports_is_not_taken_for_it)
{
	ck_assert_int_eq(client_sends(port), '-');
	expect_queries("AC");
	ck_assert_int_eq(vm_sends('C', port, TCP_ACK, VM_SEQ + (1u << 30), site.isn + 1), AGENT_DROP);
	ck_assert_int_eq(vm_sends('A', port, TCP_ACK, VM_SEQ, site.isn + (1u << 30)), AGENT_DROP);
	ck_assert_uint_eq(site.hosts[0].agent.flows.n_flows + site.hosts[1].agent.flows.n_flows, 0);
}

IN_BOTH_FAMILIES(a_connection_that_no_vm_has_is_reset_after_the_usual_wait)
{
	for (uint64_t us = 0; us < STRAY_PATIENCE_US; us += 900000) {
		ck_assert_int_eq(client_repeats(port, 900000), '-');
		ck_assert_int_eq(client_sends(port), '-');
		expect_queries("AC");
		vm_denies('A', port);
		vm_denies('C', port);
	}
	ck_assert_int_eq(client_repeats(port, 900000), 'A');
	ck_assert_int_eq(vm_sends('A', port, TCP_RST, VM_SEQ, 0), AGENT_TO_UPLINK);
}

IN_BOTH_FAMILIES(the_candidate_is_asked_first_even_after_many_other_strays)
{
	struct agent *owner = &site.hosts[0].agent;
	for (uint64_t i = 0; i < 2 * STRAY_SLOTS; i++)
		strays_note(&owner->strays, &(struct stray){ hash_mix64(i), strays_owner_bits(i, 1), IDLE_S }, owner->now);
	balanced_wait(&site, 2 * STRAY_PATIENCE_US);
	ck_assert_int_eq(client_sends(port), '-');
	expect_recovery(port, 'C', 'A');
}

static void deny_the_client(struct vip_config *vip)
{
	test_add_access(&vip->endpoints[0], site.is_ip6 ? "2001:db8::/32" : "198.51.100.0/24", false);
}

IN_BOTH_FAMILIES(no_vm_is_asked_about_a_client_that_the_walls_refuse)
{
	change_vip(deny_the_client);
	ck_assert_int_eq(client_sends(port), '-');
	expect_queries("");
}

static void shorten_idle_time(struct vip_config *vip)
{
	vip->idle_tcp_s = IDLE_S;
}

static void connect_to_c(uint16_t port, const char *generations_afterwards)
{
	balanced_configure(&site, "C");
	ck_assert_int_eq(balanced_client_sends(&site, port, TCP_SYN), 'C');
	ck_assert_int_eq(balanced_vm_sends(&site, 'C', port, TCP_SYN | TCP_ACK), AGENT_TO_UPLINK);
	ck_assert_int_eq(client_sends(port), 'C');
	balanced_configure(&site, generations_afterwards);
	change_vip(shorten_idle_time);
}

IN_BOTH_FAMILIES(an_idle_flow_of_a_moved_bucket_stays_while_its_vm_answers)
{
	connect_to_c(port, "C,A");
	ck_assert_int_eq(client_sends(port), 'C');
	expect_queries("");
	for (int i = 0; i < 3; i++) {
		fixture_pass(host_of('C'), IDLE_S);
		expect_queries("C");
		ck_assert_int_eq(vm_confirms('C', port), AGENT_DROP);
	}
	fixture_pass(host_of('C'), IDLE_S + flow_state_timeout_s(FLOW_ASKED));
	ck_assert_uint_eq(host_of('C')->agent.flows.n_flows, 0);
}

IN_BOTH_FAMILIES(an_idle_flow_of_the_candidate_expires_and_returns_each_time)
{
	connect_to_c(port, "C,AC");
	fixture_pass(host_of('C'), IDLE_S);
	expect_queries("");
	ck_assert_uint_eq(host_of('C')->agent.flows.n_flows, 0);
	for (int i = 0; i < 3; i++) {
		expect_recovery(port, 'C', 'A');
		fixture_pass(host_of('A'), IDLE_S);
		fixture_pass(host_of('C'), IDLE_S);
	}
}

SUITE_MAIN("recovery", the_owner_or_the_candidate_gets_its_connection_back, an_earlier_owner_gets_its_connection_back,
           a_removed_backend_gets_its_connection_back, two_vms_of_one_host_that_keep_the_vip_are_told_apart,
           a_client_inside_the_data_centre_gets_its_connection_back, a_vm_gets_back_its_call_to_itself,
           another_connection_with_the_same_ports_is_not_taken_for_it,
           a_connection_that_no_vm_has_is_reset_after_the_usual_wait,
           the_candidate_is_asked_first_even_after_many_other_strays,
           no_vm_is_asked_about_a_client_that_the_walls_refuse,
           an_idle_flow_of_a_moved_bucket_stays_while_its_vm_answers,
           an_idle_flow_of_the_candidate_expires_and_returns_each_time)
