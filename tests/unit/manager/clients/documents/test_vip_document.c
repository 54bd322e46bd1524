// docs/reference/vip-document.md is what this program prints from the rows of common/model/fields.c:
//
//   build/release/bin/test-manager-vip-document --print > docs/reference/vip-document.md
//
// The document at its top is made of the rows' examples, so that all of them are valid, and all fields are read, printed and sent.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/limits.h"
#include "common/model/networks/network.h"
#include "common/wire/changes.h"
#include "common/io/json/fields_json.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"

// ---- the page ----

static void print_type(FILE *out, const struct field *f)
{
	char words[FIELD_WORDS_BYTES];
	switch (f->type) {
	case FIELD_NUMBER:
		if (field_is_own_probe(f)) {
			fputs("object |", out);
			break;
		}
		fprintf(out, "number | %llu to %llu", (unsigned long long)f->least, (unsigned long long)f->most);
		if (f->zero != NULL)
			fprintf(out, "; 0: %s", f->zero);
		break;
	case FIELD_WORD:
		fprintf(out, "text%s | %s", f->unit != NULL ? " or number" : "", field_words_format(f->words, words));
		if (strcmp(f->name, "private") == 0)
			fputs(", or an address", out);
		if (f->unit != NULL)
			fprintf(out, "; %llu to %llu", (unsigned long long)f->least, (unsigned long long)f->most);
		break;
	case FIELD_FLAG:
	case FIELD_NOT: fprintf(out, "boolean |"); break;
	case FIELD_NAME: fprintf(out, "text | 1 to %d characters from A-Z a-z 0-9 . _ -", f->size - 1); break;
	case FIELD_TEXT: fprintf(out, "text | 1 to %d characters", f->size - 1); break;
	case FIELD_ADDR: fprintf(out, "address | IPv4 or IPv6"); break;
	case FIELD_PREFIX: fprintf(out, "prefix | IPv4 or IPv6"); break;
	case FIELD_RANGE: fprintf(out, "text | %u to %u", (unsigned)f->least, (unsigned)f->most); break;
	case FIELD_BLOCK: fprintf(out, "object |"); break;
	case FIELD_LIST:
	case FIELD_ADDRS:
	case FIELD_ALLOW:
	case FIELD_DENY:
	case FIELD_ARRAY:
		fprintf(out, "%s | %s%llu %s%s", f->record == &label_record ? "object" : "list",
		        f->least == 0 ? "up to " : "1 to ", (unsigned long long)f->most, f->unit, field_plural(f));
		break;
	case FIELD_BYTES:
	case FIELD_OWN:
	case FIELD_UNKNOWN: break; // are in no document
	}
}

static void print_default(FILE *out, const struct field *f)
{
	if (f->is_required && f->otherwise == NULL)
		fputs("required", out);
	else if (f->otherwise != NULL)
		fputs(f->otherwise, out);
	else if (f->type == FIELD_NUMBER && (f->standard != 0 || f->least == 0))
		fprintf(out, "%llu", (unsigned long long)f->standard);
	else if (f->type == FIELD_WORD)
		fprintf(out, "\"%s\"", field_word_of(f->words, f->standard)->text);
	else if (f->type == FIELD_FLAG || f->type == FIELD_NOT)
		fputs((f->standard != 0) == (f->type == FIELD_FLAG) ? "true" : "false", out);
	else
		fputs("none", out);
}

static void print_rows(FILE *out, const struct record *record, const char *prefix)
{
	char path[64];
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		if (f->name == NULL)
			continue;
		snprintf(path, sizeof path, "%s%s%s%s", prefix, f->group != NULL ? f->group : "", f->group != NULL ? "." : "",
		         f->name);
		fprintf(out, "| `%s` | ", path);
		print_type(out, f);
		fputs(" | ", out);
		print_default(out, f);
		fprintf(out, " | %s | ", f->type == FIELD_NUMBER && f->unit != NULL ? f->unit : "");
		if (f->example != NULL)
			fprintf(out, "`%s`", f->example);
		fprintf(out, " | %s |\n", f->text);
		if (f->type == FIELD_BLOCK || (f->type == FIELD_ARRAY && field_lists_objects(f))) {
			char inner[sizeof path + 3];
			snprintf(inner, sizeof inner, "%s%s.", path, f->type == FIELD_BLOCK ? "" : "[]");
			print_rows(out, f->record, inner);
		}
	}
}

