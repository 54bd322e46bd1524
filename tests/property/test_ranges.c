// Random VIPs with single ports and ranges, changed again and again: muxes, in bursts and one by one, and agents find the endpoint that a look at
// the document finds, and its access list holds.
#include <stdio.h>

#include "hostagent/core/config/config.h"
#include "mux/core/path/gate.h"
#include "common/base/memory.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define N_VIPS 4u
#define DENIED "198.51.100.66"

static unsigned seed;

static unsigned pick(unsigned n)
{
	return (unsigned)rand_r(&seed) % n;
}

static const char *vip_at(unsigned i)
{
	static const char *const vips[N_VIPS] = { "203.0.113.1", "203.0.113.2", "203.0.113.3", "2001:db8:5::4" };
	return vips[i];
}

static void deny(struct endpoint *e)
{
	e->access = memory_array(1, sizeof *e->access);
	e->access[e->n_access++].prefix = (struct ip_prefix){ test_addr(DENIED), 32 };
}

// Ports lie around 256, where the order of their bytes matters. Each endpoint has a DIP of its own.
static struct vip_config *random_vip(unsigned i)
{
	struct vip_config *vip = test_empty_vip(vip_at(i));
	for (int is_udp = 0; is_udp < 2; is_udp++)
		for (unsigned port = 230 + pick(20); port < 280; port += 1 + pick(12)) {
			char dip[IP_ADDR_TEXT_BYTES];
			const unsigned last = vip->n_endpoints < 16 && pick(2) == 0 ? port + 1 + pick(20) : 0;
			ck_assert(text_format(dip, sizeof dip, ip_addr_is_v4(&vip->vip) ? "10.1.1.%u" : "2001:db8::%u",
			                      1 + vip->n_endpoints));
			struct endpoint *e = test_add_endpoint(vip, is_udp ? IP_PROTO_UDP : IP_PROTO_TCP, (uint16_t)port,
			                                       (uint16_t)last, dip, last != 0 ? 0 : 8080);
			if (ip_addr_is_v4(&vip->vip) && pick(3) == 0)
				deny(e);
			port = last != 0 ? last : port;
		}
	return test_put_valid_vip(vip).vip;
}

struct asked {
	struct test_frame frame;
	struct test_frame twin;
	const struct endpoint *endpoint;
	bool is_denied;
};

static void make_packet(const struct fixture *f, struct asked *a)
{
	const char *addr = vip_at(pick(N_VIPS));
	const struct ip_addr vip = test_addr(addr);
	const uint8_t protocol = pick(2) == 0 ? IP_PROTO_TCP : IP_PROTO_UDP;
	const bool is_denied = ip_addr_is_v4(&vip) && pick(4) == 0;
	const struct test_tuple t = { .src = !ip_addr_is_v4(&vip) ? "2001:db8:c::7"
		                                 : is_denied          ? DENIED
		                                                      : "198.51.100.7",
		                          .dst = addr,
		                          .src_port = (uint16_t)(1024 + pick(60000)),
		                          .dst_port = (uint16_t)(225 + pick(85)) };
	a->frame = a->twin = protocol == IP_PROTO_TCP ? test_tcp(&t, TCP_SYN, NULL, 0) : test_udp(&t, NULL, 30);
	a->endpoint = vip_config_match_endpoint(store_lookup_vip(&f->store, &vip), protocol, t.dst_port);
	a->is_denied = is_denied && a->endpoint != NULL && a->endpoint->n_access > 0;
}

static void must_go_to(const struct mux_frame *sent, const struct endpoint *e)
{
	ck_assert_int_eq(sent->verdict, e != NULL ? MUX_TO_UPLINK : MUX_DROP);
	if (e != NULL && ip_addr_is_v4(&e->dips[0].dip))
		ck_assert_uint_eq(outer_dst(sent), ip_addr_to_v4(&e->dips[0].dip));
	else if (e != NULL)
		ck_assert_mem_eq(sent->data + ETH_BYTES + 24, e->dips[0].dip.bytes, IP6_ADDR_BYTES);
}

