// Which hosts are gone: stories as tables, and random events against a naive model.
#include "tests/support/suite.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/base/memory.h"
#include "manager/core/health/host_watch.h"
#include "tests/unit/manager/objects.h"

enum { N_HOSTS = 10 };

static struct cluster_state state;
static struct host_watch watch;
static struct event_list path_events; // of reports, until the next step
static uint64_t mute_since_us[N_HOSTS]; // connected, and nothing more is heard of it; 0: it pings

static struct mono_time at_ms(uint64_t ms)
{
	return mono_from_us(1000000 + ms * 1000);
}

static const char *host_name(unsigned i)
{
	static char name[16];
	(void)text_format(name, sizeof name, "h%u", i);
	return name;
}

static bool shows_paths; // the story also names the silence of each mark, and the hosts that muxes are asked about

static void begin(unsigned n_hosts, const char *more)
{
	shows_paths = false;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "cluster 7");
	for (unsigned i = 0; i < n_hosts; i++) {
		char text[64];
		(void)text_format(text, sizeof text, "host h%u 10.0.0.%u", i, i + 1);
		must_apply(&state, text);
	}
	must_apply(&state, "schema 16");
	must_apply(&state, more);
	memset(mute_since_us, 0, sizeof mute_since_us);
	host_watch_init(&watch);
	ck_assert_int_eq(host_watch_begin(&watch, &state.store, at_ms(0)), 0);
}

static void begin_with_paths(unsigned n_hosts, const char *more)
{
	begin(n_hosts, more);
	shows_paths = true;
}

static void end(void)
{
	host_watch_fini(&watch);
	cluster_state_fini(&state);
}

// ---- stories ----

struct step {
	uint64_t at_ms;
	const char *event; // "+h1 -h2 ~h3": connected, disconnected, silent; "!h1": forgotten; "=...": a command;
		// "m1:h1=reached m1:h2=small m2:h1=silent": what muxes report; "m2:": that one is disconnected
	const char *want; // "h1 (5.0), fail-static": what is to be marked, and after how long; events
		// "h1 (5.0) dead, ask h1 h2": how silent it is, whom muxes are asked about (shows_paths)
	uint64_t want_next_ms; // 0: never
};

static uint64_t *mute_since(const char *name)
{
	static uint64_t never;
	return name[0] == 'h' ? &mute_since_us[atoi(name + 1)] : &never;
}

static void tell_last_words(struct mono_time now)
{
	for (uint32_t i = 0; i < watch.n; i++) {
		const char *name = watch.items[i]->name;
		uint64_t since_us = *mute_since(name);
		host_watch_on_word(&watch, name, since_us != 0 ? mono_from_us(since_us) : now);
	}
}

static void disconnect(const char *name, struct mono_time now)
{
	uint64_t *since_us = mute_since(name);
	host_watch_on_disconnect(&watch, name, *since_us != 0 ? mono_from_us(*since_us) : now, false);
	*since_us = 0;
}

static void report(const char *word, struct mono_time now)
{
	struct host_path path = { .ip4 = PATH_REACHED };
	struct path_list paths = { .n = 1, .capacity = 1, .items = &path };
	char mux[NAME_BYTES];
	char state_word[NAME_BYTES] = "";
	int n = sscanf(word, "%63[^:]:%63[^=]=%63s", mux, path.host, state_word);
	if (n == 1) {
		host_watch_forget_mux(&watch, mux, now);
		return;
	}
	ck_assert_int_eq(n, 3);
	if (strcmp(state_word, "small") == 0)
		path.ip4 = PATH_SMALL_ONLY, path.full_bytes = 1520;
	else if (strcmp(state_word, "silent") == 0)
		path.ip4 = PATH_SILENT;
	else if (strcmp(state_word, "host-only") == 0)
		path.ip4 = PATH_HOST_ONLY;
	else if (strcmp(state_word, "ipv6-only") == 0)
		path.ip4 = PATH_SILENT, path.ip6 = PATH_REACHED;
	else
		ck_assert_str_eq(state_word, "reached");
	const struct mux_paths from = { .mux = mux, .hosts = &paths };
	ck_assert_int_eq(host_watch_on_paths(&watch, &from, now, &path_events), 0);
}

static void run_word(const char *word, struct mono_time now)
{
	if (word[0] == '+')
		ck_assert_int_eq(host_watch_on_connect(&watch, word + 1, now), 0);
	else if (word[0] == '-')
		disconnect(word + 1, now);
	else if (word[0] == 'x')
		host_watch_on_disconnect(&watch, word + 1, now, true);
	else if (word[0] == '~')
		*mute_since(word + 1) = *mute_since(word + 1) != 0 ? 0 : now.us;
	else if (word[0] == '!')
		host_watch_forget(&watch, word + 1);
	else if (strchr(word, ':') != NULL)
		report(word, now);
	else
		ck_abort_msg("%s", word);
}

static void run_event(const char *event, struct mono_time now)
{
	char copy[128];
	char *rest = NULL;
	if (event[0] == '=') {
		must_apply(&state, event + 1);
		return;
	}
	ck_assert(text_copy(copy, sizeof copy, event));
	for (char *word = strtok_r(copy, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest))
		run_word(word, now);
}

static void add_mark(char *buf, size_t size, const struct change *c)
{
	static const char *const silences[] = { "", " silent", " dead" };
	double seconds = 0;
	size_t used = strlen(buf);
	ck_assert(c->key.kind == OBJECT_HOST_GONE);
	if (c->is_delete || strncmp(c->mark.cause, "agent is connected; no mux", 26) == 0) {
		(void)text_format(buf + used, size - used, "%s%s%s%s%s%s", used > 0 ? ", " : "", c->is_delete ? "-" : "",
		                  c->key.name, c->is_delete ? "" : " (connected)", silences[c->mark.silence],
		                  c->mark.family == 4 ? " over IPv4" : "");
		return;
	}
	ck_assert_int_eq(sscanf(c->mark.cause, "agent not connected for %lf s", &seconds), 1);
	(void)text_format(buf + used, size - used, "%s%s (%.1f)%s", used > 0 ? ", " : "", c->key.name, seconds,
	                  shows_paths ? silences[c->mark.silence] : "");
}

