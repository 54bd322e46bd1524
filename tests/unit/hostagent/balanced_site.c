#include "tests/unit/hostagent/balanced_site.h"

#include "common/base/check.h"
#include "common/base/memory.h"
#include "hostagent/core/path/conntrack/owners.h"
#include "tests/unit/hostagent/flow_block.h"

#define VM_ISN 7000

const char *balanced_addr(const struct balanced_site *s, const char *ip4)
{
	return s->is_ip6 ? fixture_ip6(ip4) : ip4;
}

const char *balanced_dip(const struct balanced_site *s, char vm)
{
	static const char *const dips[] = { "10.1.1.11", "10.1.1.12", "10.1.2.11" };
	return balanced_addr(s, dips[vm - 'A']);
}

void balanced_init(struct balanced_site *s, bool is_ip6, uint32_t n_flows)
{
	memset(s, 0, sizeof *s);
	s->is_ip6 = is_ip6;
	s->next_port = 1024;
	s->client = BALANCED_CLIENT;
	fixture_init(&s->hosts[0], n_flows);
	fixture_init_host2(&s->hosts[1], n_flows);
	for (int i = 0; i < 2; i++) {
		fixture_add_ip6(&s->hosts[i]);
		fixture_change(&s->hosts[i], fixture_cluster());
		s->hosts[i].agent.settings.mtu = 1600;
		s->hosts[i].agent.passes_anywhere = true;
	}
}

void balanced_fini(struct balanced_site *s)
{
	for (int i = 0; i < 2; i++) {
		fixture_check_meters(&s->hosts[i].agent);
		fixture_fini(&s->hosts[i]);
	}
}

static struct vip_history *make_history(const struct balanced_site *s, const struct ip_addr *vip, const char *text)
{
	struct vip_history *h = memory_array(1, sizeof *h);
	struct endpoint_history *e = memory_array(1, sizeof *e);
	*h = (struct vip_history){ .vip = *vip, .n_endpoints = 1, .endpoints = e };
	*e = (struct endpoint_history){ .port = 80, .protocol = IP_PROTO_TCP, .n_generations = 1 };
	e->generations = memory_array(strlen(text), sizeof *e->generations);
	for (; *text != '\0'; text++) {
		e->n_generations += *text == ',';
		struct generation *g = &e->generations[e->n_generations - 1];
		if (g->members == NULL)
			g->members = memory_array(3, sizeof *g->members);
		if (*text >= 'A')
			g->members[g->n_members++] = (struct maglev_member){ test_addr(balanced_dip(s, *text)), 1 };
		else if (*text != ',')
			g->members[g->n_members - 1].weight = (uint16_t)(*text - '0');
		g->has_candidates = g->n_members > 1 && !s->is_by_hash;
	}
	return h;
}

void balanced_configure_host(struct balanced_site *s, uint32_t host, const char *generations)
{
	struct vip_config *vip = test_empty_vip(balanced_addr(s, BALANCED_VIP));
	struct endpoint *e = test_add_endpoint(vip, IP_PROTO_TCP, 80, 0, balanced_dip(s, 'A'), 9000);
	e->balance = s->is_by_hash ? BALANCE_HASH : BALANCE_LOAD;
	e->max_connections = s->max_connections;
	e->max_client_connections = s->max_client_connections;
	e->dips = memory_resize(e->dips, 3, sizeof *e->dips);
	for (e->n_dips = 0; e->n_dips < 3; e->n_dips++)
		e->dips[e->n_dips] = (struct endpoint_dip){ .dip = test_addr(balanced_dip(s, (char)('A' + e->n_dips))),
			                                        .port = 9000,
			                                        .weight = 1 };
	const struct change history = { .key = object_key_of_addr(OBJECT_HISTORY, &vip->vip),
		                            .history = make_history(s, &vip->vip, generations) };
	fixture_change(&s->hosts[host], test_put_valid_vip(vip));
	fixture_change(&s->hosts[host], history);
	while (agent_review_flows(&s->hosts[host].agent))
		;
}

void balanced_configure(struct balanced_site *s, const char *generations)
{
	balanced_configure_host(s, 0, generations);
	balanced_configure_host(s, 1, generations);
}

char balanced_owner(const struct balanced_site *s, uint16_t port)
{
	const struct agent *a = &s->hosts[0].agent;
	const struct ip_addr vip = test_addr(balanced_addr(s, BALANCED_VIP));
	const struct ip_addr client = test_addr(balanced_addr(s, s->client));
	const struct flow_tuple t = { .remote = test_ref4(s->client),
		                          .vip = agent_lookup_ref(a, &vip),
		                          .remote_port = be16_from(port),
		                          .vip_port = be16_from(80),
		                          .protocol = IP_PROTO_TCP,
		                          .remote6 = s->is_ip6 ? client.bytes : NULL };
	struct bucket_owners bucket;
	CHECK(chain_owners(a, &t, &bucket));
	for (char vm = 'A'; vm != 'C'; vm++) {
		const struct ip_addr dip = test_addr(balanced_dip(s, vm));
		if (addr_ref_equal(bucket.dips[0], agent_lookup_ref(a, &dip)))
			return vm;
	}
	return 'C';
}

