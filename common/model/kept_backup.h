// A backup that a manager has taken by itself, as the name of its file describes it.
#pragma once

#include <stdint.h>

enum backup_kind : uint8_t {
	BACKUP_PERIODIC,
	BACKUP_BEFORE_UPGRADE,
	BACKUP_BEFORE_SCHEMA,
	BACKUP_EMPTY_SITE,
	BACKUP_KINDS
};

struct kept_backup {
	uint64_t time_s; // since 1970
	uint64_t n_bytes;
	uint32_t site; // the low bits of the cluster's ID
	uint32_t n_vips;
	char release[32]; // of the manager that wrote it
	enum backup_kind kind;
	bool is_kept; // the result of backup_retention_choose
};
