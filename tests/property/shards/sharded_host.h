// A host of one or more shards with the part of the edge, and a mux. A frame goes in, and all that follows from it runs to its end.
#pragma once

#include "common/model/explain.h"
#include "tests/unit/hostagent/fixture.h"

enum { HOST_SHARDS_MAX = 4, HOST_FRAMES_MAX = 64 };
enum { N_VMS = 4, UPLINK = N_VMS, TAP }; // the sides of a host

struct side_frame {
	uint16_t side;
	uint16_t segment_bytes; // of a large frame
	struct test_frame frame;
};

struct sharded_host {
	uint32_t n_shards;
	struct agent_fixture shards[HOST_SHARDS_MAX]; // all with the same store
	const char *(*route)(
		const uint8_t *frame); // the DIP to which the mux sends it; "": the router does; NULL: it is not for this host
	uint64_t n_handed_over[FROM_HOST + 1]; // by origin
	uint32_t n_out;
	struct side_frame out[HOST_FRAMES_MAX]; // what has reached a VM, the tap or the outside
};

// After the configuration has changed.
void sharded_host_place(struct sharded_host *h);

// Replaces h->out. Frames of the side UPLINK pass the mux.
void sharded_host_send(struct sharded_host *h, const struct side_frame *frames, uint32_t n);

// `dip`: of the sender, if that is a VM.
struct explain_answer sharded_host_explain(struct sharded_host *h, struct side_frame f, const char *dip);
