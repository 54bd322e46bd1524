// A VIP's configuration, applied as a whole (paper section 3.2.1): endpoints with their DIPs, the SNAT list, or one VM.
//
// A vip_config owns its lists. Lists are sorted (endpoints by protocol and port, backends by address and port) by vip_config_validate,
// so that equal configurations are equal byte for byte, in whatever order an operator wrote them.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/text.h"
#include "common/model/advertisement.h"
#include "common/model/ip_addr.h"
#include "common/model/labels/labels.h"
#include "common/model/traffic.h"
#include "common/model/vip_policy.h"

// A backend. An endpoint may list an address at several ports, and those backends are the *instances* of that address.
struct endpoint_dip {
	struct ip_addr dip;
	uint16_t port; // on the DIP; 0 where the endpoint has a range of ports, or its protocol is IP_PROTO_ANY
	uint16_t weight; // 1 to LIMIT_WEIGHT: share of new connections relative to the other DIPs
	bool is_backup; // its priority is not the first one (priorities.h)
	uint8_t priority; // from 3 on; 0: is_backup tells the first from the second
	uint8_t own_probe; // its index in the endpoint's own_probes, plus 1; 0: it has the endpoint's probe
};

static inline uint8_t endpoint_dip_priority(const struct endpoint_dip *d)
{
	return d->priority != 0 ? d->priority : (uint8_t)(1 + d->is_backup);
}

// How agents find out whether a DIP of an endpoint serves.
enum probe_type {
	PROBE_NONE, // they do not: it is taken for healthy
	PROBE_TCP, // a connection is accepted
	PROBE_HTTP, // GET path is answered with an expected status
	PROBE_UDP, // a datagram is answered
	PROBE_DNS, // a query over UDP is answered
	PROBE_NTP, // a client's request is answered
	PROBE_TLS, // a handshake completes
	PROBE_HTTPS, // as PROBE_HTTP, over TLS
	PROBE_GRPC, // the gRPC health check says SERVING, over cleartext HTTP/2
	PROBE_GRPCS, // the same over TLS
};

#define PROBE_PATH_BYTES 96
#define PROBE_SEND_BYTES 256
#define PROBE_EXPECT_BYTES 64
#define PROBE_NAME_BYTES 96
#define PROBE_SERVICE_BYTES 64

#define PROBE_TIMEOUT_DEFAULT_MS 1000 // or the interval, if that is shorter

struct probe {
	enum probe_type type; // PROBE_NONE: all that follows is 0
	uint16_t port; // 0: the DIP's own port of the endpoint
	char path[PROBE_PATH_BYTES]; // of PROBE_HTTP and PROBE_HTTPS, begins with "/"
	uint16_t expect_min; // likewise: statuses that count as success
	uint16_t expect_max;
	uint32_t interval_ms;
	uint32_t timeout_ms; // at most interval_ms
	uint8_t up; // so many successes one after the other make it healthy
	uint8_t down; // so many failures make it unhealthy
	char send[PROBE_SEND_BYTES]; // of PROBE_UDP: the datagram, as probe_data_decode reads it
	char expect_data[PROBE_EXPECT_BYTES]; // likewise: what the answer contains; empty: any answer
	char name[PROBE_NAME_BYTES]; // of PROBE_DNS: what is asked for; of those with TLS or gRPC: SNI and Host
	char service[PROBE_SERVICE_BYTES]; // of PROBE_GRPC and PROBE_GRPCS; empty: the server as a whole
};

// As documents write it: "tcp", "http", ...; "none" for others.
const char *probe_type_name(enum probe_type type);

static inline bool probe_type_is_udp(enum probe_type type)
{
	return type == PROBE_UDP || type == PROBE_DNS || type == PROBE_NTP;
}

// The bytes that `send` or `expect_data` stand for: printable ASCII as it is, and the escapes \xNN, \r, \n, \t and \\. `bytes` has room
// for as many as the text has characters. Returns their number, or -1 for other text, which vip_config_validate refuses.
int probe_data_decode(const char *text, uint8_t *bytes);

// Which connections of an endpoint go to one DIP.
enum affinity {
	AFFINITY_NONE, // those of one client address and port
	AFFINITY_CLIENT, // those of one client address
};

// How an endpoint's new connections find their DIP.
enum balance {
	BALANCE_HASH, // the owner of the bucket takes them
	BALANCE_LOAD, // a busy owner offers them to the bucket's candidate (docs/internals/load-balancing.md)
};

