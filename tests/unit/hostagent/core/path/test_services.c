// Clients that affinity keeps at their VM, and SCTP through SNAT: packets through the agent.
#include "common/packet/sctp.h"
#include "hostagent/core/chain/chain.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "203.0.113.40"
#define DIP "10.1.1.11"
#define MUX "10.0.0.31"

static struct agent_fixture f;
static struct test_frame frame;

static struct agent_packet from_client(const char *client, uint16_t port)
{
	const struct test_frame inner =
		test_udp(&(struct test_tuple){ .src = client, .dst = VIP, .src_port = port, .dst_port = 443 }, NULL, 20);
	frame = fixture_encapsulate(MUX, DIP, &inner);
	return fixture_inbound(&f, &frame);
}

static void answer(const char *client, uint16_t port)
{
	const struct test_tuple t = vm_tuple(DIP, 4433, client, port);
	ck_assert_int_eq(from_client(client, port).verdict, AGENT_TO_VM);
	frame = test_udp(&t, NULL, 20);
	ck_assert_int_eq(fixture_outbound(&f, 0, &frame).verdict, AGENT_TO_UPLINK);
}

static void begin(enum affinity affinity)
{
	struct vip_config *vip = test_empty_vip(VIP);
	struct endpoint *e = test_add_endpoint(vip, IP_PROTO_UDP, 443, 0, DIP, 4433);
	e->affinity = affinity;
	fixture_init(&f, 256);
	fixture_change(&f, test_put_valid_vip(vip));
}

// ---- Affinity ----

static void give_buckets_away(bool is_by_client)
{
	struct change c = fixture_history(VIP, IP_PROTO_UDP, 443, (const char *const[]){ DIP, "10.1.2.11", NULL });
	for (uint32_t i = 0; i < 2; i++)
		c.history->endpoints[0].generations[i].is_by_client = is_by_client;
	fixture_change(&f, fixture_cluster());
	fixture_change(&f, c);
}

// The present owner, on host2, does not know it and asks here.
static enum agent_verdict by_the_chain(const char *client, uint16_t port)
{
	static struct agent_fixture other;
	fixture_init_host2(&other, 64);
	fixture_change(&other, fixture_cluster());
	const struct ip_addr vip = test_addr(VIP);
	fixture_change(&other, test_put_vip(vip_config_clone(store_lookup_vip(&f.store, &vip))));
	fixture_change(&other, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip),
	                                        .history = vip_history_clone(store_lookup_history(&f.store, &vip)) });
	const struct test_frame inner =
		test_udp(&(struct test_tuple){ .src = client, .dst = VIP, .src_port = port, .dst_port = 443 }, NULL, 20);
	frame = fixture_encapsulate(MUX, "10.1.2.11", &inner);
	const struct agent_packet p = fixture_inbound(&other, &frame);
	ck_assert_int_eq(p.verdict, AGENT_TO_UPLINK);
	frame.offset = (uint32_t)(p.frame - frame.buf);
	frame.len = p.len;
	*(struct mac *)p.frame = TEST_MAC_B;
	fixture_fini(&other);
	return fixture_inbound(&f, &frame).verdict;
}

START_TEST(a_client_whose_port_changes_stays_at_its_vm_though_its_bucket_has_moved)
{
	begin(AFFINITY_CLIENT);
	answer("198.51.100.1", 1000);
	give_buckets_away(true);
	for (uint16_t port = 1001; port <= 1010; port++)
		ck_assert_int_eq(by_the_chain("198.51.100.1", port), AGENT_TO_VM);
	ck_assert_uint_eq(f.agent.counters.flows_kept_with_client, 10);
	ck_assert_int_eq(by_the_chain("198.51.100.2", 1000), AGENT_TO_UPLINK);
	fixture_fini(&f);
}
END_TEST

START_TEST(not_without_affinity_nor_after_a_minute_of_silence)
{
	for (int has_affinity = 0; has_affinity < 2; has_affinity++) {
		begin(has_affinity ? AFFINITY_CLIENT : AFFINITY_NONE);
		answer("198.51.100.1", 1000);
		give_buckets_away(has_affinity);
		fixture_pass(&f, has_affinity ? FLOW_IDLE_S : 0);
		ck_assert_int_eq(by_the_chain("198.51.100.1", 1001), AGENT_TO_UPLINK);
		fixture_fini(&f);
	}
}
END_TEST

START_TEST(an_agent_that_takes_the_flows_over_keeps_the_client_too)
{
	begin(AFFINITY_CLIENT);
	answer("198.51.100.1", 1000);
	give_buckets_away(true);
	const struct flow_table flows = f.agent.flows;
	memset(flows.links, 0, (flows.capacity + flows.capacity / FLOWS_PER_CLIENT_LIST) * sizeof *flows.links);
	agent_use_flows(&f.agent, &flows);
	ck_assert_int_eq(by_the_chain("198.51.100.1", 1001), AGENT_TO_VM);
	fixture_fini(&f);
}
END_TEST

