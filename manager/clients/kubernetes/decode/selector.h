// Reads labels and label selectors. The caller finishes each result, also after a failure.
// Fuzz target: tests/fuzz/kube_config.
#pragma once

#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/core/objects/selector.h"

// Reads metadata.labels of any object, and skips keys that are too long for a selector. Returns ERR_NO_MEMORY if out of
// memory.
NODISCARD int kube_labels_decode(const json_t *object, struct kube_labels *ret_labels);

// Reads an optional field with one {matchLabels, matchExpressions}. The reader keeps any failure. The check is strict,
// because a misspelt selector would match everything.
void kube_selector_read(struct json_reader *r, const char *field, struct kube_selector *ret_selector);
// Reads an optional field with a list of selectors, as strictly as kube_selector_read. The reader keeps any failure.
void kube_selectors_read(struct json_reader *r, const char *field, struct kube_selectors *ret_list);
