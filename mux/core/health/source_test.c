#include "mux/core/health/source_test.h"

#include "common/model/encap_sources.h"

enum { ALL_SOURCES = (1 << ENCAP_SOURCES_MAX) - 1 };

static uint16_t choose_sources(struct source_test *t)
{
	if (t->missing != 0)
		return t->missing;
	if (t->arrived == 0)
		return 1;
	if (t->arrived != ALL_SOURCES)
		return (uint16_t)~t->arrived;
	t->cursor = (uint8_t)((t->cursor + 2) % ENCAP_SOURCES_MAX);
	return (uint16_t)(3u << t->cursor);
}

uint16_t source_test_begin_round(struct source_test *t, uint32_t step)
{
	if (step < t->paused_until)
		return 0;
	t->sent = choose_sources(t);
	t->missing = t->sent;
	return t->sent;
}

void source_test_on_answer(struct source_test *t, uint32_t source)
{
	if (source >= ENCAP_SOURCES_MAX)
		return;
	const uint16_t bit = (uint16_t)(t->missing & 1u << source);
	t->arrived |= bit;
	t->missing ^= bit;
}

static void begin_pause(struct source_test *t, uint32_t step)
{
	t->verdict = SOURCES_FILTERED;
	t->arrived = 0;
	t->missing = (uint16_t)(1u << __builtin_ctz(t->missing));
	t->paused_until = step + (SOURCE_TEST_PAUSE_STEPS << t->n_pauses);
	if (t->n_pauses < SOURCE_TEST_DOUBLINGS)
		t->n_pauses++;
}

void source_test_end_round(struct source_test *t, uint32_t step)
{
	t->sent = 0;
	if (t->missing == 0)
		t->n_misses = 0;
	else if (t->n_misses < SOURCE_TEST_MISSES)
		t->n_misses++;
	if (t->n_misses == SOURCE_TEST_MISSES)
		begin_pause(t, step);
	else if (t->arrived == ALL_SOURCES)
		t->verdict = SOURCES_PASSED;
}
