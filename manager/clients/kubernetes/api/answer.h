// Reads the JSON that the API server wraps around objects: pages, watch events and Status. Results borrow from their tree.
// Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/watch/follower.h"
#include "manager/clients/kubernetes/core/watch/splitter.h"

#define KUBE_RETRY_AFTER_MAX_S 60

enum kube_watch_type { KUBE_WATCH_CHANGED, KUBE_WATCH_DELETED, KUBE_WATCH_BOOKMARK, KUBE_WATCH_ERROR };

// Parses an answer into a JSON object that the caller owns. Returns NULL and sets ERR_MALFORMED if it is not one.
json_t *kube_answer_parse(const struct kube_text *text, struct error *err);

// Returns the object's member `key`, or "" if that is not a string.
const char *kube_answer_text(const json_t *object, const char *key);
// Returns the member `key` of the object's metadata, or "" if that is not a string.
const char *kube_answer_metadata(const json_t *object, const char *key);

// Returns true if the Node's kubelet has stopped reporting. A kubelet that only reports its node as not ready may still
// run pods.
bool kube_answer_is_node_down(const json_t *node);

// Checks that an object has a name. Returns ERR_MALFORMED if not.
NODISCARD int kube_answer_check_item(const json_t *item, struct error *err);
// Checks that `page` is a well-formed page of a list of `kind`, and returns ERR_MALFORMED if not. `page` is the
// remainder of a page after the splitter has taken out its `n_items` items.
NODISCARD int kube_answer_check_page(const json_t *page, const char *kind, size_t n_items, struct error *err);
// Checks a watch event for objects of `kind`, and sets *ret_type. Returns ERR_MALFORMED if the event is invalid.
NODISCARD int kube_answer_check_event(const json_t *event, const char *kind, enum kube_watch_type *ret_type,
                                      struct error *err);

// Classifies an HTTP error code and its Status, which may be NULL, as a failure of a mirror.
enum kube_failure kube_answer_failure(int64_t code, const json_t *status);

// Converts a Retry-After to milliseconds, capped at KUBE_RETRY_AFTER_MAX_S.
uint32_t kube_answer_retry_ms(int64_t seconds);
