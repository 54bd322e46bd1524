#include "hostagent/io/claim_control.h"

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "hostagent/core/claims.h"

#define COMMAND_MS 2000

static struct mono_time read_workers_clock(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct claim_control *c = user;
	c->is_asking = false;
	claims_on_answer(data_plane_get_config(c->dp), reply != nullptr);
	if (reply == nullptr)
		log_warn("claim-not-committed", "text=\"%s\"", err->text);
}

// A claim states its age, so it must not wait in the link for a leader.
static void on_timer(uv_timer_t *timer)
{
	struct claim_control *c = (struct claim_control *)timer;
	const struct agent_config *config = data_plane_get_config(c->dp);
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	if (claims_yield(config, c->store, c->has_leader, read_workers_clock()))
		announcer_tend(c->announcer, c->dp);
	if (c->is_asking || !c->has_leader)
		return;
	if (claims_collect(config, c->store, read_workers_clock(), &request.changes) == 0 && request.changes.n > 0)
		c->is_asking = manager_link_request(c->link, &request, COMMAND_MS, on_reply, c) == 0;
	if (!c->is_asking)
		claims_on_answer(config, false);
	change_list_fini(&request.changes);
}

static_assert(offsetof(struct claim_control, timer) == 0, "the timer stands for its struct");

void claim_control_on_config(struct claim_control *c, const struct agent_config *before)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	claims_carry_over(before, config, read_workers_clock());
	if (config->shares.addresses.n == 0)
		uv_timer_stop(&c->timer);
	else if (!uv_is_active((uv_handle_t *)&c->timer))
		uv_timer_start(&c->timer, on_timer, CLAIM_POLL_MS, CLAIM_POLL_MS);
}
