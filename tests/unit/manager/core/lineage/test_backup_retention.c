// Which of its own backups a manager keeps, over long histories.
#include "manager/core/lineage/backup_retention.h"

#include <string.h>

#include "common/base/hash.h"
#include "tests/support/suite.h"

enum { MOST = BACKUP_SITES * (BACKUP_LATEST + BACKUP_HOURS + BACKUP_DAYS + 2 * BACKUP_OF_KIND + 1) + BACKUP_EMPTY };

static struct kept_backup kept[MOST + 1];
static uint32_t n_kept;
static uint64_t now_s;
static uint64_t max_bytes;

static void begin(uint64_t most_bytes)
{
	n_kept = 0;
	now_s = 1700000000;
	max_bytes = most_bytes;
}

static bool take(uint64_t after_s, uint32_t site, uint32_t n_vips, enum backup_kind kind)
{
	struct kept_backup all[MOST + 1] = { { now_s += after_s, 100 + n_vips, site, n_vips, .kind = kind } };
	const uint32_t n = n_kept + 1;
	memcpy(all + 1, kept, n_kept * sizeof *kept);
	if (!backup_retention_choose(all, n, max_bytes))
		return false;
	uint64_t n_bytes = 0;
	n_kept = 0;
	for (uint32_t i = 0; i < n; i++) {
		if (all[i].is_kept)
			kept[n_kept++] = all[i];
		n_bytes += all[i].is_kept ? all[i].n_bytes : 0;
	}
	ck_assert(all[0].is_kept && n_kept <= MOST && n_bytes <= max_bytes);
	return true;
}

static uint32_t count(uint32_t site, enum backup_kind kind)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < n_kept; i++)
		n += kept[i].site == site && kept[i].kind == kind;
	return n;
}

START_TEST(a_busy_site_keeps_two_weeks_and_its_backups_from_before_changes_of_release)
{
	begin(UINT64_MAX);
	ck_assert(take(0, 1, 5, BACKUP_BEFORE_UPGRADE) && take(60, 1, 5, BACKUP_BEFORE_SCHEMA));
	for (uint32_t i = 0; i < 30 * 24 * 60; i++)
		ck_assert(take(60, 1, 5, BACKUP_PERIODIC));
	ck_assert(count(1, BACKUP_BEFORE_UPGRADE) == 1 && count(1, BACKUP_BEFORE_SCHEMA) == 1);
	ck_assert_uint_ge(now_s - kept[n_kept - 3].time_s, (BACKUP_DAYS - 2) * 86400);
	ck_assert_uint_le(now_s - kept[n_kept - 3].time_s, BACKUP_DAYS * 86400);
}
END_TEST

START_TEST(a_new_or_shrunken_site_displaces_no_good_backup)
{
	begin(UINT64_MAX);
	for (uint32_t i = 0; i < 100; i++)
		ck_assert(take(3600, 1, 50, BACKUP_PERIODIC));
	const uint32_t n_good = n_kept;
	for (uint32_t i = 0; i < 1000; i++)
		ck_assert(take(3600, 1 + i, 0, BACKUP_EMPTY_SITE) && take(60, 7777, 1, BACKUP_PERIODIC));
	ck_assert_uint_eq(count(1, BACKUP_PERIODIC), n_good);
	for (uint32_t i = 0; i < 1000; i++)
		ck_assert(take(3600, 1, 1, BACKUP_PERIODIC));
	ck_assert_uint_eq(kept[n_kept - 1].n_vips, 50);
}
END_TEST

START_TEST(any_history_stays_within_the_bounds_and_keeps_the_last_good_backup)
{
	for (uint64_t seed = 0; seed < 200; seed++) {
		begin(500 + seed * 40);
		for (uint64_t i = 0; i < 500; i++) {
			const uint64_t r = hash_mix64(seed * 1000 + i + 1);
			const enum backup_kind kind = r % 8 < BACKUP_KINDS ? (enum backup_kind)(r % 8) : BACKUP_PERIODIC;
			uint32_t n_good = 0;
			uint64_t last_good_s = 0;
			for (uint32_t k = 0; k < n_kept; k++)
				if (kept[k].kind != BACKUP_EMPTY_SITE && n_good++ == 0)
					last_good_s = kept[k].time_s;
			(void)take(1 + (r >> 8) % 20000, (uint32_t)(i / 90), kind == BACKUP_EMPTY_SITE ? 0 : (r >> 32) % 90, kind);
			bool has_last_good = last_good_s == 0;
			for (uint32_t k = 0; k < n_kept; k++) {
				has_last_good |= kept[k].time_s == last_good_s;
				n_good -= kept[k].kind != BACKUP_EMPTY_SITE;
			}
			ck_assert_msg(has_last_good && (kind != BACKUP_EMPTY_SITE || n_good == 0), "seed %lu, step %lu", seed, i);
		}
	}
}
END_TEST

SUITE_MAIN("backup retention", a_busy_site_keeps_two_weeks_and_its_backups_from_before_changes_of_release,
           a_new_or_shrunken_site_displaces_no_good_backup,
           any_history_stays_within_the_bounds_and_keeps_the_last_good_backup)
