// Reads the JSON that the API server wraps around objects: pages, watch events and Status. Results borrow from their tree.
// Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <jansson.h>

#include "manager/clients/kubernetes/core/watch/follower.h"
#include "manager/clients/kubernetes/core/watch/splitter.h"

#define KUBE_RETRY_AFTER_MAX_S 60

enum kube_watch_type { KUBE_WATCH_CHANGED, KUBE_WATCH_DELETED, KUBE_WATCH_BOOKMARK, KUBE_WATCH_ERROR };

// An object that the caller owns, or NULL with ERR_MALFORMED.
json_t *kube_answer_parse(const struct kube_text *text, struct error *err);

// A member of the object, or of its metadata. "" unless it is text.
const char *kube_answer_text(const json_t *object, const char *key);
const char *kube_answer_metadata(const json_t *object, const char *key);

// Has the Node's kubelet stopped reporting? One that only calls its node unready may still run pods.
bool kube_answer_is_node_down(const json_t *node);

// These return ERR_MALFORMED. `page` is what the splitter has left of a page with `n_items`.
NODISCARD int kube_answer_check_item(const json_t *item, struct error *err);
NODISCARD int kube_answer_check_page(const json_t *page, const char *kind, size_t n_items, struct error *err);
NODISCARD int kube_answer_check_event(const json_t *event, const char *kind, enum kube_watch_type *ret_type,
                                      struct error *err);

// What an error code and its Status, which may be NULL, mean for a mirror.
enum kube_failure kube_answer_failure(int64_t code, const json_t *status);

// Bounds a Retry-After.
uint32_t kube_answer_retry_ms(int64_t seconds);
