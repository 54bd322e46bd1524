#include "manager/clients/gateway/work/sampler.h"

#include "common/io/os/clock.h"
#include "manager/clients/api/figures/figure_sampling.h"

enum { DENIED_STEPS = 60 }; // the pause after a refusal, since the leader logs each one

static void sample_figures(struct job *job, struct client *client)
{
	struct sampler *s = (struct sampler *)job;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	struct error err = {};
	int code = client_act_for(client, nullptr, nullptr, &err);
	if (code == 0)
		code = figure_sampling_run(client, s->history, now_ms, &err);
	s->next_step = now_ms / FIGURES_STEP_MS + (code == ERR_DENIED ? DENIED_STEPS : 1);
}

static void on_sampled(struct job *job, const struct error *err)
{
	((struct sampler *)job)->is_running = false;
}

void sampler_on_tick(struct sampler *s, struct workers *workers)
{
	const uint64_t step = clock_ms(CLOCK_MONOTONIC) / FIGURES_STEP_MS;
	if (s->is_running || step < s->next_step)
		return;
	s->is_running = true;
	s->lane.class = LANE_OF_OPERATOR;
	s->next_step = step + 1;
	s->job = (struct job){ .ticket.lane = &s->lane, .kind = s, .run = sample_figures, .on_done = on_sampled };
	workers_submit(workers, &s->job);
}
