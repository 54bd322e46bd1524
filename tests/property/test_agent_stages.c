// All features of the agent at once, in random combinations, on so few addresses and ports that they meet: plain traffic, endpoints, SNAT, whole
// VIPs, as_is endpoints and SNAT, calls to the own VIP, chains, walls, small MTUs, errors and fragments. Of two agents, one gets bursts. The other is asked to explain each
// packet, and then gets it on the scalar path. All three must agree.
#include <stdlib.h>
#include <string.h>

#include "common/packet/sample_packet.h"
#include "hostagent/core/path/explain/agent_explain.h"
#include "tests/property/agent_twins.h"
#include "tests/support/suite.h"

enum { WHOLE = 1, GROUPS = 2, HISTORY = 4, SMALL_MTU = 8, NO_SNAT = 16, AS_IS = 32, N_WORLDS = 64 };
enum { VIAS = 64, LISTS = 128, DIRECT = 256, PEERS = 512, N_EXTRAS = 16 }; // each world draws some of these
enum { N_BURSTS = 180, BURST = 10, N_KEPT = 16, UPLINK = 2 };

#define ANY_OF(t, list) (list)[twins_pick(t, sizeof(list) / sizeof *(list))]

static const char *const dips[] = { "10.1.1.11", "10.1.1.12" };
static const char *const vips[] = { "203.0.113.10", "203.0.113.10", "203.0.113.11", "203.0.113.20",
	                                "203.0.113.50", "203.0.113.51", "203.0.113.52" };
static const char *const remotes[] = { "198.51.100.7", "198.51.100.7", "10.1.2.11",
	                                   "10.1.1.11",    "10.1.1.12",    "10.0.0.31" };
static const uint16_t ports[] = { 80, 53, 8080, 5353, 2048, 40000 };

// Frames that may come again, and answers to those that went through: by the VM's port, or UPLINK.
static struct test_frame kept[UPLINK + 1][N_KEPT];
static struct agent_explainer *explainer;

static const char *of(bool is_ip6, const char *ip4)
{
	return is_ip6 ? fixture_ip6(ip4) : ip4;
}

// A whole VIP of another host, which Fastpath reaches.
static void add_peer(struct agent_fixture *f, bool is_ip6)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = f->store.settings };
	struct vip_config *v = test_empty_vip(of(is_ip6, vips[6]));
	c.settings.fastpath[c.settings.n_fastpath++] =
		(struct ip_prefix){ test_addr(of(is_ip6, "203.0.113.0")), is_ip6 ? 112 : 24 };
	v->vm.dip = test_addr(of(is_ip6, "10.1.2.11"));
	fixture_change(f, c);
	fixture_change(f, test_put_valid_vip(v));
}

static void add_features(struct agent_fixture *f, unsigned features, bool is_ip6)
{
	fixture_change(f, test_put_valid_vip(fixture_service(of(is_ip6, "203.0.113.11"), of(is_ip6, dips[0]))));
	for (int i = 0; (features & NO_SNAT) != 0 && i < 2; i++)
		fixture_change(f, test_put_valid_vip(fixture_service(of(is_ip6, i == 0 ? "203.0.113.20" : "203.0.113.21"),
		                                                     of(is_ip6, dips[1]))));
	for (int i = 0; (features & WHOLE) != 0 && i < 2; i++) {
		struct vip_config *v = test_empty_vip(of(is_ip6, vips[4 + i]));
		v->vm = (struct vip_vm){ .dip = test_addr(of(is_ip6, dips[i])),
			                     .as_is = i == 1,
			                     .is_direct = (features & DIRECT) != 0 };
		if ((features & LISTS) != 0) {
			struct endpoint lists = { 0 };
			test_add_access(&lists, is_ip6 ? "2001:db8::10:1:2:11/128" : "10.1.2.11/32", false);
			v->vm.access = lists.access;
			v->vm.n_access = lists.n_access;
		}
		fixture_change(f, test_put_valid_vip(v));
	}
	for (int i = 0; (features & AS_IS) != 0 && i < 2; i++) {
		struct vip_config *v = fixture_as_is(of(is_ip6, vips[i == 0 ? 0 : 5]));
		if (i == 1 && (features & WHOLE) != 0)
			v->vm = (struct vip_vm){ .dip = test_addr(of(is_ip6, dips[1])), .as_is = true };
		fixture_change(f, test_put_valid_vip(i == 0 ? fixture_snat_as_is(v) : v));
		fixture_lease(f, of(is_ip6, vips[0]), of(is_ip6, dips[i]), i == 0 ? 2048 : 40000, 8, 50);
	}
	if ((features & LISTS) != 0)
		fixture_add_access(f, of(is_ip6, vips[2]), 80, is_ip6 ? "2001:db8::10:1:0:0/96" : "10.1.0.0/16", false);
	if ((features & PEERS) != 0)
		add_peer(f, is_ip6);
	for (int i = 0; (features & GROUPS) != 0 && i < 2; i++)
		fixture_change(f, test_put_policy(of(is_ip6, dips[i]), "shop", "web"));
}

