// A mux whose hosts have keys of their own: what it takes from a host, and what it does not take from one whose key was stolen.
//
//   host1 (the thief)  10.1.1.1 serves 203.0.113.10:80, and 10.1.1.9 nothing     host2  10.1.1.2 serves it, too
//   host3              10.1.1.3 has leased 203.0.113.20:2048
#include <string.h>

#include "common/base/memory.h"
#include "common/packet/signed/fastpath.h"
#include "mux/core/path/host_probe.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define SERVED "203.0.113.10"
#define CALLER "203.0.113.20"
#define KEY_ID 7

static const struct cluster_key of_muxes = { KEY_ID, "all nodes get it", { true, "only muxes do .." } };
static struct fixture *f;

static struct ip_addr addr_of(const char *text)
{
	struct ip_addr addr;
	ck_assert_int_eq(ip_addr_parse(text, &addr, NULL), 0);
	return addr;
}

static struct pin_addr whole(const char *text)
{
	return pin_addr_from_ip6(addr_of(text).bytes);
}

static struct cluster_key key_of(const char *host)
{
	return cluster_key_for_host(&of_muxes, cluster_keys_host_id(host));
}

static void attach(const char *dip, const char *host)
{
	struct change c = { .dip = { .dip = addr_of(dip) } };
	c.key = object_key_of_addr(OBJECT_DIP, &c.dip.dip);
	(void)text_copy(c.dip.host, sizeof c.dip.host, host);
	fixture_change(f, c);
}

static void begin(void)
{
	struct vip_config *caller = test_letters_vip(CALLER, "c");
	f = fixture_create(MUX_ADDRESS);
	caller->snat_dips = memory_resize(caller->snat_dips, 1, sizeof *caller->snat_dips);
	caller->snat_dips[caller->n_snat_dips++] = test_addr("10.1.1.3");
	fixture_put_vip(f, caller);
	fixture_lease(f, CALLER, "10.1.1.3", 2048, 8);
	fixture_put_vip(f, test_letters_vip(SERVED, "b"));
	fixture_put_history(f, test_history(SERVED, "a, b"));
	fixture_put_host(f, "host1", "10.0.0.101");
	fixture_put_host(f, "host2", "10.0.0.102");
	attach("10.1.1.1", "host1");
	fixture_change(
		f, (struct change){ .key.kind = OBJECT_KEYS, .keys = { .signing = of_muxes, .other = { .id = KEY_ID + 1 } } });
	attach("10.1.1.9", "host1");
	attach("10.1.1.2", "host2");
	attach("10.1.1.3", "host3");
}

// ---- pins ----

static enum drop_reason send_pin(const char *sender, const uint8_t *key, const char *dip)
{
	static uint64_t n_sent;
	const struct pin pin = { whole("198.51.100.7"), whole(SERVED), whole(dip), be16_from(40000),
		                     be16_from(80),         IP_PROTO_TCP,  0 };
	memcpy(f->store.keys.signing.bytes, key,
	       CLUSTER_KEY_BYTES); // with which the fixture signs; the tables have their own
	struct test_frame frame = fixture_pin_frame(f, sender, MUX_NOW_REAL_US + n_sent++, &pin, 1);
	f->store.keys.signing = of_muxes;
	return (enum drop_reason)fixture_send(f, &frame).reason;
}

START_TEST(a_host_pins_flows_to_its_own_dips_under_its_own_key)
{
	const struct cluster_key stolen = key_of("host1");
	begin();
	ck_assert_int_eq(send_pin("10.0.0.101", stolen.bytes, "10.1.1.1"), DROP_PIN_FORGED);
	ck_assert_int_eq(send_pin("10.0.0.102", stolen.node.bytes, "10.1.1.2"), DROP_PIN_FORGED);
	ck_assert_int_eq(send_pin("10.0.0.101", stolen.node.bytes, "10.1.1.2"), DROP_NONE);
	ck_assert(f->worker.counters.pins_refused == 1 && f->pins.n_pins == 0);
	ck_assert_int_eq(send_pin("10.0.0.101", stolen.node.bytes, "10.1.1.1"), DROP_NONE);
	ck_assert_uint_eq(f->worker.counters.pins_taken, 1);
	attach("10.1.1.1", "host2");
	ck_assert_int_eq(send_pin("10.0.0.101", stolen.node.bytes, "10.1.1.1"), DROP_NONE);
	ck_assert(f->worker.counters.pins_refused == 2 && f->worker.counters.pins_taken == 1);
	fixture_destroy(f);
}
END_TEST

// ---- probes ----

static struct test_frame begin_frame(void)
{
	struct test_frame frame = { .offset = TEST_HEADROOM };
	memcpy(test_data(&frame), &(struct eth_header){ MUX_MAC, GATEWAY_MAC, be16_from(ETHER_IP4) }, ETH_BYTES);
	return frame;
}

