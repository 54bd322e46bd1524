// The flows by which the owner of a bucket remembers the connections that it has passed to a candidate
// (docs/internals/load-balancing.md).
//
//   SYN --> OFFERED --the candidate takes it--> TAKEN --the client's ACK--> OPEN --FIN, RST or a pin--> DONE
//
// A passed flow is only a hint. The chain finds the connection without it, so it gives way like any flow that is over.
// In the table it is a refused flow without a port at the DIP (flow_entry_is_passed). Its stage lies in the word that
// other flows use for their handshake, so a new process knows only that the connection was passed, and not
// to whom.
// Threads: the worker.
#pragma once

#include "hostagent/core/path/packet/decision.h"

#define PASSING_PIN_PACKETS 64u // a connection gets a pin once its client has sent so many packets,
#define PASSING_PIN_S 2u // or sends one after so many seconds of the clock

enum passed_stage { PASSED_RESTORED, PASSED_OFFERED, PASSED_TAKEN, PASSED_OPEN, PASSED_DONE };

enum passed_stage passing_stage(const struct agent *a, const struct flow_entry *flow);

// Returns how many offers the owner has made of the flow's SYN, or 0 once the client has sent more than that.
uint32_t passing_count_asked(const struct agent *a, const struct flow_entry *flow);

// Returns true if this SYN may repeat the one that began the passed flow.
bool passing_is_repeated(const struct agent *a, const struct flow_entry *flow, const struct packet *syn);

// Returns true if the candidate should pin the connection when it gets this packet.
bool passing_wants_pin(const struct agent *a, const struct flow_entry *flow, const struct packet *p);

// Returns the present load of a DIP of this shard, for the endpoint of this packet.
struct backend_load passing_read_load(const struct agent *a, const struct packet *p, struct addr_ref dip);

// Carries out d->passing.
void passing_commit(struct agent *a, const struct packet *p, const struct decision *d);

// Pins a lasting connection that its owner has passed to another DIP of this shard, after the worker has delivered one
// of its packets. Only a shared uplink needs that, since its filters look for a flow at the DIP that the mux has
// chosen.
void passing_pin_at_neighbor(struct agent *a, const struct packet *p, const struct flow_entry *flow);

// Counts and prepares a passed flow of an earlier process.
void passing_on_adopted(struct agent *a, struct flow_entry *flow);
