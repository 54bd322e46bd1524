// A mux's or agent's part in the renewal of its certificate. The private key is made here and never leaves the machine.
//
//   leader --RENEW_ASK--> node --RENEW_REQUEST (a signing request)--> leader --RENEW_REPLY (the chain)--> node
//   node --RENEW_REPLY (empty: the files are in place), or an ERROR--> leader
//
// Threads: that of the connection.
#pragma once

#include "common/io/rpc/conn.h"
#include "common/tls/pki.h"

struct renewal {
	struct pki_pair request; // that waits for its certificate
};

// Handles a RENEW_ASK or a RENEW_REPLY from the leader. Returns true if it has installed new credentials.
bool renewal_on_message(struct renewal *r, struct conn *c, struct credentials *credentials, const struct message *m);

void renewal_fini(struct renewal *r);
