#include "manager/clients/api/base/page.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"

json_t *page_make(json_t *items, const char *next)
{
	return json_pack("{s:o, s:s?}", "items", items, "next", next[0] != '\0' ? next : nullptr);
}

static bool parse_cursor(const char *text, bool is_named, struct query_cursor *ret_cursor)
{
	if (!is_named)
		return ip_addr_parse(text, &ret_cursor->addr, nullptr) == 0;
	for (const char *at = text; *at != '\0'; at++)
		if (*at <= ' ' || *at > '~')
			return false;
	return text_copy(ret_cursor->name, sizeof ret_cursor->name, text);
}

int page_query(struct api_call *call, const json_t *args, struct query query, char ret_next[NAME_BYTES])
{
	const char *cursor = json_get_text(args, "cursor");
	const bool is_named = object_type_of((enum object_kind)query.kind)->addr == NO_PART;
	ret_next[0] = '\0';
	if (cursor[0] != '\0' && !parse_cursor(cursor, is_named, &query.from))
		return api_refuse(call, "cursor: must be the \"next\" of a page of this list");
	query.limit = (uint32_t)json_get_number(args, "limit");
	TRY(api_query(call, query));
	const struct query_cursor *next = client_next_cursor(call->client);
	if (next != nullptr && is_named)
		memcpy(ret_next, next->name, NAME_BYTES);
	else if (next != nullptr)
		ip_addr_format(&next->addr, ret_next);
	return 0;
}

struct keyed_item {
	const char *key;
	json_t *item;
};

static int compare_keys(const void *a, const void *b)
{
	return strcmp(((const struct keyed_item *)a)->key, ((const struct keyed_item *)b)->key);
}

json_t *page_cut(json_t *items, const json_t *args, const char *key)
{
	const size_t limit = json_get_number(args, "limit");
	if (limit == 0)
		return page_make(items, "");
	SCOPED_MEMORY struct keyed_item *rest = memory_array(json_array_size(items), sizeof *rest);
	if (rest == nullptr) {
		json_decref(items);
		return nullptr;
	}
	size_t n = 0;
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i);
		if (strcmp(json_get_text(item, key), json_get_text(args, "cursor")) >= 0)
			rest[n++] = (struct keyed_item){ json_get_text(item, key), item };
	}
	qsort(rest, n, sizeof *rest, compare_keys);
	json_t *taken = json_array();
	for (size_t i = 0; i < n && i < limit; i++)
		json_array_append(taken, rest[i].item);
	json_t *page = page_make(taken, n > limit ? rest[limit].key : "");
	json_decref(items);
	return page;
}
