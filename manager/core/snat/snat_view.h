// The leases as they were between two commands, to be read later or on another thread.
//
// A view shares the pools and the pages of the log with the state, which copies a shared pool before it changes it. A view may outlive its state.
// Threads: the owner of the state creates and destroys views; any thread reads them. Cost: a pointer and a count for each pool.
#pragma once

#include "manager/core/snat/snat_state.h"

struct snat_view;

NODISCARD int snat_view_create(const struct snat_state *s, struct snat_view **ret_view);
void snat_view_destroy(struct snat_view *view);

NODISCARD int snat_view_get_image(const struct snat_view *view, struct snat_image *ret_image);

// Appends the held leases of the next VIP, at most SNAT_UNITS records. Set
// *cursor to 0 first. Returns ERR_NOT_FOUND after the last VIP, and ERR_NO_MEMORY if out of memory.
NODISCARD int snat_view_next_leases(const struct snat_view *view, uint32_t *cursor, struct lease_list *list);