static void print_table(FILE *out, const char *title, const char *text, const struct record *record)
{
	fprintf(out,
	        "\n## %s\n\n%s\n\n| field | type | range | default | unit | example | meaning |\n"
	        "| --- | --- | --- | --- | --- | --- | --- |\n",
	        title, text);
	print_rows(out, record, "");
}

// A document with the example of each row.
static json_t *make_example(const struct record *record)
{
	json_t *document = json_object();
	for (uint32_t i = 0; i < record->n_fields; i++) {
		const struct field *f = &record->fields[i];
		json_t *value = NULL;
		if (f->is_alternative || (f->name == NULL && f->type == FIELD_LIST))
			continue;
		if (field_lists_objects(f) && f->record != &label_record)
			value = json_pack("[o]", make_example(f->record));
		else if (f->type == FIELD_BLOCK)
			value = make_example(f->record);
		else if (f->name != NULL)
			value = json_loads(f->example, JSON_DECODE_ANY, NULL);
		if (value == NULL) {
			ck_assert_msg(f->name == NULL, "%s has no example", f->name);
			continue;
		}
		const char *object = f->group != NULL ? f->group : f->type == FIELD_BLOCK ? f->name : NULL;
		if (object == NULL) {
			json_object_set_new(document, f->name, value);
			continue;
		}
		if (json_object_get(document, object) == NULL)
			json_object_set_new(document, object, json_object());
		if (f->type == FIELD_BLOCK)
			json_object_update(json_object_get(document, object), value);
		else
			json_object_set(json_object_get(document, object), f->name, value);
		json_decref(value);
	}
	return document;
}

static void print_example(FILE *out, json_t *document)
{
	char *text = json_dumps(document, JSON_INDENT(2));
	fprintf(out, "\n```json\n%s\n```\n", text);
	free(text);
	json_decref(document);
}

static void print_page(FILE *out)
{
	fputs("# The VIP document\n\n"
	      "`anantactl vip apply -f FILE` replaces a VIP's whole configuration, so omitted fields return to their "
	      "defaults, except `probe`. "
	      "`anantactl vip show VIP -o json` prints the document of a VIP, with a `status` that `vip apply` ignores. "
	      "Unknown fields are "
	      "refused. Smaller documents are in `deploy/examples`. This one has all fields that can be combined:\n",
	      out);
	print_example(out, make_example(&vip_record));
	print_table(out, "VIP", "A VIP has `endpoints`, `snat`, or both.", &vip_record);
	print_table(out, "Endpoints",
	            "An endpoint is a protocol and port of the VIP whose new connections are shared by DIPs.",
	            &endpoint_record);
	print_table(out, "DIPs of an endpoint", "Each DIP gets new connections by its weight.", &endpoint_dip_record);
	print_table(out, "Security groups",
	            "`anantactl group apply -f FILE` takes these documents, and [Walls](../guides/walls.md) explains them.",
	            &security_group_record);
	print_table(out, "Rules of a security group", "A rule allows the connections that match all of its fields.",
	            &group_rule_record);
	print_table(
		out, "Private networks",
		"`anantactl network apply -f FILE` takes these documents, and [Private networks](../guides/networks.md) "
		"has the rules for changing them.",
		&network_record);
	print_table(out, "Routes of a private network", "A route sends the packets for a prefix to a member.",
	            &network_route_record);
	print_table(out, "Settings of the cluster",
	            "`anantactl settings set KEY=VALUE` changes them, and `anantactl settings show` prints them. A file "
	            "changes only the settings that it names, and the value `default` resets any of them.",
	            &settings_record);
	print_example(out, make_example(&settings_record));
}

// ---- tests ----

