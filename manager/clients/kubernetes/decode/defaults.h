// Reads the fields "defaults" and "pool_defaults" of the controller's configuration.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/core/objects/options.h"

void kube_defaults_read(struct json_reader *r, struct kube_defaults *d);

// Returns true if the option can have a default. Options that choose a Service's address or group cannot, nor can those
// that kube-proxy and the egress pods must know too.
bool kube_option_takes_default(const struct kube_option_row *row);
