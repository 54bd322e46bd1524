// Evidence that this mux is connected to its segment (docs/internals/segment.md).
//
// A mux that misses a peer cannot tell which of the two is cut off, so it polls witnesses by ARP or ND: its router, and
// the last neighbors that have asked for a VIP. It is *muted* while nobody answers. When it hears the segment again it
// first *listens* for its peers, as a new process does.
// Pure; one owner.
#pragma once

#include "common/base/mono.h"
#include "common/model/ip_addr.h"
#include "common/packet/headers.h"
#include "mux/core/segment/bids.h"

#define CONTACT_POLL_US 300000 // switches that inspect ARP commonly allow 15 frames a second
#define CONTACT_ANSWER_US 100000 // for the first poll after the loss of a peer
#define CONTACT_GAP_US 1000000 // a longer silence means that the mux was cut off
#define CONTACT_LISTEN_US 2000000 // the kernel may need a second to resolve a peer again
#define CONTACT_STEADY_US 3000000 // longer, so that two active muxes meet before the returned one counts as connected
#define CONTACT_WITNESSES 3

struct witness {
	struct ip_addr addr; // unspecified: there is none
	struct mac mac;
	bool has_mac;
};

struct contact {
	struct witness witnesses[CONTACT_WITNESSES]; // the router comes first
	struct mono_time heard[CONTACT_GRADES];
	struct mono_time since[CONTACT_GRADES]; // it has been heard without a gap
	struct mono_time stepped;
	struct mono_time listens_until;
	struct mono_time speaks_until;
	struct mono_time poll_at;
	uint32_t n_missing; // peers
	bool has_returned; // a witness has answered after a gap. The owner clears it
};

// Records that a frame has come from another machine. Only an answer proves both directions, so `grade` is CONTACT_NONE
// for other frames.
void contact_on_frame(struct contact *c, enum contact_grade grade, struct mono_time now);
// Records a witness's answer to a poll. Ignores the answers of other machines.
void contact_on_answer(struct contact *c, const struct ip_addr *from, const struct mac *mac, struct mono_time now);

// Makes a neighbor a witness in place of the oldest one, or updates its MAC address if it is one already.
void contact_add_witness(struct contact *c, const struct ip_addr *addr, const struct mac *mac);
bool contact_has_witness(const struct contact *c);

// Restarts the time for which the contact has lasted, after the machine and its clock were suspended.
void contact_on_suspension(struct contact *c, struct mono_time now);

// Updates the contact with the number of missing peers. Returns how many of the first witnesses to poll now.
uint32_t contact_step(struct contact *c, uint32_t n_missing, struct mono_time now);

// Returns the best grade of contact that has lasted for CONTACT_STEADY_US.
enum contact_grade contact_grade(const struct contact *c, struct mono_time now);

// Returns true while no witness of either address family answers, and for CONTACT_STEADY_US after that. `sibling` is
// the other family's contact.
bool contact_is_cut_off(const struct contact *c, const struct contact *sibling, struct mono_time now);

static inline bool contact_is_listening(const struct contact *c, struct mono_time now)
{
	return mono_is_before(now, c->listens_until);
}

static inline bool contact_is_muted(const struct contact *c, struct mono_time now)
{
	return contact_is_listening(c, now) || mono_is_before(c->speaks_until, now);
}
