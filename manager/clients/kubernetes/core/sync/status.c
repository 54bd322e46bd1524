#include "manager/clients/kubernetes/core/sync/status.h"

#include "common/base/prose.h"
#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"
#include "manager/clients/kubernetes/core/sync/gap_text.h"
#include "manager/clients/kubernetes/core/sync/health.h"

#define REASON_READY "Ready"
#define REASON_NO_PODS "NoEndpoints"
#define REASON_REFUSED "Refused"
#define REASON_IN_USE "AddressInUse"
#define REASON_FOREIGN "ForeignVIP"
#define REASON_NOT_SERVED "NotServed"
#define REASON_UNREACHABLE "Unreachable"

#define REMARK_WORDS "note on"

// ---- comparing ----

// Skips a number that is a word of its own, but no part of a name or an address.
static const char *skip_count(const char *text)
{
	const char *end = text + strspn(text, "0123456789");
	return *end == ' ' || *end == ')' ? end : text;
}

// Refusals count seconds and bytes, and a new count is not a real change.
static bool is_same_but_for_counts(const char *a, const char *b)
{
	while (*a == *b && *a != '\0') {
		const bool ends_word = *a == ' ' || *a == '(';
		a = ends_word ? skip_count(a + 1) : a + 1;
		b = ends_word ? skip_count(b + 1) : b + 1;
	}
	return *a == *b;
}

#define REFUSED_WORDS "the managers refuse"

static bool is_same_message(const char *old, const char *message)
{
	const char *refusal = strstr(message, REFUSED_WORDS);
	if (refusal == nullptr)
		return strcmp(old, message) == 0;
	const size_t n = (size_t)(refusal - message);
	return strncmp(old, message, n) == 0 && is_same_but_for_counts(old + n, refusal);
}

static bool condition_differs(const struct kube_write *w)
{
	const struct kube_condition *c = &w->service->condition;
	if (!c->is_present || !w->has_condition)
		return c->is_present != w->has_condition;
	return c->is_true != w->is_ready || strcmp(c->reason, w->reason) != 0 || !is_same_message(c->message, w->message);
}

static bool ingress_differs(const struct kube_write *w)
{
	if (w->service->n_ingress != w->n_addrs)
		return true;
	for (uint32_t i = 0; i < w->n_addrs; i++)
		if (!ip_addr_equal(&w->service->ingress[i].addr, &w->addrs[i]) ||
		    w->service->ingress[i].is_proxy != w->is_proxy)
			return true;
	return false;
}

bool sync_status_differs(const struct kube_write *w)
{
	return w->has_finalizer != w->service->has_finalizer || (w->sets_ingress && ingress_differs(w)) ||
	       condition_differs(w);
}

// ---- words ----

// The first reason counts, and the message has all texts.
static void say(struct kube_write *w, const char *reason, const char *text)
{
	const size_t n = strlen(w->message);
	if (n == 0)
		text_copy(w->reason, sizeof w->reason, reason);
	prose_append(w->message, sizeof w->message, "%s%s", n > 0 ? "; " : "", text);
}

static void say_all(struct kube_write *w, const struct kube_problems *problems)
{
	for (uint32_t i = 0; i < problems->n; i++)
		say(w, problems->items[i].reason, problems->items[i].text);
}

static bool has_pods(const struct sync_entry *e)
{
	for (uint32_t i = 0; i < e->n_slices; i++)
		for (uint32_t k = 0; k < e->slices[i]->n_endpoints; k++)
			if (e->slices[i]->endpoints[k].is_ready || e->slices[i]->endpoints[k].is_serving)
				return true;
	return false;
}

static void say_served(struct kube_write *w, const struct sync_entry *e)
{
	char addrs[KUBE_FAMILIES][IP_ADDR_TEXT_BYTES] = { "", "" };
	char text[KUBE_PROBLEM_BYTES];
	for (uint32_t i = 0; i < w->n_addrs; i++)
		ip_addr_format(&w->addrs[i], addrs[i]);
	w->is_ready = has_pods(e);
	text_format(text, sizeof text, "Ananta serves %s%s%s%s", addrs[0], w->n_addrs > 1 ? " and " : "", addrs[1],
	            w->is_ready ? "" : ", but the Service has no ready pod");
	say(w, w->is_ready ? REASON_READY : REASON_NO_PODS, text);
}

static void add_in_use(struct kube_problems *problems, const struct ip_addr *addr)
{
	kube_problems_add(problems, REASON_IN_USE,
	                  "another Service has %s; request another address with %s, or share this one with %s",
	                  IP_ADDR_TEXT(addr), kube_option_name(KUBE_OPTION_ADDRESSES), kube_option_name(KUBE_OPTION_SHARE));
}

