// The keys under which muxes and agents sign what they tell each other (pins, Fastpath): an object of the state that managers make
// and replace. Two are valid at a time, so that nothing is refused while one takes the other's place:
//
//              signed with   accepted, too
//   begin      1             2 (the next one)
//   turn       2             1 (the one before)
//   renew      2             3
//   turn       3             2 ...
//
// A step is made when all have the one before: so a key is known to everybody before anybody signs with it, and nobody signs with
// it any more when it goes. Ordinary steps are half of keys.rotate_s apart: who is cut off from the managers for less than that is
// understood all the time. When operators ask for new keys, steps follow each other at once, until none of the old ones is valid.
//
// Where ownership is enforced, each key has a second part that differs from host to host (struct node_key). A message names its key, so
// the ordinary steps also take a running cluster from one kind of key to the other without a loss (docs/adr/015-keys-of-hosts.md).
// Pure: randomness and time come from the caller.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#define CLUSTER_KEY_BYTES 16 // as SipHash takes it

// Managers and muxes hold the secret from which the keys of all hosts are derived. An agent holds the key of its own host.
struct node_key {
	bool is_set;
	[[gnu::nonstring]] uint8_t bytes[CLUSTER_KEY_BYTES];
};

struct cluster_key {
	uint16_t id; // as messages name it; 0: there is none
	[[gnu::nonstring]] uint8_t bytes[CLUSTER_KEY_BYTES]; // all nodes have these
	struct node_key node;
};

struct cluster_keys {
	struct cluster_key signing;
	struct cluster_key other;
	uint32_t n_hasty; // steps that do not wait for their time
	uint64_t since_ms; // when the last step was made, by the managers' clock; given by them
};

// The first two keys: these, with ids.
struct cluster_keys cluster_keys_begin(const struct cluster_key fresh[2]);

// After the next step; if it brings a new key, that is `fresh` with the next id.
struct cluster_keys cluster_keys_step(const struct cluster_keys *k, const struct cluster_key *fresh);

// The same keys, both of which are to be replaced without waiting.
struct cluster_keys cluster_keys_hurry(const struct cluster_keys *k);

// Is the next step's time there? Whether all have the last one is the caller's to know. rotate_s 0: only in haste.
bool cluster_keys_are_due(const struct cluster_keys *k, uint32_t rotate_s, uint64_t now_ms);

bool cluster_keys_equal(const struct cluster_keys *a, const struct cluster_keys *b);

static inline bool cluster_keys_have_node_keys(const struct cluster_keys *k)
{
	return k->signing.node.is_set || k->other.node.is_set;
}

// What the key of a host is derived from; never 0.
uint64_t cluster_keys_host_id(const char *host);

// Turns a key as managers and muxes hold it into the key as that host holds it.
struct cluster_key cluster_key_for_host(const struct cluster_key *key, uint64_t host_id);

// The bytes of a host's key under which the host and the muxes sign what they tell each other.
static inline const uint8_t *cluster_key_own_bytes(const struct cluster_key *key)
{
	return key->node.is_set ? key->node.bytes : key->bytes;
}

// The valid key that a message names; NULL: none is, and the message is refused.
static inline const struct cluster_key *cluster_keys_lookup(const struct cluster_keys *k, uint16_t id)
{
	if (id == 0)
		return (const struct cluster_key *)0;
	if (id == k->signing.id)
		return &k->signing;
	return id == k->other.id ? &k->other : (const struct cluster_key *)0;
}
