// The kernel of a host whose VMs are behind a shared uplink (--filters with --vms). The muxes have no filters then.
//
//   wire --> the agent's ingress filter --> a VM        a VM --> the filter of its interface --> wire
//                     '--> worker --> a VM                                '--> worker --> wire
//
// A punted frame waits in a ring of machine.h. The worker's frame to a VM passes the filter that reads its permit.
#pragma once

#include "tests/sim/filters.h"

struct agent;

// Gives the worker and the filters what a real host has for this configuration: a port for the machine, which no packet
// is for, an interface for each VM, and the addresses of the VMs.
void shared_host_follow(struct sim *s, uint32_t host, struct agent *a, struct agent_config *config);

void shared_host_from_wire(struct sim *s, uint32_t host, struct sim_packet *p);
void shared_host_from_vm(struct sim *s, uint32_t host, uint32_t vm, struct sim_packet *p);

// Takes the permit out of the worker's frame to a VM, if it has one. Returns false if the filter has dropped the frame.
bool shared_host_read_permit(struct sim *s, uint32_t host, struct sim_packet *p);
