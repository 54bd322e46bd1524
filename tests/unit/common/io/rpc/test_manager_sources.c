#include "common/base/text.h"
#include "common/io/rpc/manager_sources.h"
#include "tests/support/suite.h"

static struct manager_sources sources;

static bool reaches(uint32_t manager, bool is_in_fabric, enum manager_attempt otherwise)
{
	char address[ENDPOINT_TEXT_BYTES];
	(void)text_format(address, sizeof address, "10.0.8.%u:7400", manager);
	const bool is_right = manager_sources_is_bound(&sources, address) == is_in_fabric;
	manager_sources_on_attempt(&sources, address, is_right ? ATTEMPT_ANSWERED : otherwise);
	return is_right;
}

START_TEST(managers_behind_the_login_nic_cost_no_attempt_even_after_their_restart)
{
	sources = (struct manager_sources){ 0 };
	ck_assert(reaches(1, false, ATTEMPT_UNANSWERED));
	manager_sources_on_attempt(&sources, "10.0.8.1:7400", ATTEMPT_REFUSED);
	ck_assert(reaches(1, false, ATTEMPT_UNANSWERED));
	manager_sources_on_attempt(&sources, "10.0.8.1:7400", ATTEMPT_UNANSWERED);
	ck_assert(reaches(2, false, ATTEMPT_UNANSWERED));
}
END_TEST

START_TEST(managers_in_the_fabric_cost_one_attempt_in_all)
{
	sources = (struct manager_sources){ 0 };
	ck_assert(!reaches(0, true, ATTEMPT_UNANSWERED));
	for (uint32_t i = 1; i <= 2 * MANAGER_SOURCES_MAX; i++)
		ck_assert(reaches(i, true, ATTEMPT_UNANSWERED));
}
END_TEST

START_TEST(each_manager_is_reached_in_the_second_round_wherever_the_others_are)
{
	sources = (struct manager_sources){ 0 };
	for (uint32_t i = 0; i < MANAGER_SOURCES_MAX; i++)
		(void)reaches(i, i % 2 == 0, i % 3 == 0 ? ATTEMPT_REFUSED : ATTEMPT_UNANSWERED);
	for (uint32_t i = 0; i < MANAGER_SOURCES_MAX; i++)
		ck_assert(reaches(i, i % 2 == 0, ATTEMPT_UNANSWERED));
}
END_TEST

SUITE_MAIN("manager-sources", managers_behind_the_login_nic_cost_no_attempt_even_after_their_restart,
           managers_in_the_fabric_cost_one_attempt_in_all,
           each_manager_is_reached_in_the_second_round_wherever_the_others_are)
