// The whole world of one run: real cores of manager, muxes and agents, and around them a clock, links, routers, clients and VMs.
//
//   client --link--> router --ECMP--> mux core --link--> agent core --> VM          every arrow is bytes of a frame
//   client <--------------link------------------------- agent core <--- VM
//   server <--------------link------------------------- agent core <--- VM          outbound, with SNAT (tests/sim/snat.h)
//   server --link--> router --ECMP--> mux core --link--> agent core --> VM
//   operator --> cluster_state_apply --> distribution per node --delay--> store --> mux tables, agent configuration
//
//   managers.c  the state, its operator's commands, and what each node is sent and when
//   mux.c       a mux: store, tables, pipeline;   host.c  a host: store, configuration, agent, its VMs' ports
//   network.c   links and routers;                packets.c  frames in flight
//   client.c    connections from the side that opens them: clients, or VMs of outbound ones
//   vm.c        from the side that answers: VMs, or servers outside (server.c)
//   machine.c   the kernel of a server with a shared uplink;   filters.c  a program's filters in it
//   rivals.c    other designs, in place of the cores of muxes and agents
//   inner.c     what must hold of connections between VMs, with Fastpath
//   networks.c  the addresses of VMs, and private networks;   locators.c  their locators
//   overload.c  floods, and what a mux can do;   churn.c     the trouble;   report.c  what is said at the end;   trace.c  what happened to one connection
//
// One thread; the only clock is sim->now_us, the only randomness the streams below. A run is a function of its options.
#pragma once

#include "common/packet/addr_handles.h"
#include "common/base/mono.h"
#include "common/packet/signed/pin.h"
#include "manager/core/state/cluster_state.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/state/owner_intake.h"
#include "manager/core/state/locator_plan.h"
#include "tests/sim/counts.h"
#include "tests/sim/ip.h"
#include "tests/sim/options.h"
#include "tests/sim/queue.h"
#include "tests/sim/random.h"
#include "tests/sim/tcp.h"

#define NONE UINT32_MAX
#define EPOCH_MS 1800000000000ull // the managers' clock then
enum event_kind {
	EVENT_PACKET, // index: of the packet
	EVENT_CLIENT, // a connection's timer
	EVENT_HALF, // a VM's half's timer
	EVENT_ARRIVAL, // the next connection begins
	EVENT_UPDATE, // of a node: what the managers sent has come
	EVENT_NODE, // of a node: it comes back, or goes on after it hung
	EVENT_ROUTER, // of a router: what it knows of the muxes changes
	EVENT_CHURN, // an item of the plan
	EVENT_LATER, // what a churn action put off
	EVENT_TICK, // every 100 ms: agents expire flows
	EVENT_LEADER, // a manager leads again
	EVENT_FLUSH, // of a host: the end of its agent's turn, in which it sends pins
	EVENT_PINS, // a datagram of pins comes to a mux
	EVENT_MESSAGE, // between a node and the leader
	EVENT_CONNECT, // a node that lost its connection to the leader makes another one
	EVENT_BATCH, // operations on leases are committed
	EVENT_STEP, // of the leader: time alone brings something to do
	EVENT_FLOOD, // each ms of one
	EVENT_MOVE, // of a live migration
	EVENT_WAKE, // of a node: its worker reads the frames that the filters have handed over
};

#define EVENT_INDEX_BITS 27
#define EVENT_INDEX_MASK ((1u << EVENT_INDEX_BITS) - 1)

// ---- Packets in flight ----

enum place { AT_MUX, AT_HOST, AT_CLIENT, AT_SERVER };

#define PACKET_HEADROOM 160 // for what agents and muxes write in front

struct previous_owner {
	uint32_t dip; // NONE: none
	uint64_t until_us; // Beamer: when it lost the bucket
};

struct rival_header { // stands for the tunnel of another design (rivals.h)
	uint32_t dip;
	uint32_t n_hops;
	struct previous_owner previous; // Beamer's, or GLB's secondary
};

