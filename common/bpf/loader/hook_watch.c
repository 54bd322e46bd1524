#include "common/bpf/loader/hook_watch.h"

#include "common/io/os/clock.h"
#include "common/model/conditions/conditions.h"

// Only the ingress is measured. An idle machine's bond still counts the frames of its monitor as sent.
static void sample_activity(struct hook_watch *w)
{
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	if (now_ms < w->period_ends_ms)
		return;
	const struct activity now = inspect_activity(w->activity_fd, w->interface, false);
	if (now.filter_tick != w->activity.filter_tick)
		w->is_bypassed = false;
	else if (w->period_ends_ms != 0 && now.link_pkts >= w->activity.link_pkts + HOOK_WATCH_PKTS_MIN)
		w->is_bypassed = true;
	w->activity = now;
	w->period_ends_ms = now_ms + HOOK_WATCH_PERIOD_MS;
}

void hook_watch_sample(struct hook_watch *w)
{
	w->has_new_lists = false;
	for (int is_egress = 0; is_egress < 2; is_egress++) {
		struct tcx_list list;
		(void)inspect_tcx(w->link_index, is_egress, &list);
		w->has_new_lists |= memcmp(list.ids, w->lists[is_egress].ids, sizeof list.ids) != 0;
		w->has_new_lists |= list.revision != w->lists[is_egress].revision;
		w->lists[is_egress] = list;
	}
	sample_activity(w);
}

bool hook_watch_review(const struct hook_watch *w, struct node_troubles *troubles)
{
	if (w->is_bypassed)
		node_trouble_begin(troubles, TROUBLE_FILTERS_BYPASSED, "uplink",
		                   "%s receives packets, but none reaches the program's filter", w->interface);
	else
		node_trouble_end(troubles, TROUBLE_FILTERS_BYPASSED, "uplink");
	return w->has_new_lists;
}
