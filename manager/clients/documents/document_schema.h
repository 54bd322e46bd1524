// The JSON Schemas of the documents that operators write, made from their fields' rows (common/model/fields.h).
#pragma once

#include <jansson.h>

#include "common/model/objects/object.h"

// Returns an object with the schemas VipDocument, GroupDocument, NetworkDocument, SettingsDocument, SettingsInput and
// Advertisement.
json_t *document_schemas(void);

// Return the schema and the rows of the document of a VIP, a security group, a network, a pool or the settings.
json_t *document_schema_of(enum object_kind kind);
const struct record *document_record_of(enum object_kind kind);
