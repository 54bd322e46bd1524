// The text format of Prometheus, to the letter.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "manager/clients/api/metrics/metrics.h"

static char *text;
static size_t n_text;

static int write_text(struct metrics *m)
{
	FILE *to = open_memstream(&text, &n_text);
	int code = metrics_write(m, to);
	fclose(to);
	metrics_destroy(m);
	return code;
}

static void add(struct metrics *m, const char *name, const char *label, const char *value, double number)
{
	const struct metric_label labels[METRIC_LABELS_MAX] = { { label, value } };
	metrics_add(m, name, "Some help.", labels, number);
}

START_TEST(families_are_together_whatever_order_their_samples_came_in)
{
	struct metrics *m = metrics_create();
	add(m, "x_flows", "host", "b", 2);
	add(m, "x_flows_created_total", "host", "b", 1e15 - 1);
	add(m, "x_flows", "host", "a", 0.0025);
	add(m, "x", NULL, NULL, 7);
	ck_assert_int_eq(write_text(m), 0);
	ck_assert_str_eq(text, "# HELP x Some help.\n"
	                       "# TYPE x gauge\n"
	                       "x 7\n"
	                       "# HELP x_flows Some help.\n"
	                       "# TYPE x_flows gauge\n"
	                       "x_flows{host=\"b\"} 2\n"
	                       "x_flows{host=\"a\"} 0.0025\n"
	                       "# HELP x_flows_created_total Some help.\n"
	                       "# TYPE x_flows_created_total counter\n"
	                       "x_flows_created_total{host=\"b\"} 999999999999999\n");
	free(text);
}
END_TEST

START_TEST(values_of_labels_are_escaped)
{
	struct metrics *m = metrics_create();
	const struct metric_label labels[METRIC_LABELS_MAX] = { { "a", "C:\\new \"x\"\n{y}," }, { "b", "" } };
	metrics_add(m, "x", "Some help.", labels, 1);
	ck_assert_int_eq(write_text(m), 0);
	ck_assert_ptr_nonnull(strstr(text, "\nx{a=\"C:\\\\new \\\"x\\\"\\n{y},\",b=\"\"} 1\n"));
	free(text);
}
END_TEST

START_TEST(without_memory_for_all_samples_nothing_is_written)
{
	struct metrics *m = metrics_create();
	memory_fail_after(0);
	add(m, "x", NULL, NULL, 1);
	memory_fail_after(UINT64_MAX);
	add(m, "y", NULL, NULL, 1);
	ck_assert_int_eq(write_text(m), ERR_NO_MEMORY);
	ck_assert_uint_eq(n_text, 0);
	free(text);
}
END_TEST

SUITE_MAIN("metrics", families_are_together_whatever_order_their_samples_came_in, values_of_labels_are_escaped,
           without_memory_for_all_samples_nothing_is_written)
