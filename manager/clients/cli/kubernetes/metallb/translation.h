// Internal interface of the translation of MetalLB's objects.
#pragma once

#include <string.h>

#include "manager/clients/cli/kubernetes/metallb/result.h"
#include "manager/clients/documents/json_values.h"

struct translation {
	const json_t *objects;
	struct metallb_values *result;
	json_t *profiles; // a peer's value `bfd`, by the name of the BFDProfile
	json_t *aliases; // communities by their names
	json_t *peer_names; // ours by MetalLB's, for the peers that the values have
	json_t *object; // that is being read
	struct json_reader spec; // of that object. It keeps the first failure
};

static inline const char *metallb_name_of(const json_t *object)
{
	return json_get_text(json_object_get(object, "metadata"), "name");
}

static inline bool metallb_has_kind(const json_t *object, const char *kind)
{
	return strcmp(json_get_text(object, "kind"), kind) == 0;
}

enum note_weight { NOTE_REMARK, NOTE_INCOMPLETE };

// Adds a note about the object that is being read.
void translation_note(struct translation *t, enum note_weight weight, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

// Adds a note for each field that is set in the reader's object but was never read.
void translation_note_unread(struct translation *t, const struct json_reader *r);

// Checks an optional string field, and returns its borrowed value. Returns NULL if it is absent, empty or invalid.
json_t *translation_read_text(struct json_reader *r, const char *field);
// Checks an optional list of strings, and returns the borrowed list. Returns NULL if it is absent, empty or invalid.
json_t *translation_read_texts(struct json_reader *r, const char *field);
// Checks an optional list of label selectors, and returns the borrowed list. Returns NULL if it is absent, empty or
// invalid.
json_t *translation_read_selectors(struct json_reader *r, const char *field);

// Reads an optional number up to `most`, and returns it as a new JSON value. Returns NULL if it is absent, invalid or
// 0.
json_t *translation_read_number(struct json_reader *r, const char *field, uint64_t most);

// Returns true if one of the selectors in this field matches the object's labels. A field without selectors matches all
// objects.
bool translation_selects(json_t *parent, const char *field, const json_t *object);

// Translates the IPAddressPool in t->object into a pool of the values.
void translate_pool(struct translation *t);
// Translates the BFDProfile in t->object into an entry of t->profiles.
void translate_bfd_profile(struct translation *t);
// Translates the BGPPeer in t->object into a peer of the values.
void translate_peer(struct translation *t);
// Adds the aliases of the Community in t->object to t->aliases.
void translate_community(struct translation *t);
// Adds the L2Advertisement in t->object to the pools that it selects.
void translate_l2_advertisement(struct translation *t);
// Adds the BGPAdvertisement in t->object to the pools that it selects.
void translate_bgp_advertisement(struct translation *t);

// Checks the number of advertisements of the pool in t->object, and marks a pool without any as unannounced. Call it
// after all objects have been read.
void complete_pool(struct translation *t);
// Adds a note if the peer in t->object would get the password of a Secret that it does not name. Call it after all
// objects have been read.
void complete_peer(struct translation *t);
