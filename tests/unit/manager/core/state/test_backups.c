// Backups at the leader: who gets new connections, as commands change the health of an endpoint's DIPs.
#include "manager/core/state/vip_health.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop "
#define DIPS "10.1.1.1:80 10.1.1.2:80 10.1.1.3:80! 10.1.1.4:80!"
#define WEB(options) "web tcp 80 probe=80 " options DIPS
#define ATTACH(n) "dip 10.1.1." #n " host" #n " vm" #n " if" #n " 02:00:00:00:00:0" #n
#define HEALTH(n) "unhealthy 10.1.1." #n " 203.0.113.10 tcp 80"
#define RUN(...) run((const struct step[]){ __VA_ARGS__, { NULL } })

static struct cluster_state state;

static void begin(void)
{
	ck_assert_int_eq(cluster_state_init(&state), 0);
	must_apply(&state, "schema 16 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22 ; host host3 10.0.0.23 ; "
	                   "host host4 10.0.0.24");
	must_apply(&state, ATTACH(1) " ; " ATTACH(2) " ; " ATTACH(3) " ; " ATTACH(4));
}

static const struct vip_config *the_vip(void)
{
	return store_vip(&state.store, 0);
}

static const struct endpoint_history *the_history(void)
{
	return vip_history_lookup(store_lookup_history(&state.store, &the_vip()->vip), 6, 80);
}

// Returns the last digits of the DIPs that get new connections and of the idle backups, such as "12/34".
static const char *describe(void)
{
	static char text[16];
	const struct endpoint *e = the_vip()->endpoints;
	const struct endpoint_history *h = the_history();
	size_t n = 0;
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (h == NULL || generation_has_dip(endpoint_history_present(h), &e->dips[i].dip))
			text[n++] = (char)('0' + e->dips[i].dip.bytes[15]);
	text[n++] = '/';
	for (uint32_t i = 0; i < e->n_dips; i++)
		if (endpoint_history_is_idle_backup(h, &e->dips[i].dip))
			text[n++] = (char)('0' + e->dips[i].dip.bytes[15]);
	text[n] = '\0';
	return text;
}

static int count_open_events(void)
{
	int n = 0;
	for (const struct cluster_event *e = event_ring_after(&state.events, 0); e != NULL;
	     e = event_ring_after(&state.events, e->seq))
		n += (strcmp(e->what, "backups-serve") == 0) - (strcmp(e->what, "backups-serve-over") == 0);
	return n;
}

struct step {
	const char *command;
	const char *dips; // as `describe` has them
	const char *health;
};

static void run(const struct step *steps)
{
	char text[VIP_HEALTH_TEXT_BYTES];
	begin();
	for (; steps->command != NULL; steps++) {
		must_apply(&state, steps->command);
		replace_by_snapshot(&state);
		const struct vip_health h = vip_health_of(&state.store, the_vip());
		ck_assert_msg(strcmp(describe(), steps->dips) == 0, "%s: %s", steps->command, describe());
		ck_assert_str_eq(vip_health_format(&h, text), steps->health);
		ck_assert_int_eq(count_open_events(), strstr(text, "on backups") != NULL);
	}
	cluster_state_fini(&state);
}

START_TEST(backups_serve_only_while_no_other_dip_is_eligible)
{
	RUN({ VIP WEB(""), "12/34", "2 of 4, 2 as backup" }, { HEALTH(1), "2/34", "1 of 4, 2 as backup" },
	    { "drain 10.1.1.2", "34/", "2 of 4, on backups" }, { HEALTH(3), "4/", "1 of 4, on backups" },
	    { "-" HEALTH(1), "1/4", "1 of 4, 1 as backup" }, { "-dip 10.1.1.1", "4/", "1 of 4, on backups" });
}
END_TEST

START_TEST(below_the_minimum_they_serve_beside_the_others)
{
	RUN({ VIP WEB("min=2 "), "12/34", "2 of 4, 2 as backup" }, { "gone host2", "134/", "3 of 4, on backups" },
	    { "-gone host2", "12/34", "2 of 4, 2 as backup" }, { VIP WEB("min=3 "), "1234/", "4 of 4, on backups" });
}
END_TEST

START_TEST(an_endpoint_fails_open_to_its_backups_last)
{
	RUN({ VIP WEB(""), "12/34", "2 of 4, 2 as backup" },
	    { HEALTH(1) " ; " HEALTH(2) " ; " HEALTH(3) " ; " HEALTH(4), "12/", "down" },
	    { "gone host1 ; -dip 10.1.1.2", "34/", "down" });
}
END_TEST

START_TEST(backups_keep_their_clients_when_the_managers_lose_all_hosts)
{
	RUN({ VIP WEB("") " ; " HEALTH(1) " ; " HEALTH(2), "34/", "2 of 4, on backups" },
	    { "gone host1 ; gone host2 ; gone host3 ; gone host4", "34/", "down" });
}
END_TEST

