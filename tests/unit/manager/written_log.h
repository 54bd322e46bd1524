// Writes entries into the logs of a test's cluster, past all checks of a leader. Its managers must be stopped.
#pragma once

#include "tests/unit/manager/cluster.h"

enum { ENTRY_BYTES_MAX = 512 };

struct entry_bytes {
	size_t n;
	uint8_t data[ENTRY_BYTES_MAX];
};

// Encodes a command in the text of objects.h.
struct entry_bytes entry_of_command(const char *text);

void written_log_append(const struct cluster *c, const struct entry_bytes *entries, uint32_t n);

// Stops the managers, and replaces their data by a log of these commands. The list ends with NULL.
void written_log_replace(struct cluster *c, const char *const *commands);
