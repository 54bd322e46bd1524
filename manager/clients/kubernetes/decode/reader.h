// Typed access to the members of an API object. A missing or null member gives its default. So does one of a wrong type, but the reader keeps the
// first such error, so that the caller checks only once.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/objects/objects.h"

struct kube_reader {
	struct error err;
};

void kube_read_fail(struct kube_reader *r, const char *key);

// NULL by default.
json_t *kube_read(struct kube_reader *r, const json_t *parent, const char *key, json_type type);

// "" by default.
const char *kube_read_text(struct kube_reader *r, const json_t *parent, const char *key);
void kube_read_into(struct kube_reader *r, const json_t *parent, const char *key, char *buf, size_t size);
bool kube_read_is(struct kube_reader *r, const json_t *parent, const char *key, const char *text);
const char *kube_read_item(struct kube_reader *r, const json_t *texts, size_t i);

bool kube_read_flag(struct kube_reader *r, const json_t *parent, const char *key, bool by_default);
uint16_t kube_read_port(struct kube_reader *r, const json_t *parent, const char *key);

// The item of status.conditions, or NULL.
const json_t *kube_read_condition(struct kube_reader *r, const json_t *status, const char *type);

// The caller owns what these return. They return NULL and fail the reader when memory is short.
void *kube_read_allocate(struct kube_reader *r, size_t n, size_t size);
char *kube_read_copy(struct kube_reader *r, const char *text);
struct kube_port *kube_read_ports(struct kube_reader *r, const json_t *parent, uint32_t *ret_n);

// Clears the host bits, as Kubernetes does.
bool kube_prefix_parse(const char *text, struct ip_prefix *ret_prefix);
