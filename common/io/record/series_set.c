#include "common/io/record/series_set.h"

#include <dirent.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/memory.h"
#include "common/base/siphash.h"
#include "common/base/sorted.h"
#include "common/base/text.h"
#include "common/io/os/scoped.h"

#define SHARE_PREFIX "of-" // starts a share's subdirectory; others may be an operator's copies
#define MAIN_FILES 16 // this many files fill the set
#define SHARE_FILES 256

void series_set_fini(struct series_set *set)
{
	for (uint32_t i = 0; i < set->n; i++)
		memory_free(set->shares[i]);
	memory_free(set->shares);
}

// ---- shares ----

static int compare_id(const void *key, const void *item)
{
	const uint32_t a = *(const uint32_t *)key;
	const uint32_t b = (*(struct series_share *const *)item)->id;
	return (a > b) - (a < b);
}

// Two names with the same hash get the same share.
uint32_t series_share_id(const char *name)
{
	static const uint8_t key[SIPHASH_KEY_BYTES];
	return name[0] == '\0' ? 0 : 1 + (uint32_t)(siphash24(key, name, strlen(name)) % INT32_MAX);
}

struct series_share *series_set_share(struct series_set *set, const char *name)
{
	const uint32_t id = series_share_id(name);
	bool is_there;
	const uint32_t i = sorted_find(&id, set->shares, set->n, sizeof *set->shares, compare_id, &is_there);
	if (is_there)
		return set->shares[i];
	struct series_share **shares = memory_grow(set->shares, set->n, &set->capacity, sizeof *shares);
	if (shares == nullptr)
		return nullptr;
	set->shares = shares;
	const size_t dir_bytes = strlen(set->dir) + sizeof "/" SHARE_PREFIX + strlen(name);
	struct series_share *share = memory_array(1, sizeof *share + dir_bytes);
	if (share == nullptr)
		return nullptr;
	memmove(shares + i + 1, shares + i, (set->n++ - i) * sizeof *shares);
	shares[i] = share;
	share->id = id;
	text_format(share->dir, dir_bytes, "%s%s%s", set->dir, id != 0 ? "/" SHARE_PREFIX : "", name);
	share->series = (struct series){ .dir = share->dir,
		                             .name = set->name,
		                             .file_bytes = set->max_bytes / (id != 0 ? SHARE_FILES : MAIN_FILES),
		                             .max_age_s = set->max_age_s };
	series_open(&share->series);
	return share;
}

int series_set_open(struct series_set *set, uint64_t now_s)
{
	if (set->is_open)
		return 0;
	if (series_set_share(set, "") == nullptr)
		return ERR_NO_MEMORY;
	SCOPED_PTR(closedir) DIR *dir = opendir(set->dir);
	const size_t n_prefix = strlen(SHARE_PREFIX);
	for (const struct dirent *e; dir != nullptr && (e = readdir(dir)) != nullptr;)
		if (strncmp(e->d_name, SHARE_PREFIX, n_prefix) == 0 && series_set_share(set, e->d_name + n_prefix) == nullptr)
			return ERR_NO_MEMORY;
	set->is_open = true;
	series_set_prune(set, now_s);
	return 0;
}

// ---- room ----

static struct series *next_to_shrink(const struct series_set *set)
{
	struct series *largest = &set->shares[0]->series;
	if (set->n_bytes - largest->n_bytes <= set->max_bytes / 3)
		return largest;
	for (uint32_t i = 1; i < set->n; i++)
		if (i == 1 || set->shares[i]->series.n_bytes > largest->n_bytes)
			largest = &set->shares[i]->series;
	return largest;
}

static void shrink_to_limit(struct series_set *set)
{
	while (set->n_bytes > set->max_bytes) {
		struct series *s = next_to_shrink(set);
		if (s == &set->shares[0]->series && s->first == s->last)
			return; // the last line of the main series stays, however long it is
		set->n_bytes -= s->n_bytes;
		series_drop_first(s);
		set->n_dropped++;
		set->n_bytes += s->n_bytes;
	}
}

int series_set_append(struct series_set *set, struct series_share *share, const char *lines, size_t n, bool syncs,
                      uint64_t now_s, struct error *err)
{
	if (share->id != 0 && share->series.last_bytes == 0)
		(void)mkdir(set->dir, 0700);
	const int code = series_append(&share->series, lines, n, syncs, now_s, err);
	if (code != 0)
		return code;
	set->n_bytes += n;
	shrink_to_limit(set);
	return 0;
}

bool series_set_sync(struct series_set *set)
{
	bool is_synced = true;
	for (uint32_t i = 0; i < set->n; i++)
		is_synced &= series_sync(&set->shares[i]->series);
	return is_synced;
}

void series_set_limit_age(struct series_set *set, uint64_t max_age_s)
{
	set->max_age_s = max_age_s;
	for (uint32_t i = 0; i < set->n; i++)
		set->shares[i]->series.max_age_s = max_age_s;
}

void series_set_prune(struct series_set *set, uint64_t now_s)
{
	set->n_bytes = 0;
	for (uint32_t i = 0; i < set->n; i++) {
		const uint64_t expired_s = series_prune(&set->shares[i]->series, now_s);
		if (expired_s != 0 && expired_s >= set->expired_until_s)
			set->expired_until_s = expired_s + 1;
		set->n_bytes += set->shares[i]->series.n_bytes;
	}
	shrink_to_limit(set);
}

uint64_t series_set_kept_since_s(const struct series_set *set)
{
	const uint64_t n_spare = 2 * set->max_bytes / MAIN_FILES; // a deleted file leaves less room than this
	if (!set->is_open || set->n_bytes + n_spare < set->max_bytes)
		return 0;
	return series_first_time_s(next_to_shrink(set));
}

// ---- reading ----

static bool is_share_wanted(const struct series_reader *r, uint32_t id)
{
	for (uint32_t i = 0; i < r->n_share_ids; i++)
		if (r->share_ids[i] == id)
			return true;
	return r->n_share_ids == 0;
}

bool series_set_read(const struct series_set *set, uint32_t *share_id, struct series_reader *r)
{
	for (uint32_t i = 0; i < set->n; i++) {
		const struct series_share *share = set->shares[i];
		if (share->id < *share_id || !is_share_wanted(r, share->id))
			continue;
		if (share->id > *share_id)
			r->file = r->offset = 0;
		*share_id = share->id;
		if (series_read(&share->series, r))
			return true;
	}
	return false;
}
