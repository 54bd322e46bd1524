// Carries out kube_sync's writes: it patches a Service, and then posts the Event. A failed Event is not repeated, because the condition
// has the same text.
#pragma once

#include "manager/clients/kubernetes/controller/context.h"

struct service_writer {
	struct kube_context *context;
	struct service_write {
		struct service_writer *writer;
		struct kube_call *call; // NULL: the slot is free
		const struct kube_write *write; // NULL once the patch has its answer
		struct kube_meta service;
		json_t *event;
	} slots[KUBE_RUNNING_MAX];
	uint64_t log_debt_ms;
};

// Starts kube_sync's next writes, as long as a slot is free.
void service_writer_step(struct service_writer *w);

// Ends all writes as failed.
void service_writer_cancel(struct service_writer *w);
