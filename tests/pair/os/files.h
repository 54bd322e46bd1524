// The programs' files are real ones on a private tmpfs. A server's root directory is /NAME.
#pragma once

#include "tests/pair/os/descriptors.h"

// Makes the tmpfs the root of this process, and leaves the machine's network. It needs root.
void files_isolate(void);

int files_close(int fd);
void files_close_all(const struct process *p);

// A forked child shares the offsets of open files with its parent.
struct file_offsets {
	off_t of[FIRST_DESCRIPTOR];
};

void files_save_offsets(struct file_offsets *offsets);
void files_restore_offsets(const struct file_offsets *offsets);
