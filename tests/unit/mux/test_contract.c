// To which DIP a mux sends which packet, whatever its version (tests/support/contract.h): every other mux of the pool does the same, and agents
// look for a connection where this says.
#include "tests/support/contract.h"

#include <string.h>

#include "common/base/memory.h"
#include "mux/core/path/burst/vectors.h"
#include "tests/support/suite.h"
#include "tests/unit/mux/fixture.h"

#define N_FLOWS 32
#define N_DIPS 26

enum kind { TCP, UDP, GRE, LATER_FRAGMENT, ICMP_ERROR };

// Of 26 DIPs, as letters: those of the flows of N_FLOWS clients, under the seed of the fixture. Fragments and errors go where the packets
// go that they are of.
static const struct {
	const char *what;
	enum kind kind;
	bool is_ip6;
	const char *dips;
} rows[] = {
	{ "TCP", TCP, false, "lwgrfppiwjtnwkgduywjtjefvnntsnxo" },
	{ "UDP", UDP, false, "elxpijguinjacretmqrbtkdvfwsjbkmw" },
	{ "GRE", GRE, false, "rbtjjcqisczxnfppluriefkbmswgxybv" },
	{ "fragments of TCP", LATER_FRAGMENT, false, "lwgrfppiwjtnwkgduywjtjefvnntsnxo" },
	{ "ICMP errors about TCP", ICMP_ERROR, false, "lwgrfppiwjtnwkgduywjtjefvnntsnxo" },
	{ "TCP over IPv6", TCP, true, "pxuesyofplsiumuciapohddrpwtypxpm" },
	{ "UDP over IPv6", UDP, true, "rbtodvrlnjnbcdrnsgzcimwxniuzduna" },
	{ "GRE over IPv6", GRE, true, "lrxzdsybdlrdxlyhhqhozirnrqgmycub" },
	{ "fragments of TCP over IPv6", LATER_FRAGMENT, true, "pxuesyofplsiumuciapohddrpwtypxpm" },
	{ "ICMPv6 errors about TCP", ICMP_ERROR, true, "pxuesyofplsiumuciapohddrpwtypxpm" },
};

// The same where endpoints have client affinity: of whatever kind the packets are.
static const char dips_of_clients[] = "xqontsajocdmtkkibicozzbcoqvwonlx";
static const char dips_of_clients6[] = "foxubnzxqihwlzubseahditntozdzbnd";

// ---- the VIP ----

static void fill_endpoint(struct endpoint *e, const char *name, uint8_t protocol, uint16_t port, bool is_ip6)
{
	ck_assert(text_copy(e->name, sizeof e->name, name));
	e->protocol = protocol;
	e->port = port;
	e->n_dips = N_DIPS;
	e->dips = memory_array(N_DIPS, sizeof *e->dips);
	for (uint32_t i = 0; i < N_DIPS; i++) {
		struct ip_addr dip = test_addr(is_ip6 ? "2001:db8:1::1" : "10.1.1.1");
		dip.bytes[15] = (uint8_t)(1 + i);
		e->dips[i] = (struct endpoint_dip){ .dip = dip, .port = port, .weight = 1 };
	}
}

static void put_vip(struct fixture *f, const char *addr, bool is_ip6)
{
	struct vip_config *v = memory_array(1, sizeof *v);
	v->vip = test_addr(addr);
	ck_assert(text_copy(v->tenant, sizeof v->tenant, "shop"));
	v->n_endpoints = 3;
	v->endpoints = memory_array(3, sizeof *v->endpoints);
	fill_endpoint(&v->endpoints[0], "web", IP_PROTO_TCP, 80, is_ip6);
	fill_endpoint(&v->endpoints[1], "dns", IP_PROTO_UDP, 53, is_ip6);
	fill_endpoint(&v->endpoints[2], "rest", IP_PROTO_ANY, 0, is_ip6);
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	fixture_put_vip(f, v);
}

// ---- packets ----

static struct test_frame error_about(const struct test_tuple *t, bool is_ip6)
{
	const struct test_tuple from_vip = {
		.src = t->dst, .dst = t->src, .src_port = t->dst_port, .dst_port = t->src_port
	};
	const struct test_tuple from_router = { .src = is_ip6 ? "2001:db8:77::1" : "192.0.2.77", .dst = t->dst };
	const struct test_frame inside = test_tcp(&from_vip, TCP_ACK, NULL, 100);
	if (is_ip6)
		return test_icmp_error(&from_router, ICMP6_TIME_EXCEEDED, 0, &inside, UINT32_MAX);
	return test_icmp_error(&from_router, ICMP_TIME_EXCEEDED, 0, &inside, UINT32_MAX);
}

