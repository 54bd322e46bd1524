#include "manager/core/state/protections.h"

#include "common/model/objects/behaviours.h"
#include "common/model/objects/spreading.h"
#include "common/model/value_text.h"

#include <stdarg.h>

__attribute__((format(printf, 2, 3))) static void add(struct lost_protections *lost, const char *format, ...)
{
	va_list args;
	if (lost->n == LOST_PROTECTIONS_MAX) {
		lost->n_omitted++;
		return;
	}
	va_start(args, format);
	text_vformat(lost->items[lost->n++], EVENT_CAUSE_BYTES, format, args);
	va_end(args);
}

static void compare_limits(const char *field, uint64_t before, uint64_t after, struct lost_protections *lost)
{
	if (before != 0 && after == 0)
		add(lost, "%s: the limit of %llu is removed", field, (unsigned long long)before);
}

static bool prefix_covers(const struct ip_prefix *outer, const struct ip_prefix *inner)
{
	return outer->bits <= inner->bits && ip_prefix_contains(outer, &inner->addr);
}

static bool traffic_covers(const struct traffic *outer, const struct traffic *inner)
{
	return (!outer->peers.is_set ||
	        (inner->peers.is_set && prefix_covers(&outer->peers.prefix, &inner->peers.prefix))) &&
	       (outer->protocol == TRAFFIC_ANY || outer->protocol == inner->protocol) &&
	       (outer->first_port == 0 || (outer->first_port <= inner->first_port && inner->last_port <= outer->last_port));
}

// ---- settings ----

struct cluster_settings protections_resolve(const struct store *s, const struct cluster_settings *settings)
{
	struct cluster_settings r = *settings;
	r.infrastructure = store_wall_is_closed(s, r.infrastructure) ? WALL_CLOSED : WALL_OPEN;
	r.dip_access = store_wall_is_closed(s, r.dip_access) ? WALL_CLOSED : WALL_OPEN;
	r.link_local = store_new_wall_is_closed(s, r.link_local) ? WALL_CLOSED : WALL_OPEN;
	r.other_addresses = store_new_wall_is_closed(s, r.other_addresses) ? WALL_CLOSED : WALL_OPEN;
	r.ip6_hash = store_would_key_hash6(s, r.ip6_hash) ? HASH6_KEYED : HASH6_PLAIN;
	r.spread = spreading_resolve(s, r.spread) ? SPREAD_ON : SPREAD_OFF;
	r.compatibility = replay_behaves_as(s, r.compatibility) <= RELEASE_0_2_0 ? SETTING_0_2_0 : 0;
	if (r.ownership == OWNERSHIP_DEFAULT)
		r.ownership = s->cluster.began_owned ? OWNERSHIP_ENFORCED : OWNERSHIP_OPEN;
	return r;
}

static bool any_covers(const struct ip_prefix *list, uint32_t n, const struct ip_prefix *inner)
{
	for (uint32_t i = 0; i < n; i++)
		if (prefix_covers(&list[i], inner))
			return true;
	return false;
}

// One sentence stands for a whole list. It names the first element, and counts the others.
struct examples {
	uint32_t n;
	char first[IP_PREFIX_TEXT_BYTES + TRAFFIC_TEXT_BYTES];
};

static void add_examples(struct lost_protections *lost, const char *field, const char *text, const struct examples *e)
{
	if (e->n == 1)
		add(lost, "%s: %s %s", field, text, e->first);
	else if (e->n > 1)
		add(lost, "%s: %s %s and %u more", field, text, e->first, e->n - 1);
}

static void find_unwalled(const char *field, const struct ip_prefix *list, uint32_t n,
                          const struct cluster_settings *after, struct lost_protections *lost)
{
	struct examples e = {};
	for (uint32_t i = 0; i < n; i++)
		if (!any_covers(after->closed, after->n_closed, &list[i]) &&
		    !any_covers(after->host_prefixes, after->n_host_prefixes, &list[i]) && e.n++ == 0)
			ip_prefix_format(&list[i], e.first);
	add_examples(lost, field, "the wall no longer covers all of", &e);
}

static void format_destination(const struct traffic *t, struct examples *e)
{
	text_format(e->first, sizeof e->first, "%s (%s)",
	            t->peers.is_set ? IP_PREFIX_TEXT(&t->peers.prefix) : "any address", TRAFFIC_SERVICE_TEXT(t));
}

