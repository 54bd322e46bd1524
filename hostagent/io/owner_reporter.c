#include "hostagent/io/owner_reporter.h"

#include <sys/param.h>

#include "common/io/os/clock.h"
#include "common/model/schema.h"

// A leader of an earlier schema would close the connection for a message that it does not know.
static void send_reports(const struct owner_reporter *r, const struct owner_reports *all)
{
	if (manager_link_site_schema(*r->link) < SCHEMA_OWNER_REPORTS)
		return;
	for (uint32_t at = 0; at < all->list.n; at += OWNER_REPORTS_MAX) {
		struct message m = { .type = MESSAGE_OWNER_REPORTS, .owner_reports = *all };
		m.owner_reports.list.items += at;
		m.owner_reports.list.n = MIN(all->list.n - at, OWNER_REPORTS_MAX);
		(void)manager_link_send(*r->link, &m); // the next scan repeats it
	}
}

static void on_tick(uv_timer_t *timer);

static void schedule(struct owner_reporter *r, struct mono_time now)
{
	if (r->scan.phase != MOVED_SCAN_IDLE)
		uv_timer_start(&r->timer, on_tick, mono_elapsed_us(now, r->scan.due) / 1000 + OWNER_REPORTER_TICK_MS, 0);
}

static struct mono_time read_clock(void)
{
	return mono_from_us(clock_us(CLOCK_MONOTONIC));
}

static void on_tick(uv_timer_t *timer)
{
	struct owner_reporter *r = (struct owner_reporter *)timer;
	if (moved_scan_poll(&r->scan, r->store, r->host, r->handles, read_clock()))
		(void)data_plane_run(r->dp, r->scan.shard, moved_scan_slice, &r->scan); // or the next tick tries again
	if (r->scan.phase == MOVED_SCAN_RUNNING && r->scan.shard == data_plane_shards(r->dp)) {
		struct owner_reports reports = moved_scan_finish(&r->scan, r->store, read_clock());
		send_reports(r, &reports);
		owner_report_list_fini(&reports.list);
	}
	uv_update_time(timer->loop); // the pause begins now
	schedule(r, read_clock());
}

void owner_reporter_on_config(struct owner_reporter *r)
{
	if (r->store->histories.n == 0 && r->scan.phase == MOVED_SCAN_IDLE)
		return;
	const struct mono_time now = read_clock();
	moved_scan_on_change(&r->scan, now);
	if (r->scan.phase == MOVED_SCAN_PAUSED)
		schedule(r, now);
}

void owner_reporter_stop(struct owner_reporter *r)
{
	uv_timer_stop(&r->timer);
	moved_scan_fini(&r->scan);
}
