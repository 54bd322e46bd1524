// Messages in the model's terms, and their bytes. With changes.h the only door to the generated protobuf-c code.
//
// Decoding checks everything that the model's types promise (lengths of addresses, names that fit, ports in 16 bits), so
// that what comes out may be used; rules of configuration are vip_config_validate's. Fuzz target: tests/fuzz/message/fuzz_message.c.
// Threads: none of it has state.
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/objects/connection.h"
#include "common/model/explain.h"
#include "common/model/objects/command.h"
#include "common/model/counters/counter.h"
#include "common/model/objects/health.h"
#include "common/model/objects/host_path.h"
#include "common/model/objects/query.h"
#include "common/model/objects/vip_edit.h"
#include "common/model/objects/vm_list.h"
#include "common/model/bgp_session.h"
#include "common/model/lineage.h"
#include "common/model/objects/live_report.h"
#include "common/model/load.h"
#include "common/model/uplink/uplink_status.h"
#include "common/model/routes/announce.h"
#include "common/model/fencing_token.h"
#include "common/wire/access.h"
#include "common/wire/capture.h"
#include "common/wire/issuer_change.h"
#include "common/wire/join.h"
#include "common/model/traffic_finding.h"
#include "common/model/trouble.h"
#include "common/model/trust/last_seen.h"
#include "common/model/walls/refusal.h"

#define MESSAGE_MAX_BYTES (1u << 20)

