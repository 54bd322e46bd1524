// The parts of `anantactl token create` that other commands need to make tokens.
#pragma once

#include "manager/clients/api/access/join_tokens.h"
#include "manager/clients/cli/shell/command.h"

// Builds a token from the options. By default it admits one machine for one hour. The command's operation must be
// "token.create".
NODISCARD enum status token_read_options(struct cli *cli, struct token *ret_token);

// Reads --ttl and --uses into the token, whose present values are the defaults.
NODISCARD int token_read_limits(const struct options *o, struct token *t, struct error *err);

// Prints and frees the result of join_tokens_make_invitation.
void token_print_invitation(const struct cli *cli, json_t *invitation);
