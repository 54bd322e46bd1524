// Reads a Service's options. A mistake becomes a problem, and marks the option that was probably meant as unclear.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/objects/objects.h"

// Fills s->options from the Service's annotations. s->families and the status must be set. `annotations` may be NULL,
// and `load_balancer_ip` may be "".
void kube_annotations_decode(json_t *annotations, const char *load_balancer_ip, struct kube_service *s,
                             struct kube_problems *problems);

// Returns true if the key is one of Ananta's, or another load balancer's key that stands for one.
bool kube_annotation_is_read(const char *key);

// Returns the annotation key from which the Service has this option, or NULL. The option must be below
// KUBE_OPTION_FIELDS.
const char *kube_annotation_in_force(const json_t *annotations, const struct kube_service *s, enum kube_option option);

// Returns true if `key` is another load balancer's, and a key with precedence sets its option to another value.
bool kube_annotation_is_overruled(const json_t *annotations, const struct kube_service *s, const char *key);
