// The rows of common/model/schema_features.h, against the manual, the fields and the releases. This prints the table
// for docs/reference/compatibility.md:
//
//   build/release/bin/test-manager-features --print
#include "tests/support/suite.h"

#include <glob.h>
#include <stdio.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/model/objects/feature.h"
#include "common/wire/changes.h"

// For free(); it ends with a 0.
static char *read_file(const char *path, size_t *ret_n)
{
	char *bytes = NULL;
	char part[4096];
	FILE *file = fopen(path, "r");
	ck_assert_msg(file != NULL, "%s cannot be read", path);
	FILE *out = open_memstream(&bytes, ret_n);
	for (size_t n; (n = fread(part, 1, sizeof part, file)) > 0;)
		fwrite(part, 1, n, out);
	fclose(out);
	fclose(file);
	return bytes;
}

static const char *release_of(uint32_t schema)
{
	return schema <= SCHEMA_OLDEST ? SCHEMA_OLDEST_RELEASE : ANANTA_VERSION;
}

// ---- the page ----

static void print_row(FILE *out, const struct feature_row *row)
{
	fprintf(out, "| %s | %u | %s | ", row->name, row->schema, release_of(row->schema));
	if (row->node_schema == 0)
		fputs("any", out);
	else
		fprintf(out, "%s%s", release_of(row->node_schema), row->gate == FEATURE_RAISES_ADMITS ? ", if connected" : "");
	fprintf(out, " | %s |\n", row->gate == FEATURE_WAITS ? "is refused" : "raises the schema");
}

static void print_table(FILE *out)
{
	fputs("| feature | schema | managers | muxes and agents | at a lower schema, the change |\n"
	      "| --- | --- | --- | --- | --- |\n",
	      out);
	for (uint32_t schema = SCHEMA_OLDEST; schema <= SCHEMA_KNOWN; schema++)
		for (enum feature f = FEATURE_NONE + 1; f < N_FEATURES; f++)
			if (features[f].schema == schema)
				print_row(out, &features[f]);
	fputc('\n', out);
}

START_TEST(the_table_of_the_manual_is_printed_from_the_rows)
{
	char *table = NULL;
	size_t n = 0;
	FILE *out = open_memstream(&table, &n);
	print_table(out);
	fclose(out);
	char *page = read_file(REPOSITORY "/docs/reference/compatibility.md", &n);
	ck_assert_msg(
		strstr(page, table) != NULL,
		"docs/reference/compatibility.md is outdated: replace its table with `test-manager-features --print`");
	free(page);
	free(table);
}
END_TEST

// ---- the releases ----

START_TEST(this_version_adds_at_most_one_schema_to_the_last_release)
{
	glob_t backups;
	uint32_t last = 0;
	ck_assert_int_eq(glob(REPOSITORY "/tests/released/*/backup.ananta", 0, NULL, &backups), 0);
	for (size_t i = 0; i < backups.gl_pathc; i++) {
		uint32_t schema;
		size_t n;
		char *backup = read_file(backups.gl_pathv[i], &n);
		const char *snapshot = strchr(backup, '\n') + 1;
		ck_assert_int_eq(snapshot_check((const uint8_t *)snapshot, n - (size_t)(snapshot - backup), &schema, NULL), 0);
		last = schema > last ? schema : last;
		free(backup);
	}
	globfree(&backups);
	ck_assert_msg(last == SCHEMA_OLDEST, "the last release has schema %u, so raise SCHEMA_OLDEST to it", last);
	ck_assert_msg(SCHEMA_KNOWN <= last + 1, "the last release has schema %u, so all new features share %u", last,
	              last + 1);
	for (enum feature f = FEATURE_NONE + 1; f < N_FEATURES; f++)
		ck_assert_uint_le(features[f].schema, SCHEMA_KNOWN);
}
END_TEST

// ---- the fields ----

static uint32_t count_fields_without_feature(const struct record *record)
{
	uint32_t n = 0;
	for (const struct field *f = record->fields; f < record->fields + record->n_fields; f++) {
		n += f->feature == FEATURE_NONE;
		if (f->record != NULL && f->feature == FEATURE_NONE)
			n += count_fields_without_feature(f->record);
	}
	return n;
}

