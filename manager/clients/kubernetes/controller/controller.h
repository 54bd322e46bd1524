// Runs kube_sync between the API server and the managers.
//
//   view -------.                .--> requester ------> managers
//   inventory --+--> kube_sync --+--> served_check ---> muxes, through the managers
//   lease ------'                '--> service_writer -> API server
//
// Every replica keeps its view and its certificate. Only the holder of the Lease has a link to the managers, and it acts only while its
// view is current.
#pragma once

#include <uv.h>

#include "manager/clients/kubernetes/controller/config.h"

struct controller;

// Creates and starts the controller. `on_end` is called once, when the controller has stopped and given up the Lease,
// and may destroy the controller. Its `err` is NULL after controller_stop.
NODISCARD int controller_create(uv_loop_t *loop, const struct kube_config *config,
                                void (*on_end)(const struct error *err, void *user), void *user,
                                struct controller **ret_controller, struct error *err);

void controller_stop(struct controller *c);

// Destroys the controller, which is allowed only after `on_end`. The loop must run once more to free the memory.
void controller_destroy(struct controller *c);
