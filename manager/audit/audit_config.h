// The block "audit" of a manager's configuration.
#pragma once

#include <stdint.h>

#define AUDIT_PATH_BYTES 512
#define AUDIT_DEFAULT_MB 256
#define AUDIT_DEFAULT_FILE_MB 128
#define AUDIT_DEFAULT_DAYS 90

struct audit_config {
	uint32_t max_mb; // of the audit record's files in data_dir; 0: the default
	uint32_t max_days; // likewise
	uint32_t archive_mb; // of the files of events and ports; 0: AUDIT_DEFAULT_MB
	uint32_t file_mb; // of `file` and its predecessor together; 0: the default
	char file[AUDIT_PATH_BYTES]; // every line is appended there, too; "": nowhere
	bool uses_syslog; // likewise
};
