// The directory in which a manager keeps its own backups. The name of a file says what it holds:
//
//   20270110T120000Z_5b1f0c2a_0.8.0_3-vips_before-upgrade.ananta      time, site, release, VIPs and kind
//
// Files with other names belong to somebody else, and are neither listed nor deleted.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "common/model/kept_backup.h"

constexpr size_t BACKUP_NAME_BYTES = 112;

struct backup_list {
	uint32_t n;
	uint32_t capacity;
	struct kept_backup *items;
};

void backup_list_fini(struct backup_list *list);
// Returns ERR_NO_MEMORY if out of memory.
NODISCARD int backup_list_append(struct backup_list *list, const struct kept_backup *b);

const char *backup_kind_name(enum backup_kind kind);

// Writes the name of the backup's file. Returns buf.
const char *backup_name_format(const struct kept_backup *b, char buf[BACKUP_NAME_BYTES]);
#define BACKUP_NAME_TEXT(b) backup_name_format(b, (char[BACKUP_NAME_BYTES]){})
// Returns false unless backup_name_format can have written the name.
bool backup_name_parse(const char *name, struct kept_backup *ret_backup);

// Appends the directory's backups, with the newest first. Those that are dated after `now_s` come last.
// Returns ERR_NOT_FOUND if there is no such directory, ERR_IO or ERR_NO_MEMORY.
NODISCARD int backup_dir_list(const char *dir, uint64_t now_s, struct backup_list *list, struct error *err);
