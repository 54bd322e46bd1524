#include <stdlib.h>

#include "common/base/scope.h"
#include "common/io/rpc/manager_link.h"
#include "manager/clients/api/status/evaluate.h"

#define CLOCK_MOST_MS 2000
#define DAY_S 86400

// How far a clock is ahead of the requester's. This is a range, because the answer was made at some point while the
// requester waited.
struct offset {
	int64_t least_ms;
	int64_t most_ms;
};

// The time with which all clocks are compared.
struct reference {
	struct offset offset;
	const char *name;
};

static struct offset offset_of(uint64_t clock_us, const struct moment *asked)
{
	const int64_t clock_ms = (int64_t)(clock_us / 1000);
	return (struct offset){ clock_ms - (int64_t)asked->to_ms, clock_ms - (int64_t)asked->from_ms };
}

// Reads the site's time as this manager keeps it. Returns false if the manager reports no time.
static bool read_reference(const struct replica_view *r, const struct moment *asked, struct reference *ret_reference)
{
	const uint64_t clock_us = cluster_reply_counter(&r->reply, LINK_CLOCK_COUNTER, 0);
	const uint64_t site_us = cluster_reply_counter(&r->reply, "site_time_us", clock_us);
	const bool is_own = llabs((long long)(site_us - clock_us)) < CLOCK_MOST_MS * 1000LL;
	ret_reference->offset = offset_of(site_us, asked);
	ret_reference->name = is_own ? "the leader's" : "the site's time";
	return site_us != 0;
}

static const char *format_distance(int64_t ms, char *buf, size_t size)
{
	const double s = (double)(ms - ms % 100) / 1000;
	if (s >= 2 * DAY_S)
		text_format(buf, size, "%.1f days", s / DAY_S);
	else
		text_format(buf, size, "%.1f s", s);
	return buf;
}

static int evaluate_clock(const struct reference *reference, struct offset other, const char *object,
                          const char *command, struct findings *f)
{
	char distance[32];
	const int64_t ahead_ms = other.least_ms - reference->offset.most_ms;
	const int64_t behind_ms = reference->offset.least_ms - other.most_ms;
	const int64_t most_ms = ahead_ms > behind_ms ? ahead_ms : behind_ms;
	if (most_ms < CLOCK_MOST_MS)
		return 0;
	return findings_add(f, FAULT_CLOCK_DIFFERS, 0, object, command, "its clock is %s %s %s",
	                    format_distance(most_ms, distance, sizeof distance),
	                    ahead_ms > behind_ms ? "ahead of" : "behind", reference->name);
}

// Without a leader, a manager can still say that it does not believe its own clock.
static int evaluate_manager_clock(const struct status_facts *facts, const struct replica_view *r, struct findings *f)
{
	static const char repair[] =
		"run chrony or systemd-timesyncd on all machines. If this clock is right, the managers follow it within an "
		"hour once most of their clocks agree, or when you restart them: docs/guides/clocks.md";
	const struct replica_view *leader = cluster_view_leader(facts->managers);
	const uint64_t clock_us = r->has_answered ? cluster_reply_counter(&r->reply, LINK_CLOCK_COUNTER, 0) : 0;
	const uint32_t n_before = f->n;
	struct reference reference;
	char object[80];
	if (clock_us == 0 || !read_reference(leader != nullptr ? leader : r, &facts->managers_asked, &reference))
		return 0;
	text_format(object, sizeof object, "manager %llu", (unsigned long long)r->info.id);
	const int code =
		evaluate_clock(&reference, offset_of(clock_us, &facts->managers_asked), object, "cluster status", f);
	return f->n > n_before ? findings_advise(f, repair, code) : code;
}

int evaluate_clocks(const struct status_facts *facts, struct findings *f)
{
	struct reference reference;
	char object[80];
	char command[96];
	for (uint32_t i = 0; i < facts->managers->n; i++)
		TRY(evaluate_manager_clock(facts, &facts->managers->items[i], f));
	const struct replica_view *leader = cluster_view_leader(facts->managers);
	if (leader == nullptr || facts->nodes == nullptr || !read_reference(leader, &facts->managers_asked, &reference))
		return 0;
	for (uint32_t i = 0; i < facts->nodes->n; i++) {
		const struct node_status *node = &facts->nodes->items[i];
		const char *kind = node->role == ROLE_MUX ? "mux" : "host";
		const uint64_t clock_us = counter_value(node->counters, node->n_counters, LINK_CLOCK_COUNTER, 0);
		if (clock_us == 0)
			continue;
		text_format(object, sizeof object, "%s %s", kind, node->name);
		text_format(command, sizeof command, "%s show %s", kind, node->name);
		TRY(evaluate_clock(&reference, offset_of(clock_us, &facts->nodes_asked), object, command, f));
	}
	return 0;
}
