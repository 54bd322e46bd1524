// Whose port is closed, and what the leader is told of it.
#include "hostagent/core/health/probes/port_watch.h"
#include "tests/support/suite.h"
#include "tests/unit/hostagent/probe_store.h"

#define DIP1 "10.1.1.11"
#define DIP2 "10.1.1.12"

static struct store store;
static struct port_watch watch;

static struct mono_time at(uint32_t ms)
{
	return mono_from_us((1000 + ms) * 1000ULL);
}

static void begin(void)
{
	store_init(&store);
	watch = (struct port_watch){ 0 };
	probe_store_apply(&store, test_put_node(OBJECT_HOST, "host1", "10.0.0.21"));
	probe_store_apply(&store, test_put_dip(DIP1, "host1", "vm1"));
	probe_store_apply(&store, test_put_dip(DIP2, "host1", "vm2"));
	probe_store_apply(&store, test_put_dip("10.1.2.11", "host2", "vm1"));
	ck_assert_int_eq(port_watch_configure(&watch, &store, "host1"), 0);
}

static void end(void)
{
	port_watch_fini(&watch);
	store_fini(&store);
}

static void set(const char *dip, bool is_open, uint32_t ms)
{
	struct ip_addr addr = test_addr(dip);
	port_watch_set(&watch, &addr, is_open, is_open ? "" : "interface missing", at(ms));
}

// "11 interface missing, 12 open"
static const char *report(uint32_t ms)
{
	static char text[256];
	struct health_report r = { 0 };
	text[0] = '\0';
	ck_assert_int_eq(port_watch_append(&watch, at(ms), &r), 0);
	for (uint32_t i = 0; i < r.n; i++) {
		size_t used = strlen(text);
		ck_assert(probe_result_is_of_port(&r.items[i]));
		(void)text_format(text + used, sizeof text - used, "%s%u %s", used > 0 ? ", " : "", r.items[i].dip.bytes[15],
		                  r.items[i].is_healthy ? "open" : r.items[i].cause);
	}
	health_report_fini(&r);
	return text;
}

START_TEST(a_port_that_is_missing_from_the_start_is_closed_at_once)
{
	begin();
	ck_assert_uint_eq(watch.n, 2);
	ck_assert(!port_watch_is_known(&watch));
	set(DIP1, false, 0);
	set(DIP2, true, 0);
	ck_assert(port_watch_is_known(&watch));
	ck_assert_str_eq(report(0), "11 interface missing");
	ck_assert_str_eq(report(1), "");
	ck_assert_uint_eq(port_watch_n_closed(&watch, at(1)), 1);
	set(DIP1, true, 2);
	ck_assert_str_eq(report(2), "11 open");
	end();
}
END_TEST

START_TEST(a_vm_that_is_back_within_the_grace_keeps_its_place)
{
	struct mono_time due;
	begin();
	set(DIP1, true, 0);
	set(DIP2, true, 0);
	ck_assert(!port_watch_due(&watch, &due));
	set(DIP1, false, 100);
	set(DIP2, false, 50);
	ck_assert(port_watch_due(&watch, &due));
	ck_assert_uint_eq(due.us, at(50 + PORT_GRACE_MS).us);
	ck_assert_str_eq(report(49 + PORT_GRACE_MS), "");
	set(DIP2, true, 49 + PORT_GRACE_MS);
	set(DIP1, false, 60 + PORT_GRACE_MS); // looked at again: it has been so since
	ck_assert_str_eq(report(99 + PORT_GRACE_MS), "");
	ck_assert_str_eq(report(100 + PORT_GRACE_MS), "11 interface missing");
	ck_assert(!port_watch_due(&watch, &due));
	end();
}
END_TEST

START_TEST(another_leader_is_told_of_all_that_are_closed)
{
	begin();
	set(DIP1, false, 0);
	set(DIP2, true, 0);
	ck_assert_str_eq(report(0), "11 interface missing");
	port_watch_forget(&watch);
	ck_assert_str_eq(report(1), "11 interface missing");
	end();
}
END_TEST

START_TEST(what_is_known_stays_through_changes_of_the_configuration)
{
	begin();
	set(DIP1, false, 0);
	set(DIP2, true, 0);
	ck_assert_str_eq(report(0), "11 interface missing");
	probe_store_apply(&store, test_put_dip("10.1.1.13", "host1", "vm3"));
	ck_assert_int_eq(port_watch_configure(&watch, &store, "host1"), 0);
	ck_assert(!port_watch_is_known(&watch));
	set("10.1.1.13", true, 1);
	ck_assert(port_watch_is_known(&watch));
	ck_assert_str_eq(report(1), "");
	end();
}
END_TEST

SUITE_MAIN("port_watch", a_port_that_is_missing_from_the_start_is_closed_at_once,
           a_vm_that_is_back_within_the_grace_keeps_its_place, another_leader_is_told_of_all_that_are_closed,
           what_is_known_stays_through_changes_of_the_configuration)
