// Tenants cannot tell how many shards their host has. Four VMs, clients and the host's prober hold random conversations through a host of one
// shard and one of several: by DIPs, endpoints, SNAT, whole VIPs and the outside address, with errors, fragments and large frames, while the endpoint
// goes from VM to VM. Everybody must get the same frames from both hosts, and explain must say the same.
#include <arpa/inet.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "tests/property/shards/sharded_host.h"
#include "tests/support/suite.h"

#define SERVICE "203.0.113.60"
#define SNAT_VIP "203.0.113.20"
#define WHOLE "203.0.113.50"
#define DIRECT "203.0.113.51"
#define OUTSIDE "192.0.2.200"
#define ANY_OF(list) (list)[pick(sizeof(list) / sizeof *(list))]

enum { IP6 = 1, GROUPS = 2, FASTPATH = 4, AFFINITY = 8, SMALL_MTU = 16, N_WORLDS = 32 };
enum { AS_IS = N_WORLDS, VIAS = 2 * N_WORLDS, BY_LOAD = 4 * N_WORLDS, ASKS_SEVERAL = 8 * N_WORLDS }; // by chance
enum { N_FLOWS = 2048, N_TALKS = 12, N_STEPS = 300 };
enum role { HAS_SNAT, HAS_BLOCK, HAS_WHOLE, HAS_DIRECT };

// A conversation, as the side sees it that speaks next.
struct talk {
	uint16_t side;
	uint8_t protocol;
	uint32_t n_said; // 0: it is over, or has not begun
	char own[INET6_ADDRSTRLEN];
	char other[INET6_ADDRSTRLEN];
	uint16_t own_port;
	uint16_t other_port;
	struct test_frame heard;
};

static const char *const dips[N_VMS] = { "10.1.1.11", "10.1.1.12", "10.1.1.13", "10.1.1.14" };
static struct sharded_host one, many;
static unsigned seed, features, first_role, first_owner, n_owners;
static uint16_t n_talks;
static struct mono_time now;

