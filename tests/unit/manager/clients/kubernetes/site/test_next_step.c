#include "manager/clients/kubernetes/core/site/next_step.h"
#include "tests/support/suite.h"

enum { LOST_S = 300 };

#define SITE .is_claimed = true, .is_published = true
#define FILES .has_files = true, .is_of_site = true, .is_member = true
#define LISTED .is_listed = true, .has_host = true
#define WORKING SITE, FILES, LISTED, .has_leader = true, .is_set_up = true, .is_tenants = true
#define SURVIVOR SITE, FILES, .has_manager = true, .is_manager_listed = true, .may_serve = true
#define ANSWERS .does_manager_answer = true, .n_answering = 1

static const struct {
	const char *what;
	struct site_member_facts facts;
	enum site_next_step wanted;
} cases[] = {
	{ "the first node", { .may_serve = true }, NEXT_FOUND },
	{ "a node without the labels", { .has_reported = true }, NEXT_AWAIT_SITE },
	{ "a new node beside others that may have a site", { .may_serve = true, .n_other_nodes_up = 1 }, NEXT_REPORT },
	{ "the same after its report",
	  { .may_serve = true, .has_reported = true, .n_other_nodes_up = 1 },
	  NEXT_AWAIT_SITE },
	{ "beside a node that never reports",
	  { .may_serve = true, .n_other_nodes_up = 1, .unpublished_s = SITE_DELETED_WAIT_S },
	  NEXT_FOUND },
	{ "a reinstalled manager", { SITE, .may_serve = true, .is_manager_listed = true }, NEXT_REPORT },
	{ "all were reinstalled",
	  { SITE, .may_serve = true, .has_reported = true, .stranded_s = SITE_DELETED_WAIT_S },
	  NEXT_FOUND },
	{ "a report that no longer holds", { SURVIVOR, .has_reported = true }, NEXT_REPORT },
	{ "a worker during an election", { SITE, FILES }, NEXT_AWAIT_LEADER },
	{ "a worker that may still renew", { WORKING, .expired_s = SITE_RENEWAL_WAIT_S - 1 }, NEXT_NOTHING },
	{ "an expired worker", { WORKING, .expired_s = SITE_RENEWAL_WAIT_S }, NEXT_RESET },
	{ "an expired manager", { WORKING, .is_manager_listed = true, .expired_s = SITE_RENEWAL_WAIT_S }, NEXT_JOIN },
	{ "the founder", { .is_claimed = true, .is_founding = true }, NEXT_INIT },
	{ "a founder with old files", { .is_claimed = true, .is_founding = true, .has_files = true }, NEXT_RESET },
	{ "beside the founder",
	  { .is_claimed = true, .has_founder = true, .may_serve = true, .n_other_nodes_up = 1 },
	  NEXT_AWAIT_SITE },
	{ "beside a founder that cannot start",
	  { .is_claimed = true, .may_serve = true, .n_other_nodes_up = 1, .unpublished_s = LOST_S },
	  NEXT_FOUND },
	{ "an emptied Secret, at a manager", { .has_files = true, .has_manager = true }, NEXT_REGISTER },
	{ "an emptied Secret, at another member",
	  { .has_files = true, .may_serve = true, .has_reported = true, .n_other_nodes = 1, .unpublished_s = LOST_S - 1 },
	  NEXT_AWAIT_SITE },
	{ "a new node", { SITE, .has_leader = true }, NEXT_JOIN },
	{ "a reinstalled node", { SITE, LISTED, .has_leader = true }, NEXT_REMOVE_FORMER },
	{ "a join whose answer was lost",
	  { SITE, LISTED, .has_leader = true, .has_files = true, .is_of_site = true },
	  NEXT_RESET },
	{ "a new member", { SITE, FILES, LISTED, .has_leader = true, .is_set_up = true }, NEXT_GIVE_TO_TENANT },
	{ "a founder whose agent has not started",
	  { SITE, FILES, .has_leader = true, .is_set_up = true },
	  NEXT_AWAIT_AGENT },
	{ "the founder's next pod", { SURVIVOR, .has_leader = true, .was_founder = true }, NEXT_INIT },
	{ "a founder whose manager was removed", { SITE, FILES, .has_leader = true, .was_founder = true }, NEXT_JOIN },
	{ "another address", { WORKING, .has_moved = true }, NEXT_RESET },
	{ "a removed node", { WORKING, .is_removed = true }, NEXT_RESET },
	{ "a manager without its data", { WORKING, .is_manager_listed = true, .has_lost_data = true }, NEXT_RESET },
	{ "the only manager without its data", { SURVIVOR, .has_lost_data = true, .stranded_s = LOST_S }, NEXT_FOUND },
	{ "a spare", { WORKING, .may_serve = true, .n_managers = 3 }, NEXT_NOTHING },
	{ "a spare that a pool selects", { WORKING, .may_serve = true, .needs_mux = true, .n_managers = 3 }, NEXT_JOIN },
	{ "a worker that a pool selects", { WORKING, .needs_mux = true, .n_managers = 3 }, NEXT_NOTHING },
	{ "a spare that is needed", { WORKING, .may_serve = true, .n_managers = 2 }, NEXT_JOIN },
	{ "a worker while a manager is missing", { WORKING, .n_managers = 2 }, NEXT_NOTHING },
	{ "a manager that restarts", { WORKING, .is_manager_listed = true }, NEXT_AWAIT_MANAGER },
	{ "a survivor, too early", { SURVIVOR, ANSWERS, .n_other_nodes = 1, .stranded_s = LOST_S - 1 }, NEXT_AWAIT_LEADER },
	{ "a survivor", { SURVIVOR, ANSWERS, .n_other_nodes = 1, .stranded_s = LOST_S }, NEXT_RECOVER },
	{ "a survivor of stopped kubelets",
	  { SURVIVOR, ANSWERS, .n_other_nodes_up = 1, .have_others_stopped = true },
	  NEXT_RECOVER },
	{ "a manager that hears another",
	  { SURVIVOR, ANSWERS, .hears_other_manager = true, .stranded_s = LOST_S },
	  NEXT_AWAIT_LEADER },
	{ "a manager that has yielded to a fenced one", { SURVIVOR, .has_left = true }, NEXT_REPORT },
	{ "a former manager that the Secret still lists", { SITE, FILES, .is_recorded = true }, NEXT_REPORT },
	{ "a fenced manager", { WORKING, .is_fenced = true }, NEXT_YIELD },
	{ "a survivor of deleted Nodes", { SURVIVOR, ANSWERS, .stranded_s = SITE_DELETED_WAIT_S }, NEXT_RECOVER },
	{ "the only manager does not start", { SURVIVOR, .stranded_s = LOST_S }, NEXT_AWAIT_LEADER },
	{ "the only manager has another address", { SURVIVOR, .has_moved = true, .stranded_s = LOST_S }, NEXT_FOUND },
	{ "all managers are lost",
	  { SITE, FILES, .may_serve = true, .n_other_nodes = 3, .stranded_s = LOST_S },
	  NEXT_FOUND },
};

