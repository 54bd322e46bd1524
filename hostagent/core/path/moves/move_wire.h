// What two agents say to each other about a DIP that moves, one message in each frame of their TLS connection.
//
//   kind (1) | DIP (16) | number (8) | of MOVE_FLOWS up to MOVE_RECORDS_MAX records:
//   remote (16) | VIP (16) | DIP's, VIP's, remote's and shown port (2 each) | protocol (1) | state (1) | idle seconds (4) | VM's ISN (4)
//
// Numbers are in network order, and IPv4 addresses are mapped. States are those of flow_state.h, whose numbers never change.
// The state of an as_is flow has the bit 0x40.
#pragma once

#include "common/base/bytes.h"
#include "common/base/error.h"
#include "common/model/ip_addr.h"
#include "common/packet/addr_ref.h"

#define MOVE_RECORDS_MAX 256u // what a worker takes in some 50 us
#define MOVE_HEAD_BYTES 25u
#define MOVE_RECORD_BYTES 50u
#define MOVE_MESSAGE_BYTES_MAX (MOVE_HEAD_BYTES + MOVE_RECORDS_MAX * MOVE_RECORD_BYTES)

enum move_kind {
	MOVE_FETCH = 1, // send the flows, and from then on what changes
	MOVE_FLOWS, // without records it answers a FETCH: a probe has gone through the tunnel
	MOVE_CLAIM, // the VM runs here, by the switch of this number
	MOVE_YIELDED, // the answer, behind the last flows
};

struct flow_record {
	struct ip_addr remote;
	struct ip_addr vip;
	be16 dip_port;
	be16 vip_port;
	be16 remote_port;
	be16 shown_port;
	uint8_t protocol;
	uint8_t state; // with FLOW_IS_SNAT
	bool as_is;
	uint32_t idle_s;
	uint32_t vm_isn;
	struct addr_ref vip_ref; // of the taker's process; not on the wire
};

struct move_message {
	enum move_kind kind;
	struct ip_addr dip;
	uint64_t number;
	uint32_t n_records;
	struct flow_record records[MOVE_RECORDS_MAX];
};

// Encodes a message into `bytes`, which has MOVE_MESSAGE_BYTES_MAX, and returns its length.
size_t move_wire_write(const struct move_message *m, uint8_t *bytes);

// Decodes a message of n bytes. Returns 0 or ERR_MALFORMED, the latter also for a record that cannot be a flow of the
// message's DIP.
NODISCARD int move_wire_read(const uint8_t *bytes, size_t n, struct move_message *ret_message);
