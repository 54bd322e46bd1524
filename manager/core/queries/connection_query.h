// Chooses the hosts that may have the connections that a reader asks for, and merges their replies.
//
// A tenant sees the connections of its VIPs. Each agent applies that rule to its own flows, since only the agent knows
// which of them began under an earlier owner, and since its counts must obey the rule, too. The leader checks each
// listed connection again. Pure.
#pragma once

#include "common/model/objects/connection.h"
#include "manager/core/distribution/visibility.h"

#define CONNECTION_QUERY_LOOKS_MAX 65536 // VIPs and DIPs that the choice of hosts may read

struct host_name {
	char text[NAME_BYTES];
};

struct connection_query {
	struct connections_request request; // without tenants
	uint32_t n_hosts;
	uint32_t capacity;
	struct host_name *hosts; // to ask, at most CONNECTIONS_HOSTS_MAX
	struct connections_reply reply; // the page so far (connection_order.h)
};

// Chooses the hosts. Returns ERR_NOT_FOUND if the reader sees no such VIP, ERR_INVALID for a floating IP, ERR_LIMIT if
// the request is too wide, or ERR_NO_MEMORY. The caller must call connection_query_fini either way.
NODISCARD int connection_query_init(struct connection_query *q, const struct sight *sight,
                                    const struct connections_request *request, struct error *err);
void connection_query_fini(struct connection_query *q);

// Returns the request for the next host, which lists only the connections that can still enter the page. The result
// borrows the tenants of the reader's grant.
struct connections_request connection_query_for_host(const struct connection_query *q, const struct sight *sight);

// Adds a host's reply.
void connection_query_merge(struct connection_query *q, const struct sight *sight, const char *host,
                            const struct connections_reply *from);
// Names a host that has given no list, if the reader may see that host.
void connection_query_note_missing(struct connection_query *q, const struct sight *sight, const char *host,
                                   const char *reason);
