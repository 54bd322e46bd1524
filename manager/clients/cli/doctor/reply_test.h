// Tests whether the network lets this server answer a connection that has arrived at another one.
//
// The server sends a few packets to its own address by way of its router, and sees which ones come back. They bypass
// its own firewall, as Ananta's replies do. The SYN-ACKs among them differ in who has seen their SYN:
//
//   the router, and each filter on the way   if it is lost, the router sends nothing back, and the test says nothing
//   only the filters in front of the server  the SYN has gone to a MAC address that no machine has
//   no machine                               a direct reply looks like this one to the server's own filter
//
// A stateful router drops the last two, but does no harm, since it sees both directions of real connections.
// It needs CAP_NET_RAW, and takes up to half a second.
#pragma once

#include "common/model/ip_addr.h"

enum reply_verdict {
	REPLIES_UNTESTED,
	REPLIES_PASS,
	REPLIES_DOUBTFUL, // the router is stateful, and would hide a filter in front of the server
	REPLIES_NEED_STATE,
	REPLIES_NEED_OWN_SOURCE,
};

struct reply_test {
	enum reply_verdict verdict;
	bool loses_tunnels; // on the way to the router and back
};

// Sends the test packets from this server's address `own` through its router, and returns the verdict. It also tries
// `vip` as a source, unless that is NULL.
struct reply_test reply_test_run(const struct ip_addr *own, const struct ip_addr *vip);

// Returns a message that describes the fault, or NULL if the verdict is not a certain fault.
const char *reply_test_fault(enum reply_verdict verdict);