static void check_burst(struct fixture *f, struct gate *gate)
{
	static struct asked asked[MUX_BURST_MAX];
	struct mux_frame frames[MUX_BURST_MAX];
	const uint32_t n = 1 + pick(MUX_BURST_MAX);
	for (uint32_t i = 0; i < n; i++) {
		make_packet(f, &asked[i]);
		frames[i] = (struct mux_frame){ .data = test_data(&asked[i].frame), .len = asked[i].frame.len };
	}
	const uint64_t admitted = gate_ask_burst(gate, &f->worker, f->tables, frames, n);
	mux_pipeline_burst(&f->worker, f->tables, frames, n);
	for (uint32_t i = 0; i < n; i++) {
		struct mux_frame one = { .data = test_data(&asked[i].twin), .len = asked[i].twin.len };
		ck_assert_int_eq((admitted >> i & 1) == 0, asked[i].is_denied);
		ck_assert_int_eq(gate_ask(gate, &f->worker, f->tables, one.data, one.len),
		                 asked[i].is_denied ? DROP_ACCESS_DENIED : DROP_NONE);
		mux_pipeline_one(&f->worker, f->tables, &one);
		must_go_to(&frames[i], asked[i].endpoint);
		must_go_to(&one, asked[i].endpoint);
	}
}

static void check_agent(struct fixture *f)
{
	struct agent_config *c;
	ck_assert_int_eq(agent_config_create(&f->store, "host1", 1, f->handles, NULL, &c, NULL), 0);
	const struct vip_config *vip = store_vip(&f->store, pick(N_VIPS));
	const struct addr_ref ref = addr_handles_give(f->handles, vip->vip.bytes);
	for (uint16_t port = 225; port < 310; port++) {
		const struct endpoint *e = vip_config_match_endpoint(vip, IP_PROTO_UDP, port);
		const struct endpoint_owners *owners = agent_config_find_present(c, ref, be16_from(port), IP_PROTO_UDP);
		ck_assert_uint_eq(owners != NULL ? be16_to(owners->vip_port) : 0, e != NULL ? e->port : 0);
	}
	agent_config_destroy(c);
}

START_TEST(all_find_the_endpoint_of_a_port)
{
	static struct gate gate;
	struct fixture *f = fixture_create(MUX_ADDRESS);
	seed = test_seed();
	gate_init(&gate, 0, f->worker.now);
	for (unsigned i = 0; i < N_VIPS; i++)
		fixture_put_vip(f, random_vip(i));
	for (int round = 0; round < 200; round++) {
		const unsigned i = pick(N_VIPS);
		if (pick(4) == 0)
			fixture_delete_vip(f, vip_at(i));
		fixture_put_vip(f, random_vip(i));
		check_burst(f, &gate);
		check_agent(f);
	}
	for (unsigned i = 0; i < N_VIPS; i++)
		fixture_delete_vip(f, vip_at(i));
	ck_assert_uint_eq(f->tables->n_ranges + f->tables->n_entries, 0);
	fixture_destroy(f);
}
END_TEST

START_TEST(a_range_takes_no_line_and_the_buckets_of_one_port)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	struct vip_config *vip = test_empty_vip(vip_at(0));
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, "10.1.1.1", 80);
	(void)test_add_endpoint(vip, IP_PROTO_TCP, 1000, 60999, "10.1.1.1", 0);
	fixture_put_vip(f, test_put_valid_vip(vip).vip);
	ck_assert_uint_eq(f->tables->n_entries, 2); // the VIP and port 80
	ck_assert_uint_eq(f->tables->endpoints[0].items[1]->n_buckets, f->tables->endpoints[0].items[0]->n_buckets);
	ck_assert_uint_le(sizeof(struct vip_range), 2 * sizeof(struct vip_line)); // what an entry has of the lines at least
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("ranges", all_find_the_endpoint_of_a_port, a_range_takes_no_line_and_the_buckets_of_one_port)
