#include "tests/pair/events.h"

#include "common/base/text.h"
#include "tests/pair/os/processes.h"
#include "tests/pair/service.h"
#include "tests/pair/site.h"

#define SETTLE_US (20 * SECOND_US) // longer than a boot without a leader and the 15 s that end a takeover
#define SKEW_US SECOND_US // shorter than the silence after which a mux leaves its leader
#define FIRMWARE_US (8 * SECOND_US) // a reboot is shorter than health.host_dead_s, and a loss of power is longer

static const char *const names[N_EVENT_KINDS] = { "stop",   "start", "off",  "on",      "cut",    "plug",    "pause",
	                                              "resume", "drain", "skew", "undrain", "reboot", "rollback" };

static struct server_record records[N_SERVERS];
static bool has_drained;
static bool has_rolled_back[N_SERVERS];

const struct server_record *events_record(const struct server *s)
{
	return &records[s - servers];
}

bool events_is_whole(void)
{
	return server_is_connected(&servers[0]) && server_is_connected(&servers[1]);
}

bool events_are_drains_uncertain(void)
{
	return has_drained && (has_rolled_back[0] || has_rolled_back[1]);
}

bool events_may_split(void)
{
	return events_are_drains_uncertain() || (has_rolled_back[0] && has_rolled_back[1]);
}

struct pair_event event_at(int index)
{
	return (struct pair_event){ (enum event_kind)(index / N_SERVERS), &servers[index % N_SERVERS] };
}

const char *event_format(struct pair_event e, char buf[EVENT_NAME_BYTES])
{
	(void)text_format(buf, EVENT_NAME_BYTES, "%s%td", names[e.kind], e.server - servers + 1);
	return buf;
}

bool event_is_possible(struct pair_event e)
{
	const struct server *s = e.server;
	if (s->is_paused)
		return e.kind == RESUME || e.kind == POWER_GOES;
	switch (e.kind) {
	case PAUSE: return server_is_connected(s);
	case RESUME: return false;
	case SERVICE_STOPS: return s->has_service;
	case SERVICE_STARTS: return !s->has_service;
	case POWER_GOES:
	case REBOOT: return s->has_power;
	case POWER_RETURNS: return !s->has_power;
	case LINK_GOES: return s->has_link;
	case LINK_RETURNS: return !s->has_link;
	case SKEW:
	case DRAIN: return !events_record(s)->is_drained;
	case UNDRAIN: return events_record(s)->is_drained;
	case ROLLBACK:
	case N_EVENT_KINDS: break;
	}
	return true;
}

// Either server may have the vote. Without a leader the command fails.
static void set_drained(const struct server *target, const char *command, bool is_drained)
{
	has_drained = true;
	EACH_SERVER (s)
		if (s->has_power && !s->is_paused && site_ctl(s, NULL, "%s %s", command, target->name) == 0) {
			records[target - servers].is_drained = is_drained;
			records[target - servers].has_missed_order |= s != target && !events_is_whole();
			return;
		}
}

static void reboot_server(struct server *s)
{
	site_shut_down(s);
	fiber_sleep(FIRMWARE_US);
	site_power_on(s);
}

static void roll_back(struct server *s)
{
	site_power_off(s);
	site_restore_snapshot(s);
	records[s - servers].is_behind = true;
	has_rolled_back[s - servers] = true;
	fiber_sleep(FIRMWARE_US);
	site_power_on(s);
}

void event_apply(struct pair_event e)
{
	struct server *s = e.server;
	trace("==== %s ====", event_format(e, (char[EVENT_NAME_BYTES]){ 0 }));
	records[s - servers].n_events++;
	EACH_SERVER (each)
		records[each - servers].was_interrupted |= events_record(each)->is_behind && events_is_whole();
	switch (e.kind) {
	case SERVICE_STOPS:
		s->has_service = false;
		service_forget(s);
		break;
	case SERVICE_STARTS: s->has_service = true; break;
	case POWER_GOES: site_power_off(s); break;
	case POWER_RETURNS: site_power_on(s); break;
	case LINK_GOES:
	case PAUSE:
		s->has_link = e.kind == PAUSE;
		s->is_paused = e.kind == PAUSE;
		records[s - servers].cut_us = world_us;
		break;
	case LINK_RETURNS:
	case RESUME:
		s->has_link = true;
		s->is_paused = false;
		records[s - servers].outage_us = world_us - events_record(s)->cut_us;
		records[s - servers].away_us += events_record(s)->outage_us;
		break;
	case DRAIN: set_drained(s, "server drain --yes", true); break;
	case SKEW:
		set_drained(s, "mux drain", true);
		process_of(s, PROGRAM_MUX)->deaf_until_us = world_us + SKEW_US;
		set_drained(s, "host drain", true);
		break;
	case UNDRAIN: set_drained(s, "server undrain", false); break;
	case REBOOT: reboot_server(s); break;
	case ROLLBACK: roll_back(s); break;
	case N_EVENT_KINDS: break;
	}
	records[s - servers].had_service |= s->has_service;
}

void events_settle(void)
{
	fiber_sleep(SETTLE_US);
	EACH_SERVER (s)
		records[s - servers].was_behind = events_record(s)->is_behind;
	if (!events_is_whole())
		return;
	EACH_SERVER (s) {
		struct server_record *r = &records[s - servers];
		r->is_behind &= events_record(server_peer(s))->is_behind;
		r->n_events += r->has_missed_order;
		r->has_missed_order = false;
		r->was_interrupted &= r->is_behind;
	}
}

void events_note_split(bool is_split)
{
	EACH_SERVER (s)
		records[s - servers].is_behind |= is_split && events_record(s)->was_behind;
}

void events_reset_counts(void)
{
	EACH_SERVER (s) {
		records[s - servers].n_events = 0;
		records[s - servers].outage_us = 0;
		records[s - servers].away_us = 0;
		records[s - servers].had_service = s->has_service;
	}
}