static void add_ask(char *buf, size_t size)
{
	struct path_list hosts = { 0 };
	ck_assert_int_eq(host_watch_take_ask(&watch, &state.store.settings, &hosts), 0);
	for (uint32_t i = 0; i < hosts.n; i++) {
		size_t used = strlen(buf);
		(void)text_format(buf + used, size - used, "%s %s",
		                  i > 0      ? ""
		                  : used > 0 ? ", ask"
		                             : "ask",
		                  hosts.items[i].host);
	}
	path_list_fini(&hosts);
}

static const char *step_text(struct mono_time now, uint32_t max)
{
	static char buf[512];
	struct change_list changes = { 0 };
	struct event_list events = path_events;
	path_events = (struct event_list){ 0 };
	buf[0] = '\0';
	ck_assert_int_eq(host_watch_step(&watch, &state.store, now, max, &changes, &events), 0);
	ck_assert_uint_le(changes.n, max);
	for (uint32_t i = 0; i < changes.n; i++)
		add_mark(buf, sizeof buf, &changes.items[i]);
	for (uint32_t i = 0; i < events.n; i++) {
		size_t used = strlen(buf);
		(void)text_format(buf + used, sizeof buf - used, "%s%s: %s", used > 0 ? ", " : "", events.items[i].what,
		                  events.items[i].cause);
	}
	change_list_fini(&changes);
	event_list_fini(&events);
	if (shows_paths)
		add_ask(buf, sizeof buf);
	return buf;
}

static void run_story(const char *name, const struct step *steps, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++) {
		struct mono_time now = at_ms(steps[i].at_ms);
		struct mono_time when = at_ms(0);
		run_event(steps[i].event, now);
		tell_last_words(now);
		const char *text = step_text(now, 3);
		ck_assert_msg(strcmp(text, steps[i].want) == 0, "%s, step %u: %s", name, i, text);
		bool has_next = host_watch_next_time(&watch, &state.store.settings, &when);
		uint64_t next_ms = has_next ? (when.us - 1000000) / 1000 : 0;
		ck_assert_msg(next_ms == steps[i].want_next_ms, "%s, step %u: next at %llu", name, i,
		              (unsigned long long)next_ms);
	}
}

#define STORY(name, ...)                                                     \
	do {                                                                     \
		static const struct step steps_[] = { __VA_ARGS__ };                 \
		run_story(name, steps_, (uint32_t)(sizeof steps_ / sizeof *steps_)); \
	} while (0)

START_TEST(a_host_is_marked_when_its_agent_was_not_connected_for_so_long)
{
	begin(4, "");
	STORY("one goes", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "-h1", "", 3000 }, { 1500, "-h1", "", 3000 },
	      { 2999, "", "", 3000 }, { 3000, "", "h1 (2.0)", 4000 }, { 3500, "=gone h1", "", 4000 },
	      { 4000, "", "", 14000 }, { 14000, "", "", 24000 }, { 15000, "+h1", "", 0 }, { 15001, "=-gone h1", "", 0 },
	      { 16000, "-h1", "", 18000 }, { 18000, "", "h1 (2.0)", 19000 });
	STORY("what was proposed and did not happen is proposed again", { 19000, "", "h1 (3.0)", 20000 },
	      { 20100, "", "h1 (4.1)", 21100 });
	STORY("back before it was marked", { 20200, "+h1", "", 0 }, { 20300, "-h2", "", 22300 }, { 22299, "+h2", "", 0 });
	STORY("a mark that should be there and is not", { 23000, "-h3", "", 25000 }, { 25000, "=gone h3", "", 35000 },
	      { 25001, "=-gone h3", "", 35000 }, { 35000, "", "h3 (12.0)", 36000 });
	end();
}
END_TEST

START_TEST(a_host_that_nobody_reaches_is_silent_and_then_dead)
{
	begin_with_paths(4, "settings 60 host_dead_s=10");
	STORY("its muxes are asked before it is marked",
	      { 10, "+h0 +h1 +h2 +h3 m1:h1=reached m2:h1=reached m1:h3=reached", "", 0 }, { 1000, "~h1", "", 0 },
	      { 2500, "-h1", "ask h1", 3000 }, { 3000, "", "h1 (2.0) silent, ask h1", 4000 },
	      { 3010, "=gone h1 silence=1", "", 4000 });
	STORY("they do not reach it either", { 3100, "m1:h1=silent", "ask h1", 11000 }, { 3200, "m2:h1=silent", "", 11000 },
	      { 10999, "", "", 11000 }, { 11000, "", "h1 (10.0) dead, ask h1", 12000 },
	      { 11010, "=gone h1 silence=2", "", 12000 }, { 12000, "", "", 22000 });
	STORY("one reaches it again", { 13000, "m2:h1=reached", "h1 (12.0), ask h1", 14000 },
	      { 13010, "=gone h1 silence=0", "", 14000 }, { 14000, "", "ask h1", 24000 });
	STORY("and loses it: its time begins anew", { 20000, "m2:h1=silent", "h1 (19.0) silent, ask h1", 21000 },
	      { 20010, "=gone h1 silence=1", "", 21000 }, { 21000, "", "ask h1", 30000 },
	      { 30000, "", "h1 (29.0) dead, ask h1", 31000 });
	STORY("it is back", { 30010, "+h1", "ask h1", 0 });
	end();
}
END_TEST

START_TEST(the_flows_of_an_agent_that_ended_wait_for_it_for_a_while)
{
	begin_with_paths(4, "settings 60 host_dead_s=10");
	STORY("it is gone, and not silent yet", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "xh1", "ask h1", 3000 },
	      { 1100, "m1:h1=silent", "", 3000 }, { 3000, "", "h1 (2.0), ask h1", 4000 }, { 3010, "=gone h1", "", 4000 },
	      { 4000, "", "ask h1", 6000 });
	STORY("then it is", { 6000, "", "h1 (5.0) silent, ask h1", 7000 }, { 6010, "=gone h1 silence=1", "", 7000 });
	STORY("another one comes back in time", { 6100, "xh2", "ask h2", 7000 }, { 6900, "+h2", "ask h2", 7000 });
	end();
}
END_TEST

