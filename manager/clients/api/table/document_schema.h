// The JSON Schemas of the documents that operators write, made from their fields' rows (common/model/fields.h).
#pragma once

#include <jansson.h>

// Returns an object with the schemas VipDocument, GroupDocument, NetworkDocument, SettingsDocument and Advertisement.
json_t *document_schemas(void);
