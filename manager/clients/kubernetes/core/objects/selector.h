// The labels of Kubernetes' objects, and its label selectors. decode/selector.h makes them from JSON.
#pragma once

#include <stddef.h>

#include "common/model/labels/labels.h"

// The controller keeps its records in such labels of a VIP, so a Service cannot set them.
#define KUBE_RESERVED_LABELS "ananta.io/"

struct kube_labels {
	uint32_t n;
	struct label *items; // sorted
};

struct kube_selector { // without terms, it matches everything
	uint32_t n;
	struct selector_term *terms;
};

struct kube_selectors {
	uint32_t n;
	struct kube_selector *items;
};

void kube_labels_fini(struct kube_labels *labels);
void kube_selector_fini(struct kube_selector *s);
void kube_selectors_fini(struct kube_selectors *list);

bool kube_label_is_reserved(const char *key);

bool kube_selector_matches(const struct kube_selector *s, const struct kube_labels *labels);

// Returns true if any selector in the list matches the labels. As in MetalLB, an empty list matches everything.
bool kube_selectors_match(const struct kube_selectors *list, const struct kube_labels *labels);

// Turns a selector of Services into the text that selects their VIPs, or "" if it matches everything. Returns ERR_LIMIT
// if the selector is too large, and ERR_INVALID if a key is reserved.
NODISCARD int kube_selector_format(const struct kube_selector *s, char *buf, size_t size, struct error *err);
