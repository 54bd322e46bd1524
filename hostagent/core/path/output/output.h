// Stage 7, the one exit: it rewrites the frame as the decision says, minds MSS and MTU, gives the verdict, and counts.
#pragma once

#include "hostagent/core/path/packet/decision.h"

// Rewrites the frame as the decision says, gives it its verdict, and counts it. Afterwards the decision says what has
// happened, since output may still drop the packet or answer it. With ACTION_AGAIN there is no verdict yet.
void output(struct agent *a, struct agent_packet *io, struct decision *d);

// Rewrites the frame and gives it its verdict like output, but counts nothing. It serves explain.
void output_preview(const struct agent *a, struct agent_packet *io, struct decision *d);

// Hands a packet with ACTION_AGAIN over to the shard of its next DIP. Returns true if that is another shard, and the
// frame then has its verdict.
bool output_hand_over(const struct agent *a, struct agent_packet *io, struct decision *d);

// Returns true if the packet takes another pass on this shard after output. If the pass belongs to another shard, it
// hands the packet over.
static inline bool output_goes_again(const struct agent *a, struct agent_packet *io, struct decision *d)
{
	return d->action == ACTION_AGAIN && (a->shard.n_others == 0 || !output_hand_over(a, io, d));
}
