// The way back to an earlier version of a VIP, while others change it (manager/io/queries/versions_query.c).
#include "tests/support/suite.h"

#include <string.h>

#include "tests/unit/manager/inner_manager.h"
#include "tests/unit/manager/objects.h"

static struct inner_manager m;
static struct ip_addr vip;
static uint64_t first; // a version of it, that has one DIP; then come others with two

static uint64_t version(void)
{
	return m.server->machine.state.store.version;
}

static uint32_t n_dips(void)
{
	const struct vip_config *config = store_lookup_vip(&m.server->machine.state.store, &vip);
	return config != NULL ? config->endpoints[0].n_dips : 0;
}

static void begin(void)
{
	inner_manager_begin(&m);
	vip = addr_of("203.0.113.10");
	inner_manager_commit(&m, "host host1 10.0.0.21");
	inner_manager_commit(
		&m, "dip 10.1.1.11 host1 vm if1 02:00:00:00:00:01 ; dip 10.1.1.12 host1 vm if2 02:00:00:00:00:02 ; "
			"dip 10.1.1.13 host1 vm if3 02:00:00:00:00:03");
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	first = version();
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.1.12:80");
}

static struct message to_first(void)
{
	return (struct message){ .type = MESSAGE_VIP_EDIT_REQUEST,
		                     .vip_edit = { .vip = vip, .kind = VIP_EDIT_ROLLBACK, .to_version = first } };
}

START_TEST(nobody_elses_change_is_lost_that_comes_between_looking_and_rolling_back)
{
	struct inner_answer answer;
	struct message request;
	begin();
	request = to_first();
	inner_manager_hold_commands(true);
	inner_manager_ask(&m, &request, &answer);
	RUN_UNTIL(&m.loop, replica_has_waiting(m.server->replica));
	inner_manager_commit(&m, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 10.1.1.12:80 10.1.1.13:80");
	inner_manager_hold_commands(false);
	RUN_UNTIL(&m.loop, answer.n > 0);
	ck_assert_int_eq(answer.err.code, ERR_CONFLICT);
	ck_assert_msg(strstr(answer.err.text, "by operator/other") != NULL, "%s", answer.err.text);
	ck_assert_uint_eq(n_dips(), 3);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_vip_that_was_deleted_in_between_does_not_come_back)
{
	struct inner_answer answer;
	struct message request;
	begin();
	request = to_first();
	inner_manager_hold_commands(true);
	inner_manager_ask(&m, &request, &answer);
	RUN_UNTIL(&m.loop, replica_has_waiting(m.server->replica));
	inner_manager_commit(&m, "-vip 203.0.113.10");
	inner_manager_hold_commands(false);
	RUN_UNTIL(&m.loop, answer.n > 0);
	ck_assert_int_eq(answer.err.code, ERR_CONFLICT);
	ck_assert_uint_eq(n_dips(), 0);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_rollback_that_nobody_disturbs_is_made)
{
	struct inner_answer answer;
	struct message request;
	begin();
	request = to_first();
	inner_manager_ask(&m, &request, &answer);
	RUN_UNTIL(&m.loop, answer.n > 0);
	ck_assert_msg(answer.err.code == 0, "%s", answer.err.text);
	ck_assert_uint_eq(answer.reply.version, version());
	ck_assert_uint_eq(n_dips(), 1);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("rollback", nobody_elses_change_is_lost_that_comes_between_looking_and_rolling_back,
           a_vip_that_was_deleted_in_between_does_not_come_back, a_rollback_that_nobody_disturbs_is_made)
