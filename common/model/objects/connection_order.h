// The order of a list of connections, and the choice of one page of it.
//
// Open connections come first, then closed ones, and then remembered clients. Each part is sorted by VIP, DIP and
// remote. Nobody keeps anything between two pages, so a connection that stays open is found exactly once. One that
// closes meanwhile may come again among the closed ones.
// Pure. Cost: O(log limit) for each connection that enters a page.
#pragma once

#include "common/model/objects/connection.h"

// Returns true if a request may ask for this state: "open", "closed", "remembered", or that of a flow.
bool connection_state_is_known(const char *word);

// Returns the part of a list to which a connection in this state belongs.
enum connection_phase connection_phase_of(const char *state);

// Returns true if the request's word selects this state. "open" and "closed" select all states of their phases.
bool connection_state_matches(const char *word, const char *state);

// Writes the connection's key. Keys are hexadecimal, and strcmp puts them in the list's order. Returns buf.
const char *connection_format_key(const struct listed_connection *c, char buf[CONNECTION_KEY_BYTES]);

// Offers a connection to a page, which keeps the first request->limit of those behind request->after, and counts the
// rest. Returns its place in the page, where the caller may complete it, or NULL if it has none.
// The page is a heap until connection_page_sort, and its first item is the last in the list's order.
struct listed_connection *connection_page_offer(struct connections_reply *page,
                                                const struct connections_request *request,
                                                const struct listed_connection *c);
void connection_page_sort(struct connections_reply *page);
