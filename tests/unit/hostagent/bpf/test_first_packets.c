// The flows that the filters open by themselves.
#include "common/bpf/loader/address_sets.h"
#include "tests/unit/common/bpf/builds.h"
#include "tests/unit/hostagent/bpf/twin_agents.h"

enum { N_CLIENTS = 40 };

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

START_TEST(short_connections_questions_and_floods_never_reach_the_worker)
{
	begin();
	warm_both_ports();
	for (uint16_t port = 1000; port < 1100; port++) {
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { port, 7 }, "SsADdAfFa" });
		run_whole((struct talk){ 1, port, IP_PROTO_TCP, { port + 9000u, 70 }, "SsADdFfA" }); // the same port again
		run_whole((struct talk){ 2, port, IP_PROTO_TCP, .script = "Ss" });
		run_whole((struct talk){ 3, port, IP_PROTO_UDP, .script = "Dd" });
	}
	record_sync_catch_up(&cached.agent);
	ck_assert(totals.n_left == 0 && cached.agent.counters.cache_opened == 400);
	end();
}

START_TEST(a_deny_stops_a_flow_that_the_worker_has_not_heard_of_yet)
{
	struct talk t = { 1, 1000, IP_PROTO_TCP, .script = "SsAD" };
	begin();
	warm_both_ports();
	ck_assert(step(&t) && step(&t) && step(&t) && totals.n_left == 0);
	deny("198.51.100.1");
	ck_assert(!rig_carries(&rig, make(&t, false, TCP_ACK, 10), 0));
	t.port++;
	ck_assert(!rig_carries(&rig, make(&t, false, TCP_SYN, 0), 0));
	rig.action = CACHE_REPLY;
	t.port--;
	ck_assert(!rig_carries(&rig, make(&t, true, TCP_ACK, 10), 0));
	pass_second();
	pass_second();
	ck_assert_uint_eq(cached.agent.flows.n_flows, 2 * CACHE_HOT_PACKETS);
	end();
}

START_TEST(a_datagram_that_an_earlier_owner_may_know_opens_no_flow)
{
	begin();
	warm_both_ports();
	for (int i = 0; i < 2; i++) {
		fixture_change(i == 0 ? &plain : &cached, fixture_cluster());
		const char *const owners[] = { addr("10.1.2.11"), backend(), NULL };
		fixture_change(i == 0 ? &plain : &cached, fixture_history(addr(VIP), IP_PROTO_UDP, 53, owners));
	}
	flow_cache_review(rig.cache);
	ck_assert(!step(&(struct talk){ 1, 1000, IP_PROTO_UDP, .script = "D" }));
	end();
}

// Beside VMs, the worker reads all records for any new connection, so the machine loses its VMs here.
static void set_limit(struct agent_fixture *f, bool is_of_client)
{
	struct vip_config *vip = fixture_service(addr(VIP), backend());
	*(is_of_client ? &vip->endpoints[0].max_client_connections : &vip->endpoints[0].max_connections) = 1;
	fixture_change(f, test_put_vip(vip));
	for (uint32_t i = f->config->n_dips; !agent_rig_serves_vm && i-- > 0;)
		if (!agent_config_is_machine(f->config, f->config->dips[i].ref))
			fixture_change(f, (struct change){ .key = object_key_of_addr(OBJECT_DIP, &f->config->dips[i].dip),
			                                   .is_delete = true });
	ck_assert(reach_has_vms(&f->agent) == agent_rig_serves_vm);
}

// Of three connections from ports near this one, the first is too slow, the second gets in and ends, and the third
// finds no room.
static void compete_for_one_place(uint16_t port, const char *end)
{
	struct talk slow = { 1, port, IP_PROTO_TCP, .script = "SsA" };
	struct talk t = { 1, port + 1, IP_PROTO_TCP, .script = "SsADdDd" };
	cached.agent.news.has_caught_up = false; // as in each iteration of the worker's loop
	ck_assert(step(&slow) && step(&slow));
	while (*t.script != '\0')
		ck_assert(step(&t));
	ck_assert(!step(&slow) && !step(&(struct talk){ 1, port + 2, IP_PROTO_TCP, .script = "S" }));
	const uint32_t n_left = totals.n_left;
	for (t.script = end; *t.script != '\0';)
		ck_assert(step(&t));
	ck_assert_uint_eq(totals.n_left, n_left);
}