static enum drop_reason answer_as_host2(const uint8_t *key)
{
	struct test_frame frame = begin_frame();
	const struct pin_addr mux = whole(MUX_ADDRESS);
	const struct path_probe answer = { PATH_ANSWER, KEY_ID, f->store.cluster.cluster_id,
		                               .sender = whole("10.0.0.102") };
	path_probe_write(&answer, key, &mux, path_probe_packet_bytes(false), test_data(&frame) + ETH_BYTES);
	frame.len = ETH_BYTES + path_probe_packet_bytes(false);
	return (enum drop_reason)fixture_send(f, &frame).reason;
}

START_TEST(a_probe_is_for_the_host_of_its_address_and_only_that_host_can_answer)
{
	struct test_frame frame = begin_frame();
	struct parsed ip;
	begin();
	const uint32_t n =
		host_probe_write(&f->worker, f->tables, &(struct path_note){ .addr = whole("10.1.1.2") }, test_data(&frame));
	ck_assert_int_eq(parse_ip4(test_data(&frame), n, ETH_BYTES + ENCAP_BYTES, &ip), DROP_NONE);
	ck_assert(path_probe_is_authentic(test_data(&frame), &ip, key_of("host2").node.bytes));
	ck_assert_int_eq(answer_as_host2(key_of("host1").node.bytes), DROP_PATH_PROBE_FORGED);
	ck_assert_int_eq(answer_as_host2(of_muxes.bytes), DROP_PATH_PROBE_FORGED);
	ck_assert_int_eq(answer_as_host2(key_of("host2").node.bytes),
	                 DROP_PATH_PROBE_LIMITED); // taken; the fixture has no prober
	fixture_destroy(f);
}
END_TEST

// ---- offers ----

static struct fastpath_message offer_of(const char *from, const char *way)
{
	return (struct fastpath_message){ FASTPATH_OFFER, IP_PROTO_TCP,  KEY_ID,      be16_from(80),    be16_from(2048),
		                              whole(from),    whole(CALLER), .count = 77, .way = whole(way) };
}

static struct mux_frame send_offer(struct test_frame *frame, struct fastpath_message offer, const uint8_t *key)
{
	const struct fastpath_message for_mux = fastpath_to_mux(offer);
	*frame = begin_frame();
	frame->len = ETH_BYTES + IP4_BYTES + sizeof(struct udp_header) + FASTPATH_BYTES;
	(void)fastpath_write(&for_mux, key, test_data(frame) + frame->len, 0);
	return fixture_send(f, frame);
}

START_TEST(an_offer_goes_on_under_the_key_of_the_lease_holders_host_with_a_ticket_for_its_way)
{
	struct test_frame frame;
	struct parsed ip;
	struct fastpath_message got;
	const struct fastpath_message offer = offer_of(SERVED, "10.1.1.2");
	const struct pin_addr client = whole("10.1.1.3");
	begin();
	const struct mux_frame out = send_offer(&frame, offer, key_of("host2").node.bytes);
	ck_assert_int_eq(out.reason, DROP_NONE);
	ck_assert_uint_eq(outer_dst(&out), test_ip4("10.1.1.3"));
	ck_assert_int_eq(parse_ip4(out.data, out.len, ETH_BYTES + ENCAP_BYTES, &ip), DROP_NONE);
	ck_assert(fastpath_read(out.data, &ip, &got) && fastpath_is_authentic(out.data, &ip, key_of("host3").node.bytes));
	ck_assert(got.to_port == offer.to_port && got.echo == 0 && pin_addr_equal(&got.way, &offer.way));
	ck_assert_uint_eq(got.count, fastpath_ticket(&offer, &client, key_of("host2").node.bytes));
	ck_assert_uint_eq(f->worker.counters.offers_relayed, 1);
	fixture_destroy(f);
}
END_TEST

START_TEST(a_stolen_key_offers_no_way_but_to_its_own_dip_of_that_endpoint)
{
	static const struct {
		const char *from;
		const char *way;
	} rows[] = {
		{ SERVED, "10.6.6.6" }, // nobody's
		{ SERVED, "10.1.1.2" }, // another host's
		{ SERVED, "10.1.1.9" }, // its own, which does not serve the endpoint
		{ SERVED, "10.0.0.101" }, // the host itself
		{ CALLER, "10.1.1.1" }, // its own, for an endpoint of others
	};
	struct test_frame frame;
	const struct cluster_key stolen = key_of("host1");
	begin();
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		ck_assert_int_eq(send_offer(&frame, offer_of(rows[i].from, rows[i].way), stolen.node.bytes).reason,
		                 DROP_FASTPATH_FORGED);
		ck_assert_int_eq(send_offer(&frame, offer_of(rows[i].from, rows[i].way), stolen.bytes).reason,
		                 DROP_FASTPATH_FORGED);
	}
	ck_assert_int_eq(send_offer(&frame, offer_of(SERVED, "10.1.1.1"), stolen.node.bytes).reason, DROP_NONE);
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("keys of hosts", a_host_pins_flows_to_its_own_dips_under_its_own_key,
           a_probe_is_for_the_host_of_its_address_and_only_that_host_can_answer,
           an_offer_goes_on_under_the_key_of_the_lease_holders_host_with_a_ticket_for_its_way,
           a_stolen_key_offers_no_way_but_to_its_own_dip_of_that_endpoint)