struct sim_packet {
	uint32_t idx; // of itself
	uint32_t next_free;
	struct sim_packet *next_in_ring;
	uint32_t to_idx;
	uint32_t sender; // the VM, of a frame in the ring of a host with --vms
	uint8_t to; // enum place
	uint16_t offset; // of the frame in bytes[]
	uint16_t len;
	bool is_detoured; // an agent has sent it on
	bool is_message; // between agents, or of a flood: of no connection
	bool is_flood;
	bool went_by_mux;
	bool is_relayed; // it is for a member without a route, so it goes to a mux
	be32 meant_dip; // of the member to whose locator it was sent; 0: none
	uint32_t outbound; // the connection that it truly is of, when a VM opened that; NONE
	uint32_t answerer; // of an inner connection: the VM that was called, and sent it; NONE
	uint32_t n_sent; // of an inner one: the how manieth of its direction; 0: an agent made it
	struct rival_header rival;
	uint8_t bytes[PACKET_HEADROOM + 256]; // an agent writes names behind what it sends on
};

#define PACKET_CHUNK 4096
#define PACKET_CHUNKS_MAX 4096

struct packet_pool { // grows by chunks, so that packets stay where they are
	uint32_t n_chunks;
	uint32_t free_head;
	struct sim_packet *chunks[PACKET_CHUNKS_MAX];
};

// ---- Connections ----

// Those from CONN_FINISHED on are over. Of outbound ones only: CUT by an operator who revoked its lease, REFUSED for want of ports.
enum connection_state {
	CONN_NEW,
	CONN_OPENING,
	CONN_LIVE,
	CONN_FINISHED,
	CONN_BROKEN,
	CONN_DIED,
	CONN_CUT,
	CONN_REFUSED
};

struct connection {
	struct tcp_end tcp;
	uint64_t event_us; // when its pending event comes; 0: none. Other events of it are stale.
	uint64_t next_us; // when it asks again; 0: it waits for the answer
	uint64_t answered_us; // of UDP: when its VM last answered
	uint64_t asked_us; // when its last SYN or datagram left
	uint32_t first_half; // at VMs; NONE: none
	uint32_t vm; // to which it is connected; NONE: not yet
	uint32_t target; // the DIP to which a mux last sent a packet of it; NONE
	uint32_t vip; // of an outbound one: the server
	uint32_t think_us; // between an answer and the next request
	uint32_t n_expected; // segments that all requests until now ask for
	uint16_t n_requests; // still to come
	uint16_t n_reuses; // the connections that will follow from its port
	uint8_t protocol;
	uint8_t state; // enum connection_state
	bool was_moved; // a mux chose another DIP for it than its own
	bool was_offered; // its owner has offered its SYN to a candidate
	bool has_left; // a VM that was avoided, which still has its flow
	bool was_opened;
	bool comes_again; // from the same port: its VM is gone
	bool waits_for_rst; // likewise, when it is told
	bool reuses_port; // it has finished, and the next connection from its port begins at next_us
	bool is_closed_by_vm; // the VM sends the first FIN, and keeps its half in TIME_WAIT
	bool is_followed;
	bool is_outbound; // `vm` opens it, from `port`
	bool is_inner; // to an endpoint of `vip`, in the data centre, and not to a server outside
	bool is_private; // an inner one, to the private twin of `vip`
	uint32_t called; // the VM that answers an inner one; NONE: none yet
	uint32_t n_sent[2]; // packets of an inner one: of who opened it, of who was called
	uint32_t n_arrived[2][2]; // the last that came, of those: straight, by a mux
	uint8_t refusal; // enum drop_reason: why the agent has no port for it
	uint16_t port;
	be16 snat_port; // with which it left last; 0: it never has
	be32 snat_vip;
};

// What one VM, or one server, knows of a connection that it did not open.
struct half {
	struct tcp_end tcp;
	uint64_t event_us;
	uint32_t connection;
	uint32_t vm; // NONE: a server has it
	uint32_t next; // of the same connection, or free
	uint32_t next_at_server; // in the same chain of its table
	be32 peer; // of a server's, and of inner connections: who speaks to it
	be16 peer_port;
	uint16_t server;
	bool is_used;
};

// ---- Machines ----

