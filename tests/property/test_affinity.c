// Client affinity over random endpoints and clients: every mux and every agent has one DIP for all that a client sends, and the connections of
// other endpoints stay where they are.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/model/flow_hash.h"
#include "hostagent/core/config/owners.h"
#include "tests/unit/mux/fixture.h"

enum { N_ROUNDS = 20, N_CLIENTS = 50, N_PORTS = 12, N_DIPS = 20, N_ENDPOINTS = 3 };

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

static struct ip_addr addr_of(bool is_ip6, uint32_t network, uint32_t number)
{
	struct ip_addr addr = is_ip6 ? test_addr("2001:db8::") : test_addr("10.0.0.0");
	addr.bytes[13] = (uint8_t)network;
	store16(addr.bytes + 14, be16_from((uint16_t)number));
	return addr;
}

// TCP on port 80, 81 and 82, each at some of the DIPs, with weights.
static struct vip_config *random_vip(unsigned *seed, bool is_ip6)
{
	struct vip_config *v = memory_array(1, sizeof *v);
	v->vip = addr_of(is_ip6, 200, 1);
	ck_assert(text_copy(v->tenant, sizeof v->tenant, "shop"));
	v->n_endpoints = N_ENDPOINTS;
	v->endpoints = memory_array(N_ENDPOINTS, sizeof *v->endpoints);
	for (uint32_t i = 0; i < N_ENDPOINTS; i++) {
		struct endpoint *e = &v->endpoints[i];
		text_format(e->name, sizeof e->name, "e%u", i);
		e->protocol = IP_PROTO_TCP;
		e->port = (uint16_t)(80 + i);
		e->dips = memory_array(N_DIPS, sizeof *e->dips);
		for (uint32_t k = 0; k < N_DIPS; k++)
			if (k == 0 || pick(seed, 2) == 0)
				e->dips[e->n_dips++] = (struct endpoint_dip){ .dip = addr_of(is_ip6, 1, k),
					                                          .port = 8080,
					                                          .weight = (uint16_t)(1 + pick(seed, 3)) };
	}
	ck_assert_int_eq(vip_config_validate(v, NULL), 0);
	return v;
}

// Generations of all endpoints; the first one is by client now, or is not. Perhaps there were others before.
static struct vip_history *history_of(const struct vip_config *v, uint32_t n_generations, bool is_by_client)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	h->vip = v->vip;
	h->endpoints = memory_array(v->n_endpoints, sizeof *h->endpoints);
	for (; h->n_endpoints < v->n_endpoints; h->n_endpoints++) {
		const struct endpoint *config = &v->endpoints[h->n_endpoints];
		struct endpoint_history *e = &h->endpoints[h->n_endpoints];
		*e = (struct endpoint_history){ .port = config->port, .protocol = config->protocol };
		e->generations = memory_array(n_generations, sizeof *e->generations);
		while (e->n_generations < n_generations) {
			const uint32_t n_missing = n_generations - 1 - e->n_generations; // in the present one: none
			struct generation *g = &e->generations[e->n_generations++];
			g->members = memory_array(config->n_dips, sizeof *g->members);
			for (uint32_t i = 0; i < config->n_dips; i++)
				if (i >= n_missing || i + 1 == config->n_dips)
					g->members[g->n_members++] = (struct maglev_member){ config->dips[i].dip, config->dips[i].weight };
			g->is_by_client = is_by_client && h->n_endpoints == 0 && n_missing == 0;
		}
	}
	return h;
}

static struct ip_addr dip_of_packet(struct fixture *f, const struct ip_addr *client, const struct ip_addr *vip,
                                    uint16_t src_port, uint16_t port)
{
	char texts[2][IP_ADDR_TEXT_BYTES];
	const struct test_tuple t = { .src = ip_addr_format(client, texts[0]),
		                          .dst = ip_addr_format(vip, texts[1]),
		                          .src_port = src_port,
		                          .dst_port = port };
	struct test_frame frame = test_tcp(&t, TCP_ACK, NULL, 10);
	const struct mux_frame m = fixture_send(f, &frame);
	ck_assert_msg(m.verdict == MUX_TO_UPLINK, "%s", drop_reason_name(m.reason));
	if (ip_addr_is_v4(vip))
		return ip_addr_from_v4(load32(m.data + ETH_BYTES + 16));
	struct ip_addr dip;
	memcpy(dip.bytes, m.data + ETH_BYTES + 24, sizeof dip.bytes);
	return dip;
}