// The filters carry the ends of the connections, and the worker has no pause in which to read of them.
START_TEST(a_limit_is_exact_for_a_client_that_reconnects_at_once)
{
	static const char *const ends[] = { "Ff", "fF", "R", "r", "F" };
	for (int is_of_client = 0; is_of_client < 2; is_of_client++) {
		begin();
		warm_both_ports();
		set_limit(&plain, is_of_client);
		set_limit(&cached, is_of_client);
		flow_cache_review(rig.cache);
		for (size_t i = 0; i < countof(ends); i++)
			compete_for_one_place((uint16_t)(1000 + 10 * i), ends[i]);
		cached.agent.news.has_caught_up = false;
		ck_assert(step(&(struct talk){ 1, 2000, IP_PROTO_TCP, .script = "S" }));
		end_without_comparing();
	}
}

static struct talk random_talk(unsigned *seed, uint32_t client)
{
	static const char *const of_tcp[] = { "SsADdAfFa", "SsADdFfA", "SsAR", "SsADr",
		                                  "Sr",        "Ss",       "S",    "SsADdDdDdDdDdDdDdDdDdDdDdDdFfA" };
	static const char *const of_udp[] = { "Dd", "D", "DDd", "DdDdDdDdDdDdDdDdDdDdDdDd" };
	const bool is_tcp = pick(seed, 3) > 0;
	struct talk t = { client,
		              (uint16_t)(1000 + pick(seed, 20)),
		              is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP,
		              { (uint32_t)rand_r(seed), (uint32_t)rand_r(seed) },
		              is_tcp ? of_tcp[pick(seed, 8)] : of_udp[pick(seed, 4)] };
	// After a client's RST, a worker counts the next SYN only if it is accepted. The filters can ask for the socket.
	t.port += strchr(t.script, 'R') != NULL ? 100 : 0;
	return t;
}

START_TEST(random_conversations_end_alike_whenever_the_worker_reads_the_news)
{
	unsigned seed = test_seed();
	struct talk talks[N_CLIENTS] = { 0 };
	begin();
	deny("198.51.100.3");
	for (int i = 1; i <= 30000; i++) {
		struct talk *t = &talks[pick(&seed, N_CLIENTS)];
		if (t->script == NULL || *t->script == '\0')
			*t = random_talk(&seed, (uint32_t)(t - talks) + 1);
		if (!step(t))
			t->script = NULL;
		else if (strcmp(t->script, "sAR") == 0) // see random_talk
			ck_assert(step(t));
		if (pick(&seed, 50) == 0)
			record_sync_catch_up(&cached.agent);
		if (pick(&seed, 2000) == 0)
			flow_cache_review(rig.cache);
		if (i % 1000 == 0) {
			assert_alike();
			pass_second();
		}
	}
	ck_assert_uint_gt(totals.n_carried, totals.n_left);
	end();
}

static bool scalar(struct test_frame *frame, void *user)
{
	return agent_rig_process(&plain, frame, false);
}

START_TEST(the_filters_open_a_flow_only_for_a_packet_for_which_the_worker_would)
{
	begin();
	deny("198.51.100.3");
	warm_both_ports();
	rig.action = CACHE_UNWRAP;
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct talk t = { .client = 1, .port = 1000, .protocol = is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP };
		const struct test_frame first = make(&t, false, TCP_SYN, 0);
		rig_compare(&rig, &first, scalar, NULL, &totals);
	}
	ck_assert(totals.n_flows == 2 && totals.n_carried > 100 && totals.n_left > 100);
	end();
}

START_TEST(a_mapped_address_in_a_tunnel_of_ipv6_does_not_pass_for_the_mux_or_the_machine)
{
	begin();
	warm_both_ports();
	for (int is_dst = 0; is_ip6 && is_dst < 2; is_dst++) {
		struct test_frame f = make(&(struct talk){ 1, 1000, .protocol = IP_PROTO_TCP }, false, TCP_SYN, 0);
		struct ip6_header *outer = (struct ip6_header *)(test_data(&f) + ETH_BYTES);
		memcpy(is_dst ? outer->dst : outer->src, test_addr(is_dst ? MACHINE : MUX).bytes, IP6_ADDR_BYTES);
		ck_assert(!send_to_both(f, false));
	}
	end();
}

