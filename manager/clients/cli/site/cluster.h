// This machine's way to its own cluster. It uses the machine's files, whatever options, variables and the user's context say.
#pragma once

#include "manager/clients/cli/site/site.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/clients/cli/shell/command.h"

// Sets up a zeroed *cli as a client of this machine's managers, with the certificate in `tls_dir`. The caller frees it
// with cli_fini, also on failure.
NODISCARD int site_cluster_connect(const char *tls_dir, struct cli *cli, struct error *err);

// Queries each of this machine's managers for its status. The resulting view is valid until the next call.
NODISCARD int site_cluster_view(const char *tls_dir, const struct cluster_view **ret_view, struct error *err);

// Sets up *cli as site_cluster_connect does, for changes by this machine's operator. Its requests may wait for a
// manager to start.
NODISCARD int site_cluster_connect_operator(struct cli *cli, struct error *err);

// Runs one operation as this machine's operator, and takes ownership of `args`. A failure has the managers' own code
// and reason.
NODISCARD int site_cluster_call(const char *operation, json_t *args, struct error *err);
// Submits a change that has no operation, as this machine's operator. It borrows the change. A failure has the
// managers' own code and reason.
NODISCARD int site_cluster_send(struct change *change, struct error *err);
// Removes a manager from the cluster, as this machine's operator. A failure has the managers' own code and reason.
NODISCARD int site_cluster_remove_manager(uint64_t id, struct error *err);

// Returns the id of this machine's manager, or 0 if the machine has none.
uint64_t site_cluster_own_id(void);
// Reads the id and addresses of this machine's manager. Returns false and zeroes *ret_own if the machine has none.
bool site_cluster_read_own(struct replica_info *ret_own);

// Queries this machine's agent for its status. On success the caller frees *ret_reply with message_fini.
NODISCARD int site_cluster_ask_agent(struct message *ret_reply, struct error *err);

// Makes all later connections leave by the machine's dedicated NIC, or again by its own routes.
void site_cluster_use_uplink(const struct site *s, bool uses_uplink);
