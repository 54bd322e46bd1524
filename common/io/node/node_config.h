// The part of the configuration that muxes and agents share: who they are, their uplink, and their managers.
//
//   { "name": "mux1", "address": "10.0.0.31/24", "uplink": { "interface": "eth0", "driver": "auto" }, "tap": "mux0",
//     "gateways": ["10.0.0.1"], "managers": ["10.0.0.11:7400"], "tls": "/etc/ananta/tls", "mtu": 1600, "eal": ["--no-huge", "-m", "64"] }
//
// "address" is of either family; a node of both families has its IPv4 address there and the other one in "address6"
// ("2001:db8::31/64"). "gateways" may be of both families, link-local ones too ("fe80::1"): each is the next hop of packets of its
// family. "uplink" may instead name any DPDK device:
// { "device": "net_memif0,role=client" } or { "device": "0000:3b:00.0" }. With "vlan": 100 beside either, the node is in that VLAN of a trunk.
//
// With two routed links, "uplink" has "links" instead, each with an interface or device, addresses and "gateways". The node's own address is then in no
// link's subnet, and is announced by BGP (docs/guides/uplinks.md).
// A link without addresses is unnumbered. So is a single uplink, if it has no subnet and its BGP peer is link-local.
//
// With "shared": true beside "interface", the program runs beside the machine's own network (common/bpf/loader/shared_uplink.h).
// If another interface has "address" by now, such as a new bridge, the program shares that one instead.
#pragma once

#include <string.h>

#include "common/base/error.h"
#include "common/io/json/json_reader.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/objects/object.h"
#include "common/base/text.h"
#include "common/tls/credentials.h"

#define NODE_MANAGERS_MAX 9
#define NODE_GATEWAYS_MAX 16
#define NODE_EAL_ARGS_MAX 16
#define NODE_DEVICE_BYTES 256
#define NODE_CACHE_ENTRIES_DEFAULT 65536
#define NODE_CACHE_ENTRIES_MAX 1048576
#define NODE_MTU_DEFAULT 1600 // of the uplink
#define NODE_LINKS 2
#define NODE_INTERFACE_BYTES 16

// A routed link.
struct node_link {
	char interface[16];
	char device[NODE_DEVICE_BYTES];
	struct ip_prefix addresses[2]; // by is_ip6; all 0: none
	struct ip_addr gateways[2]; // likewise
	// An unnumbered link has no IPv6 address of its own. Its IPv4 subnet exists only inside the node, and its IPv6
	// gateway is an alias unless it equals `router` (common/packet/unnumbered.h).
	bool is_unnumbered;
	struct ip_addr router; // link-local; unspecified: the link finds it
};

static inline const char *node_link_name(const struct node_link *link)
{
	return link->interface[0] != '\0' ? link->interface : link->device;
}

struct node_config {
	char name[NAME_BYTES];
	struct ip_prefix address; // of the node on the uplink's segment
	struct ip_prefix address6; // likewise, when address is IPv4; all 0: none
	char uplink_interface[NODE_INTERFACE_BYTES]; // "" when a device is given
	char uplink_driver[16]; // "af_xdp" or "af_packet"; or "auto", until card_choose_driver replaces it
	bool uplink_is_auto; // the file says "auto" for an interface
	bool
		uplink_is_shared; // the machine keeps the interface and its addresses. Its routes apply, and `gateways` are only protected
	const char
		*shared_port; // the veth that stands for a shared uplink, once shared_uplink_create has made it; else NULL
	uint32_t uplink_cache_entries; // of a shared uplink's flow cache; 0: it has none
	bool uplink_xdp; // a mux runs that cache in the driver, if it can (common/bpf/loader/xdp.h)
	bool uplink_mac_forwarding; // packets between muxes and servers on one segment need no tunnel
	uint8_t shared_mac[6]; // of the machine's interface, likewise
	uint64_t segment_mac; // as in struct node_info, likewise
	uint64_t forwarding_mac; // likewise
	bool routes_by_bgp; // of an agent: the packets of its VMs may pass a router
	uint32_t shared_mtu;
	char uplink_device[NODE_DEVICE_BYTES]; // DPDK device arguments; "" when an interface is given
	bool uplink_offloads; // an agent's device may cut, check and merge (common/dpdk/offload.h)
	bool uplink_busy_poll; // the workers never sleep (common/dpdk/poller.h). It is on by default with a device
	bool uplink_zero_copy; // AF_XDP lets the NIC work on the packet buffers, if its driver can
	bool uplink_proof; // the program checks that frames of `mtu` pass (common/model/uplink/uplink_proof.h)
	uint16_t uplink_vlan; // whose tags its frames have; 0: they have none
	uint32_t n_links; // if not 0, the uplink above is the first link, and `gateways` has those of all links
	struct node_link links[NODE_LINKS];
	char tap[16]; // kernel interface for the node's own traffic
	uint32_t n_encap_sources;
	struct ip_prefix encap_sources[ENCAP_PREFIXES_MAX]; // of a mux, which reads them itself
	bool routes_follow; // of a host, likewise
	uint32_t n_prefixes;
	struct ip_prefix prefixes[LIMIT_LOCATOR_PREFIXES]; // of a host, likewise: the first ones that it announces
	uint32_t n_gateways;
	struct ip_addr gateways[NODE_GATEWAYS_MAX];
	uint32_t n_managers;
	char managers[NODE_MANAGERS_MAX][64];
	const char *manager_list[NODE_MANAGERS_MAX]; // points into managers
	char tls_dir[CREDENTIALS_DIR_BYTES]; // of the certificates
	uint32_t mtu; // bytes; of the uplink
	uint32_t n_eal_args;
	char eal_args[NODE_EAL_ARGS_MAX][128];
};

