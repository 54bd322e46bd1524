// Programs and directories of the machine.
#pragma once

#include <sys/types.h>

#include "common/base/error.h"

#define WORDS(...) ((const char *const[]){ __VA_ARGS__, nullptr })
#define DROP_IN_HEAD "# Written by `anantactl init` or `join`, and removed by `anantactl reset`.\n"

// Runs a program. Unless it exits with 0, this returns ERR_IO with the program's own error message.
NODISCARD int system_run(const char *const *argv, struct error *err);

// Runs a program and returns its output, which the caller frees with memory_free. Returns NULL if the program is
// missing or fails.
char *system_ask(const char *const *argv);
// Runs a program, and returns true if it succeeds and its output contains `text`.
bool system_says(const char *const *argv, const char *text);

// Creates a directory, and any missing parents for everybody to read. A directory that exists keeps its mode.
NODISCARD int system_make_dir(const char *path, mode_t mode, struct error *err);

// Returns true if the path is a file, or a directory that contains anything but lost+found.
bool system_is_used(const char *path);

// Removes a file or a tree, and follows no link. A mount point is only emptied, and a missing path is fine.
NODISCARD int system_remove(const char *path, struct error *err);
// Removes each path as system_remove does. NULL ends the list.
NODISCARD int system_remove_all(const char *const *paths, struct error *err);

// These handle a file in a service's directory of drop-ins. `unit` has no suffix.
bool system_has_drop_in(const char *unit, const char *file);
NODISCARD int system_write_drop_in(const char *unit, const char *file, const char *text, struct error *err);
NODISCARD int system_remove_drop_in(const char *unit, const char *file, struct error *err);

// Keeps other commands from changing this machine, until the process ends.
NODISCARD int system_lock(struct error *err);
