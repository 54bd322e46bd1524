#include "manager/clients/documents/pool_json.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/objects/object.h"
#include "common/model/pools/advertisement_rules.h"

static void read_addresses(struct json_reader *r, struct pool *pool)
{
	const json_t *list = json_reader_array(r, "addresses", false);
	if (list != nullptr)
		pool->n_ranges = 0;
	for (size_t i = 0; r->err->code == 0 && i < json_array_size(list); i++) {
		const char *text = json_reader_element(r, "addresses", list, i);
		if (text != nullptr && pool_parse_ranges(pool, text, r->err) != 0)
			error_prefix(r->err, "%saddresses[%zu]: ", r->path, i);
	}
}

static void read_tenants(struct json_reader *r, struct pool *pool)
{
	const json_t *list = json_reader_array(r, "tenants", false);
	if (list == nullptr)
		return;
	memory_free(pool->tenants);
	pool->n_tenants = 0;
	pool->tenants = memory_array(LIMIT_POOL_TENANTS + 1, sizeof *pool->tenants); // pool_validate refuses the last one
	if (pool->tenants == nullptr) {
		error_set(r->err, ERR_NO_MEMORY, "out of memory");
		return;
	}
	for (size_t i = 0; r->err->code == 0 && i < json_array_size(list) && i <= LIMIT_POOL_TENANTS; i++) {
		const char *text = json_reader_element(r, "tenants", list, i);
		if (text != nullptr && !text_copy(pool->tenants[pool->n_tenants++].name, NAME_BYTES, text))
			json_reader_fail(r, "tenants", "a name has at most %d characters", NAME_BYTES - 1);
	}
}

static void read_name(struct json_reader *r, struct pool *pool)
{
	struct ip_addr addr;
	char name[NAME_BYTES];
	memcpy(name, pool->name, sizeof name);
	json_reader_string_or(r, "pool", name, sizeof name);
	if (pool->name[0] != '\0' && strcmp(name, pool->name) != 0)
		json_reader_fail(r, "pool", "must be \"%s\", as in the path", pool->name);
	else if (name[0] == '\0' && json_given(r->object, "pool") == nullptr)
		json_reader_fail(r, "pool", "is missing; this field has the pool's name");
	else if (!text_is_name(name))
		json_reader_fail(r, "pool", "must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	else if (ip_addr_parse(name, &addr, nullptr) == 0)
		json_reader_fail(r, pool->name[0] != '\0' ? "name" : "pool", "must not be an address, got %s", name);
	text_copy(pool->name, sizeof pool->name, name);
}

int pool_json_merge(json_t *root, const char *path, struct pool *pool, struct error *err)
{
	struct json_reader r;
	uint64_t rest_s = pool->rest_s;
	json_reader_init(&r, root, path, err);
	read_name(&r, pool);
	(void)json_reader_value(&r, "usage", false);
	(void)json_reader_value(&r, "holders", false);
	read_addresses(&r, pool);
	read_tenants(&r, pool);
	if (json_reader_has(&r, "announce"))
		fields_release(&pool_announce_record, pool);
	fields_json_read(&r, &pool_announce_record, pool);
	json_reader_u64_or(&r, "rest_s", 0, LIMIT_POOL_REST_S, &rest_s);
	pool->rest_s = (uint32_t)rest_s;
	TRY(json_reader_finish(&r));
	const uint32_t n_given = json_given(root, "announce") != nullptr ? pool->n_advertisements : 0;
	if (pool_validate(pool, err) != 0 || advertisements_check_peers(pool->advertisements, n_given, err) != 0)
		return error_prefix(err, "%s", path);
	return 0;
}

int pool_json_read(json_t *root, const char *path, struct pool **ret_pool, struct error *err)
{
	struct pool *pool = memory_array(1, sizeof *pool);
	if (pool == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	pool->rest_s = POOL_REST_DEFAULT_S;
	const int code = pool_json_merge(root, path, pool, err);
	if (code == 0)
		*ret_pool = pool;
	else
		object_destroy(OBJECT_POOL, pool);
	return code;
}

bool pool_json_equal(const struct pool *document, const struct pool *stored)
{
	if (stored == nullptr)
		return false;
	struct pool plain = *stored;
	plain.revision = document->revision;
	memset(plain.usage, 0, sizeof plain.usage);
	return fields_equal(&pool_record, &plain, document);
}
