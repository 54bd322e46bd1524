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

// `known` is a JSON object whose keys are the values. This adds those of a text.
void secrets_learn(json_t *known, const char *text);

// Removes and learns what the form would miss in a program's configuration: all unknown fields of BGP peers, and a token among DPDK's arguments.
void secrets_strip_config(json_t *known, json_t *config);

void secrets_write_redacted(json_t *known, const char *text, FILE *out);
