// Random routes and packets in two networks on the same subnets. A naive model that knows only private addresses says
// which VM gets each packet. Many addresses behind the routes are also those of hosts, plain VMs and blocks.
#include <string.h>

#include "common/base/memory.h"
#include "hostagent/core/config/route_table.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/core/path/routed_site.h"

enum { N_WORLDS = 8, N_ROUNDS = 12, N_PACKETS = 400, ROUTES_MAX = 6, NOBODY = SITE_VMS + 1, PROTO_GRE = 47 };

#define PICK(list) ((list)[pick(sizeof(list) / sizeof *(list))])

static const struct site_route prefixes[ROUTES_MAX] = {
	{ "0.0.0.0", 0, 0 },   { "192.168.0.0", 16, 0 }, { "192.168.50.0", 24, 0 },
	{ "10.1.0.0", 16, 0 }, { "10.1.1.0", 24, 0 },    { "10.2.0.0", 24, 0 },
};
static const char *const addresses[] = { "10.0.0.5",  "10.0.0.6",    "10.0.0.7",  "10.0.5.8",  "192.168.50.7",
	                                     "10.1.1.11", "192.168.1.1", "10.1.2.11", "10.2.0.23", "198.51.100.7",
	                                     "10.0.0.9",  "198.18.7.5",  "198.18.8.7" };

static unsigned seed;
static struct routed_site s;
static struct site_route routes[2][ROUTES_MAX]; // of shop and of bank
static uint32_t n_routes[2];

static unsigned pick(size_t n)
{
	return (unsigned)rand_r(&seed) % (unsigned)n;
}

// ---- The model ----

static bool is_of_bank(uint32_t vm)
{
	return vm == TELLER || vm == BANK_VPN;
}

static bool lies_in(const char *addr, const char *prefix, uint32_t bits)
{
	return bits == 0 || (be32_to(test_ip4(addr)) ^ be32_to(test_ip4(prefix))) >> (32 - bits) == 0;
}

static bool is_private(uint32_t vm, const char *addr)
{
	return lies_in(addr, "10.0.0.0", 24) || (!is_of_bank(vm) && lies_in(addr, "10.0.5.0", 24));
}

// The VM that has the address, or routes for it, in the network of `vm`. `user` is the VM that would use the route.
static uint32_t owner_of(uint32_t vm, const char *addr, uint32_t user)
{
	const struct site_route *best = NULL;
	for (uint32_t other = WEB; other < SITE_VMS; other++)
		if (is_of_bank(other) == is_of_bank(vm) && strcmp(site_vms[other].address, addr) == 0)
			return other;
	for (uint32_t i = 0; i < n_routes[is_of_bank(vm)]; i++) {
		const struct site_route *r = &routes[is_of_bank(vm)][i];
		if (lies_in(addr, r->prefix, r->bits) && (best == NULL || r->bits > best->bits))
			best = r;
	}
	if (best == NULL || is_private(vm, addr) || lies_in(addr, "198.18.0.0", 15))
		return NOBODY;
	return best->bits == 0 && (user == WEB || user == DB) ? NOBODY : best->via;
}

static uint32_t receiver_of(uint32_t vm, const char *src, const char *dst)
{
	const uint32_t to = owner_of(vm, dst, vm);
	return to != NOBODY && to != vm && owner_of(vm, src, to) == vm ? to : NOBODY;
}

// ---- The steps ----

static void change_routes(bool is_bank)
{
	static const uint32_t shop[] = { WEB, DB, VPN, NODE };
	static const uint32_t bank[] = { TELLER, BANK_VPN };
	n_routes[is_bank] = 0;
	for (uint32_t i = 0; i < ROUTES_MAX; i++) {
		if (pick(3) == 0)
			continue;
		struct site_route *r = &routes[is_bank][n_routes[is_bank]++];
		*r = prefixes[i];
		r->via = is_bank ? PICK(bank) : PICK(shop);
	}
	site_set_routes(&s, is_bank ? "bank" : "shop", routes[is_bank], n_routes[is_bank]);
}

// Few ports, so that packets meet the flows of others. None is a leased one or an endpoint's.
static struct test_frame any_packet(const char *src, const char *dst)
{
	static const uint8_t ttls[] = { 1, 15, 16, 64, 64, 64, 254, 255 };
	static const uint8_t flags[] = { TCP_SYN, TCP_SYN | TCP_ACK, TCP_ACK, TCP_ACK };
	const struct test_tuple forged = { .src = site_addr(&s, PICK(addresses)),
		                               .dst = site_addr(&s, site_vms[pick(SITE_VMS)].dip) };
	const struct test_frame inner = test_udp(&forged, NULL, 16);
	struct test_tuple t = { .src = site_addr(&s, src), .dst = site_addr(&s, dst), .ttl = PICK(ttls) };
	t.src_port = (uint16_t)(4000 + pick(2));
	t.dst_port = (uint16_t)(4000 + pick(2));
	switch (pick(8)) {
	case 0: return test_ipip(&t, &inner);
	case 1: return test_ip_proto(&t, PROTO_GRE, NULL, 16);
	case 2: return test_icmp(&t, s.is_ip6 ? ICMP6_ECHO : ICMP_ECHO, 0, 7, 1, NULL, 16);
	case 3:
	case 4: return test_udp(&t, NULL, 16);
	default: return test_tcp(&t, PICK(flags), NULL, 16);
	}
}

// A flow of SNAT would win over a later route, which the model does not know. So WEB only talks within its network.
static bool is_left_out(uint32_t vm, const char *src, const char *dst, uint32_t want)
{
	const bool is_own_source = strcmp(src, site_vms[vm].address) == 0;
	return strcmp(dst, site_vms[vm].address) == 0 || (vm == WEB && is_own_source && want == NOBODY);
}

