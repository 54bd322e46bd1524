#include "manager/core/state/topics.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/sorted.h"

#define MIN_BUCKETS 64
#define MIN_ENTRIES 64

// ---- topics ----

struct topic_id topic_id_of_name(enum topic_kind kind, const char *name)
{
	struct topic_id id = { .kind = kind };
	memcpy(id.name, name, strnlen(name, sizeof id.name - 1));
	return id;
}

struct topic_id topic_id_of_vip(const struct ip_addr *vip)
{
	struct topic_id id = { .kind = TOPIC_VIP };
	memcpy(id.name, vip, sizeof *vip);
	return id;
}

// The link that points to the topic, or to the NULL where it would be linked.
static struct topic **find_link(struct topic **buckets, uint32_t n_buckets, const struct topic_id *id)
{
	const size_t n = id->kind == TOPIC_VIP ? sizeof id->vip : strlen(id->name) + 1;
	struct topic **link = &buckets[hash_bytes(id->name, n, id->kind) & (n_buckets - 1)];
	while (*link != nullptr && ((*link)->id.kind != id->kind || memcmp((*link)->id.name, id->name, n) != 0))
		link = &(*link)->next;
	return link;
}

// The least power of two from `min` on that is above n.
static uint32_t capacity_for(uint32_t n, uint32_t min)
{
	uint32_t capacity = min;
	while (capacity <= n)
		capacity *= 2;
	return capacity;
}

static bool resize_buckets(struct topics *x)
{
	const uint32_t n_buckets = capacity_for(x->n, MIN_BUCKETS);
	struct topic **buckets = memory_array(n_buckets, sizeof(struct topic *));
	if (buckets == nullptr)
		return false;
	for (uint32_t i = 0; i < x->n_buckets; i++)
		for (struct topic *t; (t = x->buckets[i]) != nullptr;) {
			x->buckets[i] = t->next;
			t->next = nullptr;
			*find_link(buckets, n_buckets, &t->id) = t;
		}
	memory_free(x->buckets);
	x->buckets = buckets;
	x->n_buckets = n_buckets;
	return true;
}

struct topic *topics_lookup(const struct topics *x, struct topic_id id)
{
	return x->n == 0 ? nullptr : *find_link(x->buckets, x->n_buckets, &id);
}

struct topic *topics_ref(struct topics *x, struct topic_id id)
{
	struct topic *t = topics_lookup(x, id);
	if (t == nullptr) {
		t = x->n < x->n_buckets || resize_buckets(x) ? memory_array(1, sizeof *t) : nullptr;
		if (t == nullptr) {
			x->code = ERR_NO_MEMORY;
			return nullptr;
		}
		t->id = id;
		t->last.version = x->dropped_version; // it may have existed before
		*find_link(x->buckets, x->n_buckets, &id) = t;
		x->n++;
	}
	t->n_refs++;
	return t;
}

static void destroy(struct topic *t)
{
	for (uint32_t i = 0; i < t->follows.n; i++)
		memory_free(t->follows.items[i]);
	memory_free(t->follows.items);
	memory_free(t->followers.items);
	memory_free(t->causes.items);
	addr_list_fini(&t->vias);
	memory_free(t);
}

void topics_unref(struct topics *x, struct topic *t)
{
	if (t == nullptr || --t->n_refs > 0 || t->causes.n + t->vias.n > 0 || t->is_fastpath_peer)
		return;
	*find_link(x->buckets, x->n_buckets, &t->id) = t->next;
	x->n--;
	destroy(t);
}

void topics_fini(struct topics *x)
{
	for (uint32_t i = 0; i < x->n_buckets; i++)
		for (struct topic *t; (t = x->buckets[i]) != nullptr;) {
			x->buckets[i] = t->next;
			destroy(t);
		}
	memory_free(x->buckets);
	memory_free(x->entries);
	*x = (struct topics){};
}

// ---- the ring ----

const struct topic_entry *topics_entry(const struct topics *x, uint64_t seq)
{
	const bool is_there = seq <= x->last_seq && x->last_seq - seq < x->n_entries;
	return is_there ? &x->entries[seq % x->capacity] : nullptr;
}

static uint64_t first_seq(const struct topics *x)
{
	return x->last_seq - x->n_entries + 1;
}

static bool resize_ring(struct topics *x)
{
	const uint32_t capacity = capacity_for(x->n_entries, MIN_ENTRIES);
	struct topic_entry *entries = memory_resize(nullptr, capacity, sizeof *entries);
	if (entries == nullptr)
		return false;
	for (uint64_t seq = first_seq(x); seq <= x->last_seq; seq++)
		entries[seq % capacity] = *topics_entry(x, seq);
	memory_free(x->entries);
	x->entries = entries;
	x->capacity = capacity;
	return true;
}

static void drop_oldest(struct topics *x)
{
	const struct topic_entry *e = topics_entry(x, first_seq(x));
	x->n_entries--;
	x->dropped_version = e->version;
	topics_unref(x, e->topic);
	topics_unref(x, e->kind == ENTRY_LEFT ? e->left.topic : nullptr);
}