enum message_type {
	MESSAGE_PING = 1, // keeps a silent connection alive; not answered
	MESSAGE_ERROR,
	MESSAGE_REDIRECT,
	MESSAGE_SUBSCRIBE,
	MESSAGE_UPDATE,
	MESSAGE_ACK,
	MESSAGE_STATUS_REQUEST,
	MESSAGE_STATUS_REPLY,
	MESSAGE_COMMAND_REQUEST,
	MESSAGE_COMMAND_REPLY,
	MESSAGE_STATE_REQUEST,
	MESSAGE_NODES_REQUEST,
	MESSAGE_NODES_REPLY,
	MESSAGE_CLUSTER_REQUEST,
	MESSAGE_CLUSTER_REPLY,
	MESSAGE_FENCE, // leader to mux: withdraw your routes, or announce them again
	MESSAGE_SNAT_ASK, // agent to leader: requests for ports, leases that it returns
	MESSAGE_SNAT_REPLY, // leader to agent: what a request came to; the leases were sent before
	MESSAGE_LEASES_REQUEST,
	MESSAGE_LEASES_REPLY,
	MESSAGE_HEALTH, // agent to leader: what its probes found; not answered
	MESSAGE_EVENTS_REQUEST,
	MESSAGE_EVENTS_REPLY,
	MESSAGE_VERSIONS_REQUEST, // which versions of a VIP there were
	MESSAGE_VERSIONS_REPLY,
	MESSAGE_WAIT_REQUEST, // until all that are connected have acknowledged a version
	MESSAGE_WAIT_REPLY,
	MESSAGE_OVERLOAD, // mux to leader: it has more to do than it can, or no longer; not answered
	MESSAGE_TRANSFER_REQUEST, // to the leader, to hand over; answered by a COMMAND_REPLY
	MESSAGE_BACKUP_REQUEST, // the whole state
	MESSAGE_BACKUP_REPLY, // in parts
	MESSAGE_RESTORE_REQUEST, // a part; answered by a COMMAND_REPLY
	MESSAGE_STALE, // mux or agent to a manager: what it said comes from the past
	MESSAGE_PATH_ASK, // leader to mux: probe these hosts at once (host_path.h)
	MESSAGE_PATH_REPORT, // mux to leader, only after a PATH_ASK: which hosts it reaches; not answered
	MESSAGE_EXPLAIN_REQUEST, // to the leader, and from it to a mux or agent: what becomes of a packet?
	MESSAGE_EXPLAIN_REPLY,
	MESSAGE_CAPTURE_REQUEST, // to the leader, and from it to muxes and agents (capture.h)
	MESSAGE_CAPTURE_REPLY,
	MESSAGE_RENEW_ASK, // leader to a mux or agent: make a key, and send a request for its certificate
	MESSAGE_RENEW_REQUEST,
	MESSAGE_RENEW_REPLY,
	MESSAGE_SIGHTINGS_REQUEST, // which certificates are in use
	MESSAGE_SIGHTINGS_REPLY,
	MESSAGE_AUDIT_REQUEST, // answered by any manager, from its own files
	MESSAGE_AUDIT_REPLY,
	MESSAGE_SHARES_REQUEST, // what tenants use of the managers
	MESSAGE_SHARES_REPLY,
	MESSAGE_FINDINGS_REQUEST, // where clients fail
	MESSAGE_FINDINGS_REPLY,
	MESSAGE_JOIN_REQUEST, // only from a newcomer (conn.h)
	MESSAGE_JOIN_REPLY,
	MESSAGE_VIP_EDIT_REQUEST, // answered by a COMMAND_REPLY
	MESSAGE_LEAVE_REQUEST, // a shared node drains or removes itself; answered by a COMMAND_REPLY
	MESSAGE_ACCESS_REQUEST, // access.h
	MESSAGE_ACCESS_REPLY,
	MESSAGE_ISSUER_REQUEST, // issuer_change.h
	MESSAGE_ISSUER_REPLY,
	MESSAGE_REPAIR_REQUEST, // to one manager, leader or not; answered by a COMMAND_REPLY
	MESSAGE_SAMPLE_REQUEST, // leader to an agent: has this DIP served clients just now?
	MESSAGE_SAMPLE_REPORT,
	MESSAGE_VIP_MOVE_REQUEST, // to the leader, which passes it on to the active mux; answered by a COMMAND_REPLY
	MESSAGE_INVITATION, // a new leader to a node, on a standby link: subscribe on this connection
	MESSAGE_CONNECTIONS_REQUEST, // to the leader, and from it to agents (connection.h)
	MESSAGE_CONNECTIONS_REPLY,
	MESSAGE_OWNER_REPORTS, // agent to leader: where backends have moved flows; not answered
	MESSAGE_CLOSE_REQUEST, // to the leader; answered by a CONNECTIONS_REPLY
	MESSAGE_VM_LIST_REQUEST, // only at an agent's socket
	MESSAGE_VM_LIST_REPLY,
	MESSAGE_ARCHIVE_REQUEST, // answered by any manager with an AUDIT_REPLY (manager/audit/archive.h)
	MESSAGE_USAGE_REPORT, // agent to leader: closed rows of usage; answered by a COMMAND_REPLY once they are stored
	MESSAGE_SAVED_STATE_REQUEST, // to the leader, and from it to a node of a lost site
	MESSAGE_SAVED_STATE_REPLY,
};

enum node_role { ROLE_NONE = 0, ROLE_MUX = 1, ROLE_AGENT = 2 };

#define CLUSTER_COUNTERS_MAX 256 // of a manager. manager/io/server/queues.c does not compile if they do not fit
constexpr size_t BACKUPS_DIR_BYTES = 1024 + sizeof "-backups";

struct snat_destination {
	struct ip_addr addr;
	uint16_t port;
	uint8_t protocol;
	uint32_t n_ports; // in use towards it
};

#define SNAT_BUSIEST 5

struct dip_snat { // the SNAT of a DIP, as its agent sees it
	uint32_t leased_ports;
	uint32_t used_ports; // that have a flow
	uint32_t flows;
	uint32_t held_packets; // that wait for a range
	uint64_t refused; // connections that found no port
	uint32_t n_busiest;
	struct snat_destination busiest[SNAT_BUSIEST];
};

struct dip_status {
	struct ip_addr dip;
	char state[32]; // "attached", "missing-interface"
	uint32_t flows; // load-balanced ones that the agent remembers
	struct dip_snat snat; // all 0 when it has none
};

