// Sums the rows of usage for each tenant or VM. A row may come from its host and from every manager, and counts once.
// Cost: about 100 bytes for each different row.
#pragma once

#include "common/model/usage.h"
#include "manager/clients/api/tenants/usage_period.h"

// The caller sets the first three fields, and the others to 0.
struct usage_sums {
	struct usage_period period;
	const char *tenant; // NULL: all
	bool is_by_vm;
	json_t *items; // by a key that sorts like tenant, VM and address
	uint32_t n;
	uint32_t capacity;
	struct usage_term *terms;
	bool is_out_of_memory;
};

void usage_sums_fini(struct usage_sums *s);

// Adds a row, unless it belongs to another period or tenant.
void usage_sums_add(struct usage_sums *s, const struct usage_row *row);

// Returns the sums as a sorted list of Usage, or NULL if memory has run out.
json_t *usage_sums_finish(struct usage_sums *s);
