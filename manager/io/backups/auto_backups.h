// Makes every manager, leader or not, back up its own copy of the state:
//
//   after a start      once it has applied the log that it found. After an upgrade, that is the old release's state
//   after a change     but at most once a minute, and with at most a hundredth of its time
//   once an hour       in any case
//   before a raise     of the schema. Raft's snapshot waits for this one, so a manager that is killed replays the raise
//
// The loop only freezes a view, and another thread writes it (backup_writer.h). A manager that knows no leader takes
// no further ones, since its copy may be outdated.
#pragma once

#include "manager/io/service.h"

// Returns the directory of this manager's backups.
const char *auto_backups_dir(const struct server *s);

extern const struct service auto_backups_hooks;