// How much of a status is wanted.
enum status_detail {
	DETAIL_FULL,
	DETAIL_NONZERO, // without the counters that are 0
	DETAIL_BRIEF, // what `anantactl status` judges (common/io/rpc/status_report.h)
	DETAIL_LIVE, // the state and `live`; only for a manager that has no leader
};

// Nodes are listed by role, then by name.
struct node_name {
	enum node_role role;
	char name[NAME_BYTES];
};

// The DIPs that are attached on a host, as far as the reader sees them.
struct host_census {
	bool is_known;
	uint32_t n_attached;
	uint32_t n_with_block; // of ports of the host's outside address
	uint32_t n_without_block; // although it has one of their family
	uint32_t drain; // enum host_drain; also in a brief status, which has no counts
};

struct nodes_request {
	enum node_role role;
	char name[NAME_BYTES]; // "": all
	char interface[NAME_BYTES]; // as of STATUS_REQUEST, for hosts
	enum status_detail detail;
	uint32_t n_only; // 0: all
	struct node_name *only;
	bool is_paged; // the answer may end early, and then says where the next page begins
	struct node_name from;
	struct ip_addr arrivals_of; // as of STATUS_REQUEST
	uint32_t vip_page; // as of STATUS_REQUEST
	struct traffic_ask traffic;
	// In the following filters, 0 or "" lets all pass.
	uint32_t limit; // of a page
	char prefix[NAME_BYTES];
	char text[NAME_BYTES]; // a part of the name
	char state[NAME_BYTES]; // see manager/io/queries/nodes_batch.h
};

struct node_status {
	char name[NAME_BYTES];
	enum node_role role;
	char state[32];
	uint64_t version; // of the configuration in use
	char program_version[32];
	uint32_t n_counters;
	struct counter *counters;
	uint32_t n_dips;
	struct dip_status *dips;
	uint32_t n_talkers;
	struct vip_load *talkers; // of a mux: up to LOAD_TALKERS_MAX VIPs, those with the most packets first
	struct ip_addr arrivals_of; // that was asked for; not sent
	struct vip_arrivals arrivals; // of a mux, with DETAIL_BRIEF
	struct announce_status announce; // of a mux
	uint32_t n_unused;
	struct ip_addr *unused; // likewise: VIPs for clients that have had no packet, ascending from arrivals_of
	struct path_sum reach; // of a host: what muxes say of it; from the leader
	char spreading[16]; // of a mux: a word of common/model/objects/spreading.h
	char spreading_host[NAME_BYTES]; // the first host that prevents it, or ""
	uint32_t n_paths;
	struct host_path *paths; // of a mux: up to PATHS_SHOWN_MAX hosts that it does not reach, the worst first
	uint32_t n_troubles;
	struct trouble *troubles; // what it knows to be wrong with itself; whole in every status
	uint32_t n_sessions;
	struct bgp_session *sessions; // of a mux, with routers
	uint32_t n_uplinks;
	struct uplink_status *uplinks; // not with DETAIL_BRIEF
	uint32_t n_gateways;
	struct gateway_status *gateways; // likewise
	uint32_t n_groups;
	struct group_refusals *groups; // of a host: security groups that have refused something
	uint32_t n_refused;
	struct refusal *refused; // of the VM behind `interface`, the latest first
	char interface[NAME_BYTES]; // that a host was asked for; not sent
	char refusal[CAUSE_BYTES]; // why no VM may be attached to that; "": one may, or it was not asked
	char move_obstacle[EVENT_CAUSE_BYTES]; // why the VM that is expected there cannot move yet; "": it can
	enum status_detail detail; // that was asked for; not sent
	uint32_t vip_page; // likewise
	uint32_t n_vip_pages; // of a mux that was asked for one of them; else 0
	bool is_report; // the host sends another one when this one no longer holds
	uint32_t
		n_alike; // from the leader, with DETAIL_BRIEF: so many further hosts are as well as this one, and are left out
	const struct traffic_ask *traffic_ask; // not sent; NULL: no rows are asked for
	struct traffic_page traffic;
	struct traffic_failures failures; // only from manager_link_report_failures
	struct live_report live;
	struct host_census census; // from the leader, but not with DETAIL_BRIEF
};

