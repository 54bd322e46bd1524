#include "manager/clients/gateway/work/scheduler.h"

void scheduler_init(struct scheduler *s, uint32_t n_workers)
{
	*s = (struct scheduler){ .n_workers = n_workers };
	TAILQ_INIT(&s->lanes);
}

// ---- memory ----

static struct input_pool *pool_of(struct scheduler *s, const struct ticket *t)
{
	return &s->pools[t->lane->class == LANE_OF_OPERATOR];
}

static size_t pooled_bytes(size_t n_bytes)
{
	return n_bytes > SCHEDULER_SMALL_BYTES ? n_bytes : 0;
}

static bool pool_has_room(const struct input_pool *pool, size_t n_bytes)
{
	return pooled_bytes(n_bytes) <= SCHEDULER_POOL_BYTES - pool->n_bytes;
}

static void enter_pool(struct input_pool *pool, const struct ticket *t)
{
	if (pool_has_room(pool, t->n_bytes))
		pool->n_bytes += pooled_bytes(t->n_bytes);
	else
		pool->outside = t;
}

static void leave_pool(struct input_pool *pool, const struct ticket *t)
{
	if (pool->outside == t)
		pool->outside = nullptr;
	else
		pool->n_bytes -= pooled_bytes(t->n_bytes);
}

// It does not overtake the large jobs that wait.
bool scheduler_grow(struct scheduler *s, struct ticket *t, size_t n_bytes)
{
	struct input_pool *pool = pool_of(s, t);
	if (n_bytes <= t->n_bytes)
		return true;
	const bool is_held = t->lane->holds_large && !t->is_silent;
	const bool may_be_outside = pool->outside == t || (pool->outside == nullptr && pool->n_waiting == 0 && !is_held);
	leave_pool(pool, t);
	const bool has_room = may_be_outside || pool_has_room(pool, n_bytes);
	if (has_room)
		t->n_bytes = n_bytes;
	enter_pool(pool, t);
	return has_room;
}

// ---- queues ----

static enum job_queue queue_of(const struct ticket *t)
{
	if (t->n_bytes > SCHEDULER_SMALL_BYTES)
		return QUEUE_LARGE;
	if (t->is_silent)
		return QUEUE_SILENT;
	return t->is_slow ? QUEUE_SLOW : QUEUE_QUICK;
}

void scheduler_add(struct scheduler *s, struct ticket *t)
{
	struct lane *l = t->lane;
	if (l->n_waiting++ == 0) {
		for (int i = 0; i < JOB_QUEUES; i++)
			TAILQ_INIT(&l->waiting[i]);
		TAILQ_INSERT_TAIL(&s->lanes, l, link);
	}
	TAILQ_INSERT_TAIL(&l->waiting[queue_of(t)], t, link);
	pool_of(s, t)->n_waiting += queue_of(t) == QUEUE_LARGE;
	s->n_waiting++;
}

static struct ticket *take(struct scheduler *s, struct ticket *t)
{
	struct lane *l = t->lane;
	TAILQ_REMOVE(&l->waiting[queue_of(t)], t, link);
	TAILQ_REMOVE(&s->lanes, l, link);
	if (--l->n_waiting > 0)
		TAILQ_INSERT_TAIL(&s->lanes, l, link);
	pool_of(s, t)->n_waiting -= queue_of(t) == QUEUE_LARGE;
	s->n_waiting--;
	return t;
}

// ---- workers ----

static bool has_worker(const struct scheduler *s, const struct lane *l, bool is_slow)
{
	const uint32_t n = s->n_workers;
	const uint32_t n_reserved[] = { [LANE_OF_OTHERS] = n / 4, [LANE_OF_ANONYMOUS] = n / 8, [LANE_OF_OPERATOR] = 0 };
	const uint32_t n_slow_max = n / 2 + (l->class != LANE_OF_OTHERS ? (n + 7) / 8 : 0);
	if (l->n_running >= n / 2 || s->n_running - s->n_of_operators + n_reserved[l->class] >= n)
		return false;
	return !is_slow || (s->n_slow < n_slow_max && l->n_slow < n / 4);
}

static bool may_start(struct scheduler *s, const struct ticket *t)
{
	const struct lane *l = t->lane;
	const struct input_pool *pool = pool_of(s, t);
	if (!t->is_silent && (l->holds_all || (l->holds_large && queue_of(t) == QUEUE_LARGE)))
		return false;
	return has_worker(s, l, t->is_slow) && (pool->outside == nullptr || pool_has_room(pool, t->n_bytes));
}

static struct ticket *find_oldest(struct scheduler *s, const struct lane *l)
{
	struct ticket *oldest = nullptr;
	for (int i = 0; i < JOB_QUEUES; i++) {
		struct ticket *t = TAILQ_FIRST(&l->waiting[i]);
		if (t != nullptr && may_start(s, t) && (oldest == nullptr || t->queued_ms < oldest->queued_ms))
			oldest = t;
	}
	return oldest;
}

struct ticket *scheduler_start_next(struct scheduler *s)
{
	struct ticket *best = nullptr;
	if (s->n_running == s->n_workers)
		return nullptr;
	for (const struct lane *l = TAILQ_FIRST(&s->lanes); l != nullptr; l = TAILQ_NEXT(l, link)) {
		struct ticket *t = find_oldest(s, l);
		if (t != nullptr && (best == nullptr || l->n_running < best->lane->n_running))
			best = t;
	}
	if (best == nullptr)
		return nullptr;
	s->n_running++;
	s->n_slow += best->is_slow;
	s->n_of_operators += best->lane->class == LANE_OF_OPERATOR;
	best->lane->n_running++;
	best->lane->n_slow += best->is_slow;
	enter_pool(pool_of(s, best), best);
	return take(s, best);
}

void scheduler_finish(struct scheduler *s, const struct ticket *t)
{
	s->n_running--;
	s->n_slow -= t->is_slow;
	s->n_of_operators -= t->lane->class == LANE_OF_OPERATOR;
	t->lane->n_running--;
	t->lane->n_slow -= t->is_slow;
	leave_pool(pool_of(s, t), t);
}

struct ticket *scheduler_remove_older(struct scheduler *s, uint64_t time_ms)
{
	for (const struct lane *l = TAILQ_FIRST(&s->lanes); l != nullptr; l = TAILQ_NEXT(l, link)) {
		for (int i = 0; i < JOB_QUEUES; i++) {
			struct ticket *t = TAILQ_FIRST(&l->waiting[i]);
			if (t != nullptr && t->queued_ms + (i == QUEUE_LARGE ? SCHEDULER_LARGE_WAIT_MS : 0) < time_ms)
				return take(s, t);
		}
	}
	return nullptr;
}
