// The directory where a replica keeps its log: made, locked, and kept from being mistaken for another replica's.
#pragma once

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

#include "common/base/error.h"

// Makes the directory with its parents, takes its lock and notes whose it is. The lock goes with the descriptor, so also
// with the process. ERR_IO; ERR_CONFLICT: another process runs on it, or it belongs to another replica.
NODISCARD int data_dir_open(const char *path, uint64_t replica_id, int *ret_lock_fd, struct error *err);

void data_dir_close(int lock_fd);

// Is there no log in it, or no such directory?
bool data_dir_is_empty(const char *path);

// The highest term that the log's replica has ever been in; 0: none.
uint64_t data_dir_term(const char *path);

// A note on the disk that survives restarts: a file of this name in the directory, which is made when it is not there.
NODISCARD int data_dir_note(const char *path, const char *name, struct error *err);
bool data_dir_has_note(const char *path, const char *name);
NODISCARD int data_dir_forget(const char *path, const char *name,
                              struct error *err); // when it returns the disk has forgotten it

// Replaces a file with these parts, whole or not at all. ERR_IO.
NODISCARD int data_dir_write(const char *path, const char *name, const struct iovec *parts, int n_parts,
                             struct error *err);

// UINT64_MAX: not known.
uint64_t data_dir_free_bytes(const char *path);

// Removes what there is of a log; notes stay.
NODISCARD int data_dir_clear(const char *path, struct error *err);
