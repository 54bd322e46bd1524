#include "tests/bench/mux/tables.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "tests/bench/mux/site/plan.h"
#include "tests/support/packet_builder.h"

void bench_die(const char *what)
{
	fprintf(stderr, "mux-bench: %s\n", what);
	exit(1);
}

void *bench_must(void *p)
{
	if (p == NULL)
		bench_die("out of memory");
	return p;
}

// ---- addresses ----

struct ip_addr bench_ip6(uint16_t network, uint32_t i)
{
	struct ip_addr a = { { 0x20, 0x01, 0x0d, 0xb8 } };
	store16(a.bytes + 4, be16_from(network));
	store32(a.bytes + 12, be32_from(i));
	return a;
}

struct ip_addr bench_vip(uint32_t i, bool is_ip6)
{
	return is_ip6 ? bench_ip6(5, i) : ip_addr_from_v4(be32_from(0xcb000000u + i)); // 203.0.0.0/8
}

// The k-th DIP of the i-th endpoint; some are of several ones.
static uint32_t dip_number(uint32_t i, uint32_t k)
{
	return i * 101 + k * 7 + 1;
}

static struct ip_addr dip_at(uint32_t i, uint32_t k, bool is_ip6)
{
	const uint32_t n = dip_number(i, k);
	return is_ip6 ? bench_ip6(0x100, n) : ip_addr_from_v4(be32_from(0x0a000000u + n));
}

// ---- VIPs ----

// Random prefixes of 24 bits among the clients' addresses, and of 80 bits over IPv6; all of them allow, and so all packets go on.
static void make_access_list(struct endpoint *e, const struct bench_options *o)
{
	e->n_access = o->n_prefixes;
	e->access = bench_must(memory_array(e->n_access, sizeof *e->access));
	for (uint32_t i = 0; i < e->n_access; i++) {
		const uint32_t at = i * 2654435761u; // an odd factor: each once
		struct access_rule *rule = &e->access[i];
		rule->allows = true;
		rule->prefix.bits = o->is_ip6 ? 80 : 24;
		rule->prefix.addr = ip_addr_from_v4(be32_from(0x20000000u | (at & 0x1fffff) << 8));
		if (o->is_ip6) {
			rule->prefix.addr = bench_ip6(0xc, 0);
			store16(rule->prefix.addr.bytes + 8, (be16)i);
		}
	}
	e->access[0].prefix = (struct ip_prefix){ o->is_ip6 ? (struct ip_addr){ { 0 } } : ip_addr_from_v4(0), 0 };
}

static void make_endpoint(struct endpoint *e, const struct bench_options *o, uint32_t i, bool is_ip6, uint8_t protocol)
{
	snprintf(e->name, sizeof e->name, "%s%u", protocol == IP_PROTO_TCP ? "t" : "u", i / o->n_vips);
	e->protocol = protocol;
	e->port = (uint16_t)(BENCH_ENDPOINT_PORT + i / o->n_vips);
	if (i < o->n_ranges)
		e->last_port = (uint16_t)(e->port + (o->path == PATH_SNAT_REPLY ? 1 : BENCH_RANGE_PORTS - 1));
	e->n_dips = o->n_dips;
	e->dips = bench_must(memory_array(o->n_dips, sizeof *e->dips));
	for (uint32_t k = 0; k < o->n_dips; k++)
		e->dips[k] =
			(struct endpoint_dip){ .dip = dip_at(i, k, is_ip6), .port = e->last_port != 0 ? 0 : 8080, .weight = 1 };
	if (o->path == PATH_GUARDED)
		make_access_list(e, o);
}

static void make_snat_dips(struct vip_config *vip, const struct bench_options *o)
{
	const bool has_leases = o->path == PATH_SNAT_REPLY || o->path == PATH_MIXED;
	vip->n_snat_dips = has_leases ? o->n_dips : 0;
	vip->snat_dips = bench_must(memory_array(vip->n_snat_dips, sizeof *vip->snat_dips));
	for (uint32_t k = 0; k < vip->n_snat_dips; k++)
		vip->snat_dips[k] = vip->endpoints[0].dips[k].dip;
}

