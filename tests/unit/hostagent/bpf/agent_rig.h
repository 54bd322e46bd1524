// An agent's worker behind the filters of a rig. Its fixture has had fixture_share.
#pragma once

#include "hostagent/core/path/cache/agent_cache.h"
#include "tests/unit/common/bpf/rig.h"
#include "tests/unit/hostagent/fixture.h"

#define VIP "203.0.113.70"
#define MACHINE "10.0.0.21"
#define MUX "10.0.0.31"
#define VM "10.1.1.11" // at port 0

// The functions below concern the VM at port 0 instead of the machine.
extern bool agent_rig_serves_vm;

// Opens port 0, and gives the interface of its VM a filter.
void agent_rig_link_vm(struct rig *r, struct agent_fixture *f);

// Gives the agent a flow cache, and the filters the VIP and the mux of both families.
void agent_rig_start(struct rig *r, struct agent_fixture *f);
void agent_rig_stop(struct rig *r, struct agent_fixture *f);

// The filters note the fixture's time from now on.
void agent_rig_set_clock(struct rig *r, const struct agent_fixture *f);

// The worker reads all dirty records, and lets the time between two sweeps pass.
void agent_rig_sweep(struct rig *r, struct agent_fixture *f);

// The scalar path alone. True: the frame passes between the wire and the machine, and *frame is what leaves the agent.
bool agent_rig_process(struct agent_fixture *f, struct test_frame *frame, bool is_reply);

// The same, with all that the worker's loop does for a frame that the filters have left to it.
bool agent_rig_receive(struct rig *r, struct agent_fixture *f, struct test_frame *frame, bool is_reply);
