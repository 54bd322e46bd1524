// What kube_sync asks its caller to do. It owns these structs.
#pragma once

#include "common/model/objects/announce_gap.h"
#include "common/model/objects/object.h"

struct fault_row;
struct kube_service;

// A command if it has changes, else a lookup. The caller never repeats a command by itself.
struct kube_sync_request {
	struct change_list changes; // they fit into one message
	bool takes_over;
	uint32_t n_reserved;
	struct ip_addr *reserved; // for the command's preconditions
	uint32_t n_names;
	struct ip_addr *names; // the `addrs` of a QUERY_NAMED for OBJECT_VIP
};

#define KUBE_CHECK_VIPS 1024

// Do muxes and agents serve these VIPs? The answer must not depend on pods or probes, because kube-proxy may wait for the status.
struct kube_check {
	uint64_t version; // of the managers' state, which has all of them
	bool is_review; // they were served before, so there is nothing to wait for
	bool is_unanswered; // the caller sets it if the managers did not answer
	uint32_t n_vips;
	struct kube_checked_vip {
		struct ip_addr vip;
		uint8_t announce; // of its document
		bool is_served; // the caller sets it
		enum announce_gap gap; // a VIP that is served despite it gets its address published
		const struct fault_row *fault; // why `anantactl status` calls it unreachable or failing; NULL: it does not
		const char *why; // it is not, if there is no gap; a constant for the condition, or NULL
	} vips[KUBE_CHECK_VIPS];
};

#define KUBE_WRITE_MESSAGE_BYTES 1024

// One PATCH of a Service's /status, on the condition that its UID and resourceVersion still hold. The watch brings the result.
struct kube_write {
	const struct kube_service *service; // valid only until the next fact
	bool is_event_only; // the Service is not ours, so there is no PATCH
	bool has_finalizer; // afterwards
	bool sets_ingress; // false: the addresses belong to another controller, and stay
	uint32_t n_addrs;
	struct ip_addr addrs[2];
	bool is_proxy; // ipMode
	bool has_condition; // false: remove it
	bool is_ready;
	bool is_unknown; // neither ready nor unready
	char reason[NAME_BYTES];
	char message[KUBE_WRITE_MESSAGE_BYTES];
	// After a successful write, the caller posts an Event of this type with the reason and the message.
	enum kube_write_event { KUBE_WRITE_NO_EVENT, KUBE_WRITE_NORMAL, KUBE_WRITE_WARNING } event;
};