// The second fragment of a datagram whose first one has gone its way.
static struct test_frame second_fragment(struct fixture *f, const struct test_tuple *t, uint32_t flow, bool is_ip6)
{
	struct test_frame first = test_tcp(t, TCP_ACK, NULL, 108);
	struct test_frame second = first;
	test_set_fragment(&first, 0, true);
	test_set_fragment(&second, 16, false);
	const uint32_t id_at = ETH_BYTES + (is_ip6 ? IP6_BYTES + 6u : 4u);
	store16(test_data(&first) + id_at, be16_from((uint16_t)flow));
	store16(test_data(&second) + id_at, be16_from((uint16_t)flow));
	test_fix_checksums(&first);
	test_fix_checksums(&second);
	ck_assert_int_eq(fixture_send(f, &first).verdict, MUX_TO_UPLINK);
	return second;
}

static struct test_frame make(struct fixture *f, enum kind kind, uint32_t flow, bool is_ip6)
{
	char client[40];
	text_format(client, sizeof client, is_ip6 ? "2001:db8:c::%x" : "198.51.100.%u", flow + 1);
	struct test_tuple t = { .src = client,
		                    .dst = is_ip6 ? "2001:db8::10" : "203.0.113.10",
		                    .src_port = (uint16_t)(40000 + flow),
		                    .dst_port = kind == UDP ? 53 : 80 };
	switch (kind) {
	case TCP: return test_tcp(&t, TCP_SYN, NULL, 0);
	case UDP: return test_udp(&t, "?", 1);
	case GRE: return test_ip_proto(&t, 47, "what follows", 12);
	case LATER_FRAGMENT: return second_fragment(f, &t, flow, is_ip6);
	case ICMP_ERROR: return error_about(&t, is_ip6);
	}
	return (struct test_frame){ 0 };
}

static void check_dips(struct fixture *f, bool is_by_client)
{
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char dips[N_FLOWS + 1] = { 0 };
		const char *of_clients = rows[i].is_ip6 ? dips_of_clients6 : dips_of_clients;
		for (uint32_t flow = 0; flow < N_FLOWS; flow++) {
			struct test_frame frame = make(f, rows[i].kind, flow, rows[i].is_ip6);
			const struct mux_frame m = fixture_send(f, &frame);
			ck_assert_msg(m.verdict == MUX_TO_UPLINK, "%s: %s", rows[i].what, drop_reason_name(m.reason));
			const uint32_t dst_end = ETH_BYTES + (rows[i].is_ip6 ? IP6_BYTES : IP4_BYTES);
			dips[flow] = (char)('a' + m.data[dst_end - 1] - 1);
		}
		ck_assert_answer_text(rows[i].what, dips, is_by_client ? of_clients : rows[i].dips);
	}
}

static void check_each_variant(struct fixture *f, bool is_by_client)
{
	for (enum mux_vectors v = 0; v <= MUX_VECTORS_OFF; v++) {
		f->worker.settings.vectors = v;
		f->worker.now = mono_add_us(f->worker.now, 60000000); // the same fragments come again
		if (vectors_can_run(v))
			check_dips(f, is_by_client);
	}
}

START_TEST(packets_go_to_the_dip_that_all_versions_choose)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	put_vip(f, "203.0.113.10", false);
	put_vip(f, "2001:db8::10", true);
	check_each_variant(f, false);
	fixture_destroy(f);
}
END_TEST

static void put_history_by_client(struct fixture *f, const char *addr)
{
	const struct ip_addr vip = test_addr(addr);
	const struct vip_config *v = store_lookup_vip(&f->store, &vip);
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = vip;
	h->endpoints = memory_array(v->n_endpoints, sizeof *h->endpoints);
	for (; h->n_endpoints < v->n_endpoints; h->n_endpoints++) {
		const struct endpoint *config = &v->endpoints[h->n_endpoints];
		struct endpoint_history *e = &h->endpoints[h->n_endpoints];
		*e = (struct endpoint_history){ .port = config->port, .protocol = config->protocol, .n_generations = 1 };
		e->generations = memory_array(1, sizeof *e->generations);
		e->generations->is_by_client = true;
		e->generations->members = memory_array(config->n_dips, sizeof *e->generations->members);
		for (uint32_t i = 0; i < config->n_dips; i++)
			e->generations->members[e->generations->n_members++] = (struct maglev_member){ config->dips[i].dip, 1 };
	}
	fixture_put_history(f, h);
}

START_TEST(by_client_all_of_a_clients_packets_go_to_one_dip)
{
	struct fixture *f = fixture_create(MUX_ADDRESS);
	put_vip(f, "203.0.113.10", false);
	put_vip(f, "2001:db8::10", true);
	put_history_by_client(f, "203.0.113.10");
	put_history_by_client(f, "2001:db8::10");
	check_each_variant(f, true);
	fixture_destroy(f);
}
END_TEST

SUITE_MAIN("mux contract", packets_go_to_the_dip_that_all_versions_choose,
           by_client_all_of_a_clients_packets_go_to_one_dip)
