// The last configuration and the leases that managers sent, kept in a program's state_dir: restarted it works at once, whoever
// can be reached. The format is that of the managers' snapshots (common/wire/changes.h); of SNAT it has the leases that are held,
// their version, and in clock_ms when a leader was there last. A header with a checksum comes first
// (common/wire/state_header.h).
// Threads: any, one at a time.
#pragma once

#include "common/model/objects/command.h"
#include "common/model/objects/store.h"
#include "common/io/os/state_dir.h"

#define STORE_FILE_NAME "config"
#define STORE_COPY_NAME "boot-state"

// Replaces the file as a whole; by nothing that store_file_load could not read (ERR_MALFORMED). ERR_IO, ERR_NO_MEMORY. Writing is the part that takes time: a snapshot is taken on the main thread
// (what it holds is the caller's to finish) and may be written by another one.
NODISCARD int store_file_write(const struct state_dir *dir, const struct state_snapshot *all, struct error *err);

// The same with the objects of a store, or of its view, in place of rest->objects. It waits for the disk.
NODISCARD int store_file_write_store(const struct state_dir *dir, const struct store *objects,
                                     const struct state_snapshot *rest, struct error *err);

bool store_file_exists(const struct state_dir *dir);

// Puts only the cluster and its settings into the empty store, without decoding the rest.
void store_file_load_cluster(const struct state_dir *dir, struct store *store);

// Puts only the cluster and its muxes into the empty store. What cannot be read is left out.
void store_file_load_muxes(const struct state_dir *dir, struct store *store);

// Fills the empty store; ret_leases is for snat_image_fini. ERR_NOT_FOUND when there is no file; ERR_MALFORMED, ERR_VERSION:
// the store stays empty, and the file is kept as config.damaged.
NODISCARD int store_file_load(const struct state_dir *dir, struct store *store, struct snat_image *ret_leases,
                              struct error *err);

// Another file of the same format. ERR_NOT_FOUND: there is none to read.
NODISCARD int store_file_write_as(const struct state_dir *dir, const char *name, const struct state_snapshot *all,
                                  struct error *err);
NODISCARD int store_file_read_as(const struct state_dir *dir, const char *name, struct state_snapshot *ret_saved,
                                 struct error *err);

// All 0 if the file does not say.
struct store_file_origin {
	bool is_of_earlier_boot;
	int64_t clock_step_ms; // otherwise, how far the wall clock has been set forward since the file was written
};

struct store_file_origin store_file_read_origin(const struct state_dir *dir, const char *name);

// ---- a copy on disk, for a program whose state_dir ends with a reboot ----

struct store_copy {
	const char *dir; // borrowed
	uint64_t owner; // a copy with another owner counts as damaged
};

// Waits for the disk. A failure deletes the earlier copy, which may allow traffic that is forbidden by now.
NODISCARD int store_file_write_copy(const struct store_copy *copy, const struct state_snapshot *all, struct error *err);

// As store_file_load.
NODISCARD int store_file_load_copy(const struct store_copy *copy, struct store *store, struct snat_image *ret_leases,
                                   struct error *err);

bool store_file_has_copy(const char *dir);
void store_file_remove_copy(const char *dir);
