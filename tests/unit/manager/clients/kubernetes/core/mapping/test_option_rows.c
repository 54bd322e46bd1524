// The annotations that follow from the fields' rows. With --print it prints deploy/helm/defaults.yaml.
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/quantity.h"
#include "manager/clients/kubernetes/core/mapping/agreement.h"
#include "manager/clients/kubernetes/decode/defaults.h"
#include "manager/clients/kubernetes/decode/option_value.h"
#include "tests/unit/manager/clients/kubernetes/core/mapping/scene.h"

static const char *name_of(const struct kube_option_row *row)
{
	return row->key + sizeof KUBE_OPTION_DOMAIN;
}

static char *load_text(const char *path)
{
	char *text = NULL;
	FILE *file = fopen(path, "r");
	ck_assert_msg(file != NULL && getdelim(&text, &(size_t){ 0 }, '\0', file) > 0, "%s", path);
	fclose(file);
	return text;
}

START_TEST(each_field_has_a_documented_annotation_or_a_reason_against_it)
{
	char *page = load_text(REPOSITORY "/docs/reference/kubernetes.md");
	enum kube_option o = KUBE_OPTION_FIELDS;
	for (enum kube_scope scope = 0; scope < KUBE_SCOPES; scope++) {
		const struct record *record = kube_scope_record(scope);
		for (const struct field *f = record->fields; f < record->fields + record->n_fields; f++, o++) {
			char quoted[2 * NAME_BYTES];
			const struct kube_option_row row = kube_option_row(o);
			ck_assert_msg(o < KUBE_OPTIONS, "raise KUBE_OPTIONS");
			ck_assert_msg(f->name == NULL || row.is_annotation || row.reason != NULL,
			              "%s of %s needs a reason in manager/clients/kubernetes/core/objects/options.c", f->name,
			              record->name);
			if (!row.is_annotation)
				continue;
			ck_assert_msg(kube_option_lookup(name_of(&row)) == o, "two fields have the key %s", row.key);
			(void)text_format(quoted, sizeof quoted, "`%s`", name_of(&row));
			ck_assert_msg(strstr(page, quoted) != NULL, "tests/docs/kubernetes.md.in lacks %s", quoted);
		}
	}
	free(page);
}
END_TEST

// Maps a Service with this annotation. False: it has a problem.
static bool map_with(const struct kube_option_row *row, const char *text, uint64_t *ret_number)
{
	char annotations[256];
	(void)text_format(annotations, sizeof annotations,
	                  "'ananta.io/probe-interval':'1h','ananta.io/egress':'%s','%s':'%s'",
	                  row->scope == KUBE_SCOPE_SNAT ? "true" : "false", row->key, text);
	scene_begin(1);
	scene_service(0, annotations, "");
	scene_slice(0, "1@1");
	const struct vip_config *vip = scene_map();
	*ret_number = kube_value_read(row->scope < KUBE_SCOPE_PORT ? (const void *)vip : vip->endpoints, row).number;
	return scene.outcomes[0].problems.n == 0;
}

static void check_greatest_number(const struct kube_option_row *row)
{
	char text[NAME_BYTES];
	uint64_t number;
	const char *unit = quantity_unit_of(row->field->name) == UNIT_MS ? "ms" : "";
	(void)text_format(text, sizeof text, "%" PRIu64 "%s", row->field->most, unit);
	ck_assert_msg(map_with(row, text, &number) && number == row->field->most, "%s", row->key);
	(void)text_format(text, sizeof text, "%" PRIu64 "%s", row->field->most + 1, unit);
	ck_assert_msg(!map_with(row, text, &number), "%s", row->key);
}

START_TEST(each_word_and_each_greatest_number_reaches_the_vip)
{
	for (enum kube_option o = KUBE_OPTION_FIELDS; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		uint64_t number;
		if (!row.is_annotation)
			continue;
		for (const struct field_word *w = kube_option_words(&row); w != NULL && w->text != NULL; w++)
			ck_assert_msg(map_with(&row, w->text, &number) && number == w->value, "%s: %s", row.key, w->text);
		if (row.field->type == FIELD_NUMBER)
			check_greatest_number(&row);
		ck_assert_msg(!map_with(&row, "? !", &number), "%s", row.key);
	}
}
END_TEST

static void print_values(FILE *out, const struct kube_option_row *row)
{
	const struct field *f = row->field;
	const struct field_word *words = kube_option_words(row);
	if (words != NULL) {
		for (const struct field_word *w = words; w->text != NULL; w++)
			fprintf(out, "%s\"%s\"", w == words ? "words: [" : ", ", w->text);
		fprintf(out, "]");
	} else if (kube_option_has_text(row)) {
		fprintf(out, "name: true");
	} else if (f == NULL) {
		fprintf(out, "least: 1, most: %d", LIMIT_DIPS_PER_ENDPOINT);
	} else {
		const double scale = quantity_unit_of(f->name) == UNIT_MS ? 1000 : 1;
		fprintf(out, "least: %.15g, most: %.15g", row->takes_zero ? 0 : (double)f->least / scale,
		        (double)f->most / scale);
	}
}

static void print_defaults(FILE *out)
{
	fprintf(out, "# The keys of the value `defaults`. `test-kubernetes-option-rows --print` writes this file.\n");
	for (enum kube_option o = 0; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		if (!kube_option_takes_default(&row))
			continue;
		fprintf(out, "%s: { ", name_of(&row));
		print_values(out, &row);
		fprintf(out, " }\n");
	}
}

START_TEST(the_chart_knows_the_same_defaults)
{
	char *printed;
	size_t n;
	FILE *out = open_memstream(&printed, &n);
	print_defaults(out);
	fclose(out);
	char *stored = load_text(REPOSITORY "/deploy/helm/defaults.yaml");
	ck_assert_msg(strcmp(printed, stored) == 0, "run test-kubernetes-option-rows --print > deploy/helm/defaults.yaml");
	free(printed);
	free(stored);
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { each_field_has_a_documented_annotation_or_a_reason_against_it,
		                           each_word_and_each_greatest_number_reaches_the_vip,
		                           the_chart_knows_the_same_defaults };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		print_defaults(stdout);
		return 0;
	}
	return suite_run("kubernetes-option-rows", tests, sizeof tests / sizeof *tests);
}
