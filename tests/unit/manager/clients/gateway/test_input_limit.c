// A job that has no room for the managers' answers must be safe to run again.
#include "tests/support/suite.h"

#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

static size_t n_allowed_bytes;

static bool has_room(size_t n_bytes, void *user)
{
	return n_bytes <= n_allowed_bytes;
}

START_TEST(a_client_without_room_changes_nothing_and_one_that_has_changed_something_goes_on)
{
	struct cluster cluster;
	struct store state = { 0 };
	struct error err = { 0 };
	uint64_t version = 0;
	cluster_begin(&cluster, 1);
	const uint64_t before = cluster_must(&cluster, "host host1 10.0.0.21");
	struct client *c = cluster.client;
	struct change_list changes = changes_of("host host2 10.0.0.22");
	client_limit_input(c, has_room, NULL);
	ck_assert_int_eq(client_query(c, query_all(OBJECT_HOST, 0), &state, &err), ERR_NO_MEMORY);
	n_allowed_bytes = SIZE_MAX;
	ck_assert_int_eq(client_command(c, &changes, &version, &err), ERR_NO_MEMORY);

	n_allowed_bytes = 0;
	client_limit_input(c, has_room, NULL);
	ck_assert_int_eq(client_command(c, &changes, &version, &err), 0);
	ck_assert_uint_eq(version, before + 1);
	ck_assert_int_eq(client_query(c, query_all(OBJECT_HOST, 0), &state, &err), 0);
	store_fini(&state);
	change_list_fini(&changes);
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("input limit", a_client_without_room_changes_nothing_and_one_that_has_changed_something_goes_on)
