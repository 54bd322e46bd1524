// What whose certificate allows at a manager's API.
//
//   manager, viewer   to read everything
//   operator          that, and to change everything
//   mux, agent        to subscribe as itself, and to say what such a node says; an agent also puts and deletes the DIPs of its host
//   placer, tenant    to ask for changes, and to read what manager/core/distribution/visibility.h shows them
//   gateway           to find the leader and to renew itself. With a caller's token: what the caller's role allows, except for backups, keys,
//                     captures, certificates, join tokens and the managers' membership
//
// Which changes a role may make the state decides (manager/core/trust/rights.h).
//
// Pure. A new kind of message is allowed to nobody until it has its row in message_table.c.
#pragma once

#include "common/model/identity.h"
#include "common/model/objects/store.h"
#include "common/wire/message.h"

// ERR_DENIED says who would be allowed to; ERR_NOT_FOUND: an agent would detach what is not attached.
NODISCARD int permissions_check(const struct identity *who, const struct message *m, const struct store *store,
                                struct error *err);
