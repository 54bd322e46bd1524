// Two agents with the same state, which get the same frames in two ways and must come to the same: random frames for them, of flows through
// endpoints, of SNAT and by Fastpath, in both families.
#pragma once

#include "tests/unit/hostagent/fixture.h"

struct twins {
	struct agent_fixture one;
	struct agent_fixture other;
	unsigned seed;
	uint64_t now_us;
	uint32_t payload_bytes_max;
	bool is_ip6; // the next frames
};

void twins_begin(struct twins *t, unsigned seed);
void twins_end(struct twins *t);

// Below n.
unsigned twins_pick(struct twins *t, unsigned n);

// To an endpoint, or the answer to what a VM began.
struct test_frame twins_inbound_frame(struct twins *t);

// Of the VM behind this port, which may say that it is the other one.
struct test_frame twins_outbound_frame(struct twins *t, uint16_t port);

// Up to 100 ms, with the messages of Fastpath, which must be the same.
void twins_pass_time(struct twins *t);

// Flows of Fastpath have nothing packed any more: which have is not to be compared.
void twins_unpack(struct twins *t);

// Counters, flows, and what Fastpath knows.
void twins_expect_same_state(struct twins *t);

// Verdict and bytes: `a` of a burst, `b` of the scalar path.
void twins_expect_same_packet(const struct twins *t, const struct agent_packet *a, const struct agent_packet *b);
