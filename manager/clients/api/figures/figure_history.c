#include "manager/clients/api/figures/figure_history.h"

#include <math.h>
#include <pthread.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"

enum { RING = FIGURES_KEPT + 1, READINGS = 65536, READING_PROBES = 16, READING_MS = 60000 };

struct series {
	struct figure_key key; // first
	uint64_t step; // of its last value above 0
	float ring[RING]; // by step
};

struct reading {
	uint64_t id;
	uint64_t at_ms; // 0: the place is free
	uint64_t counts[FIGURES_COUNTERS];
};

struct figure_history {
	pthread_mutex_t lock;
	uint64_t first_step;
	uint64_t round_ms; // when the present round began
	uint64_t last_ms; // when the last finished round began; 0: there is none
	uint64_t whole_ms; // when the last round with all hosts began
	uint64_t full_step; // the last step in which a series or reading found no room; 0: none
	uint64_t unread_step; // the last step in which a reading found no room
	bool is_selective;
	struct figure_watch watches[FIGURES_WATCHES_MAX];
	bool has_sums[RING];
	uint32_t n;
	struct series *items[FIGURES_SERIES_MAX]; // ascending by key
	struct reading readings[READINGS];
};

static bool is_of_tenant(const struct figure_key *key)
{
	return key->scope >= FIGURES_OF_TENANT;
}

// Orders the series so that those of one tenant are adjacent.
static int compare_series(const void *wanted, const void *item)
{
	const struct figure_key *a = wanted;
	const struct figure_key *b = *(const struct figure_key *const *)item;
	int order = (int)is_of_tenant(a) - (int)is_of_tenant(b);
	if (order == 0)
		order = strcmp(a->name, b->name);
	if (order == 0)
		order = (int)a->scope - (int)b->scope;
	if (order == 0)
		order = traffic_key_compare(&a->row, &b->row);
	return order != 0 ? order : (int)a->figure - (int)b->figure;
}

static uint32_t find_place(const struct figure_history *h, const struct figure_key *key, bool *ret_is_found)
{
	return sorted_find(key, h->items, h->n, sizeof(struct series *), compare_series, ret_is_found);
}

struct figure_history *figure_history_create(void)
{
	struct figure_history *h = memory_array(1, sizeof *h);
	if (h != nullptr)
		pthread_mutex_init(&h->lock, nullptr);
	return h;
}

void figure_history_destroy(struct figure_history *h)
{
	if (h == nullptr)
		return;
	for (uint32_t i = 0; i < h->n; i++)
		memory_free(h->items[i]);
	pthread_mutex_destroy(&h->lock);
	memory_free(h);
}

// ---- the sampler ----

// Returns the value of a series in a step without a sample. Hosts omit rows without traffic, so a sum without a sample
// is 0. A node that does not answer leaves a gap, and so does a VIP that a selective round leaves out.
static float absent_value(const struct figure_history *h, const struct figure_key *key)
{
	return is_of_tenant(key) && key->figure != FIGURE_LEASED && !h->is_selective ? 0 : NAN;
}

void figure_history_begin(struct figure_history *h, uint64_t now_ms)
{
	const uint64_t step = now_ms / FIGURES_STEP_MS;
	const uint64_t n_new = MIN(step - h->round_ms / FIGURES_STEP_MS, RING);
	uint32_t n = 0;
	pthread_mutex_lock(&h->lock);
	for (uint64_t back = 0; back < n_new; back++)
		h->has_sums[(step - back) % RING] = false;
	for (uint32_t i = 0; i < h->n; i++) {
		struct series *s = h->items[i];
		for (uint64_t back = 0; back < n_new; back++)
			s->ring[(step - back) % RING] = absent_value(h, &s->key);
		if (step - s->step < RING)
			h->items[n++] = s;
		else
			memory_free(s);
	}
	h->n = n;
	h->round_ms = now_ms;
	pthread_mutex_unlock(&h->lock);
}

void figure_history_set_selective(struct figure_history *h, bool is_selective)
{
	pthread_mutex_lock(&h->lock);
	while (is_selective != h->is_selective && h->n > 0 && is_of_tenant(&h->items[h->n - 1]->key))
		memory_free(h->items[--h->n]);
	if (is_selective || h->is_selective)
		h->full_step = h->round_ms / FIGURES_STEP_MS;
	h->is_selective = is_selective;
	pthread_mutex_unlock(&h->lock);
}

bool figure_history_is_selective(const struct figure_history *h)
{
	return h->is_selective;
}

