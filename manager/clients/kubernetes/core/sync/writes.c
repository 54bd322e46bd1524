// Decides when Services are written. Each Service has one write at a time, and gets the next only after the watch has
// brought a change or a pause has ended.
#include "manager/clients/kubernetes/core/sync/status.h"

#define NOTICE_DELAY_US 5000000 // for another load balancer to give the Service an address
#define NOTICE_REPEAT_US 1800000000 // Events expire after an hour

struct sync_write {
	struct kube_write write;
	struct sync_entry *entry;
	struct sync_link link;
};

static void queue_if_wrong(struct kube_sync *s, struct sync_entry *e, const struct sync_plan *plan)
{
	struct kube_write w;
	if (e->is_being_written || !sync_status_make(s, e, plan, &w))
		return;
	if (!sync_status_differs(&w)) {
		e->n_writes = 0;
		sync_timer_stop(&s->pauses, &e->pause);
	} else if (!sync_timer_is_running(&e->pause)) {
		sync_queue_append(&s->unwritten, &e->unwritten);
	}
}

void sync_writes_queue(struct kube_sync *s, struct sync_group *g, const struct sync_plan *plan)
{
	for (struct sync_link *l = g->members.first; l != nullptr; l = l->next)
		queue_if_wrong(s, sync_member(l), plan);
	// A former guest keeps its finalizer until this group has settled.
	for (enum kube_family f = 0; f < KUBE_FAMILIES; f++) {
		struct object_walk walk = object_index_at(&s->claims, &g->slots[f].last_addr);
		for (struct sync_entry *e; (e = sync_next_claimant(&walk)) != nullptr;)
			if (!e->is_wanted && e->group != nullptr && e->group != g && sync_group_is_settled(e->group))
				queue_if_wrong(s, e, nullptr);
	}
}

// Makes the write that reports an outage, and returns false if none is needed. The write adds no finalizer, so that the
// Service can be deleted during the outage.
static bool make_outage_write(const struct kube_sync *s, const struct sync_entry *e, struct kube_write *w)
{
	if (!e->is_wanted)
		return false;
	const bool has_address = e->service->n_ingress > 0;
	if (has_address && !(s->does_outage_concern_all && e->service->condition.is_true))
		return false;
	*w = (struct kube_write){ .service = e->service,
		                      .has_finalizer = e->service->has_finalizer,
		                      .has_condition = true,
		                      .is_unknown = has_address,
		                      .event = KUBE_WRITE_WARNING };
	text_copy(w->reason, sizeof w->reason, s->outage.items[0].reason);
	text_copy(w->message, sizeof w->message, s->outage.items[0].text);
	return sync_status_differs(w);
}

void kube_sync_on_outage(struct kube_sync *s, const char *reason, const char *text, bool concerns_all)
{
	struct kube_write w;
	if (!s->is_leader || s->is_broken)
		return;
	if (s->sources[KUBE_SOURCE_MANAGERS].is_complete)
		kube_sync_on_managers_lost(s);
	s->outage.n = 0;
	s->does_outage_concern_all = concerns_all;
	kube_problems_add(&s->outage, reason, "%s", text);
	for (uint32_t i = 0; i < s->entries.n; i++) {
		struct sync_entry *e = paged_array_at(&s->entries, i);
		if (e->is_being_written || sync_timer_is_running(&e->pause))
			continue;
		if (make_outage_write(s, e, &w))
			sync_queue_append(&s->unwritten, &e->unwritten);
		else
			e->n_writes = 0;
	}
}

static bool waits_for_class(const struct sync_entry *e)
{
	const struct kube_service *service = e->service;
	return service != nullptr && e->group == nullptr && service->is_load_balancer && service->class == nullptr &&
	       service->n_ingress == 0 && !service->is_deleting;
}

void sync_notice_update(struct kube_sync *s, struct sync_entry *e)
{
	if (!waits_for_class(e)) {
		sync_timer_stop(&s->notices, &e->notice);
		if (e->group == nullptr)
			sync_queue_remove(&e->unwritten);
	} else if (!sync_timer_is_running(&e->notice)) {
		sync_has_memory(s, sync_timer_start(&s->notices, &e->notice, mono_add_us(s->now, NOTICE_DELAY_US)) == 0);
	}
}

