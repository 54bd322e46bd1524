// The list of managers that --managers or ANANTA_MANAGERS gives: ADDRESS:PORT or NAME:PORT, separated by commas or spaces.
#pragma once

#include "manager/clients/rpc/client.h"

struct manager_names {
	uint32_t n;
	char items[REPLICAS_MAX][ENDPOINT_TEXT_BYTES]; // ADDRESS:PORT
	uint32_t n_kept_free; // while it is read: one place for each word that is still to come
	struct error unknown; // the last name that was not found, where others were, or the last address without a place
};

// Parses a list of managers, and resolves each name to all its addresses.
// Returns ERR_INVALID if the list is malformed, and ERR_UNAVAILABLE if no name was found.
NODISCARD int manager_names_read(const char *list, struct manager_names *ret_names, struct error *err);
