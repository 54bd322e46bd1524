#include "tests/bench/mux/site/plan.h"

#include "common/base/memory.h"
#include "tests/bench/mux/tables.h"

enum { RANGE_FIRST_PORT = 40000, RANGE_PORTS = 10000 };

// ---- VIPs ----

struct site_vip site_vip_at(uint32_t rank, uint32_t n_vips)
{
	static const enum site_service services[] = {
		SITE_WEB, SITE_WEB, SITE_WEB,   SITE_TCP, SITE_AFFINITY, SITE_RANGE, SITE_TCP, SITE_WHOLE,
		SITE_WEB, SITE_TCP, SITE_WHOLE, SITE_TCP, SITE_AFFINITY, SITE_WHOLE, SITE_TCP, SITE_TCP,
	};
	// A prime above LIMIT_VIPS scatters the popular VIPs over the addresses.
	struct site_vip v = { .rank = rank,
		                  .addr = bench_vip(rank * 50021 % n_vips, rank % 5 == 2),
		                  .service = services[rank % 16],
		                  .n_dips = 1,
		                  .n_prefixes = rank % 11 == 3 ? 8 + 20000 / (rank + 1) : 0 };
	if (v.service == SITE_WHOLE)
		return v;
	v.n_dips = 2 + 998 / (rank + 1) + rank % 13 * 2 / 3;
	v.n_new_dips = rank % 7 == 1 ? 1 + v.n_dips / 10 : 0;
	v.n_leased_ports = rank % 3 == 0 ? v.n_dips * SITE_PORTS_PER_DIP : 0;
	return v;
}

struct ip_addr site_dip(const struct site_vip *v, uint32_t k)
{
	const uint32_t n = (v->rank < 1024 ? v->rank * 1024 : (1U << 20) + v->rank * 16) + k;
	return ip_addr_is_v4(&v->addr) ? ip_addr_from_v4(be32_from(0x0a400000U + n)) : bench_ip6(0x100, n);
}

static uint16_t service_port(const struct site_vip *v)
{
	static const uint16_t ports[] = { 443, 443, 443, 443, 80, 22, 25, 636, 993 };
	return ports[v->rank % 9];
}

// An address in the k-th network of a VIP's clients, which is a /24 or a /48.
static struct ip_addr client_in(const struct site_vip *v, uint32_t k, uint64_t host)
{
	const uint32_t network = (k + v->rank * 8191) * 2654435761U & 0x1fffff;
	if (ip_addr_is_v4(&v->addr))
		return ip_addr_from_v4(be32_from(0x20000000U | network << 8 | (uint8_t)host));
	struct ip_addr a = { { 0x3f, 0xff } };
	store32(a.bytes + 2, be32_from(network));
	store64(a.bytes + 8, host);
	return a;
}

static struct access_rule *create_access_list(const struct site_vip *v)
{
	if (v->n_prefixes == 0)
		return NULL;
	struct access_rule *rules = bench_must(memory_array(v->n_prefixes, sizeof *rules));
	for (uint32_t k = 0; k < v->n_prefixes; k++)
		rules[k] = (struct access_rule){ { client_in(v, k, 0), ip_addr_is_v4(&v->addr) ? 24 : 48 }, .allows = true };
	return rules;
}

static void add_endpoint(struct vip_config *config, const struct site_vip *v, uint8_t protocol, uint16_t port)
{
	const bool is_range = v->service == SITE_RANGE;
	struct endpoint *e = &config->endpoints[config->n_endpoints++];
	*e = (struct endpoint){ .protocol = protocol,
		                    .port = port,
		                    .last_port = is_range ? port + RANGE_PORTS - 1 : 0,
		                    .affinity = v->service == SITE_AFFINITY ? AFFINITY_CLIENT : AFFINITY_NONE,
		                    .n_dips = v->n_dips,
		                    .dips = bench_must(memory_array(v->n_dips, sizeof *e->dips)),
		                    .n_access = v->n_prefixes,
		                    .access = create_access_list(v) };
	(void)text_format(e->name, sizeof e->name, "e%u", config->n_endpoints);
	for (uint32_t k = 0; k < v->n_dips; k++)
		e->dips[k] = (struct endpoint_dip){ .dip = site_dip(v, k), .port = is_range ? 0 : 8000 + port, .weight = 1 };
}