static void set_up(struct agent_fixture *f, unsigned features)
{
	static const char *const generations[] = { "10.1.2.11", "10.1.1.11 10.1.2.11", NULL };
	static const uint16_t mtus[AGENT_PORTS_MAX] = { 1280, 1500 };
	fixture_change(f, fixture_cluster());
	if ((features & VIAS) != 0)
		fixture_add_vias(f);
	if ((features & (GROUPS | LISTS)) != 0)
		fixture_close_walls(f);
	if ((features & GROUPS) != 0) {
		fixture_change(
			f, test_put_group("shop", "web",
		                      "in tcp 2000-9000 from anywhere, in udp 5353 from anywhere, in icmp from group web, "
		                      "out tcp 80-9000 to anywhere, out udp to anywhere, out icmp to anywhere"));
	}
	add_features(f, features, false);
	add_features(f, features, true);
	if ((features & HISTORY) != 0)
		fixture_change(f, fixture_two_histories(vips[0], generations, generations));
	if ((features & SMALL_MTU) != 0) {
		agent_put_port_mtus(&f->agent, mtus);
		f->agent.uplink_mtu = f->agent.settings.mtu = 1330;
	}
}

// ---- Frames ----

static struct test_frame packet_of(struct twins *t, const struct test_tuple *tuple)
{
	static const uint8_t flags[] = {
		TCP_SYN, TCP_SYN, TCP_ACK, TCP_ACK, TCP_SYN | TCP_ACK, TCP_FIN | TCP_ACK, TCP_RST
	};
	static const uint8_t others[] = { 50, 132, 136, IP_PROTO_IPIP };
	static const uint32_t sizes[] = { 4, 12, 16, 16, 16, 1264, 1400 };
	const uint32_t n = ANY_OF(t, sizes);
	const unsigned kind = twins_pick(t, 12);
	const uint8_t echoes[] = { t->is_ip6 ? ICMP6_ECHO : ICMP_ECHO, t->is_ip6 ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY };
	if (kind < 5)
		return test_tcp(tuple, ANY_OF(t, flags), NULL, n);
	if (kind < 9)
		return test_udp(tuple, NULL, n);
	if (kind == 9)
		return test_icmp(tuple, ANY_OF(t, echoes), 0, 2048, 1, NULL, n);
	if (kind == 10)
		return test_ip_proto(tuple, ANY_OF(t, others), NULL, n);
	const struct test_tuple back = {
		.src = tuple->dst, .dst = tuple->src, .src_port = tuple->dst_port, .dst_port = tuple->src_port
	};
	const struct test_frame inside = test_udp(&back, NULL, 0);
	return test_icmp_error(tuple, t->is_ip6 ? ICMP6_UNREACHABLE : ICMP_UNREACHABLE, t->is_ip6 ? 4 : 3, &inside,
	                       UINT32_MAX);
}

