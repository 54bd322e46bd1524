// Makes a mux's filters learn their next hops again (mux/bpf/next_hops.h) when a route, a rule, the uplink or one of
// its neighbors changes. It has a socket of its own, so that a storm of neighbors causes no repairs.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/bpf/loader/filter_set.h"

struct hop_watch;

// Starts to watch the kernel's routes, rules, links and neighbors on `loop`. It borrows `filter_set`. If that is NULL,
// so is *ret_watch. Returns 0, ERR_IO or ERR_NO_MEMORY.
NODISCARD int hop_watch_create(uv_loop_t *loop, struct filter_set *filter_set, const char *uplink,
                               struct hop_watch **ret_watch, struct error *err);
// Stops the watch, which the loop then frees. `w` may be NULL.
void hop_watch_destroy(struct hop_watch *w);
