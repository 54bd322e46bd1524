// Translates IPAddressPools.
#include "common/model/pools/pool.h"
#include "common/model/typed_addr.h"
#include "manager/clients/cli/kubernetes/metallb/translation.h"

// In MetalLB, a prefix includes its first and last address, and may have host bits.
static int parse_range(const char *text, struct addr_range *ret_range, struct error *err)
{
	struct ip_prefix prefix;
	if (typed_prefix_parse_any(text, &prefix, &(struct error){}) != 0)
		return addr_range_parse(text, ret_range, err);
	*ret_range = addr_range_of_prefix(&prefix);
	return addr_range_check(ret_range, err);
}

// Keeps the operator's spelling of the range if Ananta reads it as the same range.
static void append_range(json_t *list, const struct addr_range *range, const char *spelling)
{
	struct addr_range ours;
	const bool is_same =
		addr_range_parse(spelling, &ours, &(struct error){}) == 0 && memcmp(&ours, range, sizeof ours) == 0;
	const bool is_plain = strspn(spelling, "0123456789abcdefABCDEF.:/-") == strlen(spelling);
	json_array_append_new(list, json_string(is_same && is_plain ? spelling : ADDR_RANGE_TEXT(range)));
}

// Appends one range for each /24, without .0 and .255. It stops once the list is too long for a pool.
static void append_without_buggy(json_t *list, const struct addr_range *range, const char *spelling)
{
	const uint64_t first = be32_to(ip_addr_to_v4(&range->first));
	const uint64_t last = be32_to(ip_addr_to_v4(&range->last));
	for (uint64_t block = first - first % 256; block <= last && json_array_size(list) <= LIMIT_POOL_RANGES;
	     block += 256) {
		const uint64_t from = first > block ? first : block + 1;
		const uint64_t to = last < block + 255 ? last : block + 254;
		if (from <= to)
			append_range(list,
			             &(struct addr_range){ addr_range_at(range, from - first), addr_range_at(range, to - first) },
			             spelling);
	}
}

static json_t *make_ranges(struct json_reader *spec, const json_t *texts, bool avoids_buggy)
{
	json_t *list = json_array();
	for (size_t i = 0; i < json_array_size(texts); i++) {
		const char *text = json_string_value(json_array_get(texts, i));
		struct addr_range range;
		struct error err = {};
		if (parse_range(text, &range, &err) != 0)
			json_reader_fail(spec, "addresses", "%s", err.text);
		else if (avoids_buggy && ip_addr_is_v4(&range.first))
			append_without_buggy(list, &range, text);
		else
			append_range(list, &range, text);
	}
	return list;
}

static json_t *read_addresses(struct translation *t)
{
	bool avoids_buggy = false;
	json_reader_bool_or(&t->spec, "avoidBuggyIPs", &avoids_buggy);
	const json_t *texts = translation_read_texts(&t->spec, "addresses");
	json_t *list = make_ranges(&t->spec, texts, avoids_buggy);
	if (avoids_buggy && json_array_size(list) > LIMIT_POOL_RANGES) {
		translation_note(t, NOTE_REMARK,
		                 "avoidBuggyIPs would need more than %d ranges, so Services may get .0 and .255",
		                 LIMIT_POOL_RANGES);
		json_decref(list);
		list = make_ranges(&t->spec, texts, false);
	}
	if (json_array_size(list) > LIMIT_POOL_RANGES)
		translation_note(t, NOTE_INCOMPLETE, "a pool has at most %d ranges; split it", LIMIT_POOL_RANGES);
	if (json_array_size(list) == 0)
		json_reader_fail(&t->spec, "addresses", "must have an address that a Service can get");
	return list;
}

static void read_allocation(struct translation *t, json_t *pool)
{
	struct json_reader r;
	json_t *allocation = json_reader_object(&t->spec, "serviceAllocation", false);
	if (allocation == nullptr)
		return;
	json_reader_init(&r, allocation, "spec.serviceAllocation.", t->spec.err);
	json_object_set_new(pool, "priority", translation_read_number(&r, "priority", INT32_MAX));
	json_object_set(pool, "namespaces", translation_read_texts(&r, "namespaces"));
	json_object_set(pool, "namespaceSelectors", translation_read_selectors(&r, "namespaceSelectors"));
	json_object_set(pool, "serviceSelectors", translation_read_selectors(&r, "serviceSelectors"));
	translation_note_unread(t, &r);
}

void translate_pool(struct translation *t)
{
	json_t *pools = json_object_get(t->result->values, "pools");
	const char *name = metallb_name_of(t->object);
	bool is_automatic = true;
	json_reader_bool_or(&t->spec, "autoAssign", &is_automatic);
	json_t *pool = json_pack("{s:o, s:b}", "addresses", read_addresses(t), "autoAssign", is_automatic);
	read_allocation(t, pool);
	json_object_set_new(pool, "announce", json_array());
	json_object_set_new(pools, name, pool);
	if (!text_is_name(name))
		translation_note(t, NOTE_INCOMPLETE, "rename it: a pool's name has up to %d letters, digits, dots and hyphens",
		                 NAME_BYTES - 1);
	if (json_object_size(pools) == LIMIT_POOLS + 1)
		translation_note(t, NOTE_INCOMPLETE, "a site has at most %d pools", LIMIT_POOLS);
}

// The site makes an advertisement for each selector of Services, and another for each preference.
static size_t count_advertisements(const json_t *list)
{
	size_t n = 0;
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *item = json_array_get(list, i);
		const size_t n_selectors = json_array_size(json_object_get(item, "serviceSelectors"));
		n += (n_selectors > 0 ? n_selectors : 1) *
		     (1 + json_array_size(json_object_get(item, "preferredNodeSelectors")));
	}
	return n;
}

void complete_pool(struct translation *t)
{
	json_t *pool = json_object_get(json_object_get(t->result->values, "pools"), metallb_name_of(t->object));
	json_t *list = json_object_get(pool, "announce");
	if (count_advertisements(list) > LIMIT_ADVERTISEMENTS)
		translation_note(t, NOTE_INCOMPLETE,
		                 "a pool has at most %d advertisements, and each serviceSelector and preference counts",
		                 LIMIT_ADVERTISEMENTS);
	if (json_array_size(list) > 0)
		return;
	json_array_append_new(list, json_pack("{s:s}", "by", "none"));
	translation_note(t, NOTE_REMARK,
	                 "no advertisement in the input applies to it, so nothing will announce its addresses");
}
