// Decides which of the node's TCP ports lead to another one. The chart's BIRD leaves port 179 to other programs, but
// routers connect there.
#pragma once

#include "common/model/routes/takeover.h"
#include "manager/clients/kubernetes/core/egress/facts.h"

enum { EGRESS_REDIRECTS_MAX = 16 };

struct egress_redirect {
	struct ip_addr addr; // all 0 in the configuration
	uint32_t port;
	uint32_t target;
};

struct egress_redirects {
	uint32_t n;
	struct egress_redirect items[EGRESS_REDIRECTS_MAX];
};

// Returns the configured redirects that apply now. A redirect applies at each address of the Node where its target has
// a listener and its port has none.
struct egress_redirects egress_redirects_choose(const struct egress_facts *f, const struct egress_redirects *configured,
                                                const struct listeners *listeners);

bool egress_redirects_equal(const struct egress_redirects *a, const struct egress_redirects *b);
