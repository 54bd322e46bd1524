// What one mux thinks of the DIPs of an endpoint. It finds their flaws from the agents' reports, its own probes and
// the operator's drains. The leader's last decision stands in where there is no report (docs/internals/failover.md).
// Pure.
#pragma once

#include "common/model/backend_rank.h"
#include "common/model/history.h"
#include "common/model/objects/store.h"
#include "common/model/vip.h"
#include "mux/core/tables/keyed_array.h"

enum reach { REACH_WHOLE, REACH_RETURNING, REACH_LOST };

// A datagram that goes to a stand-in moves its flow for good, so other protocols wait longer than TCP.
// The wait is longest before a mux lets another server reset a host's connections.
// Only REACH_FOR_TCP needs the agent. The others need only the host's filters, and REACH_FOR_SESSIONS waits as TCP does.
enum { REACH_FOR_TCP, REACH_FOR_OTHERS, REACH_FOR_RESETS, REACH_FOR_SESSIONS, REACH_KINDS };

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

enum backend_fact { BACKEND_FAILS, BACKEND_SERVES, BACKEND_STANDS_IN, BACKEND_FACTS };

// What a host has reported about one of its DIPs in an endpoint.
struct backend_report {
	struct backend_key key;
	uint64_t until_us[BACKEND_FACTS]; // 0: it does not hold
};

struct holder_vip {
	struct ip_addr vip;
	bool is_active; // this mux has held it for so long that no former holder will get it back
	bool is_spread; // again. Its flows are still where they began, so agents must search until they have pinned them
	uint64_t until_us; // of one that is_spread; 0: the next step sets it
};

// An avoided DIP that the managers have found silent or dead, now or a moment ago.
struct written_off_dip {
	struct ip_addr dip;
	struct ip_addr vip; // whose history says so
	uint64_t until_us; // 0: the next step sets it
};

// What a mux knows beyond its store. mux/core/health/avoidance.h keeps it up to date.
struct avoided {
	struct keyed_array dips; // struct avoided_dip
	struct keyed_array reports; // struct backend_report
	struct keyed_array holder_vips; // struct holder_vip: all that stay at their holder
	struct keyed_array written_off; // struct written_off_dip
	bool has_leader;
	bool asks_reports; // of the servers, since they are few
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
	struct priority_choice priorities; // backends_assess sets it
};

struct backend {
	enum reach reach; // for the endpoint's protocol
	enum backend_rank rank;
	uint16_t flaws;
	uint16_t weight;
	uint8_t priority; // priorities_of_address
	bool has_probe;
	bool is_present; // in the leader's last generation
	bool is_approved; // it is present, or a backup that the leader has left out only for lack of need
	bool is_listed; // by the configuration, and attached to a host with an agent
	bool is_decided_here; // it is one of a few servers, or there is no leader
	bool has_returned; // a moment ago, from a loss that lasted longer than a restart of its agent
	bool is_given_up; // its host has been lost for so long that its clients should get a RST
	bool is_down; // it would not answer a new connection
	bool fails; // by its own report
	bool stands_in;
	bool is_remote; // the VIP stays at its holder, and this DIP is not on the mux's server
};

// Returns the view of an endpoint, with its history looked up. It is not assessed yet.
struct endpoint_view backends_view(const struct stand_in_source *from);

// Completes a view for backend_of: decides which priorities serve.
void backends_assess(struct endpoint_view *v);

// Returns false if the mux knows nothing that could change the endpoint's table. It is a quick test, so true proves
// nothing.
bool backends_may_be_unsettled(const struct stand_in_source *from);
// Returns true if the VIP stays at its holder, and this mux has held it for so long that no former holder gets it back.
bool backends_is_active_holder(const struct stand_in_source *from);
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

// Returns a backend's sort key. The DIPs with the lowest value get the new connections. Within a rank of backends that
// are not eligible, those that the leader has chosen come first, and then the best priority.
static inline uint32_t backend_order(const struct backend *b)
{
	const uint32_t priority = b->is_present || (b->flaws & FLAW_BACKUP) == 0 ? 1 : b->priority;
	return 2 * (b->rank * LIMIT_PRIORITY + priority - 1) + b->is_remote;
}