struct vip_config *site_config_create(const struct site_vip *v)
{
	struct vip_config *config = bench_must(memory_array(1, sizeof *config));
	struct error err;
	config->vip = v->addr;
	(void)text_format(config->tenant, sizeof config->tenant, "t%u", v->rank % 500);
	config->endpoints = bench_must(memory_array(3, sizeof *config->endpoints));
	switch (v->service) {
	case SITE_WEB:
		add_endpoint(config, v, IP_PROTO_TCP, 80);
		add_endpoint(config, v, IP_PROTO_TCP, 443);
		add_endpoint(config, v, IP_PROTO_UDP, 443);
		break;
	case SITE_TCP:
	case SITE_AFFINITY: add_endpoint(config, v, IP_PROTO_TCP, service_port(v)); break;
	case SITE_RANGE: add_endpoint(config, v, IP_PROTO_UDP, RANGE_FIRST_PORT); break;
	case SITE_WHOLE:
		config->vm =
			(struct vip_vm){ .dip = site_dip(v, 0), .n_access = v->n_prefixes, .access = create_access_list(v) };
		break;
	}
	config->n_snat_dips = v->n_leased_ports > 0 ? v->n_dips : 0;
	config->snat_dips = bench_must(memory_array(config->n_snat_dips, sizeof *config->snat_dips));
	for (uint32_t k = 0; k < config->n_snat_dips; k++)
		config->snat_dips[k] = site_dip(v, k);
	if (vip_config_validate(config, &err) != 0)
		bench_die(err.text);
	return config;
}

static void add_generation(struct endpoint_history *h, const struct site_vip *v, uint32_t n_dips)
{
	struct generation *g = &h->generations[h->n_generations++];
	g->is_by_client = v->service == SITE_AFFINITY;
	g->n_members = n_dips;
	g->members = bench_must(memory_array(n_dips, sizeof *g->members));
	for (uint32_t k = 0; k < n_dips; k++)
		g->members[k] = (struct maglev_member){ .dip = site_dip(v, k), .weight = 1 };
}

struct vip_history *site_history_create(const struct site_vip *v, const struct vip_config *config)
{
	struct vip_history *history = bench_must(memory_array(1, sizeof *history));
	history->vip = v->addr;
	history->n_endpoints = config->n_endpoints;
	history->endpoints = bench_must(memory_array(config->n_endpoints, sizeof *history->endpoints));
	for (uint32_t i = 0; i < config->n_endpoints; i++) {
		struct endpoint_history *h = &history->endpoints[i];
		h->port = config->endpoints[i].port;
		h->protocol = config->endpoints[i].protocol;
		h->generations = bench_must(memory_array(2, sizeof *h->generations));
		if (v->n_new_dips > 0)
			add_generation(h, v, v->n_dips - v->n_new_dips);
		add_generation(h, v, v->n_dips);
	}
	return history;
}

// ---- flows ----

static uint64_t draw(void *arg)
{
	uint64_t *state = arg;
	*state += 0x9e3779b97f4a7c15ULL;
	return hash_mix64(*state);
}

static void choose_port(struct site_flow *f, uint64_t chance)
{
	f->protocol = IP_PROTO_TCP;
	if (f->is_snat_reply) {
		f->port = (uint16_t)(BENCH_FIRST_LEASED_PORT + chance % f->vip.n_leased_ports);
	} else if (f->vip.service == SITE_RANGE) {
		f->protocol = IP_PROTO_UDP;
		f->port = (uint16_t)(RANGE_FIRST_PORT + chance % RANGE_PORTS);
	} else if (f->vip.service == SITE_WEB) {
		f->protocol = chance % 8 < 2 ? IP_PROTO_UDP : IP_PROTO_TCP;
		f->port = chance % 8 == 7 ? 80 : 443;
	} else {
		f->port = service_port(&f->vip);
	}
}

struct site_flow site_flow_at(const struct zipf *popularity, uint32_t i)
{
	uint64_t state = hash_mix64(i + 1ULL);
	struct site_flow f = { .vip = site_vip_at(zipf_draw(popularity, draw, &state), popularity->n) };
	uint32_t network = (uint32_t)draw(&state);
	f.is_snat_reply = f.vip.n_leased_ports > 0 && draw(&state) % 3 == 0;
	if (f.vip.n_prefixes > 0 && !f.is_snat_reply) {
		f.is_denied = draw(&state) % 16 == 0;
		network = f.is_denied ? f.vip.n_prefixes + network % 65536 : network % f.vip.n_prefixes;
	}
	f.client = client_in(&f.vip, network, draw(&state));
	f.client_port = f.is_snat_reply ? 443 : (uint16_t)(1024 + draw(&state) % 64000);
	choose_port(&f, draw(&state));
	f.is_old = i < SITE_OLD_FLOWS && f.vip.n_new_dips > 0 && f.protocol == IP_PROTO_TCP && !f.is_snat_reply;
	return f;
}
