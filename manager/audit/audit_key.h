// The order of the audit record. A key is a record's time, log entry and item, and sorts as text.
//
// All managers' copies of a change have the same key. The other records of a millisecond share one key, behind its changes.
#pragma once

#include "common/wire/message.h"

#define AUDIT_TIME_START "{\"time\":\""
#define AUDIT_TIME_CHARS 24
#define AUDIT_ENTRY_START ",\"entry\":"
#define AUDIT_HEAD_BYTES 400 // of a line, up to the end of "item"
#define AUDIT_NO_ENTRY UINT64_MAX

// A line's place in the Raft log.
struct audit_place {
	uint64_t entry;
	uint64_t item;
};

// Returns the number that follows `start` in the head of the line, or `otherwise` if there is none.
uint64_t audit_find_number(const char *line, const char *start, uint64_t otherwise);

// Returns the line's place in the Raft log. It reads only the head of the line, which may be damaged.
struct audit_place audit_place_of(const char *line);
// Writes the line's key into buf, and returns buf. It reads only the head of the line, which may be damaged.
const char *audit_key_of(const char *line, char buf[AUDIT_KEY_BYTES]);

// Writes the highest key of this millisecond into buf.
void audit_key_at(uint64_t time_ms, char buf[AUDIT_KEY_BYTES]);

bool audit_key_is_valid(const char *key);
bool audit_key_is_of_change(const char *key);
// Returns true if the key lies between the request's first and last key, inclusive.
bool audit_key_is_wanted(const char *key, const struct audit_page *request);
