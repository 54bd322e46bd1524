#include "manager/audit/audit_files.h"

#include <dirent.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/siphash.h"
#include "common/base/sorted.h"
#include "common/io/os/scoped.h"

#define AUDIT_SHARE_PREFIX "of-" // starts a share's subdirectory; others may be an operator's copies
#define MAIN_FILES 16 // this many files fill the space of one kind of series
#define SHARE_FILES 256

void audit_files_init(struct audit_files *f, const struct audit_config *config, const char *data_dir)
{
	const uint64_t quarter = (uint64_t)(config->max_mb != 0 ? config->max_mb : AUDIT_DEFAULT_MB) << 18;
	*f = (struct audit_files){ .max_bytes = { [AUDIT_RECORD] = 3 * quarter, [AUDIT_ACCESS] = quarter } };
	f->max_age_s = (config->max_days != 0 ? config->max_days : AUDIT_DEFAULT_DAYS) * 86400ull;
	text_format(f->dir, sizeof f->dir, "%s/audit", data_dir);
}

void audit_files_fini(struct audit_files *f)
{
	for (uint32_t i = 0; i < f->n; i++)
		memory_free(f->shares[i]);
	memory_free(f->shares);
}

// ---- shares ----

static bool is_later(struct audit_place a, struct audit_place b)
{
	return a.entry != b.entry ? a.entry > b.entry : a.item > b.item;
}

// After a power cut, each file may have lost a different tail. A share without lines may have lost them to the limits,
// or have them in the main series, where version 0.2.0 writes them.
bool audit_files_has(const struct audit_files *f, const struct audit_share *share, struct audit_place place)
{
	return !is_later(place, share->last.entry != 0 || share->id == 0 ? share->last : f->last);
}

static void open_share(struct audit_files *f, const char *name, struct audit_share *share)
{
	static const char *const names[AUDIT_SERIES] = { "record", "access" };
	char head[AUDIT_HEAD_BYTES];
	for (int kind = 0; kind < AUDIT_SERIES; kind++) {
		struct audit_series *s = &share->series[kind];
		text_format(s->dir, sizeof s->dir, "%s%s%s", f->dir, share->id != 0 ? "/" AUDIT_SHARE_PREFIX : "", name);
		s->name = names[kind];
		s->file_bytes = f->max_bytes[kind] / (share->id != 0 ? SHARE_FILES : MAIN_FILES);
		s->max_age_s = f->max_age_s;
		audit_series_open(s);
	}
	if (!audit_series_find_last(&share->series[AUDIT_RECORD], AUDIT_ENTRY_START, head, sizeof head))
		return;
	share->last = audit_place_of(head);
	if (is_later(share->last, f->last))
		f->last = share->last;
}

static int compare_id(const void *key, const void *item)
{
	const uint32_t a = *(const uint32_t *)key;
	const uint32_t b = (*(struct audit_share *const *)item)->id;
	return (a > b) - (a < b);
}

// Two names with the same hash get the same share.
struct audit_share *audit_files_share(struct audit_files *f, const char *name)
{
	static const uint8_t key[SIPHASH_KEY_BYTES];
	const uint32_t id = name[0] == '\0' ? 0 : 1 + (uint32_t)(siphash24(key, name, strlen(name)) % INT32_MAX);
	bool is_there;
	const uint32_t i = sorted_find(&id, f->shares, f->n, sizeof *f->shares, compare_id, &is_there);
	if (is_there)
		return f->shares[i];
	struct audit_share **shares = memory_grow(f->shares, f->n, &f->capacity, sizeof *shares);
	if (shares == nullptr)
		return nullptr;
	f->shares = shares;
	struct audit_share *share = memory_array(1, sizeof *share);
	if (share == nullptr)
		return nullptr;
	memmove(shares + i + 1, shares + i, (f->n++ - i) * sizeof *shares);
	shares[i] = share;
	share->id = id;
	open_share(f, name, share);
	return share;
}

int audit_files_open(struct audit_files *f, uint64_t now_s)
{
	if (f->is_open)
		return 0;
	if (audit_files_share(f, "") == nullptr)
		return ERR_NO_MEMORY;
	SCOPED_PTR(closedir) DIR *dir = opendir(f->dir);
	const size_t n_prefix = strlen(AUDIT_SHARE_PREFIX);
	for (const struct dirent *e; dir != nullptr && (e = readdir(dir)) != nullptr;)
		if (strncmp(e->d_name, AUDIT_SHARE_PREFIX, n_prefix) == 0 &&
		    audit_files_share(f, e->d_name + n_prefix) == nullptr)
			return ERR_NO_MEMORY;
	f->is_open = true;
	audit_files_prune(f, now_s);
	return 0;
}

// ---- room ----

static struct audit_series *next_to_shrink(const struct audit_files *f, enum audit_series_kind kind)
{
	struct audit_series *largest = &f->shares[0]->series[kind];
	if (f->n_bytes[kind] - largest->n_bytes <= f->max_bytes[kind] / 3)
		return largest;
	for (uint32_t i = 1; i < f->n; i++)
		if (i == 1 || f->shares[i]->series[kind].n_bytes > largest->n_bytes)
			largest = &f->shares[i]->series[kind];
	return largest;
}

void audit_files_on_append(struct audit_files *f, enum audit_series_kind kind, size_t n_bytes)
{
	f->n_bytes[kind] += n_bytes;
	while (f->n_bytes[kind] > f->max_bytes[kind]) {
		struct audit_series *s = next_to_shrink(f, kind);
		if (s == &f->shares[0]->series[kind] && s->first == s->last)
			return; // an operator's last line stays, however long it is
		f->n_bytes[kind] -= s->n_bytes;
		audit_series_drop_first(s);
		f->n_bytes[kind] += s->n_bytes;
	}
}

void audit_files_prune(struct audit_files *f, uint64_t now_s)
{
	for (enum audit_series_kind kind = 0; kind < AUDIT_SERIES; kind++) {
		f->n_bytes[kind] = 0;
		for (uint32_t i = 0; i < f->n; i++) {
			audit_series_prune(&f->shares[i]->series[kind], now_s);
			f->n_bytes[kind] += f->shares[i]->series[kind].n_bytes;
		}
		audit_files_on_append(f, kind, 0);
	}
}

uint64_t audit_files_kept_since_s(const struct audit_files *f)
{
	const uint64_t n_spare = 2 * f->max_bytes[AUDIT_RECORD] / MAIN_FILES; // a deleted file leaves less room than this
	if (!f->is_open || f->n_bytes[AUDIT_RECORD] + n_spare < f->max_bytes[AUDIT_RECORD])
		return 0;
	return audit_series_first_time_s(next_to_shrink(f, AUDIT_RECORD));
}

// ---- reading ----

void audit_files_read(const struct audit_files *f, struct audit_page *page)
{
	size_t n_scanned = 0;
	page->lines = memory_array(AUDIT_PAGE_BYTES + 1, 1);
	page->more = false;
	for (uint32_t i = 0; page->lines != nullptr && !page->more && i < f->n * AUDIT_SERIES; i++) {
		const struct audit_share *share = f->shares[i / AUDIT_SERIES];
		const uint32_t number = share->id * AUDIT_SERIES + i % AUDIT_SERIES;
		if (number < page->series)
			continue;
		if (number > page->series)
			page->file = page->offset = 0;
		page->series = number;
		if (audit_series_read(&share->series[i % AUDIT_SERIES], page, &n_scanned) != 0)
			return;
	}
}
