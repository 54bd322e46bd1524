// Recovery: a backend gets back a TCP connection whose flow has expired, was evicted or was lost with the table.
//
// Only a VM knows whether it has the connection. So each backend that the chain asks in vain sends its VM a *query*: a
// keep-alive in the client's name (RFC 9293 section 3.8.4). The client's packet goes on along the chain meanwhile.
//
//   an ACK whose numbers fit the client's   the flow begins again, and the client's retransmission finds it
//   any other ACK, or a RST                 it is dropped, since this VM does not have that connection
//
// The present owner asks last, so a moved connection that still has its flow usually causes no query. If no VM has the
// connection, the present owner's VM resets it after the usual wait (chain/strays.h).
// A query is within the connection's window, so it passes a stateful firewall. It acknowledges a little less than the
// client does, so the client would ignore a RST that answers it too late to be recognized.
//
// Capacity: RECOVERY_SETS * RECOVERY_WAYS open queries. Without room, the client's next packet tries again.
// Cost: nothing for packets that have a flow. Threads: the worker.
#pragma once

#include "hostagent/core/path/packet/decision.h"

constexpr uint32_t RECOVERY_REPEAT_US = 100000; // the least time between two queries about one connection
constexpr uint32_t RECOVERY_ANSWER_US = 2000000; // for so long, a query waits for its answer
constexpr uint32_t RECOVERY_ACK_LAG = 16; // bytes that a query does not acknowledge

// Queues the queries that a client's segment with NOTE_QUERY causes on this shard.
void recovery_ask(struct agent *a, const struct packet *p, const struct decision *d);

// Takes the next query that is to be sent out of the queue. Returns NULL if there is none.
const struct recovery_query *recovery_next(struct agent *a);

// Returns the VM's own address in the connection that a query is about.
static inline struct addr_ref recovery_addr_at_vm(const struct recovery_query *q)
{
	return q->as_is ? q->vip : q->dip;
}

// Clears a->has_open_queries once no VM can answer a query any more.
static inline void recovery_poll(struct agent *a)
{
	a->has_open_queries = mono_is_before(a->now, a->recovery.until);
}

// Returns the open query about the connection of a packet from the VM at this port, or NULL if there is none.
const struct recovery_query *recovery_lookup(const struct agent *a, const struct packet *p, uint16_t vm_port);

// Returns true if a VM's segment belongs to the same connection as the client's segment that caused the query. The VM
// may have another one with these ports: a direct one, one to another VIP, or an earlier one that was never closed.
bool recovery_fits(const struct recovery_query *q, const struct packet *p);

// Notes that a VM's segment has answered its query.
void recovery_on_answer(struct agent *a, const struct packet *p);
