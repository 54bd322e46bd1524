// Muxes on a simulated switch, with one neighbor that remembers where each VIP was last announced. Time moves in steps of 1 ms.
#pragma once

#include "mux/core/segment/segment.h"

#define LAN_MUXES 4
#define LAN_SQUATTER 101

struct lan_mux {
	bool is_up;
	struct store store; // with the keys and the muxes
	struct segment *segment;
	struct segment_ring out;
	struct mono_time due;
	uint64_t n_sent;
	bool has_vip; // its kernel answers for VIP 0, even while the mux is down
	bool lacks_bids; // for its VIPs, as if its list of roles were full, and it sees none of its peers' either
	bool is_cut; // off from the switch
	bool is_paused;
	bool has_stopped_clock; // while it is paused
	uint64_t lag_us; // of its clock
	uint32_t n_reboots;
	uint32_t n_claims; // frames in which the neighbor heard it claim a VIP
};

struct lan {
	bool is_ip6;
	uint8_t n_bids_left; // in the hellos of a mux that lacks bids
	unsigned seed;
	struct mono_time now;
	uint32_t n_muxes;
	uint32_t n_vips;
	struct vip_slots slots; // VIP i has slot i
	struct lan_mux muxes[LAN_MUXES];
	uint8_t loss_percent[LAN_MUXES][LAN_MUXES]; // from, to
	struct segment_frame hellos[LAN_MUXES][LAN_MUXES]; // the last ones, likewise
	int8_t cache[VIP_SLOTS_MAX]; // the neighbor's: a mux, LAN_SQUATTER or -1
	uint32_t n_answers; // to the neighbor
	bool is_override; // the flag of the last advertisement that the neighbor got
	uint32_t n_probes; // for VIP 0
	uint32_t n_announcements; // of VIP 0, with a mux's MAC address
	bool has_squatter; // a foreign machine answers probes for VIP 0
	bool has_router; // muxes that start from now on take the neighbor for their router
};

// All muxes have just started.
struct lan *lan_create(bool is_ip6, uint32_t n_muxes, uint32_t n_vips, unsigned seed);
void lan_destroy(struct lan *l);

// As a new process, with all VIPs.
void lan_start(struct lan *l, uint32_t mux);
void lan_set_level(struct lan *l, uint32_t mux, enum hello_level level);
void lan_set_vip(struct lan *l, uint32_t mux, uint32_t vip, bool is_there);
void lan_create_vip(struct lan *l, uint32_t vip); // deletes it, and gives it to all muxes as a new one
void lan_set_local(struct lan *l, uint32_t mux, bool has_vip);
void lan_commit(struct lan *l, uint32_t mux);
void lan_deliver(struct lan *l, uint32_t mux, const struct segment_frame *frame);
void lan_run(struct lan *l, uint32_t ms);

// The neighbor asks for a VIP, or probes it. Returns the number of answers.
uint32_t lan_ask(struct lan *l, uint32_t vip, bool is_probe);

// A bit for each running mux that holds the VIP.
uint32_t lan_holders(const struct lan *l, uint32_t vip);

// Has each VIP one holder, and does the neighbor know it?
bool lan_is_settled(const struct lan *l);
