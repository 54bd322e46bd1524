// docs/reference/metrics.md is what this program prints from the rows of metric_names.h and from the tables of counters:
//
//   build/release/bin/test-manager-metric-names --print > docs/reference/metrics.md
//
// The alert rules and the dashboard in deploy/ name only metrics that stand there (tests/monitoring/check).
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>

#include "common/base/text.h"
#include "manager/clients/api/metrics/metric_names.h"

#define OUTDATED "docs/reference/metrics.md is outdated (test-manager-metric-names --print prints it): "

static void print_row(FILE *out, enum metric_subject subject, const char *name, const char *label, const char *type,
                      const char *help)
{
	const char *of = subject == OF_DIP ? "vip, tenant, endpoint, dip, host" : metric_subject_label(subject);
	if (subject == OF_VM)
		of = "tenant, vm, address, host, zone";
	if (strcmp(name, "ananta_vip_info") == 0)
		of = "vip, tenant";
	if (label != NULL && strcmp(label, "le") == 0)
		type = "histogram";
	fprintf(out, "| `%s` | %s%s%s | %s | %s |\n", name, of != NULL ? of : "", of != NULL && label != NULL ? ", " : "",
	        label != NULL ? label : "", type, help);
}

static void print_own(FILE *out, enum metric_subject subject)
{
	char name[METRIC_NAME_BYTES];
	for (enum own_metric i = 0; i < OWN_METRICS_COUNT; i++)
		if (own_metrics[i].subject == subject)
			print_row(out, subject, metric_format_own(i, name), own_metrics[i].label,
			          strstr(own_metrics[i].name, "_total") != NULL ? "counter" : "gauge", own_metrics[i].help);
}

static void print_counters(FILE *out, enum metric_subject subject, enum counter_program program)
{
	char name[METRIC_NAME_BYTES];
	for (const struct counter_info *info = counter_infos(program); info->name != NULL; info++) {
		struct counter c = { .label = "x" };
		(void)text_copy(c.name, sizeof c.name, info->name);
		(void)metric_format_counter(subject, info->name, info, name);
		print_row(out, subject, name, counter_label_name(&c), info->type == GAUGE ? "gauge" : "counter", info->help);
	}
}

static void print_page(FILE *out)
{
	static const char head[] = "| metric | labels | type | meaning |\n| --- | --- | --- | --- |\n";
	fprintf(
		out,
		"# Metrics\n\n"
		"`anantactl metrics` exports these metrics to a file or over HTTP ([monitoring.md](../guides/monitoring.md)). "
		"Times are in seconds. Most counters of a manager advance only while it leads, so take the sum or the maximum "
		"over all managers. Each value of a label has its own sample.\n\n"
		"## Cluster\n\n%s",
		head);
	print_own(out, OF_CLUSTER);
	fprintf(out, "\n## VIPs\n\n%s", head);
	print_own(out, OF_VIP);
	fprintf(out, "\n## DIPs\n\n%s", head);
	print_own(out, OF_DIP);
	fprintf(out, "\n## VMs\n\n%s", head);
	print_own(out, OF_VM);
	fprintf(out, "\n## Pools\n\n%s", head);
	print_own(out, OF_POOL);
	fprintf(out, "\n## Muxes\n\n%s", head);
	print_own(out, OF_MUX);
	print_counters(out, OF_MUX, COUNTERS_OF_MUX);
	fprintf(out, "\n## Hosts\n\n%s", head);
	print_own(out, OF_HOST);
	print_counters(out, OF_HOST, COUNTERS_OF_AGENT);
	fprintf(out, "\n## Managers\n\n%s", head);
	print_own(out, OF_MANAGER);
	print_counters(out, OF_MANAGER, COUNTERS_OF_MANAGER);
}

START_TEST(the_page_is_what_the_tables_print)
{
	static char line[2048];
	char *page = NULL;
	size_t n = 0;
	uint32_t n_rows = 0;
	FILE *out = open_memstream(&page, &n);
	print_page(out);
	fclose(out);
	FILE *file = fopen(METRICS_PAGE, "r");
	ck_assert_ptr_nonnull(file);
	const char *rest = page;
	while (fgets(line, sizeof line, file) != NULL) {
		n_rows += strncmp(line, "| `ananta_", 10) == 0;
		ck_assert_msg(strncmp(rest, line, strlen(line)) == 0, OUTDATED "it has %s instead of %.100s", line, rest);
		rest += strlen(line);
	}
	fclose(file);
	ck_assert_msg(*rest == '\0', OUTDATED "it ends before %.100s", rest);
	ck_assert_uint_gt(n_rows, 100);
	free(page);
}
END_TEST

START_TEST(counters_have_the_names_that_prometheus_wants)
{
	char name[METRIC_NAME_BYTES];
	const struct counter_info *days = counter_info_lookup(COUNTERS_OF_MUX, "certificate_days");
	const struct counter_info *p50 = counter_info_lookup(COUNTERS_OF_MANAGER, "snat_commit_p50_us");
	ck_assert_double_eq(metric_format_counter(OF_MUX, "certificate_days", days, name), 24 * 3600);
	ck_assert_str_eq(name, "ananta_mux_certificate_left_seconds");
	ck_assert_double_eq(metric_format_counter(OF_MANAGER, "snat_commit_p50_us", p50, name), 1e-6);
	ck_assert_str_eq(name, "ananta_manager_snat_commit_p50_seconds");
	ck_assert_double_eq(metric_format_counter(OF_HOST, "unheard_of", NULL, name), 1);
	ck_assert_str_eq(name, "ananta_host_unheard_of_total");
	ck_assert_str_eq(metric_format_own(METRIC_CLUSTER_UP, name), "ananta_up");
}
END_TEST

int main(int argc, char **argv)
{
	const TTest *const tests[] = { the_page_is_what_the_tables_print, counters_have_the_names_that_prometheus_wants };
	if (argc == 2 && strcmp(argv[1], "--print") == 0) {
		print_page(stdout);
		return 0;
	}
	return suite_run("metric names", tests, sizeof tests / sizeof *tests);
}
