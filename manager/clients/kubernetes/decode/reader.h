// Typed access to the members of an API object. A missing or null member gives its default. So does one of a wrong type, but the reader keeps the
// first such error, so that the caller checks only once.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/objects/objects.h"

struct kube_reader {
	struct error err;
};

void kube_read_fail(struct kube_reader *r, const char *key);

// Returns the member `key` of `parent` if it has this type, and NULL otherwise.
json_t *kube_read(struct kube_reader *r, const json_t *parent, const char *key, json_type type);

// Returns the string member `key` of `parent`, or "" by default.
const char *kube_read_text(struct kube_reader *r, const json_t *parent, const char *key);
// Copies a string member into `buf`, and fails the reader if it does not fit.
void kube_read_into(struct kube_reader *r, const json_t *parent, const char *key, char *buf, size_t size);
// Returns true if the string member `key` equals `text`.
bool kube_read_is(struct kube_reader *r, const json_t *parent, const char *key, const char *text);
// Returns item `i` of a list of strings, or "" by default.
const char *kube_read_item(struct kube_reader *r, const json_t *texts, size_t i);

bool kube_read_flag(struct kube_reader *r, const json_t *parent, const char *key, bool by_default);
uint16_t kube_read_port(struct kube_reader *r, const json_t *parent, const char *key);

// Returns the item of status.conditions that has this type, or NULL.
const json_t *kube_read_condition(struct kube_reader *r, const json_t *status, const char *type);

// Allocates an array that the caller owns. Returns NULL and fails the reader if out of memory.
void *kube_read_allocate(struct kube_reader *r, size_t n, size_t size);
// Returns a copy of the text that the caller owns. Returns NULL and fails the reader if out of memory.
char *kube_read_copy(struct kube_reader *r, const char *text);
// Reads the member "ports" into an array that the caller owns. Returns NULL and fails the reader if out of memory.
struct kube_port *kube_read_ports(struct kube_reader *r, const json_t *parent, uint32_t *ret_n);

// Parses a prefix and clears its host bits, as Kubernetes does. Returns false if the text is not a prefix.
bool kube_prefix_parse(const char *text, struct ip_prefix *ret_prefix);
