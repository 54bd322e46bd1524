#include "manager/audit/audit_files.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "common/io/os/utc.h"

#define PORTS_MAX_AGE_S (366 * 86400ull) // the most that snat.log_s allows, which holds until the setting is known
#define USAGE_KEPT_S (400 * 86400ull) // a month can be compared with that of the year before
#define WHO_START "\",\"who\":\""

static const struct {
	const char *name;
	uint32_t n_quarters; // its room, in quarters of max_mb or archive_mb
	bool is_archive;
} kinds[AUDIT_SERIES] = {
	[AUDIT_RECORD] = { "record", 3, false },   [AUDIT_ACCESS] = { "access", 1, false },
	[AUDIT_EVENT_LOG] = { "events", 1, true }, [AUDIT_PORT_LOG] = { "ports", 3, true },
	[AUDIT_USAGE_LOG] = { "usage", 16, true },
};

void audit_files_init(struct audit_files *f, const struct audit_config *config, const char *data_dir)
{
	const uint64_t quarter = (uint64_t)(config->max_mb != 0 ? config->max_mb : AUDIT_DEFAULT_MB) << 18;
	const uint64_t archive_quarter = (uint64_t)(config->archive_mb != 0 ? config->archive_mb : AUDIT_DEFAULT_MB) << 18;
	const uint64_t max_age_s = (config->max_days != 0 ? config->max_days : AUDIT_DEFAULT_DAYS) * 86400ull;
	*f = (struct audit_files){ .export.config = *config };
	text_format(f->dir, sizeof f->dir, "%s/audit", data_dir);
	for (int kind = 0; kind < AUDIT_SERIES; kind++)
		f->sets[kind] = (struct series_set){ .dir = f->dir,
			                                 .name = kinds[kind].name,
			                                 .max_bytes = kinds[kind].n_quarters *
			                                              (kinds[kind].is_archive ? archive_quarter : quarter),
			                                 .max_age_s = kind == AUDIT_PORT_LOG ? PORTS_MAX_AGE_S : max_age_s };
	if (max_age_s < USAGE_KEPT_S)
		f->sets[AUDIT_USAGE_LOG].max_age_s = USAGE_KEPT_S;
}

void audit_files_fini(struct audit_files *f)
{
	for (int kind = 0; kind < AUDIT_SERIES; kind++)
		series_set_fini(&f->sets[kind]);
	audit_chains_fini(&f->chains);
}

static bool is_later(struct audit_place a, struct audit_place b)
{
	return a.entry != b.entry ? a.entry > b.entry : a.item > b.item;
}

// After a power cut, each file may have lost a different tail. A share without lines may have lost them to the limits,
// or have them in the main series, where version 0.2.0 writes them.
bool audit_files_has(const struct audit_files *f, enum audit_series_kind kind, const struct series_share *share,
                     struct audit_place place)
{
	const struct audit_place last = { share->mark[0], share->mark[1] };
	return !is_later(place, last.entry != 0 || share->id == 0 ? last : f->last[kind]);
}

// Marks each share with the place of its last line that comes from the Raft log.
static void mark_shares(struct audit_files *f, enum audit_series_kind kind)
{
	char head[AUDIT_HEAD_BYTES];
	for (uint32_t i = 0; i < f->sets[kind].n; i++) {
		struct series_share *share = f->sets[kind].shares[i];
		if (!series_find_last(&share->series, AUDIT_ENTRY_START, head, sizeof head))
			continue;
		const struct audit_place last = audit_place_of(head);
		share->mark[0] = last.entry;
		share->mark[1] = last.item;
		if (is_later(last, f->last[kind]))
			f->last[kind] = last;
	}
}

int audit_files_open(struct audit_files *f, uint64_t now_s)
{
	if (f->is_open)
		return 0;
	for (int kind = 0; kind < AUDIT_SERIES; kind++)
		TRY(series_set_open(&f->sets[kind], now_s));
	mark_shares(f, AUDIT_RECORD);
	f->is_open = true;
	return 0;
}

void audit_files_prune(struct audit_files *f, uint64_t now_s)
{
	for (int kind = 0; kind < AUDIT_SERIES; kind++)
		if (!kinds[kind].is_archive)
			series_set_prune(&f->sets[kind], now_s);
}

json_t *audit_make_text(const char *text)
{
	char plain[ERROR_TEXT_BYTES];
	json_t *string = json_string(text);
	if (string != nullptr)
		return string;
	text_format(plain, sizeof plain, "%s", text);
	unicode_repair(plain);
	return json_string(plain);
}

// ---- reading ----

struct filter {
	const struct audit_page *page;
	char since[UTC_TEXT_BYTES];
};

// Times in this form sort as text.
static bool is_wanted(const char *line, size_t n, const void *user)
{
	const struct filter *f = user;
	const size_t n_time = strlen(f->since);
	const size_t n_who = strlen(f->page->who);
	const size_t who_at = strlen(AUDIT_TIME_START) + n_time + strlen(WHO_START);
	if (n <= who_at + n_who || strncmp(line + strlen(AUDIT_TIME_START), f->since, n_time) < 0)
		return false;
	char key[AUDIT_KEY_BYTES];
	const bool has_range = f->page->first[0] != '\0' || f->page->last[0] != '\0';
	if (has_range && !audit_key_is_wanted(audit_key_of(line, key), f->page))
		return false;
	const char *who = line + who_at;
	return n_who == 0 || (strncmp(who, f->page->who, n_who) == 0 && (who[n_who] == '"' || who[n_who] == '/'));
}

// The highest bit of page->series is the kind, and the others are the share.
void audit_files_read(const struct audit_files *f, struct audit_page *page)
{
	struct filter filter = { .page = page };
	utc_format(page->since_ms, filter.since);
	page->lines = memory_array(SERIES_PAGE_BYTES + 1, 1);
	if (page->lines == nullptr)
		return;
	struct series_reader r = { .is_wanted = is_wanted,
		                       .user = &filter,
		                       .expand = audit_chains_expand,
		                       .file = page->file,
		                       .offset = page->offset,
		                       .lines = page->lines };
	uint32_t kind = page->series >> 31;
	uint32_t share_id = page->series & INT32_MAX;
	page->more = series_set_read(&f->sets[kind], &share_id, &r);
	if (!page->more && kind == AUDIT_RECORD) {
		kind = AUDIT_ACCESS;
		r.file = r.offset = share_id = 0;
		page->more = series_set_read(&f->sets[kind], &share_id, &r);
	}
	page->series = kind << 31 | share_id;
	page->file = r.file;
	page->offset = r.offset;
}
