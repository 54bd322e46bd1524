// Any bytes as a machine's record and as a context: what is accepted is written so that it reads back the same.
#include "common/base/check.h"
#include "common/io/json_reader.h"
#include "manager/cli/shell/context.h"
#include "manager/cli/site/site.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_record(json_t *document)
{
	struct error err = { 0 };
	struct site s;
	if (site_from_json(document, &s, &err) != 0)
		return;
	json_t *first = site_json(&s);
	CHECK(site_from_json(first, &s, &err) == 0);
	json_t *second = site_json(&s);
	CHECK(json_equal(first, second));
	json_decref(first);
	json_decref(second);
}

static void read_context(json_t *document)
{
	struct error err = { 0 };
	struct context c = { 0 };
	struct json_reader r;
	json_reader_init(&r, document, "", &err);
	context_read_managers(&r, &c);
	json_t *list = context_managers_json(&c);
	CHECK(err.code != 0 || json_equal(list, json_object_get(document, "managers")));
	json_decref(list);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct error err = { 0 };
	json_t *document;
	if (size == 0 || json_read_text((const char *)data, size, &document, &err) != 0)
		return 0;
	read_record(document);
	read_context(document);
	json_decref(document);
	return 0;
}