void topics_expire(struct topics *x, uint64_t now_ms)
{
	x->now_s = (uint32_t)(now_ms / 1000);
	while (x->n_entries > 0 && topics_entry(x, first_seq(x))->time_s + TOPICS_LOG_AGE_S <= x->now_s)
		drop_oldest(x);
	// Without memory for a smaller table, the larger one stays.
	if (x->capacity > MIN_ENTRIES && x->n_entries < x->capacity / 4)
		(void)resize_ring(x);
	if (x->n_buckets > MIN_BUCKETS && x->n < x->n_buckets / 4)
		(void)resize_buckets(x);
}

static void append(struct topics *x, struct topic_entry e)
{
	if (x->version == x->first_version)
		return;
	const bool must_grow = x->n_entries == x->capacity && x->capacity < TOPICS_LOG_CAPACITY;
	if ((x->entries == nullptr || must_grow) && !resize_ring(x)) {
		x->code = ERR_NO_MEMORY;
		return;
	}
	e.time_s = x->now_s;
	e.version = x->version;
	e.n_followers = e.topic->followers.n;
	e.previous = e.topic->last;
	e.topic->n_refs++;
	if (e.kind == ENTRY_LEFT)
		e.left.topic->n_refs++;
	if (x->n_entries == TOPICS_LOG_CAPACITY)
		drop_oldest(x);
	e.topic->last = (struct entry_ref){ .version = x->version, .seq = ++x->last_seq };
	x->entries[x->last_seq % x->capacity] = e;
	x->n_entries++;
}

void topics_append(struct topics *x, struct topic *t, enum entry_kind kind, const struct object_key *key)
{
	if (t == nullptr)
		return;
	const struct topic_entry *last = t->last.version == x->version ? topics_entry(x, t->last.seq) : nullptr;
	if (last != nullptr &&
	    (kind == ENTRY_VERSION || (key != nullptr && last->kind == ENTRY_OBJECT && object_key_equal(&last->key, key))))
		return;
	struct topic_entry e = { .topic = t, .kind = kind };
	if (key != nullptr)
		e.key = *key;
	append(x, e);
}

// ---- interests ----

static int compare_topic(const void *topic, const void *item)
{
	const uintptr_t other = (uintptr_t)(*(struct interest *const *)item)->topic;
	return ((uintptr_t)topic > other) - ((uintptr_t)topic < other);
}

static uint32_t find_interest(const struct topic *host, const struct topic *t, bool *ret_found)
{
	return sorted_find(t, host->follows.items, host->follows.n, sizeof(struct interest *), compare_topic, ret_found);
}

bool topic_is_followed(const struct topic *t, const struct topic *host)
{
	bool found = false;
	if (host != nullptr)
		(void)find_interest(host, t, &found);
	return found;
}

static bool make_room(struct interest_list *list)
{
	struct interest **items = memory_grow(list->items, list->n, &list->capacity, sizeof(struct interest *));
	if (items != nullptr)
		list->items = items;
	return items != nullptr;
}

static struct interest *insert_interest(struct topics *x, struct topic *host, struct topic *t)
{
	bool found;
	struct interest_list *follows = &host->follows;
	const uint32_t at = find_interest(host, t, &found);
	if (found)
		return follows->items[at];
	struct interest *in = make_room(follows) && make_room(&t->followers) ? memory_array(1, sizeof *in) : nullptr;
	if (in == nullptr)
		return nullptr;
	*in = (struct interest){ .host = host, .topic = t, .since_version = x->version, .follower_idx = t->followers.n };
	t->followers.items[t->followers.n++] = in;
	memmove(follows->items + at + 1, follows->items + at, (follows->n++ - at) * sizeof(struct interest *));
	follows->items[at] = in;
	host->n_refs++;
	t->n_refs++;
	topics_append(x, host, ENTRY_VERSION, nullptr);
	return in;
}

void topics_follow(struct topics *x, struct topic *host, struct topic *t, struct interest_list *causes)
{
	struct interest *in = host != nullptr && t != nullptr && make_room(causes) ? insert_interest(x, host, t) : nullptr;
	if (in == nullptr) {
		x->code = ERR_NO_MEMORY;
		return;
	}
	in->n_refs++;
	causes->items[causes->n++] = in;
}

static void remove_interest(struct topics *x, struct interest *in)
{
	bool found;
	struct interest_list *follows = &in->host->follows;
	struct interest_list *followers = &in->topic->followers;
	const uint32_t at = find_interest(in->host, in->topic, &found);
	memmove(follows->items + at, follows->items + at + 1, (--follows->n - at) * sizeof(struct interest *));
	followers->items[in->follower_idx] = followers->items[--followers->n];
	followers->items[in->follower_idx]->follower_idx = in->follower_idx;
	append(x, (struct topic_entry){ .topic = in->host, .kind = ENTRY_LEFT, .left = { in->topic, in->since_version } });
	topics_unref(x, in->topic);
	topics_unref(x, in->host);
	memory_free(in);
}

void topics_release(struct topics *x, struct interest_list *causes)
{
	for (uint32_t i = 0; i < causes->n; i++)
		if (--causes->items[i]->n_refs == 0)
			remove_interest(x, causes->items[i]);
	memory_free(causes->items);
	*causes = (struct interest_list){};
}
