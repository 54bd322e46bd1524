#include "manager/core/distribution/fanout.h"

struct fanout fanout_begin(const struct cluster_state *s)
{
	return (struct fanout){ .seq = s->audiences.topics.last_seq, .version = s->store.version };
}

uint32_t fanout_n_hosts(const struct cluster_state *s, const struct topic *t)
{
	if (topic_is_for_all(t))
		return s->store.hosts.n;
	return t->id.kind == TOPIC_HOST ? 1 : t->followers.n;
}

// This does not change with time, so an entry that was held is found again.
static bool may_be_held(const struct topic_entry *e)
{
	const enum topic_kind kind = e->topic->id.kind;
	if (kind == TOPIC_CLUSTER || kind == TOPIC_VIP)
		return false;
	return topic_is_for_all(e->topic) || e->n_followers > FANOUT_WIDE_HOSTS;
}

static bool is_wide(const struct cluster_state *s, const struct topic_entry *e)
{
	return may_be_held(e) && fanout_n_hosts(s, e->topic) > FANOUT_WIDE_HOSTS;
}

// Returns true if the entry is about a shared address, whose clients wait until their hosts know its new locator.
static bool is_of_shared_address(const struct cluster_state *s, const struct topic_entry *e)
{
	if (e->kind != ENTRY_OBJECT || e->key.kind != OBJECT_DIP_POLICY)
		return false;
	const struct dip_info *dip = store_lookup_dip(&s->store, &e->key.addr);
	return dip != nullptr && dip_info_is_shared(dip) && dip->stage_version == e->version;
}

// A topic is returned for its last entry. If that one is held, its earlier ones are held with it.
static const struct topic *next_new(struct fanout *f, const struct cluster_state *s)
{
	const struct topics *x = &s->audiences.topics;
	while (f->seq < x->last_seq) {
		const struct topic_entry *e = topics_entry(x, ++f->seq);
		const struct topic *t = e->topic;
		if (is_of_shared_address(s, e))
			return t;
		if (is_wide(s, topics_entry(x, t->last.seq)))
			f->held_seq = f->held_seq != 0 ? f->held_seq : f->seq;
		else if (t->last.seq == f->seq && fanout_n_hosts(s, t) > 0)
			return t;
	}
	return nullptr;
}

static const struct topic *next_held(struct fanout *f, const struct cluster_state *s, struct mono_time now)
{
	while (f->held_seq <= f->seq) {
		const uint64_t seq = f->held_seq++;
		const struct topic_entry *e = topics_entry(&s->audiences.topics, seq);
		const uint32_t n_hosts = fanout_n_hosts(s, e->topic);
		if (e->topic->last.seq == seq && may_be_held(e) && n_hosts > 0) {
			f->pause_us += (uint64_t)n_hosts * FANOUT_HOST_US;
			return e->topic;
		}
	}
	f->held_until = mono_add_us(now, f->pause_us < FANOUT_PAUSE_MAX_US ? f->pause_us : FANOUT_PAUSE_MAX_US);
	f->held_seq = f->pause_us = 0;
	return nullptr;
}

const struct topic *fanout_next(struct fanout *f, const struct cluster_state *s, struct mono_time now)
{
	const struct topics *x = &s->audiences.topics;
	const uint64_t first = f->held_seq != 0 ? f->held_seq : f->seq + 1;
	if (first <= x->last_seq && topics_entry(x, first) == nullptr) { // the ring has run over: anybody may be due
		f->seq = x->last_seq;
		f->held_seq = 0;
		return s->audiences.single[TOPIC_CLUSTER];
	}
	const struct topic *t = next_new(f, s);
	if (t == nullptr && f->held_seq != 0 && !mono_is_before(now, f->held_until))
		t = next_held(f, s, now);
	if (t == nullptr)
		f->version = f->held_seq != 0 ? topics_entry(x, f->held_seq)->version - 1 : s->store.version;
	return t;
}
