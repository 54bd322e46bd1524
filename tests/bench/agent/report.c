#include "tests/bench/agent/report.h"

#include <stdio.h>

#include "tests/bench/common/machine.h"

static void print_samples_json(const char *name, const struct samples *s)
{
	if (s->n == 0)
		return;
	printf("  \"%s\": ", name);
	samples_print_json(s);
	printf(",\n");
}

static void print_json(const struct bench_options *o, const struct bench_figures *f, const struct machine *m)
{
	printf("{ \"path\": \"%s\", \"family\": %d, \"flows\": %u, \"vms\": %u, \"burst\": %u, \"bursts\": %u,\n",
	       bench_path_name(o->path), o->is_ip6 ? 6 : 4, o->n_flows, o->n_vms, o->burst, o->n_rounds);
	print_samples_json("cycles_per_packet", &f->path);
	print_samples_json("ordinary_cycles_per_packet", &f->ordinary);
	printf("  \"cycles_per_packet_mean\": %.2f, \"mpps_per_core\": %.2f,\n", f->mean,
	       m->tsc_ghz * 1000 / samples_quantile(&f->path, 0.5));
	printf("  \"expiry\": %s, \"expired\": %llu, \"bytes_per_flow\": %.1f, \"huge_entries\": %s,\n  ",
	       o->has_expiry ? "true" : "false", (unsigned long long)f->n_expired, f->bytes_per_flow,
	       o->huge ? "true" : "false");
	machine_print_json(m);
	printf(" }\n");
}

static void print_row(const char *name, const struct samples *s)
{
	if (s->n > 0)
		printf("%-20s %7.1f %7.1f %7.1f %7.1f\n", name, samples_quantile(s, 0.1), samples_quantile(s, 0.5),
		       samples_quantile(s, 0.9), samples_quantile(s, 0.99));
}

static void print_text(const struct bench_options *o, const struct bench_figures *f, const struct machine *m)
{
	double median = samples_quantile(&f->path, 0.5);
	printf("path %s, %s: %u flows, %u VMs, bursts of %u (%u measured)\n", bench_path_name(o->path),
	       o->path == BENCH_SITE ? "both families"
	       : o->is_ip6           ? "IPv6"
	                             : "IPv4",
	       o->n_flows, o->n_vms, o->burst, o->n_rounds);
	printf("%s, TSC %.3f GHz, core %.2f GHz; %.1f bytes a flow\n\n", m->cpu, m->tsc_ghz, m->core_ghz,
	       f->bytes_per_flow);
	printf("cycles per packet        p10  median     p90     p99\n");
	print_row(bench_path_name(o->path), &f->path);
	print_row("by muxes", &f->ordinary);
	if (o->has_expiry)
		printf("\n%llu flows expired; %.1f cycles a packet on average, with what that took\n",
		       (unsigned long long)f->n_expired, f->mean);
	if (f->ordinary.n > 0)
		printf("\n%.2f x by muxes", median / samples_quantile(&f->ordinary, 0.5));
	printf("\n%.1f million packets a second on one core\n", m->tsc_ghz * 1000 / median);
}

void bench_report(const struct bench_options *o, struct bench_figures *f)
{
	struct machine m;
	machine_read(&m);
	samples_sort(&f->path);
	samples_sort(&f->ordinary);
	if (o->is_json)
		print_json(o, f, &m);
	else
		print_text(o, f, &m);
}
