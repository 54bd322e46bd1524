// Samples in the text format of Prometheus, version 0.0.4: families one after the other in the order of their names, each with its HELP
// and TYPE, whatever order the samples were added in. A family is a counter when its name ends in "_total", else a gauge.
// Source: https://prometheus.io/docs/instrumenting/exposition_formats/
//
// Cost: some 100 bytes of memory for each sample.
#pragma once

#include <stdint.h>
#include <stdio.h>

#include "common/base/error.h"

struct metrics;

struct metric_label {
	const char *name;
	const char *value; // any text: it is escaped
};

#define METRIC_LABELS_MAX 6
#define METRICS_CONTENT_TYPE "text/plain; version=0.0.4; charset=utf-8"

// One sample. `help` is of the family, in one line without a backslash; it is borrowed until the end. A label without a name is none.
void metrics_add(struct metrics *m, const char *name, const char *help,
                 const struct metric_label labels[METRIC_LABELS_MAX], double value);

// One sample of the histogram `name`. `part` is "_bucket", "_sum" or "_count".
void metrics_add_part(struct metrics *m, const char *name, const char *part, const char *help,
                      const struct metric_label labels[METRIC_LABELS_MAX], double value);

struct metrics *metrics_create(void); // NULL when memory is short

// From now on each label's value passes through `rewrite`, which returns a text for memory_free, or NULL to keep it.
// NULL ends this.
void metrics_rewrite_labels(struct metrics *m, char *(*rewrite)(void *user, const char *value), void *user);

// Writes all. ERR_NO_MEMORY: not all samples found room, and nothing is written. ERR_IO.
NODISCARD int metrics_write(struct metrics *m, FILE *to);

void metrics_destroy(struct metrics *m); // NULL is fine