// Whom an agent takes for the present owner.
static struct addr_ref owner_by_agent(const struct endpoint_owners *o, const struct ip_addr *client,
                                      const struct ip_addr *vip, uint16_t src_port, uint16_t port, uint64_t seed)
{
	const be16 from = be16_from(src_port);
	const be16 to = be16_from(port);
	const struct flow_hash_key key = flow_hash_key_of(seed, false);
	uint64_t flow = flow_hash_ip6(client->bytes, vip->bytes, from, to, IP_PROTO_TCP, &key);
	uint64_t of_client = flow_hash_ip6(client->bytes, vip->bytes, 0, 0, 0, &key);
	if (ip_addr_is_v4(vip)) {
		flow = flow_hash_v4(ip_addr_to_v4(client), ip_addr_to_v4(vip), from, to, IP_PROTO_TCP, seed);
		of_client = flow_hash_v4(ip_addr_to_v4(client), ip_addr_to_v4(vip), 0, 0, 0, seed);
	}
	return owners_of_client(o, flow, of_client).dips[0];
}

struct world {
	struct fixture *muxes[2];
	struct addr_handles *handles; // of the agent
	struct endpoint_owners *owners;
	struct ip_addr vip;
};

static void check_client(struct world *w, const struct ip_addr *client, unsigned *seed)
{
	const struct ip_addr want = dip_of_packet(w->muxes[0], client, &w->vip, 1024, 80);
	for (uint32_t i = 0; i < N_PORTS; i++) {
		const uint16_t port = (uint16_t)(1 + pick(seed, 65535));
		const struct ip_addr dip = dip_of_packet(w->muxes[i % 2], client, &w->vip, port, 80);
		ck_assert(ip_addr_equal(&dip, &want));
		const struct addr_ref owner =
			owner_by_agent(w->owners, client, &w->vip, port, 80, w->muxes[0]->store.cluster.hash_seed);
		ck_assert(addr_ref_equal(owner, addr_handles_give(w->handles, want.bytes)));
	}
}

static void check_round(unsigned *seed, bool is_ip6)
{
	struct world w = { .muxes = { fixture_create(MUX_ADDRESS), fixture_create("10.0.0.32") },
		               .handles = addr_handles_create() };
	struct vip_config *v = random_vip(seed, is_ip6);
	const uint32_t n_generations = 1 + pick(seed, 3);
	struct vip_history *h = history_of(v, n_generations, true);
	struct ip_addr others[N_CLIENTS];
	w.vip = v->vip;
	ck_assert_int_eq(owners_create(w.handles, h, h->endpoints, &w.owners), 0);
	for (uint32_t i = 0; i < 2; i++) {
		fixture_put_vip(w.muxes[i], vip_config_clone(v));
		fixture_put_history(w.muxes[i], history_of(v, n_generations, false));
	}
	for (uint32_t i = 0; i < N_CLIENTS; i++) {
		const struct ip_addr client = addr_of(is_ip6, 100, i);
		others[i] = dip_of_packet(w.muxes[0], &client, &w.vip, (uint16_t)(5000 + i), (uint16_t)(81 + i % 2));
	}
	for (uint32_t i = 0; i < 2; i++)
		fixture_put_history(w.muxes[i], vip_history_clone(h));
	for (uint32_t i = 0; i < N_CLIENTS; i++) {
		const struct ip_addr client = addr_of(is_ip6, 100, i);
		check_client(&w, &client, seed);
		const struct ip_addr other =
			dip_of_packet(w.muxes[1], &client, &w.vip, (uint16_t)(5000 + i), (uint16_t)(81 + i % 2));
		ck_assert(ip_addr_equal(&other, &others[i]));
	}
	owners_unref(w.owners);
	addr_handles_destroy(w.handles);
	vip_history_destroy(h);
	vip_config_destroy(v);
	fixture_destroy(w.muxes[0]);
	fixture_destroy(w.muxes[1]);
}

START_TEST(all_ports_of_a_client_have_one_dip_on_every_mux_and_agent)
{
	unsigned seed = test_seed();
	for (int round = 0; round < N_ROUNDS; round++)
		check_round(&seed, round % 2 == 1);
}
END_TEST

SUITE_MAIN("property-affinity", all_ports_of_a_client_have_one_dip_on_every_mux_and_agent)