START_TEST(a_host_that_only_managers_have_lost_is_neither_silent_nor_dead)
{
	begin_with_paths(4, "settings 60 host_dead_s=10");
	STORY("one mux reaches it, by small packets", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "-h1", "ask h1", 3000 },
	      { 1001, "m1:h1=small m2:h1=silent", "", 3000 }, { 3000, "", "h1 (2.0), ask h1", 4000 },
	      { 3010, "=gone h1", "", 4000 }, { 4000, "", "ask h1", 14000 }, { 14000, "", "ask h1", 24000 });
	STORY("that mux goes, and the other one does not reach it", { 15000, "m1:", "h1 (14.0) silent, ask h1", 16000 });
	STORY("what muxes said before it was lost does not count",
	      { 16000, "m1:h2=reached", "h1 (15.0) silent, ask h1", 17000 }, { 16001, "-h2", "ask h2", 17000 },
	      { 18001, "", "h2 (2.0) silent, h1 (17.0) silent, ask h2 h1", 19001 });
	end();
}
END_TEST

START_TEST(muxes_whose_packets_do_not_arrive_are_news_once)
{
	begin(4, "");
	STORY("large packets of one do not", { 10, "+h0 +h1 +h2 +h3 m1:h0=reached m2:h0=reached", "", 0 },
	      { 20, "m1:h1=small", "paths-broken: from m1 to h1: packets of 1,520 bytes do not arrive, small ones do", 0 },
	      { 30, "m1:h2=silent", "paths-broken: from m1 to h2: no packet arrives; 2 hosts in all", 1030 },
	      { 35, "m1:h3=silent", "", 1030 }, { 36, "m1:h3=reached", "", 1030 }, { 40, "m1:h1=reached", "", 1030 },
	      { 50, "m1:h2=reached", "paths-whole: all hosts get its packets", 0 });
	STORY("of a host that is not there nothing is said", { 60, "-h1", "", 2060 }, { 70, "m1:h1=silent", "", 2060 });
	end();
}
END_TEST

#define BROKEN_H1 "paths-broken: from m1 to h1: no packet arrives"

START_TEST(a_connected_host_that_no_mux_reaches_is_marked_until_one_does)
{
	begin_with_paths(4, "settings 60 host_dead_s=10");
	STORY("one mux finds out first, and the other one is asked",
	      { 10, "+h0 +h1 +h2 +h3 m1:h1=reached m2:h1=reached m1:h0=reached", "", 0 },
	      { 1000, "m1:h1=silent", BROKEN_H1 ", ask h1", 0 },
	      { 2000, "m2:h1=host-only", "paths-broken: from m2 to h1: packets reach the host itself, but not its DIPs",
	        3000 },
	      { 2999, "", "", 3000 }, { 3000, "", "h1 (connected) silent over IPv4", 4000 },
	      { 3010, "=gone h1 silence=1 family=4", "", 4000 }, { 4000, "", "", 5000 });
	STORY("it is dead after the same time as others", { 10999, "", "", 11999 },
	      { 11999, "", "h1 (connected) dead over IPv4", 12999 }, { 12000, "=gone h1 silence=2 family=4", "", 12999 });
	STORY("a mux reaches it", { 13010, "m2:h1=reached", "-h1, paths-whole: all hosts get its packets", 14010 },
	      { 13020, "=-gone h1", "", 14010 }, { 14010, "", "", 0 });
	STORY("too many are unreached: it is rather the muxes",
	      { 20000, "m2:h1=silent m2:h2=silent m2:h3=silent",
	        "paths-broken: from m2 to h1: no packet arrives, "
	        "paths-broken: from m2 to h2: no packet arrives; 2 hosts in all",
	        21000 },
	      { 30000, "", "", 31000 });
	end();
}
END_TEST

START_TEST(a_host_that_muxes_reach_over_ipv6_alone_is_marked_for_ipv4)
{
	begin_with_paths(4, "");
	STORY("one family", { 10, "+h0 +h1 +h2 +h3 m1:h1=ipv6-only", BROKEN_H1, 1010 },
	      { 2010, "", "h1 (connected) silent over IPv4", 3010 }, { 2020, "=gone h1 silence=1 family=4", "", 3010 },
	      { 2500, "-h1", "ask h1", 4500 }, { 4500, "", "h1 (2.0) silent, ask h1", 5500 });
	end();
}
END_TEST

START_TEST(where_no_mux_can_say_it_a_host_is_silent_and_never_dead)
{
	begin_with_paths(4, "settings 60 host_dead_s=10");
	STORY("no mux reports", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "-h1", "ask h1", 3000 },
	      { 3000, "", "h1 (2.0) silent, ask h1", 4000 }, { 3010, "=gone h1 silence=1", "", 4000 },
	      { 4000, "", "ask h1", 11000 }, { 11000, "", "ask h1", 21000 }, { 3600000, "", "ask h1", 3610000 });
	STORY("one does, much later", { 3600001, "m1:h1=silent", "h1 (3599.0) dead, ask h1", 3601001 });
	end();
	begin_with_paths(4, "settings 60 host_dead_s=0");
	STORY("with 0 s none is ever dead", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "-h1", "ask h1", 3000 },
	      { 3000, "m1:h1=silent", "h1 (2.0) silent, ask h1", 4000 }, { 3010, "=gone h1 silence=1", "", 4000 },
	      { 3600000, "", "ask h1", 3610000 });
	end();
}
END_TEST

START_TEST(managers_that_are_cut_off_take_nobody_for_dead)
{
	begin_with_paths(4, "settings 60 host_dead_s=10 ; gone h0 silence=1");
	STORY("a new leader leaves marks as they are, and counts anew", { 100, "+h1 m1:h0=silent", "", 5000 },
	      { 200, "+h2 +h3", "ask h0", 5000 }, { 5000, "", "ask h0", 10000 });
	STORY("h0 is due to be dead, and too many are away", { 9000, "-h1 -h2", "", 10000 },
	      { 10000, "",
	        "fail-static: 3 of 4 hosts are not connected, more than 50 %: no more of them are marked as gone", 0 },
	      { 100000, "m2:h0=silent", "", 0 });
	STORY("most are back",
	      { 100001, "+h1 +h2", "h0 (100.0) dead, fail-static-over: 1 of 4 hosts are not connected, ask h0 h1 h2",
	        101001 });
	end();
}
END_TEST

