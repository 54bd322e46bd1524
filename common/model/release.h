// The releases of Ananta, as values of `defaults` and `compatibility.release`. common/model/objects/compatibility.h
// says how each one behaves.
#pragma once

#include "common/base/error.h"
#include "common/model/schema.h"

// X(ID, name, the schema that it writes, its stored number in `compatibility.release`, the schema that this value
// needs). The last row is this version.
// clang-format off
#define RELEASES(X) \
	X(0_1_0, "0.1.0", SCHEMA_FIRST, 5, SCHEMA_RELEASES) \
	X(0_2_0, "0.2.0", SCHEMA_SERVICES, 1, SCHEMA_STAYS) \
	X(0_3_0, "0.3.0", SCHEMA_EVENT_TEXTS, 3, SCHEMA_SEAMS) \
	X(0_4_0, "0.4.0", SCHEMA_STAYS, 4, SCHEMA_NAMES) \
	X(0_5_0, "0.5.0", SCHEMA_SEAMS, 6, SCHEMA_RELEASES) \
	X(0_6_0, "0.6.0", SCHEMA_NAMES, 7, SCHEMA_RELEASES) \
	X(0_7_0, "0.7.0", SCHEMA_RELEASES, 8, SCHEMA_RELEASES)

#define RELEASE_ID(id, ...) RELEASE_##id,
// The numbers are stored, and rise with the releases.
enum release { RELEASE_NONE, RELEASES(RELEASE_ID) RELEASES_END };
#define RELEASE_THIS ((enum release)(RELEASES_END - 1))

#define RELEASE_SETTING(id, name, schema, setting, ...) COMPATIBILITY_##id = (setting),
enum compatibility_setting { COMPATIBILITY_DEFAULT = 0, COMPATIBILITY_CURRENT = 2, RELEASES(RELEASE_SETTING) };
// clang-format on

struct release_row {
	const char *name;
	uint32_t schema;
	enum compatibility_setting setting;
	uint32_t setting_schema;
};

extern const struct release_row releases[RELEASES_END];

// Parses the name of a release. Returns ERR_INVALID with a sentence that lists all names.
NODISCARD int release_parse(const char *text, enum release *ret_release, struct error *err);

// Returns the oldest release that knows this schema, or RELEASE_THIS for a later schema.
enum release release_of_schema(uint32_t schema);

// Returns the release that a value of `compatibility.release` names, or RELEASE_NONE if it names none.
enum release release_of_setting(uint8_t setting);
