// Does a path that works lose many packets? A sequential test (Page's CUSUM) of 20 % loss against 2 %, which is 1 % each way.
//
// The samples are trains: copies of a probe that are sent just before it. A train counts only if the probe itself is answered, so that a
// host that restarts, or a DIP that has left, is no loss.
//
// The score is the log-likelihood ratio in units of 0.2: ln(0.2 / 0.02) = 2.3 for a lost copy, ln(0.8 / 0.98) = -0.2 for an answered one.
// It stays between 0 and PATH_LOSS_VERDICT. The path is lossy from when it reaches the top until it is back at 0.
//
//   2 % loss    a train begins a climb to the top with a chance below e^-27; at 1,000 trains a second that is once in 15 years
//   20 % loss   the top is reached after about 120 copies
//   8 % loss    the score neither rises nor falls. On a lossy path that point is at 4 %, so that the verdict does not flap
//
// Pure.
#pragma once

#include <stdint.h>

#define PATH_LOSS_VERDICT 128

struct path_loss {
	uint32_t n_sent; // copies since the score left 0, up to the verdict
	uint32_t n_lost;
	uint8_t score;
	bool is_lossy;
};

// Adds the outcome of a train to the score, and updates the verdict.
void path_loss_add_train(struct path_loss *l, uint32_t n_sent, uint32_t n_lost);

// Raises a score of 0 after a single probe was lost, so that the path gets a closer look.
void path_loss_suspect(struct path_loss *l);

// Returns true while the verdict is undecided, so that more trains are needed soon.
static inline bool path_loss_is_open(const struct path_loss *l)
{
	return l->score > 0 && l->score < PATH_LOSS_VERDICT;
}
