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

// Notes the fields that are set, and that the reader was not asked for.
void translation_note_unread(struct translation *t, const struct json_reader *r);

// These check an optional field, and return its borrowed value. NULL: it is absent, empty or wrong.
json_t *translation_read_text(struct json_reader *r, const char *field);
json_t *translation_read_texts(struct json_reader *r, const char *field);
json_t *translation_read_selectors(struct json_reader *r, const char *field);

// A new value. NULL: the field is absent, wrong or 0.
json_t *translation_read_number(struct json_reader *r, const char *field, uint64_t most);

// Does one of the selectors in this field match the object's labels? A field without any matches all objects.
bool translation_selects(json_t *parent, const char *field, const json_t *object);

// Each reads t->object.
void translate_pool(struct translation *t);
void translate_bfd_profile(struct translation *t);
void translate_peer(struct translation *t);
void translate_community(struct translation *t);
void translate_l2_advertisement(struct translation *t);
void translate_bgp_advertisement(struct translation *t);

// These follow when all objects were read.
void complete_pool(struct translation *t);
void complete_peer(struct translation *t);
