// The request and the reply of `anantactl connection list` and `close` (docs/internals/queries.md#connections).
//
//   client --CONNECTIONS_REQUEST--> leader --the same, with its id and the reader's tenants--> agents
//   client <--CONNECTIONS_REPLY---- leader <--one CONNECTIONS_REPLY of each-------------------
//
// A client closes connections with a CLOSE_REQUEST instead, which takes other rights. The rest is the same.
#pragma once

#include "common/model/explain.h"
#include "common/model/trust/grant.h"

#define CONNECTIONS_DEFAULT 100
#define CONNECTIONS_MAX 1000 // in a reply
#define CONNECTIONS_MS 3000 // for all hosts to answer
#define CONNECTIONS_HOSTS_MAX 4096 // that one request asks
#define CONNECTIONS_MISSING_MAX 32 // hosts that a reply names
constexpr size_t CONNECTION_KEY_BYTES = 2 * 57 + 1; // connection_order.h

// Lists have their connections in this order.
enum connection_phase : uint8_t { CONNECTION_OPEN, CONNECTION_CLOSED, CONNECTION_REMEMBERED };

enum connection_direction : uint8_t { CONNECTION_ANY, CONNECTION_INBOUND, CONNECTION_OUTBOUND };

enum connections_action : uint8_t {
	CONNECTIONS_LIST,
	CONNECTIONS_COUNT_OPEN, // the dry run of the next one
	CONNECTIONS_CLOSE,
};

struct end_filter {
	struct optional_prefix addrs; // not set: any
	uint16_t port; // 0: any
};

static inline bool end_filter_has_addr(const struct end_filter *f, const struct ip_addr *addr)
{
	return !f->addrs.is_set || ip_prefix_contains(&f->addrs.prefix, addr);
}

struct connections_request {
	struct end_filter vip; // one address
	struct end_filter dip;
	struct end_filter remote;
	uint8_t protocol; // 0: any
	enum connection_direction direction;
	enum connections_action action;
	uint32_t limit; // 0: only count
	char state[EXPLAIN_WORD_BYTES]; // of a list: a word of connection_order.h; "": any
	char after[CONNECTION_KEY_BYTES]; // the key with which the previous page ended; "": this is the first page
	// The leader sets the rest, whatever a client has sent.
	uint64_t id;
	char before[CONNECTION_KEY_BYTES]; // the page is full up to this key, so later connections are only counted
	bool is_restricted; // to the VIPs of these tenants
	uint32_t n_tenants;
	struct grant_tenant *tenants;
};

struct connection_end {
	struct ip_addr addr;
	uint16_t port;
};

struct listed_connection {
	struct connection_end vip;
	struct connection_end dip;
	struct connection_end remote; // the client, or the server of an outbound connection
	struct connection_end remote_at_vm; // as the backend sees it
	bool as_is; // the backend sees the VIP in place of its DIP
	uint8_t protocol;
	uint8_t direction;
	enum connection_phase phase; // not sent, since it follows from the state
	uint32_t idle_s;
	uint32_t age_s;
	bool is_age_exact; // otherwise the connection may be older, because its agent did not see it begin
	char state[EXPLAIN_WORD_BYTES];
	char host[NAME_BYTES]; // the leader sets it; "": the reader may not see it
};

struct missing_host {
	char name[NAME_BYTES];
	char reason[NAME_BYTES];
};

struct connections_reply {
	uint64_t id; // from an agent
	uint32_t n_items;
	struct listed_connection *items;
	uint64_t n_left_out; // they match, but belong to later pages
	bool is_paged; // the sender has obeyed `state` and `after`, which programs of 0.7.0 do not know
	uint64_t n_kernel_only; // flows of any client at the matching endpoints (hostagent/core/path/cache/kernel_only.h)
	uint64_t n_closed; // or that would be, in a dry run
	enum connections_action action; // that an agent has performed. Those of 0.7.0 always list
	char failure[NAME_BYTES]; // why an agent has no list; "": it has one
	// From the leader:
	uint32_t n_answered; // hosts
	uint32_t n_unanswered; // the other hosts that may have matching connections
	uint32_t n_missing;
	struct missing_host *missing; // the first of those, as far as they were tried and the reader may see them
};
