// A recorded Raft log: a file of steps, each with the outcome that it had in the release that recorded it. The recorder
// and the test both run a step through step_run, which calls the managers' own state machine.
#pragma once

#include <stdio.h>

#include "manager/io/machine.h"

// The numbers are stored.
enum step_kind : uint8_t {
	STEP_ENTRY, // applies an entry that its leader has read back
	STEP_UNMARKED_ENTRY, // applies an entry without that mark, as 0.1.0 wrote them
	STEP_RESTART, // takes a snapshot, and replaces the machine by a new one that restores it
	STEP_INSTALL, // does the same with the recorded snapshot
};

// The state has one digest for each part, so that a failure can name the part. The numbers are stored.
enum state_section { SECTION_OBJECTS, SECTION_LEASES, SECTION_EVENTS, SECTION_VERSIONS, SECTION_OTHER, N_SECTIONS };

struct step_outcome {
	int code;
	uint64_t result; // machine_result of an entry that was accepted
	uint32_t digests[N_SECTIONS];
};

struct step {
	enum step_kind kind;
	bool has_digests; // false for most steps of a very large state
	uint32_t n_bytes;
	uint8_t *bytes; // of the entry or the snapshot; for memory_free
	struct step_outcome outcome;
};

// Runs the step with this index in the log. `err` gets the text of a refusal.
struct step_outcome step_run(const struct step *step, uint64_t index, struct machine *m, struct error *err);

void step_write(const struct step *step, FILE *log);

// Returns false at the end of the log. Aborts if the log is truncated.
bool step_read(FILE *log, struct step *ret_step);

// Returns the machine's snapshot, for memory_free.
uint8_t *take_snapshot(struct machine *m, size_t *ret_n);
