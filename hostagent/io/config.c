#include "hostagent/io/config.h"

#include <string.h>

#include "common/io/node/watchdog_process.h"
#include "common/model/typed_addr.h"
#include "common/packet/encap.h"
#include "hostagent/core/config/config.h"
#include "hostagent/core/flows/flow_table.h"

#define CONFIG_BYTES_MAX (1u << 20)
// Longer than a mux's: no other program can stand in for an agent, and muxes send no new connections to it meanwhile.
#define AGENT_WATCHDOG_MS 5000
#define PROBE_ADDRESS_DEFAULT "169.254.1.1"
#define PROBE_ADDRESS6_DEFAULT \
	"fd00:a9fe:101::1" // of RFC 4193, since a link-local one needs an interface on both sides

static void read_path(struct json_reader *r, const char *field, char *buf, size_t size)
{
	json_reader_string(r, field, buf, size);
	if (buf[0] != '/')
		json_reader_fail(r, field, "must be an absolute path");
}

static void read_probe_address(const struct node_config *node, struct json_reader *r, bool is_ip6,
                               struct ip_addr *ret_addr)
{
	const char *field = is_ip6 ? "probe_address6" : "probe_address";
	const char *usual = is_ip6 ? PROBE_ADDRESS6_DEFAULT : PROBE_ADDRESS_DEFAULT;
	char text[IP_ADDR_TEXT_BYTES];
	(void)text_copy(text, sizeof text, usual);
	json_reader_string_or(r, field, text, sizeof text);
	bool is_usable =
		typed_addr_parse(text, ret_addr, NULL) == 0 && ip_addr_is_v4(ret_addr) != is_ip6 && ip_addr_is_usable(ret_addr);
	if (!is_usable)
		json_reader_fail(r, field, "must be an %s address like \"%s\"", is_ip6 ? "IPv6" : "IPv4", usual);
	else if (ip_addr_equal(ret_addr, &node->address.addr) || ip_addr_equal(ret_addr, &node->address6.addr))
		json_reader_fail(r, field, "must not be the host's own address");
}

// What a packet has beside its TCP segment on its way from a mux.
#define MSS_HEADERS_BYTES (ENCAP_BYTES + IP4_TCP_BYTES)
#define MSS_MIN 536u // RFC 9293 section 3.7.1: what every way carries

static uint16_t read_mss(struct json_reader *r, uint32_t mtu)
{
	uint64_t most = mtu - MSS_HEADERS_BYTES;
	uint64_t mss = most;
	json_reader_u64_or(r, "mss", most < MSS_MIN ? most : MSS_MIN, most, &mss);
	return (uint16_t)mss;
}

// How many of them one DIP may have: half, and in evictable flows (core/flows/flow_state.h) a quarter, unless the file says otherwise.
static void read_flows(struct agent_file_config *c, struct json_reader *r)
{
	uint64_t max_flows = 1048576;
	json_reader_u64_or(r, "max_flows", 1024, FLOW_TABLE_CAPACITY_MAX, &max_flows);
	uint64_t max_dip_flows = max_flows / 2;
	uint64_t max_dip_evictable = max_flows / 4;
	json_reader_u64_or(r, "max_dip_flows", 256, max_flows, &max_dip_flows);
	json_reader_u64_or(r, "max_dip_loose_flows", 256, max_flows, &max_dip_evictable);
	c->max_flows = (uint32_t)max_flows;
	c->max_dip_flows = (uint32_t)max_dip_flows;
	c->max_dip_evictable = (uint32_t)max_dip_evictable;
}

static void read_connection_log(struct agent_file_config *c, struct json_reader *r)
{
	uint64_t max_mb = 256;
	uint64_t max_days = 30;
	json_t *object = json_reader_object(r, "connection_log", false);
	if (object != nullptr) {
		struct json_reader block;
		json_reader_init(&block, object, "connection_log.", r->err);
		json_reader_u64_or(&block, "max_mb", 16, 1u << 20, &max_mb);
		json_reader_u64_or(&block, "max_days", 1, 3660, &max_days);
		if (json_reader_finish(&block) != 0)
			return;
	}
	c->log_max_mb = (uint32_t)max_mb;
	c->log_max_days = (uint32_t)max_days;
}

