// Which refusals become events, and what is remembered of them.
#include "common/model/conditions/conditions.h"
#include "manager/core/health/foreign_nodes.h"
#include "manager/core/health/refused_peers.h"

#include <string.h>

#include "tests/support/suite.h"

#define S 1000000ull
#define BEGIN 1000 // seconds
#define EXPIRED "certificate refused: expired on 2026-12-01 (agent/host1)"

static struct refused_peers peers;
static struct cluster_event event;

static struct ip_addr addr_of(uint32_t i)
{
	char text[IP_ADDR_TEXT_BYTES];
	struct ip_addr addr;
	ck_assert(text_format(text, sizeof text, "10.0.1.%u", i));
	ck_assert_int_eq(ip_addr_parse(text, &addr, NULL), 0);
	return addr;
}

static bool note(uint64_t second, uint32_t i, const char *cause)
{
	struct ip_addr addr = addr_of(i);
	return refused_peers_note(&peers, mono_from_us((BEGIN + second) * S), &addr, EVENT_CONNECTION_REFUSED,
	                          "10.0.1.1:4711", cause, &event);
}

static const struct refused_peer *lookup(uint64_t second, uint32_t i)
{
	struct ip_addr addr = addr_of(i);
	return refused_peers_lookup(&peers, mono_from_us((BEGIN + second) * S), &addr);
}

START_TEST(who_comes_again_each_second_is_told_of_once_an_hour)
{
	uint32_t n = 0;
	peers = (struct refused_peers){ 0 };
	ck_assert(note(0, 1, EXPIRED));
	ck_assert_str_eq(event.what, "connection-refused");
	ck_assert_str_eq(event.object, "10.0.1.1:4711");
	ck_assert_str_eq(event.cause, EXPIRED);
	for (uint64_t second = 1; second < 3 * 3600; second++)
		n += note(second, 1, EXPIRED);
	ck_assert_uint_eq(n, 2);
	ck_assert(note(3 * 3600, 1, "another reason"));
}
END_TEST

START_TEST(many_peers_share_an_event_in_ten_seconds)
{
	uint32_t n = 0;
	peers = (struct refused_peers){ 0 };
	for (uint64_t second = 0; second < 30; second++)
		for (uint32_t i = 0; i < 4; i++)
			n += note(second, i, EXPIRED);
	ck_assert_uint_eq(n, 3);
	ck_assert_ptr_nonnull(strstr(event.cause, EXPIRED "; "));
	ck_assert_ptr_nonnull(strstr(event.cause, " before it"));
}
END_TEST

START_TEST(a_reason_that_changes_right_after_an_event_is_told_when_there_may_be_another)
{
	peers = (struct refused_peers){ 0 };
	ck_assert(note(0, 1, EXPIRED));
	ck_assert(!note(REFUSED_SPACING_S - 1, 1, "another reason"));
	ck_assert(note(REFUSED_SPACING_S, 1, "another reason"));
	ck_assert(!note(2 * REFUSED_SPACING_S, 1, "another reason"));
}
END_TEST

START_TEST(the_reason_is_known_for_a_while)
{
	peers = (struct refused_peers){ 0 };
	ck_assert_ptr_null(lookup(0, 1));
	ck_assert(note(0, 1, EXPIRED));
	ck_assert_str_eq(lookup(REFUSED_FRESH_S - 1, 1)->cause, EXPIRED);
	(void)note(REFUSED_FRESH_S - 1, 1, EXPIRED);
	ck_assert_uint_eq(lookup(REFUSED_FRESH_S, 1)->since.us, BEGIN * S);
	ck_assert_ptr_null(lookup(REFUSED_FRESH_S - 1, 2));
	ck_assert_ptr_null(lookup(2 * REFUSED_FRESH_S, 1));
}
END_TEST

