// The rows of what programs say to each other and of what managers keep, for pb_fields.h. Private to common/wire.
//
// To add a field: its member in message.h or the model, the same name in proto/ananta.proto, and a row. To add a message: its body there,
// rows, and a row of message_bodies.
#pragma once

#include "common/wire/pb_fields.h"

extern const struct record command_record; // struct state_command
extern const struct record snapshot_record; // struct state_snapshot, but for its format
extern const struct record join_request_record;
extern const struct record join_reply_record;
extern const struct record leave_request_record;
extern const struct record bearer_record;
extern const struct record time_spans_record;
extern const struct record access_request_record;
extern const struct record access_reply_record;
extern const struct record usage_row_record;
extern const struct record usage_report_record;

// For an array of uint64_t.
extern const struct pb_codec counts_codec;

// For a `char *` that owns a text of any length.
extern const struct pb_codec lines_codec;
// Frees the text of a lines_codec member, and sets it to NULL.
void release_lines(void *member);

// How the body of each type of message stands in the envelope. A type of 0 ends the list.
struct message_body {
	int type;
	uint32_t number; // of the field
	const struct record *record; // of the part of struct message that begins at `offset`
	size_t offset;
};

extern const struct message_body message_bodies[];
