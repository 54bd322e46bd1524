// A record of a node's BGP and BFD sessions, with which its watchdog ends them or starts a graceful restart (RFC 4724).
//
// A router keeps a peer's routes if the TCP connection ends without a NOTIFICATION, and before BFD or the hold timer
// expires. A BIRD that hangs, or whose agent is away, cannot end it in time. So the worker records the packets that it
// passes for BIRD, and the watchdog resets the connection when they stop (docs/adr/030-routes-outlive-programs.md).
// Pure. Threads: one worker writes, and any thread or process reads.
#pragma once

#include <stdatomic.h>

#include "common/base/mono.h"
#include "common/packet/addr_handles.h"
#include "common/packet/parse.h"

#define BGP_SNOOP_ROUTERS 16
#define BGP_FRAME_BYTES (ETH_BYTES + IP6_BYTES + 40 + 21) // a signed NOTIFICATION
#define BGP_OPENINGS 4
#define BGP_RESTART_FRAMES 3
#define BGP_KEY_BYTES 81
#define BGP_MD5_BYTES 16

struct bgp_frame {
	uint32_t n_bytes; // 0: there is none
	uint8_t bytes[BGP_FRAME_BYTES];
};

struct bgp_record {
	uint8_t router[IP6_ADDR_BYTES]; // IPv4 as IPv4-mapped
	uint32_t link; // of routed links; else 0
	struct mono_time used_at;
	uint32_t opened[BGP_OPENINGS]; // the ports of the latest connections that have sent an OPEN, but no UPDATE yet
	struct bgp_frame tcp; // the headers of the latest message of an established session
	uint32_t next_seq;
	struct mono_time tcp_at;
	bool has_ended; // BIRD has shut down, crashed or missed its deadline
	struct bgp_frame bfd; // the latest packet, if it said Init or Up: either brings the router's end up
	struct mono_time bfd_at;
	uint32_t router_rx_us; // the BFD interval that the router has asked for
};

// For a session with a password (RFC 2385): the digest of the bytes, followed by the password.
typedef void bgp_md5(const uint8_t *bytes, uint32_t n, const char *password, uint8_t ret_digest[BGP_MD5_BYTES]);

struct bgp_book {
	bgp_md5 *md5; // valid only in the worker's process. NULL: no OPEN is changed
	struct bgp_key {
		uint8_t router[IP6_ADDR_BYTES];
		char password[BGP_KEY_BYTES];
	} keys[BGP_SNOOP_ROUTERS];
	uint32_t keepalive_s;
	uint32_t hold_s;
	atomic_bool is_passive; // no graceful restart: it records, but drops nothing until it is closed
	atomic_bool is_closed; // the program is starting or stopping, so BIRD must not reach the routers
	struct bgp_entry {
		_Atomic uint32_t n_changes; // odd during a change
		struct bgp_record record;
	} entries[BGP_SNOOP_ROUTERS];
};

// Records the BGP or BFD state of a frame that the host itself sends. It accepts any such frame, as it will be on the
// wire but without a VLAN tag. In an OPEN it sets the forwarding-state bits, without which the router would flush the
// routes that it has kept.
// Returns false if the caller must drop the frame, since it would make the router withdraw the routes.
bool bgp_book_on_sending(struct bgp_book *book, uint8_t *frame, uint32_t len, uint32_t link, struct mono_time now);

// Records the interval that a router asks for in a BFD packet. It accepts any frame for the host itself.
void bgp_snoop_on_received(struct bgp_book *book, const uint8_t *frame, uint32_t len);

// Copies entry `index` of the BGP snoop table. Returns false if the entry has neither a BGP nor a BFD session that is
// up, or if the worker has stopped in the middle of changing it.
bool bgp_snoop_read(const struct bgp_book *book, uint32_t index, struct bgp_record *ret_record);

// Returns the time at which the graceful restart must begin, unless another packet is sent first. The record must have
// a BGP session.
struct mono_time bgp_record_deadline(const struct bgp_book *book, const struct bgp_record *r);

// Writes the TCP resets that begin a graceful restart, and repeats the BFD packet. Returns the number of frames.
uint32_t bgp_record_write_restart(const struct bgp_book *book, const struct bgp_record *r, bgp_md5 *md5,
                                  struct bgp_frame ret_frames[BGP_RESTART_FRAMES]);

// Writes the BFD AdminDown that must follow the frames of bgp_record_write_restart, and returns its delay in
// microseconds. The record must have a BFD session.
// BIRD keeps the routes only if BFD ends this way. FRR takes it for a failure, and so must see the reset first.
uint64_t bgp_record_write_admin_down(const struct bgp_record *r, struct bgp_frame *f);

// Writes the Cease NOTIFICATION that ends the record's BGP session without a graceful restart.
void bgp_record_write_cease(const struct bgp_book *book, const struct bgp_record *r, bgp_md5 *md5, struct bgp_frame *f);
// Writes the packet that ends the record's BFD session without a graceful restart.
void bgp_record_write_down(const struct bgp_record *r, struct bgp_frame *f);
