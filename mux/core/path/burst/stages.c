// Runs the stages in their order.
#include "mux/core/path/burst/stages.h"

#include "mux/core/path/burst/burst_path.h"
#include "mux/core/path/burst/lists.h"

static uint32_t part_of(uint32_t n)
{
	return n < BURST_FRAMES ? n : BURST_FRAMES;
}

// Returns the frames that the gate refused. The steps of the lists lie between other stages, which they overlap.
static uint32_t take_part(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                          uint32_t n)
{
	struct burst b;
	struct list_walks lists;
	uint32_t sent = 0;
	b.lanes = lanes_of(w->settings.vectors);
	burst_parse(&b, w, t, frames, n);
	if (b.listed != 0) // while the lines are on their way
		b.lanes->hash(&b, t->hash.seed);
	burst_classify(&b, w, t);
	list_walks_begin(&lists, &b, t, g != nullptr ? burst_with_trait(&b, ENTRY_HAS_LIST) : 0);
	burst_divide(&b, w, t);
	list_walks_step(&lists, &b, t);
	list_walks_step(&lists, &b, t);
	burst_locate(&b, t);
	list_walks_step(&lists, &b, t);
	burst_read_buckets(&b, w);
	list_walks_step(&lists, &b, t);
	burst_read_dips(&b, w, t);
	list_walks_step(&lists, &b, t);
	burst_choose_sources(&b, w);
	const uint32_t refused = g != nullptr ? burst_admit(g, w, t, &b, list_walks_finish(&lists, &b, t)) : 0;
	b.plain &= ~refused;
	if (b.plain != 0) {
		burst_resolve(&b, w, t);
		sent = burst_send(&b, w);
	}
	BURST_EACH (i, b.all & ~sent) { // the gate and the scalar path count their own frames
		b.rx_bytes -= frames[i].len;
		if ((refused >> i & 1) == 0)
			mux_pipeline_one(w, t, &frames[i]);
	}
	w->counters.rx_packets += burst_count(sent);
	w->counters.rx_bytes += b.rx_bytes;
	return refused;
}

uint32_t burst_vectors_take(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                            uint32_t n)
{
	uint32_t n_refused = 0;
	w->tables = t;
	for (uint32_t i = 0; i < n; i += BURST_FRAMES)
		n_refused += burst_count(take_part(g, w, t, frames + i, part_of(n - i)));
	return n_refused;
}

uint64_t burst_vectors_ask(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                           uint32_t n)
{
	uint64_t may_enter = 0;
	for (uint32_t i = 0; i < n; i += BURST_FRAMES) {
		struct burst b;
		struct list_walks lists;
		b.lanes = lanes_of(w->settings.vectors);
		burst_parse(&b, w, t, frames + i, part_of(n - i));
		burst_classify(&b, w, t);
		list_walks_begin(&lists, &b, t, burst_with_trait(&b, ENTRY_HAS_LIST));
		may_enter |= (uint64_t)(b.all & ~burst_admit(g, w, t, &b, list_walks_finish(&lists, &b, t))) << i;
	}
	return may_enter;
}
