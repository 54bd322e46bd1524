// Memory that runs out in the middle of a command, of a snapshot, of a restore: the state machine either does it, or says that it cannot; then the
// program ends, and what it finds on its disk brings it to the state of the others.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "manager/io/machine.h"
#include "tests/unit/manager/objects.h"

struct bytes {
	uint8_t *data;
	size_t n;
};

static const char *const commands[] = {
	"cluster 7 ; manager 1 10.0.0.11:7400 10.0.0.11:7401",
	"mux mux1 10.0.0.31 ; host host1 10.0.0.21 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01",
	"vip 203.0.113.10 shop web tcp 80 10.1.1.11:8080 10.1.1.12:8080 , snat 10.1.1.11",
	"vip 203.0.113.10 shop web tcp 80 10.1.1.12:8080 , snat 10.1.1.11",
	"request 10.1.1.11 1 16",
	"settings 60 log=600 gone=10 rate=5",
	"vip 203.0.113.11 shop web tcp 80 10.1.1.13:8080 ; part 77 0",
	"vip 203.0.113.12 shop web tcp 80 10.1.1.13:8080 ; commit 77 1",
	"event mux-up mux1",
	"-vip 203.0.113.10",
	"-vip 203.0.113.99", // refused
};
enum { N = sizeof commands / sizeof *commands };

static struct bytes entries[N]; // as they are in the log

static void begin(void)
{
	for (uint32_t i = 0; i < N; i++) {
		struct state_command command = command_of(TEST_TIME_MS + i * 1000, commands[i]);
		ck_assert_int_eq(command_encode(&command, &entries[i].data, &entries[i].n), 0);
		state_command_fini(&command);
	}
}

static void end(void)
{
	for (uint32_t i = 0; i < N; i++)
		memory_free(entries[i].data);
}

static int apply(struct machine *m, const struct bytes *bytes)
{
	struct replica_machine r = machine_callbacks(m);
	struct replica_entry entry = { .bytes = bytes->data, .n = bytes->n, .index = 7 };
	struct error err = { 0 };
	uint64_t version;
	return r.apply(&entry, &version, &err, r.user);
}

static struct bytes snapshot_of(struct machine *m)
{
	struct replica_machine r = machine_callbacks(m);
	struct bytes b;
	ck_assert_int_eq(r.snapshot(&b.data, &b.n, r.user), 0);
	return b;
}

static void restart_from(struct machine *m, const struct bytes *snapshot)
{
	struct replica_machine r = machine_callbacks(m);
	struct error err = { 0 };
	ck_assert_int_eq(r.restore(snapshot->data, snapshot->n, &err, r.user), 0);
}

static void assert_state_is(struct machine *m, const struct bytes *want)
{
	struct bytes got = snapshot_of(m);
	ck_assert_uint_eq(got.n, want->n);
	ck_assert_mem_eq(got.data, want->data, want->n);
	memory_free(got.data);
}

START_TEST(a_command_for_which_there_is_no_memory_is_carried_out_after_a_restart_as_by_the_others)
{
	struct machine other;
	begin();
	ck_assert_int_eq(machine_init(&other, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < N; i++) {
		struct bytes before = snapshot_of(&other);
		int want_code = apply(&other, &entries[i]);
		struct bytes after = snapshot_of(&other);
		int code = ERR_NO_MEMORY;
		for (uint64_t n = 0; code == ERR_NO_MEMORY; n++) {
			struct machine m;
			ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
			restart_from(&m, &before);
			memory_fail_after(n);
			code = apply(&m, &entries[i]);
			memory_fail_after(UINT64_MAX);
			if (code == ERR_NO_MEMORY) { // the program ends here, and starts again
				machine_fini(&m);
				ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
				restart_from(&m, &before);
				ck_assert_int_eq(apply(&m, &entries[i]), want_code);
			}
			assert_state_is(&m, &after);
			machine_fini(&m);
		}
		ck_assert_int_eq(code, want_code);
		memory_free(before.data);
		memory_free(after.data);
	}
	machine_fini(&other);
	end();
}
END_TEST

START_TEST(a_snapshot_for_which_there_is_no_memory_is_not_made_and_leaves_the_state)
{
	struct machine m;
	begin();
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < N; i++)
		(void)apply(&m, &entries[i]);
	struct bytes want = snapshot_of(&m);
	struct replica_machine r = machine_callbacks(&m);
	int code = ERR_NO_MEMORY;
	for (uint64_t n = 0; code != 0; n++) {
		struct bytes got = { 0 };
		memory_fail_after(n);
		code = r.snapshot(&got.data, &got.n, r.user);
		memory_fail_after(UINT64_MAX);
		ck_assert(code == 0 || code == ERR_NO_MEMORY);
		if (code == 0)
			memory_free(got.data);
		assert_state_is(&m, &want);
	}
	memory_free(want.data);
	machine_fini(&m);
	end();
}
END_TEST