START_TEST(a_new_leader_gives_agents_time_to_find_it)
{
	begin(4, "gone h3");
	STORY("begin", { 0, "", "", 5000 }, { 100, "+h0 +h2", "", 5000 }, { 4999, "", "", 5000 },
	      { 5000, "", "h1 (5.0)", 6000 });
	STORY("h3 was marked by an earlier leader", { 5001, "=gone h1", "", 6000 }, { 6000, "", "", 15000 });
	STORY("who leaves meanwhile is not given it", { 6500, "-h2", "", 8500 }, { 7000, "+h1 +h3", "", 8500 },
	      { 8500, "", "h2 (2.0)", 9500 });
	end();
}
END_TEST

START_TEST(hosts_join_and_are_removed)
{
	begin(2, "");
	STORY("join", { 10, "+h0 +h1 +new", "", 0 }, { 20, "-new", "", 2020 }, { 30, "!new !nobody", "", 0 },
	      { 40, "+a +z +m", "", 0 }, { 50, "-m", "", 2050 }, { 60, "-z -nobody", "", 2050 },
	      { 2050, "", "m (2.0)", 2060 }, { 2060, "!m", "z (2.0)", 3060 });
	ck_assert_uint_eq(watch.n, 4);
	ck_assert_uint_eq(host_watch_n_away(&watch), 1);
	end();
}
END_TEST

START_TEST(when_too_many_are_away_nobody_is_marked)
{
	begin(4, "");
	STORY("all come, three leave", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "-h0", "", 3000 },
	      { 1500, "-h1", "", 3000 }, { 2000, "-h2", "", 3000 },
	      { 3000, "", "fail-static: 3 of 4 hosts are not connected, more than 50 %: no more of them are marked as gone",
	        0 },
	      { 9000, "", "", 0 }, { 9500, "-h3", "", 0 }, { 9600, "+h3", "", 0 });
	STORY("one comes back, the others are given time",
	      { 10000, "+h1", "fail-static-over: 2 of 4 hosts are not connected", 12000 }, { 11999, "", "", 12000 },
	      { 12000, "", "h0 (11.0), h2 (10.0)", 13000 });
	STORY("those that are marked count", { 12500, "=gone h0 ; gone h2", "", 13000 }, { 13000, "-h1", "", 15000 },
	      { 15000, "",
	        "fail-static: 3 of 4 hosts are not connected, more than 50 %: no more of them are marked as gone", 0 });
	STORY("the share is a setting",
	      { 15100, "=settings 60 fail_static=75", "fail-static-over: 3 of 4 hosts are not connected", 17100 },
	      { 17100, "", "h1 (4.1)", 18100 });
	end();
}
END_TEST

START_TEST(a_mark_waits_for_hosts_that_fall_silent_with_it)
{
	begin(4, "");
	STORY("three fall silent within 1.4 s", { 10, "+h0 +h1 +h2 +h3", "", 0 }, { 1000, "~h0", "", 0 },
	      { 1700, "~h1", "", 0 }, { 2400, "~h2", "", 0 }, { 2500, "-h0", "", 3000 }, { 3000, "", "", 3050 },
	      { 3049, "", "", 3050 }, { 3050, "", "", 3100 }, { 3200, "-h1", "", 3250 }, { 3250, "", "", 3300 },
	      { 3900, "-h2",
	        "fail-static: 3 of 4 hosts are not connected, more than 50 %: no more of them are marked as gone", 0 });
	STORY("one is back", { 4000, "+h2", "fail-static-over: 2 of 4 hosts are not connected", 6000 },
	      { 6000, "", "h0 (5.0), h1 (4.3)", 7000 }, { 6100, "+h0 +h1", "", 0 });
	STORY("those that were only late", { 10000, "~h0 ~h1 ~h2", "", 0 }, { 11500, "-h0", "", 12000 },
	      { 12000, "", "", 12050 }, { 12050, "~h1", "h0 (2.0)", 13050 }, { 12060, "+h0 ~h2", "", 0 });
	STORY("who falls silent later does not count", { 20000, "~h0", "", 0 }, { 21500, "-h0 ~h1", "", 22000 },
	      { 21501, "~h2", "", 22000 }, { 22000, "", "h0 (2.0)", 23000 }, { 22100, "+h0 ~h1 ~h2", "", 0 });
	STORY("however long they stay silent", { 30000, "~h0 ~h1 ~h2", "", 0 }, { 31500, "-h0", "", 32000 },
	      { 32000, "", "", 32050 }, { 34999, "", "", 35049 }, { 35049, "", "h0 (5.0)", 36049 });
	end();
}
END_TEST

START_TEST(who_is_found_silent_is_marked_by_its_last_word)
{
	begin(10, "");
	STORY("one is silent, another one ends its connection", { 10, "+h0 +h1 +h2 +h3 +h4 +h5 +h6 +h7 +h8 +h9", "", 0 },
	      { 1000, "~h0", "", 0 }, { 2400, "-h1", "", 4400 }, { 2500, "-h0", "", 3000 }, { 3000, "", "h0 (2.0)", 4000 },
	      { 3001, "=gone h0", "", 4000 }, { 4000, "", "", 4400 }, { 4400, "", "h1 (2.0)", 5400 });
	end();
}
END_TEST

START_TEST(a_new_leader_that_few_agents_find_marks_nobody)
{
	begin(4, "");
	STORY("begin", { 100, "+h0", "", 5000 },
	      { 5000, "", "fail-static: 3 of 4 hosts are not connected, more than 50 %: no more of them are marked as gone",
	        0 },
	      { 6000, "+h1", "fail-static-over: 2 of 4 hosts are not connected", 8000 },
	      { 8000, "", "h2 (8.0), h3 (8.0)", 9000 });
	end();
}
END_TEST

