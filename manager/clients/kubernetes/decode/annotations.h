// Reads a Service's options. A mistake becomes a problem, and marks the option that was probably meant as unclear.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/objects/objects.h"

// Fills s->options, and needs s->families and the status.
// `annotations` may be NULL, and `load_balancer_ip` "".
void kube_annotations_decode(json_t *annotations, const char *load_balancer_ip, struct kube_service *s,
                             struct kube_problems *problems);

// Is the key one of ours, or one of another load balancer that stands for it?
bool kube_annotation_is_read(const char *key);

// The key from which the Service has this option, or NULL. The option is below KUBE_OPTION_FIELDS.
const char *kube_annotation_in_force(const json_t *annotations, const struct kube_service *s, enum kube_option option);

// Is this another load balancer's key, whose option a key with precedence sets to another value?
bool kube_annotation_is_overruled(const json_t *annotations, const struct kube_service *s, const char *key);
