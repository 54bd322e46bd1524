// Decides which of its own backups a manager keeps.
//
// The rules count backups and never look at their age, so neither a long outage nor a wrong clock deletes any. Each
// site has its own counts, and backups of empty sites have theirs. So a new or emptied site displaces no good backup.
// Pure.
#pragma once

#include "common/model/kept_backup.h"

constexpr uint32_t BACKUP_SITES = 3; // the present one, and those before it
// Of each site:
constexpr uint32_t BACKUP_LATEST = 6;
constexpr uint32_t BACKUP_HOURS = 12; // the last backup of so many different hours,
constexpr uint32_t BACKUP_DAYS = 14; // and days
constexpr uint32_t BACKUP_OF_KIND = 3; // before an upgrade, and as many before a raise of the schema
constexpr uint32_t BACKUP_EMPTY = 2; // of all sites together

// Sets is_kept in `n` backups. The first one is about to be written, and the others follow with the newest first.
// A site also keeps its backup with the most VIPs. Beyond `max_bytes`, the oldest go, except for each site's newest of
// each kind. Returns false if the new backup does not fit even then.
bool backup_retention_choose(struct kept_backup *backups, uint32_t n, uint64_t max_bytes);