// Adds the entries of a list of destinations that the earlier list does not cover.
static void find_opened(const char *field, const struct open_service *before, uint32_t n_before,
                        const struct open_service *after, uint32_t n_after, struct lost_protections *lost)
{
	struct examples e = {};
	for (uint32_t i = 0; i < n_after; i++) {
		bool was_open = false;
		for (uint32_t k = 0; k < n_before; k++)
			was_open = was_open || traffic_covers(&before[k].traffic, &after[i].traffic);
		if (!was_open && e.n++ == 0)
			format_destination(&after[i].traffic, &e);
	}
	add_examples(lost, field, "VMs can reach", &e);
}

static void find_unblocked(const struct cluster_settings *before, const struct cluster_settings *after,
                           struct lost_protections *lost)
{
	struct examples e = {};
	for (uint32_t i = 0; i < before->n_blocked; i++) {
		bool is_blocked = false;
		for (uint32_t k = 0; k < after->n_blocked; k++)
			is_blocked = is_blocked || traffic_covers(&after->blocked[k].traffic, &before->blocked[i].traffic);
		if (!is_blocked && e.n++ == 0)
			format_destination(&before->blocked[i].traffic, &e);
	}
	add_examples(lost, "walls.blocked", "no rule blocks all connections to", &e);
}

static void compare_walls(const struct cluster_settings *before, const struct cluster_settings *after,
                          struct lost_protections *lost)
{
	if (before->infrastructure == WALL_CLOSED && after->infrastructure == WALL_OPEN) {
		add(lost, "walls.infrastructure opens: VMs can reach managers, muxes, hosts and routers");
	} else if (before->infrastructure == WALL_CLOSED) {
		find_unwalled("walls.prefixes", before->closed, before->n_closed, after, lost);
		find_unwalled("hosts.prefixes", before->host_prefixes, before->n_host_prefixes, after, lost);
	}
	if (before->dip_access == WALL_CLOSED && after->dip_access == WALL_OPEN)
		add(lost, "walls.dips opens: packets sent directly to a DIP bypass access lists");
	if (before->link_local == WALL_CLOSED && after->link_local == WALL_OPEN)
		add(lost, "walls.link_local opens: VMs can reach 169.254.0.0/16");
	if (before->infrastructure == WALL_CLOSED || before->link_local == WALL_CLOSED)
		find_opened("walls.open", before->open, before->n_open, after->open, after->n_open, lost);
	if (before->other_addresses == WALL_CLOSED && after->other_addresses == WALL_OPEN)
		add(lost, "walls.other_addresses opens: VMs can reach the login NICs of muxes and hosts");
	find_unblocked(before, after, lost);
	if (before->n_blocked > 0)
		find_opened("walls.exempt", before->exempt, before->n_exempt, after->exempt, after->n_exempt, lost);
	compare_limits("walls.egress_pps", before->egress_pps, after->egress_pps, lost);
	compare_limits("walls.egress_bps", before->egress_bps, after->egress_bps, lost);
}

static void compare_trust(const struct cluster_settings *before, const struct cluster_settings *after,
                          struct lost_protections *lost)
{
	struct examples e = {};
	if (before->ownership != OWNERSHIP_OPEN && after->ownership == OWNERSHIP_OPEN)
		add(lost, "security.ownership opens: any host can attach any DIP");
	if (before->ip6_hash == HASH6_KEYED && after->ip6_hash == HASH6_PLAIN)
		add(lost, "security.ip6_hash: clients can choose IPv6 addresses that all reach one DIP");
	if (before->keys_rotate_s != 0 && after->keys_rotate_s == 0)
		add(lost, "keys.rotate_s: the cluster's keys are no longer rotated");
	for (uint32_t i = 0; i < after->n_host_prefixes; i++)
		if (!any_covers(before->host_prefixes, before->n_host_prefixes, &after->host_prefixes[i]) && e.n++ == 0)
			ip_prefix_format(&after->host_prefixes[i], e.first);
	add_examples(lost, "hosts.prefixes", "agents accept encapsulated packets from all of", &e);
}