static unsigned pick(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static bool has(unsigned feature)
{
	return (features & feature) != 0;
}

static const char *of(const char *ip4)
{
	return has(IP6) ? fixture_ip6(ip4) : ip4;
}

static const char *dip_that(enum role role)
{
	return of(dips[(first_role + role) % N_VMS]);
}

static const char *owner(unsigned generation)
{
	return of(dips[(first_owner + generation) % N_VMS]);
}

// Of the other family.
static const char *via_of(unsigned vm)
{
	static const char *const vias[N_VMS] = { "10.2.1.11", "10.2.1.12", "10.2.1.13", "10.2.1.14" };
	return has(IP6) ? vias[vm % N_VMS] : fixture_ip6(vias[vm % N_VMS]);
}

// ---- The world ----

static bool is_to(const uint8_t *frame, const char *ip4)
{
	return has(IP6) ? ip6_addr_equal(frame + ETH_BYTES + 24, test_ip6(of(ip4)))
	                : load32(frame + ETH_BYTES + 16) == test_ip4(ip4);
}

static bool is_by_load(void)
{
	return has(BY_LOAD) && !has(AFFINITY) && n_owners == N_VMS;
}

// An owner that asks several backends keeps notes between their answers, which a dry run across shards cannot do.
static bool asks_several(void)
{
	return is_by_load() && has(ASKS_SEVERAL);
}

// Returns the VM that owns the bucket of a TCP segment to the service, or else the last generation's VM.
static unsigned find_owner(const uint8_t *frame)
{
	const struct agent *a = &one.shards[0].agent;
	const struct ip_addr vip = test_addr(of(SERVICE));
	struct bucket_owners bucket;
	struct parsed ip;
	if (is_by_load() && test_parse(frame, TEST_FRAME_BYTES, &ip) == DROP_NONE && ip.protocol == IP_PROTO_TCP) {
		const struct flow_tuple t = { .remote = ip.src,
			                          .vip = agent_lookup_ref(a, &vip),
			                          .remote_port = ip.src_port,
			                          .vip_port = ip.dst_port,
			                          .protocol = IP_PROTO_TCP,
			                          .remote6 = ip.is_ip6 ? parsed_src6(frame, &ip) : NULL };
		for (unsigned vm = 0; vm < N_VMS && chain_owners(a, &t, &bucket); vm++) {
			const struct ip_addr dip = test_addr(of(dips[vm]));
			if (addr_ref_equal(bucket.dips[0], agent_lookup_ref(a, &dip)))
				return vm;
		}
	}
	return (first_owner + n_owners - 1) % N_VMS;
}

// In every other generation the mux is out of date about the whole VIP's VM.
static const char *route(const uint8_t *frame)
{
	if (is_to(frame, SERVICE))
		return has(VIAS) ? via_of(find_owner(frame)) : of(dips[find_owner(frame)]);
	if (is_to(frame, SNAT_VIP))
		return dip_that(HAS_SNAT);
	if (is_to(frame, WHOLE))
		return dip_that(n_owners % 2 == 0 ? HAS_BLOCK : HAS_WHOLE);
	bool is_here = is_to(frame, DIRECT) || is_to(frame, OUTSIDE);
	for (uint32_t i = 0; i < N_VMS; i++)
		is_here |= is_to(frame, dips[i]);
	return is_here ? "" : NULL;
}

// The last generation of TCP has all VMs, so a candidate is on the owner's shard in one host, and often not in the
// other.
static void balance_by_load(struct endpoint *e, struct endpoint_history *h)
{
	struct generation *g = &h->generations[h->n_generations - 1];
	e->balance = BALANCE_LOAD;
	e->dips = memory_resize(e->dips, N_VMS, sizeof *e->dips);
	g->members = memory_resize(g->members, N_VMS, sizeof *g->members);
	e->n_dips = g->n_members = N_VMS;
	g->has_candidates = true;
	for (uint32_t i = 0; i < N_VMS; i++) {
		g->members[i] = (struct maglev_member){ .dip = test_addr(of(dips[i])), .weight = 1 };
		e->dips[i] = (struct endpoint_dip){ .dip = g->members[i].dip, .port = e->dips[0].port, .weight = 1 };
	}
}

static void put_service(struct agent_fixture *f)
{
	const char *generations[N_VMS + 1] = { 0 };
	struct vip_config *vip = fixture_service(of(SERVICE), owner(n_owners - 1));
	for (uint32_t i = 0; i < n_owners; i++)
		generations[i] = owner(i);
	const struct change history = fixture_two_histories(of(SERVICE), generations, generations);
	struct vip_history *h = history.history;
	for (uint32_t e = 0; has(AFFINITY) && e < 2; e++) {
		vip->endpoints[e].affinity = AFFINITY_CLIENT;
		for (uint32_t i = 0; i < n_owners; i++)
			h->endpoints[e].generations[i].is_by_client = true;
	}
	for (uint32_t e = 0; has(AS_IS) && e < 2; e++) {
		vip->endpoints[e].as_is = true;
		vip->endpoints[e].dips->port = vip->endpoints[e].port;
	}
	if (is_by_load())
		balance_by_load(&vip->endpoints[0], &h->endpoints[0]);
	h->keepers = memory_resize(h->keepers, N_VMS, sizeof *h->keepers);
	for (; has(AFFINITY) && h->n_keepers < N_VMS; h->n_keepers++)
		h->keepers[h->n_keepers] = test_addr(of(dips[h->n_keepers]));
	fixture_change(f, history);
	fixture_change(f, test_put_valid_vip(vip));
}

static void put_vms(struct agent_fixture *f)
{
	static const char *const interfaces[N_VMS] = { "vm1", "vm2", "vm3", "vm4" };
	static const uint16_t mtus[AGENT_PORTS_MAX] = { 1500, 1280, 1280, 1500 };
	fixture_change(
		f,
		test_put_group(
			"shop", "web",
			"in tcp 80-9000 from anywhere, in udp 53-9000 from anywhere, in icmp from group web, out any to anywhere"));
	for (uint32_t i = 0; i < N_VMS; i++) {
		struct change dip = test_put_dip(of(dips[i]), "host1", interfaces[i]);
		memcpy(dip.dip.mac, test_put_dip(dips[i], "host1", interfaces[i]).dip.mac, MAC_BYTES);
		if (has(VIAS))
			dip.dip.via = test_addr(via_of(i));
		dip.dip.outside_slot = (uint16_t)(i + 1);
		fixture_change(f, dip);
		if (has(GROUPS) && i != 2)
			fixture_change(f, test_put_policy(of(dips[i]), "shop", "web"));
		f->agent.port_is_open[i] = true;
	}
	if (has(SMALL_MTU))
		agent_put_port_mtus(&f->agent, mtus);
}

static void put_roles(struct agent_fixture *f)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	host.node.addr6 = test_addr(fixture_ip6("10.0.0.21"));
	host.node.outside = (struct outside){ { test_addr(OUTSIDE), test_addr(fixture_ip6(OUTSIDE)) }, 128 };
	fixture_change(f, host);
	for (enum role role = HAS_WHOLE; role <= HAS_DIRECT; role++) {
		struct vip_config *v = test_empty_vip(of(role == HAS_WHOLE ? WHOLE : DIRECT));
		v->vm = (struct vip_vm){ .dip = test_addr(dip_that(role)), .is_direct = role == HAS_DIRECT };
		fixture_change(f, test_put_valid_vip(v));
	}
	struct vip_config *v = test_empty_vip(of(SNAT_VIP));
	v->snat_dips = memory_resize(v->snat_dips, 1, sizeof *v->snat_dips);
	v->snat_dips[v->n_snat_dips++] = test_addr(dip_that(HAS_SNAT));
	fixture_change(f, test_put_valid_vip(v));
	fixture_lease(f, of(SNAT_VIP), dip_that(HAS_SNAT), 20480, 128, 1);
	fixture_lease(f, of(OUTSIDE), dip_that(HAS_BLOCK),
	              (uint16_t)(OUTSIDE_FIRST_PORT + (first_role + HAS_BLOCK) % N_VMS * 128), 128, 2);
}

