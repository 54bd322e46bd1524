#include "manager/core/clock/clock_record.h"

#include <string.h>

static uint64_t length_ms(const struct time_span *span)
{
	return span->until_ms - span->since_ms;
}

static void remove_span(struct time_spans *spans, uint32_t i)
{
	spans->n--;
	memmove(spans->items + i, spans->items + i + 1, (spans->n - i) * sizeof *spans->items);
}

static void note_gap(struct time_spans *gaps, struct time_span gap)
{
	if (gap.since_ms == 0 || length_ms(&gap) < CLOCK_ERROR_NOTED_MS)
		return;
	uint32_t shortest = 0;
	for (uint32_t i = 1; i < gaps->n; i++)
		if (length_ms(&gaps->items[i]) < length_ms(&gaps->items[shortest]))
			shortest = i;
	if (gaps->n == TIME_SPANS_MAX && length_ms(&gap) <= length_ms(&gaps->items[shortest]))
		return;
	if (gaps->n == TIME_SPANS_MAX)
		remove_span(gaps, shortest);
	gaps->items[gaps->n++] = gap;
}

// A jump looks like a quiet time, so the error may have begun in any gap that is long enough. 0: there is none.
static uint64_t find_earliest_jump_ms(const struct time_spans *gaps, uint64_t error_ms)
{
	for (uint32_t i = 0; i < gaps->n; i++)
		if (length_ms(&gaps->items[i]) + CLOCK_ERROR_NOTED_MS / 2 >= error_ms) // the two were measured apart
			return gaps->items[i].since_ms;
	return 0;
}

static void open_span(struct time_spans *spans, uint64_t since_ms)
{
	if (spans->n == TIME_SPANS_MAX) {
		if (spans->items[0].since_ms < spans->items[1].since_ms)
			spans->items[1].since_ms = spans->items[0].since_ms;
		remove_span(spans, 0);
	}
	spans->items[spans->n++] = (struct time_span){ .since_ms = since_ms };
}

void clock_record_note(struct clock_record *r, uint64_t time_ms, uint64_t error_ms)
{
	const bool is_wrong = error_ms >= CLOCK_ERROR_NOTED_MS;
	const bool was_wrong = time_spans_are_open(&r->uncertain);
	if (time_ms < r->last_ms)
		time_ms = r->last_ms;
	while (r->gaps.n > 0 && r->gaps.items[0].until_ms + CLOCK_GAPS_KEPT_MS < time_ms)
		remove_span(&r->gaps, 0);
	if (is_wrong && !was_wrong)
		open_span(&r->uncertain, find_earliest_jump_ms(&r->gaps, error_ms));
	else if (was_wrong && !is_wrong)
		r->uncertain.items[r->uncertain.n - 1].until_ms = time_ms;
	note_gap(&r->gaps, (struct time_span){ r->last_ms, time_ms });
	r->last_ms = time_ms;
}

struct time_spans clock_record_get_uncertain(const struct clock_record *r, uint64_t site_ms)
{
	struct clock_record now = *r;
	if (r->last_ms >= site_ms + CLOCK_ERROR_NOTED_MS)
		clock_record_note(&now, r->last_ms, r->last_ms - site_ms);
	return now.uncertain;
}

bool time_spans_are_open(const struct time_spans *spans)
{
	return spans->n > 0 && spans->items[spans->n - 1].until_ms == 0;
}

bool time_spans_find(const struct time_spans *spans, uint64_t since_ms, uint64_t until_ms, struct time_span *ret_span)
{
	bool is_found = false;
	for (const struct time_span *s = spans->items; s < spans->items + spans->n; s++) {
		if (until_ms <= s->since_ms || (s->until_ms != 0 && s->until_ms < since_ms))
			continue;
		if (!is_found || s->since_ms < ret_span->since_ms)
			ret_span->since_ms = s->since_ms;
		ret_span->until_ms = s->until_ms;
		is_found = true;
	}
	return is_found;
}
