// The name of a person who has signed on. The managers store it as printable ASCII, and people read it as UTF-8.
//
// The stored form percent-encodes the name. A name that would not fit that way is stored as "%*" and its base64.
// Different names have different stored forms. Pure. Fuzz target: tests/fuzz/gateway_request.
#pragma once

#include "common/model/trust/access.h"

#define PERSON_NAME_MAX_BYTES 93 // of UTF-8. A name in ASCII may have ACCESS_PERSON_BYTES - 1
#define PERSON_SHOWN_BYTES (3 * ACCESS_PERSON_BYTES)

// Converts a name to its stored form. Returns false if the name is too long.
bool person_encode(const char *name, char ret_stored[ACCESS_PERSON_BYTES]);

// Decodes a stored name into `buf`, as its owner writes it, and returns `buf`. Characters that could make it pass for
// another name stay percent-encoded: invisible ones, and Greek or Cyrillic letters beside a Latin one.
const char *person_format(const char *stored, char buf[PERSON_SHOWN_BYTES]);
#define PERSON_TEXT(stored) person_format(stored, (char[PERSON_SHOWN_BYTES]){})

// Applies person_format to the name in the author of a version, "tenant/shop (STORED)". An author that fills its `size`
// counts as truncated. Returns `buf`, or `author` if that names no person.
const char *person_format_author(const char *author, size_t size, char buf[PERSON_SHOWN_BYTES]);
