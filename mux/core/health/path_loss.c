#include "mux/core/health/path_loss.h"

#define LOSS_WEIGHT 11
#define TRAIN_GAIN_MAX (PATH_LOSS_VERDICT / 4) // a queue that overflows once takes much of one train

void path_loss_add_train(struct path_loss *l, uint32_t n_sent, uint32_t n_lost)
{
	const int gain = (int)n_lost * (l->is_lossy ? 2 * LOSS_WEIGHT : LOSS_WEIGHT) - (int)(n_sent - n_lost);
	const int score = l->score + (gain < TRAIN_GAIN_MAX ? gain : TRAIN_GAIN_MAX);
	if (score <= 0) {
		*l = (struct path_loss){};
		return;
	}
	if (!l->is_lossy) {
		l->n_sent += n_sent;
		l->n_lost += n_lost;
	}
	l->score = (uint8_t)(score < PATH_LOSS_VERDICT ? score : PATH_LOSS_VERDICT);
	l->is_lossy |= score >= PATH_LOSS_VERDICT;
}

void path_loss_suspect(struct path_loss *l)
{
	if (l->score == 0)
		l->score = LOSS_WEIGHT;
}
