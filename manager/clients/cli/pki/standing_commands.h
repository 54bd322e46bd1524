// What other commands use of `anantactl pki list` and `pki admit`.
#pragma once

#include "manager/clients/cli/shell/command.h"

// The certificates that the leader has seen. *items and *n begin as 0, and *items is for memory_free also on failure.
NODISCARD int certificates_fetch(struct cli *cli, struct sighting **items, uint32_t *n, struct error *err);

// Makes `next` admit the certificate in this file. `old` may be NULL.
NODISCARD int certificates_admit(const char *path, const struct standing *old, struct standing *next,
                                 struct error *err);
