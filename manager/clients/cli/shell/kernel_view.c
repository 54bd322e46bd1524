#include "manager/clients/cli/shell/kernel_view.h"

#include <inttypes.h>

#include "manager/clients/documents/json_values.h"

enum { REASONS_SHOWN = 3 };

// 0 % means none, and 100 % means all.
static void print_percent(FILE *out, uint64_t n, uint64_t n_all)
{
	const double percent = 100.0 * (double)n / (double)n_all;
	if (n > 0 && percent < 1)
		fputs("<1 %", out);
	else if (n < n_all && percent > 99)
		fputs(">99 %", out);
	else
		fprintf(out, "%.0f %%", percent);
}

static void print_nodes(FILE *out, const json_t *share, const char *nodes)
{
	const uint64_t n = json_get_number(share, "nodes");
	const uint64_t n_omitted = json_get_number(share, "nodes_omitted");
	if (n_omitted == 0)
		fprintf(out, " at the %s", nodes);
	else
		fprintf(out, " at %" PRIu64 " of %" PRIu64 " %s", n, n + n_omitted, nodes);
}

void kernel_view_print(FILE *out, const json_t *share, const char *nodes)
{
	const uint64_t n_packets = json_get_number(share, "packets");
	const json_t *punts = json_object_get(share, "punts");
	if (n_packets == 0)
		return;
	fputs("kernel   carried ", out);
	print_percent(out, json_get_number(share, "carried"), n_packets);
	fputs(" of the packets", out);
	if (nodes != nullptr)
		print_nodes(out, share, nodes);
	for (size_t i = 0; i < json_array_size(punts) && i < REASONS_SHOWN; i++) {
		const json_t *punt = json_array_get(punts, i);
		fprintf(out, "%s%s ", i == 0 ? "; the rest: " : ", ", json_get_text(punt, "reason"));
		print_percent(out, json_get_number(punt, "packets"), n_packets);
	}
	if (json_array_size(punts) > REASONS_SHOWN)
		fprintf(out, ", and %zu more", json_array_size(punts) - REASONS_SHOWN);
	fputc('\n', out);
}
