#include "manager/clients/documents/document_schema.h"

#include "common/model/advertisement.h"
#include "common/model/fields.h"
#include "common/model/networks/network.h"
#include "common/model/walls/security_group.h"
#include "manager/clients/documents/settings_json.h"

static json_t *of_record(const struct record *record);

static json_t *of_type(const char *type)
{
	return json_pack("{s:s}", "type", type);
}

static json_t *of_number(const struct field *f)
{
	return json_pack("{s:s, s:s*, s:I, s:I}", "type", "integer", "format", f->most > INT32_MAX ? "int64" : nullptr,
	                 "minimum", (json_int_t)(f->zero != nullptr ? 0 : f->least), "maximum",
	                 (json_int_t)(f->most < INT64_MAX ? f->most : INT64_MAX));
}

static json_t *of_word(const struct field *f)
{
	json_t *words = json_array();
	for (const struct field_word *word = f->words; word->text != nullptr; word++)
		json_array_append_new(words, json_string(word->text));
	json_t *schema = json_pack("{s:s, s:o}", "type", "string", "enum", words);
	return f->unit != nullptr ? json_pack("{s:[o, o]}", "anyOf", schema, of_number(f)) : schema;
}

static json_t *of_list(const struct field *f)
{
	if (f->record == &label_record)
		return json_pack("{s:s, s:o}", "type", "object", "additionalProperties", of_type("string"));
	return json_pack("{s:s, s:I, s:o}", "type", "array", "maxItems", (json_int_t)f->most, "items",
	                 field_lists_objects(f) ? of_record(f->record) : of_type("string"));
}

static json_t *of_field(const struct field *f)
{
	switch (f->type) {
	case FIELD_NUMBER: return field_is_own_probe(f) ? of_record(f->record) : of_number(f);
	case FIELD_WORD: return of_word(f);
	case FIELD_FLAG:
	case FIELD_NOT: return of_type("boolean");
	case FIELD_NAME:
	case FIELD_TEXT:
	case FIELD_ADDR:
	case FIELD_PREFIX: return of_type("string");
	case FIELD_RANGE: return json_pack("{s:[o, o]}", "anyOf", of_type("string"), of_number(f));
	case FIELD_BLOCK: return of_record(f->record);
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY: return of_list(f);
	case FIELD_BYTES:
	case FIELD_OWN:
	case FIELD_UNKNOWN: break; // no document has them
	}
	return nullptr;
}

// Returns the schema of the object that has this name within `parent`. The first call creates it.
static json_t *provide_object_schema(json_t *parent, const char *name)
{
	json_t *properties = json_object_get(parent, "properties");
	if (json_object_get(properties, name) == nullptr)
		json_object_set_new(properties, name, json_pack("{s:s, s:{}}", "type", "object", "properties"));
	return json_object_get(properties, name);
}

// A block may share its object with a group of the same name.
static void add_field(json_t *parent, const struct field *f)
{
	json_t *schema = of_field(f);
	json_t *object = f->group != nullptr ? provide_object_schema(parent, f->group) : parent;
	json_object_set_new(schema, "description", json_string(f->text));
	if (f->example != nullptr)
		json_object_set_new(schema, "examples", json_pack("[o]", json_loads(f->example, JSON_DECODE_ANY, nullptr)));
	json_auto_t *property = json_pack("{s:{s:o}}", "properties", f->name, schema);
	json_object_update_recursive(object, property);
	if (!f->is_required || f->is_replaced != nullptr || f->is_alternative)
		return;
	if (json_object_get(object, "required") == nullptr)
		json_object_set_new(object, "required", json_array());
	json_array_append_new(json_object_get(object, "required"), json_string(f->name));
}

static json_t *of_record(const struct record *record)
{
	json_t *schema = json_pack("{s:s, s:{}}", "type", "object", "properties");
	for (uint32_t i = 0; i < record->n_fields; i++)
		if (record->fields[i].name != nullptr)
			add_field(schema, &record->fields[i]);
	return schema;
}

static json_t *of_vip(void)
{
	json_t *vip = of_record(&vip_record);
	json_object_set_new(vip, "required", json_pack("[s]", "tenant")); // a pool may give the address
	json_object_del(json_object_get(json_object_get(vip, "properties"), "private"), "enum"); // it may be an address
	return vip;
}

static json_t *of_pool(void)
{
	json_t *pool = of_record(&pool_announce_record);
	json_t *words = json_pack("{s:s, s:o}", "type", "array", "items", of_type("string"));
	json_object_update_new(
		json_object_get(pool, "properties"),
		json_pack("{s:O, s:o, s:o}", "addresses", words, "tenants", words, "rest_s", of_type("integer")));
	return pool;
}

// Each setting of a request also takes the word "default".
static json_t *of_settings_input(void)
{
	json_t *schema = of_record(&settings_record);
	for (const struct field *f = settings_record.fields; f < settings_record.fields + settings_record.n_fields; f++) {
		if (f->name == nullptr)
			continue;
		json_t *properties = json_object_get(provide_object_schema(schema, f->group), "properties");
		json_t *property = json_object_get(properties, f->name);
		if (f->type != FIELD_WORD)
			json_object_set_new(properties, f->name,
			                    json_pack("{s:[O, {s:s, s:s}]}", "anyOf", property, "type", "string", "pattern",
			                              "^" SETTINGS_DEFAULT_WORD "$"));
		else if (field_word_parse(f->words, SETTINGS_DEFAULT_WORD) == nullptr)
			json_array_append_new(json_object_get(property, "enum"), json_string(SETTINGS_DEFAULT_WORD));
	}
	return schema;
}

const struct record *document_record_of(enum object_kind kind)
{
	if (kind == OBJECT_VIP)
		return &vip_record;
	if (kind == OBJECT_SETTINGS)
		return &settings_record;
	return kind == OBJECT_POOL ? &pool_announce_record : object_type_of(kind)->record;
}

json_t *document_schema_of(enum object_kind kind)
{
	if (kind == OBJECT_VIP)
		return of_vip();
	return kind == OBJECT_POOL ? of_pool() : of_record(document_record_of(kind));
}

json_t *document_schemas(void)
{
	return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "VipDocument", of_vip(), "GroupDocument",
	                 of_record(&security_group_record), "NetworkDocument", of_record(&network_record),
	                 "SettingsDocument", of_record(&settings_record), "SettingsInput", of_settings_input(),
	                 "Advertisement", of_record(&advertisement_record));
}
