// `--probe INTERFACE|PCI` of muxes and agents: what card_check() says, for people on standard error, and on standard output the part of the
// configuration that drives the card, as JSON.
#pragma once

#include "common/io/node/node_config.h"
#include "common/io/os/program.h"

#define CARD_PROBE_FLAG                                                           \
	{                                                                             \
		.name = "probe", .value = "INTERFACE|PCI",                                \
		.help = "check a NIC for use as the uplink, and print its configuration", \
	}

// `n_workers_max`: of the program. Returns its exit status: 0 when the card can be driven as the machine is.
int card_probe(const char *what, const char *program, uint32_t n_workers_max);

// Replaces the driver "auto" by the one that card_choose picks on this machine, and logs why. To be called before DPDK starts.
void card_choose_driver(struct node_config *node, uint32_t n_queues);
