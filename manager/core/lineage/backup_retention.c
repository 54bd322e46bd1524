#include "manager/core/lineage/backup_retention.h"

struct periods {
	uint32_t n;
	uint64_t last;
};

struct site_counts {
	uint32_t site;
	uint32_t n_all;
	uint32_t n_of_kind[BACKUP_KINDS];
	struct periods hours;
	struct periods days;
	struct kept_backup *largest;
	const struct kept_backup *newest[BACKUP_KINDS]; // of those that exist
};

// Returns true if `period` differs from the last one, and is among the first `most` that do.
static bool begins_period(struct periods *p, uint64_t period, uint32_t most)
{
	if (p->n > 0 && p->last == period)
		return false;
	p->last = period;
	return p->n++ < most;
}

// Returns NULL for a site beyond the first BACKUP_SITES.
static struct site_counts *find_site(struct site_counts sites[BACKUP_SITES], uint32_t site)
{
	for (struct site_counts *s = sites; s < sites + BACKUP_SITES; s++) {
		if (s->n_all == 0)
			s->site = site;
		if (s->site == site)
			return s;
	}
	return nullptr;
}

static void count_backup(struct site_counts *s, struct kept_backup *b)
{
	b->is_kept = s->n_all++ < BACKUP_LATEST;
	b->is_kept |= begins_period(&s->hours, b->time_s / 3600, BACKUP_HOURS);
	b->is_kept |= begins_period(&s->days, b->time_s / 86400, BACKUP_DAYS);
	b->is_kept |= b->kind != BACKUP_PERIODIC && s->n_of_kind[b->kind]++ < BACKUP_OF_KIND;
	if (s->largest == nullptr || b->n_vips > s->largest->n_vips)
		s->largest = b;
}

bool backup_retention_choose(struct kept_backup *backups, uint32_t n, uint64_t max_bytes)
{
	struct site_counts sites[BACKUP_SITES] = {};
	uint32_t n_empty = 0;
	for (struct kept_backup *b = backups; b < backups + n; b++) {
		struct site_counts *s = b->kind != BACKUP_EMPTY_SITE ? find_site(sites, b->site) : nullptr;
		if (s == nullptr) {
			b->is_kept = b->kind == BACKUP_EMPTY_SITE && n_empty++ < BACKUP_EMPTY;
			continue;
		}
		count_backup(s, b);
		if (b != backups && s->newest[b->kind] == nullptr)
			s->newest[b->kind] = b;
	}
	for (const struct site_counts *s = sites; s < sites + BACKUP_SITES && s->n_all > 0; s++)
		s->largest->is_kept = true;
	uint64_t n_bytes = 0;
	for (uint32_t i = 0; i < n; i++)
		n_bytes += backups[i].is_kept ? backups[i].n_bytes : 0;
	for (struct kept_backup *b = backups + n - 1; b > backups && n_bytes > max_bytes; b--) {
		if (!b->is_kept)
			continue;
		if (b->kind != BACKUP_EMPTY_SITE)
			b->is_kept = backups->kind == BACKUP_EMPTY_SITE || find_site(sites, b->site)->newest[b->kind] == b;
		else
			b->is_kept = false;
		n_bytes -= b->is_kept ? 0 : b->n_bytes;
	}
	return n_bytes <= max_bytes;
}