struct endpoint {
	char name[NAME_BYTES];
	uint8_t protocol; // IP_PROTO_TCP, IP_PROTO_UDP, or IP_PROTO_ANY: all but those and ICMP (common/packet/headers.h)
	uint8_t eject_after; // passive health of TCP: so many failed connections in a row; 0: off
	uint16_t
		port; // on the VIP; 0 of IP_PROTO_ANY. Of a range the first one, by which histories and marks name the endpoint
	uint16_t last_port; // of a range, whose DIPs get each port as it is; 0: it has one port
	bool ignores_refusals; // see endpoint_is_watched
	bool answers_from_one_port; // what its DIPs send from other ports is never taken for an answer
	bool as_is; // its DIPs get the packets with the VIP as their destination, and answer from it
	uint8_t balance; // enum balance, as operators want it; what holds, the generations say (history.h)
	uint16_t min_backends; // further priorities serve while fewer backends are eligible; 0: 1
	uint32_t slow_start_s; // in which a DIP that joins others comes to its full weight; 0: at once
	enum affinity affinity; // as operators want it; what holds, the generations say (history.h)
	uint32_t affinity_timeout_s; // how long a backend keeps a client that has no open connection; 0: not at all
	uint32_t max_connections; // the open connections of each backend; 0: no limit
	uint32_t max_client_connections; // the open connections of one client address at each backend; 0: no limit
	struct probe probe;
	uint32_t n_dips;
	struct endpoint_dip *dips;
	uint32_t n_own_probes;
	struct probe *own_probes; // of single backends; distinct, and in the order of their first use
	uint32_t n_access;
	struct access_rule *access; // which sources are answered; none: all
};

static inline uint16_t endpoint_last_port(const struct endpoint *e)
{
	return e->last_port != 0 ? e->last_port : e->port;
}

uint32_t endpoint_count_backups(const struct endpoint *e);

// Returns true if the endpoint lists the address of `d`, which is one of its own backends, at another port too.
static inline bool endpoint_dip_is_instance(const struct endpoint *e, const struct endpoint_dip *d)
{
	return (d > e->dips && ip_addr_equal(&d[-1].dip, &d->dip)) ||
	       (d + 1 < e->dips + e->n_dips && ip_addr_equal(&d[1].dip, &d->dip));
}

// Returns the endpoint's next backend if it has the same address as `d`, or else NULL.
static inline const struct endpoint_dip *endpoint_next_instance(const struct endpoint *e, const struct endpoint_dip *d)
{
	return d + 1 < e->dips + e->n_dips && ip_addr_equal(&d[1].dip, &d->dip) ? d + 1 : nullptr;
}

// Returns the backend's port if it is an instance, and 0 if its address alone names it.
static inline uint16_t endpoint_instance_port(const struct endpoint *e, const struct endpoint_dip *d)
{
	return endpoint_dip_is_instance(e, d) ? d->port : 0;
}

// Returns the backend's own probe, or else the endpoint's. `d` may be NULL.
static inline const struct probe *endpoint_probe_of(const struct endpoint *e, const struct endpoint_dip *d)
{
	return d != nullptr && d->own_probe != 0 && d->own_probe <= e->n_own_probes ? &e->own_probes[d->own_probe - 1]
	                                                                            : &e->probe;
}

static inline bool endpoint_is_probed(const struct endpoint *e, const struct endpoint_dip *d)
{
	return endpoint_probe_of(e, d)->type != PROBE_NONE;
}

// Gives a backend a probe of its own. Fails with ERR_LIMIT or ERR_NO_MEMORY.
NODISCARD int endpoint_set_own_probe(struct endpoint *e, struct endpoint_dip *d, const struct probe *probe,
                                     struct error *err);

// Do agents report a DIP that fails its clients? They do for one port without a probe: of UDP by default, of TCP with eject_after.
bool endpoint_is_watched(const struct endpoint *e);

// May a DIP be marked as unhealthy in it? The leader also ejects outliers of TCP without a probe.
bool endpoint_has_health(const struct endpoint *e, uint32_t schema);

// "443", "5000-5999" or "all", into ENDPOINT_PORTS_BYTES.
#define ENDPOINT_PORTS_BYTES 12
const char *endpoint_ports_format(const struct endpoint *e, char *buf);

// How the VIP's ports are leased to its SNAT DIPs.
struct snat_policy {
	uint16_t range_size; // ports of a lease: a power of two, 8 to 1024
	uint16_t first_port; // the lowest port that is leased; a multiple of range_size
	uint32_t prealloc_ports; // what a DIP is leased before it asks, and keeps when idle
	uint32_t max_ports_per_dip;
	uint32_t idle_s; // after which an agent returns a range without flows
	bool prealloc_grows; // prealloc_ports is the least, and more where there is plenty: nobody set it
	bool as_is; // only what the DIPs send from the VIP itself gets a leased port; their other traffic is not translated
};

// Of a policy that grows: all DIPs of the list together get no more than this part of the VIP's ports ahead of need, and
// one no more than so many, which are enough for a burst of 1,000 connections to one destination.
#define SNAT_PREALLOC_SHARE 4
#define SNAT_PREALLOC_PORTS_MAX 1024

