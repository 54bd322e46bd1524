// Decides which Service gets which port, and gives each endpoint its probe and access list.
#include "common/base/memory.h"
#include "common/packet/headers.h"
#include "manager/clients/kubernetes/core/mapping/draft.h"

static bool has_node_ports(const struct kube_service *s)
{
	for (uint32_t i = 0; i < s->n_ports; i++)
		if (s->ports[i].protocol != 0 && s->ports[i].node_port == 0)
			return false;
	return true;
}

bool kube_ports_want_proxy(struct kube_member *m)
{
	const struct kube_service *s = m->service;
	if (kube_draft_value(s, KUBE_OPTION_IP_MODE, s->n_ingress > 0 && s->ingress[0].is_proxy) == 0)
		return false;
	if (has_node_ports(s))
		return true;
	kube_problems_add(&m->outcome.problems, "NeedsNodePorts",
	                  "ipMode stays VIP, because Proxy needs node ports; set allocateLoadBalancerNodePorts to true");
	return false;
}

// 2 for a holder of the address, but 1 if its status shows that it has lost a port. 0 for the others.
static int tenure_of(const struct kube_draft *d, const struct kube_member *m)
{
	const struct kube_service *s = m->service;
	if (!kube_draft_holds(d, m))
		return 0;
	return s->n_ingress > 0 && s->ingress[0].is_proxy && s->options.values[KUBE_OPTION_IP_MODE] == 0 ? 1 : 2;
}

// Did `a` have their common port before `b`? Of two holders, the later one to add a port has caused the conflict.
static bool came_first(const struct kube_draft *d, const struct kube_member *a, const struct kube_member *b)
{
	if (tenure_of(d, a) != tenure_of(d, b))
		return tenure_of(d, a) > tenure_of(d, b);
	return tenure_of(d, a) > 0 && a->port_edit < b->port_edit;
}

// A port stays with the member that has it, and otherwise goes to the oldest. NULL: that is the member at this index.
static const struct kube_member *find_holder(const struct kube_draft *d, uint32_t idx, const struct kube_port *port)
{
	for (const struct kube_claim *c = d->claims; c < d->claims + d->n_claims; c++)
		if (c->port->protocol == port->protocol && c->port->port == port->port)
			return c->member;
	for (uint32_t i = idx + 1; i < d->n_members; i++)
		if (came_first(d, d->members[i], d->members[idx]) && kube_service_has_port(d->members[i]->service, port))
			return d->members[i];
	return nullptr;
}

// The ports that later members of other namespaces have now. This member cannot crowd them out.
static uint32_t count_reserved_ports(const struct kube_draft *d, uint32_t idx)
{
	uint32_t n = 0;
	for (uint32_t i = idx + 1; i < d->n_members; i++) {
		const struct kube_member *other = d->members[i];
		for (uint32_t k = 0; !kube_draft_are_neighbors(other, d->members[idx]) && k < other->service->n_ports; k++)
			n += kube_draft_present(d, &other->service->ports[k]) != nullptr;
	}
	return n;
}

static bool claim_for(struct kube_draft *d, uint32_t idx)
{
	struct kube_member *m = d->members[idx];
	const uint32_t n_before = d->n_claims;
	struct kube_problems *problems = &m->outcome.problems;
	const uint32_t n_reserved = count_reserved_ports(d, idx);
	bool has_lost = false;
	for (uint32_t i = 0; i < m->service->n_ports; i++) {
		const struct kube_port *p = &m->service->ports[i];
		const struct kube_member *holder = find_holder(d, idx, p);
		has_lost |= holder != nullptr;
		if (p->protocol == 0)
			kube_problems_add(problems, "UnsupportedProtocol",
			                  "SCTP port %u is not served, because Ananta balances only the ports of TCP and UDP",
			                  p->port);
		else if (holder != nullptr)
			kube_problems_add(problems, "SharingConflict",
			                  "%s port %u of the shared address belongs to the Service %s/%s",
			                  p->protocol == IP_PROTO_TCP ? "TCP" : "UDP", p->port, holder->service->meta.namespace,
			                  holder->service->meta.name);
		else if (d->n_claims + (kube_draft_present(d, p) == nullptr ? n_reserved : 0) >= LIMIT_ENDPOINTS_PER_VIP)
			kube_problems_add(problems, "LimitExceeded", "only the first %d ports of an address are served",
			                  LIMIT_ENDPOINTS_PER_VIP);
		else
			d->claims[d->n_claims++] = (struct kube_claim){ m, p };
	}
	// With ipMode VIP, kube-proxy would make rules for the lost port too, and could give this Service the winner's traffic.
	m->outcome.is_proxy |= has_lost;
	if (has_lost && !has_node_ports(m->service))
		d->n_claims = n_before;
	return d->n_claims > n_before;
}

void kube_ports_claim(struct kube_draft *d)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < d->n_members; i++)
		if (claim_for(d, i))
			d->members[n++] = d->members[i];
	d->n_members = n;
}

// One success is enough: the first probe of a node often comes before kube-proxy knows its new pod, and the old pods are about to go.
static struct probe probe_of(const struct kube_draft *d, const struct kube_claim *c, bool as_is)
{
	const struct kube_service *s = c->member->service;
	struct probe p = {
		.port = s->is_local ? s->health_port : d->group->config->proxy_health_port,
		.path = "/healthz",
		.expect_min = 200,
		.expect_max = 399,
		.interval_ms = 1000,
		.timeout_ms = 1000,
		.up = 1,
		.down = 2,
	};
	if (p.port != 0)
		p.type = PROBE_HTTP;
	else if (c->port->protocol == IP_PROTO_TCP && c->port->node_port != 0)
		p.type = PROBE_TCP;
	if (p.type == PROBE_TCP && as_is)
		p.port = c->port->node_port;
	return p;
}

