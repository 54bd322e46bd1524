// The messages of a capture (`anantactl capture`), which is led by the leader:
//
//   anantactl --CAPTURE_REQUEST, CAPTURE_BEGIN--> leader --the same--> muxes and agents
//   anantactl --CAPTURE_END, when it has enough-> leader --the same--> each, which sends what it still has
//   anantactl <--CAPTURE_REPLY, with `more`------ leader <--CAPTURE_REPLY-- each, one at a time: the next when CAPTURE_GO_ON has come
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/text.h"
#include "common/model/ip_addr.h"

#define CAPTURE_MS_MAX 300000
#define CAPTURE_MS 10000 // unless asked otherwise, as the next ones
#define CAPTURE_PACKETS 10000 // of each node
#define CAPTURE_SNAPLEN 192
#define CAPTURE_PACKETS_MAX 1000000
#define CAPTURE_BYTES_MAX (64u << 20) // of each node
#define CAPTURE_TEXT_BYTES 192

enum capture_step { CAPTURE_BEGIN, CAPTURE_GO_ON, CAPTURE_END };

struct capture_request {
	uint64_t id; // the leader gives it
	enum capture_step step; // CAPTURE_BEGIN has what follows
	struct ip_addr vip; // unspecified: any, as the next two
	struct ip_addr client;
	struct ip_addr dip;
	uint16_t port; // 0: any
	uint8_t protocol; // likewise
	uint32_t duration_ms;
	uint64_t n_packets; // at most, of each node
	uint32_t snaplen;
	char node[NAME_BYTES]; // "": all
	bool skips_other_hosts; // those without a DIP of the VIP
};

struct captured_packet {
	uint64_t time_us; // since 1970, by the node's clock
	char port[NAME_BYTES]; // of the node, where it came from
	uint32_t length; // as it came
	char comment[CAPTURE_TEXT_BYTES]; // what became of it
	size_t n_bytes;
	uint8_t *bytes; // the first ones
};

struct capture_reply {
	uint64_t id;
	char node[NAME_BYTES]; // "": the leader says that all have begun, or, without `more`, that all have ended
	uint32_t n_packets;
	struct captured_packet *packets;
	uint64_t n_lost; // so far: there was no room for them
	char ended[CAPTURE_TEXT_BYTES]; // why there is no more of this node; "": there may be
	bool is_cut_off; // from the leader, with `ended`: the node may have had further packets
	bool more; // another reply to the same request follows
};
