// Reads a Service's options. A mistake becomes a problem, and marks the option that was probably meant as unclear.
#pragma once

#include <jansson.h>

#include "manager/kubernetes/core/objects/objects.h"

// Fills s->options, and needs s->families. `annotations` may be NULL, and `load_balancer_ip` "".
void kube_annotations_decode(json_t *annotations, const char *load_balancer_ip, struct kube_service *s,
                             struct kube_problems *problems);
