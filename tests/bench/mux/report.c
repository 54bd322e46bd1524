#include "tests/bench/mux/report.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/bench/common/machine.h"

void report_check(const struct bench_worker *w, uint32_t n_paths)
{
	const struct mux_counters *c = &w->mux.counters;
	const uint64_t want = c->rx_packets;
	uint64_t got = 0;
	switch (w->options->path) {
	case PATH_GUARDED:
	case PATH_OVERLOADED:
	case PATH_VM:
	case PATH_INBOUND:
	case PATH_SYN:
	case PATH_STRAY:
	case PATH_UDP: got = c->forwarded_packets; break;
	case PATH_HISTORY: got = c->history_packets > 0 ? c->forwarded_packets : 0; break;
	case PATH_SNAT_REPLY: got = c->snat_packets * (n_paths + 1) > want ? c->forwarded_packets : 0; break;
	case PATH_ICMP_ECHO: got = c->icmp_echo_replies; break;
	case PATH_GARBAGE: got = c->drops[DROP_L4_LENGTH]; break;
	case PATH_SITE: got = c->forwarded_packets + w->traffic.n_denied; break;
	case PATH_MIXED: got = c->forwarded_packets + c->icmp_echo_replies + c->drops[DROP_L4_LENGTH]; break;
	}
	if (w->options->vectors != MUX_VECTORS_OFF && w->options->burst >= BURST_STAGES_MIN &&
	    c->burst_packets != c->forwarded_packets)
		bench_die("forwarded packets have left the burst path");
	if (got == want && want > 0)
		return;
	fprintf(stderr, "mux-bench: only %llu of %llu packets took the path\n", (unsigned long long)got,
	        (unsigned long long)want);
	exit(1);
}

struct figures {
	const struct bench_options *options;
	struct machine machine;
	struct samples pipeline, inbound; // of all workers together
	double mpps; // likewise
	bool has_hugepages;
};

static void append(struct samples *to, const struct samples *from)
{
	for (uint32_t i = 0; i < from->n; i++)
		samples_add(to, from->values[i]);
}

static void gather(struct figures *f, struct bench_worker *workers)
{
	const uint32_t n = f->options->n_workers * f->options->n_bursts;
	f->pipeline = samples_create(n);
	f->inbound = samples_create(n);
	for (uint32_t i = 0; i < f->options->n_workers; i++) {
		append(&f->pipeline, &workers[i].pipeline);
		append(&f->inbound, &workers[i].inbound);
		samples_sort(&workers[i].pipeline);
		// By the median: on a machine that does other things, too, the mean says how often it did.
		f->mpps += f->machine.tsc_ghz * 1000 / samples_quantile(&workers[i].pipeline, 0.5);
	}
	samples_sort(&f->pipeline);
	samples_sort(&f->inbound);
}

static double median(const struct samples *s)
{
	return samples_quantile(s, 0.5);
}

static void print_json_samples(const char *name, const struct samples *s)
{
	if (s->n == 0)
		return;
	printf("  \"%s\": ", name);
	samples_print_json(s);
	printf(",\n");
}

static void print_json(const struct figures *f)
{
	const struct bench_options *o = f->options;
	printf("{ \"path\": \"%s\", \"family\": %d, \"outer\": %d, \"flows\": %u, \"vips\": %u, \"endpoints\": %u, "
	       "\"dips\": %u,\n"
	       "  \"zipf\": %g, \"burst\": %u, \"bursts\": %u, \"workers\": %u,\n",
	       bench_path_name(o->path), o->is_ip6 ? 6 : 4, o->is_outer_ip6 ? 6 : 4, o->n_flows, o->n_vips, o->n_endpoints,
	       o->n_dips, o->zipf, o->burst, o->n_bursts, o->n_workers);
	print_json_samples("cycles_per_packet", &f->pipeline);
	print_json_samples("inbound_cycles_per_packet", &f->inbound);
	printf("  \"mpps\": %.1f, \"hugepages\": %s,\n  ", f->mpps, f->has_hugepages ? "true" : "false");
	printf("\"vectors\": \"%s\", ", vectors_name(f->options->vectors));
	machine_print_json(&f->machine);
	printf(" }\n");
}

static void print_row(const char *name, const struct samples *s)
{
	if (s->n > 0)
		printf("%-20s %7.1f %7.1f %7.1f %7.1f\n", name, samples_quantile(s, 0.1), median(s), samples_quantile(s, 0.9),
		       samples_quantile(s, 0.99));
}

static void print_pins(const struct bench_worker *w)
{
	const struct mux_counters *c = &w->mux.counters;
	printf(
		"%u of 100 DIPs are new; %llu flows pinned, %u evicted; %.1f of 100 packets in flagged buckets, %.1f pinned\n",
		w->options->changed_percent, (unsigned long long)w->pins.n_pins, w->n_evicted,
		200.0 * (double)c->history_packets / (double)c->rx_packets,
		200.0 * (double)c->pin_hits / (double)c->rx_packets);
}

static void print_site(const struct bench_worker *w)
{
	const struct mux_counters *c = &w->mux.counters;
	const double percent = 100.0 / (double)c->rx_packets;
	printf("path site: %u flows, %u VIPs, %u endpoints, bursts of %u (%u measured)\n", w->options->n_flows,
	       w->options->n_vips, w->tables->present->n_endpoints, w->options->burst, w->options->n_bursts);
	printf("packets: %.1f %% SNAT replies, %.1f %% in buckets with a history, %.1f %% pinned, %.1f %% denied\n",
	       percent * (double)c->snat_packets, percent * (double)c->history_packets, percent * (double)c->pin_hits,
	       percent * (double)c->drops[DROP_ACCESS_DENIED]);
}

static void print_text(const struct figures *f, const struct bench_worker *workers)
{
	const struct bench_options *o = f->options;
	const struct machine *m = &f->machine;
	if (o->path == PATH_SITE)
		print_site(workers);
	else
		printf("path %s, IPv%d over IPv%d: %u flows, %u VIPs, %u endpoints of %u DIPs, bursts of %u (%u measured)\n",
		       bench_path_name(o->path), o->is_ip6 ? 6 : 4, o->is_outer_ip6 ? 6 : 4, o->n_flows, o->n_vips,
		       o->n_endpoints, o->n_dips, o->burst, o->n_bursts);
	if (o->path == PATH_HISTORY)
		print_pins(workers);
	printf("%s, TSC %.3f GHz, core %.2f GHz, vectors %s, packet buffers in %s\n\n", m->cpu, m->tsc_ghz, m->core_ghz,
	       vectors_name(o->vectors), f->has_hugepages ? "hugepages" : "4 KiB pages");
	printf("cycles per packet        p10  median     p90     p99\n");
	print_row("pipeline", &f->pipeline);
	print_row("inbound", &f->inbound);
	if (f->inbound.n > 0)
		printf("\n%.2f x inbound", median(&f->pipeline) / median(&f->inbound));
	printf("\n%.1f million packets a second on %u core%s\n", f->mpps, o->n_workers, o->n_workers > 1 ? "s" : "");
}

void report_print(struct bench_worker *workers, bool has_hugepages)
{
	struct figures f = { .options = workers->options, .has_hugepages = has_hugepages };
	machine_read(&f.machine);
	gather(&f, workers);
	if (f.options->is_json)
		print_json(&f);
	else
		print_text(&f, workers);
}
