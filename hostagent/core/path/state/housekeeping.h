// The state of the work that conntrack/ does between packets.
#pragma once

#include <stdint.h>

#include "common/base/mono.h"
#include "common/base/token_bucket.h"
#include "common/packet/addr_ref.h"
#include "hostagent/core/health/passive.h"

// DIPs whose VMs are gone, while some of their flows are still there (conntrack/flows.h).
#define ENDING_DIPS_MAX 16u
struct ending_dips {
	uint32_t n;
	uint32_t at; // the entry that is looked at next
	struct addr_ref dips[ENDING_DIPS_MAX];
};

// ---- conntrack/idle_resets.h ----

#define IDLE_WORDS_MAX 256u

enum idle_word_kind : uint8_t {
	WORD_QUERY_SOCKET,
	WORD_QUERY_BY_SYN, // it passes a stateful firewall, and gets an ACK, too (RFC 5961 section 4.2)
	WORD_QUERY_VM,
	WORD_RESET_VM,
	WORD_RESET_REMOTE,
};

// What is to be said, about a flow that may have gone since.
struct idle_word {
	uint32_t entry_idx;
	uint32_t check; // of the entry
	be32 seq; // of a RST
	enum idle_word_kind kind;
};

struct idle_resets {
	uint32_t first;
	uint32_t n;
	struct idle_word words[IDLE_WORDS_MAX];
};

// ---- conntrack/recovery.h ----

enum { RECOVERY_SETS = 256, RECOVERY_WAYS = 8, RECOVERY_QUEUED_MAX = IDLE_WORDS_MAX };

struct recovery_query {
	uint64_t tag; // a hash of the VM's port and of the key of its answer
	struct mono_time asked;
	uint8_t remote[16]; // the client's address as the VM sees it: 4 or 16 bytes
	struct addr_ref vip;
	struct addr_ref dip;
	uint32_t seq;
	uint32_t ack;
	be16 window;
	be16 vip_port;
	be16 dip_port;
	be16 remote_port;
	be16 port_at_vm; // the client's port as the VM sees it
	uint8_t n_unanswered;
	bool as_is;
	bool is_self_call;
};

struct recovery {
	struct mono_time until; // no query is open from then on
	uint32_t first;
	uint32_t n_queued;
	uint16_t queue[RECOVERY_QUEUED_MAX]; // the places of the queries that are still to be sent
	struct recovery_query queries[RECOVERY_SETS * RECOVERY_WAYS];
};

// ---- conntrack/failover.h ----

struct failover {
	struct passive_table passive; // borrowed
	uint32_t sweep_at; // the entry at which the search for new flows of passive backends goes on
	struct mono_time review_due; // 0: that search has found none
	uint32_t n_rounds; // of queries that remain
	uint32_t query_at; // the entry at which the present round goes on
	struct mono_time query_due;
};

// ---- local/mux_probe.h ----

#define HEARD_NOTICES_MAX 256u

struct heard_notices {
	uint32_t first;
	uint32_t n;
	struct mono_time ask_due; // from then on, a mux's request for reports is passed to the control thread
	bool is_asked; // the control thread is to hear of such a request
	bool is_urgent;
	struct heard_notice items[HEARD_NOTICES_MAX];
};

// ---- network/self_source.h ----

// Later fragments follow the last packet with ports.
struct self_source {
	struct addr_ref shown[2]; // by family, the VIP of the one to the machine; 0: none may be shown
	bool is_reply; // the one from the machine was for the machine itself
};

// ---- conntrack/unanswered.h ----

#define UNANSWERED_SLOTS \
	1024u // a power of two. Half of them are services of which probes said something; beyond, the pass is ended at once

// What the probes said of an endpoint at a DIP, in the order in which it is carried out.
struct unanswered_service {
	struct addr_ref vip;
	struct addr_ref dip;
	be16 vip_port;
	uint8_t protocol; // 0: the slot is free
	bool is_well : 1;
	bool is_suspect : 1;
	bool is_ill : 1;
	uint64_t until; // the pass is there by then
};

struct unanswered {
	uint64_t n_seen; // entries, in all passes
	uint64_t until; // the latest of the services'
	uint32_t at; // the entry that is looked at next
	uint32_t look_at; // and the one of unanswered_look
	uint32_t n_services;
	struct unanswered_service services[UNANSWERED_SLOTS];
};

// ---- conntrack/pinning.h ----

struct pinning {
	bool is_on; // there may be stand-in flows
	bool has_found; // a reason for another pass
	bool has_stood_in; // since `is_on`
	uint32_t holder_digest; // of the configuration that was last seen
	uint32_t at; // the entry that is looked at next
	struct mono_time due;
	struct token_bucket limit;
};

// ---- conntrack/review.h ----

struct flow_review {
	uint64_t serial; // of the configuration when the pass began; 0: another pass is due
	uint64_t first_version; // of the first configuration of the process
	uint32_t handover; // the last one when the pass began
	uint32_t done_handover; // up to this one, flows of the owners before are gone
	uint32_t at;
	uint32_t end;
	struct mono_time last;
	struct mono_time ended; // when it last ended a flow
	struct mono_time again; // when another pass is due for the flows that this one has spared; 0: never
	uint64_t earlier_ports; // a bit for each hash of an endpoint that has datagram flows to an earlier port of a DIP
};

// ---- cache/reach.h ----

// The interface of a VM port.
struct vm_link {
	uint32_t index; // 0: it has no filter
	bool is_veth;
};

// ---- conntrack/losses.h ----

enum { LOSS_SLOTS = 256 };

// ---- conntrack/room.h ----

struct flow_room {
	uint32_t n_early; // from so many flows on, a new one takes the slow way to its room
	uint32_t n_set_aside; // entries for the connections that the filters have opened unseen, or may still open
	uint32_t cursor; // where the search for datagram flows goes on
	uint32_t short_until_s; // a flow was refused lately
	uint16_t last_meter; // of the last datagram flow that gave way
};

#define FLOW_SWEEP_US 8000000u // in which expiry goes through all flows

// The state of record sync (cache/record_sync.h) and of kernel-only flows (cache/kernel_only.h).
struct record_sync {
	struct mono_time began; // the last round
	struct mono_time loads_read; // when a choice by load last had all records read
	uint32_t at; // the place where that round goes on; 0: it has ended
	uint32_t expired; // the last block in which flows were expired
	uint32_t n_granted; // the connections that the filters may open from the start of this round on
	uint32_t n_opened_before; // and those that they opened during the previous round
	uint64_t n_read; // records
	uint64_t serial; // of the configuration by which kernel-only flows are evaluated
	uint32_t n_to_review; // blocks
	uint32_t least_timeout_s; // of that configuration's datagram flows
	uint32_t empty_s; // when there were last no open flows
	bool has_caught_up; // since the last poll
	bool knows_of_refusals; // the port entries do
	struct unlisted_count { // by family. Any thread may read them
		struct addr_ref dip;
		uint64_t n; // open flows
	} unlisted[2];
};