START_TEST(with_0_ms_nobody_is_ever_marked)
{
	begin(4, "settings 60 host_gone_ms=0");
	STORY("never", { 10, "+h0 +h1", "", 0 }, { 20, "-h0", "", 0 }, { 3600000, "", "", 0 });
	STORY("until it is set", { 3600001, "+h2 +h3", "", 0 },
	      { 3600002, "=settings 60 host_gone_ms=1000", "h0 (3600.0)", 3601002 });
	STORY("and taken back", { 3600003, "=settings 60 host_gone_ms=0", "", 0 });
	end();
}
END_TEST

START_TEST(a_step_gives_no_more_than_asked_for)
{
	begin(N_HOSTS, "");
	for (unsigned i = 0; i < N_HOSTS; i++)
		ck_assert_int_eq(host_watch_on_connect(&watch, host_name(i), at_ms(1)), 0);
	STORY("five leave", { 10, "-h0 -h1 -h2 -h3 -h4", "", 2010 }, { 2010, "", "h0 (2.0), h1 (2.0), h2 (2.0)", 2010 },
	      { 2011, "", "h3 (2.0), h4 (2.0)", 3010 });
	end();
}
END_TEST

START_TEST(short_memory_is_reported_and_loses_nobody)
{
	begin(4, "");
	for (uint64_t n = 0;; n++) {
		memory_fail_after(n);
		int code = host_watch_begin(&watch, &state.store, at_ms(0));
		memory_fail_after(UINT64_MAX);
		if (code == 0)
			break;
		ck_assert_int_eq(code, ERR_NO_MEMORY);
		ck_assert_uint_eq(watch.n, 0);
	}
	STORY("two stay away", { 10, "+h0 +h1", "", 5000 });
	struct change_list changes = { 0 };
	struct event_list events = { 0 };
	tell_last_words(at_ms(5000));
	memory_fail_after(0);
	ck_assert_int_eq(host_watch_step(&watch, &state.store, at_ms(5000), 9, &changes, &events), ERR_NO_MEMORY);
	memory_fail_after(UINT64_MAX);
	ck_assert_uint_eq(changes.n, 0);
	STORY("later", { 5001, "", "h2 (5.0), h3 (5.0)", 6001 });
	end();
}
END_TEST

// ---- random events ----

enum { N_STEPS = 100000 };

struct model_host {
	bool is_watched;
	bool is_connected;
	bool is_marked; // in the state
	bool is_expected;
	bool is_proposed;
	bool is_deferred;
	uint64_t since_us; // away, or proposed, or deferred, or given time anew
	uint64_t due_us; // deferred: since its mark was due
	uint64_t heard_us; // connected: its last word
};

struct model {
	bool is_static;
	struct model_host hosts[N_HOSTS];
};

static unsigned pick(unsigned *seed, unsigned n)
{
	return (unsigned)rand_r(seed) % n;
}

static bool is_over(const struct model_host *h, uint64_t gone_us, uint64_t now_us)
{
	uint64_t stay_us = h->is_deferred ? 50000 : h->is_proposed ? 1000000 : h->is_expected ? gone_us + 3000000 : gone_us;
	return h->is_watched && !h->is_connected && now_us >= h->since_us + stay_us;
}

// A mark that is due is put off while too many others may be gone as well.
static bool is_put_off(const struct model *m, const struct model_host *h, unsigned percent, uint64_t now_us)
{
	uint64_t due_us = h->is_deferred ? h->due_us : now_us;
	unsigned n = 0, n_gone = 0;
	for (unsigned i = 0; i < N_HOSTS; i++) {
		const struct model_host *other = &m->hosts[i];
		n += other->is_watched;
		n_gone += other->is_watched && (!other->is_connected || other->heard_us + 500000 < due_us);
	}
	return n_gone * 100 > percent * n && now_us < due_us + 3000000;
}

static void put_off(struct model_host *h, uint64_t now_us)
{
	h->due_us = h->is_deferred ? h->due_us : now_us;
	h->is_deferred = true;
	h->is_proposed = h->is_expected = false;
	h->since_us = now_us;
}

// Who is to be marked, as a bit each; *ret_event 1: it becomes static, 2: that is over, 3: both.
static unsigned model_step(struct model *m, uint64_t gone_us, unsigned percent, uint64_t now_us, unsigned *ret_event)
{
	unsigned n = 0, n_away = 0, due = 0;
	*ret_event = 0;
	for (unsigned i = 0; i < N_HOSTS; i++) {
		n += m->hosts[i].is_watched;
		n_away += m->hosts[i].is_watched && !m->hosts[i].is_connected;
	}
	bool is_cut_off = gone_us > 0 && n_away * 100 > percent * n;
	if (m->is_static && !is_cut_off) {
		m->is_static = false;
		*ret_event |= 2;
		for (unsigned i = 0; i < N_HOSTS; i++)
			if (m->hosts[i].is_deferred || (gone_us > 0 && is_over(&m->hosts[i], gone_us, now_us))) {
				m->hosts[i].is_proposed = m->hosts[i].is_expected = m->hosts[i].is_deferred = false;
				m->hosts[i].since_us = now_us;
			}
	}
	for (unsigned i = 0; i < N_HOSTS && !m->is_static && gone_us > 0; i++)
		due |= (unsigned)(is_over(&m->hosts[i], gone_us, now_us) && !m->hosts[i].is_marked) << i;
	if (due != 0 && is_cut_off) {
		m->is_static = true;
		*ret_event |= 1;
		return 0;
	}
	for (unsigned i = 0; i < N_HOSTS; i++)
		if ((due >> i & 1) != 0 && is_put_off(m, &m->hosts[i], percent, now_us)) {
			put_off(&m->hosts[i], now_us);
			due &= ~(1u << i);
		}
	for (unsigned i = 0; i < N_HOSTS; i++)
		if ((due >> i & 1) != 0) {
			m->hosts[i].is_proposed = true;
			m->hosts[i].is_deferred = false;
			m->hosts[i].since_us = now_us;
		}
	return due;
}

static unsigned watch_step(uint64_t now_us, unsigned *ret_event)
{
	struct change_list changes = { 0 };
	struct event_list events = { 0 };
	unsigned due = 0;
	*ret_event = 0;
	ck_assert_int_eq(host_watch_step(&watch, &state.store, mono_from_us(now_us), 100, &changes, &events), 0);
	for (uint32_t i = 0; i < changes.n; i++)
		due |= 1u << atoi(changes.items[i].key.name + 1);
	for (uint32_t i = 0; i < events.n; i++)
		*ret_event |= strcmp(events.items[i].what, "fail-static") == 0 ? 1 : 2;
	change_list_fini(&changes);
	event_list_fini(&events);
	return due;
}

