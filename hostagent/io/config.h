// The configuration file of ananta-agent: what all nodes have (common/io/node/node_config.h), and
//
//   "local_socket": "/run/ananta/agent.sock", "state_dir": "/run/ananta/agent", "vm_driver": "af_xdp",
//   "max_flows": 1048576, "max_dip_flows": 524288, "max_dip_loose_flows": 262144, "max_vms": 1024, "workers": 1, "mss": 1540, "proxy_arp": false,
//   "probe_address": "169.254.1.1", "probe_address6": "fd00:a9fe:101::1", "watchdog_ms": 5000, "boot_state": true,
//   "connection_log": { "max_mb": 256, "max_days": 30 }
//   "bgp", and with it "routes", as of a mux (common/bgp/bgp_config.h)
//
// All but local_socket and state_dir have these defaults (one DIP's part of max_flows is a half, and a quarter of evictable ones); `mss` is at most what `mtu` leaves beside outer header, IP and TCP (60
// bytes), and that by default. A VM whose interface takes less gets less. state_dir belongs on tmpfs. Each worker has max_flows.
#pragma once

#include "common/bgp/bgp_config.h"
#include "common/io/node/node_config.h"
#include "common/io/os/state_dir.h"

struct agent_file_config {
	struct node_config node;
	char local_socket[100]; // sun_path holds 108
	char state_dir[STATE_DIR_BYTES];
	char vm_driver[16]; // has no effect, but files may have it
	uint32_t n_workers;
	uint32_t max_flows;
	uint32_t max_dip_flows;
	uint32_t max_dip_evictable;
	uint32_t watchdog_ms; // without progress, after which the agent is killed; 0: never
	uint32_t log_max_mb; // of the connection log, like the next one
	uint32_t log_max_days;
	uint16_t max_vms;
	uint16_t mss;
	bool keeps_boot_state;
	bool proxy_arp;
	bool proxies_members; // a shared uplink has neither that nor BGP, so it answers ARP and ND for members alone
	struct ip_addr probe_address; // IPv4: what probes of VMs come from
	bool has_probe_address; // the file names it, so the agent must not choose another
	struct ip_addr probe_address6; // likewise of DIPs of IPv6
	struct bgp_file_config bgp;
	struct routes_config routes; // with `bgp`
	struct bgp_book *bgp_book; // once session_guard_begin has made it; else NULL
	struct connection_log *connection_log; // likewise, once connection_log_create has
};

// Reads and checks a whole file. ERR_INVALID or ERR_IO with the file, the field and what is right.
NODISCARD int agent_file_config_read(const char *path, struct agent_file_config *ret_config, struct error *err);
