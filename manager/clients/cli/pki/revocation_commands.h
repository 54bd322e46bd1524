// What other commands use of `anantactl pki list` and `pki admit`.
#pragma once

#include "manager/clients/cli/shell/command.h"

// Fetches the certificates that the leader has seen. *items and *n must begin as 0. The caller frees *items with
// memory_free, also on failure.
NODISCARD int certificates_fetch(struct cli *cli, struct sighting **items, uint32_t *n, struct error *err);

// Makes the revocation status `next` admit the certificate in the file `path`. `old` is the identity's present status,
// or NULL.
NODISCARD int certificates_admit(const char *path, const struct standing *old, struct standing *next,
                                 struct error *err);
