// Probes of paths to hosts and their answers, between the control thread, which decides (path_probes.h), and the first worker, which has
// the uplink: a ring for each direction, with one writer and one reader.
//
// A third ring carries what hosts report about their backends (avoidance.h).
// What finds a ring full is lost, as a packet may be. Memory: 56 KB each. Threads: one writes, one reads.
#pragma once

#include <stdatomic.h>
#include <stdint.h>

#include "common/packet/signed/pin.h"

#define PATH_NOTES_MAX 1024 // a power of two
#define PATH_COOKIE_OF_VIP 0x80000000u // the note is about a ping (vip_probes.h), and `addr` is its destination
#define PATH_COOKIE_OF_DIP 0x40000000u // it is about the probe of one DIP (dip_probes.h)
#define PATH_COOKIE_OF_PREFIX 0x20000000u // beside one of those two: it belongs to prefix_probes.h instead
#define PATH_COOKIE_TOO_BIG 0x3fffffffu // it is an ICMP error about a tunnel's packet, and `addr` is the router

struct path_note {
	struct pin_addr addr; // of a probe: where the outer header goes; of an answer: the host's own address
	struct pin_addr next; // of an answer, as the three others in struct path_probe
	uint64_t stamp_us;
	uint32_t cookie;
	union {
		uint32_t load;
		uint32_t notice_flags; // of a role notice, which also has `next` (role_notice.h)
		bool is_unroutable; // of the answer to a ping: it is a router's error
		uint32_t mtu; // that a router reports with PATH_COOKIE_TOO_BIG
		struct { // of a probe
			bool is_full; // as large as tenants' packets get
			bool asks_pins;
			bool asks_reports;
			uint8_t source; // 0: the mux's own address; otherwise one of its further sources, counted from 1
		};
		struct { // of a report, whose VIP is `addr` and whose DIP is `next`
			uint16_t port;
			uint8_t protocol;
			uint8_t kind; // enum pin_kind
		} backend;
	};
	bool asks_route; // of a probe to a host: does it expect packets at `next`?
	bool is_echo; // of an answer: the host's filters have returned the probe, so `next` and `load` say nothing
};

struct path_notes {
	alignas(64) _Atomic uint32_t n_written;
	alignas(64) _Atomic uint32_t n_read;
	struct path_note items[PATH_NOTES_MAX];
};

// Appends a note to the ring. Returns false if the ring is full.
static inline bool path_notes_put(struct path_notes *r, const struct path_note *note)
{
	const uint32_t n = atomic_load_explicit(&r->n_written, memory_order_relaxed);
	if (n - atomic_load_explicit(&r->n_read, memory_order_acquire) == PATH_NOTES_MAX)
		return false;
	r->items[n % PATH_NOTES_MAX] = *note;
	atomic_store_explicit(&r->n_written, n + 1, memory_order_release);
	return true;
}

// Returns the number of notes in the ring.
static inline uint32_t path_notes_count(const struct path_notes *r)
{
	return atomic_load_explicit(&r->n_written, memory_order_relaxed) -
	       atomic_load_explicit(&r->n_read, memory_order_relaxed);
}

// Takes the oldest note from the ring. Returns false if the ring is empty.
static inline bool path_notes_take(struct path_notes *r, struct path_note *ret_note)
{
	const uint32_t n = atomic_load_explicit(&r->n_read, memory_order_relaxed);
	if (n == atomic_load_explicit(&r->n_written, memory_order_acquire))
		return false;
	*ret_note = r->items[n % PATH_NOTES_MAX];
	atomic_store_explicit(&r->n_read, n + 1, memory_order_release);
	return true;
}