START_TEST(a_snapshot_that_there_is_no_memory_to_restore_leaves_the_state_as_it_was)
{
	struct machine m;
	struct machine full;
	struct error err = { 0 };
	begin();
	ck_assert_int_eq(machine_init(&full, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < N; i++)
		(void)apply(&full, &entries[i]);
	struct bytes image = snapshot_of(&full);
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	ck_assert_int_eq(apply(&m, &entries[0]), 0);
	struct bytes before = snapshot_of(&m);
	struct replica_machine r = machine_callbacks(&m);
	int code = ERR_NO_MEMORY;
	for (uint64_t n = 0; code != 0; n++) {
		memory_fail_after(n);
		code = r.restore(image.data, image.n, &err, r.user);
		memory_fail_after(UINT64_MAX);
		ck_assert(code == 0 || code == ERR_NO_MEMORY);
		assert_state_is(&m, code == 0 ? &image : &before);
	}
	memory_free(image.data);
	memory_free(before.data);
	machine_fini(&m);
	machine_fini(&full);
	end();
}
END_TEST

START_TEST(a_snapshot_holds_the_state_at_its_freezing_whatever_follows)
{
	begin();
	for (uint32_t at = 0; at < N; at++) {
		struct machine m;
		ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
		const struct replica_machine r = machine_callbacks(&m);
		struct bytes empty = snapshot_of(&m);
		for (uint32_t i = 0; i < at; i++)
			(void)apply(&m, &entries[i]);
		struct bytes want = snapshot_of(&m);
		ck_assert_int_eq(r.freeze(r.user), 0);
		for (uint32_t i = at; i < N; i++)
			(void)apply(&m, &entries[i]);
		restart_from(&m, &empty);
		assert_state_is(&m, &want);
		r.thaw(r.user);
		memory_free(want.data);
		memory_free(empty.data);
		machine_fini(&m);
	}
	end();
}
END_TEST

START_TEST(a_follower_keeps_only_who_may_connect_while_it_loads_a_snapshot)
{
	struct machine m;
	struct error err = { 0 };
	struct change standing = { .standing.id.bytes = { 1 } };
	standing.key = object_key_of(OBJECT_STANDING, &standing.standing);
	begin();
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < N; i++)
		(void)apply(&m, &entries[i]);
	struct bytes image = snapshot_of(&m);
	ck_assert_int_eq(store_apply(&m.state.store, &standing), 0);
	const struct replica_machine r = machine_callbacks(&m);
	r.shed(r.user);
	ck_assert_int_eq(r.load(image.data, image.n, &err, r.user), 0);
	ck_assert_uint_eq(m.state.store.vips.n + m.state.store.dips.n, 0);
	ck_assert(m.state.store.has_cluster && m.state.store.managers.n == 1 && m.state.store.standings.n == 1);
	memory_fail_after(0); // all work is done
	restart_from(&m, &image);
	memory_fail_after(UINT64_MAX);
	assert_state_is(&m, &image);
	memory_free(image.data);
	machine_fini(&m);
	end();
}
END_TEST

// ---- a backup that is restored ----

static struct bytes part_entry(const struct bytes *image, uint64_t id, uint32_t part, size_t from, size_t to)
{
	struct bytes b;
	struct state_command command = { .time_ms = TEST_TIME_MS };
	command.restore = (struct state_part){ .id = id, .part = part, .is_last = to == image->n };
	command.restore.bytes = image->data + from;
	command.restore.n_bytes = to - from;
	ck_assert_int_eq(command_encode(&command, &b.data, &b.n), 0);
	return b;
}

