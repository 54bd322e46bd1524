#include "manager/gateway/work/scheduler.h"

void scheduler_init(struct scheduler *s, uint32_t n_workers)
{
	*s = (struct scheduler){ .n_workers = n_workers };
	TAILQ_INIT(&s->lanes);
}

void scheduler_add(struct scheduler *s, struct ticket *t)
{
	struct lane *l = t->lane;
	if (l->n_waiting++ == 0) {
		TAILQ_INIT(&l->waiting[false]);
		TAILQ_INIT(&l->waiting[true]);
		TAILQ_INSERT_TAIL(&s->lanes, l, link);
	}
	TAILQ_INSERT_TAIL(&l->waiting[t->is_slow], t, link);
	s->n_waiting++;
}

static struct ticket *take(struct scheduler *s, struct ticket *t)
{
	struct lane *l = t->lane;
	TAILQ_REMOVE(&l->waiting[t->is_slow], t, link);
	TAILQ_REMOVE(&s->lanes, l, link);
	if (--l->n_waiting > 0)
		TAILQ_INSERT_TAIL(&s->lanes, l, link);
	s->n_waiting--;
	return t;
}

static struct ticket *find_oldest(const struct lane *l, bool may_be_slow)
{
	struct ticket *quick = TAILQ_FIRST(&l->waiting[false]);
	struct ticket *slow = may_be_slow ? TAILQ_FIRST(&l->waiting[true]) : NULL;
	return slow == NULL || (quick != NULL && quick->queued_ms <= slow->queued_ms) ? quick : slow;
}

struct ticket *scheduler_start_next(struct scheduler *s)
{
	struct ticket *best = NULL;
	if (s->n_running == s->n_workers)
		return NULL;
	for (const struct lane *l = TAILQ_FIRST(&s->lanes); l != NULL; l = TAILQ_NEXT(l, link)) {
		struct ticket *t = find_oldest(l, s->n_slow < s->n_workers / 2 && l->n_slow < s->n_workers / 4);
		if (t != NULL && l->n_running < (best != NULL ? best->lane->n_running : s->n_workers / 2))
			best = t;
	}
	if (best == NULL)
		return NULL;
	s->n_running++;
	s->n_slow += best->is_slow;
	best->lane->n_running++;
	best->lane->n_slow += best->is_slow;
	return take(s, best);
}

void scheduler_finish(struct scheduler *s, const struct ticket *t)
{
	s->n_running--;
	s->n_slow -= t->is_slow;
	t->lane->n_running--;
	t->lane->n_slow -= t->is_slow;
}

struct ticket *scheduler_remove_older(struct scheduler *s, uint64_t time_ms)
{
	for (const struct lane *l = TAILQ_FIRST(&s->lanes); l != NULL; l = TAILQ_NEXT(l, link)) {
		struct ticket *t = find_oldest(l, true);
		if (t != NULL && t->queued_ms < time_ms)
			return take(s, t);
	}
	return NULL;
}