static struct test_frame new_frame(struct twins *t, uint16_t side)
{
	t->is_ip6 = twins_pick(t, 2) == 0;
	const bool is_to_vip = twins_pick(t, side == UPLINK ? 2 : 5) == 0;
	const char *own = side == 1 && twins_pick(t, 3) == 0 ? vips[5] : dips[side % 2];
	own = twins_pick(t, 5) == 0 ? vips[0] : own;
	const char *other = side == UPLINK ? ANY_OF(t, dips) : ANY_OF(t, remotes);
	struct test_tuple tuple = { .src = of(t->is_ip6, side == UPLINK ? ANY_OF(t, remotes) : own) };
	tuple.dst = of(t->is_ip6, is_to_vip ? ANY_OF(t, vips) : other);
	tuple.src_port = side == UPLINK && twins_pick(t, 2) == 0 ? 40000 : ANY_OF(t, ports);
	tuple.dst_port = side != UPLINK && twins_pick(t, 2) == 0 ? 40000 : ANY_OF(t, ports);
	if (side != UPLINK)
		tuple.src_mac = side == 0 ? &FIXTURE_VM1_MAC : &FIXTURE_VM2_MAC;
	struct test_frame f = packet_of(t, &tuple);
	if (twins_pick(t, 12) == 0)
		test_set_fragment(&f, twins_pick(t, 2) == 0 ? 0 : 200, true);
	if (side != UPLINK || !is_to_vip || twins_pick(t, 8) == 0)
		return f;
	if (t->one.config->local_vias.n > 0 && twins_pick(t, 2) == 0)
		return fixture_encapsulate(of(!t->is_ip6, "10.0.0.31"), of(!t->is_ip6, "10.2.1.11"), &f);
	return fixture_encapsulate(of(t->is_ip6, "10.0.0.31"), of(t->is_ip6, dips[twins_pick(t, 5) == 0]), &f);
}

static struct test_frame next_frame(struct twins *t, uint16_t side)
{
	struct test_frame *f = &kept[side][twins_pick(t, N_KEPT)];
	if (f->len == 0 || twins_pick(t, 3) == 0)
		*f = new_frame(t, side);
	return *f;
}

static void keep_answer(struct twins *t, const struct agent_packet *p)
{
	struct parsed ip;
	if (test_parse(p->frame, p->len, &ip) != DROP_NONE || !packet_has_ports(&ip) || twins_pick(t, 2) == 0)
		return;
	struct test_frame *f = &kept[p->verdict == AGENT_TO_VM ? p->port : UPLINK][twins_pick(t, N_KEPT)];
	*f = (struct test_frame){ .offset = TEST_HEADROOM, .len = p->len };
	memcpy(test_data(f), p->frame, p->len);
	memcpy(test_data(f), p->frame + MAC_BYTES, MAC_BYTES);
	memcpy(test_data(f) + MAC_BYTES, p->frame, MAC_BYTES);
	sample_packet_reverse(test_data(f) + ETH_BYTES);
}

// ---- Checks ----

// False: explain does not show this packet's way. It follows no fragments.
static bool explain(struct twins *t, struct test_frame *f, uint16_t side, struct explain_answer *ret_answer)
{
	struct explain_query q = { .is_from_vm = side != UPLINK,
		                       .src = test_addr(dips[side % 2]),
		                       .inner.n_packet = (uint16_t)(f->len - ETH_BYTES) };
	struct parsed ip;
	if (q.inner.n_packet > EXPLAIN_PACKET_BYTES || test_parse(test_data(f), f->len, &ip) != DROP_NONE)
		return false;
	if (ip_protocol_is_tunnel(ip.protocol) &&
	    frame_parse(test_data(f), f->len, ip.l4_off, ip.protocol == IP_PROTO_IP6, &ip) != DROP_NONE)
		return false;
	memcpy(q.inner.packet, test_data(f) + ETH_BYTES, q.inner.n_packet);
	agent_explain(explainer, &t->other.agent, &q, ret_answer);
	// The port of a connection that is replaced, or that gives way, is free by the time SNAT chooses.
	const bool frees_port = tcp_is_syn(ip.tcp_flags) && ret_answer->flow[0] != '\0';
	return !frees_port && t->other.agent.flows.n_flows + 2 < t->other.agent.flows.capacity;
}

static void expect_explained(const struct explain_answer *answer, const struct agent_packet *p)
{
	ck_assert_str_eq(answer->reason, p->reason != DROP_NONE ? drop_reason_name(p->reason) : "");
	char text[512];
	ck_assert_msg((answer->outer.n_packet > 0) == (p->verdict == AGENT_TO_VM || p->verdict == AGENT_TO_UPLINK),
	              "explained as %u, but verdict %u: %s", answer->verdict, p->verdict,
	              test_format(p->frame, p->len, text, sizeof text));
	ck_assert_mem_eq(answer->outer.packet, p->frame + ETH_BYTES, answer->outer.n_packet);
}