// kube-proxy makes the rules for an address only after the status has published it. So a new port uses its node port
// until then. The endpoint's name records that, for the next controller too.
#define NEW_PORT_SUFFIX "-new"

static bool is_new_port(const struct endpoint *present)
{
	if (present == nullptr)
		return true;
	const char *suffix = strrchr(present->name, '-');
	return suffix != nullptr && strcmp(suffix, NEW_PORT_SUFFIX) == 0;
}

// A Service that asks for the delivery VIP may have its node ports closed.
static bool starts_at_node_port(const struct kube_draft *d, const struct kube_claim *c, const struct endpoint *present)
{
	if (!c->member->awaits_proxy || c->port->node_port == 0 || !is_new_port(present))
		return false;
	return kube_options_choose(d, c->member->service, KUBE_OPTION_DELIVERY) == KUBE_DELIVERY_DEFAULT;
}

// Packets that keep the VIP need no open node port. But a VM's security groups may open nothing else, and a port that
// works on its node port has no reason to change.
static bool keeps_vip(const struct kube_draft *d, const struct kube_claim *c, const struct endpoint *present)
{
	const struct kube_service *s = c->member->service;
	const bool is_in_force = is_new_port(present) || present->as_is;
	if (c->port->node_port == 0)
		return true;
	// kube-proxy has rules for the address only while the status has it in the mode VIP.
	if (c->member->outcome.is_proxy || (s->n_ingress > 0 && s->ingress[0].is_proxy))
		return false;
	if (s->options.is_unclear[KUBE_OPTION_DELIVERY] && !is_new_port(present))
		return present->as_is;
	const uint64_t delivery = kube_options_choose(d, s, KUBE_OPTION_DELIVERY);
	if (delivery == KUBE_DELIVERY_DEFAULT)
		return is_in_force && !d->group->nodes->has_vms;
	return delivery == KUBE_DELIVERY_VIP;
}

static uint32_t count_ranges(const struct kube_service *s, enum kube_family family)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->n_ranges; i++)
		n += kube_family_of(&s->ranges[i].addr) == family;
	return n;
}

// Whatever goes wrong, the list admits nobody whom the Service does not name.
static int restrict_sources(const struct kube_draft *d, struct kube_member *m, uint32_t room, struct endpoint *e)
{
	const struct kube_service *s = m->service;
	const char *family = kube_family_name(d->family);
	uint32_t n = count_ranges(s, d->family);
	if (n > room) {
		kube_problems_add(
			&m->outcome.problems, "LimitExceeded",
			"some source ranges are not admitted, because all ports of an address can have only %d together",
			LIMIT_ACCESS_RULES_PER_VIP);
		n = room;
	}
	e->access = memory_array(n + 1, sizeof *e->access);
	if (e->access == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; e->n_access < n; i++)
		if (kube_family_of(&s->ranges[i].addr) == d->family)
			e->access[e->n_access++] = (struct access_rule){ .prefix = s->ranges[i], .allows = true };
	if (n > 0)
		return 0;
	const struct ip_prefix all = { .addr = d->family == KUBE_IPV4 ? ip_addr_from_v4(0) : (struct ip_addr){ { 0 } } };
	e->access[e->n_access++] = (struct access_rule){ .prefix = all, .allows = false };
	kube_problems_add(&m->outcome.problems, "NoSourceRange",
	                  "the %s address admits nobody, because no source range is an %s prefix", family, family);
	return 0;
}

// Each later port may need one rule, and those of other namespaces keep as many as they have.
static uint32_t count_room(const struct kube_draft *d, const struct kube_claim *c, uint32_t n_free)
{
	uint32_t n_reserved = 0;
	for (const struct kube_claim *later = c + 1; later < d->claims + d->n_claims; later++) {
		const struct endpoint *e =
			kube_draft_are_neighbors(later->member, c->member) ? nullptr : kube_draft_present(d, later->port);
		n_reserved += e != nullptr && e->n_access > 0 ? e->n_access : 1;
	}
	return n_free > n_reserved ? n_free - n_reserved : 1;
}

int kube_ports_add(struct kube_draft *d)
{
	uint32_t n_free_rules = LIMIT_ACCESS_RULES_PER_VIP;
	d->vip->endpoints = memory_array(d->n_claims, sizeof *d->vip->endpoints);
	if (d->vip->endpoints == nullptr)
		return ERR_NO_MEMORY;
	for (const struct kube_claim *c = d->claims; c < d->claims + d->n_claims; c++) {
		const struct kube_service *s = c->member->service;
		const struct endpoint *present = kube_draft_present(d, c->port);
		struct endpoint *e = &d->vip->endpoints[d->vip->n_endpoints++];
		e->protocol = c->port->protocol;
		e->port = c->port->port;
		const bool wants_vip = keeps_vip(d, c, present);
		const bool is_starting = wants_vip && starts_at_node_port(d, c, present);
		text_format(e->name, sizeof e->name, "%s-%u%s", protocol_name(e->protocol), e->port,
		            is_starting ? NEW_PORT_SUFFIX : "");
		e->as_is = wants_vip && !is_starting;
		e->affinity = s->has_affinity ? AFFINITY_CLIENT : AFFINITY_NONE;
		e->affinity_timeout_s = d->group->lacks_affinity_timeouts ? 0 : s->affinity_timeout_s;
		e->probe = probe_of(d, c, e->as_is);
		if (s->is_restricted && restrict_sources(d, c->member, count_room(d, c, n_free_rules), e) != 0)
			return ERR_NO_MEMORY;
		n_free_rules -= e->n_access;
	}
	kube_options_add_to_ports(d);
	return 0;
}
