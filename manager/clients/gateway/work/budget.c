#include "manager/clients/gateway/work/budget.h"

bool budget_is_crowded(const struct budget *b, size_t n_more_bytes)
{
	return b->n_held_bytes + b->n_charged_bytes + n_more_bytes > b->n_capacity_bytes;
}

enum budget_verdict budget_charge(struct budget *b, size_t n_bytes, size_t n_limit_bytes, size_t *charged_bytes)
{
	if (n_bytes > n_limit_bytes)
		return BUDGET_OVER_LIMIT;
	const size_t n_free = BUDGET_FLOOR_BYTES + (n_limit_bytes - BUDGET_OPERATION_BYTES);
	const size_t n_due = n_bytes > n_free ? n_bytes - n_free : 0;
	if (n_due > *charged_bytes && budget_is_crowded(b, n_due - *charged_bytes + BUDGET_SLACK_BYTES))
		return BUDGET_FULL;
	b->n_charged_bytes += n_due - *charged_bytes;
	*charged_bytes = n_due;
	return BUDGET_GRANTED;
}