#define SUBSCRIBE_GATEWAYS_MAX 16

struct gateway_info {
	struct ip_addr addr;
};

struct subscribe {
	enum node_role role;
	struct node_info node;
	uint64_t cluster_id;
	uint64_t have_version;
	uint64_t have_lease_version;
	uint64_t lease_digest; // of the leases that an agent holds; 0: it needs them all
	char program_version[32];
	uint32_t n_gateways;
	struct gateway_info gateways[SUBSCRIBE_GATEWAYS_MAX]; // of its configuration
	struct log_position position; // of the state that is held
	bool sends_max_ttl; // of a mux: as in its node_info, as soon as it serves its first update
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_LOCATOR_PREFIXES]; // of a host: as in its node_info, once networks.locators is on
};

static inline bool subscribe_has_prefixes_of(const struct subscribe *sub, const struct node_info *host)
{
	for (uint32_t i = 0; sub->n_prefixes == host->n_prefixes && i < sub->n_prefixes; i++)
		if (ip_prefix_compare(&sub->prefixes[i], &host->prefixes[i]) != 0)
			return false;
	return sub->n_prefixes == host->n_prefixes;
}

static inline void subscribe_copy_prefixes(const struct subscribe *sub, struct node_info *host)
{
	host->n_prefixes = sub->n_prefixes;
	memcpy(host->prefixes, sub->prefixes, sizeof host->prefixes);
}

struct update {
	uint64_t from_version; // 0: a snapshot
	uint64_t to_version;
	bool more;
	struct change_list changes;
	uint64_t lease_version; // the leases are then those of this version
	bool replaces_leases; // `leases` are all; else they are those that changed
	struct lease_list leases; // those that have ended say so
	struct query_page page; // of the answer to a query
	struct log_position position; // the leader's, for subscribers
};

static inline bool update_is_snapshot(const struct update *u)
{
	return u->from_version == 0;
}

// Does the update bring an agent the leases of all DIPs whose changes it has been told of?
static inline bool update_renews_leases(const struct update *u)
{
	for (uint32_t i = 0; i < u->leases.n; i++)
		if (lease_is_renewal(&u->leases.items[i]))
			return true;
	return u->replaces_leases;
}

struct snat_pool_status {
	struct ip_addr vip;
	uint32_t n_ports; // that can be leased
	uint32_t n_held;
	uint32_t n_quarantined;
};

struct leases_request {
	struct ip_addr vip; // unspecified: of all VIPs
	uint16_t port; // 0: any
	uint64_t at_ms; // 0: now, and of a port also all that the log knows
	struct ip_addr dip; // unspecified: of all DIPs
	bool takes_runs; // else each range is a record
	struct ip_addr from_vip; // unspecified: the first
	uint32_t enough; // the list may end at a VIP once it has so many records after from_vip; 0: never
};

struct leases_reply {
	struct lease_list leases;
	uint32_t n_pools;
	struct snat_pool_status *pools;
	uint64_t log_since_ms; // what ended before is not known any more
	bool has_archive; // the manager answers an ARCHIVE_REQUEST
	bool more; // another reply to the same request follows
};

// How far a replica has come that began without data.
enum replica_stage {
	STAGE_MEMBER, // it has data
	STAGE_NEW, // it has none
	STAGE_READY, // it has none, and has seen all others of its configuration without any: a cluster may begin
};