// Returns whether the packet came from a foreign address to a foreign address.
static bool send_one(void)
{
	const uint32_t vm = WEB + pick(SITE_VMS - WEB);
	const char *src = pick(3) == 0 ? site_vms[vm].address : PICK(addresses);
	const char *dst = PICK(addresses);
	const uint32_t want = receiver_of(vm, src, dst);
	if (is_left_out(vm, src, dst, want))
		return false;
	struct test_frame sent = any_packet(src, dst);
	s.is_scalar = pick(2) == 0;
	site_send(&s, vm, sent);
	uint32_t got = NOBODY;
	for (uint32_t i = 0; i < s.n_arrivals; i++)
		if (s.arrivals[i].vm != vm && s.arrivals[i].vm != SITE_OUTSIDE)
			got = s.arrivals[i].vm;
	if (got == PLAIN && vm == DB && want == NOBODY) // by its floating IP
		return false;
	ck_assert_msg(got == want, "VM %u sent %s > %s, IPv6 %d: VM %u got it, not %u (%s)", vm, src, dst, s.is_ip6, got,
	              want, drop_reason_name(s.reason));
	if (want == NOBODY) {
		const bool has_left = s.n_arrivals == 1 && s.arrivals[0].vm == SITE_OUTSIDE;
		const bool may_leave = is_private(vm, dst) || (vm == DB && strcmp(src, site_vms[vm].address) == 0);
		ck_assert_msg(!has_left || may_leave, "VM %u sent %s > %s into the fabric, IPv6 %d", vm, src, dst, s.is_ip6);
		return false;
	}
	ck_assert(s.n_arrivals == 1 && s.arrivals[0].frame.len == sent.len);
	ck_assert_mem_eq(test_data(&s.arrivals[0].frame) + ETH_BYTES, test_data(&sent) + ETH_BYTES, sent.len - ETH_BYTES);
	return !is_private(vm, src) && !is_private(vm, dst);
}

START_TEST(each_packet_reaches_the_vm_that_the_model_names_and_no_other)
{
	uint32_t n_foreign = 0;
	seed = test_seed();
	for (uint32_t world = 0; world < N_WORLDS; world++) {
		site_init(&s, world % 2 == 1);
		for (int host = 0; host < 2; host++) {
			struct change c = test_put_node(OBJECT_HOST, "host3", "10.2.0.23");
			c.node.addr6 = test_addr(fixture_ip6("10.2.0.23"));
			fixture_change(&s.hosts[host], c);
		}
		for (uint32_t vm = WEB; world >= 2 && vm < SITE_VMS; vm++)
			if (pick(2) == 0)
				site_set_rules(&s, vm, "in any from anywhere, out any to anywhere");
		for (uint32_t round = 0; round < N_ROUNDS; round++) {
			change_routes(false);
			change_routes(true);
			for (uint32_t i = 0; i < N_PACKETS; i++)
				n_foreign += send_one();
		}
		site_fini(&s);
	}
	ck_assert_uint_gt(n_foreign, 200);
}
END_TEST

// ---- The table alone ----

// Few bits vary, so that prefixes nest and addresses lie at their edges.
static struct ip_addr any_address(bool is_ip6)
{
	static const uint8_t bytes[] = { 0, 1, 0x7f, 0x80, 0xff };
	struct ip_addr addr = ip_addr_from_v4(0);
	for (uint32_t i = is_ip6 ? 0 : 12; i < sizeof addr.bytes; i++)
		addr.bytes[i] = i % 7 < 2 || i > 13 ? PICK(bytes) : 1;
	return addr;
}

static struct ip_prefix any_prefix(bool is_ip6)
{
	struct ip_prefix p = { any_address(is_ip6), (uint8_t)pick(is_ip6 ? 129 : 33) };
	for (uint32_t bit = p.bits + (is_ip6 ? 0u : 96u); bit < 128; bit++)
		p.addr.bytes[bit / 8] &= (uint8_t) ~(0x80 >> bit % 8);
	return p;
}

START_TEST(the_table_finds_the_longest_prefix_that_a_linear_search_finds)
{
	seed = test_seed();
	for (uint32_t round = 0; round < 100; round++) {
		struct network *n = members_network("shop").network;
		n->n_routes = 1 + pick(LIMIT_NETWORK_ROUTES);
		n->routes = memory_array(n->n_routes, sizeof *n->routes);
		for (uint32_t i = 0; i < n->n_routes; i++) {
			const bool is_ip6 = pick(2) == 1;
			const struct ip_prefix prefix = any_prefix(is_ip6);
			n->routes[i] = (struct network_route){ { prefix, true }, n->subnets[is_ip6].addr };
			n->routes[i].via.bytes[15] = prefix.bits;
		}
		struct route_table *t = route_table_create(n);
		for (uint32_t k = 0; k < 200; k++) {
			const bool is_ip6 = pick(2) == 1;
			const struct ip_addr addr = any_address(is_ip6);
			int want = -1;
			for (uint32_t i = 0; i < n->n_routes; i++)
				if (ip_prefix_contains(&n->routes[i].destination.prefix, &addr) && n->routes[i].via.bytes[15] > want)
					want = n->routes[i].via.bytes[15];
			const struct agent_route *r = route_table_lookup(t, addr.bytes + (is_ip6 ? 0 : 12), is_ip6);
			ck_assert_int_eq(r != NULL ? r->via[is_ip6 ? 15 : 3] : -1, want);
		}
		route_table_destroy(t);
		network_destroy(n);
	}
}
END_TEST

SUITE_MAIN("property-agent-routes", each_packet_reaches_the_vm_that_the_model_names_and_no_other,
           the_table_finds_the_longest_prefix_that_a_linear_search_finds)
