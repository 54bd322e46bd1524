// Removes secrets from the texts of a bug report, in two ways:
//
//   by form    the value behind a name that ends in password, passwd, secret or token; a probe's `send` and `expect_data`; the query of a URL; a private
//              key in PEM; what a JSON error quotes from its file
//   by value   whatever stood behind such a name in this machine's configuration, wherever else it appears
//
// Texts may be cut off, or broken. Cost: O(bytes * known values).
#pragma once

#include <jansson.h>
#include <stdio.h>

#define SECRETS_MARK "[redacted]"
#define SECRETS_SHORTEST 4 // shorter values are removed by form only: they match too much else

// Adds the secret values in `text` to `known`, a JSON object whose keys are those values.
void secrets_learn(json_t *known, const char *text);

// Removes the secrets that their form would not reveal from a program's configuration, and adds them to `known`. These
// are all unknown fields of BGP peers, and a token among DPDK's arguments.
void secrets_strip_config(json_t *known, json_t *config);

// Writes `text` to `out`, with SECRETS_MARK in place of each secret that it finds by form or in `known`.
void secrets_write_redacted(json_t *known, const char *text, FILE *out);
