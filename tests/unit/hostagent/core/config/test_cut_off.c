// When an attachment is taken back, as managers are heard or not.
#include "hostagent/core/config/cut_off.h"

#include "tests/support/suite.h"
#include "tests/support/vip_builder.h"

static struct cut_off c;

static struct mono_time at(uint32_t s)
{
	return mono_from_us((1000ULL + s) * 1000000);
}

static void attach(const char *dip, const char *before, uint32_t s)
{
	struct change now = test_put_dip(dip, "host1", "eth1");
	struct change then = test_put_dip(dip, "host1", before != NULL ? before : "");
	cut_off_on_attach(&c, &now.dip, before != NULL ? &then.dip : NULL, at(s));
}

// One step a second; `heard`: until when managers are heard. "12 back, 22 put": the verdicts that came, and when.
static const char *run(uint32_t from_s, uint32_t to_s, uint32_t heard_s, uint32_t again_s)
{
	static const char *const names[] = { "", "back", "proven", "put", "again", "cleared" };
	static char text[256];
	text[0] = '\0';
	for (uint32_t s = from_s; s <= to_s; s++) {
		uint32_t n;
		const struct mono_time heard = s >= again_s ? at(s) : at(s < heard_s ? s : heard_s);
		const enum cut_off_verdict v = cut_off_step(&c, heard, at(s), &n);
		const size_t used = strlen(text);
		if (v != CUT_OFF_NOT)
			(void)text_format(text + used, sizeof text - used, "%s%u %s %u", used > 0 ? ", " : "", s, names[v], n);
	}
	return text;
}

START_TEST(what_cuts_the_host_off_is_taken_back_and_stays_so_when_that_helped)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", NULL, 5);
	ck_assert_str_eq(run(5, 16, 5, 16), "15 back 1, 16 again 1");
	ck_assert_str_eq(run(17, 40, 16, 27), "26 back 1, 27 proven 1");
	attach("10.1.1.12", NULL, 41);
	ck_assert_str_eq(run(41, 53, 42, 53), "52 back 1, 53 again 1"); // the next one likewise
	ck_assert_str_eq(run(54, 80, 53, 64), "63 back 1, 64 proven 1");
}
END_TEST

START_TEST(an_outage_just_after_an_attachment_detaches_no_vm)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", NULL, 5);
	ck_assert_str_eq(run(5, 60, 5, 16), "15 back 1, 16 again 1, 18 cleared 1");
}
END_TEST

START_TEST(a_port_that_opens_late_is_suspected_from_then_on)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", NULL, 5);
	ck_assert_str_eq(run(5, 6, 6, 100), "");
	cut_off_on_port(&c, at(6));
	ck_assert_str_eq(run(7, 18, 7, 100), "17 back 1");
}
END_TEST

START_TEST(an_agent_that_stood_still_does_not_blame_an_attachment)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", NULL, 5);
	ck_assert_str_eq(run(5, 6, 5, 100), "");
	ck_assert_str_eq(run(20, 60, 5, 21), ""); // it hears the managers as soon as it runs
	attach("10.1.1.12", NULL, 60);
	ck_assert_str_eq(run(80, 91, 60, 91), "90 back 1, 91 again 1"); // one that really is cut off
	ck_assert_str_eq(run(92, 110, 91, 102), "101 back 1, 102 proven 1");
}
END_TEST

START_TEST(what_was_not_the_cause_is_put_back)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", NULL, 5);
	ck_assert_str_eq(run(5, 100, 6, 100), "16 back 1, 26 put 1"); // once, however long it lasts
}
END_TEST

START_TEST(managers_that_die_by_themselves_change_nothing)
{
	c = (struct cut_off){ 0 };
	ck_assert_str_eq(run(0, 60, 3, 100), ""); // nothing was attached
	attach("10.1.1.11", NULL, 60);
	ck_assert_str_eq(run(60, 200, 63, 300), ""); // they were heard afterwards
	for (int i = 0; i <= CUT_OFF_MAX; i++)
		attach("10.1.1.11", NULL, 200);
	ck_assert_str_eq(run(200, 300, 200, 400), ""); // which of them?
	ck_assert_str_eq(run(300, 301, 301, 300), "");
	attach("10.1.1.11", NULL, 301);
	ck_assert_str_eq(run(301, 312, 301, 400), "311 back 1"); // these are forgotten by then
}
END_TEST

START_TEST(an_attachment_is_undone_to_what_was_there_before)
{
	c = (struct cut_off){ 0 };
	attach("10.1.1.11", "vnet0", 0);
	attach("10.1.1.12", NULL, 0);
	struct change undo = cut_off_undo(&c.suspects[0]);
	ck_assert(!undo.is_delete);
	ck_assert_str_eq(undo.dip.interface, "vnet0");
	undo = cut_off_undo(&c.suspects[1]);
	ck_assert(undo.is_delete && undo.key.kind == OBJECT_DIP);
	const struct change redo = cut_off_redo(&c.suspects[1]);
	ck_assert_str_eq(redo.dip.interface, "eth1");
}
END_TEST

SUITE_MAIN("cut_off", an_outage_just_after_an_attachment_detaches_no_vm,
           what_cuts_the_host_off_is_taken_back_and_stays_so_when_that_helped,
           a_port_that_opens_late_is_suspected_from_then_on, what_was_not_the_cause_is_put_back,
           an_agent_that_stood_still_does_not_blame_an_attachment, managers_that_die_by_themselves_change_nothing,
           an_attachment_is_undone_to_what_was_there_before)
