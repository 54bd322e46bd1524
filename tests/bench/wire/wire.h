// The wire around a mux: sends frames at a rate, or as fast as the mux takes them, receives what comes back, and measures how long that took.
//
// One thread does both. To send a packet it writes 24 bytes into a slot where a whole frame lies already: the flow's addresses and source
// port, and in the TCP sequence and acknowledgement numbers the time at which the packet was due. Packets that find no room are sent late and
// stamped with the time at which they were due, so that waiting in front of a full ring counts as well.
// It also answers the mux's ARP requests, as the gateway.
//
// Time goes by in windows of WIRE_WINDOW_US. Where other programs use the CPUs as well, the mux's workers or this thread are taken off
// theirs for a millisecond now and then, which says nothing of the mux. So each figure is there twice: of all that was measured, and of the calm
// windows, in which all of these threads ran whenever they wanted to. The one after a disturbance is not calm: it works off what has piled up.
// What was to be sent in a disturbed window and was not is not made up for.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "tests/bench/wire/memif_client.h"
#include "tests/bench/wire/verifier.h"
#include "tests/bench/wire/waits.h"

#define WIRE_WINDOW_US 2000
#define WIRE_AWAY_US 100 // this thread: between two looks at the rings. A timer's interrupt takes some 15 us here
// A mux whose receive batches stay full is flooded, and sheds packets to empty its ring.
// So this closed loop stays just below a batch.
#define WIRE_IN_FLIGHT 224
#define WIRE_SAMPLE 32 // the latency of one in so many packets is kept
#define WIRE_SAMPLES_MAX (1u << 21)

struct wire_samples {
	uint32_t n;
	uint32_t *ns;
};

struct wire {
	struct memif_client *memif;
	const struct waits *waits; // of the mux's workers
	double tsc_per_us;
	struct flows flows;
	uint32_t added_bytes; // the outer headers of the latest forwarded frame
	uint64_t n_sent; // ever; the number of the next packet
	struct wire_samples all;
	struct wire_samples calm;
};

struct wire_load {
	double pps; // 0: as many as the mux takes
	uint32_t ms;
	bool is_windowed; // the generator keeps at most WIRE_IN_FLIGHT packets under way for each queue
	struct verifier *verifier; // gets each forwarded frame, unless it is NULL. No latencies are measured then
};

struct wire_latencies {
	uint32_t n;
	double p50_us, p90_us, p99_us, p999_us, max_us;
};

struct wire_figures {
	double calm_share; // of the windows
	double calm_pps; // forwarded: the median of the calm windows
	double pps; // in all of the time
	uint64_t n_sent;
	uint64_t n_forwarded;
	struct wire_latencies calm;
	struct wire_latencies all;
};

void wire_init(struct wire *w, struct memif_client *memif, const struct waits *waits, struct flows flows);
void wire_fini(struct wire *w);

void wire_run(struct wire *w, const struct wire_load *load, struct wire_figures *ret_figures);