static struct vip_config *make_vip(uint32_t i, const struct bench_options *o, bool is_ip6)
{
	struct vip_config *vip = bench_must(memory_array(1, sizeof *vip));
	const uint32_t n_most = 2 * (o->n_endpoints / o->n_vips + 1);
	struct error err;
	vip->vip = bench_vip(i, is_ip6);
	strcpy(vip->tenant, "bench");
	vip->endpoints = bench_must(memory_array(n_most, sizeof *vip->endpoints));
	if (o->path == PATH_VM)
		vip->vm.dip = dip_at(i, 0, is_ip6);
	for (uint32_t e = i; e < o->n_endpoints && o->path != PATH_VM; e += o->n_vips) {
		if (o->path != PATH_UDP)
			make_endpoint(&vip->endpoints[vip->n_endpoints++], o, e, is_ip6, IP_PROTO_TCP);
		if (o->path == PATH_UDP || o->path == PATH_MIXED)
			make_endpoint(&vip->endpoints[vip->n_endpoints++], o, e, is_ip6, IP_PROTO_UDP);
	}
	make_snat_dips(vip, o);
	if (vip_config_validate(vip, &err) != 0)
		bench_die(err.text);
	return vip;
}

// ---- leases and histories ----

// Each range another DIP's than the one before.
static void lease_ports(struct bench_tables *t, const struct bench_options *o, const struct vip_config *vip)
{
	struct lease_list leases = { 0 };
	const uint32_t n_ports = o->path == PATH_SITE ? vip->n_snat_dips * SITE_PORTS_PER_DIP : o->n_ports;
	const uint32_t end = BENCH_FIRST_LEASED_PORT + n_ports / SNAT_UNIT_PORTS * SNAT_UNIT_PORTS;
	for (uint32_t port = BENCH_FIRST_LEASED_PORT; vip->n_snat_dips > 0 && port < end; port += SNAT_UNIT_PORTS) {
		struct lease lease = { .vip = vip->vip,
			                   .dip = vip->snat_dips[port / SNAT_UNIT_PORTS % vip->n_snat_dips],
			                   .first_port = (uint16_t)port,
			                   .n_ports = SNAT_UNIT_PORTS };
		if (lease_list_append(&leases, &lease) != 0)
			bench_die("out of memory");
	}
	(void)snat_maps_apply(&t->snat, &leases);
	lease_list_fini(&leases);
}

// Of PATH_HISTORY with the generation before: some of the DIPs were others.
static struct endpoint_history endpoint_history_of(const struct endpoint *e, const struct bench_options *o)
{
	struct endpoint_history h = { .port = e->port, .protocol = e->protocol };
	h.n_generations = o->path == PATH_HISTORY ? 2 : 1;
	h.generations = bench_must(memory_array(h.n_generations, sizeof *h.generations));
	for (uint32_t g = 0; g < h.n_generations; g++) {
		struct generation *generation = &h.generations[g];
		generation->is_by_client = o->is_by_client;
		generation->n_members = e->n_dips;
		generation->members = bench_must(memory_array(e->n_dips, sizeof *generation->members));
		for (uint32_t k = 0; k < e->n_dips; k++) {
			struct ip_addr dip = e->dips[k].dip;
			if (g + 1 < h.n_generations && k * 100 < e->n_dips * o->changed_percent)
				dip.bytes[ip_addr_is_v4(&dip) ? 12 : 4]--; // another one, which sorts in front
			generation->members[k] = (struct maglev_member){ .dip = dip, .weight = 1 };
		}
	}
	return h;
}

static struct vip_history *make_history(const struct vip_config *vip, const struct bench_options *o)
{
	struct vip_history *h = bench_must(memory_array(1, sizeof *h));
	h->vip = vip->vip;
	h->n_endpoints = vip->n_endpoints;
	h->endpoints = bench_must(memory_array(vip->n_endpoints, sizeof *h->endpoints));
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		h->endpoints[i] = endpoint_history_of(&vip->endpoints[i], o);
	return h;
}