static void begin_shard(struct agent_fixture *f)
{
	struct change settings = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	settings.settings.fastpath_is_on = has(FASTPATH);
	settings.settings.fastpath[0] =
		(struct ip_prefix){ .addr = test_addr(of("203.0.113.0")), .bits = has(IP6) ? 112 : 24 };
	settings.settings.n_fastpath = 1;
	fixture_init(f, N_FLOWS);
	fixture_add_ip6(f);
	fixture_add_snat(f, NULL);
	fixture_change(f, test_delete(OBJECT_VIP, "203.0.113.21"));
	fixture_change(f, test_delete(OBJECT_VIP, of("203.0.113.10")));
	fixture_change(f, fixture_cluster());
	fixture_change(f, fixture_keys());
	fixture_change(f, settings);
	f->agent.fastpath = fastpath_create(N_FLOWS, 7);
	f->agent.settings.mtu = 1600;
	put_vms(f);
	put_roles(f);
}

static void set_now(struct agent_fixture *f)
{
	agent_set_now(&f->agent, now);
	f->agent.passes_anywhere = asks_several();
}

static void for_all_shards(void (*change)(struct agent_fixture *f))
{
	change(&one.shards[0]);
	for (uint32_t i = 0; i < many.n_shards; i++)
		change(&many.shards[i]);
}

// ---- Conversations ----