// What the managers know of a node, and it of them.
struct subscriber {
	struct distribution distribution;
	struct distribution_update update; // on its way
	bool has_update;
	bool is_connected;
	uint32_t generation; // of the connection: what was sent on one that is no more is lost
	uint64_t last_down_us; // when what was sent last comes: nothing overtakes on a connection
	uint64_t last_up_us;
	uint64_t have_lease_version; // what the node says that it holds
	uint64_t left_version; // of the state, when its last connection ended
	uint64_t due_us; // when it comes
	uint64_t late_until_us; // what is sent until then comes late
	uint64_t late_us; // by this much
};

struct mux_core; // the real one, and what it needs: mux.c
struct mux_limits; // what it can do: overload.c
struct mux_worker;
struct mux_tables;
struct agent;
struct agent_packet;
struct host_core; // likewise: host.c
struct agent_side; // its SNAT: agent_snat.c

struct sim_mux {
	char name[NAME_BYTES];
	be32 address;
	bool is_alive;
	bool has_tables; // it announces its VIPs, unless it is fenced
	bool is_fenced;
	bool is_restarting; // its process is away, and routers go on sending to its server
	uint64_t excused_version; // leases up to this one a leader has given without it
	uint64_t hangs_until_us;
	uint64_t back_us; // when it comes back after it died; 0: it lives, or stays away
	struct subscriber subscriber;
	struct store store;
	struct mux_core *core;
};

struct sim_host {
	char name[NAME_BYTES];
	be32 address;
	bool is_alive;
	uint64_t down_until_us; // the agent restarts
	bool keeps_flows; // and attaches to the flow table that the one before it left
	int64_t clock_us; // how far its wall clock is off
	struct subscriber subscriber;
	struct store store;
	struct host_core *core;
	struct agent_side *snat; // NULL: in a run without outbound connections
};

#define PIN_FRAME_BYTES (ETH_BYTES + IP6_BYTES + 8 + PIN_MESSAGE_BYTES_MAX)

struct pin_frame { // on its way
	uint32_t mux;
	uint32_t n_bytes;
	uint32_t next_free;
	uint8_t bytes[PIN_FRAME_BYTES];
};

struct sim_vm { // its index is the DIP's
	uint32_t host;
	uint32_t routed; // the host that the network sends its packets to
	uint32_t vip;
	bool is_migrating;
	bool is_paused;
	bool is_alive;
	bool is_in; // in the VIP's configuration
	bool is_drained;
	bool is_flapping;
	uint16_t weight;
	uint16_t n_opened; // outbound connections: the next one's port
	uint64_t asks_us; // since when a request of its agent is not answered; 0: none is
	uint64_t ask_seq;
	uint64_t route_due_us; // with locators: routers know its own route no earlier
};

struct sim_router {
	uint64_t hash_seed;
	uint64_t changes_us; // when it next looks at who announces; 0: it is up to date
	uint32_t n_next_hops;
	uint32_t next_hops[64];
};

struct flood { // the last one
	struct random dice;
	uint32_t vip;
	uint32_t pps;
	uint64_t n_sent;
	uint64_t began_us;
	uint64_t until_us;
};

// What a churn action does in a second part.
enum later_kind {
	LATER_DIPS_BACK,
	LATER_DIP_FAILS,
	LATER_DIP_RETURNS,
	LATER_HOST_OUT,
	LATER_VIP,
	LATER_VM_BACK,
	LATER_HOST_SILENT,
	LATER_HOST_DEAD
};

struct later {
	enum later_kind kind;
	uint32_t idx;
	bool is_used;
};

#define LATER_MAX 4096

struct sim {
	struct sim_options options;
	uint64_t start_us; // of the virtual clock
	uint64_t now_us;
	struct event_queue queue;
	struct random net;
	struct random config_delays;
	struct random trouble;
	struct random kernels;
	struct addr_handles *handles; // of all agents: one process
	struct packet_pool packets;

	uint32_t n_pin_frames;
	uint32_t pin_frames_capacity;
	uint32_t free_pin_frame;
	struct pin_frame *pin_frames;