START_TEST(each_situation_has_its_step)
{
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		struct site_member_facts f = cases[i].facts;
		f.lost_after_s = LOST_S;
		ck_assert_msg(site_next_step(&f) == cases[i].wanted, "%s: got step %d", cases[i].what, site_next_step(&f));
	}
}
END_TEST

static bool is_safe(const struct site_member_facts *f, enum site_next_step step)
{
	const bool has_data = f->has_files && f->has_manager && f->is_of_site && f->is_manager_listed && !f->has_moved;
	if (step == NEXT_RESET && !f->has_leader)
		return f->is_founding;
	if (step == NEXT_RECOVER)
		return !f->has_leader && f->n_other_nodes_up == 0 && f->stranded_s > 0;
	if (step == NEXT_FOUND && f->is_claimed && f->is_published)
		return !f->has_leader && f->n_other_nodes_up == 0 && f->stranded_s > 0 && f->n_answering == 0 && !has_data;
	return true;
}

START_TEST(no_facts_let_it_give_up_data_while_a_manager_may_be_alive)
{
	enum { N_FLAGS = 12, N_BITS = N_FLAGS + 4 };
	uint32_t n_recoveries = 0;
	for (uint32_t bits = 0; bits < 1u << N_BITS; bits++) {
		struct site_member_facts f = { .lost_after_s = LOST_S, .n_other_nodes = 2 };
		bool *const flags[N_FLAGS] = { &f.is_claimed, &f.is_published, &f.is_founding,       &f.may_serve,
			                           &f.has_files,  &f.is_of_site,   &f.has_manager,       &f.has_moved,
			                           &f.is_set_up,  &f.has_leader,   &f.is_manager_listed, &f.does_manager_answer };
		for (int i = 0; i < N_FLAGS; i++)
			*flags[i] = (bits >> i & 1) != 0;
		f.n_answering = bits >> N_FLAGS & 1;
		f.n_other_nodes_up = bits >> (N_FLAGS + 1) & 1;
		f.stranded_s = (uint64_t)(bits >> (N_FLAGS + 2) & 1) * LOST_S;
		f.unpublished_s = (uint64_t)(bits >> (N_FLAGS + 3) & 1) * LOST_S;
		if (!is_safe(&f, site_next_step(&f)))
			ck_abort_msg("the facts %#x lead to step %d", bits, site_next_step(&f));
		n_recoveries += site_next_step(&f) == NEXT_RECOVER;
	}
	ck_assert_uint_gt(n_recoveries, 0);
}
END_TEST

START_TEST(only_a_node_that_could_take_over_lists_the_others)
{
	ck_assert(site_may_take_over(&(struct site_member_facts){ SURVIVOR, ANSWERS }));
	ck_assert(site_may_take_over(&(struct site_member_facts){ SITE, .may_serve = true }));
	ck_assert(!site_may_take_over(&(struct site_member_facts){ SITE }));
	ck_assert(!site_may_take_over(&(struct site_member_facts){ SITE, .may_serve = true, .n_answering = 1 }));
	ck_assert(!site_may_take_over(&(struct site_member_facts){ .is_claimed = true, .may_serve = true }));
	ck_assert(!site_may_take_over(&(struct site_member_facts){ WORKING, ANSWERS }));
}
END_TEST

START_TEST(a_silent_manager_leaves_only_after_the_wait_and_for_a_successor)
{
	const struct site_member_facts f = { .lost_after_s = LOST_S, .n_answering = 2 };
	ck_assert(site_drops_manager(&f, LOST_S, 3));
	ck_assert(!site_drops_manager(&f, LOST_S - 1, 3));
	ck_assert(!site_drops_manager(&f, LOST_S, 2));
}
END_TEST

SUITE_MAIN("kubernetes-site", each_situation_has_its_step, no_facts_let_it_give_up_data_while_a_manager_may_be_alive,
           only_a_node_that_could_take_over_lists_the_others,
           a_silent_manager_leaves_only_after_the_wait_and_for_a_successor)
