// Snapshots of a directory tree: for a server's rollback, and to undo the writes of a forked child.
#pragma once

struct disk_snapshot;

struct disk_snapshot *disk_save(const char *root);

// Each file gets its inode back, so descriptors from before the snapshot stay valid.
void disk_restore(const struct disk_snapshot *s);

void disk_discard(struct disk_snapshot *s);

// Like `mkdir -p` and `rm -r`.
void disk_make_directory(const char *path);
void disk_remove(const char *path);