static void set_mark(struct model *m, unsigned i, bool is_put)
{
	char text[32];
	(void)text_format(text, sizeof text, "%sgone h%u", is_put ? "" : "-", i);
	must_apply(&state, text);
	m->hosts[i].is_marked = is_put;
}

static void random_event(struct model *m, unsigned *seed, uint64_t now_us)
{
	unsigned i = pick(seed, N_HOSTS);
	struct model_host *h = &m->hosts[i];
	struct mono_time now = mono_from_us(now_us);
	unsigned event = pick(seed, 100);
	if (event < 40) {
		mute_since_us[i] = 0;
		ck_assert_int_eq(host_watch_on_connect(&watch, host_name(i), now), 0);
		*h = (struct model_host){ .is_watched = true, .is_connected = true, .is_marked = h->is_marked };
	} else if (event < 50) {
		mute_since_us[i] = mute_since_us[i] != 0 ? 0 : now_us;
	} else if (event < 65) {
		uint64_t heard_us = mute_since_us[i] != 0 ? mute_since_us[i] : now_us;
		disconnect(host_name(i), now);
		if (h->is_connected)
			*h = (struct model_host){ .is_watched = true, .is_marked = h->is_marked, .since_us = heard_us };
	} else if (event < 67 && !h->is_connected) {
		host_watch_forget(&watch, host_name(i));
		set_mark(m, i, false);
		*h = (struct model_host){ 0 };
	} else if (event < 80 && h->is_proposed) {
		set_mark(m, i, true); // also late, when it is connected again
	} else if (event < 90 && h->is_connected && h->is_marked) {
		set_mark(m, i, false); // its whole report
	}
}

static void check_next_time(uint64_t now_us)
{
	struct mono_time when = mono_from_us(now_us + 3600000000);
	unsigned event;
	if (host_watch_next_time(&watch, &state.store.settings, &when))
		ck_assert_uint_gt(when.us, now_us);
	ck_assert_uint_eq(watch_step(when.us - 1, &event), 0);
	ck_assert_uint_eq(event, 0);
}

START_TEST(random_events_mark_the_hosts_that_a_naive_model_marks)
{
	static const unsigned gone_ms[] = { 0, 500, 2000, 2000, 2000 };
	static const unsigned percents[] = { 30, 50, 50, 80 };
	unsigned seed = test_seed();
	struct model m = { 0 };
	uint64_t now_us = 1000000;
	unsigned gone = 2000, percent = 50, n_marks = 0, n_static = 0;
	begin(N_HOSTS, "");
	for (unsigned i = 0; i < N_HOSTS; i++)
		m.hosts[i] = (struct model_host){ .is_watched = true, .is_expected = true, .since_us = now_us };
	for (unsigned step = 0; step < N_STEPS; step++) {
		unsigned event, want_event;
		now_us += pick(&seed, 20) == 0 ? pick(&seed, 3000000) : pick(&seed, 300000);
		if (pick(&seed, 200) == 0) {
			char text[96];
			gone = gone_ms[pick(&seed, 5)];
			percent = percents[pick(&seed, 4)];
			(void)text_format(text, sizeof text, "settings 60 host_gone_ms=%u fail_static=%u", gone, percent);
			must_apply(&state, text);
		}
		random_event(&m, &seed, now_us);
		tell_last_words(mono_from_us(now_us));
		for (unsigned i = 0; i < N_HOSTS; i++)
			m.hosts[i].heard_us = mute_since_us[i] != 0 ? mute_since_us[i] : now_us;
		unsigned want = model_step(&m, gone * 1000ULL, percent, now_us, &want_event);
		unsigned due = watch_step(now_us, &event);
		ck_assert_msg(due == want && event == want_event, "step %u: %x %u, want %x %u", step, due, event, want,
		              want_event);
		check_next_time(now_us);
		n_marks += due != 0;
		n_static += event & 1;
	}
	printf("%u steps marked hosts, %u times it became static\n", n_marks, n_static);
	ck_assert_uint_gt(n_marks, N_STEPS / 100);
	ck_assert_uint_gt(n_static, N_STEPS / 1000);
	end();
}
END_TEST

// ---- random reports of muxes ----

enum { N_ROUNDS = 500, N_PATH_MUXES = 3 };

struct path_words { // what was last said of each host
	enum path_state by_mux[N_PATH_MUXES][N_HOSTS];
	bool is_away[N_HOSTS];
};

// Does what a leader does: the marks that it proposes are in the state at once.
static void step_and_apply(struct mono_time now)
{
	struct state_command command = { .time_ms = now.us / 1000 };
	struct event_list events = { 0 };
	struct apply_result result = { 0 };
	struct error err = { 0 };
	ck_assert_int_eq(host_watch_step(&watch, &state.store, now, 100, &command.changes, &events), 0);
	if (command.changes.n > 0) {
		ck_assert_msg(cluster_state_apply(&state, &command, &result, &err) == 0, "%s", err.text);
		apply_result_fini(&result);
	}
	change_list_fini(&command.changes);
	event_list_fini(&events);
}

// When a host is lost, and when it is back.
static void forget_words(struct path_words *words, unsigned i)
{
	for (unsigned m = 0; m < N_PATH_MUXES; m++)
		words->by_mux[m][i] = PATH_UNKNOWN;
}