static void compare_safeguards(const struct cluster_settings *before, const struct cluster_settings *after,
                               struct lost_protections *lost)
{
	if (before->compatibility != SETTING_0_2_0 && after->compatibility == SETTING_0_2_0)
		add(lost, "compatibility.release: packets sent directly to a DIP bypass vm.allow and vm.deny, and the other "
		          "protections that came after 0.2.0 end");
	if (before->snat_quarantine_s != 0 && after->snat_quarantine_s == 0)
		add(lost, "snat.quarantine_s: a VM can receive late packets for the previous holder of its ports");
	if (before->snat_log_s != 0 && after->snat_log_s == 0)
		add(lost, "snat.log_s: ended leases are no longer logged");
	if (before->fail_static_percent < 100 && after->fail_static_percent == 100)
		add(lost, "health.fail_static_percent: managers that are cut off can take all hosts out of service");
	if (before->mux_withdraw_percent < 100 && after->mux_withdraw_percent == 100)
		add(lost, "mux.withdraw_percent: the share of muxes that managers can withdraw is no longer limited");
}

void protections_compare_settings(const struct store *s, const struct cluster_settings *before,
                                  const struct cluster_settings *after, struct lost_protections *lost)
{
	const struct cluster_settings from = protections_resolve(s, before);
	const struct cluster_settings to = protections_resolve(s, after);
	lost->n = lost->n_omitted = 0;
	compare_walls(&from, &to, lost);
	compare_trust(&from, &to, lost);
	compare_safeguards(&from, &to, lost);
}

// ---- VIPs ----

// A walk through a sorted access list, which keeps the rules that enclose its position.
struct access_walk {
	const struct access_rule *rules;
	uint32_t n;
	uint32_t next;
	bool has_allow;
	uint32_t depth;
	const struct access_rule *enclosing[129]; // one for each prefix length
};

static void walk_init(struct access_walk *w, const struct access_rule *rules, uint32_t n)
{
	*w = (struct access_walk){ .rules = rules, .n = n };
	for (uint32_t i = 0; i < n; i++)
		w->has_allow = w->has_allow || rules[i].allows;
}

// Does the list admit the sources in this prefix that no longer rule matches? Prefixes must ascend, and skip none of the list.
static bool walk_admits(struct access_walk *w, const struct ip_prefix *p)
{
	while (w->depth > 0 && !prefix_covers(&w->enclosing[w->depth - 1]->prefix, p))
		w->depth--;
	if (w->next < w->n && ip_prefix_compare(&w->rules[w->next].prefix, p) == 0)
		w->enclosing[w->depth++] = &w->rules[w->next++];
	return w->depth > 0 ? w->enclosing[w->depth - 1]->allows : !w->has_allow;
}

// NULL: both are at their ends.
static const struct ip_prefix *next_prefix(const struct access_walk *a, const struct access_walk *b)
{
	const struct ip_prefix *x = a->next < a->n ? &a->rules[a->next].prefix : nullptr;
	const struct ip_prefix *y = b->next < b->n ? &b->rules[b->next].prefix : nullptr;
	return x == nullptr || (y != nullptr && ip_prefix_compare(y, x) < 0) ? y : x;
}

static void compare_access(const char *field, struct access_walk *before, struct access_walk *after,
                           struct lost_protections *lost)
{
	struct examples e = {};
	const struct ip_prefix *p = next_prefix(before, after);
	if (p != nullptr && p->bits > 0 && before->has_allow && !after->has_allow) {
		add(lost, "%s: the allow list is removed, which opens it to every source that is not denied", field);
		return;
	}
	for (; p != nullptr; p = next_prefix(before, after)) {
		const bool was_admitted = walk_admits(before, p);
		if (walk_admits(after, p) && !was_admitted && e.n++ == 0)
			ip_prefix_format(p, e.first);
	}
	add_examples(lost, field, "opens to sources in", &e);
}

bool protections_access_opens(const struct access_rule *before, uint32_t n_before, const struct access_rule *after,
                              uint32_t n_after)
{
	struct access_walk from;
	struct access_walk to;
	struct lost_protections lost;
	lost.n = lost.n_omitted = 0;
	walk_init(&from, before, n_before);
	walk_init(&to, after, n_after);
	compare_access("", &from, &to, &lost);
	return lost.n > 0;
}

// The endpoint that has the old one's first port, or else any of its ports.
static const struct endpoint *find_successor(const struct vip_config *vip, const struct endpoint *old)
{
	const struct endpoint *found = vip_config_lookup_endpoint(vip, old->protocol, old->port);
	for (uint32_t i = 0; found == nullptr && i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		if (e->protocol == old->protocol && e->port <= endpoint_last_port(old) && old->port <= endpoint_last_port(e))
			found = e;
	}
	return found;
}

