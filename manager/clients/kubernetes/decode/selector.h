// Reads labels and label selectors. The caller finishes each result, also after a failure.
// Fuzz target: tests/fuzz/kube_config.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/core/objects/selector.h"

// Reads metadata.labels of any object. It skips keys that are too long for a selector. ERR_NO_MEMORY.
NODISCARD int kube_labels_decode(const json_t *object, struct kube_labels *ret_labels);

// These read an optional field: one {matchLabels, matchExpressions}, or a list of them. The reader keeps any failure.
// They are strict, because a misspelt selector would match everything.
void kube_selector_read(struct json_reader *r, const char *field, struct kube_selector *ret_selector);
void kube_selectors_read(struct json_reader *r, const char *field, struct kube_selectors *ret_list);
