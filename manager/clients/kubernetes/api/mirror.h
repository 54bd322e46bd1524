// Follows one collection of the API server: it lists in pages, watches from the list's version, and recovers from every failure.
//
//   ( on_begin on_item* ( on_abort | on_end on_event* ) )*
//
// The items between on_begin and on_end are the whole collection at one version. After on_abort they are only a part of it, so nothing
// may be concluded from an object's absence. The mirror holds one object at a time. Objects are borrowed, and have a metadata.name.
// Their lists "managedFields" and "images" are empty.
// A callback that returns an error (for lack of memory) makes the mirror list again. Callbacks must not destroy or restart the mirror.
// The mirror logs its failures. Its decisions are in core/watch/follower.h.
#pragma once

#include "manager/clients/kubernetes/api/client.h"

struct kube_mirror;

struct kube_mirror_config { // the texts must outlive the mirror
	const char *path; // like "/api/v1/services", optionally with an escaped query: "?labelSelector=..."
	const char *kind; // like "Service"
	uint32_t page_items; // 0: 500
	uint32_t watch_s; // a watch lasts 1 to 1.5 times this long, and is dead if it is overdue by half of this. 0: 20
	void (*on_begin)(void *user);
	int (*on_item)(json_t *object, void *user);
	void (*on_end)(void *user);
	void (*on_abort)(void *user);
	int (*on_event)(json_t *object, bool is_deleted, void *user);
	void (*on_current)(bool is_current, void *user); // optional: kube_mirror_is_current has changed
	void *user;
};

struct kube_mirror_counters {
	uint64_t lists; // complete ones
	uint64_t list_failures;
	uint64_t watches;
	uint64_t watch_failures;
	uint64_t events;
};

// Creates a mirror, which starts in the next loop iteration. Returns NULL if out of memory.
struct kube_mirror *kube_mirror_create(struct kube_client *client, const struct kube_mirror_config *config);
void kube_mirror_destroy(struct kube_mirror *mirror);

// Lists again, so that the next on_end reflects every write before this call. It may call on_abort and on_current before it returns.
void kube_mirror_restart(struct kube_mirror *mirror);

// Returns true if the mirror is up to date: from the end of a list until a failure, and again once a watch has resumed.
bool kube_mirror_is_current(const struct kube_mirror *mirror);

// Returns the message of the last failure, or "" while the mirror is current or has not failed yet.
const char *kube_mirror_trouble(const struct kube_mirror *mirror);
const struct kube_mirror_counters *kube_mirror_counters(const struct kube_mirror *mirror);
