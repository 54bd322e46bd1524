#include "manager/io/clock/clock_watch.h"

#include <stdlib.h>

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/rpc/manager_link.h"
#include "common/tls/pki.h"
#include "common/tls/trusted_time.h"
#include "manager/io/snat_stats.h"

enum {
	STEP_MS = 500,
	ASK_MS = 2000,
	START_MS = 1000,
	ROUND_TRIP_MAX_MS = 1000, // a slower answer does not say precisely enough when its clock was read
	READ_MAX_US = 200, // likewise for the machine's own clock
	READ_ATTEMPTS = 8,
	US_PER_S = 1000000,
};

// ---- this machine's clock ----

static struct mono_time read_uptime(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

// If the process were descheduled between the two clocks, the pause would look like a jump.
static int64_t read_wall_offset_us(void)
{
	for (int attempt = 1;; attempt++) {
		const struct mono_time before = read_uptime();
		const uint64_t wall_us = clock_us(CLOCK_REALTIME);
		const struct mono_time after = read_uptime();
		if (mono_elapsed_us(before, after) < READ_MAX_US || attempt == READ_ATTEMPTS)
			return (int64_t)(wall_us - after.us);
	}
}

static void step_clock(struct clock_watch *w)
{
	const int64_t before_us = w->clock.site_us;
	const uint64_t n_steps = w->clock.n_steps;
	site_clock_step(&w->clock, read_uptime(), read_wall_offset_us());
	trusted_time_set_offset(w->clock.site_us);
	if (w->clock.n_steps != n_steps)
		log_warn("site-time-changed", "by_s=%lld", (long long)(w->clock.site_us - before_us) / US_PER_S);

	const long long ahead_us = w->clock.wall_us - w->clock.site_us;
	const bool is_wrong = llabs(ahead_us) >= SITE_CLOCK_TOLERANCE_US;
	if (is_wrong && !w->is_wall_clock_wrong)
		log_warn("clock-ignored",
		         "ahead_s=%lld text=\"this machine's clock has jumped or disagrees with the other managers, so the "
		         "manager keeps the site's time\"",
		         ahead_us / US_PER_S);
	else if (!is_wrong && w->is_wall_clock_wrong)
		log_info("clock-accepted", "text=\"this machine's clock shows the site's time again\"");
	w->is_wall_clock_wrong = is_wrong;
}

static void on_timer(uv_timer_t *timer)
{
	step_clock(timer->data);
}

// ---- the other managers' clocks ----

static bool is_other_member(const struct clock_watch *w, uint64_t id)
{
	for (uint32_t i = 0; i < w->members.n_managers; i++)
		if (w->members.managers[i].id == id)
			return id != w->own_id;
	return false;
}

// 0: the certificate is not that of another member.
static uint64_t find_member_id(const struct clock_watch *w, const struct certificate *shown)
{
	uint64_t id;
	return text_parse_u64(shown->identity.name, 1, UINT64_MAX, &id) && is_other_member(w, id) ? id : 0;
}

static void list_other_members(struct manager_poll *poll, void *user)
{
	const struct clock_watch *w = user;
	for (uint32_t i = 0; i < w->members.n_managers; i++)
		if (w->members.managers[i].id != w->own_id)
			manager_poll_add(poll, w->members.managers[i].api);
}

// The handshake has ignored all dates, because this manager may be the one with the wrong time. Instead, a certificate
// vouches only for times before its end, so a key that has expired cannot move the site's time forward.
static void note_reading(struct clock_watch *w, const struct certificate *shown, uint64_t steady_us)
{
	struct clock_reading reading = { .manager_id = find_member_id(w, shown), .taken = read_uptime() };
	if (reading.manager_id == 0)
		return;
	reading.offset_us = (int64_t)(steady_us - reading.taken.us);
	if (steady_us / US_PER_S < shown->until_s)
		site_clock_note_reading(&w->clock, &reading);
	else
		site_clock_forget_reading(&w->clock, reading.manager_id);
	step_clock(w);
}

static void on_reply(const struct conn *c, const struct cluster_reply *reply, void *user)
{
	struct clock_watch *w = user;
	const uint64_t round_trip_ms = manager_poll_round_trip_ms(w->poll);
	const uint64_t steady_us = counter_value(reply->counters, reply->n_counters, "steady_clock_us", 0);
	const uint64_t site_us = counter_value(reply->counters, reply->n_counters, "site_time_us", 0);
	if (find_member_id(w, conn_certificate(c)) == reply->id)
		old_managers_note(&w->old_managers, reply);
	if (site_us / US_PER_S >= conn_certificate(c)->until_s) // the connection has outlived that certificate
		manager_poll_reconnect(w->poll, c);
	else if (steady_us != 0 && round_trip_ms <= ROUND_TRIP_MAX_MS)
		note_reading(w, conn_certificate(c), steady_us + round_trip_ms * 1000 / 2);
}

void clock_watch_fill(const struct clock_watch *w, struct counter *counters, uint32_t *n)
{
	snat_stats_put(counters, n, LINK_CLOCK_COUNTER, clock_ms(CLOCK_REALTIME) * 1000);
	snat_stats_put(counters, n, "steady_clock_us", read_uptime().us + (uint64_t)w->clock.steady_us);
	snat_stats_put(counters, n, "site_time_us", trusted_time_us());
}

// A manager that starts may complete a majority, so the others must know its clock before it votes.
static void describe_clock(struct cluster_reply *ret_sender, void *user)
{
	const struct clock_watch *w = user;
	if (w->is_starting)
		clock_watch_fill(w, ret_sender->counters, &ret_sender->n_counters);
}

// The request may have waited for any time, so a manager that is sure of the time does without it.
void clock_watch_on_sender(struct clock_watch *w, const struct certificate *shown, const struct cluster_reply *sender)
{
	const uint64_t steady_us = counter_value(sender->counters, sender->n_counters, "steady_clock_us", 0);
	if (steady_us != 0 && !w->clock.is_confirmed)
		note_reading(w, shown, steady_us);
}

// A manager whose time lies beyond the grace of this one's certificate does not answer, but the dates of its own
// certificate show roughly which time it keeps.
static void on_refusal(const char *address, const struct conn *c, const struct error *why, void *user)
{
	struct clock_watch *w = user;
	const uint64_t id = c != nullptr ? find_member_id(w, conn_certificate(c)) : 0;
	if (id == 0 || certificate_is_valid(conn_certificate(c), trusted_time_s()))
		return;
	const struct mono_time now = read_uptime();
	if (certificate_is_valid(conn_certificate(c), (now.us + (uint64_t)w->clock.wall_us) / US_PER_S))
		site_clock_confirm_wall(&w->clock, id, now);
}

void clock_watch_set_members(struct clock_watch *w, const struct lineage *members)
{
	w->members = *members;
	for (uint32_t i = w->clock.n_readings; i-- > 0;)
		if (!is_other_member(w, w->clock.readings[i].manager_id))
			site_clock_forget_reading(&w->clock, w->clock.readings[i].manager_id);
}

// ---- life ----

int clock_watch_start(struct clock_watch *w, uv_loop_t *loop, struct credentials *credentials, uint64_t own_id,
                      const struct lineage *members, struct error *err)
{
	static const struct manager_poll_handler handler = { .list = list_other_members,
		                                                 .describe = describe_clock,
		                                                 .on_reply = on_reply,
		                                                 .on_refusal = on_refusal,
		                                                 .ignores_dates = true };
	const uint64_t from_s = credentials_certificate(credentials)->from_s;
	*w = (struct clock_watch){ .own_id = own_id, .members = *members, .is_starting = true };
	if (manager_poll_create(loop, credentials, ASK_MS, &handler, w, &w->poll) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	site_clock_init(&w->clock, read_uptime(), read_wall_offset_us(), (from_s + PKI_SKEW_S) * US_PER_S);
	site_clock_note_passed(&w->clock, from_s * US_PER_S);
	step_clock(w);
	uv_update_time(loop);
	uv_timer_init(loop, &w->timer);
	w->timer.data = w;
	uv_timer_start(&w->timer, on_timer, STEP_MS, STEP_MS);

	const uint64_t deadline_ms = uv_now(loop) + START_MS;
	uv_run(loop, UV_RUN_NOWAIT); // begins the first round
	while (!w->clock.is_confirmed && manager_poll_awaits_answer(w->poll) && uv_now(loop) < deadline_ms)
		uv_run(loop, UV_RUN_ONCE);
	w->is_starting = false;
	return 0;
}

void clock_watch_stop(struct clock_watch *w)
{
	if (w->poll == nullptr)
		return;
	manager_poll_destroy(w->poll, nullptr, nullptr);
	w->poll = nullptr;
	uv_close((uv_handle_t *)&w->timer, nullptr);
}