// ---- the store, and tables from it ----

static void put(struct store *store, struct change c)
{
	if (store_apply(store, &c) != 0)
		bench_die("out of memory");
}

static void put_vips(struct store *store, const struct bench_options *o, bool is_ip6)
{
	for (uint32_t i = 0; i < o->n_vips; i++) {
		struct vip_config *vip = make_vip(i, o, is_ip6);
		put(store, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = vip });
	}
}

static void put_site(struct store *store, const struct bench_options *o)
{
	for (uint32_t rank = 0; rank < o->n_vips; rank++) {
		const struct site_vip v = site_vip_at(rank, o->n_vips);
		struct vip_config *config = site_config_create(&v);
		put(store, (struct change){ .key = object_key_of_addr(OBJECT_VIP, &v.addr), .vip = config });
		if (v.n_new_dips > 0 || v.service == SITE_AFFINITY)
			put(store, (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &v.addr),
			                            .history = site_history_create(&v, config) });
	}
}

static void put_histories(struct store *store, const struct bench_options *o)
{
	for (uint32_t i = 0; i < store->vips.n; i++) {
		const struct vip_config *vip = store_vip(store, i);
		put(store,
		    (struct change){ .key = object_key_of_addr(OBJECT_HISTORY, &vip->vip), .history = make_history(vip, o) });
	}
}

// A way of the other family to each DIP.
static void put_vias(struct store *store, const struct bench_options *o)
{
	for (uint32_t i = 0; o->is_outer_ip6 != o->is_ip6 && i < o->n_endpoints; i++)
		for (uint32_t k = 0; k < o->n_dips; k++) {
			const uint32_t n = dip_number(i, k);
			struct change c = { .dip = { .dip = dip_at(i, k, o->is_ip6) } };
			c.key = object_key_of_addr(OBJECT_DIP, &c.dip.dip);
			c.dip.via = o->is_ip6 ? ip_addr_from_v4(be32_from(0x0b000000u + n)) : bench_ip6(0x200, n);
			put(store, c);
		}
}

static struct mux_tables *make_tables(struct bench_tables *t, const struct store *store, const struct vip_slots *slots)
{
	struct mux_tables *tables;
	struct mux_tables_sources from = { .store = store, .handles = t->handles, .slots = slots, .snat = &t->snat };
	if (mux_tables_create(&from, &tables) != 0)
		bench_die("no tables");
	return tables;
}

void bench_tables_init(struct bench_tables *t, const struct bench_options *o)
{
	struct store store;
	struct vip_slots *slots = bench_must(memory_array(1, sizeof *slots));
	*t = (struct bench_tables){ .handles = bench_must(addr_handles_create()) };
	store_init(&store);
	put(&store,
	    (struct change){ .key = { .kind = OBJECT_CLUSTER }, .cluster = { .cluster_id = 1, .hash_seed = 0x5eed } });
	if (o->path == PATH_SITE)
		put_site(&store, o);
	else if (!o->is_ip6 || o->path == PATH_MIXED)
		put_vips(&store, o, false);
	if (o->is_ip6 || o->path == PATH_MIXED)
		put_vips(&store, o, true);
	put_vias(&store, o);
	vip_slots_init(slots);
	t->snat = (struct snat_maps){ .handles = t->handles };
	if (vip_slots_update(slots, &store, NULL) != 0 || snat_maps_follow_all(&t->snat, &store) != 0)
		bench_die("no tables");
	if (o->path == PATH_HISTORY)
		t->without_history = make_tables(t, &store, slots);
	if (o->path == PATH_HISTORY || o->is_by_client)
		put_histories(&store, o);
	t->present = make_tables(t, &store, slots);
	for (uint32_t i = 0; i < store.vips.n; i++)
		lease_ports(t, o, store_vip(&store, i));
	memory_free(slots);
	store_fini(&store);
}
