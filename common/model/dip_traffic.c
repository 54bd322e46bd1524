#include "common/model/dip_traffic.h"

#include <stdlib.h>
#include <string.h>

#include "common/model/traffic.h"

int traffic_key_compare_endpoints(const void *a, const void *b)
{
	const struct traffic_key *x = a;
	const struct traffic_key *y = b;
	const int order = ip_addr_compare(&x->vip, &y->vip);
	if (order != 0)
		return order;
	if (x->kind != y->kind)
		return x->kind - y->kind;
	return x->protocol != y->protocol ? x->protocol - y->protocol : x->port - y->port;
}

int traffic_key_compare(const void *a, const void *b)
{
	const struct traffic_key *x = a;
	const struct traffic_key *y = b;
	const int order = traffic_key_compare_endpoints(x, y);
	return order != 0 ? order : ip_addr_compare(&x->dip, &y->dip);
}

static bool is_asked(const struct traffic_ask *ask, const struct ip_addr *vip)
{
	if (!ip_addr_is_unspecified(&ask->below) && ip_addr_compare(vip, &ask->below) >= 0)
		return false;
	for (uint32_t i = 0; i < ask->n_vips; i++)
		if (ip_addr_equal(vip, &ask->vips[i]))
			return true;
	return ask->n_vips == 0;
}

struct traffic_page traffic_page_select(const struct traffic_ask *ask, struct traffic_row *rows, uint32_t n)
{
	struct traffic_page page = { .is_known = true, .rows = rows };
	const uint64_t first = (uint64_t)(ask->page - 1) * TRAFFIC_PAGE_ROWS;
	uint32_t n_asked = 0;
	for (uint32_t i = 0; i < n; i++)
		if (is_asked(ask, &rows[i].key.vip))
			memmove(&rows[n_asked++], &rows[i], sizeof *rows);
	if (first >= n_asked)
		return page;
	qsort(rows, n_asked, sizeof *rows, traffic_key_compare);
	page.has_more = n_asked - first > TRAFFIC_PAGE_ROWS;
	page.n_rows = page.has_more ? TRAFFIC_PAGE_ROWS : n_asked - (uint32_t)first;
	memmove(rows, rows + first, page.n_rows * sizeof *rows);
	return page;
}

const char *traffic_outcome_name(enum traffic_outcome outcome)
{
	static const char *const names[TRAFFIC_OUTCOMES] = { "completed",  "refused", "unanswered",
		                                                 "incomplete", "denied",  "limited" };
	return names[outcome];
}

void traffic_counts_add(struct traffic_counts *sum, const struct traffic_counts *c)
{
	sum->begun += c->begun;
	for (uint32_t i = 0; i < TRAFFIC_OUTCOMES; i++)
		sum->outcomes[i] += c->outcomes[i];
	sum->open += c->open;
	sum->passed += c->passed;
	sum->taken += c->taken;
	sum->packets_in += c->packets_in;
	sum->packets_out += c->packets_out;
	sum->bytes_in += c->bytes_in;
	sum->bytes_out += c->bytes_out;
	for (uint32_t i = 0; i < TRAFFIC_BUCKETS; i++)
		sum->handshakes[i] += c->handshakes[i];
	sum->handshake_us += c->handshake_us;
}

uint64_t traffic_row_failed(const struct traffic_row *row)
{
	uint64_t n = 0;
	for (uint32_t i = TRAFFIC_COMPLETED + 1; i < TRAFFIC_OUTCOMES; i++)
		if (i != TRAFFIC_UNANSWERED || row->key.protocol == TRAFFIC_TCP)
			n += row->counts.outcomes[i];
	return n;
}

double traffic_counts_load(const struct traffic_counts *c, uint32_t weight)
{
	const uint64_t hundredths = c->open * 100 / weight;
	return (double)hundredths / 100;
}

uint32_t traffic_counts_passed_permille(const struct traffic_counts *c)
{
	const uint64_t n_kept = c->begun > c->taken ? c->begun - c->taken : 0;
	if (c->passed == 0)
		return 0;
	return (uint32_t)(1000 * (double)c->passed / ((double)n_kept + (double)c->passed));
}

uint32_t traffic_counts_percentile_us(const struct traffic_counts *c, uint32_t percent)
{
	uint64_t n = 0;
	uint64_t n_below = 0;
	for (uint32_t i = 0; i < TRAFFIC_BUCKETS; i++)
		n += c->handshakes[i];
	for (uint32_t i = 0; n > 0 && i < TRAFFIC_BUCKETS; i++) {
		n_below += c->handshakes[i];
		if (n_below * 100 >= n * percent)
			return traffic_bucket_us(i);
	}
	return 0;
}
