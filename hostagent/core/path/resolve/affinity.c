#include "hostagent/core/path/resolve/affinity.h"

#include "hostagent/core/path/conntrack/persistence.h"

#include "hostagent/core/path/packet/read_only.h"

static bool has_affinity(const struct agent_config *c, const struct flow_entry *e)
{
	const struct endpoint_owners *o = chain_find_endpoint(c, e->vip, e->vip_port, flow_entry_protocol(e));
	return o != nullptr && o->history.is_by_client;
}

// Does every DIP get the flow at the port that the client asked for, as in a range?
static bool keeps_port(const struct agent_config *c, const struct chain_flow *f)
{
	const be16 first = agent_config_first_port(c, f->vip, f->vip_port, f->protocol);
	const be16 second = be16_from((uint16_t)(be16_to(first) + 1));
	return ip_protocol_is_any(f->protocol) || agent_config_first_port(c, f->vip, second, f->protocol) == first;
}

// Returns true if the tuple's client has ended a connection at its DIP within the timeout.
static bool is_remembered(const struct agent *a, const struct flow_tuple *tuple, uint32_t timeout_s)
{
	if (timeout_s == 0 || !persistence_is_on(a))
		return false;
	const struct stick_key key = persistence_key(a, tuple);
	const struct stick_entry *e = stick_table_lookup(&a->sticks, &key, a->flows.now_s);
	return e != nullptr && a->flows.now_s - e->seen_s < timeout_s;
}

bool affinity_keeps_client(const struct agent *a, const struct decision *d, const struct chain_flow *f,
                           const struct endpoint_owners *owners, struct addr_ref dip, be16 *ret_dip_port)
{
	const struct flow_tuple tuple = { .remote = f->remote, .vip = f->vip, .dip = dip, .remote6 = f->remote6 };
	const bool is_keeper = owners_is_keeper(owners, dip);
	const bool is_listed = chain_is_served(a, f, dip);
	if (!is_keeper && (f->protocol != IP_PROTO_UDP || !is_listed))
		return false;
	const bool takes_any = is_keeper && (is_listed || keeps_port(a->config, f));
	struct client_search search = { .idle_s = is_keeper && is_listed ? owners->affinity_timeout_s : 0 };
	for (const struct flow_entry *e; (e = client_flows_next(&a->flows, &tuple, &search)) != nullptr;) {
		if (decision_spares(d, e) == nullptr)
			continue;
		if (takes_any ? has_affinity(a->config, e)
		              : e->vip_port == f->vip_port && flow_entry_protocol(e) == f->protocol) {
			*ret_dip_port = takes_any ? f->vip_port : e->dip_port;
			return true;
		}
	}
	*ret_dip_port = f->vip_port;
	return is_remembered(a, &tuple, search.idle_s);
}

be16 affinity_find_port(const struct agent *a, const struct flow_tuple *t)
{
	const struct endpoint_owners *o = persistence_find_owners(a, t);
	struct client_search search = { .idle_s = o != nullptr ? o->affinity_timeout_s : 0 };
	for (const struct flow_entry *e; (e = client_flows_next(&a->flows, t, &search)) != nullptr;)
		if (e->vip_port == t->vip_port && flow_entry_protocol(e) == t->protocol)
			return e->dip_port;
	if (o == nullptr || !persistence_is_on(a))
		return 0;
	const struct stick_entry like = { .key = persistence_key(a, t), .vip_port = t->vip_port, .protocol = o->protocol };
	return stick_table_find_port(&a->sticks, &like, a->flows.now_s);
}

// Whom a SYN asks: the present owner of its client, and the earlier ones that are keepers.
static struct bucket_owners find_keepers(const struct agent *a, const struct endpoint_owners *owners,
                                         const struct chain_flow *f)
{
	struct bucket_owners b = owners_of(owners, chain_client_hash(f, &a->config->hash));
	const uint32_t n = b.n;
	b.n = 1;
	for (uint32_t i = 1; i < n; i++) {
		if (!owners_is_keeper(owners, b.dips[i]))
			continue;
		if (addr_ref_is_ip6(b.dips[i]))
			b.words[b.n] = b.words[i];
		b.dips[b.n++] = b.dips[i];
	}
	return b;
}

// An owner that has the client leaves the complement of its name. Restores the names, and returns the latest such owner; 0: there is none.
static struct addr_ref read_claims(const struct agent *a, const struct bucket_owners *bucket, struct chain_asked *asked)
{
	struct addr_ref latest = ADDR_REF_NONE;
	for (uint32_t i = bucket->n; asked->n != CHAIN_NO_NAMES && i-- > 0;) {
		const uint32_t name = chain_name_of(a, bucket->dips[i]);
		for (uint32_t k = 0; k < asked->n; k++) {
			if (asked->names[k] != ~name)
				continue;
			asked->names[k] = name;
			latest = bucket->dips[i];
		}
	}
	return latest;
}

struct chain_step affinity_walk(const struct agent *a, const struct packet *p, struct decision *d,
                                const struct chain_flow *f, const struct endpoint_owners *owners,
                                struct chain_asked *asked)
{
	const bool is_syn = f->kind == CHAIN_SYN;
	const struct bucket_owners bucket = is_syn ? find_keepers(a, owners, f) : chain_find_owners(a, owners, f);
	struct chain_asked names;
	struct chain_packet c = { .kind = bucket.n > 1 || bucket.more != MORE_NONE ? CHAIN_UDP : f->kind,
		                      .mark = be16_to(p->mark),
		                      .asked = &names };
	for (;;) {
		be16 dip_port;
		names = *asked;
		const struct addr_ref claimant = read_claims(a, &bucket, &names);
		c.position = chain_position(&bucket, d->dip);
		c.name = chain_name_of(a, d->dip);
		c.is_present = owners_is_present(owners, d->dip);
		c.can_adopt = chain_is_served(a, f, d->dip);
		struct chain_step step = chain_decide(&bucket, &c);
		if (step.action == CHAIN_SEARCH && !is_syn)
			return step;
		const bool has_client = affinity_keeps_client(a, d, f, owners, d->dip, &dip_port);
		const bool is_last = step.action != CHAIN_FORWARD || (step.mark & CHAIN_MARK_ADOPT) != 0;
		const bool is_claimed = !addr_ref_is_none(claimant) && !addr_ref_equal(claimant, d->dip);
		if (has_client && (is_syn || (is_last && !is_claimed))) {
			d->notes |= c.position != 0 ? NOTE_KEPT_WITH_CLIENT : 0;
			return (struct chain_step){ .action = CHAIN_ADOPT };
		}
		if (step.action != CHAIN_FORWARD)
			return step;
		if (is_last && is_claimed)
			step.to = claimant;
		chain_asked_add(asked, has_client ? ~c.name : c.name);
		if (!agent_owns_dip(a, step.to))
			return step;
		d->dip = step.to;
		c.mark = step.mark;
	}
}
