#include "manager/clients/kubernetes/decode/defaults.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/kubernetes/decode/option_value.h"

bool kube_option_takes_default(const struct kube_option_row *row)
{
	return row->is_annotation && row->option >= KUBE_OPTION_MAX_NODES && row->naming != KUBE_NAMES_GROUP;
}

static int refuse_key(const char *key, struct error *err)
{
	const char *slash = strchr(key, '/');
	for (enum kube_option o = 0; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		const char *name = row.key + sizeof KUBE_OPTION_DOMAIN;
		if (kube_option_takes_default(&row) && text_is_like(slash != nullptr ? slash + 1 : key, name))
			return error_set(err, ERR_INVALID, "is unknown; you may mean %s", name);
	}
	return error_set(err, ERR_INVALID, "is unknown; use the key of an annotation without ananta.io/, such as serve");
}

// Formats a value as the text of an annotation. YAML turns a value without quotes into a number or a boolean.
static bool format_value(const json_t *value, char text[KUBE_OPTION_TEXT_BYTES])
{
	if (json_is_boolean(value))
		return text_copy(text, KUBE_OPTION_TEXT_BYTES, json_is_true(value) ? "true" : "false");
	if (json_is_number(value))
		return text_format(text, KUBE_OPTION_TEXT_BYTES, "%.15g", json_number_value(value));
	return json_is_string(value) && text_copy(text, KUBE_OPTION_TEXT_BYTES, json_string_value(value));
}

static int add_default(struct kube_defaults *d, const char *pool, const char *key, const json_t *value,
                       struct error *err)
{
	char description[JSON_DESCRIPTION_BYTES];
	struct kube_default item = { .option = kube_option_lookup(key) };
	if (item.option == KUBE_OPTIONS)
		return refuse_key(key, err);
	const struct kube_option_row row = kube_option_row(item.option);
	if (!kube_option_takes_default(&row))
		return error_set(err, ERR_INVALID, "cannot have a default, because %s",
		                 row.reason != nullptr ? row.reason : "each Service must choose it by its own annotation");
	if (!format_value(value, item.text))
		return error_set(err, ERR_INVALID, "must be a value of %s, got %s", row.key, json_describe(value, description));
	TRY(kube_option_parse(&row, item.text, &item.number, err));
	if (d->n == KUBE_DEFAULTS_MAX)
		return error_set(err, ERR_LIMIT, "exceeds the limit of %d defaults in all", KUBE_DEFAULTS_MAX);
	text_copy(item.pool, sizeof item.pool, pool);
	d->items[d->n++] = item;
	return 0;
}

static int add_defaults(struct kube_defaults *d, const char *pool, json_t *object, struct error *err)
{
	for (void *at = json_object_iter(object); at != nullptr; at = json_object_iter_next(object, at))
		if (add_default(d, pool, json_object_iter_key(at), json_object_iter_value(at), err) != 0)
			return error_prefix(err, "%.70s: ", json_object_iter_key(at));
	return 0;
}

void kube_defaults_read(struct json_reader *r, struct kube_defaults *d)
{
	struct error err = {};
	if (add_defaults(d, "", json_reader_object(r, "defaults", false), &err) != 0)
		json_reader_fail(r, "defaults", "%s", err.text);
	json_t *pools = json_reader_object(r, "pool_defaults", false);
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at)) {
		const char *pool = json_object_iter_key(at);
		if (!text_is_name(pool) || !json_is_object(json_object_iter_value(at)))
			json_reader_fail(r, "pool_defaults", "%.70s: must be a pool's name with an object of defaults", pool);
		else if (add_defaults(d, pool, json_object_iter_value(at), &err) != 0)
			json_reader_fail(r, "pool_defaults", "%s: %s", pool, err.text);
	}
}
