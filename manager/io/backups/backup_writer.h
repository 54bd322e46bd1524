// Writes one of a manager's own backups into its directory, and deletes those that it no longer keeps.
//
// A file gets its name only when it is whole, and a backup leaves the disk of the Raft log the room that the log needs.
// Threads: any one. It blocks.
#pragma once

#include "common/model/kept_backup.h"
#include "manager/config/config.h"
#include "manager/core/state/state_view.h"

constexpr uint64_t BACKUP_LOG_RESERVE_BYTES = 110 << 20; // and room for two of Raft's snapshots

struct backup_job {
	struct state_view view;
	struct kept_backup backup; // without its size and release
	bool follows_restart; // so it is the one before an upgrade, if another release has written the last backup
	// The results. The first three are also valid after a failure:
	char dir[BACKUPS_DIR_BYTES];
	uint64_t newest_s; // the time of this site's newest backup; 0: it has none
	uint64_t n_bytes; // of all backups
	struct error err;
};

void backup_writer_run(struct backup_job *job, const struct manager_config *config);
