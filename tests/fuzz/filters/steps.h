// A fuzz input for the filters is a sequence of steps. Each describes a frame by a few choices, so that frames often
// belong to one flow, and may then overwrite any of its bytes. All zeros give a plain TCP segment.
#pragma once

#include "tests/unit/common/bpf/rig.h"

enum { STEPS_MAX = 48, STEP_ADDRESSES = 12, STEP_PORTS = 8, STEP_MTU = 400 };

// As it lies in the input. A pair of bytes, an offset and a value, follows for each patch.
struct step_choices {
	uint8_t action; // an enum filter_id, or one of the target's own
	uint8_t kind; // enum frame_kind
	uint8_t family; // IPv4, IPv6, or IPv6 with a mapped source or destination
	uint8_t src;
	uint8_t dst;
	uint8_t ports; // four bits each, like the next two
	uint8_t numbers; // of TCP
	uint8_t macs;
	uint8_t flags; // of TCP, or the type of ICMP or ARP
	uint8_t size; // of the payload, halved
	uint8_t shape; // options and fragments
	uint8_t tunnel; // 0: there is none. Otherwise its source, its family, and whether it goes to the site's VM
	uint8_t context; // tc_index, interfaces and VLAN
	uint8_t gso_size; // halved
	uint8_t extra_bytes; // signed
	uint8_t n_patches : 7;
	uint8_t skips_worker : 1; // the worker loses the frame, or gets only its report
};

struct step {
	struct step_choices choices;
	struct test_frame frame;
	struct __sk_buff context;
	bool is_well_formed; // it has no patches, and its checksums are right
};

struct step_site {
	const char *addresses[STEP_ADDRESSES][2]; // IPv4, IPv6. The first one is the machine's own
	uint16_t ports[STEP_PORTS];
	uint8_t vm; // the number of a VM's address; 0: there is none
};

struct steps {
	const struct step_site *site;
	const uint8_t *at;
	size_t n_left;
	unsigned n_taken;
};

bool steps_next(struct steps *s, struct step *ret_step);

// Changes the filters' surroundings by the step's choices: a set of addresses, a route, or the machine's sockets.
void step_change_machine(const struct step *step, const struct step_site *site, struct rig *r);

// Runs the step's filter on a copy of its frame, which it returns, and checks the verdict.
struct test_frame step_run(const struct step *step, struct rig *r);

// Checks that each packet of a large frame that has left the filters fits STEP_MTU.
void step_check_segments(const struct step *step, struct test_frame *out);
