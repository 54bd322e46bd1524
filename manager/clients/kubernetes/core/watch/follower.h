// Decides what a mirror asks the API server next, and when.
//
//   LIST --last page--> WATCH --fails or ends early--> CHECK --the server has reached our version--> WATCH
//
// A version that the server cannot serve leads back to LIST. CHECK asks for the collection's newest version, because a server whose etcd
// was restored from a backup accepts a watch from a version in its future, and then sends nothing.
#pragma once

#include <stddef.h>

#include "common/base/error.h"
#include "common/base/mono.h"

#define KUBE_VERSION_TEXT_BYTES 64
#define KUBE_CONTINUE_BYTES 2048
#define KUBE_QUERY_BYTES (3 * KUBE_CONTINUE_BYTES + 128)
#define KUBE_PAGES_MAX 10000
#define KUBE_BACKOFF_MIN_MS 200
#define KUBE_BACKOFF_MAX_MS 8000

enum kube_step { KUBE_STEP_LIST, KUBE_STEP_WATCH, KUBE_STEP_CHECK };

enum kube_failure {
	KUBE_FAILURE_REFUSED, // an HTTP error: nothing of the collection has arrived
	KUBE_FAILURE_BROKEN, // no answer, or only its start
	KUBE_FAILURE_GONE, // the server cannot serve the version
	KUBE_FAILURE_UNUSABLE, // the same request would get the same bad answer
};

struct kube_follower { // starts zeroed, except for the first two
	uint32_t page_items;
	uint32_t watch_s;
	enum kube_step step;
	uint32_t n_pages; // that the list in progress has completed
	uint32_t n_failures; // since a watch last worked
	uint32_t n_page_failures;
	bool is_current;
	bool is_unpaged; // the last list expired before its last page
	bool is_watch_healthy;
	struct mono_time watch_ends;
	char version[KUBE_VERSION_TEXT_BYTES];
	char next_page[KUBE_CONTINUE_BYTES];
};

struct kube_query {
	char text[KUBE_QUERY_BYTES];
	uint32_t timeout_ms;
	uint32_t silence_s;
};

// Builds the query string and timeouts of the next request. `dice` is a random number that varies a watch's length.
void kube_follower_ask(struct kube_follower *f, struct mono_time now, uint64_t dice, struct kube_query *ret_query);

// Handles a whole page that has answered LIST or CHECK. `next_page` is "" on the last one. After an error, report
// KUBE_FAILURE_UNUSABLE.
NODISCARD int kube_follower_on_page(struct kube_follower *f, const char *version, const char *next_page,
                                    struct error *err);

// Records the version of an event or a bookmark from the watch. After an error, report KUBE_FAILURE_UNUSABLE.
NODISCARD int kube_follower_on_event(struct kube_follower *f, const char *version, struct error *err);

// Marks the watch as healthy. Call it once the watch has been open for a while: its status 200 alone proves nothing,
// since errors come in its body.
void kube_follower_on_watch_healthy(struct kube_follower *f);

// Handles the orderly end of a watch by the server. After an error, report KUBE_FAILURE_BROKEN.
NODISCARD int kube_follower_on_watch_end(struct kube_follower *f, struct mono_time now, struct error *err);

// Handles a failed request, and returns the milliseconds until the next one. A list in progress is abandoned if
// `n_pages` is 0 afterwards.
uint32_t kube_follower_on_failure(struct kube_follower *f, enum kube_failure failure, uint32_t retry_after_ms,
                                  uint64_t dice);

void kube_follower_restart(struct kube_follower *f);