static void add_blockers(const struct kube_sync *s, const struct sync_group *g, enum kube_family f,
                         const struct sync_change *c, struct kube_problems *problems)
{
	const struct vip_config *vip = g->slots[f].vip;
	if (sync_is_foreign(s, g, f))
		kube_problems_add(problems, REASON_FOREIGN, "VIP \"%s\" belongs to %s", g->name,
		                  strcmp(vip->owner, s->config.mapping->owner) != 0
		                      ? "another owner; delete it, or give it back"
		                      : "another cluster of this name; if this one replaces it, set \"rebuilt\" in the "
		                        "controller's configuration");
	if (!ip_addr_is_unspecified(&c->taken))
		add_in_use(problems, &c->taken);
	if (c->refusal != nullptr)
		kube_problems_add(problems, REASON_REFUSED, REFUSED_WORDS " %sthe IPv%d VIP: %s",
		                  vip != nullptr ? "to change " : "", f == KUBE_IPV4 ? 4 : 6, c->refusal->text);
}

// ---- a wanted Service ----

enum verdict { VERDICT_PENDING, VERDICT_WITHHELD, VERDICT_SERVED };

static bool was_well(const struct kube_condition *c)
{
	return strcmp(c->reason, REASON_READY) == 0 || strcmp(c->reason, REASON_NO_PODS) == 0;
}

// Has it passed a check, perhaps before a restart? Only another check can restore a remark.
static bool needs_no_check(const struct kube_condition *c)
{
	return was_well(c) && strstr(c->message, REMARK_WORDS) == nullptr;
}

// A mux that restarts or takes over has seen no client, so the condition is the record that clients come.
static bool was_accepted(const struct kube_service *service, const struct sync_slot *slot)
{
	if (!was_well(&service->condition) || !sync_service_claims(service, &slot->vip->vip))
		return false;
	return !needs_no_check(&service->condition);
}

static void add_gap(const struct sync_entry *e, enum kube_family f, struct kube_problems *problems,
                    struct kube_problems *remarks)
{
	char addr[IP_ADDR_TEXT_BYTES];
	char text[KUBE_PROBLEM_BYTES];
	const struct sync_slot *slot = &e->group->slots[f];
	enum announce_gap gap = slot->gap;
	if (slot->serving != SERVING_YES || gap == GAP_NONE)
		return;
	if (was_accepted(e->service, slot))
		gap = announce_gap_accept(gap);
	ip_addr_format(&slot->vip->vip, addr);
	kube_gap_format(gap, slot->vip, text);
	if (announce_gap_row(gap)->level == LEVEL_REACHABLE)
		kube_problems_add(remarks, REASON_READY, REMARK_WORDS " %s: %s", addr, text);
	else
		kube_problems_add(problems, REASON_UNREACHABLE, "%s: %s", addr, text);
}

static void add_fault(const struct sync_slot *slot, struct kube_problems *problems)
{
	if (slot->serving == SERVING_YES && slot->fault != nullptr)
		kube_problems_add(problems, REASON_UNREACHABLE, "%s: `anantactl status` reports %s; %s",
		                  IP_ADDR_TEXT(&slot->vip->vip), slot->fault->word, slot->fault->repair);
}

// May the status have the address of the group's VIP?
static enum verdict evaluate_vip(struct kube_sync *s, const struct sync_entry *e, enum kube_family f,
                                 struct kube_problems *problems)
{
	const struct sync_slot *slot = &e->group->slots[f];
	const struct ip_addr *addr = &slot->vip->vip;
	char why[KUBE_PROBLEM_BYTES];
	if (!sync_service_claims(e->service, addr)) {
		if (slot->blocked_move != nullptr && sync_service_claims(e->service, &slot->blocked_move->vip))
			return VERDICT_WITHHELD; // it is already where its group wants to go
		if (sync_is_contested(s, e->group, f)) {
			add_in_use(problems, addr);
			return VERDICT_WITHHELD;
		}
	} else if (slot->serving != SERVING_NO && needs_no_check(&e->service->condition)) {
		return VERDICT_SERVED;
	}
	sync_check_want(s, e->group, f);
	const bool lacks_rules = e->service->n_ingress == 0 && sync_timer_is_running(&e->proxy_delay);
	if (slot->serving != SERVING_NO)
		return slot->serving == SERVING_YES && !lacks_rules ? VERDICT_SERVED : VERDICT_PENDING;
	kube_problems_add(problems, REASON_NOT_SERVED, "%s is not served%s: %s", IP_ADDR_TEXT(addr),
	                  sync_service_claims(e->service, addr) ? "" : " yet",
	                  slot->gap != GAP_NONE ? kube_gap_format(slot->gap, slot->vip, why) : slot->unserved_why);
	return VERDICT_WITHHELD;
}

static bool serves_somebody(const struct sync_plan *plan, enum kube_family f)
{
	for (uint32_t i = 0; i < plan->n_wanted; i++)
		if (plan->members[i].outcome.has_family[f])
			return true;
	return false;
}

// An error takes no address out of a status, which may be its only record. But the address goes once it leads only to other Services.
static const struct ip_addr *kept_addr(const struct kube_sync *s, const struct sync_entry *e, enum kube_family f,
                                       bool is_left_out)
{
	const struct ip_addr *addr = sync_status_addr(e->service, f);
	const struct sync_group *holder = sync_holder(s, addr);
	if (holder == e->group)
		return is_left_out ? nullptr : addr;
	return holder == nullptr || sync_is_guest(s, holder, e, f) ? addr : nullptr;
}