START_TEST(the_page_is_what_the_rows_say)
{
	char *page = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&page, &n);
	print_page(out);
	fclose(out);
	char *text = calloc(1, n + 2);
	FILE *file = fopen(VIP_DOCUMENT, "r");
	ck_assert_ptr_nonnull(file);
	size_t n_read = fread(text, 1, n + 1, file);
	fclose(file);
	ck_assert_msg(n_read == n && memcmp(text, page, n) == 0,
	              "docs/reference/vip-document.md is outdated: test-manager-vip-document --print > "
	              "docs/reference/vip-document.md");
	free(text);
	free(page);
}
END_TEST

// As a command in bytes, and back.
static struct change sent_and_received(struct change *c)
{
	struct state_command command = { .changes = { .n = 1, .capacity = 1, .items = c } };
	struct state_command got;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(command_encode(&command, &bytes, &n), 0);
	ck_assert_uint_ge(change_encoded_bytes(c), n);
	ck_assert_int_eq(command_decode(bytes, n, &got, NULL), 0);
	memory_free(bytes);
	struct change change = got.changes.items[0];
	got.changes.n = 0;
	state_command_fini(&got);
	return change;
}

START_TEST(each_field_goes_over_the_wire)
{
	struct change put = { .key = { .kind = OBJECT_VIP } };
	struct error err;
	json_t *example = make_example(&vip_record);
	ck_assert_int_eq(vip_json_read(example, "", &put.vip, &err), 0);
	struct change got = sent_and_received(&put);
	ck_assert(vip_config_equal(put.vip, got.vip));
	json_t *printed = vip_json_make(got.vip);
	ck_assert_msg(json_equal(example, printed), "%s", json_dumps(printed, 0));
	change_fini(&put);
	change_fini(&got);
	json_decref(example);
	json_decref(printed);
	example = make_example(&settings_record);
	put.key.kind = OBJECT_SETTINGS;
	struct settings_patch patch;
	ck_assert_int_eq(settings_json_read(example, "", &patch, &err), 0);
	put.settings = patch.values;
	got = sent_and_received(&put);
	printed = settings_json_make(&got.settings);
	ck_assert_msg(json_equal(example, printed), "%s", json_dumps(printed, 0));
	json_decref(example);
	json_decref(printed);
}
END_TEST

START_TEST(a_range_that_a_later_version_has_wider_is_not_cut_on_the_way)
{
	struct change put = { .key = { .kind = OBJECT_VIP } };
	struct error err;
	json_t *example = make_example(&vip_record);
	ck_assert_int_eq(vip_json_read(example, "", &put.vip, &err), 0);
	put.vip->weight = LIMIT_VIP_WEIGHT + 1;
	put.vip->endpoints[0].dips[0].weight = LIMIT_WEIGHT + 1;
	put.vip->endpoints[0].probe.up = UINT8_MAX;
	struct change got = sent_and_received(&put);
	ck_assert(vip_config_equal(put.vip, got.vip));
	change_fini(&put);
	change_fini(&got);
	json_decref(example);
}
END_TEST

START_TEST(a_document_with_every_example_is_read_and_printed_as_it_is)
{
	struct vip_config *vip;
	struct settings_patch settings;
	struct error err;
	json_t *example = make_example(&vip_record);
	ck_assert_msg(vip_json_read(example, "", &vip, &err) == 0, "%s", err.text);
	json_t *printed = vip_json_make(vip);
	ck_assert_msg(json_equal(example, printed), "%s", json_dumps(printed, 0));
	vip_config_destroy(vip);
	json_decref(example);
	json_decref(printed);
	example = make_example(&settings_record);
	ck_assert_msg(settings_json_read(example, "", &settings, &err) == 0, "%s", err.text);
	printed = settings_json_make(&settings.values);
	ck_assert_msg(json_equal(example, printed), "%s", json_dumps(printed, 0));
	json_decref(example);
	json_decref(printed);
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { the_page_is_what_the_rows_say, each_field_goes_over_the_wire,
		                           a_range_that_a_later_version_has_wider_is_not_cut_on_the_way,
		                           a_document_with_every_example_is_read_and_printed_as_it_is };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		print_page(stdout);
		return 0;
	}
	return suite_run("vip_document", tests, sizeof tests / sizeof *tests);
}
