// Makes a mux's filters learn their next hops again (mux/bpf/next_hops.h) when a route, a rule, the uplink or one of
// its neighbors changes. It has a socket of its own, so that a storm of neighbors causes no repairs.
// Threads: the control thread.
#pragma once

#include <uv.h>

#include "common/bpf/loader/steering.h"

struct hop_watch;

// `steering` is borrowed. If it is NULL, so is *ret_watch. ERR_IO, ERR_NO_MEMORY.
NODISCARD int hop_watch_create(uv_loop_t *loop, struct steering *steering, const char *uplink,
                               struct hop_watch **ret_watch, struct error *err);
void hop_watch_destroy(struct hop_watch *w); // NULL is fine