	struct cluster_state state;
	struct owner_intake intake;
	uint64_t intake_due_us;
	uint64_t leaderless_until_us;
	uint64_t keys_version; // of the state, with which the cluster's keys last changed
	struct locator_plan locator_plan;
	uint64_t next_plan_us;
	struct leader *leader; // its work on leases; NULL: in a run without outbound connections
	struct truth *truth;
	struct explained *explained; // NULL: nobody is asked
	struct rivals *rivals; // NULL: Ananta runs
	struct links *links;
	struct migrations *migrations;
	struct server_faults *failover;
	struct writers *writers; // NULL without --ordered
	uint32_t *servers; // heads of the chains of servers' halves
	uint64_t ends_us; // when all connections are over, and what waits has had time to settle; 0: not yet

	struct sim_mux *muxes;
	struct sim_host *hosts;
	struct machine *machines;
	struct sim_vm *vms;
	struct sim_router *routers;

	struct connection *connections;
	uint32_t n_begun;
	uint32_t n_over; // finished, broken or died
	struct half *halves;
	uint32_t n_halves;
	uint32_t halves_capacity;
	uint32_t free_half;

	struct later laters[LATER_MAX];
	struct flood flood;
	struct sim_stats stats;
	uint32_t n_broken_ids;
	uint32_t broken_ids[1000];
	FILE *trace; // NULL: nobody is followed
	const uint32_t *follow;
	uint32_t n_follow;
	uint64_t arrivals_us; // when the first connection begins
	uint64_t event_us; // when the plan last did something
};

// ---- Addresses ----

#define CLIENT_BASE 0x64400000u // 100.64.0.0/10
#define VIP_BASE 0xc6120000u // 198.18.0.0/15
#define DIP_BASE 0x0a400000u // 10.64.0.0
#define MUX_BASE 0x0a100001u
#define HOST_BASE 0x0a200001u
#define GATEWAY 0x0a000001u
#define SERVER_BASE 0xcb007100u // 203.0.113.0/24
#define SERVERS 16
#define SERVER_TCP_PORT 443
#define SERVER_UDP_PORT 53
#define CLIENT_PORT 10000
#define VIP_TCP_PORT 80
#define VIP_UDP_PORT 53
#define VM_TCP_PORT 8080
#define VM_UDP_PORT 5353

static const struct mac router_mac = { { 2, 0, 0, 0, 0, 1 } };
static const struct mac host_mac = { { 2, 0, 0, 0, 0, 3 } };

static inline struct ip_addr sim_addr(const struct sim *s, be32 number)
{
	return ip_of_number(number, s->options.is_ip6);
}

static inline be32 connection_address(uint32_t connection)
{
	return be32_from(CLIENT_BASE + (connection >> 8));
}

static inline be16 connection_port(uint32_t connection)
{
	return be16_from((uint16_t)(CLIENT_PORT + (connection & 255)));
}

static inline uint32_t connection_of(be32 address, be16 port)
{
	return (be32_to(address) - CLIENT_BASE) << 8 | (uint32_t)(be16_to(port) - CLIENT_PORT);
}

static inline be32 vip_address(uint32_t vip)
{
	return be32_from(VIP_BASE + vip);
}

static inline be32 server_address(uint32_t server)
{
	return be32_from(SERVER_BASE + server);
}

static inline struct mac vm_mac(uint32_t vm)
{
	return (struct mac){ { 2, 1, 0, 0, (uint8_t)(vm >> 8), (uint8_t)vm } };
}

// The VM that answers it; NONE: none yet, or a server.
static inline uint32_t connection_answerer(const struct connection *c)
{
	return c->is_inner ? c->called : c->vm;
}

static inline bool is_client(be32 address)
{
	return be32_to(address) - CLIENT_BASE < 1u << 22;
}

static inline bool is_server(be32 address)
{
	return be32_to(address) - SERVER_BASE < SERVERS;
}

static inline bool connection_is_over(const struct connection *c)
{
	return c->state >= CONN_FINISHED;
}

// ---- The run ----

