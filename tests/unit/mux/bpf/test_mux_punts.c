// Provokes each reason for which a mux's filters leave a packet to the worker, beside the nearest packet that they carry.
#include "tests/support/suite.h"

#include "tests/unit/mux/bpf/mux_rig.h"

#define VIP "203.0.113.10"

enum { MSS = MUX_MTU - ENCAP_BYTES - IP4_BYTES - 20 };

struct row {
	const char *name;
	enum punt_reason reason;
	void (*prepare)(void);
	// The packet. It is a TCP segment to port 80, unless these say otherwise.
	const char *client;
	uint16_t port;
	bool is_udp;
	bool is_syn;
	bool is_fragment;
	bool is_dedicated; // the uplink
	uint32_t option_bytes;
	uint32_t n_payload;
	uint32_t n_padding;
	uint32_t gso_size;
};

static struct rig rig;
static struct fixture *mux;
static struct mux_cache *cache;

static struct test_frame frame_of(const struct row *r)
{
	const struct test_tuple t = { .src = r->client != NULL ? r->client : "198.51.100.7",
		                          .dst = VIP,
		                          .src_port = 40000,
		                          .dst_port = r->port != 0 ? r->port : 80,
		                          .ip_options_bytes = r->option_bytes };
	const uint8_t flags = r->is_syn ? TCP_SYN : TCP_ACK;
	struct test_frame f = r->is_udp ? test_udp(&t, NULL, r->n_payload) : test_tcp(&t, flags, NULL, r->n_payload);
	if (r->is_fragment)
		test_set_fragment(&f, 0, true);
	f.len += r->n_padding;
	return f;
}

static void put_vip(const char *letters, struct vip_limits limits)
{
	struct vip_config *vip = test_letters_vip(VIP, letters);
	vip->limits = limits;
	(void)test_add_endpoint(vip, IP_PROTO_UDP, 80, 0, "10.1.1.1", 80);
	fixture_change(mux, test_put_valid_vip(vip));
}

// ---- Preparations ----

static void reach_deadline(void)
{
	rig.machine.now_ns = rig.filter_set.cache.head->until_ns;
}

static void pass_deadline(void)
{
	rig.machine.now_ns = rig.filter_set.cache.head->until_ns + 1;
}

static void leave_packet_with_worker(void)
{
	ck_assert_int_eq(rig_punt_reason(&rig, frame_of(&(struct row){ .option_bytes = 4 }), 0), PUNT_HEADER);
}

static void limit_syns(void)
{
	put_vip("b", (struct vip_limits){ .syn_per_s = 1000 });
}

static void limit_packets(void)
{
	put_vip("b", (struct vip_limits){ .pps = 100 });
}

static void refuse_connections(void)
{
	struct vip_history *h = test_history(VIP, "b");
	h->endpoints[0].is_refusing = true;
	fixture_put_history(mux, h);
}

static void pin_to_earlier_owner(void)
{
	struct test_frame frame = frame_of(&(struct row){ 0 });
	fixture_put_history(mux, test_history(VIP, "c, b"));
	mux_rig_pin(mux, &frame, test_letter('c'));
	ck_assert_uint_eq(mux->pins.n_pins, 1);
}

static void forget_pinned_owner(void)
{
	pin_to_earlier_owner();
	fixture_put_history(mux, test_history(VIP, "d, b"));
}

static void avoid_owner(void)
{
	struct change host = test_put_node(OBJECT_HOST, "host1", RANDOM_HOST);
	struct test_frame frame = frame_of(&(struct row){ 0 });
	fixture_change(mux, host);
	put_vip("a b", (struct vip_limits){ 0 });
	const struct mux_frame sent = fixture_send(mux, &frame);
	mux_rig_avoid(ip_addr_from_v4(outer_dst(&sent)));
	fixture_rebuild(mux);
}

static void tunnel_over_ip6(void)
{
	fixture_put_via(mux, "10.1.1.2", "2001:db8::2");
}

static void arrive_from_tunnel(void)
{
	rig.is_encapsulated = true;
}

static void lose_gateway(void)
{
	mux->worker.neighbors.entries[0].has_mac = false;
}