uint16_t balanced_port_of(struct balanced_site *s, char owner)
{
	while (balanced_owner(s, s->next_port) != owner)
		s->next_port++;
	return s->next_port++;
}

static struct test_frame segment_of(const struct test_tuple *t, uint8_t flags, uint32_t seq, uint32_t ack)
{
	struct test_frame f = test_tcp(t, flags, NULL, 0);
	struct tcp_header *tcp = (struct tcp_header *)(test_data(&f) + f.len - sizeof *tcp);
	tcp->seq = be32_from(seq);
	tcp->ack = be32_from(ack);
	test_fix_checksums(&f);
	return f;
}

struct test_frame balanced_segment(const struct balanced_site *s, uint16_t port, uint8_t flags)
{
	const struct test_tuple t = {
		.src = balanced_addr(s, s->client), .dst = balanced_addr(s, BALANCED_VIP), .src_port = port, .dst_port = 80
	};
	return segment_of(&t, flags, s->isn + (flags != TCP_SYN), VM_ISN + 1);
}

char balanced_arrives(struct balanced_site *s, char vm, struct test_frame frame)
{
	s->n_hops = 0;
	for (int host = vm == 'C';; host = !host) {
		const struct agent_packet p = fixture_inbound(&s->hosts[host], &frame);
		s->last = p;
		if (p.verdict == AGENT_TO_UPLINK && p.reason != DROP_NONE)
			s->last_tcp_flags =
				((const struct tcp_header *)(p.frame + ETH_BYTES + (s->is_ip6 ? IP6_BYTES : IP4_BYTES)))->flags;
		if (p.verdict == AGENT_TO_VM)
			return (char)('A' + 2 * host + p.port);
		if (p.verdict != AGENT_TO_UPLINK || p.reason != DROP_NONE || s->is_cut)
			return '-';
		CHECK(++s->n_hops <= BALANCED_HOPS_MAX);
		if (s->before_hop != NULL)
			s->before_hop(s->n_hops);
		frame.offset = (uint32_t)(p.frame - frame.buf);
		frame.len = p.len;
		*(struct mac *)p.frame = TEST_MAC_B;
	}
}

char balanced_client_sends(struct balanced_site *s, uint16_t port, uint8_t flags)
{
	const struct test_frame inner = balanced_segment(s, port, flags);
	const char owner = balanced_owner(s, port);
	return balanced_arrives(s, owner,
	                        fixture_encapsulate(balanced_addr(s, "10.0.0.31"), balanced_dip(s, owner), &inner));
}

enum agent_verdict balanced_vm_sends(struct balanced_site *s, char vm, uint16_t port, uint8_t flags)
{
	struct agent_fixture *host = &s->hosts[vm == 'C'];
	const struct test_tuple t = { .src = balanced_dip(s, vm),
		                          .dst = balanced_addr(s, s->client),
		                          .src_port = 9000,
		                          .dst_port = port,
		                          .src_mac = &host->config->ports[vm == 'B'].mac };
	struct test_frame frame = segment_of(&t, flags, VM_ISN, s->isn + 1);
	return fixture_outbound(host, vm == 'B', &frame).verdict;
}

void balanced_restart(struct balanced_site *s, uint32_t host)
{
	struct agent_fixture *f = &s->hosts[host];
	struct flow_table next;
	CHECK(flow_table_attach(&next, f->block, flow_table_bytes(BALANCED_FLOWS), BALANCED_FLOWS, TEST_OWNER, f->handles,
	                        f->agent.now, NULL) == 0);
	agent_use_flows(&f->agent, &next);
	while (agent_review_flows(&f->agent))
		;
}

struct traffic_counts balanced_counts(const struct balanced_site *s, char vm)
{
	const struct traffic_key key = { .vip = test_addr(balanced_addr(s, BALANCED_VIP)),
		                             .dip = test_addr(balanced_dip(s, vm)),
		                             .port = 80,
		                             .protocol = IP_PROTO_TCP };
	return fixture_traffic(&s->hosts[vm == 'C'], &key);
}

void balanced_wait(struct balanced_site *s, uint64_t us)
{
	for (int i = 0; i < 2; i++)
		agent_set_now(&s->hosts[i].agent, mono_add_us(s->hosts[i].agent.now, us));
}