// Options as given; `follow` are connections to trace (n_follow of them), into `trace`.
struct sim *sim_create(const struct sim_options *options, const uint32_t *follow, uint32_t n_follow, FILE *trace);
void sim_run(struct sim *s);
void sim_destroy(struct sim *s);

static inline void sim_at(struct sim *s, uint64_t at_us, enum event_kind kind, uint32_t idx)
{
	event_queue_push(&s->queue, at_us, (uint32_t)kind << EVENT_INDEX_BITS | idx);
}

static inline uint64_t us_of(double seconds)
{
	return (uint64_t)(seconds * 1e6);
}

static inline struct mono_time sim_now(const struct sim *s)
{
	return mono_from_us(s->now_us);
}

static inline uint64_t sim_now_ms(const struct sim *s)
{
	return EPOCH_MS + (s->now_us - s->start_us) / 1000;
}

static inline uint64_t sim_wall_us(const struct sim *s)
{
	return EPOCH_MS * 1000 + (s->now_us - s->start_us);
}

static inline bool sim_has_snat(const struct sim *s)
{
	return s->options.snat_percent > 0;
}

// Returns true if each host is a server, which is its own DIP and may run a mux (machine.h).
static inline bool sim_has_filters(const struct sim *s)
{
	return s->options.filters != FILTERS_NONE && !s->options.has_vms;
}

// Returns the MAC address of a host's uplink. Servers share one segment, so each has its own.
static inline struct mac sim_host_mac(const struct sim *s, uint32_t host)
{
	return sim_has_filters(s) ? (struct mac){ { 2, 0, 0, 1, (uint8_t)(host >> 8), (uint8_t)host } } : host_mac;
}

static inline bool sim_agents_have_filters(const struct sim *s)
{
	return s->options.filters != FILTERS_NONE;
}

// Nodes, muxes first and then hosts, as events name them.
static inline uint32_t node_of_host(const struct sim *s, uint32_t host)
{
	return s->options.n_muxes + host;
}

// packets.c
struct sim_packet *packet_take(struct sim *s);
static inline struct sim_packet *packet_at(struct sim *s, uint32_t idx)
{
	return &s->packets.chunks[idx / PACKET_CHUNK][idx % PACKET_CHUNK];
}
void packet_give_back(struct sim *s, struct sim_packet *p);
struct sim_packet *packet_copy(struct sim *s, const struct sim_packet *p);
static inline uint8_t *packet_frame(struct sim_packet *p)
{
	return p->bytes + p->offset;
}

// The connection of a packet from or to a client outside. It may be in a tunnel.
uint32_t packet_connection(struct sim_packet *p);

// The addresses, ports and transport bytes of a whole IP packet in a frame, as ends see it.
struct datagram {
	be32 src;
	be32 dst;
	be16 src_port;
	be16 dst_port;
	uint8_t protocol;
	struct tcp_segment tcp;
	uint8_t *data; // TCP_SEGMENT_BYTES of it, or NULL
};

// What a segment of data holds.
struct content {
	uint32_t connection;
	uint16_t vm; // that sent it, or which the client believes to be connected to; UINT16_MAX: none yet
	uint16_t n_asked; // a client's: segments of answer that this one asks for
	uint32_t number; // of the segment
	uint32_t check;
};

_Static_assert(sizeof(struct content) == TCP_SEGMENT_BYTES, "a segment is one content");

// Writes a frame with right checksums; content NULL: no data.
void packet_write(const struct sim *s, struct sim_packet *p, const struct datagram *d, const struct content *content,
                  const struct mac *dst, const struct mac *src);

// False: damaged (length, checksums, or the content's own check).
bool packet_read(uint8_t *frame, uint32_t len, struct datagram *ret_datagram);
void content_seal(struct content *c);

// network.c
void network_from_client(struct sim *s, struct sim_packet *p, uint32_t connection); // to a mux, by a router
void network_to(struct sim *s, struct sim_packet *p, enum place to, uint32_t idx); // a link
void network_to_muxes(struct sim *s, struct sim_packet *p); // from inside the data centre, to a VIP
void network_by_mac(struct sim *s, struct sim_packet *p, uint32_t from_server, uint32_t to_server);
void network_by_address(struct sim *s, struct sim_packet *p); // where the IP header says: what leaves a mux or host
void network_pins(struct sim *s, uint32_t mux, const uint8_t *frame, uint32_t n_bytes); // a host's, to a mux
void network_mux_changed(struct sim *s); // routers will see it
void network_on_router(struct sim *s, uint32_t router);
uint32_t router_next_hop(const struct sim_router *r, enum router_hash method, uint64_t hash); // a mux

