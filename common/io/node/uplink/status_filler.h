// Lets a program's control add the uplinks to a status, without knowing DPDK. Threads: the control thread.
#pragma once

#include "common/wire/message.h"

struct status_filler {
	void (*fill)(struct node_status *status, void *user); // NULL: nobody adds anything
	void *user;
};

static inline void status_filler_run(const struct status_filler *f, struct node_status *status)
{
	if (f->fill != nullptr)
		f->fill(status, f->user);
}
