// "bgp" in the configuration file of a mux or an agent, and what is done with it. Either the program writes BIRD's configuration:
//
//   "bgp": { "as": 65001, "router_id": "10.0.0.31", "hold_s": 9, "keepalive_s": 3,
//            "peers": [{ "name": "router1", "address": "10.0.0.1", "as": 65000, "password": "...", "ttl_security": true,
//                        "multihop": 3 }],
//            "bfd": { "interval_ms": 100, "multiplier": 3 }, "communities": ["65000:100"], "restart_s": 30,
//            "file": "/etc/bird/ananta.conf", "bird": "/usr/sbin/bird", "control": "/run/bird/bird.ctl" }
//
// or somebody else has: "bgp": { "operator_file": "/etc/bird/bird.conf", "bird": ..., "control": ... }. Without "bgp" BIRD is none of its business.
// With "bgp": { "external": true }, any routing daemon imports the kernel table, and the program does not watch it.
#pragma once

#include "common/io/node/node_config.h"
#include "common/bgp/bird.h"
#include "common/bgp/routes.h"

enum bgp_mode { BGP_UNMANAGED, BGP_WRITTEN, BGP_OPERATOR, BGP_EXTERNAL };

struct bgp_file_config {
	bool is_host; // set before bgp_config_read: only a host has "restart_s"
	bool names_restart_s; // so it applies whatever `hosts.graceful_restart` says
	bool warns_of_unknown_peers; // that a pool names
	enum bgp_mode mode;
	struct bgp_config bgp; // of BGP_WRITTEN
	struct route_prefixes host_prefixes; // of the agent beside a mux, announced also while that agent restarts
	struct bird_files files;
};

// After the rest of the node: its address is the default of router_id.
void bgp_config_read(struct bgp_file_config *c, const struct node_config *node, struct json_reader *r);

// "routes": { "interface": "vips0", "table": 100, "prefixes": [...] }, which must be there.
void routes_config_read(struct routes_config *c, const struct node_config *node, struct json_reader *r);

// BIRD's configuration of BGP_WRITTEN, in buf of BIRD_CONFIG_BYTES_MAX. ERR_LIMIT.
NODISCARD int bgp_config_text(const struct bgp_file_config *c, const struct node_config *node,
                              const struct routes_config *routes, char *buf, struct error *err);

// The same on standard output, for --print-bird. ERR_INVALID: it is not BGP_WRITTEN.
#define BGP_PRINT_FLAG                                                                  \
	{                                                                                   \
		.name = "print-bird", .help = "print the generated BIRD configuration and exit" \
	}
NODISCARD int bgp_config_print(const struct bgp_file_config *c, const struct node_config *node,
                               const struct routes_config *routes, struct error *err);

// For --check-config: also BIRD's own check where BIRD is installed, and what an operator's file lacks. ERR_INVALID, ERR_IO.
NODISCARD int bgp_config_verify(const struct bgp_file_config *c, const struct node_config *node,
                                const struct routes_config *routes, struct error *err);

// At start: writes the file and has BIRD take it over where it changed; or looks at the operator's and warns. ERR_IO when the
// file cannot be written. What BIRD says goes to the log.
NODISCARD int bgp_config_use(const struct bgp_file_config *c, const struct node_config *node,
                             const struct routes_config *routes, struct error *err);

// Gives BIRD the filters of a policy, which it takes over and keeps for later reloads. It may run beside a reload, but
// not on a loop's thread. A BIRD that does not run is no failure.
NODISCARD int bgp_config_load_policy(const struct bgp_file_config *c, const struct node_config *node,
                                     const struct routes_config *routes, struct export_policy *policy,
                                     struct error *err);

// The `apply` of common/io/node/reload.h: gives BIRD and `c` the peers and communities of `fresh`, and changes nothing else of `c`. BIRD keeps the sessions of unchanged
// peers. The peers wait for a restart if the node's addresses, uplink or AS have changed, too. After a failure the old peers stay.
NODISCARD int bgp_config_reload(struct bgp_file_config *c, const struct node_config *node,
                                const struct routes_config *routes, json_t *running, json_t *fresh, struct error *err);