// managers.c
void managers_start(struct sim *s);
void managers_push(struct sim *s); // sends what is due
void managers_on_update(struct sim *s, uint32_t node);
void managers_subscribe(struct sim *s, uint32_t node);
void managers_unsubscribe(struct sim *s, uint32_t node);
void managers_put_vip(struct sim *s, uint32_t vip); // as the VMs' is_in, is_drained and weight say
void managers_mark_failure(struct sim *s, uint32_t dip, bool has_failed);
void managers_on_owner_reports(struct sim *s, uint32_t host, struct owner_reports *reports);
void managers_put_drains(struct sim *s, uint32_t vip);
void managers_detach(struct sim *s, uint32_t dip);
bool managers_attach(struct sim *s, uint32_t dip); // to its host, where it was detached; false: it is refused
bool managers_take_step(struct sim *s, const struct dip_info *step); // of a move; likewise
void managers_commit_plan(struct sim *s, struct change_list *changes); // of locators; takes the changes
void managers_switch_locators(struct sim *s);
void managers_put_host_gone(struct sim *s, uint32_t host, enum host_silence silence);
void managers_delete_host_gone(struct sim *s, uint32_t host);
void managers_revoke(struct sim *s, const struct snat_op *revoke);
void managers_turn_keys(struct sim *s); // one step, when all have the last one
void managers_commit(struct sim *s, const struct snat_op_list *ops); // of leases
void managers_push_to(struct sim *s, uint32_t node);
void managers_push_to_muxes(struct sim *s);
void managers_on_ack(struct sim *s, uint32_t node, uint64_t version, uint64_t lease_version);
void managers_lost(struct sim *s); // the leader
void managers_back(struct sim *s); // another one
bool managers_lead(const struct sim *s);
struct subscriber *subscriber_of(struct sim *s, uint32_t node);
void managers_tick(struct sim *s);
bool managers_knows_owner(struct sim *s, uint32_t connection); // is its VM in its bucket's owner history?

// mux.c
void mux_start(struct sim *s, uint32_t mux);
void mux_kill(struct sim *s, uint32_t mux);
void mux_stop(struct sim *s, uint32_t mux); // it keeps its store, as in its state_dir
void mux_boot(struct sim *s, uint32_t mux);
bool mux_is_up(const struct sim *s, uint32_t mux);
void mux_on_wake(struct sim *s, uint32_t mux);
void mux_note_sent(struct sim *s, uint32_t mux, uint8_t *frame); // a client's packet, in its tunnel
void mux_on_tick(struct sim *s, uint32_t mux);
void mux_on_update(struct sim *s, uint32_t mux, struct distribution_update *u); // takes the changes into its store
void mux_on_fence(struct sim *s, uint32_t mux, bool is_fenced);
be32 mux_lessee(const struct sim *s, uint32_t mux, be32 vip,
                uint16_t port); // whose port it is for the mux; 0: nobody's
void mux_on_packet(struct sim *s, uint32_t mux, struct sim_packet *p);
void mux_on_pins(struct sim *s, uint32_t pin_frame);
void mux_free(struct sim *s, uint32_t mux);
void mux_collect(struct sim *s, uint32_t mux); // its counters into the stats

// overload.c
struct mux_limits *overload_limits_create(const struct sim *s); // NULL: none; for memory_free
bool overload_lets_in(struct sim *s, struct mux_limits *l, struct mux_worker *w, const struct mux_tables *t,
                      struct sim_packet *p);
void flood_begin(struct sim *s, uint32_t pps, uint64_t period_us);
void flood_on_turn(struct sim *s);