static void begin_talk(struct talk *t)
{
	static const char *const clients[] = { "198.51.100.7", "198.51.100.8", "198.51.100.9", "10.1.2.11" };
	static const char *const vips[] = { SERVICE, SERVICE, SERVICE, WHOLE, DIRECT, "198.51.100.80" };
	static const uint8_t protocols[] = { IP_PROTO_TCP, IP_PROTO_TCP, IP_PROTO_UDP, IP_PROTO_UDP, IP_PROTO_ICMP };
	t->side = (uint16_t)pick(TAP + 1);
	t->protocol = ANY_OF(protocols);
	t->own_port = (uint16_t)(PROBE_FIRST_PORT + n_talks++);
	t->other_port = t->protocol == IP_PROTO_TCP ? 80 : 53;
	t->other_port = pick(8) == 0 ? 22 : t->other_port;
	const char *prober = has(IP6) ? FIXTURE_PROBE_ADDRESS6 : FIXTURE_PROBE_ADDRESS;
	const char *own = of(t->side < N_VMS ? dips[t->side] : ANY_OF(clients));
	ck_assert(text_copy(t->own, sizeof t->own, t->side == TAP ? prober : own));
	ck_assert(text_copy(t->other, sizeof t->other, of(t->side == TAP || pick(3) == 0 ? ANY_OF(dips) : ANY_OF(vips))));
}

static struct test_frame next_segment(const struct talk *t, const struct test_tuple *tuple, uint32_t n_bytes)
{
	const uint8_t flags = (t->n_said < 2 ? TCP_SYN : 0) | (t->n_said > 0 ? TCP_ACK : 0);
	struct test_frame f = test_tcp(tuple, flags, NULL, t->n_said < 3 ? 0 : n_bytes);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + ETH_BYTES + (has(IP6) ? IP6_BYTES : IP4_BYTES));
	tcp->seq = be32_from(t->n_said < 2 ? 1 : 2);
	tcp->ack = be32_from(2);
	test_fix_checksums(&f);
	return f;
}

// Two fragments, in either order.
static uint32_t cut_datagram(const struct test_tuple *tuple, struct side_frame *frames)
{
	const unsigned first = pick(2);
	frames[first].frame = test_udp(tuple, NULL, 24);
	frames[1 - first].frame = test_ip_proto(tuple, IP_PROTO_UDP, NULL, 16);
	test_set_fragment(&frames[first].frame, 0, true);
	test_set_fragment(&frames[1 - first].frame, 4, false);
	return 2;
}

static uint32_t speak(const struct talk *t, struct side_frame *frames)
{
	const uint8_t echoes[] = { has(IP6) ? ICMP6_ECHO : ICMP_ECHO, has(IP6) ? ICMP6_ECHO_REPLY : ICMP_ECHO_REPLY };
	const struct test_tuple tuple = { .src = t->own,
		                              .dst = t->other,
		                              .src_port = t->own_port,
		                              .dst_port = t->other_port,
		                              .src_mac = t->side < N_VMS ? &one.shards[0].config->ports[t->side].mac : NULL };
	const uint32_t n_bytes = pick(10) == 0 ? 1300 : 16;
	frames[0] = frames[1] = (struct side_frame){ .side = t->side };
	if (t->n_said > 0 && pick(16) == 0) {
		frames->frame = test_icmp_error(&tuple, has(IP6) ? ICMP6_TIME_EXCEEDED : ICMP_TIME_EXCEEDED, 0, &t->heard, 60);
	} else if (t->protocol == IP_PROTO_ICMP) {
		frames->frame = test_icmp(&tuple, echoes[t->n_said % 2], 0, t->own_port, 1, NULL, n_bytes);
	} else if (t->protocol == IP_PROTO_TCP) {
		frames->frame = next_segment(t, &tuple, n_bytes);
		frames->segment_bytes = t->n_said >= 3 && t->side != TAP && pick(3) == 0 ? (uint16_t)n_bytes : 0;
	} else if (pick(4) == 0) {
		return cut_datagram(&tuple, frames);
	} else {
		frames->frame = test_udp(&tuple, NULL, n_bytes);
	}
	return 1;
}