START_TEST(parts_of_a_backup_take_effect_together_and_survive_a_restart_in_between)
{
	struct machine full;
	struct machine m;
	begin();
	ck_assert_int_eq(machine_init(&full, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < 3; i++)
		ck_assert_int_eq(apply(&full, &entries[i]), 0);
	struct bytes image = snapshot_of(&full);
	struct bytes parts[] = { part_entry(&image, 5, 0, 0, 100), part_entry(&image, 5, 1, 100, 200),
		                     part_entry(&image, 5, 2, 200, image.n), part_entry(&image, 6, 1, 0, 10) };
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	ck_assert_int_eq(apply(&m, &entries[0]), 0);
	ck_assert_int_eq(apply(&m, &parts[1]), ERR_CONFLICT); // the first is missing
	ck_assert_int_eq(apply(&m, &parts[0]), 0);
	ck_assert_int_eq(apply(&m, &parts[2]), ERR_CONFLICT);
	ck_assert_int_eq(apply(&m, &parts[3]), ERR_CONFLICT); // of another one
	struct bytes between = snapshot_of(&m);
	machine_fini(&m);
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	restart_from(&m, &between);
	ck_assert_int_eq(apply(&m, &parts[1]), 0);
	ck_assert_uint_eq(m.state.store.vips.n, 0);
	ck_assert_int_eq(apply(&m, &parts[2]), 0);
	ck_assert_uint_eq(m.state.store.vips.n, 1);
	ck_assert_uint_gt(m.state.store.version, full.state.store.version);
	ck_assert_int_eq(apply(&m, &parts[0]), ERR_CONFLICT); // there is a VIP now
	for (uint32_t i = 0; i < 4; i++)
		memory_free(parts[i].data);
	memory_free(between.data);
	memory_free(image.data);
	machine_fini(&m);
	machine_fini(&full);
	end();
}
END_TEST

static void decode_at_once(void *m)
{
	machine_decode_backup(m);
}

// The first replica decodes at the empty parts, one of which comes too early. The second decodes at the last part, as after a restart.
START_TEST(a_backup_comes_to_the_same_whenever_it_is_decoded)
{
	struct machine m[2];
	struct error err = { 0 };
	begin();
	ck_assert_int_eq(machine_init(&m[0], SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < N; i++)
		(void)apply(&m[0], &entries[i]);
	const struct bytes image = snapshot_of(&m[0]);
	const struct bytes endless = { image.data, SIZE_MAX };
	const size_t n = image.n;
	struct bytes parts[] = { part_entry(&endless, 5, 0, 0, 9), part_entry(&endless, 5, 1, 9, 9),
		                     part_entry(&endless, 5, 2, 9, n), part_entry(&endless, 5, 3, n, n),
		                     part_entry(&image, 5, 4, n, n),   part_entry(&image, 5, 2, n, n) };
	machine_fini(&m[0]);
	for (uint32_t k = 0; k < 2; k++) {
		ck_assert_int_eq(machine_init(&m[k], SCHEMA_KNOWN), 0);
		m[k].on_backup_whole = k == 0 ? decode_at_once : NULL;
		m[k].user = &m[k];
		for (uint32_t i = 0; i < 5; i++) {
			if (i == 2)
				ck_assert_int_eq(machine_callbacks(&m[k]).check_command(parts[5].data, parts[5].n, &err, &m[k]),
				                 ERR_MALFORMED);
			if (i == 4)
				ck_assert_int_eq(apply(&m[k], &entries[0]), 0);
			ck_assert_int_eq(apply(&m[k], &parts[i]), 0);
		}
	}
	ck_assert(snapshots_are_equal(&m[0].state, &m[1].state));
	ck_assert_uint_eq(m[0].state.store.managers.n, 1);
	for (uint32_t i = 0; i < 6; i++)
		memory_free(parts[i].data);
	memory_free(image.data);
	machine_fini(&m[0]);
	machine_fini(&m[1]);
	end();
}
END_TEST

START_TEST(a_backup_that_was_given_up_leaves_nothing_once_there_is_a_vip)
{
	struct machine m;
	begin();
	struct bytes image = { .data = memory_array(1 << 20, 1), .n = 1 << 20 };
	struct bytes part = part_entry(&image, 5, 0, 0, image.n / 2);
	ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
	ck_assert_int_eq(apply(&m, &part), 0);
	for (uint32_t i = 0; i < 3; i++)
		ck_assert_int_eq(apply(&m, &entries[i]), 0);
	struct bytes snapshot = snapshot_of(&m);
	ck_assert_uint_lt(snapshot.n, part.n);
	memory_free(snapshot.data);
	memory_free(part.data);
	memory_free(image.data);
	machine_fini(&m);
	end();
}
END_TEST

// Whatever an operator restores is applied by all managers alike: what one of them cannot bear would end them all, and again after each start.
START_TEST(a_backup_with_any_byte_changed_is_taken_or_refused_and_ends_nobody)
{
	struct machine full;
	begin();
	ck_assert_int_eq(machine_init(&full, SCHEMA_KNOWN), 0);
	for (uint32_t i = 0; i < 9; i++)
		ck_assert_int_eq(apply(&full, &entries[i]), 0);
	struct bytes image = snapshot_of(&full);
	for (size_t at = 0; at < image.n; at++) {
		struct machine m;
		uint8_t bit = (uint8_t)(1 << at % 8);
		image.data[at] ^= bit;
		struct bytes entry = part_entry(&image, 5, 0, 0, image.n);
		ck_assert_int_eq(machine_init(&m, SCHEMA_KNOWN), 0);
		int code = apply(&m, &entry);
		ck_assert_msg(code == 0 || code == ERR_INVALID || code == ERR_CONFLICT, "byte %zu ^ %u: %s", at, bit,
		              error_code_name((enum error_code)code));
		machine_fini(&m);
		memory_free(entry.data);
		image.data[at] ^= bit;
	}
	memory_free(image.data);
	machine_fini(&full);
	end();
}
END_TEST

SUITE_MAIN("machine_faults", a_snapshot_holds_the_state_at_its_freezing_whatever_follows,
           a_follower_keeps_only_who_may_connect_while_it_loads_a_snapshot,
           a_backup_comes_to_the_same_whenever_it_is_decoded,
           a_backup_that_was_given_up_leaves_nothing_once_there_is_a_vip,
           a_backup_with_any_byte_changed_is_taken_or_refused_and_ends_nobody,
           a_command_for_which_there_is_no_memory_is_carried_out_after_a_restart_as_by_the_others,
           a_snapshot_for_which_there_is_no_memory_is_not_made_and_leaves_the_state,
           a_snapshot_that_there_is_no_memory_to_restore_leaves_the_state_as_it_was,
           parts_of_a_backup_take_effect_together_and_survive_a_restart_in_between)
