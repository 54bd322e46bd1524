#include "tests/bench/agent/site_config.h"

#include "common/base/memory.h"
#include "tests/bench/agent/world.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"

enum { N_MUXES = 8, N_DIPS = 8, N_DENIED = 100, N_RULES = 50 };

struct site_vip site_vip_of(uint32_t number)
{
	if (number >= SITE_ENDPOINTS) {
		const uint16_t vm = (uint16_t)((number - SITE_ENDPOINTS) / 2);
		return (struct site_vip){ .role = vm < SITE_SNAT_VMS ? SITE_SNAT : SITE_WHOLE,
			                      .vm = vm,
			                      .is_ip6 = number % 2 == 1,
			                      .has_access = vm >= SITE_VMS - 2 };
	}
	const uint32_t turn = number + number / 8; // it combines each feature with both families
	return (struct site_vip){ .role = SITE_ENDPOINT,
		                      .vm = (uint16_t)((number + number / SITE_SNAT_VMS) % SITE_SNAT_VMS),
		                      .is_ip6 = number % 4 == 1,
		                      .has_history = turn % 4 == 0,
		                      .has_access = turn % 8 == 2,
		                      .is_udp = turn % 8 == 3,
		                      .has_range = turn % 8 == 5,
		                      .as_is = turn % 8 == 7 };
}

// Each /8 of IPv4 stands for a /48.
struct ip_addr site_addr(uint32_t addr, bool is_ip6)
{
	struct ip_addr a = { { 0x20, 0x01, 0x0d, 0xb8, 0, (uint8_t)(addr >> 24) } };
	store32(a.bytes + 12, be32_from(addr));
	return is_ip6 ? a : ip_addr_from_v4(be32_from(addr));
}

static struct ip_prefix prefix_of(uint32_t addr, uint8_t bits, bool is_ip6)
{
	return (struct ip_prefix){ site_addr(addr, is_ip6), (uint8_t)(bits + (is_ip6 ? 96 : 0)) };
}

// ---- Nodes and VMs ----

static void put_node(struct store *s, enum object_kind kind, uint32_t number, uint32_t addr)
{
	struct change c = { .node = { .addr = site_addr(addr, false), .addr6 = site_addr(addr, true) } };
	(void)text_format(c.node.name, sizeof c.node.name, "%s%u", kind == OBJECT_MUX ? "mux" : "host", number);
	c.key = object_key_of_name(kind, c.node.name);
	for (int is_ip6 = 0; kind == OBJECT_MUX && is_ip6 <= 1; is_ip6++)
		c.node.encap_sources[c.node.n_encap_sources++] = prefix_of(SITE_NET_SOURCES + 16 * number, 28, is_ip6);
	bench_put(s, c);
}

static void put_group(struct store *s)
{
	bench_put(s, test_put_group("site", "web", "in any from anywhere, out tcp 443 to anywhere"));
	for (uint32_t i = 0; i < N_RULES; i++) {
		const struct ip_prefix prefix = prefix_of(SITE_NET_REMOTES + (i << 12), 20, i % 4 >= 2);
		const uint16_t port = (uint16_t)(2000 + i);
		test_add_rule(paged_array_at(&s->groups, 0),
		              (struct group_rule){ .direction = i % 2 == 0 ? RULE_IN : RULE_OUT,
		                                   .traffic = { { prefix, true }, TRAFFIC_TCP, port, port } });
	}
}

static void put_dip(struct store *s, uint32_t vm, bool is_ip6)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct ip_addr dip = site_addr(SITE_NET_DIPS + vm, is_ip6);
	struct change c = { .key = object_key_of_addr(OBJECT_DIP, &dip),
		                .dip = { .dip = dip, .host = "host1", .mac = { 2, 0, 0, 0, 0, (uint8_t)vm } } };
	(void)text_format(c.dip.interface, sizeof c.dip.interface, "vm%u", vm);
	if (site_has_via(vm))
		c.dip.via = site_addr(SITE_NET_VIAS + vm, !is_ip6);
	bench_put(s, c);
	if (vm % 2 == 0)
		return;
	c = test_put_policy(ip_addr_format(&dip, text), "site", "web");
	c.policy->egress_pps = vm % 8 == 3 ? LIMIT_EGRESS_PPS : 0;
	bench_put(s, c);
}

// ---- VIPs ----

// The first DIP is the local one.
static struct ip_addr dip_at(const struct site_vip *v, uint32_t i)
{
	return site_addr(i == 0 ? SITE_NET_DIPS + v->vm : SITE_NET_OTHER_DIPS + v->vm * N_DIPS + i, v->is_ip6);
}