// After errors and fragments, the same side speaks again.
static void hear(struct talk *t, struct side_frame *got)
{
	const uint8_t *frame = test_data(&got->frame);
	struct parsed ip;
	if (test_parse(frame, got->frame.len, &ip) != DROP_NONE ||
	    (packet_is_icmp(&ip) && icmp_kind_of(frame, &ip) == ICMP_KIND_ERROR))
		return;
	inet_ntop(has(IP6) ? AF_INET6 : AF_INET, frame + ETH_BYTES + (has(IP6) ? 24 : 16), t->own, sizeof t->own);
	inet_ntop(has(IP6) ? AF_INET6 : AF_INET, frame + ETH_BYTES + (has(IP6) ? 8 : 12), t->other, sizeof t->other);
	t->own_port = be16_to(packet_is_icmp(&ip) ? load16(frame + ip.l4_off + 4) : ip.dst_port);
	t->other_port = be16_to(ip.src_port);
	t->side = got->side;
	t->heard = got->frame;
	t->n_said++;
}

// ---- Checks ----

// Each shard numbers its translated datagrams itself.
static void forget_fragment_id(struct test_frame *f)
{
	struct parsed ip;
	uint8_t *frame = test_data(f);
	if (test_parse(frame, f->len, &ip) != DROP_FRAGMENT)
		return;
	if (ip.is_ip6) {
		store32(frame + ip.fragment_off + 4, 0);
	} else {
		store16(frame + ETH_BYTES + offsetof(struct ip4_header, id), 0);
		store16(frame + ETH_BYTES + offsetof(struct ip4_header, checksum), 0);
	}
}

static void expect_same_frames(const char *what)
{
	char text[2][512];
	ck_assert_msg(one.n_out == many.n_out, "world %u, %s: %u frames, sharded %u", features, what, one.n_out,
	              many.n_out);
	for (uint32_t i = 0; i < one.n_out; i++) {
		struct test_frame *a = &one.out[i].frame;
		struct test_frame *b = &many.out[i].frame;
		forget_fragment_id(a);
		forget_fragment_id(b);
		ck_assert_msg(
			one.out[i].side == many.out[i].side && a->len == b->len && memcmp(test_data(a), test_data(b), a->len) == 0,
			"world %u, %s: %s, sharded %s", features, what, test_format(test_data(a), a->len, text[0], sizeof text[0]),
			test_format(test_data(b), b->len, text[1], sizeof text[1]));
	}
}

static void expect_same_explanation(const struct side_frame *f, const char *what)
{
	const struct explain_answer a = sharded_host_explain(&one, *f, of(dips[f->side % N_VMS]));
	const struct explain_answer b = sharded_host_explain(&many, *f, of(dips[f->side % N_VMS]));
	ck_assert_msg(a.verdict == b.verdict && a.back == b.back && a.begins == b.begins && ip_addr_equal(&a.dip, &b.dip) &&
	                  strcmp(a.reason, b.reason) == 0 && strcmp(a.flow, b.flow) == 0 &&
	                  strcmp(a.interface, b.interface) == 0,
	              "world %u, %s: explained as %u %s %s, sharded %u %s %s", features, what, a.verdict, a.reason, a.flow,
	              b.verdict, b.reason, b.flow);
}

static void step(struct talk *t)
{
	struct side_frame frames[2];
	char what[512];
	now = mono_add_us(now, pick(4000));
	for_all_shards(set_now);
	if (t->n_said == 0)
		begin_talk(t);
	const uint32_t n = speak(t, frames);
	(void)test_format(test_data(&frames->frame), frames->frame.len, what, sizeof what);
	if (n == 1 && !(asks_several() && t->n_said <= 1))
		expect_same_explanation(frames, what);
	sharded_host_send(&one, frames, n);
	sharded_host_send(&many, frames, n);
	expect_same_frames(what);
	if (one.n_out == 0 || pick(16) == 0)
		t->n_said = 0;
	else
		hear(t, &one.out[0]);
}

