// The addresses that a DIP has served last, and those that fail there. They distinguish a ban from an outage.
// Pure. All 0 is empty.
#pragma once

#include <stdint.h>

#define CLIENTS_FEW 5u // so many failing addresses may all be banned
#define CLIENTS_NEVER UINT32_MAX // as an age
// A server of the site counts only for so long. `anantactl check` runs there, and firewalls often trust it.
#define CLIENTS_SERVER_S 10u

struct client {
	uint16_t tag; // never 0
	bool is_server;
};

// The latest ones, oldest first.
struct client_set {
	uint16_t n;
	struct {
		uint16_t tag;
		uint16_t at_s; // it wraps
	} items[CLIENTS_FEW + 1];
};

struct served_clients {
	struct served_client {
		struct client client;
		uint32_t at_s;
	} items[CLIENTS_FEW + 1];
};

static inline uint16_t client_tag(uint64_t hash)
{
	return (uint16_t)(hash >> 48) | 1;
}

// Returns true if a client that was served `age_s` ago still counts. A server of the site counts only for
// CLIENTS_SERVER_S.
static inline bool client_counts_after(struct client client, uint32_t age_s)
{
	return !client.is_server || age_s < CLIENTS_SERVER_S;
}

bool client_set_has(const struct client_set *s, uint16_t tag);

// Adds a client as the latest one; in a full set it replaces the oldest. It also drops the clients that were last added
// `keep_s` ago or earlier.
void client_set_add(struct client_set *s, uint16_t tag, uint32_t now_s, uint32_t keep_s);

// Records that the client was served now. A new client replaces the oldest one.
void served_clients_note(struct served_clients *s, struct client client, uint32_t now_s);

// Forgets a client whose attempt has failed, unless it was served after the attempt began. Returns true if the client
// was known.
bool served_clients_on_failed(struct served_clients *s, uint16_t tag, uint32_t begun_s);

// Returns how many seconds ago a client outside `except` was last served, or CLIENTS_NEVER.
uint32_t served_clients_age_s(const struct served_clients *s, const struct client_set *except, uint32_t now_s);
