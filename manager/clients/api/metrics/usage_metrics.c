#include "manager/clients/api/metrics/usage_metrics.h"

#include <string.h>

#include "manager/clients/api/metrics/metric_names.h"

static void add_sample(struct metrics *m, enum own_metric metric, const struct metric_label labels[METRIC_LABELS_MAX],
                       uint64_t value)
{
	char name[METRIC_NAME_BYTES];
	metrics_add(m, metric_format_own(metric, name), own_metrics[metric].help, labels, (double)value);
}

void usage_metrics_add_row(const struct usage_row *row, void *usage_metrics)
{
	struct usage_metrics *u = usage_metrics;
	const struct usage_subject *s = &row->subject;
	if (!row->is_open || (u->tenant != nullptr && strcmp(s->tenant, u->tenant) != 0))
		return;
	if (++u->n_vms > USAGE_METRICS_VMS_MAX)
		return;
	for (uint32_t zone = 0; zone < USAGE_ZONES; zone++) {
		for (uint32_t direction = 0; direction < USAGE_DIRECTIONS; direction++) {
			const struct metric_label labels[METRIC_LABELS_MAX] = {
				{ "tenant", s->tenant },
				{ "vm", s->vm },
				{ "address", s->address },
				{ "host", row->host },
				{ "zone", zone == USAGE_INTERNET ? "internet" : "site" },
				{ "direction", direction == USAGE_IN ? "in" : "out" },
			};
			add_sample(u->metrics, METRIC_VM_PACKETS, labels, row->totals.of[zone][direction].packets);
			add_sample(u->metrics, METRIC_VM_BYTES, labels, row->totals.of[zone][direction].bytes);
		}
	}
}

void usage_metrics_finish(const struct usage_metrics *u)
{
	const uint32_t n_omitted = u->n_vms > USAGE_METRICS_VMS_MAX ? u->n_vms - USAGE_METRICS_VMS_MAX : 0;
	add_sample(u->metrics, METRIC_CLUSTER_VMS_OMITTED, (struct metric_label[METRIC_LABELS_MAX]){}, n_omitted);
}