START_TEST(the_backups_stay_when_the_last_other_dip_is_removed)
{
	RUN({ VIP WEB(""), "12/34", "2 of 4, 2 as backup" }, { VIP "web tcp 80 10.1.1.3:80!", "3/", "1 of 1, on backups" });
}
END_TEST

START_TEST(a_healthy_backup_keeps_a_vip_from_refusing_and_from_being_withdrawn)
{
	static const char *const vips[] = { VIP "refuse=1 " WEB(""), VIP "withdraw=1 " WEB("") };
	for (size_t i = 0; i < 2; i++) {
		begin();
		must_apply(&state, vips[i]);
		must_apply(&state, HEALTH(1) " ; " HEALTH(2) " ; " HEALTH(3));
		ck_assert(!vip_history_is_down(store_history(&state.store, 0), the_history()));
		must_apply(&state, HEALTH(4));
		ck_assert(vip_history_is_down(store_history(&state.store, 0), the_history()));
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(a_backup_starts_slowly_only_beside_others_and_stays_in_the_history)
{
	const struct ip_addr backup = addr_of("10.1.1.3");
	begin();
	must_apply(&state, VIP WEB("slow=60 "));
	must_apply(&state, HEALTH(1) " ; " HEALTH(2));
	must_apply(&state, "-" HEALTH(1) " ; -" HEALTH(2));
	ck_assert_uint_eq(the_history()->n_starts, 0);
	ck_assert(vip_history_has_dip(store_history(&state.store, 0), &backup));
	must_apply(&state, VIP WEB("slow=60 min=2 ") " ; " HEALTH(2));
	ck_assert_ptr_nonnull(endpoint_history_lookup_start(the_history(), &backup));
	cluster_state_fini(&state);
}
END_TEST

START_TEST(an_idle_backup_is_no_fault_also_for_a_reader_that_has_only_the_document)
{
	static const char *const vips[] = { VIP WEB(""), VIP WEB("min=3 ") };
	for (size_t i = 0; i < 2; i++) {
		begin();
		must_apply(&state, vips[i]);
		const struct vip_health known = vip_health_of(&state.store, the_vip());
		const struct vip_health assumed = vip_health_among(&(struct store){ 0 }, the_vip());
		ck_assert_int_eq(vip_health_grade(&known), GRADE_WHOLE);
		ck_assert_uint_eq(assumed.n_fit, known.n_fit);
		ck_assert_uint_eq(assumed.n_idle_backups, known.n_idle_backups);
		ck_assert_uint_eq(assumed.n_serving_backups, known.n_serving_backups);
		cluster_state_fini(&state);
	}
}
END_TEST

// Each DIP is well, unhealthy, on a host that is gone, or detached.
START_TEST(in_every_combination_of_faults_the_eligible_dips_follow_the_rule)
{
	static const char *const faults[] = { NULL, "unhealthy 10.1.1.%d 203.0.113.10 tcp 80", "gone host%d",
		                                  "-dip 10.1.1.%d" };
	for (int facts = 0; facts < 3 << 8; facts++) {
		char command[128];
		char well[2][3] = { "", "" }; // the ordinary DIPs, and the backups
		const size_t min_backends = (size_t)(facts >> 8) + 1;
		begin();
		ck_assert(text_format(command, sizeof command, VIP WEB("min=%zu "), min_backends));
		must_apply(&state, command);
		for (int i = 0; i < 4; i++) {
			const char *fault = faults[facts >> 2 * i & 3];
			if (fault == NULL) {
				well[i / 2][strlen(well[i / 2])] = (char)('1' + i);
				continue;
			}
			const char *digit = strchr(fault, '%');
			ck_assert(text_format(command, sizeof command, "%.*s%d%s", (int)(digit - fault), fault, i + 1, digit + 2));
			must_apply(&state, command);
		}
		const bool are_needed = strlen(well[0]) < min_backends;
		ck_assert(text_format(command, sizeof command, are_needed ? "%s%s/" : "%s/%s", well[0], well[1]));
		if (strcmp(command, "/") != 0)
			ck_assert_str_eq(describe(), command);
		cluster_state_fini(&state);
	}
}
END_TEST

SUITE_MAIN("backups", backups_serve_only_while_no_other_dip_is_eligible, below_the_minimum_they_serve_beside_the_others,
           an_endpoint_fails_open_to_its_backups_last, backups_keep_their_clients_when_the_managers_lose_all_hosts,
           the_backups_stay_when_the_last_other_dip_is_removed,
           a_healthy_backup_keeps_a_vip_from_refusing_and_from_being_withdrawn,
           a_backup_starts_slowly_only_beside_others_and_stays_in_the_history,
           an_idle_backup_is_no_fault_also_for_a_reader_that_has_only_the_document,
           in_every_combination_of_faults_the_eligible_dips_follow_the_rule)
