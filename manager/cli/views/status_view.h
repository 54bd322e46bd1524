// The screen of `anantactl status`: the verdict, what is wrong, and a line on each kind of part.
#pragma once

#include <jansson.h>
#include <stdio.h>

#include "manager/api/status/findings.h"
#include "manager/cli/shell/command.h"

// A line for each finding, but no more than so many of a kind: 20,000 VIPs may have the same fault.
#define FINDINGS_SHOWN_PER_KIND 5

void status_view_print(const struct status_facts *facts, const struct findings *findings, bool has_colours, FILE *out);

// {"well":B, "findings":[{"severity":"fail"|"warn","what":..,"object":..,"text":..,"since":..,"command":..}], "managers":{..}, "muxes":{..},
// "hosts":{..}, "vips":{..}, "certificates":{..}, "versions":{..}}; what only a leader knows is null without one.
json_t *status_view_json(const struct status_facts *facts, const struct findings *findings);

// Are there colours on standard output: is it a terminal, and NO_COLOR (no-color.org) not set?
bool status_view_has_colours(void);

// Around a word, when there are colours; "" else.
#define COLOUR_RED "\033[31m"
#define COLOUR_YELLOW "\033[33m"
#define COLOUR_GREEN "\033[32m"
#define COLOUR_NONE "\033[0m"