struct snat_policy snat_policy_default(void);

#define VM_PREFIX_BITS_MIN 48
#define VM_PREFIX_BITS_MAX 127

constexpr uint32_t LIMIT_OPEN_PORTS = 32; // of one floating IP

// The VM that has the whole address: it gets every packet that is for no endpoint, and sends from it. All 0: there is none.
struct vip_vm {
	struct ip_addr dip;
	bool as_is; // the VM has the VIP on its interface, and nothing is rewritten
	bool is_direct; // the VM's host announces the VIP, and no mux does
	uint8_t prefix_bits; // of IPv6, with as_is: the VIP stands for a prefix of this length; 0: for itself
	bool by_dhcp; // with as_is: DHCP gives the VM the VIP instead of its DIP
	uint32_t n_access;
	struct access_rule *access; // as of an endpoint, but for each packet
	uint32_t n_open;
	struct open_port *open; // the connections that a closed VM admits from anybody (walls/dip_policy.h)
};

// How the network learns where a VIP is.
enum announce { ANNOUNCE_DEFAULT, ANNOUNCE_BGP, ANNOUNCE_SEGMENT };

#define DRAIN_DEFAULT_S 3600

// What happens when no DIP is fit for new connections (manager/core/state/generations.h).
enum all_down {
	ALL_DOWN_SEND, // they go to the DIPs that are left
	ALL_DOWN_REFUSE,
	ALL_DOWN_WITHDRAW, // like ALL_DOWN_SEND, but muxes do not announce the VIP while all its endpoints are down
};

// What managers do with a VIP that keeps muxes overloaded (manager/core/muxes/overload_ladder.h).
enum overload_policy {
	OVERLOAD_POLICE, // nothing: muxes give it its fair share
	OVERLOAD_DIVERT, // routers send its packets to be scrubbed
	OVERLOAD_BLACKHOLE, // no mux announces it, for a while
};

// "police", "divert" or "blackhole"; false for another name.
bool overload_policy_parse(const char *name, enum overload_policy *ret_policy);

#define VIP_NAME_BYTES 192 // CLUSTER/NAMESPACE/SERVICE, with 63 characters each

// A word (label_is_word) that has a letter, so that no address or prefix is a name.
bool vip_name_is_valid(const char *text);

struct vip_config {
	struct ip_addr vip;
	char tenant[NAME_BYTES];
	uint32_t n_endpoints;
	struct endpoint *endpoints;
	uint32_t n_snat_dips;
	struct ip_addr *snat_dips;
	struct snat_policy snat; // all 0 when there are no SNAT DIPs
	struct vip_vm vm;
	uint8_t when_all_down; // enum all_down
	bool refuses_other_ports; // what comes for no endpoint and no lease is refused, instead of dropped in silence
	uint8_t announce; // enum announce; store_is_on_segment says what holds
	bool stays_at_holder; // a mux gives new connections to the backends on its own server, as long as one is usable
	bool closes_on_failover; // agents end the connections of a backend that has become unhealthy or passive
	bool has_manual_failback; // the priority that serves goes on serving when a better one returns
	bool closes_after_drain; // agents end the connections that a drained or removed backend still has after drain_s
	bool calls_itself_as_vip; // a server that reaches itself through the VIP sees the VIP as the client's address
	bool assigns_address; // the agent of an active server of an as_is endpoint puts the VIP on an interface
	bool avoids_fastpath; // its connections go through muxes, also inside the data centre
	uint32_t idle_tcp_s; // after which an agent forgets an established connection; 0: as flow_state.h says
	uint32_t idle_udp_s; // likewise a flow of UDP, or of another protocol without connections
	uint32_t n_unknown; // bytes
	uint8_t *unknown; // what a newer program has set and this one only keeps (common/wire/pb_unknown.h)
	bool idle_resets; // and tells both ends of that connection by a RST
	bool logs_connections; // the leader also sets it on the way to an agent, if the tenant asks for the log
	uint32_t weight; // of its fair share of an overloaded mux; 0: as many as the DIPs of its longest list
	struct vip_limits limits;
	enum overload_policy on_overload;
	uint32_t drain_s; // how long earlier owners of buckets are remembered, and drained DIPs keep their connections
	char network[NAME_BYTES]; // of its tenant, in which all its DIPs are members; "": none is a member
	bool is_private; // its address lies in a block of that network, and only members reach it
	bool is_reserved; // its tenant keeps the address while nothing uses it
	char preferred[NAME_BYTES]; // with stays_at_holder: the mux that holds the address whenever it can serve; "": none
	char sync_group[NAME_BYTES]; // likewise: the tenant's VIPs with this value, or with this name, have one holder
	// Only managers use these (pools/vip_name.h), but muxes get the name with stays_at_holder, and agents with
	// logs_connections. Each may be empty.
	char name[VIP_NAME_BYTES];
	char pool[NAME_BYTES];
	char owner[NAME_BYTES];
	uint32_t n_labels;
	struct label *labels;
	struct vip_announcement announced; // vip_config_equal ignores it
	uint8_t family; // 4 or 6 while a document that has the field is read; else 0
};