// host.c
void host_start(struct sim *s, uint32_t host);
void host_stop_agent(struct sim *s, uint32_t host, uint64_t until_us, bool keeps_flows);
void host_restart(struct sim *s, uint32_t host, bool keeps_flows);
void host_kill(struct sim *s, uint32_t host);
void host_boot(struct sim *s, uint32_t host); // after host_kill, with its VMs and its store
void host_use_store(struct sim *s, uint32_t host);
bool host_is_up(const struct sim *s, uint32_t host);
struct agent *host_agent(struct sim *s, uint32_t host);
void host_forward(struct sim *s, uint32_t host, struct sim_packet *p,
                  const struct agent_packet *ap); // as the agent's verdict says
void host_on_packet(struct sim *s, uint32_t host, struct sim_packet *p);
struct agent_config;
uint32_t host_vm_of_port(const struct agent_config *config, uint16_t port);
// These two take a packet that the worker or a filter has finished.
void host_to_vm(struct sim *s, uint32_t host, uint32_t vm, struct sim_packet *p);
void host_to_uplink(struct sim *s, uint32_t host, struct sim_packet *p);
void host_from_vm(struct sim *s, uint32_t vm, struct sim_packet *p);
void host_send_messages(struct sim *s, uint32_t host); // of its agent, about Fastpath
void host_on_wake(struct sim *s, uint32_t host);
void host_on_flush(struct sim *s, uint32_t host);
void host_on_tick(struct sim *s, uint32_t host);
void host_free(struct sim *s, uint32_t host);
void host_collect(struct sim *s, uint32_t host); // its counters into the stats

// client.c
void client_begin_next(struct sim *s);
void client_on_packet(struct sim *s, struct sim_packet *p);
void client_on_event(struct sim *s, uint32_t connection);
void client_break(struct sim *s, uint32_t connection, enum cause cause);
void client_died(struct sim *s, uint32_t connection);
void client_lost_vm(struct sim *s, uint32_t connection); // its VM is gone
void client_cut(struct sim *s, uint32_t connection);
void client_refused(struct sim *s, uint32_t connection);
void client_on_reply(struct sim *s, uint32_t vm, struct sim_packet *p); // to a VM, of a connection that it opened

// vm.c
void vm_on_packet(struct sim *s, uint32_t vm, struct sim_packet *p);
void vm_on_event(struct sim *s, uint32_t half);
void vm_forget(struct sim *s, uint32_t vm); // it died, or is detached
uint32_t half_find(const struct sim *s, uint32_t connection, uint32_t vm); // or NONE
uint32_t half_new(struct sim *s, uint32_t connection, uint32_t vm);
void half_free(struct sim *s, uint32_t half);
void half_on_segment(struct sim *s, uint32_t half, const struct datagram *d);
void half_accept(struct sim *s, uint32_t half, const struct tcp_segment *syn);

// server.c
void server_on_packet(struct sim *s, struct sim_packet *p);
void server_create(struct sim *s);
void server_remove(struct sim *s, uint32_t half); // from the table
struct datagram server_datagram(const struct half *h);
void server_send(struct sim *s, uint32_t connection, const struct datagram *d, const struct content *content);

// inner.c
void inner_on_sent(struct sim *s, struct sim_packet *p);
void inner_on_arrival(struct sim *s, const struct sim_packet *p); // at a VM

// churn.c
void churn_start(struct sim *s);
void churn_on_item(struct sim *s, uint32_t item);
void churn_on_later(struct sim *s, uint32_t later);

// trace.c
void trace_write(struct sim *s, uint32_t connection, const char *format, ...) __attribute__((format(printf, 3, 4)));
const char *trace_flags(uint8_t tcp_flags); // "SYN ACK", in memory that the next call uses again
#define TRACE(s, connection, ...)                                          \
	do {                                                                   \
		if (__builtin_expect((s)->connections[connection].is_followed, 0)) \
			trace_write(s, connection, __VA_ARGS__);                       \
	} while (0)

bool sim_is_sabotaged(const struct sim *s, const char *what);

// report.c
void report_print(const struct sim *s, FILE *out);
uint64_t report_broken(const struct sim *s);
uint64_t report_violations(const struct sim *s);