static void add_counters(struct agent_counters *sum, const struct sharded_host *h)
{
	for (const struct agent_fixture *f = h->shards; f < h->shards + h->n_shards; f++) {
#define X(name, type, help) sum->name += f->agent.counters.name;
		AGENT_PATH_COUNTERS(X)
#undef X
	}
}

// Others may differ: flows go direct at other times, and a sender does not learn that another shard's walls have refused its datagram.
static void expect_same_sums(const struct agent_counters *a, const struct agent_counters *b)
{
	ck_assert_uint_eq(a->inbound_packets, b->inbound_packets);
	ck_assert_uint_eq(a->inbound_bytes, b->inbound_bytes);
	ck_assert_uint_eq(a->inbound_plain_packets, b->inbound_plain_packets);
	ck_assert_uint_eq(a->outbound_plain_packets, b->outbound_plain_packets);
	ck_assert_uint_eq(a->local_packets, b->local_packets);
	ck_assert_uint_eq(a->whole_inbound_packets, b->whole_inbound_packets);
	ck_assert_uint_eq(a->outside_inbound_packets, b->outside_inbound_packets);
	ck_assert_uint_eq(a->flows_created, b->flows_created);
	ck_assert_uint_eq(a->flows_tracked, b->flows_tracked);
	ck_assert_uint_eq(a->snat_flows, b->snat_flows);
	ck_assert_uint_eq(a->chain_forwarded, b->chain_forwarded);
	ck_assert_uint_eq(a->balance_passed, b->balance_passed);
	ck_assert_uint_eq(a->mtu_told, b->mtu_told);
}

static void expect_only_own_flows(struct agent_fixture *f)
{
	const struct flow_table *t = &f->agent.flows;
	for (const struct flow_entry *e = t->entries; e < t->entries + t->high_water; e++)
		ck_assert(e->state == FLOW_FREE || agent_owns_dip(&f->agent, e->dip));
}

static void run_world(void)
{
	static struct talk talks[N_TALKS];
	memset(talks, 0, sizeof talks);
	one.n_shards = 1;
	many.n_shards = 2 + pick(HOST_SHARDS_MAX - 1);
	one.route = many.route = route;
	first_role = pick(N_VMS);
	first_owner = pick(N_VMS);
	n_talks = 0;
	for_all_shards(begin_shard);
	now = one.shards[0].agent.now;
	for (n_owners = 1; n_owners <= N_VMS; n_owners++) {
		for_all_shards(put_service);
		sharded_host_place(&many);
		for (uint32_t i = 0; i < N_STEPS; i++)
			step(&ANY_OF(talks));
	}
	for_all_shards(expect_only_own_flows);
}

START_TEST(several_shards_do_what_one_does)
{
	struct agent_counters of_one = { 0 };
	struct agent_counters of_many = { 0 };
	seed = test_seed();
	for (unsigned world = 0; world < N_WORLDS; world++) {
		features = world + pick(16) * N_WORLDS;
		run_world();
		add_counters(&of_one, &one);
		add_counters(&of_many, &many);
		for_all_shards(fixture_fini);
	}
	const uint64_t reached[] = { of_many.local_packets,
		                         of_many.flows_tracked,
		                         of_many.fastpath_packets,
		                         of_many.fastpath_agreed,
		                         of_many.whole_inbound_packets,
		                         of_many.outside_inbound_packets,
		                         of_many.flows_kept_with_client,
		                         of_many.chain_delivered,
		                         of_many.balance_forwarded,
		                         of_many.icmp_errors,
		                         of_many.fragments };
	for (size_t i = 0; i < sizeof reached / sizeof *reached; i++)
		ck_assert_msg(reached[i] > 0, "feature %zu was never reached", i);
	for (uint32_t origin = 0; origin <= FROM_HOST; origin++)
		ck_assert_msg(many.n_handed_over[origin] > 0, "nothing of origin %u was handed over", origin);
	expect_same_sums(&of_one, &of_many);
}
END_TEST

SUITE_MAIN("agent shards", several_shards_do_what_one_does)
