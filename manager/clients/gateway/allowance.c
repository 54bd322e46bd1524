#include "manager/clients/gateway/allowance.h"

#include <malloc.h>
#include <sys/param.h>

#include "common/base/scope.h"
#include "manager/core/trust/share.h"

// A tree of JSON cannot be refused while it grows, so an input counts in advance for the tree that it may become.
enum { BYTES_PER_INPUT_BYTE = 32 };
enum { TRIM_EVERY_BYTES = 32 << 20 };

static size_t limit_of(const struct allowance *a)
{
	if (a->n_tenants == 0)
		return SIZE_MAX / 2;
	return MAX(a->n_limit_bytes, BUDGET_OPERATION_BYTES);
}

static bool has_changed(const struct allowance *a)
{
	return !a->is_read && client_has_lifted_limit(a->client);
}

static bool refuse_memory(struct allowance *a, enum shortage shortage, size_t n_input_bytes)
{
	if (has_changed(a)) {
		a->is_cut_short = true;
	} else {
		a->shortage = shortage;
		a->n_wanted_bytes = n_input_bytes;
	}
	return false;
}

static bool is_operator(const struct allowance *a)
{
	return a->job->ticket.lane->class == LANE_OF_OPERATOR;
}

static bool may_take_input(size_t n_bytes, void *user)
{
	struct allowance *a = user;
	if (a->shortage != SHORTAGE_NONE)
		return false;
	const size_t n_input_bytes = a->n_body_bytes + n_bytes;
	return is_operator(a) || workers_grow(a->job, n_input_bytes) || refuse_memory(a, SHORTAGE_OF_POOL, n_input_bytes);
}

static bool may_take_memory(struct memory_meter *meter, size_t n_bytes)
{
	struct allowance *a = (struct allowance *)meter;
	const size_t n_input_bytes = n_bytes / BYTES_PER_INPUT_BYTE;
	if (a->shortage != SHORTAGE_NONE)
		return false;
	// The heap keeps what this operation and closed connections have freed, and large blocks would not reuse it.
	const int64_t n_granted = meter->n_granted_bytes;
	if ((int64_t)n_bytes < n_granted || (int64_t)n_bytes / TRIM_EVERY_BYTES > n_granted / TRIM_EVERY_BYTES)
		(void)malloc_trim(0);
	// An operator waits only with a body that has become huge.
	const bool takes_turns = !is_operator(a) || (a->n_body_bytes > 0 && n_bytes > BUDGET_FLOOR_BYTES);
	if (takes_turns && !workers_grow(a->job, n_input_bytes) && !has_changed(a))
		return refuse_memory(a, SHORTAGE_OF_POOL, n_input_bytes);
	const enum budget_verdict verdict = budget_charge(a->budget, n_bytes, limit_of(a), &a->n_charged_bytes);
	if (verdict == BUDGET_GRANTED)
		return true;
	return refuse_memory(a, verdict == BUDGET_FULL ? SHORTAGE_OF_BUDGET : SHORTAGE_OF_LIMIT, n_input_bytes);
}

void allowance_begin(struct allowance *a, struct client *client, bool is_read)
{
	a->meter = (struct memory_meter){ .may_take = may_take_memory };
	a->client = client;
	a->is_read = is_read;
	client_limit_input(client, may_take_input, a);
	(void)memory_meter_swap(&a->meter);
}

void allowance_end(struct allowance *a)
{
	if (memory_meter_swap(nullptr) != nullptr)
		client_limit_input(a->client, nullptr, nullptr);
}

static uint64_t fetch_quota_mb(const struct allowance *a)
{
	SCOPED(store_fini) struct store quotas = {};
	uint64_t n_mb = (uint64_t)a->n_tenants * SHARE_DOCUMENTS_MB;
	if (client_query(a->client, query_all(OBJECT_QUOTA, 0), &quotas, &(struct error){}) != 0)
		return n_mb;
	for (uint32_t i = 0; i < quotas.quotas.n; i++) {
		const struct quota *quota = store_at(&quotas.quotas, i);
		n_mb += MAX(quota->max_mb, SHARE_DOCUMENTS_MB) - SHARE_DOCUMENTS_MB;
	}
	return n_mb;
}

// Returns the size of the documents that the caller's tenants have stored. It may exceed the default quota, which does
// not bind operators.
static uint64_t fetch_stored_mb(const struct allowance *a)
{
	const struct message request = { .type = MESSAGE_SHARES_REQUEST };
	struct message reply;
	uint64_t n_bytes = 0;
	if (client_request(a->client, &request, MESSAGE_SHARES_REPLY, &reply, &(struct error){}) != 0)
		return 0;
	for (uint32_t i = 0; i < reply.shares.n; i++)
		n_bytes += reply.shares.items[i].document_bytes;
	message_fini(&reply);
	return n_bytes >> 20;
}

// The limit grows with the documents that the caller may store, so no request is refused that could succeed.
bool allowance_raise_limit(struct allowance *a)
{
	if (a->n_limit_bytes != 0)
		return false;
	client_set_reading(a->client, false);
	const uint64_t quota_mb = fetch_quota_mb(a);
	const uint64_t stored_mb = fetch_stored_mb(a);
	const uint64_t n_mb = MAX(quota_mb, stored_mb);
	a->n_limit_bytes = BUDGET_OPERATION_BYTES / SHARE_DOCUMENTS_MB * MIN(n_mb, LIMIT_DOCUMENTS_MB);
	return a->n_limit_bytes > BUDGET_OPERATION_BYTES;
}

void allowance_release(struct allowance *a)
{
	(void)budget_charge(a->budget, 0, limit_of(a), &a->n_charged_bytes);
}

bool allowance_refuse(const struct allowance *a, struct problem *p)
{
	if (a->shortage != SHORTAGE_OF_LIMIT)
		return problem_set(p, 503, "other requests leave too little memory for one so large; nothing was changed");
	return problem_set(p, 413,
	                   "this request would take more than %zu MiB of the gateway's memory, so nothing was changed; "
	                   "send or prune fewer VIPs at a time. A prefix in snat.dips counts with all its addresses",
	                   limit_of(a) >> 20);
}
