// The parts of `anantactl token create` that other commands need to make tokens.
#pragma once

#include "manager/clients/api/access/join_tokens.h"
#include "manager/clients/cli/shell/command.h"

// A token for one machine and one hour, unless the options say otherwise. The command's operation is "token.create".
NODISCARD enum status token_read_options(struct cli *cli, struct token *ret_token);

// Reads --ttl and --uses. The token brings the defaults.
NODISCARD int token_read_limits(const struct options *o, struct token *t, struct error *err);

// Prints and frees the result of join_tokens_make_invitation.
void token_print_invitation(const struct cli *cli, json_t *invitation);
