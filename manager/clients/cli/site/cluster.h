// This machine's way to its own cluster. It uses the machine's files, whatever options, variables and the user's context say.
#pragma once

#include "manager/clients/cli/site/site.h"
#include "manager/clients/rpc/cluster_view.h"
#include "manager/clients/cli/shell/command.h"

// Fills a zeroed *cli, which is for cli_fini also on failure.
NODISCARD int site_cluster_connect(const char *tls_dir, struct cli *cli, struct error *err);

// The view holds until the next call.
NODISCARD int site_cluster_view(const char *tls_dir, const struct cluster_view **ret_view, struct error *err);

// As site_cluster_connect, for the changes of this machine's operator. Its requests may wait for a manager to start.
NODISCARD int site_cluster_connect_operator(struct cli *cli, struct error *err);

// Each makes one change as that operator. A failure has the managers' own code and reason.
NODISCARD int site_cluster_call(const char *operation, json_t *args, struct error *err); // takes the arguments
NODISCARD int site_cluster_send(struct change *change, struct error *err); // borrows a change that has no operation
NODISCARD int site_cluster_remove_manager(uint64_t id, struct error *err);

// 0: this machine has no manager.
uint64_t site_cluster_own_id(void);
bool site_cluster_read_own(struct replica_info *ret_own); // with its addresses; all 0 if it has none

// *ret_reply is for message_fini on success.
NODISCARD int site_cluster_ask_agent(struct message *ret_reply, struct error *err);

// Makes all later connections leave by the machine's dedicated NIC, or again by its own routes.
void site_cluster_use_uplink(const struct site *s, bool uses_uplink);