static bool make_wanted(struct kube_sync *s, const struct sync_entry *e, const struct sync_plan *plan,
                        struct kube_write *w)
{
	const struct kube_member *m = plan->members;
	while (m->service != e->service)
		m++;
	struct kube_problems problems = {};
	struct kube_problems alarms = {};
	struct kube_problems remarks = {};
	sync_health_report(s, e, &alarms);
	bool is_pending = !sync_health_is_known(e);
	bool has_fault = alarms.n > 0;
	for (uint32_t i = 0; i < e->service->n_families; i++) {
		const enum kube_family f = e->service->families[i];
		const uint32_t n_problems = problems.n;
		enum verdict verdict = VERDICT_WITHHELD;
		if (m->outcome.has_family[f] && plan->changes[f].is_applied)
			verdict = evaluate_vip(s, e, f, &problems);
		if (verdict == VERDICT_SERVED)
			add_gap(e, f, &problems, &remarks);
		if (verdict == VERDICT_SERVED && alarms.n == 0 && problems.n == n_problems) // those name the cause better
			add_fault(&e->group->slots[f], &problems);
		if (m->outcome.has_family[f])
			add_blockers(s, e->group, f, &plan->changes[f], &problems);
		const bool is_left_out = !m->outcome.has_family[f] && serves_somebody(plan, f);
		const struct ip_addr *addr =
			verdict == VERDICT_SERVED ? &e->group->slots[f].vip->vip : kept_addr(s, e, f, is_left_out);
		if (addr != nullptr)
			w->addrs[w->n_addrs++] = *addr;
		is_pending |= verdict == VERDICT_PENDING;
		has_fault |= problems.n > n_problems && (addr != nullptr || !e->service->prefers_dual_stack);
	}
	for (uint32_t i = 0; i < m->outcome.problems.n; i++)
		has_fault |= strcmp(m->outcome.problems.items[i].reason, KUBE_REASON_SINGLE_STACK) != 0;
	const bool is_well = !has_fault && w->n_addrs > 0;
	if (is_well)
		say_served(w, e);
	say_all(w, &m->outcome.problems);
	say_all(w, &alarms);
	say_all(w, &problems);
	if (w->reason[0] == '\0')
		say(w, REASON_NOT_SERVED, "the Service has no VIP");
	say_all(w, &remarks);
	say_all(w, &m->outcome.advice);
	w->has_finalizer = w->has_condition = true;
	w->sets_ingress = !e->service->is_unreadable;
	w->is_proxy = m->outcome.is_proxy;
	w->event = is_well && problems.n + m->outcome.problems.n == 0 ? KUBE_WRITE_NORMAL : KUBE_WRITE_WARNING;
	return !is_pending;
}

// ---- a Service that was deleted, or has changed its type or class ----

// Does the VIP only wait for an unrelated claimant?
static bool is_abandoned(const struct kube_sync *s, const struct sync_group *g, enum kube_family f)
{
	return !sync_group_is_wanted(g) && !sync_is_foreign(s, g, f) &&
	       !sync_claimants_of(s, g, &g->slots[f].vip->vip).has_guest;
}

static bool make_released(const struct kube_sync *s, const struct sync_entry *e, struct kube_write *w)
{
	const struct sync_refusal *stuck = e->group->stuck;
	bool has_our_addr = e->service->is_deleting;
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		const struct sync_group *holder = sync_holder(s, sync_status_addr(e->service, f));
		if (holder != nullptr && !sync_group_is_settled(holder))
			return false;
		if (holder != nullptr && stuck == nullptr)
			stuck = holder->stuck;
		if (holder != nullptr && stuck == nullptr && is_abandoned(s, holder, f))
			return false;
		has_our_addr |= holder != nullptr || sync_service_claims(e->service, &e->group->slots[f].last_addr);
	}
	if (stuck == nullptr) {
		w->sets_ingress = has_our_addr;
		return true;
	}
	struct kube_problems problems = {};
	kube_problems_add(&problems, REASON_REFUSED, REFUSED_WORDS " to remove the VIP: %s", stuck->text);
	say_all(w, &problems);
	w->has_finalizer = e->service->has_finalizer;
	w->has_condition = true;
	w->event = KUBE_WRITE_WARNING;
	return true;
}

bool sync_status_make(struct kube_sync *s, const struct sync_entry *e, const struct sync_plan *plan,
                      struct kube_write *w)
{
	*w = (struct kube_write){ .service = e->service };
	const bool is_known = e->is_wanted ? make_wanted(s, e, plan, w) : make_released(s, e, w);
	// The condition is the record of the last Event, so a restart repeats none.
	if (!condition_differs(w))
		w->event = KUBE_WRITE_NO_EVENT;
	return is_known;
}
