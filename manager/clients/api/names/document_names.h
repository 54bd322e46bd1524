// Lets a document name a VM or server in place of its address: as a VIP's backend, SNAT source or VM, and as the next
// hop of a network's route. The managers store only the address.
#pragma once

#include <jansson.h>

#include "manager/clients/rpc/client.h"

bool document_names_any(json_t *document);

// Returns a copy of the document with an address in place of each name, or NULL with the reason in `err`. The error's
// text begins with the field. `known` is an object that remembers the answers for the further documents of a request.
// Without a client, each name gets a stand-in, so that the rest of the document can be checked.
json_t *document_names_resolve(struct client *c, json_t *known, json_t *document, struct error *err);
