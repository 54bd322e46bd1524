// Packets from the middle of connections that nobody knows: how long they have been coming (docs/internals/connection-survival.md).
//
// Who is asked for a connection and does not know it cannot tell whether it is lost, or lies at a DIP of which only others have heard
// yet: configuration reaches programs at different times. To adopt it at once would be to let a VM reset it that never had it.
// So its packets are dropped (DROP_CHAIN_SKEW) until they have come for STRAY_PATIENCE_US: TCP repeats them. By then everyone knows
// the same, or nobody will answer anyway. A connection whose VM still speaks is adopted at once from that side (path/resolve/adoption.c).
// So is one whose VM answers a query (path/conntrack/recovery.h).
//
// Flows share slots: in a flood of strays, and after the flow table was lost, patience is that of the slots. Each flow has
// four, and waits for the youngest. So the connections that a host has lost do not shorten the wait of others. A slot is
// quiet again after STRAY_QUIET_US.
//
// Each other owner of the bucket must also have been asked about an earlier packet of the flow, so that its VM has had
// time to answer. The slots hold that as a Bloom filter, which stays sharp long after their patience is used up.
// Memory: 512 KiB. Threads: one worker.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/mono.h"

#define STRAY_PATIENCE_US 5000000u
#define STRAY_QUIET_US 64000000u // longer than most pauses between repetitions
#define STRAY_SLOTS 32768u

struct stray_slot {
	uint32_t since_ms; // 0: quiet
	uint32_t seen_ms;
	// The owners that were asked in the second of seen_ms, earlier in its minute, and in the minute before.
	uint16_t just_asked;
	uint16_t asked;
	uint16_t asked_before;
};

struct strays {
	struct stray_slot slots[STRAY_SLOTS];
};

// A packet of an unknown connection.
struct stray {
	uint64_t hash;
	uint64_t owners; // the bits of the bucket's other owners that get the packet
	uint32_t idle_s; // the VIP's idle timeout
};

// Returns the bits that stand for one owner of the flow's bucket. The bits of several owners are ORed.
uint64_t strays_owner_bits(uint64_t flow_hash, uint32_t owner);

// It came, at the end of all asking.
void strays_note(struct strays *s, const struct stray *stray, struct mono_time now);

// Has it been so for long enough, and were its owners asked before?
bool strays_are_due(const struct strays *s, const struct stray *stray, struct mono_time now);
