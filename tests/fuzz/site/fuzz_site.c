// Any bytes as a machine's record and as a context: what is accepted is written so that it reads back the same.
// Also as BIRD's configuration, and as the options for a fabric.
#include "common/base/check.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/cli/shell/context.h"
#include "manager/clients/cli/shell/dispatch.h"
#include "manager/clients/cli/site/bird_unit.h"
#include "manager/clients/cli/site/fabric_options.h"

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

// The context as it would be written. NULL if it is refused.
static json_t *rewrite_context(json_t *document)
{
	struct error err = { 0 };
	struct context c = { 0 };
	struct json_reader r;
	json_reader_init(&r, document, "", &err);
	context_read_managers(&r, &c);
	return err.code != 0 ? NULL : json_pack("{s:o}", "managers", context_managers_json(&c));
}

// The first reading may drop a stray comma or quote, but neither loses nor invents a manager.
static void read_context(json_t *document)
{
	json_t *first = rewrite_context(document);
	if (first == NULL)
		return;
	CHECK(json_array_size(json_object_get(first, "managers")) ==
	      json_array_size(json_object_get(document, "managers")));
	json_t *second = rewrite_context(first);
	CHECK(json_equal(first, second));
	json_decref(first);
	json_decref(second);
}

static void read_fabric(char *line)
{
	static struct options options;
	char *words[32];
	int n = 0;
	struct error err = { 0 };
	struct site site = { .addresses[0].is_set = true };
	struct fabric f = { 0 };
	while (line != NULL && n < 32)
		words[n++] = strsep(&line, " \n");
	if (options_parse(dispatch_table, n, words, &options, &err) != 0 || options_has(&options, "--password-file"))
		return;
	const char *address = options_get(&options, "--address");
	if (address == NULL || ip_prefix_parse(address, &site.addresses[0].prefix, NULL) != 0)
		return;
	f.addresses[0] = site.addresses[0];
	if (fabric_options_read(&options, &f, &err) != 0 || fabric_check(&f, &site, &err) != 0)
		return;
	json_t *fields = fabric_config(&f, JOIN_AGENT);
	CHECK(fabric_is_configured(fields, fields));
	json_decref(fields);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char text[1024] = "";
	if (size > 0 && size < sizeof text) {
		memcpy(text, data, size);
		(void)bird_unit_is_configured(text);
		read_fabric(text);
	}
	struct error err = { 0 };
	json_t *document;
	if (size == 0 || json_read_text((const char *)data, size, &document, &err) != 0)
		return 0;
	read_record(document);
	read_context(document);
	json_decref(document);
	return 0;
}