void sync_notices_step(struct kube_sync *s)
{
	for (struct sync_timer *t; (t = sync_timers_take(&s->notices, s->now)) != nullptr;) {
		sync_queue_append(&s->unwritten, &SYNC_OWNER(t, struct sync_entry, notice)->unwritten);
		sync_has_memory(s, sync_timer_start(&s->notices, t, mono_add_us(s->now, NOTICE_REPEAT_US)) == 0);
	}
}

static struct kube_write make_notice(const struct sync_entry *e)
{
	return (struct kube_write){
		.service = e->service,
		.is_event_only = true,
		.event = KUBE_WRITE_WARNING,
		.reason = "NoClass",
		.message = "Ananta does not serve this Service, because it has no loadBalancerClass; to serve such Services, "
				   "set default_class in the controller's configuration (the chart's value defaultClass)",
	};
}

// A group that is busy queues its members again when it settles.
static bool make_write(struct kube_sync *s, const struct sync_entry *e, struct kube_write *w)
{
	struct sync_plan plan;
	if (e->group == nullptr) {
		*w = make_notice(e);
		return true;
	}
	if (s->outage.n > 0)
		return make_outage_write(s, e, w);
	if (!sync_group_is_settled(e->group) || !sync_plan_init(&plan, s, e->group))
		return false;
	const bool is_known = plan.changes[KUBE_IPV4].vip == nullptr && plan.changes[KUBE_IPV6].vip == nullptr &&
	                      sync_status_make(s, e, &plan, w);
	sync_plan_fini(&plan);
	if (!is_known)
		sync_group_wake(s, e->group, true);
	return is_known && sync_status_differs(w);
}

const struct kube_write *kube_sync_next_write(struct kube_sync *s)
{
	const bool reports_outage = s->outage.n > 0 && s->sources[KUBE_SOURCE_SERVICES].is_complete && !s->is_broken;
	while ((sync_may_act(s) || reports_outage) && s->unwritten.first != nullptr) {
		struct sync_entry *e = SYNC_OWNER(s->unwritten.first, struct sync_entry, unwritten);
		struct sync_write made = { .entry = e };
		sync_queue_remove(&e->unwritten);
		if (!make_write(s, e, &made.write))
			continue;
		struct sync_write *w = memory_copy(&made, sizeof made);
		if (!sync_has_memory(s, w != nullptr))
			break;
		sync_queue_append(&s->writes, &w->link);
		e->is_being_written = true;
		e->has_changed = false;
		e->n_writes++;
		// A write that keeps the old address clears nothing, because an earlier one may have succeeded unseen.
		for (uint32_t i = 0; i < w->write.n_addrs; i++)
			if (!sync_service_claims(e->service, &w->write.addrs[i]))
				e->unconfirmed[kube_family_of(&w->write.addrs[i])] = w->write.addrs[i];
		return &w->write;
	}
	return nullptr;
}

void kube_sync_on_written(struct kube_sync *s, const struct kube_write *write, bool is_done, struct mono_time now)
{
	struct sync_write *w = (struct sync_write *)(uintptr_t)write;
	struct sync_entry *e = w->entry;
	sync_queue_remove(&w->link);
	memory_free(w);
	s->now = now;
	e->is_being_written = false;
	if (e->group != nullptr && (!e->has_changed || e->n_writes >= SYNC_PROMPT_WRITES)) {
		// Until the watch brings a successful write back, another could only conflict.
		const uint64_t pause_us =
			is_done && !e->has_changed ? SYNC_BACKOFF_LONG_US : sync_backoff_us(e->n_writes, SYNC_BACKOFF_LONG_US);
		sync_has_memory(s, sync_timer_start(&s->pauses, &e->pause, mono_add_us(now, pause_us)) == 0);
	}
	if (e->has_changed)
		sync_group_wake(s, e->group, true);
	sync_entry_drop_if_unused(s, e);
}

void sync_writes_fini(struct kube_sync *s)
{
	for (struct sync_link *l = s->writes.first, *next; l != nullptr; l = next) {
		next = l->next;
		memory_free(SYNC_OWNER(l, struct sync_write, link));
	}
	paged_array_fini(&s->pauses.running);
	paged_array_fini(&s->notices.running);
}
