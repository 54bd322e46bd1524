// What a mux or an agent reports about each of its uplinks, and the words for it. Pure.
#pragma once

#include <stdint.h>

#include "common/base/text.h"
#include "common/model/event.h"
#include "common/model/ip_addr.h"

#define UPLINKS_MAX 2
#define UPLINK_GATEWAYS_MAX 16

// The values of both enums are on the wire.
enum uplink_mode {
	UPLINK_UNKNOWN, // of a newer program
	UPLINK_DPDK,
	UPLINK_AF_PACKET,
	UPLINK_AF_XDP_COPY,
	UPLINK_AF_XDP_ZERO_COPY,
	UPLINK_SHARED,
};

enum proof_result {
	PROOF_OFF, // the node has no address of the family, or `uplink.proof` is false
	PROOF_UNPROVED,
	PROOF_PASSED,
	PROOF_LOST_OUTBOUND, // and perhaps inbound, too
	PROOF_LOST_INBOUND,
};

struct uplink_status {
	char name[NAME_BYTES]; // of the interface or the device
	char driver[32]; // the kernel's or DPDK's
	enum uplink_mode mode;
	bool has_link;
	uint32_t speed_mbps; // 0: the driver does not say
	uint32_t mtu;
	enum proof_result ip4;
	enum proof_result ip6;
	// The NIC's own counters, since its driver was loaded.
	uint64_t rx_missed; // for want of buffers
	uint64_t rx_dropped; // by the driver or the kernel
	uint64_t rx_errors; // damaged, or too long
	uint64_t tx_errors; // refused or dropped
};

struct gateway_status {
	struct ip_addr address;
	char link[NAME_BYTES]; // "" without routed links
	char state[24];
	char cause[96];
	bool is_used;
	bool is_ip6; // the family of the packets that it gets
};

const char *uplink_mode_name(enum uplink_mode mode);
const char *proof_result_name(enum proof_result result);

static inline enum proof_result uplink_result(const struct uplink_status *u, bool is_ip6)
{
	return is_ip6 ? u->ip6 : u->ip4;
}

static inline bool proof_has_failed(enum proof_result result)
{
	return result == PROOF_LOST_OUTBOUND || result == PROOF_LOST_INBOUND;
}

// Describes the result of one family's proof in `text`, and returns `text`. For a failure it names the setting to try.
const char *uplink_explain_proof(const struct uplink_status *u, bool is_ip6, char text[EVENT_CAUSE_BYTES]);

// Returns true for the driver of an SR-IOV virtual function, such as iavf or net_ixgbe_vf. Unless it is trusted, such a
// NIC gets only the multicast groups that it names.
bool uplink_is_virtual_function(const char *driver);