struct cluster_reply {
	uint64_t id;
	bool is_leader;
	uint64_t leader_id; // 0: none known
	uint64_t term;
	uint64_t applied_index;
	uint64_t version;
	uint64_t cluster_id;
	char program_version[32];
	uint32_t n_replicas;
	struct replica_info replicas[REPLICAS_MAX];
	uint32_t n_subscribers;
	uint32_t n_counters;
	struct counter counters[CLUSTER_COUNTERS_MAX]; // of this replica, since it started
	enum replica_stage stage;
	uint64_t last_manager; // the highest number that a manager ever had
	uint64_t digest; // of the whole state, when it was asked for: equal states have equal ones
	struct lineage lineage;
	bool is_yielding; // it has given up its history, and is about to stop
	uint32_t n_rivals;
	struct rival rivals[RIVALS_MAX];
	struct log_report log;
	char backups_dir[BACKUPS_DIR_BYTES]; // on the manager's machine
};

// A part of the state that a mux or agent has kept of a lost site (manager/io/backups/saved_states.h).
struct saved_state {
	uint64_t cluster_id; // of a request: the lost site
	uint32_t node_idx; // the leader numbers the nodes as they come
	uint32_t n_nodes; // of the leader's reply, like the next two
	enum node_role role; // ROLE_NONE: that node has not come yet, or is gone
	char name[NAME_BYTES];
	struct state_part part; // a request has only its number
};

enum repair_step {
	REPAIR_NONE,
	REPAIR_FOUND, // a server's manager that has no data begins a new cluster alone
	REPAIR_SUPERSEDE, // a restored cluster is the site itself, and not a copy of it
	REPAIR_YIELD, // the manager gives up its history for that of the manager at `address`
	REPAIR_FORGET, // the leader stops looking for a rival at `address`
};

struct repair_request {
	enum repair_step step;
	char address[ENDPOINT_TEXT_BYTES];
};

#define LAGGARDS_MAX 64 // that are named

struct laggard {
	enum node_role role;
	char name[NAME_BYTES];
	uint64_t version; // that it has acknowledged
	bool is_connected; // false: it is known, and not waited for
};

struct wait_reply {
	bool is_done; // all that are connected have acknowledged
	uint32_t n_acked;
	uint32_t n_late; // connected, and behind
	uint32_t n_away; // not connected
	uint32_t n_laggards; // the first of both
	struct laggard laggards[LAGGARDS_MAX];
};

#define AUDIT_KEY_BYTES 57 // manager/audit/audit_key.h

// A request names what it wants and where to begin: at first all 0, then where the last reply has ended.
struct audit_page {
	uint64_t since_ms;
	char who[IDENTITY_TEXT_BYTES]; // ROLE/NAME, or a role alone; "": anybody
	uint32_t series;
	uint64_t file;
	uint64_t offset;
	char *lines; // of a reply: JSON, one record a line; NULL: none
	bool more;
	// The range of keys that is wanted; "": it is open.
	char first[AUDIT_KEY_BYTES];
	char last[AUDIT_KEY_BYTES];
	// Only for the archive:
	uint32_t kind; // enum audit_series_kind
	char text[NAME_BYTES]; // that a line must contain
	uint16_t port; // 0: any
	uint64_t after_seq; // the events between this one and last_seq are counted in n_kept
	uint64_t last_seq;
	uint64_t enough_seq; // later events are not sent; 0: all are
	uint64_t n_kept; // this and the rest are of a reply
	uint64_t manager;
	uint64_t gap_since_ms; // a gap that no line mentions
	uint64_t gap_until_ms; // 0: there is none
};

#define SHARES_PER_REPLY 4096

struct shares_request {
	uint32_t skip;
	char from[NAME_BYTES]; // the first tenant
	char text[NAME_BYTES]; // a part of their names
	uint32_t limit; // 0: SHARES_PER_REPLY
};

struct tenant_share {
	char tenant[NAME_BYTES];
	uint64_t history_bytes; // of past versions
	uint64_t events; // that are kept
	uint64_t connections; // to the leader
	uint64_t requests; // counters of the leader
	uint64_t delayed;
	struct quota_usage usage;
	uint64_t document_bytes;
};

