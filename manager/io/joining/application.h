// The leader's work on one request to join, before and after its command. Certificates leave only after the command is applied.
#pragma once

#include "manager/io/service.h"

struct application {
	struct message request; // owned, as is the reply
	struct message reply;
	struct join join; // to be proposed
	bool adds_address; // and gets no certificate (join_rules_adds_address)
	char author[AUTHOR_BYTES]; // "token/ID"
	char from[IP_ENDPOINT_TEXT_BYTES];
};

// Checks a request to join against the present state, and prepares the join and the reply. For a preview, the reply is
// then complete. `shown` has no identity if the client showed no certificate.
NODISCARD int application_prepare(struct server *s, struct application *a, const struct certificate *shown,
                                  struct error *err);

// Completes the reply once the join is applied.
NODISCARD int application_finish(struct server *s, struct application *a, struct error *err);

void application_fini(struct application *a);

// Copies the cluster's managers into the reply to a join or a renewal.
NODISCARD int application_list_managers(const struct store *store, struct join_reply *reply, struct error *err);
// Signs the certificate tenant/NAME for a join or a renewal. The caller frees *ret_chain with memory_free.
NODISCARD int application_sign_tenant(const struct server *s, const char *tenant, const char *request, char **ret_chain,
                                      struct error *err);

// Gives new join tokens their pin and creator, and all possible roles if they name none.
// Returns ERR_CONFLICT or ERR_DENIED if this manager could not serve such a token.
NODISCARD int application_stamp_tokens(const struct peer *p, struct change_list *changes, struct error *err);
