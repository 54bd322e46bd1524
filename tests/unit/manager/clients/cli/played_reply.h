// The replies of a manager that a test plays (tests/unit/manager/played.h).
#pragma once

#include "common/io/rpc/conn.h"
#include "common/model/schema.h"

// Sends a reply with the site's schema, without which a client refuses it.
static inline int played_reply(struct conn *c, struct message *m)
{
	m->schema = SCHEMA_KNOWN;
	return conn_send(c, m);
}
