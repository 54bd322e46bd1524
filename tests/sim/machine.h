// The kernel of a server with a shared uplink (--filters). Server i has host i, DIP i and perhaps mux i, on one address.
//
//   wire --> ingress: mux's filter, agent's filter --> the machine's sockets (vm.c)
//   wire <-- egress:  mux's filter, agent's filter <-- the machine's sockets
//
// A filter can redirect a frame to either hook, or into the ring of a program's veth. That wakes the worker after a
// random delay. The worker's frames pass the filter on its veth.
#pragma once

#include "tests/sim/filters.h"

void machines_create(struct sim *s);
void machines_destroy(struct sim *s);

// The filters take the place of those of their role, and belong to the machine from now on. They outlive the process.
void machine_attach(struct sim *s, struct filters *f);

// NULL: there are none, as in any run without --filters.
struct filters *machine_filters(const struct sim *s, uint32_t server, enum native_role role);

// Removes the filters, and loses the frames in the rings.
void machine_lose_power(struct sim *s, uint32_t server);

// Returns the server that has this MAC address, or NONE.
uint32_t machine_of_mac(const struct sim *s, const uint8_t *mac);

void machine_from_wire(struct sim *s, uint32_t server, struct sim_packet *p);
void machine_from_socket(struct sim *s, uint32_t server, struct sim_packet *p);
void machine_from_worker(struct sim *s, uint32_t server, enum link link, struct sim_packet *p);

// Puts a frame into a ring, and wakes its worker. It is lost if the worker is away.
void machine_punt(struct sim *s, uint32_t server, enum link link, struct sim_packet *p);

// Takes the oldest frame of a ring, or returns NULL.
struct sim_packet *machine_receive(struct sim *s, uint32_t server, enum link link);

// The delay of a worker is over.
void machine_on_wake(struct sim *s, uint32_t node);