uint32_t figure_history_list_watches(struct figure_history *h, struct figure_watch ret_watches[FIGURES_WATCHES_MAX])
{
	uint32_t n = 0;
	pthread_mutex_lock(&h->lock);
	for (const struct figure_watch *w = h->watches; w < h->watches + FIGURES_WATCHES_MAX; w++)
		if (w->n_hosts > 0 && w->looked_ms + FIGURES_KEPT * FIGURES_STEP_MS > h->round_ms)
			ret_watches[n++] = *w;
	pthread_mutex_unlock(&h->lock);
	return n;
}

static struct reading *find_reading(struct figure_history *h, uint64_t id)
{
	struct reading *spare = nullptr;
	for (uint64_t i = 0; i < READING_PROBES; i++) {
		struct reading *r = &h->readings[(id + i) % READINGS];
		if (r->at_ms != 0 && h->round_ms - r->at_ms > READING_MS)
			r->at_ms = 0;
		if (r->at_ms != 0 && r->id == id)
			return r;
		if (r->at_ms == 0 && spare == nullptr)
			spare = r;
	}
	return spare;
}

bool figure_history_rate(struct figure_history *h, uint64_t id, const uint64_t counts[FIGURES_COUNTERS],
                         bool is_from_zero, float ret_rates[FIGURES_COUNTERS])
{
	const uint64_t step = h->round_ms / FIGURES_STEP_MS;
	struct reading *place = find_reading(h, id);
	if (place == nullptr) {
		pthread_mutex_lock(&h->lock);
		h->unread_step = h->full_step = step;
		pthread_mutex_unlock(&h->lock);
		return false;
	}
	struct reading old = *place;
	*place = (struct reading){ .id = id, .at_ms = h->round_ms };
	memcpy(place->counts, counts, sizeof place->counts);
	// A source that was left out of the last round would look like a spike.
	if (old.at_ms == 0 && is_from_zero && h->whole_ms == h->last_ms && h->unread_step < h->last_ms / FIGURES_STEP_MS)
		old = (struct reading){ .at_ms = h->last_ms };
	if (old.at_ms == 0 || old.at_ms == h->round_ms)
		return false;
	bool has_restarted = false;
	for (int i = 0; i < FIGURES_COUNTERS; i++)
		has_restarted |= counts[i] < old.counts[i];
	for (int i = 0; i < FIGURES_COUNTERS; i++)
		ret_rates[i] =
			(float)(counts[i] - (has_restarted ? 0 : old.counts[i])) * 1000 / (float)(h->round_ms - old.at_ms);
	return true;
}

static uint32_t count_of_tenant(const struct figure_history *h, const char *tenant)
{
	struct figure_key key = { .scope = FIGURES_OF_TENANT };
	bool is_found;
	memcpy(key.name, tenant, sizeof key.name);
	const uint32_t first = find_place(h, &key, &is_found);
	key.scope = FIGURES_OF_DIP;
	memset(&key.row, 0xff, sizeof key.row);
	return find_place(h, &key, &is_found) - first;
}

static bool has_room(const struct figure_history *h, const struct figure_key *key)
{
	const uint32_t n_own = is_of_tenant(key) ? count_of_tenant(h, key->name) : 0;
	if (key->scope == FIGURES_OF_DIP)
		return h->n < FIGURES_SERIES_MAX / 2 && n_own < FIGURES_SERIES_MAX / 16;
	if (key->scope == FIGURES_OF_VIP || key->scope == FIGURES_OF_HOST)
		return h->n < FIGURES_SERIES_MAX / 8 * 7 && n_own < FIGURES_SERIES_MAX / 4;
	return h->n < FIGURES_SERIES_MAX;
}

static struct series *insert_series(struct figure_history *h, uint32_t at, const struct figure_key *key)
{
	const uint64_t step = h->round_ms / FIGURES_STEP_MS;
	struct series *s = has_room(h, key) ? memory_array(1, sizeof *s) : nullptr;
	if (s == nullptr) {
		h->full_step = step;
		return nullptr;
	}
	s->key = *key;
	for (uint64_t back = 0; back < RING; back++) // while there was no room, it may have had values
		s->ring[(step + RING - back) % RING] = back > 0 && step - back <= h->full_step ? NAN : absent_value(h, key);
	memmove(h->items + at + 1, h->items + at, (h->n++ - at) * sizeof(struct series *));
	h->items[at] = s;
	return s;
}