static inline bool vip_config_has_vm(const struct vip_config *vip)
{
	return !ip_addr_is_unspecified(&vip->vm.dip);
}

// In a mux's copy of the VIP: does its pool let this mux answer for it on the segment, and announce a route to it?
static inline bool vip_may_hold(const struct vip_config *vip)
{
	return vip_announcement_allows(&vip->announced, ADVERTISE_SEGMENT);
}

static inline bool vip_may_route(const struct vip_config *vip)
{
	return vip_announcement_allows(&vip->announced, ADVERTISE_BGP);
}

static inline bool vip_is_announced_alike(const struct vip_config *a, const struct vip_config *b)
{
	return fields_equal(&vip_announcement_record, &a->announced, &b->announced);
}

// Does it wait for an address of its pool or network? It then has 0.0.0.0 or ::, by its family. Only commands hold
// such VIPs.
bool vip_is_unplaced(const struct vip_config *vip);

// The addresses that it stands for: one, unless its VM has a prefix.
struct ip_prefix vip_config_prefix(const struct vip_config *vip);

// May hosts send to the VIP's VM past the muxes, where the settings allow Fastpath? Only muxes know endpoints and limits.
bool vip_config_is_fastpath_vm(const struct vip_config *vip);

// Frees the lists and the struct; NULL is fine.
void vip_config_destroy(struct vip_config *vip);

// A deep copy, NULL when memory is short.
struct vip_config *vip_config_clone(const struct vip_config *vip);

// Checks all rules of one document and sorts its lists; a snat policy of range_size 0, and a
// drain_s of 0, become the default ones. ERR_INVALID or ERR_LIMIT with the field and what is right; on
// failure the order of lists is unspecified, nothing else is changed.
NODISCARD int vip_config_validate(struct vip_config *vip, struct error *err);

bool vip_config_equal(const struct vip_config *a, const struct vip_config *b);

// What a DIP of the list is leased before it asks, and keeps when idle: of the document alone, so that managers and agents
// come to the same, and it is less when the list grows.
uint32_t vip_config_prealloc_ports(const struct vip_config *vip);

// Does any endpoint, the SNAT list or `vm` hold this DIP?
bool vip_config_has_dip(const struct vip_config *vip, const struct ip_addr *dip);

// NULL when there is none.
const struct endpoint *vip_config_lookup_endpoint(const struct vip_config *vip, uint8_t protocol, uint16_t port);
const struct endpoint_dip *endpoint_lookup_dip(const struct endpoint *e,
                                               const struct ip_addr *dip); // its first instance
const struct endpoint_dip *endpoint_lookup_backend(const struct endpoint *e, const struct ip_addr *dip, uint16_t port);

// Returns the backend of `other` that stands for backend `d` of `e`, or NULL. If both endpoints list the address once,
// the port may differ. `other` is another version of the endpoint, and may be NULL.
const struct endpoint_dip *endpoint_lookup_counterpart(const struct endpoint *other, const struct endpoint *e,
                                                       const struct endpoint_dip *d);

// The endpoint that packets to this port are for, also from the middle of its range; NULL: none.
const struct endpoint *vip_config_match_endpoint(const struct vip_config *vip, uint8_t protocol, uint16_t port);

// What names an endpoint in one text: "203.0.113.10 tcp 80", into NAME_BYTES; and back (ERR_INVALID).
const char *endpoint_key_format(const struct ip_addr *vip, uint8_t protocol, uint16_t port, char *buf);
NODISCARD int endpoint_key_parse(const char *text, struct ip_addr *ret_vip, uint8_t *ret_protocol, uint16_t *ret_port);

// Names the health of a backend, in NAME_BYTES: the endpoint's key, and then the port of an instance (0: it is none).
const char *health_key_format(const struct ip_addr *vip, uint8_t protocol, uint16_t port, uint16_t instance_port,
                              char *buf);
// Returns the instance's port in such a name, or 0. endpoint_key_parse reads the rest.
uint16_t health_key_instance_port(const char *text);

// "tcp", "udp", "any"; NULL for others. And back: 0 for an unknown name.
const char *protocol_name(uint8_t protocol);
uint8_t protocol_parse(const char *name);

// Has any endpoint `allow` or `deny`? NULL has none.
bool vip_config_has_access_lists(const struct vip_config *vip);