void protections_compare_vips(const struct vip_config *before, const struct vip_config *after,
                              struct lost_protections *lost)
{
	struct access_walk from;
	struct access_walk to;
	char field[NAME_BYTES + 16];
	lost->n = lost->n_omitted = 0;
	if (before == nullptr || after == nullptr)
		return;
	if (vip_config_has_vm(before) && vip_config_has_vm(after)) {
		walk_init(&from, before->vm.access, before->vm.n_access);
		walk_init(&to, after->vm.access, after->vm.n_access);
		compare_access("vm", &from, &to, lost);
	}
	for (uint32_t i = 0; i < before->n_endpoints; i++) {
		const struct endpoint *old = &before->endpoints[i];
		if (old->n_access == 0)
			continue;
		const struct endpoint *e = find_successor(after, old);
		if (e == nullptr && !vip_config_has_vm(after)) // otherwise the VM gets the port
			continue;
		walk_init(&from, old->access, old->n_access);
		walk_init(&to, e != nullptr ? e->access : after->vm.access, e != nullptr ? e->n_access : after->vm.n_access);
		text_format(field, sizeof field, "endpoint %s", old->name);
		compare_access(field, &from, &to, lost);
	}
	compare_limits("limits.pps", before->limits.pps, after->limits.pps, lost);
	compare_limits("limits.bps", before->limits.bps, after->limits.bps, lost);
	compare_limits("limits.syn_per_s", before->limits.syn_per_s, after->limits.syn_per_s, lost);
}

// ---- groups, DIPs and grants ----

static bool admits_any_source(const struct group_rule *r)
{
	return r->direction == RULE_IN && r->group[0] == '\0' &&
	       (!r->traffic.peers.is_set || r->traffic.peers.prefix.bits == 0);
}

// Adding rules is what groups are for, so only a service that becomes public counts.
void protections_compare_groups(const struct security_group *before, const struct security_group *after,
                                struct lost_protections *lost)
{
	struct examples e = {};
	uint32_t at = 0; // rules mostly keep their order, so a search begins after the last match
	lost->n = lost->n_omitted = 0;
	for (uint32_t i = 0; before != nullptr && after != nullptr && i < after->n_rules; i++) {
		const struct traffic *t = &after->rules[i].traffic;
		bool is_new = admits_any_source(&after->rules[i]);
		for (uint32_t k = 0; is_new && k < before->n_rules; k++) {
			is_new = !admits_any_source(&before->rules[at]) || !traffic_covers(&before->rules[at].traffic, t);
			at = at + 1 < before->n_rules ? at + 1 : 0;
		}
		if (is_new && e.n++ == 0)
			traffic_format_service(t, e.first);
	}
	add_examples(lost, "rules", "members become open to every source for:", &e);
}

void protections_compare_policies(const struct dip_policy *before, const struct dip_policy *after,
                                  struct lost_protections *lost)
{
	static const struct dip_policy none;
	lost->n = lost->n_omitted = 0;
	if (before == nullptr)
		return;
	after = after != nullptr ? after : &none;
	if (dip_policy_is_closed(before) && after->n_groups == 0 && !dip_policy_is_closed(after))
		add(lost, "firewall: the VM is no longer closed, and admits all connections");
	if (before->n_groups > 0 && dip_policy_is_closed(after))
		add(lost,
		    "groups: the DIP loses its last security group, so it admits its whole tenant, and may connect anywhere");
	else if (before->n_groups > 0 && after->n_groups == 0)
		add(lost, "groups: the DIP loses its last security group, and is open to all connections in both directions");
	compare_limits("egress_pps", before->egress_pps, after->egress_pps, lost);
	compare_limits("egress_bps", before->egress_bps, after->egress_bps, lost);
}

// Other grants give rights. A placer's grant restricts them.
void protections_compare_grants(const struct grant *before, const struct grant *after, struct lost_protections *lost)
{
	lost->n = lost->n_omitted = 0;
	if (before == nullptr || before->who.role != IDENTITY_PLACER)
		return;
	if (before->n_dips > 0 && (after == nullptr || after->n_dips == 0))
		add(lost, "prefixes: the placer can attach and detach DIPs of any address");
	if (before->n_tenants > 0 && (after == nullptr || after->n_tenants == 0))
		add(lost, "tenants: the placer can attach and detach DIPs of any tenant");
}
