#include "common/io/rpc/status_report.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/objects/machine.h"

bool status_report_is_due(const struct status_report *last, uint64_t now_ms, uint64_t clock_ms)
{
	const uint64_t age_ms = now_ms - last->at_ms;
	return last->digest == 0 || age_ms >= STATUS_REPORT_AGAIN_MS ||
	       llabs((int64_t)(clock_ms - last->clock_ms - age_ms)) >= STATUS_REPORT_STEP_MS;
}

// Troubles are left out: node_troubles.h reports each change at once.
static uint64_t digest_of(const struct node_status *brief)
{
	uint64_t digest = hash_bytes(brief->state, strlen(brief->state), 0);
	for (uint32_t i = 0; i < brief->n_sessions; i++)
		digest = hash_mix64(digest + 1 + brief->sessions[i].is_up);
	for (uint32_t i = 0; i < brief->n_counters; i++)
		if (strcmp(brief->counters[i].name, LINK_CLOCK_COUNTER) != 0)
			digest = hash_mix64(digest + brief->counters[i].value);
	return digest | 1;
}

bool status_report_take(struct status_report *last, const struct node_status *brief, uint64_t now_ms, uint64_t clock_ms)
{
	const uint64_t digest = digest_of(brief);
	if (digest == last->digest && !status_report_is_due(last, now_ms, clock_ms))
		return false;
	*last = (struct status_report){ .digest = digest, .at_ms = now_ms, .clock_ms = clock_ms };
	return true;
}

bool failure_report_take(struct failure_report *last, const struct traffic_failures *failures, uint64_t now_ms)
{
	struct failure_report next = { .at_ms = now_ms };
	bool has_recent = false;
	for (uint32_t i = 0; i < failures->n; i++) {
		const struct traffic_failure *f = &failures->items[i];
		const uint64_t magnitude = f->n_failed < 4 ? f->n_failed : 33 - (uint32_t)__builtin_clz(f->n_failed);
		const uint64_t flags = 4u * f->is_early + 2u * f->hits_served_client + f->has_ever_served;
		next.outline += hash_bytes(&f->key, sizeof f->key, magnitude << 40 | flags << 32 | f->cause);
		has_recent |= f->age_s * 1000ull <= now_ms - last->at_ms;
	}
	if (next.outline == last->outline && (!has_recent || now_ms - last->at_ms < TRAFFIC_REFRESH_S * 1000))
		return false;
	*last = next;
	return true;
}

struct traffic_failures failure_report_select(const struct traffic_failure *items, uint32_t n)
{
	const uint32_t n_most = n < TRAFFIC_FAILURES_MAX ? n : TRAFFIC_FAILURES_MAX;
	struct traffic_failures list = { .items = memory_array(n_most, sizeof *items) };
	list.is_known = list.items != nullptr;
	for (int pass = 0; list.is_known && pass < 2; pass++)
		for (uint32_t i = 0; i < n && list.n < n_most; i++)
			if ((items[i].cause == TRAFFIC_WALLED) == (pass == 1))
				list.items[list.n++] = items[i];
	return list;
}

static bool is_brief(const struct counter *c)
{
	return strcmp(c->name, LINK_CERTIFICATE_COUNTER) == 0 || strcmp(c->name, LINK_CERTIFICATE_DUE_COUNTER) == 0 ||
	       strcmp(c->name, LINK_CLOCK_COUNTER) == 0 || strcmp(c->name, "overloaded") == 0 ||
	       (strcmp(c->name, STATUS_DISPLACED_COUNTER) == 0 && c->value != 0);
}

// Only muxes have them in a brief status. A host would report each change.
static bool is_mux_traffic(const struct counter *c)
{
	return strcmp(c->name, "rx_packets") == 0 || strcmp(c->name, "rx_bytes") == 0 ||
	       strcmp(c->name, "forwarded_packets") == 0 || strcmp(c->name, "forwarded_bytes") == 0;
}

void node_status_trim(struct node_status *status, enum status_detail detail)
{
	uint32_t n = 0;
	if (detail == DETAIL_FULL)
		return;
	for (uint32_t i = 0; i < status->n_counters; i++)
		if ((detail == DETAIL_NONZERO && status->counters[i].value != 0) || is_brief(&status->counters[i]) ||
		    (detail == DETAIL_BRIEF && status->role == ROLE_MUX && is_mux_traffic(&status->counters[i])))
			memmove(&status->counters[n++], &status->counters[i], sizeof *status->counters);
	status->n_counters = n;
	if (detail == DETAIL_BRIEF)
		status->n_dips = status->n_groups = status->n_refused = 0;
}

int node_name_compare(const void *a, const void *b)
{
	const struct node_name *x = a;
	const struct node_name *y = b;
	return x->role != y->role ? (int)x->role - (int)y->role : strcmp(x->name, y->name);
}

uint32_t node_names_make_set(struct node_name *keys, uint32_t n)
{
	uint32_t n_left = 1;
	if (n == 0)
		return 0;
	qsort(keys, n, sizeof *keys, node_name_compare);
	for (uint32_t i = 1; i < n; i++)
		if (node_name_compare(&keys[n_left - 1], &keys[i]) != 0)
			memmove(&keys[n_left++], &keys[i], sizeof *keys);
	return n_left;
}

void host_counts_add(struct host_census *census, const struct node_info *host, const struct dip_info *dip)
{
	const bool has_block = dip->outside_slot != 0;
	if (dip_info_is_machine(dip))
		return;
	census->n_attached++;
	if (host != nullptr && outside_addr_for(&host->outside, &dip->dip) != nullptr)
		++*(has_block ? &census->n_with_block : &census->n_without_block);
}
