#include "manager/clients/kubernetes/core/watch/election.h"

#include <string.h>

enum { DEFAULT_DURATION_MS = 15000, RESIGNING_RETRY_MS = 100 };

static struct mono_time after_ms(struct mono_time t, uint64_t ms)
{
	return mono_add_us(t, ms * 1000);
}

int kube_election_init(struct kube_election *e, uint32_t duration_ms, uint32_t renew_deadline_ms, uint32_t retry_ms,
                       struct error *err)
{
	*e = (struct kube_election){ .duration_ms = duration_ms != 0 ? duration_ms : DEFAULT_DURATION_MS };
	e->renew_deadline_ms = renew_deadline_ms != 0 ? renew_deadline_ms : e->duration_ms / 3 * 2;
	e->retry_ms = retry_ms != 0 ? retry_ms : e->duration_ms / 15 * 2;
	if (e->retry_ms == 0 || e->retry_ms >= e->renew_deadline_ms || e->renew_deadline_ms >= e->duration_ms)
		return error_set(err, ERR_INVALID,
		                 "the lease needs 0 < retry period < renew deadline < duration, got %u, %u and %u ms",
		                 e->retry_ms, e->renew_deadline_ms, e->duration_ms);
	return 0;
}

bool kube_election_is_leader(const struct kube_election *e, struct mono_time now)
{
	return !e->is_resigning && mono_is_before(now, e->leads_until);
}

enum kube_move kube_election_move(struct kube_election *e, struct mono_time now)
{
	if (!e->is_record_fresh || mono_is_before(now, e->free_at))
		e->move = KUBE_MOVE_READ;
	else
		e->move = e->is_resigning || mono_is_before(now, e->yields_until) ? KUBE_MOVE_RELEASE : KUBE_MOVE_CLAIM;
	e->may_hold |= e->move == KUBE_MOVE_CLAIM;
	e->moved_at = now;
	return e->move;
}

// How long another process may still lead, given a record that has just changed.
static uint64_t takeover_timeout_ms(const struct kube_election *e, const struct kube_lease_record *record,
                                    struct mono_time now)
{
	const bool is_deleted = record->version[0] == '\0';
	if (is_deleted ? kube_election_is_leader(e, now) : record->holder != KUBE_HOLDER_OTHER)
		return 0;
	const uint64_t named_ms = is_deleted ? e->record.duration_ms : record->duration_ms;
	return named_ms != 0 ? named_ms : e->duration_ms;
}

void kube_election_on_record(struct kube_election *e, const struct kube_lease_record *record, struct mono_time now)
{
	if (strcmp(record->version, e->record.version) != 0)
		e->free_at = after_ms(now, takeover_timeout_ms(e, record, now));
	e->record = *record;
	e->is_record_fresh = true;
	e->may_hold = record->holder == KUBE_HOLDER_SELF;
	if (!e->may_hold)
		e->leads_until = now;
	else if (e->move == KUBE_MOVE_CLAIM && !mono_is_before(e->moved_at, e->yields_until))
		e->leads_until = after_ms(e->moved_at, e->renew_deadline_ms);
	if (!e->may_hold && mono_is_before(e->free_at, e->yields_until))
		e->free_at = e->yields_until;

	const struct mono_time next_read = after_ms(now, e->retry_ms / 2);
	if (e->is_resigning)
		e->due = now;
	else if (e->move == KUBE_MOVE_CLAIM)
		e->due = after_ms(e->moved_at, e->retry_ms);
	else
		e->due = mono_is_before(e->free_at, next_read) ? e->free_at : next_read;
}

void kube_election_on_failure(struct kube_election *e, uint32_t retry_after_ms, struct mono_time now, uint64_t dice)
{
	// A leader is in a hurry, and no Retry-After may cost it the lease.
	const bool is_leader = kube_election_is_leader(e, now);
	const uint32_t least_ms = e->retry_ms / (is_leader ? 8 : 2);
	const uint32_t most_ms = is_leader ? e->retry_ms : e->duration_ms;
	const uint32_t wait_ms = retry_after_ms < least_ms ? least_ms : retry_after_ms < most_ms ? retry_after_ms : most_ms;
	e->is_record_fresh = false;
	e->due = after_ms(now, e->is_resigning ? RESIGNING_RETRY_MS : wait_ms + dice % (least_ms + 1));
}

void kube_election_yield(struct kube_election *e, struct mono_time now)
{
	if (!kube_election_is_leader(e, now))
		return;
	e->yields_until = after_ms(now, 3ULL * e->retry_ms);
	e->leads_until = e->due = now;
}

void kube_election_resign(struct kube_election *e, struct mono_time now)
{
	e->is_resigning = true;
	e->due = now;
}
