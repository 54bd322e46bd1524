// Keeps a gateway's way to its cluster open: renews its certificate, and follows the list of managers.
//
// It asks the leader at its start and then every 5 s, or more often if the certificate is short-lived. The leader decides when a
// certificate is due. A new key is made here, and never leaves the machine. The file "managers" in the tls directory keeps the list.
//
// Threads: that of the loop.
#pragma once

#include <uv.h>

#include "common/wire/message.h"

struct upkeep;

struct upkeep_managers {
	uint32_t n;
	char items[REPLICAS_MAX][ENDPOINT_TEXT_BYTES];
};

struct upkeep_config {
	const char *tls_dir; // borrowed
	struct upkeep_managers managers; // of the configuration
	// The certificate's files or the managers have changed, so clients should be made anew.
	// A saved list calls it, too, in the first loop iteration, and so does the leader's first answer.
	void (*on_change)(const struct upkeep_managers *managers, void *user);
	void *user;
};

NODISCARD int upkeep_create(uv_loop_t *loop, const struct upkeep_config *config, struct upkeep **ret_upkeep,
                            struct error *err);
// Stops the upkeep, whose memory the loop frees later. Accepts NULL.
void upkeep_destroy(struct upkeep *u);