static void read_own(struct agent_file_config *c, struct json_reader *r)
{
	uint64_t max_vms = AGENT_PORTS_MAX;
	uint64_t n_workers = 1;
	strcpy(c->vm_driver, "af_xdp");
	read_path(r, "local_socket", c->local_socket, sizeof c->local_socket);
	read_path(r, "state_dir", c->state_dir, sizeof c->state_dir);
	c->keeps_boot_state = true;
	json_reader_bool_or(r, "boot_state", &c->keeps_boot_state);
	json_reader_string_or(r, "vm_driver", c->vm_driver, sizeof c->vm_driver);
	if (strcmp(c->vm_driver, "af_xdp") != 0 && strcmp(c->vm_driver, "af_packet") != 0)
		json_reader_fail(r, "vm_driver", "must be \"af_xdp\" or \"af_packet\"");
	read_flows(c, r);
	read_connection_log(c, r);
	json_reader_u64_or(r, "max_vms", 1, AGENT_PORTS_MAX, &max_vms);
	json_reader_u64_or(r, "workers", 1, AGENT_WORKERS_MAX, &n_workers);
	json_reader_bool_or(r, "proxy_arp", &c->proxy_arp);
	if (c->proxy_arp && c->node.n_links > 0)
		json_reader_fail(
			r, "proxy_arp",
			"needs one segment: leave it out, since BGP announces the DIPs on routed \"links\", or use a bond");
	c->has_probe_address = json_reader_has(r, "probe_address");
	read_probe_address(&c->node, r, false, &c->probe_address);
	read_probe_address(&c->node, r, true, &c->probe_address6);
	c->max_vms = (uint16_t)max_vms;
	c->n_workers = (uint32_t)n_workers;
	c->watchdog_ms = watchdog_process_read_limit(r, AGENT_WATCHDOG_MS);
	c->mss = read_mss(r, c->node.mtu);
	c->bgp.is_host = true;
	bgp_config_read(&c->bgp, &c->node, r);
	c->node.routes_follow = c->proxy_arp || c->bgp.mode != BGP_UNMANAGED;
	c->node.routes_by_bgp = c->bgp.mode != BGP_UNMANAGED;
	c->proxies_members = c->node.uplink_is_shared && !c->node.routes_follow;
	c->routes = (struct routes_config){ .interface = "ananta-routes", .table = 100 };
	c->routes.is_for_any_daemon = c->bgp.mode == BGP_EXTERNAL;
	if (json_reader_has(r, "routes") && c->bgp.mode == BGP_UNMANAGED)
		json_reader_fail(r, "routes", "has no effect without \"bgp\"");
	else if (json_reader_has(r, "routes"))
		routes_config_read(&c->routes, &c->node, r);
	for (uint32_t i = 0; i < c->routes.prefixes.n && i < LIMIT_LOCATOR_PREFIXES; i++)
		c->node.prefixes[c->node.n_prefixes++] = c->routes.prefixes.items[i];
}

int agent_file_config_read(const char *path, struct agent_file_config *ret_config, struct error *err)
{
	json_t *root;
	struct json_reader r;
	memset(err, 0, sizeof *err);
	memset(ret_config, 0, sizeof *ret_config);
	int code = json_read_file(path, CONFIG_BYTES_MAX, &root, err);
	if (code != 0)
		return code;
	json_reader_init(&r, root, "", err);
	node_config_read(&ret_config->node, &r);
	if (ret_config->node.uplink_xdp)
		json_reader_fail(&r, "uplink.xdp", "applies only to a mux");
	node_config_default_tap(&ret_config->node, ROLE_AGENT);
	read_own(ret_config, &r);
	code = json_reader_finish(&r);
	json_decref(root);
	return code == 0 ? 0 : error_prefix(err, "%s: ", path);
}
