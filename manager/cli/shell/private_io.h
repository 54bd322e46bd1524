// Private addresses in the output of every command (manager/api/base/private_addresses.h).
//
// Once the leader has said that the cluster has private networks, stdout and stderr are replaced by streams that show
// each DIP as ADDRESS%NETWORK. Other clusters get the C library's own streams.
#pragma once

#include <jansson.h>
#include <stdbool.h>
#include <stdio.h>

struct client;

// Makes `cli` the running command. *client is its client, or NULL while it has none.
void private_io_begin(const void *cli, struct client *const *client, bool is_json);

// Flushes and restores the streams. The command's client must still exist.
void private_io_end(void);

// The client's `on_networks`. It ignores the clients of other `struct cli`s.
void private_io_on_networks(const void *cli);

// From now on the standard output is not text for people, and stays as it is written. Returns it.
FILE *private_io_raw_stdout(void);

// For lines with bare private addresses, which look like DIPs if their subnet overlaps `networks.prefixes`.
void private_io_print_verbatim(void (*print)(const json_t *value), const json_t *value);

// private_show_text and private_show_json for the running command.
char *private_io_show_text(const char *text);
json_t *private_io_show_json(json_t *value);
