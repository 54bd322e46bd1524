// Stage 7, the one exit: it rewrites the frame as the decision says, minds MSS and MTU, gives the verdict, and counts.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Afterwards the decision says what has happened: output may still drop the packet, or answer it. With ACTION_AGAIN there is no verdict yet.
void output(struct agent *a, struct agent_packet *io, struct decision *d);

// The same without counters, for explain.
void output_preview(const struct agent *a, struct agent_packet *io, struct decision *d);

// For ACTION_AGAIN. True: the DIP is another shard's, and the frame has its verdict.
bool output_hand_over(const struct agent *a, struct agent_packet *io, struct decision *d);

// After output: does the packet take another pass on this shard?
static inline bool output_goes_again(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	return d->action == ACTION_AGAIN && (a->shard.n_others == 0 || !output_hand_over(a, io, d));
}
