// Sends and receives the echo requests of an uplink's proof (common/model/uplink/uplink_proof.h), for one family.
//
// They pass through the node's kernel, and so through the tap and the worker, like the node's other traffic. Replies
// wait in the socket until the next step, so they wake nobody. Threads: the control thread.
#pragma once

#include "common/io/netlink/netlink.h"
#include "common/io/node/node_config.h"
#include "common/model/uplink/uplink_proof.h"

struct uplink_prober_config {
	const struct node_config *node; // borrowed
	uint16_t echo_id;
	uint16_t long_bytes; // of a long request as the kernel sends it; the worker may lengthen it to the node's `mtu`
};

struct uplink_prober {
	struct uplink_proof proof;
	struct uplink_prober_config config;
	struct ip_addr source;
	uint32_t n_peers;
	struct ip_addr peers[PROOF_PEERS_MAX]; // gateways, then managers
	int echo_fd; // -1 between rounds
	int frame_fd; // -1 until a padded frame is sent; it stays open, since closing takes the kernel many milliseconds
};

// Chooses the source address and the peers to probe for one family. `link_idx` selects one of the routed links.
void uplink_prober_init(struct uplink_prober *p, const struct uplink_prober_config *config, uint32_t link_idx,
                        bool is_ip6, struct netlink *nl);
void uplink_prober_fini(struct uplink_prober *p);

// Reads the waiting replies, advances the proof, and sends the echo requests that are due. A request that cannot be
// sent counts as unanswered.
void uplink_prober_step(struct uplink_prober *p, struct mono_time now);
