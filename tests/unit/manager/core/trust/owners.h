// Two hosts and two tenants. VM web of shop has DIP, at if1 of host1, in the group web.
#pragma once

#include "manager/core/distribution/distribution.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/core/trust/grants.h"

#define DIP "10.1.1.11"
#define VIP "203.0.113.10"
#define MAC " 02:00:00:00:00:01"
#define HOST1 "agent/host1"
#define HOST2 "agent/host2"
#define SHOP "tenant/shop"
#define BANK "tenant/bank"
#define OPERATOR "operator/alice"
#define ADDR(text) ((const struct ip_addr[]){ addr_of(text) })

static inline void begin(const char *schema)
{
	now_ms = TEST_TIME_MS;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, schema);
	must_apply(&state, "cluster 7 ; host host1 10.0.0.101 ; host host2 10.0.0.102 ; dip " DIP " host1 web if1" MAC);
	state.store.cluster.began_owned = true;
	ALLOWED(put(OPERATOR, grant_of(HOST1, "*", "10.1.0.0/16", NULL, 0)));
	ALLOWED(put(OPERATOR, grant_of(HOST2, "*", "10.1.0.0/16", NULL, 0)));
	ALLOWED(put(OPERATOR, grant_of(SHOP, "shop", "10.1.2.0/24", "203.0.113.0/27", GRANT_ALL_VERBS)));
	ALLOWED(put(OPERATOR, grant_of(BANK, "bank", NULL, "203.0.113.32/27", GRANT_ALL_VERBS)));
	ALLOWED(put(OPERATOR, test_put_group("shop", "web", "in tcp 80 from anywhere")));
	ALLOWED(put(OPERATOR, test_put_policy(DIP, "shop", "web")));
}

// What the host's agent is sent when it subscribes; returns the number of its leases.
static inline uint32_t get_sent(const char *host, struct store *sent)
{
	struct distribution d;
	struct distribution_update u;
	distribution_init(&d, AUDIENCE_AGENT, host, 0, 0, 0, &state);
	ck_assert_int_eq(distribution_take_update(&d, &state, LEASE_FLOOR_NONE, &u), 0);
	const uint32_t n = u.leases.n;
	store_init(sent);
	ck_assert_int_eq(store_apply_update(sent, &u.changes, true, 1), 0);
	distribution_update_fini(&u);
	return n;
}

static inline uint32_t count_events(const char *what)
{
	uint32_t n = 0;
	for (const struct cluster_event *e = event_ring_after(&state.events, 0); e != NULL;
	     e = event_ring_after(&state.events, e->seq))
		n += strcmp(e->what, what) == 0;
	return n;
}

// Of the endpoint tcp 80 of VIP.
static inline bool gets_connections(const char *dip)
{
	const struct endpoint_history *h =
		vip_history_lookup(store_lookup_history(&state.store, ADDR(VIP)), protocol_parse("tcp"), 80);
	return h == NULL || generation_has_dip(endpoint_history_present(h), ADDR(dip));
}