// The worker still has the first flow, so another VIP's flow to the same backend port needs another client port.
START_TEST(only_the_worker_gives_out_a_tuple_that_the_machine_has_used_directly)
{
	begin();
	warm_both_ports();
	for (int is_tcp = 0; is_tcp < 2; is_tcp++) {
		struct talk t = { .client = 1, .port = 1000, .protocol = is_tcp ? IP_PROTO_TCP : IP_PROTO_UDP };
		struct test_frame translated = make(&t, false, TCP_SYN, 0);
		rig.action = CACHE_UNWRAP;
		ck_assert(rig_run(&rig, &translated, 0));
		const struct record_table *records = &rig.filter_set.replies.records;
		for (uint32_t place = 0; place < RECORD_SMALL_BLOCKS * RECORD_SLOTS; place++) // all flows end
			record_table_at(records, place)->was_reset = record_table_at(records, place)->is_forgotten = true;
		ck_assert(!rig_run(&rig, &translated, 0) && rig.verdict == TC_ACT_UNSPEC);
		ck_assert(!rig_carries(&rig, make(&t, false, TCP_SYN, 0), 0) && rig.verdict == TC_ACT_REDIRECT);
		rig.action = CACHE_REPLY;
		ck_assert(!rig_carries(&rig, make(&t, true, TCP_SYN | TCP_ACK, 0), 0) && rig.verdict == TC_ACT_UNSPEC);
	}
	end_without_comparing();
}

// Registers a mux with link-local sources at the agent and its filters, and returns the first source of the family.
static const char *put_spreading_mux(const char *name, const char *address, bool sends_max_ttl)
{
	struct change mux = test_put_node(OBJECT_MUX, name, address);
	mux.node.sends_max_ttl = sends_max_ttl;
	mux.node.n_encap_sources = 1;
	ck_assert_int_eq(ip_prefix_parse(is_ip6 ? "fe80::a9fe:4010/124" : "169.254.64.16/28", mux.node.encap_sources, NULL),
	                 0);
	fixture_change(&cached, mux);
	ck_assert(address_sets_follow_muxes(&rig.filter_set, &cached.store));
	return is_ip6 ? "fe80::a9fe:4013" : "169.254.64.19";
}

// Returns how many of the filters and the worker accept a SYN in a tunnel with this source and TTL.
static int count_accepting(const char *source, uint8_t ttl)
{
	static uint16_t port = 1000;
	const struct test_tuple t = { .src = addr("198.51.100.1"), .dst = addr(VIP), .src_port = port++, .dst_port = 80 };
	const struct test_frame inner = test_tcp(&t, TCP_SYN, NULL, 0);
	struct test_frame frame = fixture_encapsulate(source, backend(), &inner);
	test_data(&frame)[ETH_BYTES + (is_ip6 ? 7 : 8)] = ttl;
	test_fix_checksums(&frame);
	rig.action = CACHE_UNWRAP;
	const int n_filters = rig_carries(&rig, frame, 0);
	return n_filters + agent_rig_process(&cached, &frame, false);
}

START_TEST(a_link_local_source_needs_the_highest_ttl_unless_a_mux_with_a_lower_one_has_it)
{
	begin();
	warm_both_ports();
	const char *source = put_spreading_mux("high", "10.0.0.41", true);
	ck_assert_int_eq(count_accepting(source, 254), 0);
	ck_assert_int_eq(count_accepting(source, 255), 2);
	ck_assert_int_eq(count_accepting(source, 254), 0);
	ck_assert_int_eq(count_accepting(addr(MUX), 63), 2);
	(void)put_spreading_mux("low", "10.0.0.42", false);
	ck_assert_int_eq(count_accepting(source, 63), 2);
	(void)put_spreading_mux("low", "10.0.0.42", true);
	ck_assert_int_eq(count_accepting(source, 63), 0);
	end_without_comparing();
}

int main(void)
{
	const TTest *const tests[] = { short_connections_questions_and_floods_never_reach_the_worker,
		                           a_deny_stops_a_flow_that_the_worker_has_not_heard_of_yet,
		                           a_datagram_that_an_earlier_owner_may_know_opens_no_flow,
		                           random_conversations_end_alike_whenever_the_worker_reads_the_news,
		                           a_link_local_source_needs_the_highest_ttl_unless_a_mux_with_a_lower_one_has_it,
		                           the_filters_open_a_flow_only_for_a_packet_for_which_the_worker_would,
		                           a_limit_is_exact_for_a_client_that_reconnects_at_once,
		                           // only for the machine:
		                           a_mapped_address_in_a_tunnel_of_ipv6_does_not_pass_for_the_mux_or_the_machine,
		                           only_the_worker_gives_out_a_tuple_that_the_machine_has_used_directly };
	static const char *const names[] = { "first packets, IPv4", "first packets, IPv6", "first packets of a VM, IPv4",
		                                 "first packets of a VM, IPv6" };
	int status = 0;
	for (int i = 0; i < 4; i++) {
		is_ip6 = i % 2;
		agent_rig_serves_vm = i >= 2;
		status |= builds_run_suite(names[i], tests, sizeof tests / sizeof *tests - (agent_rig_serves_vm ? 2 : 0));
	}
	return status;
}