void figure_history_add(struct figure_history *h, const struct figure_key *key, float value)
{
	const uint64_t step = h->round_ms / FIGURES_STEP_MS;
	const bool is_worth_storing = value > 0 || isnan(absent_value(h, key));
	bool is_found;
	if (!is_worth_storing)
		return;
	pthread_mutex_lock(&h->lock);
	const uint32_t at = find_place(h, key, &is_found);
	struct series *s = is_found ? h->items[at] : insert_series(h, at, key);
	if (s != nullptr) {
		float *sum = &s->ring[step % RING];
		*sum = isnan(*sum) || key->figure == FIGURE_LEASED ? value : *sum + value;
		s->step = step;
	}
	pthread_mutex_unlock(&h->lock);
}

void figure_history_end(struct figure_history *h, bool has_all_hosts)
{
	const uint64_t step = h->round_ms / FIGURES_STEP_MS;
	pthread_mutex_lock(&h->lock);
	if (h->last_ms == 0)
		h->first_step = step;
	h->has_sums[step % RING] = has_all_hosts && h->whole_ms != 0 && h->round_ms - h->whole_ms <= READING_MS;
	if (has_all_hosts)
		h->whole_ms = h->round_ms;
	h->last_ms = h->round_ms;
	pthread_mutex_unlock(&h->lock);
}

// ---- readers ----

static struct figure_watch *find_watch_place(struct figure_history *h, const struct figure_key *key)
{
	struct figure_watch *oldest = h->watches;
	struct figure_watch *oldest_own = nullptr;
	uint32_t n_own = 0;
	for (struct figure_watch *w = h->watches; w < h->watches + FIGURES_WATCHES_MAX; w++) {
		const bool is_own = w->key.scope == key->scope && strcmp(w->key.name, key->name) == 0;
		if (is_own && ip_addr_equal(&w->key.row.vip, &key->row.vip))
			return w;
		n_own += is_own;
		if (is_own && (oldest_own == nullptr || w->looked_ms < oldest_own->looked_ms))
			oldest_own = w;
		if (w->looked_ms < oldest->looked_ms)
			oldest = w;
	}
	return n_own >= FIGURES_WATCHES_MAX / 4 ? oldest_own : oldest;
}

void figure_history_watch(struct figure_history *h, const struct figure_watch *watch)
{
	pthread_mutex_lock(&h->lock);
	*find_watch_place(h, &watch->key) = *watch;
	pthread_mutex_unlock(&h->lock);
}

// Copies the last `n` values of a series, oldest first. A null `s` stands for a sum that has no series.
static void copy_values(const struct figure_history *h, const struct series *s, uint32_t n, float *to)
{
	for (uint32_t i = 0; i < n; i++) {
		const uint64_t at = (h->last_ms / FIGURES_STEP_MS - (n - 1 - i)) % RING;
		const bool is_sum = s == nullptr || is_of_tenant(&s->key);
		to[i] = s != nullptr ? s->ring[at] : 0;
		if (is_sum && !h->has_sums[at] && (s == nullptr || !h->is_selective))
			to[i] = NAN;
	}
}

int figure_history_select(struct figure_history *h, bool (*is_wanted)(const struct figure_key *, const void *),
                          const void *user, uint32_t n_max, struct figure_selection *ret_selection)
{
	struct figure_selection *all = ret_selection;
	*all = (struct figure_selection){ .items = memory_array(n_max, sizeof *all->items) };
	if (all->items == nullptr)
		return ERR_NO_MEMORY;
	pthread_mutex_lock(&h->lock);
	const uint64_t last_step = h->last_ms / FIGURES_STEP_MS;
	const uint64_t n_unfinished = MIN(h->round_ms / FIGURES_STEP_MS - last_step, RING); // they overwrite old values
	if (h->last_ms != 0)
		all->n_values = (uint32_t)MIN(MIN(last_step - h->first_step, FIGURES_KEPT), RING - n_unfinished);
	all->last_ms = h->last_ms;
	all->is_complete = h->full_step == 0 || h->full_step + FIGURES_KEPT <= last_step;
	copy_values(h, nullptr, all->n_values, all->zeroes);
	for (uint32_t i = 0; i < h->n; i++) {
		const struct series *s = h->items[i];
		if (!is_wanted(&s->key, user))
			continue;
		all->is_complete &= all->n < n_max;
		if (all->n == n_max)
			break;
		all->items[all->n].key = s->key;
		copy_values(h, s, all->n_values, all->items[all->n++].values);
	}
	pthread_mutex_unlock(&h->lock);
	return 0;
}