// ---- SCTP ----

// Bit by bit, as RFC 9260 appendix A defines it; the checksum's place counts as zeros.
static uint32_t crc32c(const uint8_t *sctp, uint32_t n)
{
	uint32_t crc = UINT32_MAX;
	for (uint32_t i = 0; i < n; i++) {
		crc ^= i / 4 == 2 ? 0 : sctp[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ ((crc & 1) != 0 ? 0x82f63b78u : 0);
	}
	return ~crc;
}

static struct test_frame sctp(const struct test_tuple *t, uint32_t n, uint32_t damage)
{
	uint8_t bytes[256];
	for (uint32_t i = 0; i < n; i++)
		bytes[i] = (uint8_t)(i * 37);
	store16(bytes, be16_from(t->src_port));
	store16(bytes + 2, be16_from(t->dst_port));
	store32(bytes + 8, crc32c(bytes, n) ^ damage);
	return test_ip_proto(t, IP_PROTO_SCTP, bytes, n);
}

// The packet goes there, from `src` to `dst`, with a checksum that is wrong by `damage`.
static struct sctp_header must_be_sctp(const struct agent_packet *p, enum agent_verdict verdict, const char *src,
                                       const char *dst, uint32_t damage)
{
	struct parsed ip;
	ck_assert_int_eq(p->verdict, verdict);
	ck_assert_int_eq(test_parse(p->frame, p->len, &ip), DROP_NONE);
	ck_assert(sctp_has_ports(&ip) && test_checksums_ok(p->frame, p->len, NULL));
	if (ip.is_ip6)
		ck_assert(ip6_addr_equal(parsed_src6(p->frame, &ip), test_ip6(src)) &&
		          ip6_addr_equal(parsed_dst6(p->frame, &ip), test_ip6(dst)));
	else
		ck_assert(ip.src.value == test_ip4(src) && ip.dst.value == test_ip4(dst));
	ck_assert_uint_eq(sctp_header_of(p->frame, &ip)->checksum ^ damage,
	                  crc32c(p->frame + ip.l4_off, p->len - ip.l4_off));
	return *sctp_header_of(p->frame, &ip);
}

static void associate(const char *vip, const char *dip, const char *server, const char *mux)
{
	uint16_t leased = 0;
	fixture_lease(&f, vip, dip, 2048, 8, 1);
	for (uint32_t n = sizeof(struct sctp_header); n < 60; n++) {
		const uint32_t damage = n % 5 == 0 ? n : 0;
		struct test_tuple out = vm_tuple(DIP, 5000, server, 3868);
		out.src = dip;
		frame = sctp(&out, n, damage);
		struct agent_packet p = fixture_outbound(&f, 0, &frame);
		struct sctp_header h = must_be_sctp(&p, AGENT_TO_UPLINK, vip, server, damage);
		leased = leased != 0 ? leased : be16_to(h.src_port);
		ck_assert(be16_to(h.src_port) == leased && leased / 8 == 2048 / 8 && be16_to(h.dst_port) == 3868);
		struct test_tuple in = { .src = server, .dst = vip, .src_port = 3868, .dst_port = leased };
		struct test_frame inner = sctp(&in, n, damage);
		frame = fixture_encapsulate(mux, dip, &inner);
		p = fixture_inbound(&f, &frame);
		h = must_be_sctp(&p, AGENT_TO_VM, server, dip, damage);
		ck_assert(be16_to(h.src_port) == 3868 && be16_to(h.dst_port) == 5000);
		in.src_port++;
		inner = sctp(&in, n, 0);
		frame = fixture_encapsulate(mux, dip, &inner);
		ck_assert_int_eq(fixture_inbound(&f, &frame).verdict, AGENT_DROP);
	}
}

START_TEST(sctp_leaves_with_a_leased_port_and_its_answers_come_back)
{
	fixture_init(&f, 64);
	fixture_add_ip6(&f);
	fixture_add_snat(&f, NULL);
	fixture_add_snat6(&f, NULL);
	associate("203.0.113.20", DIP, "192.0.2.9", MUX);
	associate("2001:db8::203:0:113:20", "2001:db8::10:1:1:11", "2001:db8::192:0:2:9", "2001:db8::10:0:0:31");
	ck_assert_uint_eq(f.agent.counters.snat_flows, 2);
	fixture_pass(&f, flow_state_timeout_s(FLOW_UDP) + 20);
	ck_assert_uint_eq(f.agent.flows.n_flows, 0);
	fixture_fini(&f);
}
END_TEST

SUITE_MAIN("agent services", a_client_whose_port_changes_stays_at_its_vm_though_its_bucket_has_moved,
           not_without_affinity_nor_after_a_minute_of_silence, an_agent_that_takes_the_flows_over_keeps_the_client_too,
           sctp_leaves_with_a_leased_port_and_its_answers_come_back)