static uint32_t make_access(const struct site_vip *v, struct access_rule **ret_rules)
{
	if (!v->has_access)
		return 0;
	*ret_rules = memory_array(1 + N_DENIED, sizeof **ret_rules);
	(*ret_rules)[0] = (struct access_rule){ prefix_of(SITE_NET_REMOTES, 8, v->is_ip6), true };
	for (uint32_t i = 1; i <= N_DENIED; i++)
		(*ret_rules)[i].prefix = prefix_of(SITE_NET_REMOTES + 0xf00000 + (i << 10), 24, v->is_ip6);
	return 1 + N_DENIED;
}

// A datagram begins a flow only at its bucket's owner, so UDP endpoints have one DIP.
static void add_endpoint(struct vip_config *config, const struct site_vip *v)
{
	struct endpoint *e = config->endpoints = memory_array(1, sizeof *e);
	config->n_endpoints = 1;
	*e = (struct endpoint){ .name = "web",
		                    .protocol = v->is_udp ? IP_PROTO_UDP : IP_PROTO_TCP,
		                    .port = SITE_PORT,
		                    .last_port = v->has_range ? SITE_PORT + SITE_RANGE_PORTS - 1 : 0,
		                    .as_is = v->as_is,
		                    .n_dips = v->is_udp ? 1 : N_DIPS };
	e->n_access = make_access(v, &e->access);
	e->dips = memory_array(e->n_dips, sizeof *e->dips);
	for (uint32_t i = 0; i < e->n_dips; i++)
		e->dips[i] = (struct endpoint_dip){ .dip = dip_at(v, i),
			                                .port = v->has_range ? 0 : site_dip_port(v, SITE_PORT),
			                                .weight = 1 };
}

// The last DIP has joined lately.
static void put_history(struct store *s, const struct ip_addr *vip, const struct site_vip *v)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	struct generation *g = memory_array(2, sizeof *g);
	*h = (struct vip_history){ .vip = *vip, .n_endpoints = 1, .endpoints = memory_array(1, sizeof *h->endpoints) };
	h->endpoints[0] =
		(struct endpoint_history){ .port = SITE_PORT, .protocol = IP_PROTO_TCP, .n_generations = 2, .generations = g };
	for (uint32_t k = 0; k < 2; k++) {
		g[k].n_members = N_DIPS - 1 + k;
		g[k].members = memory_array(N_DIPS, sizeof *g->members);
		for (uint32_t i = 0; i < g[k].n_members; i++)
			g[k].members[i] = (struct maglev_member){ .dip = dip_at(v, i), .weight = 1 };
	}
	bench_put(s, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, vip), .history = h });
}

static void put_vip(struct store *s, uint32_t number)
{
	const struct site_vip v = site_vip_of(number);
	const struct ip_addr vip = site_addr(SITE_NET_VIPS + number, v.is_ip6);
	struct vip_config *config = memory_array(1, sizeof *config);
	*config = (struct vip_config){ .vip = vip, .tenant = "site" };
	if (v.role == SITE_ENDPOINT) {
		add_endpoint(config, &v);
	} else if (v.role == SITE_SNAT) {
		bench_add_snat(config, dip_at(&v, 0));
	} else {
		config->vm.dip = dip_at(&v, 0);
		config->vm.n_access = make_access(&v, &config->vm.access);
	}
	bench_put(s, test_put_vip(config));
	if (v.has_history)
		put_history(s, &vip, &v);
}

void site_fill_store(struct store *s)
{
	bench_put(s, (struct change){ .key.kind = OBJECT_CLUSTER, .cluster = { .cluster_id = 1, .hash_seed = 7 } });
	put_node(s, OBJECT_HOST, 1, 0x0a000015);
	for (uint32_t i = 0; i < SITE_HOSTS; i++)
		put_node(s, OBJECT_HOST, 2 + i, SITE_NET_HOSTS + i);
	for (uint32_t i = 0; i < N_MUXES; i++)
		put_node(s, OBJECT_MUX, i, 0x0a00001f + i);
	put_group(s);
	for (int is_ip6 = 0; is_ip6 <= 1; is_ip6++) {
		s->settings.fastpath[s->settings.n_fastpath++] = prefix_of(SITE_NET_VIPS, 15, is_ip6);
		for (uint32_t vm = 0; vm < SITE_VMS; vm++)
			put_dip(s, vm, is_ip6);
	}
	for (uint32_t number = 0; number < SITE_VIPS; number++)
		put_vip(s, number);
}