START_TEST(each_new_field_of_a_stored_object_names_its_row_or_may_be_ignored)
{
	enum { FIELDS_OF_THE_LAST_RELEASE = 568 };
	uint32_t n = 0;
	for (enum object_kind kind = 0; kind < OBJECT_KINDS_END; kind++)
		if (object_type_of(kind)->record != NULL)
			n += count_fields_without_feature(object_type_of(kind)->record);
	ck_assert_msg(n == FIELDS_OF_THE_LAST_RELEASE,
	              "%u fields have no .feature. A new one needs its row, or FEATURE_IGNORABLE", n);
}
END_TEST

typedef unsigned __int128 feature_set;

static feature_set features_of(const struct change *c)
{
	static_assert(N_FEATURES <= 128, "one bit for each");
	feature_set used = 0;
	for (enum feature f = 0; f < N_FEATURES; f++)
		used |= (feature_set)feature_is_used(f, c) << f;
	return used;
}

// The features that the change uses with any value of the field.
static feature_set features_with(const struct change *c, const struct field *f, char *object, size_t size)
{
	feature_set used = 0;
	char *saved = memcpy(malloc(size), object, size);
	for (const struct field_word *w = f->words; f->type == FIELD_WORD && w->text != NULL; w++) {
		field_set_number(f, object, w->value);
		used |= features_of(c);
	}
	if (f->count != 0)
		memcpy(object + f->count, &(uint32_t){ 1 }, sizeof(uint32_t));
	else if (f->type != FIELD_WORD && f->type != FIELD_BLOCK)
		memset(object + f->offset, 1, f->type == FIELD_RANGE ? 2 * sizeof(uint16_t) : f->size);
	used |= features_of(c);
	memcpy(object, saved, size);
	free(saved);
	return used;
}

// `object` is a part of the change. The fields of a block are checked in place of the block.
static void check_rows(const struct change *c, const struct record *record, void *object, size_t size)
{
	for (const struct field *f = record->fields; f < record->fields + record->n_fields; f++) {
		if (f->feature == FEATURE_NONE || f->type == FIELD_BLOCK)
			continue;
		const feature_set used = features_with(c, f, object, size);
		if (f->feature == FEATURE_IGNORABLE) {
			ck_assert_msg(used == features_of(c), "%s: \"%s\" is not ignorable", record->name, f->name);
			continue;
		}
		ck_assert_msg((used >> f->feature & 1) != 0, "%s: feature.c does not see \"%s\"", record->name, f->name);
	}
}

START_TEST(a_field_of_a_document_uses_the_feature_that_it_names)
{
	struct endpoint_dip dip = { 0 };
	struct endpoint e = { .n_dips = 1, .dips = &dip };
	struct vip_config vip = { .n_endpoints = 1, .endpoints = &e };
	struct change put = { .key.kind = OBJECT_VIP, .vip = &vip };
	check_rows(&put, &vip_record, &vip, sizeof vip);
	check_rows(&put, &endpoint_record, &e, sizeof e);
	check_rows(&put, &endpoint_dip_record, &dip, sizeof dip);
	check_rows(&put, &snat_policy_record, &vip.snat, sizeof vip.snat);
	check_rows(&put, &probe_record, &e.probe, sizeof e.probe);
	check_rows(&put, &vip_vm_record, &vip.vm, sizeof vip.vm);
	put = (struct change){ .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	check_rows(&put, &settings_record, &put.settings, sizeof put.settings);
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { the_table_of_the_manual_is_printed_from_the_rows,
		                           this_version_adds_at_most_one_schema_to_the_last_release,
		                           each_new_field_of_a_stored_object_names_its_row_or_may_be_ignored,
		                           a_field_of_a_document_uses_the_feature_that_it_names };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		print_table(stdout);
		return 0;
	}
	return suite_run("features", tests, sizeof tests / sizeof *tests);
}