static void random_word(struct path_words *words, unsigned *seed, struct mono_time now)
{
	static const char *const muxes[N_PATH_MUXES] = { "m0", "m1", "m2" };
	unsigned mux = pick(seed, N_PATH_MUXES);
	unsigned i = pick(seed, N_HOSTS);
	unsigned event = pick(seed, 100);
	if (event < 10 && words->is_away[i]) {
		char text[32];
		(void)text_format(text, sizeof text, "-gone h%u", i); // as its whole report does
		ck_assert_int_eq(host_watch_on_connect(&watch, host_name(i), now), 0);
		must_apply(&state, text);
		words->is_away[i] = false;
		forget_words(words, i);
	} else if (event < 20 && !words->is_away[i]) {
		host_watch_on_disconnect(&watch, host_name(i), now, false);
		words->is_away[i] = true;
		forget_words(words, i);
	} else if (event < 25) {
		host_watch_forget_mux(&watch, muxes[mux], now);
		memset(words->by_mux[mux], 0, sizeof words->by_mux[mux]);
	} else if (event < 80) {
		struct host_path path = { .ip4 = (enum path_state)pick(seed, PATH_STATES) };
		struct path_list paths = { .n = 1, .capacity = 1, .items = &path };
		const struct mux_paths report = { .mux = muxes[mux], .hosts = &paths, .is_whole = event < 27 };
		(void)text_copy(path.host, sizeof path.host, host_name(i));
		ck_assert_int_eq(host_watch_on_paths(&watch, &report, now, &path_events), 0);
		if (report.is_whole)
			memset(words->by_mux[mux], 0, sizeof words->by_mux[mux]);
		words->by_mux[mux][i] = path.ip4;
	}
}

static void check_silence(const struct path_words *words, unsigned i, unsigned round)
{
	struct object_key key = object_key_of_name(OBJECT_HOST_GONE, host_name(i));
	const struct store_mark *mark = store_lookup_mark(&state.store, &key);
	bool is_reached = false, is_failing = false;
	for (unsigned m = 0; m < N_PATH_MUXES; m++) {
		bool reaches = words->by_mux[m][i] == PATH_REACHED || words->by_mux[m][i] == PATH_SMALL_ONLY;
		is_reached |= reaches;
		is_failing |= !reaches && words->by_mux[m][i] != PATH_UNKNOWN;
	}
	bool is_marked = words->is_away[i] || (is_failing && !is_reached);
	ck_assert_msg((mark != NULL) == is_marked, "round %u, host %u", round, i);
	if (mark != NULL)
		ck_assert_uint_eq(mark->info.family, words->is_away[i] ? 0 : 4);
	if (mark != NULL && (is_reached || is_failing))
		ck_assert_msg(mark->info.silence == (is_reached ? HOST_REACHED : HOST_DEAD), "round %u, host %u: %u", round, i,
		              mark->info.silence);
}

// After any events, when nothing more has happened for a minute, and only at the times that the watch has asked for.
START_TEST(marks_say_in_the_end_what_muxes_say)
{
	unsigned seed = test_seed();
	struct path_words words = { 0 };
	struct mono_time now = at_ms(0);
	begin_with_paths(N_HOSTS, "settings 60 fail_static=100");
	for (unsigned i = 0; i < N_HOSTS; i++)
		ck_assert_int_eq(host_watch_on_connect(&watch, host_name(i), now), 0);
	for (unsigned round = 0; round < N_ROUNDS; round++) {
		struct mono_time when;
		for (unsigned i = pick(&seed, 50); i > 0; i--) {
			now = mono_add_us(now, pick(&seed, 1000000));
			random_word(&words, &seed, now);
			event_list_fini(&path_events);
			if (pick(&seed, 2) == 0)
				step_and_apply(now);
		}
		struct mono_time end_of_round = mono_add_us(now, 60000000);
		while (host_watch_next_time(&watch, &state.store.settings, &when) && mono_is_before(when, end_of_round)) {
			now = mono_is_before(now, when) ? when : now;
			step_and_apply(now);
		}
		now = end_of_round;
		for (unsigned i = 0; i < N_HOSTS; i++)
			check_silence(&words, i, round);
	}
	end();
}
END_TEST

// ---- hosts that fail together ----

enum { N_FAILURES = 1000, TICK_MS = 20, PING_MS = 500 };

struct failing_host {
	uint64_t last_word_ms; // 0: it does not fail
	uint64_t marked_ms; // 0: it is not marked
	unsigned phase_ms; // of its pings
	bool is_connected;
};

struct failure {
	unsigned n; // hosts
	unsigned n_failing; // the first ones
	unsigned gone_ms;
	unsigned dead_ms; // after which the leader ends a silent connection
	struct failing_host hosts[N_HOSTS];
};

static unsigned dead_after_ms(unsigned gone_ms)
{
	unsigned ms = (gone_ms < 4000 ? gone_ms : 4000) / 4 * 3;
	return ms > 1000 ? ms : 1000;
}

// Some hosts fail, at any phase of their pings; the first and the last of them at most `spread_ms` apart.
static struct failure make_failure(unsigned *seed, unsigned n_failing_of_10, unsigned spread_ms, unsigned gone_ms)
{
	struct failure f = { .n = 3 + pick(seed, N_HOSTS - 2), .gone_ms = gone_ms, .dead_ms = dead_after_ms(gone_ms) };
	f.n_failing = f.n * n_failing_of_10 / 10;
	for (unsigned i = 0; i < f.n; i++) {
		struct failing_host *h = &f.hosts[i];
		uint64_t fails_ms = 2000 + pick(seed, spread_ms / TICK_MS + 1) * TICK_MS;
		h->phase_ms = pick(seed, PING_MS / TICK_MS) * TICK_MS;
		h->is_connected = true;
		if (i < f.n_failing)
			h->last_word_ms = fails_ms - (fails_ms + PING_MS - h->phase_ms) % PING_MS;
	}
	return f;
}

static uint64_t heard_ms(const struct failing_host *h, uint64_t now_ms)
{
	return h->last_word_ms != 0 && h->last_word_ms <= now_ms ? h->last_word_ms
	                                                         : now_ms - (now_ms + PING_MS - h->phase_ms) % PING_MS;
}

// What a leader does at a time: ends silent connections, tells the watch, has it step.
static void lead(struct failure *f, uint64_t now_ms, unsigned *n_static)
{
	unsigned event;
	for (unsigned i = 0; i < f->n; i++) {
		struct failing_host *h = &f->hosts[i];
		uint64_t heard = heard_ms(h, now_ms);
		host_watch_on_word(&watch, host_name(i), at_ms(heard));
		if (h->is_connected && now_ms - heard >= f->dead_ms) {
			host_watch_on_disconnect(&watch, host_name(i), at_ms(heard), false);
			h->is_connected = false;
		}
	}
	unsigned due = watch_step(at_ms(now_ms).us, &event);
	*n_static += event & 1;
	for (unsigned i = 0; i < f->n; i++)
		if ((due >> i & 1) != 0 && f->hosts[i].marked_ms == 0)
			f->hosts[i].marked_ms = now_ms;
}

