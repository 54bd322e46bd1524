// The last kinds of packets that were refused to or from one VM. Packets that differ in their source port only are one kind.
// One scan, one busy port, or the retransmissions of connections that a new rule has cut off can bring any number of
// kinds. Such *related* kinds get half of the log at most, so that they cannot hide the others.
// Threads: the worker.
#pragma once

#include "common/base/mono.h"
#include "common/model/walls/refusal.h"

struct refusal_kind {
	struct ip_addr dip;
	struct ip_addr remote;
	uint16_t port;
	uint8_t protocol;
	enum rule_direction direction;
	uint16_t reason; // enum drop_reason
	uint16_t is_midstream; // TCP that is no SYN. The struct is compared as bytes, so it has no padding
};

struct refusal_log {
	uint32_t n;
	struct logged_refusal {
		struct refusal_kind kind;
		uint64_t n_packets;
		struct mono_time last;
	} items[REFUSALS_KEPT]; // the latest first
};

// Counts refused packets of this kind, and makes it the latest one. A new kind replaces the oldest related one if
// those have their half, and otherwise the oldest of a full log.
void refusal_log_note(struct refusal_log *log, const struct refusal_kind *kind, uint32_t n_packets,
                      struct mono_time now);

// Copies the logged refusals, the latest first, and returns their number.
uint32_t refusal_log_read(const struct refusal_log *log, struct mono_time now,
                          struct refusal ret_refusals[REFUSALS_KEPT]);