struct message {
	enum message_type type;
	uint64_t request_id; // a reply carries that of its request; 0: no reply is expected
	uint64_t term; // of the leader that sent it; 0 from others
	uint64_t state_version; // of that leader
	uint32_t schema; // that a subscriber or a client knows; of a leader: that the state is at
	struct fencing_token fencing_token; // from muxes and agents; a leader repeats the term (fencing_token.h)
	struct bearer bearer; // from gateways
	uint64_t issuer_generation; // SUBSCRIBE, JOIN_REQUEST: of the sender's list of issuers; 0: it knows no lists
	bool is_for_reading; // the request is no part of a change, so a tenant needs the verb "read"
	bool has_networks; // from a leader: `networks.prefixes` is set, so a client may have to translate DIPs
	// A manager that has no leader may answer this read from its own copy of the state. In a CLUSTER_REQUEST, a node
	// offers its status for such reads (common/io/rpc/manager_link_standby.c).
	bool accepts_copy;
	uint64_t copy_of; // of a reply from such a copy: that manager's number
	bool wants_status_links; // from a leader: the node is to offer its status when it loses the leader
	// From a leader: the node is to keep standby links. In a node's CLUSTER_REQUEST: this connection is one. In the
	// reply: the manager will send an INVITATION if it comes to lead.
	bool standby;
	bool is_urgent; // with a node's `standby`: its VMs wait for SNAT ports
	uint32_t ping_ms; // with an agent's update: how often it is to ping from its acknowledgement on; 0: as usual
	uint64_t history; // with a node's update or an INVITATION: equal for all leaders since a recovery or restore
	struct time_spans uncertain_times; // of a reply with dates from the past
	union {
		uint32_t pause_ms; // PING
		struct error error;
		char leader[ENDPOINT_TEXT_BYTES]; // REDIRECT: ADDRESS:PORT, "" when none is known
		struct subscribe subscribe;
		struct update update;
		struct {
			uint64_t version; // COMMAND_REPLY
			bool is_unchanged; // everything was so already
			struct member_address members[2]; // of IPv4 and IPv6, if the first change names a network
		};
		struct {
			uint64_t version;
			uint64_t lease_version;
		} ack;
		struct node_status status; // STATUS_REPLY
		struct {
			struct change_list changes; // COMMAND_REQUEST
			struct snat_op_list ops; // COMMAND_REQUEST, SNAT_ASK
			struct command_terms terms; // COMMAND_REQUEST
		};
		struct {
			struct ip_addr vip; // unspecified: the whole state is asked for, else what concerns this VIP
			uint32_t n_dips;
			struct ip_addr *dips; // that it has, or is to have
			bool wants_trust; // the objects of object_is_of_trust, too
			bool wants_owners; // bindings and the addresses of stopped VMs, too
			struct query query; // if it has a kind: in place of all the above
		} state_request;
		struct nodes_request nodes_request;
		struct {
			char interface[NAME_BYTES]; // STATUS_REQUEST: may a VM be attached to it? "": that is not asked
			struct ip_addr arrivals_of; // the VIP of a mux's `arrivals`
			enum status_detail detail;
			struct traffic_ask traffic;
			uint32_t vip_page; // whose counters a mux sends, from 1; 0: those of its first VIPs (mux/io/status.h)
		};
		struct {
			uint32_t n;
			struct node_status *items;
			bool more; // another reply to the same request follows
			struct node_name next; // where the next page begins; ROLE_NONE: there is none
		} nodes;
		struct cluster_reply cluster;
		bool is_fenced; // FENCE
		struct {
			struct ip_addr dip;
			uint64_t seq;
			uint32_t n_ports; // granted
			struct error err; // code 0, or why not
		} snat_reply;
		struct leases_request leases_request;
		struct leases_reply leases;
		struct health_report health;
		struct owner_reports owner_reports;
		struct vm_list vm_list;
		struct usage_rows usage; // USAGE_REPORT
		uint64_t after_seq; // EVENTS_REQUEST: events after this one; 0: all that are kept
		struct {
			struct event_list events; // EVENTS_REPLY
			uint64_t last_seq; // of the newest event
			uint64_t n_lost; // events after after_seq that are no longer kept
			bool has_archive; // the manager answers an ARCHIVE_REQUEST
		};
		struct {
			struct ip_addr vip;
			uint64_t version; // 0: all, without their configurations
		} versions_request;
		struct vip_version_list versions; // VERSIONS_REPLY
		struct {
			uint64_t version;
			uint32_t timeout_ms;
		} wait_request;
		struct wait_reply wait;
		struct vip_edit vip_edit;
		struct overload_report overload; // OVERLOAD
		struct {
			struct path_list paths; // PATH_ASK, PATH_REPORT
			bool is_whole; // PATH_REPORT: what the leader had of this mux is replaced
			bool takes_ranges; // PATH_ASK
			struct path_range path_range; // PATH_REPORT
		};
		struct { // CLUSTER_REQUEST
			bool wants_digest;
			struct cluster_reply sender; // a manager describes itself. With id 0 it has at most the sender's clocks
		};
		struct repair_request repair;
		struct saved_state saved_state;
		struct vip_move vip_move;
		struct dip_sample sample; // SAMPLE_REQUEST, SAMPLE_REPORT
		uint64_t transfer_to; // TRANSFER_REQUEST: a replica, or 0 for any
		struct state_part state_part; // BACKUP_REPLY, RESTORE_REQUEST
		struct explain_query explain; // EXPLAIN_REQUEST
		struct explain_answer explained; // EXPLAIN_REPLY
		struct capture_request capture_request;
		struct capture_reply capture;
		struct connections_request connections_request;
		struct connections_reply connections;
		struct {
			char *pem; // RENEW_REQUEST, RENEW_REPLY; NULL: none
			char *authorities; // with the leader's RENEW_REPLY
		};
		struct issuer_change issuer_change;
		uint32_t skip; // SIGHTINGS_REQUEST
		struct shares_request shares_request;
		struct {
			uint32_t n;
			struct sighting *items;
			bool more; // there are others behind these
		} sightings;
		struct audit_page audit;
		struct join_request join_request;
		struct join_reply join_reply;
		struct access_request access_request;
		struct access_reply access_reply;
		bool only_drains; // LEAVE_REQUEST
		struct findings_request findings_request;
		struct traffic_findings findings;
		struct {
			uint32_t n;
			struct tenant_share *items;
			bool more; // there are others behind these
		} shares;
	};
};

// As the envelope in proto/ananta.proto names it: "backup_request".
const char *message_type_name(enum message_type type);

// Frees what the message owns, not the message itself; it may be finished twice.
void message_fini(struct message *m);

void node_status_fini(struct node_status *status);

// The envelope's bytes (without the length of the frame), in memory of the caller's to free with memory_free.
// ERR_LIMIT when it would pass MESSAGE_MAX_BYTES, ERR_NO_MEMORY.
NODISCARD int message_encode(const struct message *m, uint8_t **ret_bytes, size_t *ret_n);

// Encodes a message whose body is encoded already, so that many receivers cost one encoding of it. `body` is the result
// of message_encode for a message that has only a type and a body. `header` gives the other fields. Results as above.
NODISCARD int message_encode_with_body(const struct message *header, const uint8_t *body, size_t n_body,
                                       uint8_t **ret_bytes, size_t *ret_n);

// ERR_MALFORMED with what is wrong; ERR_NO_MEMORY. *ret_message is for message_fini on success only; on failure it has the request_id, as far as
// that could be read (else 0), so that who sent it can be told.
NODISCARD int message_decode(const uint8_t *bytes, size_t n, struct message *ret_message, struct error *err);
