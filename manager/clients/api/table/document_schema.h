// The JSON Schemas of the documents that operators write, made from their fields' rows (common/model/fields.h).
#pragma once

#include <jansson.h>

// An object with VipDocument, GroupDocument and SettingsDocument.
json_t *document_schemas(void);
