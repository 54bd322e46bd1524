// Every condition that Ananta reports has one row: events, faults (findings and troubles), notes, and the causes of
// `anantactl check`. Functions take a row's enum. Messages, stored events and JSON carry its word, so a released word
// never changes, and a new row needs a word that no other row has. Pure.
#pragma once

#include "common/model/conditions/check_causes.h"
#include "common/model/conditions/events.h"
#include "common/model/conditions/faults.h"
#include "common/model/conditions/notes.h"

// A word in place of an enum, or the enum of another table, must not compile.
#pragma GCC diagnostic error "-Wint-conversion"
#ifndef __clang__
#pragma GCC diagnostic error "-Wenum-conversion"
#endif

enum severity {
	SEVERITY_WARN, // it works, with less in reserve than there should be, or not for long
	SEVERITY_FAIL, // packets, connections or changes are lost
};

// The line of `anantactl doctor` that a fault belongs to.
enum subject {
	SUBJECT_MANAGERS,
	SUBJECT_MUXES,
	SUBJECT_GATEWAYS,
	SUBJECT_BGP,
	SUBJECT_ECMP,
	SUBJECT_HOSTS,
	SUBJECT_PATHS,
	SUBJECT_ROUTES,
	SUBJECT_ADDRESSES,
	SUBJECT_VIPS,
	SUBJECT_CERTIFICATES,
	SUBJECT_CLOCKS,
	SUBJECT_OTHERS,
	SUBJECTS, // so many
};

#define ENUM_NOTHING(...)
#define ENUM_EVENT(name, ...) EVENT_##name,
#define ENUM_FAULT(name, ...) FAULT_##name,
#define ENUM_TROUBLE(name, ...) TROUBLE_##name = FAULT_##name,
#define ENUM_NOTE(name, ...) CLUSTER_NOTE_##name,
#define ENUM_CAUSE(name, ...) CAUSE_##name,
enum event_type { STATE_EVENTS(ENUM_EVENT) LEADER_EVENTS(ENUM_EVENT) AUDIT_EVENTS(ENUM_EVENT) N_EVENT_TYPES };
enum fault_type { FAULTS(ENUM_FAULT, ENUM_FAULT) N_FAULT_TYPES };
enum trouble_type { FAULTS(ENUM_NOTHING, ENUM_TROUBLE) }; // also an index of fault_rows
enum note_type { CLUSTER_NOTES(ENUM_NOTE) N_NOTE_TYPES };
enum check_cause_type { CHECK_CAUSES(ENUM_CAUSE) N_CHECK_CAUSES };

struct fault_row {
	const char *word;
	enum severity severity;
	enum subject subject;
	const char *repair;
};

struct note_row {
	const char *word;
	const char *text;
};

struct check_cause {
	enum check_cause_type type;
	const char *word;
	const char *text;
	const char *advice;
};

extern const char *const event_words[N_EVENT_TYPES];
extern const struct fault_row fault_rows[N_FAULT_TYPES];
extern const struct note_row note_rows[N_NOTE_TYPES];
extern const struct check_cause check_causes[N_CHECK_CAUSES];

// Returns the fault that has this word, or FAULT_UNKNOWN if no row has it.
enum fault_type fault_parse(const char *word);
