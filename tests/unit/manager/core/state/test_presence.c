// A VIP's default weight, and the DIPs that keep their clients, as commands change them.
#include "tests/support/suite.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/objects.h"

#define VIP "vip 203.0.113.10 shop "
#define ATTACH(n, host) "dip 10.1.1." #n " " host " vm" #n " if" #n " 02:00:00:00:00:0" #n
#define BY_CLIENT VIP "web tcp 80 affinity=1 probe=80 "

struct step {
	const char *command;
	uint32_t weight;
	const char *keepers; // the last digit of each
};

// Also "stop dip ...", and "give DIP" to another tenant.
static void apply(struct cluster_state *s, const char *text)
{
	const bool is_stop = strncmp(text, "stop ", 5) == 0;
	struct state_command command = { .time_ms = TEST_TIME_MS };
	struct apply_result result;
	struct error err = { 0 };
	if (strncmp(text, "give ", 5) == 0) {
		struct change policy = test_put_policy(text + 5, "bank", "");
		ck_assert_int_eq(change_list_append(&command.changes, &policy), 0);
	} else {
		command = command_of(TEST_TIME_MS, is_stop ? text + 5 : text);
	}
	if (is_stop)
		command.changes.items[0].dip.move.step = MOVE_STOP;
	ck_assert_msg(cluster_state_apply(s, &command, &result, &err) == 0, "%s: %s", text, err.text);
	apply_result_fini(&result);
	state_command_fini(&command);
}

static void run(const struct step *steps)
{
	const struct ip_addr vip = addr_of("203.0.113.10");
	struct cluster_state s;
	ck_assert_int_eq(cluster_state_init(&s), 0);
	must_apply(&s, "schema 4 ; cluster 7 ; host host1 10.0.0.21 ; host host2 10.0.0.22");
	must_apply(&s, ATTACH(1, "host1") " ; " ATTACH(2, "host1") " ; " ATTACH(3, "host2"));
	for (; steps->command != NULL; steps++) {
		char keepers[10] = "";
		apply(&s, steps->command);
		replace_by_snapshot(&s);
		const struct vip_history *h = store_lookup_history(&s.store, &vip);
		const uint32_t weight = vip_history_weight(h, store_lookup_vip(&s.store, &vip));
		for (uint32_t i = 0; h != NULL && i < h->n_keepers; i++)
			keepers[i] = (char)('0' + h->keepers[i].bytes[15]);
		ck_assert_msg(weight == steps->weight && strcmp(keepers, steps->keepers) == 0, "%s: weight %u, keepers %s",
		              steps->command, weight, keepers);
	}
	cluster_state_fini(&s);
}

START_TEST(absent_dips_do_not_count_in_any_list)
{
	static const char *const lists[] = {
		VIP "web tcp 80 10.1.1.1:80 10.1.1.2:80 10.1.1.4:80 10.1.1.5:80 , again tcp 81 10.1.1.1:81 10.1.1.2:81",
		VIP "snat 10.1.1.1 10.1.1.2 10.1.1.4 10.1.1.5",
	};
	for (size_t i = 0; i < 2; i++)
		run((const struct step[]){
			{ lists[i], 4, "" },
			{ "schema 5", 2, "" },
			{ ATTACH(4, "host1") " ; " ATTACH(5, "host1"), 4, "" },
			{ "unhealthy 10.1.1.4 cause=missing", 3, "" },
			{ "stop " ATTACH(5, "host1"), 2, "" },
			{ "-unhealthy 10.1.1.4", 3, "" },
			{ "give 10.1.1.4", 2, "" },
			{ "-dip 10.1.1.1 ; -dip 10.1.1.2", 1, "" },
			{ NULL },
		});
}
END_TEST

START_TEST(drained_and_removed_dips_keep_clients_unless_they_have_failed)
{
	run((const struct step[]){
		{ BY_CLIENT "10.1.1.1:80 10.1.1.2:80 10.1.1.3:80", 3, "" },
		{ "schema 5", 3, "123" },
		{ "drain 10.1.1.1", 3, "123" },
		{ "gone host2 cause=silent", 3, "12" },
		{ "-gone host2", 3, "123" },
		{ "unhealthy 10.1.1.1 203.0.113.10 tcp 80 cause=refused", 3, "23" },
		{ BY_CLIENT "10.1.1.3:80", 1, "23" },
		{ "unhealthy 10.1.1.2 cause=missing", 1, "3" },
		{ VIP "web tcp 80 10.1.1.3:80", 1, "" },
		{ NULL },
	});
}
END_TEST

START_TEST(a_dip_that_is_no_longer_probed_keeps_no_clients)
{
	run((const struct step[]){
		{ BY_CLIENT "10.1.1.1:80 10.1.1.2:80 10.1.1.3:80", 3, "" },
		{ "schema 10", 3, "123" },
		{ "drain 10.1.1.2", 3, "123" },
		{ BY_CLIENT "10.1.1.2:80 10.1.1.3:80", 2, "23" },
		{ VIP "web tcp 80 affinity=1 10.1.1.3:80", 1, "23" },
		{ NULL },
	});
}
END_TEST

// Applies a command, and returns the last digit of each wanted server.
static const char *wanted_after(struct cluster_state *s, const char *command)
{
	static char digits[8];
	const struct ip_addr vip = addr_of("203.0.113.10");
	apply(s, command);
	replace_by_snapshot(s);
	const struct vip_history *h = store_lookup_history(&s->store, &vip);
	memset(digits, 0, sizeof digits);
	for (uint32_t i = 0; h != NULL && i < h->n_wanted; i++)
		digits[i] = (char)('0' + h->wanted[i].bytes[15] % 10);
	return digits;
}

START_TEST(a_history_names_the_servers_that_are_not_drained_from_schema_16_on)
{
	struct cluster_state s;
	ck_assert_int_eq(cluster_state_init(&s), 0);
	must_apply(&s, "schema 15 ; cluster 7 ; host host1 10.0.0.21 shared=1 ; host host2 10.0.0.22 shared=1");
	must_apply(&s, ATTACH(3, "host2"));
	must_apply(&s, VIP "web tcp 80 probe=80 10.0.0.21:80 10.0.0.22:80 10.1.1.3:80");
	ck_assert_str_eq(wanted_after(&s, "unhealthy 10.0.0.21 203.0.113.10 tcp 80 cause=refused"), "");
	ck_assert_str_eq(wanted_after(&s, "schema 16"), "12");
	ck_assert_str_eq(wanted_after(&s, "drain 10.0.0.21"), "2");
	ck_assert_str_eq(wanted_after(&s, "gone host2 cause=silent"), "2");
	ck_assert_str_eq(wanted_after(&s, "-drain 10.0.0.21"), "12");
	cluster_state_fini(&s);
}
END_TEST

SUITE_MAIN("presence", a_history_names_the_servers_that_are_not_drained_from_schema_16_on,
           a_dip_that_is_no_longer_probed_keeps_no_clients, absent_dips_do_not_count_in_any_list,
           drained_and_removed_dips_keep_clients_unless_they_have_failed)
