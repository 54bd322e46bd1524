// What one mux thinks of the DIPs of an endpoint. It combines the leader's last decision with its own probes and with
// the agents' reports (docs/internals/failover.md).
// Pure.
#pragma once

#include "common/model/history.h"
#include "common/model/objects/store.h"
#include "common/model/vip.h"
#include "mux/core/tables/keyed_array.h"

enum reach { REACH_WHOLE, REACH_RETURNING, REACH_LOST };

// A datagram that goes to a stand-in moves its flow for good, so other protocols wait longer than TCP.
// The wait is longest before a mux lets another server reset a host's connections.
enum { REACH_FOR_TCP, REACH_FOR_OTHERS, REACH_FOR_RESETS, REACH_KINDS };

struct avoided_dip {
	struct ip_addr dip;
	uint8_t reach[REACH_KINDS];
};

struct backend_key {
	struct ip_addr vip;
	struct ip_addr dip;
	uint16_t port;
	uint16_t protocol;
};

enum backend_fact { BACKEND_FAILS, BACKEND_STANDS_IN, BACKEND_FACTS };

// What a host has reported about one of its DIPs in an endpoint.
struct backend_report {
	struct backend_key key;
	uint64_t until_us[BACKEND_FACTS]; // 0: it does not hold
	bool has_failed; // the VIP refuses or withdraws, so the mux remembers this until it has a leader again
};

struct holder_vip {
	struct ip_addr vip;
	bool is_held; // by this mux
	bool is_active; // this mux has held it for so long that no former holder will get it back
	bool is_spread; // again. Its flows are still where they began, so agents must search until they have pinned them
	uint64_t until_us; // of one that is_spread; 0: the next step sets it
};

// What a mux knows beyond its store. mux/core/health/avoidance.h keeps it up to date.
struct avoided {
	struct keyed_array dips; // struct avoided_dip
	struct keyed_array reports; // struct backend_report
	struct keyed_array holder_vips; // struct holder_vip: all that stay at their holder
	bool has_leader;
	bool is_on_its_own; // it decides by these facts alone. This follows !has_leader with a delay in both directions
	bool is_cut_off; // from its segment, or it was so a moment ago
	struct ip_addr own; // the mux's address, by which it recognises its own server
};

struct stand_in_source {
	const struct store *store;
	const struct avoided *avoided; // NULL: nothing is
	const struct vip_config *vip;
	const struct endpoint *config;
};

// An endpoint, with its history if it has one.
struct endpoint_view {
	const struct stand_in_source *from;
	const struct vip_history *vip;
	const struct endpoint_history *history;
	bool may_avoid; // see backends_may_be_avoided
};

// The DIPs of the best rank get all new connections. Only a mux on its own uses RANK_UNHEALTHY and RANK_GONE.
enum backend_rank {
	RANK_USUAL, // the leader has chosen it, and nothing speaks against it
	RANK_SPARE, // the endpoint merely lists it, and there is no leader who could bring it in
	RANK_RETURNING, // its host has only just returned, and there is no leader to wait for its health
	RANK_FAILING, // its probe fails
	RANK_LOST, // the mux does not reach its host
	RANK_UNHEALTHY, // its probe fails, and either it is a spare or the VIP does not fail open
	RANK_GONE, // its host has been lost for longer than an agent takes to restart
	RANK_NONE,
};

struct backend {
	enum reach reach; // for the endpoint's protocol
	enum reach lasting_reach; // which a restart of its agent does not change
	enum backend_rank rank;
	uint16_t weight;
	bool is_present;
	bool is_given_up; // its host has been lost for so long that its clients should get a RST
	bool is_wrongly_lost; // by a leader that was itself cut off: it runs on this server, which is active
	bool is_listed; // by the configuration, and attached to a host with an agent
	bool fails;
	bool has_failed;
	bool stands_in;
	bool is_remote; // the VIP stays at its holder, and this DIP is not on the mux's server
};

// Returns the view of an endpoint, with its history looked up. It leaves may_avoid false.
struct endpoint_view backends_view(const struct stand_in_source *from);

// Returns true if the mux may avoid the endpoint's DIPs. It may not if any mux or agent is so old that it would reset a
// connection that began at a stand-in.
bool backends_may_be_avoided(const struct stand_in_source *from);

// Returns false if the mux knows nothing that could change the endpoint's table. It is a quick test, so true proves
// nothing.
bool backends_may_be_unsettled(const struct stand_in_source *from);
// Returns true if the VIP stays at its holder, or did so recently enough that its flows may still be there.
bool backends_have_flows_at_holders(const struct stand_in_source *from);

// Returns this mux's assessment of one DIP of the endpoint, including its rank.
struct backend backend_of(const struct endpoint_view *v, const struct ip_addr *dip);
const struct backend_report *backend_lookup_report(const struct stand_in_source *from, const struct ip_addr *dip);
const struct node_info *backend_lookup_host(const struct stand_in_source *from, const struct ip_addr *dip);
// Returns true if the DIP is on the mux's own server.
bool backend_is_local(const struct stand_in_source *from, const struct ip_addr *dip);
// Returns true if the leader has recorded the DIP as silent or gone.
bool backend_is_written_off(const struct endpoint_view *v, const struct ip_addr *dip);

// Returns a backend's sort key. The DIPs with the lowest value get the new connections.
static inline uint32_t backend_order(const struct backend *b)
{
	return 2 * b->rank + b->is_remote;
}

// Returns true if the VIP would rather serve nobody than use a DIP whose probe fails. That DIP may be a database's
// replica.
static inline bool backends_must_pass_probe(const struct stand_in_source *from)
{
	return from->vip->when_all_down != ALL_DOWN_SEND && from->config->probe.type != PROBE_NONE;
}
