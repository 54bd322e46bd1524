// The settings of the cluster as a whole, which operators may change at any time; where none were ever made, the defaults.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/ip_addr.h"
#include "common/model/unknown.h"
#include "common/model/traffic.h"

#define LIMIT_NO_SNAT_PREFIXES 16
#define LIMIT_FASTPATH_PREFIXES 16
#define LIMIT_CLOSED_PREFIXES 8
#define LIMIT_HOST_PREFIXES 8
#define LIMIT_NETWORK_PREFIXES 8
#define LIMIT_OPEN_SERVICES 12
#define LIMIT_BLOCKED_SERVICES 12
#define LIMIT_RESOLVERS 4 // at most two of each family
#define DNS_PORT 53
#define HOST_PREFIX_BITS_MIN 8

enum wall_setting { WALL_DEFAULT, WALL_CLOSED, WALL_OPEN }; // store_wall_is_closed says what holds
enum ownership_setting { OWNERSHIP_DEFAULT, OWNERSHIP_ENFORCED, OWNERSHIP_OPEN }; // store_enforces_ownership likewise
enum hash6_setting { HASH6_DEFAULT, HASH6_KEYED, HASH6_PLAIN }; // store_has_keyed_hash6 likewise
enum spread_setting { SPREAD_DEFAULT, SPREAD_ON, SPREAD_OFF }; // common/model/objects/spreading.h
enum restart_setting { RESTART_DEFAULT, RESTART_ON, RESTART_OFF }; // common/model/objects/inherited.h
enum host_tenants_setting : uint8_t { HOST_TENANTS_GRANTED, HOST_TENANTS_ALL }; // manager/core/trust/rights.c
enum summaries_setting { SUMMARIES_DEFAULT, SUMMARIES_ON, SUMMARIES_OFF }; // manager/core/state/event_storm.h

struct open_service {
	struct traffic traffic;
};

struct site_resolver {
	struct ip_addr address;
};

struct cluster_settings {
	uint32_t n_no_snat;
	struct ip_prefix no_snat[LIMIT_NO_SNAT_PREFIXES]; // destinations that VMs reach with their own address; sorted
	uint32_t snat_quarantine_s; // from the end of a lease until its range may be granted again
	uint32_t snat_log_s; // how long the log remembers leases that have ended
	uint32_t snat_gone_s; // after which a host that is not connected loses its leases; 0: never
	uint32_t snat_dip_requests_per_s; // of one DIP; what is beyond waits
	uint32_t host_gone_ms; // after which a host whose agent is not connected gets no new connections; 0: never
	uint32_t host_dead_s; // after which the connections of a host that nobody reaches are given up; 0: never
	uint32_t agent_ping_ms; // how often an idle agent pings the leader; 0: by the number of hosts
	uint32_t fail_static_percent; // more hosts than this share gone at once: the managers are cut off; nothing changes
	uint32_t
		overload_restore_s; // after which a VIP comes back that managers took away from overloaded muxes, the first time
	uint32_t mux_withdraw_percent; // of the pool may be fenced, or otherwise withdrawn by managers, at most
	bool fastpath_is_on; // false: every packet to a VIP goes through a mux
	uint32_t n_fastpath;
	struct ip_prefix
		fastpath[LIMIT_FASTPATH_PREFIXES]; // VIPs that may leave the muxes, as sources and destinations; sorted
	uint32_t keys_rotate_s; // in which the cluster's keys are replaced by themselves; 0: never
	uint8_t infrastructure; // enum wall_setting
	uint8_t dip_access; // likewise
	uint8_t link_local; // likewise, but store_new_wall_is_closed says what holds
	uint8_t other_addresses; // as link_local
	uint32_t n_closed;
	struct ip_prefix closed[LIMIT_CLOSED_PREFIXES]; // sorted
	uint32_t n_open;
	struct open_service open[LIMIT_OPEN_SERVICES];
	uint32_t n_blocked;
	struct open_service blocked[LIMIT_BLOCKED_SERVICES]; // no VM may begin such connections
	uint32_t n_exempt;
	struct open_service exempt[LIMIT_EXEMPTIONS]; // every VM may begin these in spite of `blocked`
	uint64_t egress_pps; // 0: no limit
	uint64_t egress_bps;
	uint32_t dhcp_renew_s; // 0: the default
	bool dhcp_is_off;
	bool announces_on_segment; // VIPs whose documents do not say how
	uint8_t ownership; // enum ownership_setting
	uint8_t ip6_hash; // enum hash6_setting
	uint8_t event_summaries; // enum summaries_setting
	uint8_t spread; // enum spread_setting
	uint8_t graceful_restart; // enum restart_setting
	enum host_tenants_setting host_tenants;
	uint8_t compatibility; // the release that the site has chosen to behave as; only the replay reads it
	uint32_t n_host_prefixes;
	struct ip_prefix host_prefixes[LIMIT_HOST_PREFIXES]; // agents take every address in them for a host's; sorted
	uint32_t n_network_prefixes;
	struct ip_prefix network_prefixes[LIMIT_NETWORK_PREFIXES]; // the blocks of private networks come from them; sorted
	uint32_t n_resolvers;
	struct site_resolver resolvers[LIMIT_RESOLVERS]; // they know the names of members (docs/guides/names.md)
	bool has_locators; // members are reached at addresses of their hosts' prefixes (objects/locator.h)
	bool translates_open; // members reach other machines' open services by their way out, if they have one
	struct unknown_fields unknown;
};

// RFC 1918, RFC 6598 and link-local prefixes; 60 s; 7 days; 1 day; 20; 2 s; 15 s; 50 %; 50 %; Fastpath on, and no prefix has it; 1 day.
struct cluster_settings cluster_settings_default(void);

// Checks all rules and sorts the prefixes. ERR_INVALID with the field and what is right.
NODISCARD int cluster_settings_validate(struct cluster_settings *s, struct error *err);

bool cluster_settings_equal(const struct cluster_settings *a, const struct cluster_settings *b);

// 169.254.0.0/16, which walls.link_local closes.
struct ip_prefix cluster_settings_link_local(void);

// Returns the prefix of networks.prefixes that contains `addr`, or NULL if none does.
const struct ip_prefix *cluster_settings_network_prefix(const struct cluster_settings *s, const struct ip_addr *addr);

// The index of the resolver with this address; -1: there is none.
int cluster_settings_find_resolver(const struct cluster_settings *s, const struct ip_addr *address);