START_TEST(the_peer_that_was_refused_longest_ago_makes_room)
{
	peers = (struct refused_peers){ 0 };
	for (uint32_t i = 0; i < REFUSED_PEERS_MAX; i++)
		(void)note(i == 7 ? 0 : 5, i, EXPIRED);
	(void)note(6, 200, "new");
	ck_assert_uint_eq(peers.n, REFUSED_PEERS_MAX);
	ck_assert_ptr_null(lookup(6, 7));
	ck_assert_ptr_nonnull(lookup(6, 8));
	ck_assert_str_eq(lookup(6, 200)->cause, "new");
}
END_TEST

START_TEST(the_cause_of_a_mark_begins_with_the_reason)
{
	char cause[CAUSE_BYTES] = "agent not connected for 2.0 s; muxes reach it";
	peers = (struct refused_peers){ 0 };
	ck_assert(note(0, 1, EXPIRED));
	refused_peer_add_to_cause(lookup(0, 1), cause);
	ck_assert_str_eq(cause,
	                 "certificate refused: expired on 2026-12-01; agent not connected for 2.0 s; muxes reach it");
}
END_TEST

// So many hosts of another cluster try once a second. True: one of them may join.
static bool try_foreign(struct foreign_nodes *f, uint32_t n_hosts, struct own_nodes own, uint32_t seconds)
{
	char name[NAME_BYTES];
	bool joins = false;
	for (uint32_t s = 0; s < seconds; s++) {
		for (uint32_t i = 0; i < n_hosts; i++) {
			(void)text_format(name, sizeof name, "host%u", i);
			joins |= foreign_nodes_on_attempt(f, &(struct foreign_attempt){ .name = name }, own);
		}
		foreign_nodes_step(f, own);
	}
	return joins;
}

START_TEST(a_stray_node_blocks_nothing_and_joins_a_cluster_in_service)
{
	struct foreign_nodes f = { 0 };
	const struct own_nodes own = { 1, 1, true };
	const struct own_nodes of_new_leader = { 0, 1, true };
	ck_assert(!try_foreign(&f, 1, of_new_leader, 1) && !foreign_nodes_need_restore(&f, of_new_leader));
	ck_assert(!try_foreign(&f, 0, own, FOREIGN_FORGET_S + FOREIGN_SETTLE_S));
	ck_assert_uint_eq(foreign_nodes_count(&f), 0);
	ck_assert(!try_foreign(&f, 1, own, FOREIGN_WAIT_S) && !foreign_nodes_need_restore(&f, own));
	ck_assert(try_foreign(&f, 1, own, 1));
	foreign_nodes_fini(&f);
}
END_TEST

START_TEST(the_nodes_of_a_lost_cluster_wait_however_many_others_join)
{
	struct foreign_nodes f = { 0 };
	const struct own_nodes few = { 1, 50, true };
	ck_assert(!try_foreign(&f, 0, few, 100)); // they are cut off at first
	ck_assert(!try_foreign(&f, 2, few, 100) && foreign_nodes_need_restore(&f, few));
	ck_assert(!try_foreign(&f, 2, (struct own_nodes){ 48, 50, true }, 100));
	foreign_nodes_fini(&f);
}
END_TEST

START_TEST(a_host_that_a_pipeline_has_added_again_does_not_hide_the_loss)
{
	struct foreign_nodes f = { 0 };
	const struct own_nodes own = { .n_registered = 1, .has_vips = true };
	ck_assert(!foreign_nodes_on_attempt(&f, &(struct foreign_attempt){ .name = "host1", .is_registered = true }, own));
	ck_assert(foreign_nodes_need_restore(&f, own));
	foreign_nodes_fini(&f);
}
END_TEST

SUITE_MAIN("refused-peers", a_host_that_a_pipeline_has_added_again_does_not_hide_the_loss,
           the_cause_of_a_mark_begins_with_the_reason, who_comes_again_each_second_is_told_of_once_an_hour,
           many_peers_share_an_event_in_ten_seconds,
           a_reason_that_changes_right_after_an_event_is_told_when_there_may_be_another,
           the_reason_is_known_for_a_while, the_peer_that_was_refused_longest_ago_makes_room,
           a_stray_node_blocks_nothing_and_joins_a_cluster_in_service,
           the_nodes_of_a_lost_cluster_wait_however_many_others_join)