// Returns true if the kernel's filters get the uplink's packets before the program.
static inline bool node_config_has_filters(const struct node_config *c)
{
	return c->uplink_is_shared || c->uplink_xdp;
}

static inline bool node_config_uses_xdp(const struct node_config *c)
{
	return c->uplink_interface[0] != '\0' && strcmp(c->uplink_driver, "af_xdp") == 0;
}

static inline bool node_config_is_unnumbered(const struct node_config *c)
{
	return c->links[0].is_unnumbered;
}

// Defaults, then reads the shared fields with r; the caller reads its own and calls json_reader_finish.
void node_config_read(struct node_config *c, struct json_reader *r);

// Reads only the field "managers", and returns their number.
uint32_t node_config_read_managers(struct json_reader *r, char managers[NODE_MANAGERS_MAX][ENDPOINT_TEXT_BYTES]);

// Replaces the name if that interface cannot use the address, and another one can. True: it has done so.
bool node_config_follow_address(const struct ip_addr *addr, char interface[NODE_INTERFACE_BYTES]);

// Names the tap of a shared uplink, unless the file has done so.
void node_config_default_tap(struct node_config *c, enum node_role role);

// The node's address of a family, or NULL; the first gateway of a family, or NULL.
const struct ip_prefix *node_config_address(const struct node_config *c, bool is_ip6);
const struct ip_addr *node_config_gateway(const struct node_config *c, bool is_ip6);

// The routed link that has this gateway, or NULL.
const struct node_link *node_config_link_to(const struct node_config *c, const struct ip_addr *gateway);

// Returns a gateway's address for a message, or "on LINK" if its link is unnumbered.
const char *node_config_name_gateway(const struct node_config *c, const struct ip_addr *gateway,
                                     char buf[IP_ADDR_TEXT_BYTES]);

// The node as it subscribes.
struct node_info node_config_info(const struct node_config *c);

// A link to the node's managers that subscribes as a mux or an agent, with the certificate that names the node. ERR_INVALID, ERR_IO. One that
// `has_work`, from a configuration that it kept, gets a link whatever is wrong with its certificate: it connects when that is right.
NODISCARD int node_config_subscribe(const struct node_config *c, enum node_role role, uv_loop_t *loop,
                                    const struct manager_link_handler *handler, void *user, bool has_work,
                                    struct manager_link **ret_link, struct error *err);

// Reads the machine's other addresses again, and reports them if they have changed. `link` may be NULL.
void node_config_report_addresses(const struct node_config *c, struct manager_link *link);

// Of an interface that the program makes: the name must be possible, and neither that of the uplink nor that of the tap.
void node_config_check_made(const struct node_config *c, struct json_reader *r, const char *field, const char *name);

// Does an argument of "eal" begin with `prefix`?
bool node_config_has_eal_arg(const struct node_config *node, const char *prefix);

// Does "eal" say on which CPUs the threads run?
bool node_config_names_lcores(const struct node_config *node);
