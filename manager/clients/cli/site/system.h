// Programs and directories of the machine.
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "common/base/error.h"

#define WORDS(...) ((const char *const[]){ __VA_ARGS__, NULL })

// ERR_IO with the program's own complaint, unless it exits with 0.
NODISCARD int system_run(const char *const *argv, struct error *err);

// The program's output, for memory_free. NULL: it is missing, or has failed.
char *system_ask(const char *const *argv);
bool system_says(const char *const *argv, const char *text);

// Creates the parents, too, for everybody to read. A directory that exists keeps its mode.
NODISCARD int system_make_dir(const char *path, mode_t mode, struct error *err);

// Is it a file, or a directory with any content?
bool system_is_used(const char *path);

// Removes a file or a tree, and follows no link. A mount point is only emptied, and a missing path is fine.
NODISCARD int system_remove(const char *path, struct error *err);
NODISCARD int system_remove_all(const char *const *paths, struct error *err); // NULL ends the list

// Keeps other commands from changing this machine, until the process ends.
NODISCARD int system_lock(struct error *err);
