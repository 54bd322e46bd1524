// A command to the managers' replicated state: what one Raft entry holds. Changes of objects first, then what is done to
// leases; all changes take effect or none, each operation on leases has an outcome of its own.
#pragma once

#include "common/base/memory.h"
#include "common/model/event.h"
#include "common/model/lease.h"
#include "common/model/objects/object.h"
#include "common/model/objects/owner_report.h"
#include "common/model/objects/transaction.h"
#include "common/model/objects/vip_version.h"
#include "common/model/time_spans.h"
#include "common/model/usage.h"

// A part of a whole state (the bytes of a snapshot) that is on its way: into a backup, or back.
struct state_part {
	uint64_t id; // of the whole, random; 0: no part
	uint32_t part; // counted from 0
	bool is_last;
	size_t n_bytes;
	uint8_t *bytes; // owned
};

struct state_command {
	uint64_t time_ms; // of the leader's clock, milliseconds since 1970: the only time that the state knows
	uint64_t clock_error_ms; // the leader has found the state's dates to be too late by so much
	struct change_list changes;
	struct snat_op_list ops;
	struct event_list events; // that the leader saw; what the changes themselves bring is not among them
	struct owner_report_list owner_reports; // the leader proposes them in a command of their own
	struct usage_rows usage; // likewise. Each manager adds them to its files, and the state does not change
	struct command_terms terms;
	char author[AUTHOR_BYTES]; // who asked for the changes; "": the managers themselves, or not known
	char from[IP_ENDPOINT_TEXT_BYTES]; // where the author was connected from, for the audit record
	struct caller caller; // if it has a token, the command needs that to be valid
	struct state_part restore; // with the last one the state becomes what the parts hold
};

// What a snapshot holds.
struct state_snapshot {
	uint64_t version; // of the objects
	struct change_list objects;
	struct snat_image snat;
	struct event_list events; // oldest first
	uint32_t schema; // schema.h
	uint64_t config_version; // at which a VIP or the settings were changed last
	struct vip_version_list versions; // by VIP, oldest first; the present ones without their configuration
	struct staged_list staged;
	uint64_t last_manager; // the highest number that a manager ever had
	struct state_part restore; // what has come of a state that is being restored; `part` is how many
	struct log_stamps stamps; // only in Raft's snapshots
	struct clock_record clock; // a backup has only its uncertain spans
};

static inline void state_part_fini(struct state_part *p)
{
	memory_free(p->bytes);
	*p = (struct state_part){ 0 };
}

static inline void state_command_fini(struct state_command *c)
{
	change_list_fini(&c->changes);
	snat_op_list_fini(&c->ops);
	event_list_fini(&c->events);
	owner_report_list_fini(&c->owner_reports);
	memory_free(c->usage.items);
	c->usage = (struct usage_rows){};
	command_terms_fini(&c->terms);
	state_part_fini(&c->restore);
}

static inline void log_stamps_fini(struct log_stamps *s)
{
	memory_free(s->commands.items);
	memory_free(s->changes.items);
	*s = (struct log_stamps){ 0 };
}

static inline void state_snapshot_fini(struct state_snapshot *s)
{
	change_list_fini(&s->objects);
	snat_image_fini(&s->snat);
	event_list_fini(&s->events);
	vip_version_list_fini(&s->versions);
	staged_list_fini(&s->staged);
	state_part_fini(&s->restore);
	log_stamps_fini(&s->stamps);
}