static void send_burst(struct twins *t, uint32_t n)
{
	static struct test_frame frames[2][BURST];
	struct agent_packet packets[BURST];
	struct explain_answer answer;
	const uint16_t side = (uint16_t)twins_pick(t, UPLINK + 1);
	for (uint32_t i = 0; i < n; i++) {
		frames[0][i] = frames[1][i] = next_frame(t, side);
		packets[i] =
			(struct agent_packet){ .frame = test_data(&frames[0][i]), .len = frames[0][i].len, .port = side % 2 };
	}
	(side == UPLINK ? agent_inbound : agent_outbound)(&t->one.agent, packets, n);
	for (uint32_t i = 0; i < n; i++) {
		struct agent_packet p = { .frame = test_data(&frames[1][i]), .len = frames[1][i].len, .port = side % 2 };
		const bool is_explained = explain(t, &frames[1][i], side, &answer);
		(side == UPLINK ? agent_inbound_scalar : agent_outbound_scalar)(&t->other.agent, &p, 1);
		twins_expect_same_packet(t, &packets[i], &p);
		// A packet that comes back to its own VM meets the flow that it has just opened, which explain does not see.
		if (is_explained && (p.in.origin == FROM_VM || p.in.port != side))
			expect_explained(&answer, &p);
		if (p.verdict == AGENT_TO_VM || p.verdict == AGENT_TO_UPLINK)
			keep_answer(t, &p);
	}
}

static void pass_time(struct agent *a, uint64_t now_us)
{
	struct agent_released ignored;
	agent_set_now(a, mono_from_us(now_us));
	while (agent_next_fragment(a, &ignored))
		;
}

// A second flow with one of its keys would hide it.
static void expect_each_flow_is_found(const struct agent *a)
{
	for (const struct flow_entry *e = a->flows.entries; e < a->flows.entries + a->flows.high_water; e++)
		for (enum flow_direction direction = FLOW_INBOUND; e->state != FLOW_FREE && direction <= FLOW_REPLY;
		     direction++)
			ck_assert_ptr_eq(flow_of_key(a, flow_entry_key(&a->flows, e, direction)), e);
}

// The burst path of whole VIPs does not see the flows that its own burst begins, so those worlds have bursts of one.
START_TEST(burst_path_scalar_path_and_explain_agree_with_all_features_at_once)
{
	struct agent_counters sums = { 0 };
	struct twins *t = calloc(1, sizeof *t);
	const unsigned seed = test_seed();
	explainer = agent_explainer_create();
	for (unsigned features = 0; features < N_WORLDS; features++) {
		const uint32_t n = (features & WHOLE) != 0 ? 1 : BURST;
		memset(kept, 0, sizeof kept);
		twins_begin(t, seed + features);
		const unsigned extras = twins_pick(t, N_EXTRAS) * N_WORLDS;
		set_up(&t->one, features | extras);
		set_up(&t->other, features | extras);
		for (uint32_t i = 0; i < N_BURSTS * BURST / n; i++) {
			t->now_us += twins_pick(t, 20000 * n);
			pass_time(&t->one.agent, t->now_us);
			pass_time(&t->other.agent, t->now_us);
			send_burst(t, n);
		}
		twins_expect_same_state(t);
		expect_each_flow_is_found(&t->one.agent);
#define X(name, type, help) sums.name += t->one.agent.counters.name;
		AGENT_PATH_COUNTERS(X)
#undef X
		twins_end(t);
	}
	agent_explainer_destroy(explainer);
	free(t);
	const uint64_t reached[] = { sums.local_packets, sums.outbound_plain_packets, sums.whole_inbound_packets,
		                         sums.flows_tracked, sums.flows_to_self,          sums.flows_as_is,
		                         sums.snat_flows,    sums.chain_forwarded,        sums.mtu_told,
		                         sums.fragments,     sums.fastpath_packets };
	for (size_t i = 0; i < sizeof reached / sizeof *reached; i++)
		ck_assert_msg(reached[i] > 0, "feature %zu was never reached", i);
}
END_TEST

SUITE_MAIN("agent stages", burst_path_scalar_path_and_explain_agree_with_all_features_at_once)
