// People know a member of a private network as ADDRESS%NETWORK, and the results of operations hold its DIP. A view
// passes each address that may be a DIP through one of these functions when it prints it. Names, labels, paths and
// documents are printed as they are, whatever they look like.
//
// The functions ask the running command's client. Without one, or in a cluster without private networks, they return
// what they get. A returned text holds until MEMBER_NAMES_KEPT further calls have been made.
#pragma once

#include <jansson.h>

#include "common/model/networks/network.h"

#define MEMBER_NAMES_KEPT 8

struct client;

// The functions are those of manager/clients/api/base/private_addresses.h. The dispatcher passes them in, so that a
// view stays free of I/O.
struct member_source {
	struct client *const *client; // *client is the running command's client, or NULL while it has none
	const char *(*format_dip)(struct client *c, const struct ip_addr *dip, char buf[MEMBER_TEXT_BYTES]);
	char *(*show_text)(struct client *c, const char *text);
	json_t *(*show_json)(struct client *c, json_t *value);
};

void member_names_begin(struct member_source source);
void member_names_end(void);

// Formats an address, as ADDRESS%NETWORK if it is a member's DIP, and appends the port unless that is 0.
const char *member_name_of_addr(const struct ip_addr *addr, uint16_t port);

// Returns ADDRESS%NETWORK if the whole text is a member's DIP. It returns any other text unchanged.
const char *member_name_of(const char *text);
// Returns the text in the object's field, or ADDRESS%NETWORK if that text is a member's DIP.
const char *member_name_of_field(const json_t *object, const char *field);

// Replaces members' DIPs by ADDRESS%NETWORK in a message from a manager, a node or an operation. Those name members by
// their DIPs, because only the reader's client knows which networks the reader may see. A message may quote what
// a user has typed, so this also escapes it for a terminal.
const char *member_names_in(const char *sentence);
// Returns the message in the object's field, with members' DIPs replaced by ADDRESS%NETWORK.
const char *member_names_in_field(const json_t *object, const char *field);

// Replaces members' DIPs by ADDRESS%NETWORK in a whole result, and returns that. It takes ownership of `value`.
json_t *member_names_in_json(json_t *value);
