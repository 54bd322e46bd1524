#include "mux/core/path/burst/burst_path.h"

uint32_t burst_path_take_scalar(struct gate *g, struct mux_worker *w, const struct mux_tables *t,
                                struct mux_frame *frames, uint32_t n)
{
	uint32_t n_refused = 0;
	w->tables = t;
	for (uint32_t i = 0; i < n; i++) {
		struct mux_frame *f = &frames[i];
		const enum drop_reason reason = g != nullptr ? gate_ask(g, w, t, f->data, f->len) : DROP_NONE;
		if (reason == DROP_NONE) {
			mux_pipeline_one(w, t, f);
			continue;
		}
		f->verdict = MUX_DROP;
		f->reason = (uint8_t)reason;
		n_refused++;
	}
	return n_refused;
}

uint64_t gate_ask_burst(struct gate *g, struct mux_worker *w, const struct mux_tables *t, struct mux_frame *frames,
                        uint32_t n)
{
#ifdef __x86_64__
	if (w->settings.vectors != MUX_VECTORS_OFF)
		return burst_vectors_ask(g, w, t, frames, n);
#endif
	uint64_t may_enter = 0;
	for (uint32_t i = 0; i < n; i++)
		may_enter |= (uint64_t)(gate_ask(g, w, t, frames[i].data, frames[i].len) == DROP_NONE) << i;
	return may_enter;
}
