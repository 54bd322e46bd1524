// The cluster's state as a machine that Raft replicates: decodes commands and snapshots, applies them, tells the server.
#pragma once

#include "manager/core/state/cluster_state_adopt.h"
#include "manager/core/state/state_view.h"
#include "manager/raft/replica.h"

// What the replica hands back of a command, in the place of a version: the state's version after it, and whether anything changed.
static inline uint64_t machine_result(uint64_t version, bool is_changed)
{
	return version << 1 | is_changed;
}

static inline uint64_t machine_result_version(uint64_t result)
{
	return result >> 1;
}

static inline bool machine_result_is_changed(uint64_t result)
{
	return (result & 1) != 0;
}

// The event of an entry that was passed over; its object is "entry INDEX".

// A command of a person or a node that was carried out.
struct authored_command {
	const struct state_command *command;
	uint64_t entry; // its index in the log
	uint32_t schema_before;
	struct apply_result *result; // `before` and `after` may be moved out
};

// A snapshot on its way into the machine.
struct machine_load {
	bool is_shed; // the machine's state holds only who may connect
	bool is_done;
	struct cluster_state state; // the old one until it is freed, then the new one
	struct state_part restore;
	struct log_stamps stamps;
	struct clock_record clock;
};

// A backup that has been decoded before its last part is applied.
struct machine_backup {
	uint32_t schema; // of the cluster then; 0: there is none
	struct error err; // why it cannot be read
	struct adoption adoption;
	struct time_spans uncertain_times;
};

struct machine {
	uint32_t schema_known; // a command or snapshot of a later schema ends the program
	struct cluster_state state;
	struct state_part restore; // what has come of a state that is being restored; `part` is how many parts
	struct state_view frozen; // for Raft's snapshot, while is_frozen
	bool is_frozen;
	struct log_stamps stamps;
	struct clock_record clock;
	bool is_backing_up; // or making a digest; the server sets it
	uint32_t n_saving; // views that wait to become the manager's own backups
	uint32_t n_views; // that the server holds of the state or its parts
	struct machine_load load;
	struct machine_backup backup;
	uint64_t raise_index; // of the last entry that raised the schema of a site or of its backup; 0: none
	uint64_t n_snapshots; // begun
	uint64_t n_snapshots_received;
	// An empty part says that a backup is whole. on_backup_whole may then run machine_decode_backup on another thread, and await_backup
	// blocks until that has returned. Both may be NULL.
	void (*on_backup_whole)(void *user);
	void (*await_backup)(void *user);
	// A command was carried out: objects or leases changed, or operations have outcomes.
	void (*on_applied)(const struct change_list *changes, const struct apply_result *result, void *user);
	void (*on_authored)(const struct authored_command *done, void *user);
	void (*on_usage)(const struct state_command *command, uint64_t entry, void *user); // it has rows. May be NULL
	void (*on_adopted)(const struct lineage *former, void *user); // a backup has become the state. May be NULL
	void (*on_raising)(void *user); // the next command asks for a higher schema. May be NULL
	void (*on_restored)(void *user); // everything may have changed
	void *user;
};

NODISCARD int machine_init(struct machine *m, uint32_t schema_known);
void machine_fini(struct machine *m);

// Encodes a view as a snapshot, once, on any thread. ERR_NO_MEMORY.
NODISCARD int machine_encode_view(struct state_view *view, uint8_t **ret_bytes, size_t *ret_n);

// Reads only m->restore, and writes only m->backup.
void machine_decode_backup(struct machine *m);

// The callbacks for a replica; on_leadership is left to the caller. `snapshot` and `restore` also work without the steps before them.
struct replica_machine machine_callbacks(struct machine *m);