static const struct row rows[] = {
	{ "another port", PUNT_NO_ENTRY, .port = 81 },
	{ "at the deadline", PUNT_NONE, .prepare = reach_deadline },
	{ "after the deadline", PUNT_NO_ENTRY, .prepare = pass_deadline },
	{ "a first fragment", PUNT_FRAGMENT, .is_fragment = true },
	{ "IP options", PUNT_HEADER, .option_bytes = 4 },
	{ "padding", PUNT_NONE, .n_padding = 24 },
	{ "too much padding", PUNT_HEADER, .n_padding = 25 },
	{ "the longest packet", PUNT_NONE, .n_payload = MSS },
	{ "a longer packet", PUNT_TOO_BIG, .n_payload = MSS + 1 },
	{ "the longest segments", PUNT_NONE, .n_payload = 1900, .gso_size = MSS },
	{ "longer segments", PUNT_TOO_BIG, .n_payload = 1900, .gso_size = MSS + 1 },
	{ "a datagram", PUNT_NONE, .is_udp = true },
	{ "a large frame of datagrams", PUNT_LARGE_FRAME, .is_udp = true, .n_payload = 200, .gso_size = 100 },
	{ "a martian", PUNT_CLIENT, .client = "127.0.0.1" },
	{ "the VIP as its own client", PUNT_CLIENT, .client = VIP },
	{ "behind a punt", PUNT_ORDER, .prepare = leave_packet_with_worker },
	{ "behind another flow's punt", PUNT_NONE, leave_packet_with_worker, .client = "198.51.100.8" },
	{ "a SYN", PUNT_NONE, .is_syn = true },
	{ "a SYN to an endpoint that refuses", PUNT_NEW_FLOW, refuse_connections, .is_syn = true },
	{ "a SYN under a limit", PUNT_NONE, limit_syns, .is_syn = true },
	{ "a fifth of a burst in one frame", PUNT_NONE, limit_packets, .n_payload = 200, .gso_size = 100 },
	{ "more than a quarter of it", PUNT_LARGE_FRAME, limit_packets, .n_payload = 201, .gso_size = 100 },
	{ "a pin", PUNT_NONE, .prepare = pin_to_earlier_owner },
	{ "a stale pin", PUNT_PIN, .prepare = forget_pinned_owner },
	{ "a request for a pin", PUNT_NONE, .prepare = avoid_owner },
	{ "a large frame with that request", PUNT_LARGE_FRAME, avoid_owner, .n_payload = 200, .gso_size = 100 },
	{ "a via of IPv6", PUNT_OTHER_FAMILY, .prepare = tunnel_over_ip6 },
	{ "a second tunnel", PUNT_KERNEL_ERROR, .prepare = arrive_from_tunnel },
	{ "a dedicated uplink", PUNT_NONE, .is_dedicated = true },
	{ "one without a gateway", PUNT_NO_GATEWAY, lose_gateway, .is_dedicated = true },
};

static enum punt_reason provoke(const struct row *r)
{
	rig_is_dedicated = r->is_dedicated;
	rig_load(&rig, NATIVE_MUX, MUX_ADDRESS, MUX_ADDRESS6);
	mux = mux_rig_create(&rig);
	fixture_put_host(mux, "host1", RANDOM_HOST);
	put_vip("b", (struct vip_limits){ 0 });
	cache = mux_rig_start(&rig, mux);
	rig_warm(&rig, frame_of(&(struct row){ .is_udp = r->is_udp }));
	if (r->prepare != NULL)
		r->prepare();
	mux->worker.tables = mux->tables;
	mux_cache_on_change(cache, &mux->store, mux->avoided);
	mux_cache_update(cache);
	const enum punt_reason reason = rig_punt_reason(&rig, frame_of(r), r->gso_size);
	mux_cache_destroy(cache);
	mux_rig_destroy(mux);
	rig_unload(&rig);
	return reason;
}

START_TEST(each_ticket_of_a_mux_names_its_reason)
{
	for (const struct row *r = rows; r < rows + sizeof rows / sizeof *rows; r++) {
		const enum punt_reason reason = provoke(r);
		ck_assert_msg(reason == r->reason, "%s: the reason is %d, not %d", r->name, reason, r->reason);
	}
}

SUITE_MAIN("cache-mux-punts", each_ticket_of_a_mux_names_its_reason)