static unsigned run_failure(struct failure *f)
{
	char settings[64];
	unsigned n_static = 0;
	(void)text_format(settings, sizeof settings, "settings 60 host_gone_ms=%u fail_static=50", f->gone_ms);
	begin(f->n, settings);
	for (unsigned i = 0; i < f->n; i++)
		ck_assert_int_eq(host_watch_on_connect(&watch, host_name(i), at_ms(0)), 0);
	for (uint64_t now_ms = PING_MS; now_ms < 2000 + 3 * f->gone_ms + HOST_WATCH_DEFER_MS; now_ms += TICK_MS)
		lead(f, now_ms, &n_static);
	end();
	return n_static;
}

// More than half of them: nobody is marked, ever. Fewer: each is marked in its time, as if it were alone.
START_TEST(hosts_that_fail_together_are_judged_together)
{
	const char *env = getenv("ANANTA_TEST_SEED");
	unsigned seed = env != NULL ? (unsigned)strtoul(env, NULL, 10) : (unsigned)time(NULL);
	unsigned n_many = 0;
	printf("seed %u (repeat with ANANTA_TEST_SEED=%u)\n", seed, seed);
	for (unsigned run = 0; run < N_FAILURES; run++) {
		unsigned gone_ms = 1000 + pick(&seed, 50) * 100;
		struct failure f = make_failure(&seed, 1 + pick(&seed, 10), gone_ms - 2 * PING_MS, gone_ms);
		unsigned n_static = run_failure(&f);
		bool are_many = f.n_failing * 2 > f.n;
		n_many += are_many;
		ck_assert_msg(n_static == are_many, "run %u: %u of %u fail, static %u times", run, f.n_failing, f.n, n_static);
		for (unsigned i = 0; i < f.n; i++) {
			const struct failing_host *h = &f.hosts[i];
			uint64_t due_ms = h->last_word_ms + (f.gone_ms > f.dead_ms ? f.gone_ms : f.dead_ms);
			uint64_t want_ms = are_many || h->last_word_ms == 0 ? 0 : due_ms;
			ck_assert_msg(h->marked_ms == want_ms,
			              "run %u, %u of %u fail, host_gone_ms %u: host %u marked at %llu, not %llu", run, f.n_failing,
			              f.n, f.gone_ms, i, (unsigned long long)h->marked_ms, (unsigned long long)want_ms);
		}
	}
	ck_assert_uint_gt(n_many, N_FAILURES / 10);
	ck_assert_uint_lt(n_many, N_FAILURES / 10 * 9);
}
END_TEST

// 25 agents arrive each second, so 75 live ones are still waiting when the first marks are due.
START_TEST(a_new_leader_marks_no_host_that_waits_to_connect)
{
	enum { N = 200, N_LIVE = N - 2, ARRIVAL_MS = 40 };
	uint64_t marked_ms[N] = { 0 };
	begin(N, "host h0 10.0.0.1");
	report("m1:h199=silent", at_ms(0));
	for (uint64_t ms = 0; ms < 12000; ms += ARRIVAL_MS) {
		struct change_list changes = { 0 };
		struct event_list events = { 0 };
		if (ms / ARRIVAL_MS < N_LIVE)
			ck_assert_int_eq(host_watch_on_connect(&watch, host_name((unsigned)(ms / ARRIVAL_MS)), at_ms(ms)), 0);
		for (unsigned i = 0; i < N; i++)
			host_watch_on_word(&watch, host_name(i), at_ms(ms));
		ck_assert_int_eq(host_watch_step(&watch, &state.store, at_ms(ms), N, &changes, &events), 0);
		for (uint32_t i = 0; i < changes.n; i++) {
			uint64_t *first_ms = &marked_ms[strtoul(changes.items[i].key.name + 1, NULL, 10)];
			*first_ms = *first_ms != 0 ? *first_ms : ms;
		}
		change_list_fini(&changes);
		event_list_fini(&events);
	}
	for (unsigned i = 0; i < N_LIVE; i++)
		ck_assert_msg(marked_ms[i] == 0, "h%u is marked", i);
	ck_assert_uint_eq(marked_ms[199], 5000); // a mux has lost it
	ck_assert_uint_gt(marked_ms[198], (uint64_t)(N_LIVE - 1) * ARRIVAL_MS);
	ck_assert_uint_le(marked_ms[198], (uint64_t)N_LIVE * ARRIVAL_MS + HOST_WATCH_CROWD_MS + 100);
	event_list_fini(&path_events);
	end();
}
END_TEST

SUITE_MAIN("host_watch", a_new_leader_marks_no_host_that_waits_to_connect,
           a_host_is_marked_when_its_agent_was_not_connected_for_so_long,
           a_host_that_nobody_reaches_is_silent_and_then_dead, the_flows_of_an_agent_that_ended_wait_for_it_for_a_while,
           a_host_that_only_managers_have_lost_is_neither_silent_nor_dead,
           muxes_whose_packets_do_not_arrive_are_news_once,
           a_connected_host_that_no_mux_reaches_is_marked_until_one_does,
           a_host_that_muxes_reach_over_ipv6_alone_is_marked_for_ipv4,
           where_no_mux_can_say_it_a_host_is_silent_and_never_dead, managers_that_are_cut_off_take_nobody_for_dead,
           a_new_leader_gives_agents_time_to_find_it, hosts_join_and_are_removed,
           when_too_many_are_away_nobody_is_marked, a_mark_waits_for_hosts_that_fall_silent_with_it,
           who_is_found_silent_is_marked_by_its_last_word, a_new_leader_that_few_agents_find_marks_nobody,
           with_0_ms_nobody_is_ever_marked, a_step_gives_no_more_than_asked_for,
           short_memory_is_reported_and_loses_nobody, marks_say_in_the_end_what_muxes_say,
           random_events_mark_the_hosts_that_a_naive_model_marks, hosts_that_fail_together_are_judged_together)
