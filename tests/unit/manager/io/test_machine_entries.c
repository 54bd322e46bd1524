// Entries and snapshots that a manager cannot read: who passes over what, and who ends.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/bytes.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "common/wire/message.h"
#include "manager/io/machine.h"
#include "manager/raft/padded.h"
#include "tests/unit/manager/objects.h"

struct bytes {
	size_t n;
	uint8_t *data;
};

static struct bytes bytes_of(const char *command)
{
	struct state_command c = command_of(TEST_TIME_MS, command);
	struct bytes b;
	ck_assert_int_eq(command_encode(&c, &b.data, &b.n), 0);
	state_command_fini(&c);
	return b;
}

// With a field of the number 0 behind it, in the form that 0.1.0 gave it.
static struct bytes spoilt(const char *command)
{
	struct bytes b = bytes_of(command);
	b.data = memory_resize(b.data, b.n + 5, 1);
	memcpy(b.data + b.n,
	       "\x05"
	       "abcd",
	       5);
	b.n += 5;
	return b;
}

static int apply(struct machine *m, struct bytes b, uint64_t index, bool is_checked, struct error *err)
{
	struct replica_machine r = machine_callbacks(m);
	struct replica_entry entry = { .bytes = b.data, .n = b.n, .index = index, .is_checked = is_checked };
	uint64_t version;
	int code = r.apply(&entry, &version, err, r.user);
	memory_free(b.data);
	return code;
}

static void begin(struct machine *m)
{
	struct error err = { 0 };
	log_set_level((enum log_level)(LOG_ERROR + 1));
	ck_assert_int_eq(machine_init(m, SCHEMA_KNOWN), 0);
	ck_assert_int_eq(apply(m, bytes_of("cluster 7 ; mux mux1 10.0.0.31"), 1, true, &err), 0);
}

START_TEST(an_old_entry_that_nobody_can_read_changes_nothing_but_the_events)
{
	struct machine m, other;
	struct error err = { 0 };
	begin(&m);
	begin(&other);
	uint64_t version = m.state.store.version;
	ck_assert_int_eq(apply(&m, spoilt("mux mux2 10.0.0.32"), 2, false, &err), ERR_INVALID);
	ck_assert_int_eq(apply(&other, spoilt("mux mux2 10.0.0.32"), 2, false, &err), ERR_INVALID);
	ck_assert(m.state.store.version == version && m.state.store.muxes.n == 1);
	const struct cluster_event *e = event_ring_after(&m.state.events, m.state.events.last_seq - 1);
	ck_assert_str_eq(e->what, "entry-passed-over");
	ck_assert_str_eq(e->object, "entry 2");
	ck_assert_uint_eq(e->time_ms, TEST_TIME_MS);
	ck_assert_int_eq(apply(&m, bytes_of("mux mux3 10.0.0.33"), 3, true, &err), 0);
	ck_assert_int_eq(apply(&other, bytes_of("mux mux3 10.0.0.33"), 3, true, &err), 0);
	ck_assert(snapshots_are_equal(&m.state, &other.state));
	ck_assert_int_eq(apply(&m, (struct bytes){ 0 }, 4, false, &err), ERR_INVALID); // not even the length is ours
	machine_fini(&m);
	machine_fini(&other);
}
END_TEST

// The manager that led could read it, and so can those that run its version: to pass it over would make this one another.
START_TEST(a_checked_entry_that_this_manager_cannot_read_ends_it)
{
	struct machine m;
	struct error err = { 0 };
	begin(&m);
	ck_assert_int_eq(apply(&m, spoilt("mux mux2 10.0.0.32"), 2, true, &err), ERR_MALFORMED);
	ck_assert_ptr_nonnull(strstr(err.text, "install the version that the other managers have"));
	machine_fini(&m);
}
END_TEST

// ERR_VERSION would end the replica, and again after each restart.
START_TEST(a_committed_command_whose_feature_needs_a_higher_schema_is_only_refused)
{
	struct machine m;
	struct error err = { 0 };
	struct bytes b;
	struct token token = { .id = "0000000a", .tenant = "shop" };
	struct state_command c = command_of(TEST_TIME_MS, "author alice");
	memset(token.hash, 'a', sizeof token.hash - 1);
	ck_assert_int_eq(change_list_append_copy(&c.changes, OBJECT_TOKEN, &token), 0);
	ck_assert_int_eq(command_encode(&c, &b.data, &b.n), 0);
	begin(&m);
	ck_assert_int_eq(apply(&m, b, 2, true, &err), ERR_INVALID);
	ck_assert_uint_eq(m.state.store.tokens.n, 0);
	ck_assert_int_eq(apply(&m, bytes_of("mux mux2 10.0.0.32"), 3, true, &err), 0);
	struct apply_result result = { 0 };
	ck_assert_int_eq(cluster_state_apply(&m.state, &c, &result, &err), ERR_VERSION); // so the schema was the cause
	state_command_fini(&c);
	machine_fini(&m);
}
END_TEST

START_TEST(short_memory_passes_over_nothing)
{
	struct machine m;
	int code = ERR_NO_MEMORY;
	begin(&m);
	uint64_t last_seq = m.state.events.last_seq;
	for (uint64_t n = 0; code == ERR_NO_MEMORY; n++) {
		struct error err = { 0 };
		struct bytes b = spoilt("mux mux2 10.0.0.32");
		memory_fail_after(n);
		code = apply(&m, b, 2, false, &err);
		memory_fail_after(UINT64_MAX);
		ck_assert_uint_eq(m.state.events.last_seq, last_seq + (code != ERR_NO_MEMORY));
	}
	ck_assert_int_eq(code, ERR_INVALID);
	machine_fini(&m);
}
END_TEST

START_TEST(a_backup_that_cannot_be_read_is_refused_before_it_is_in_the_log)
{
	struct machine m;
	struct error err = { 0 };
	begin(&m);
	struct replica_machine r = machine_callbacks(&m);
	struct bytes backup, parts[2];
	ck_assert_int_eq(r.snapshot(&backup.data, &backup.n, r.user), 0);
	for (uint32_t try = 0; try < 2; try++) {
		for (uint32_t i = 0; i < 2; i++) {
			struct state_command command = { .time_ms = TEST_TIME_MS };
			command.restore = (struct state_part){ .id = 5, .part = i, .is_last = i == 1 };
			command.restore.bytes = backup.data + i * 10;
			command.restore.n_bytes = i == 0 ? 10 : backup.n - 10 - (try == 0); // the first time a byte is missing
			ck_assert_int_eq(command_encode(&command, &parts[i].data, &parts[i].n), 0);
		}
		ck_assert_int_eq(r.check_command(parts[0].data, parts[0].n, &err, r.user), 0);
		ck_assert_int_eq(apply(&m, parts[0], 2, true, &err), 0);
		int code = r.check_command(parts[1].data, parts[1].n, &err, r.user);
		ck_assert_int_eq(code, try == 0 ? ERR_MALFORMED : 0);
		if (code == 0)
			ck_assert_int_eq(apply(&m, parts[1], 3, true, &err), 0);
		else
			memory_free(parts[1].data);
	}
	ck_assert_ptr_nonnull(strstr(err.text, "the backup is damaged, or of a newer version: "));
	memory_free(backup.data);
	machine_fini(&m);
}
END_TEST

START_TEST(an_unreadable_snapshot_of_a_later_schema_says_that_the_program_is_too_old)
{
	struct machine m;
	struct change put = { .key = { .kind = OBJECT_VIP }, .vip = vip_of("203.0.113.10 shop web tcp 80 10.1.1.11:8080") };
	struct state_snapshot state = { .schema = SCHEMA_KNOWN, .objects = { .n = 1, .capacity = 1, .items = &put } };
	begin(&m);
	struct replica_machine r = machine_callbacks(&m);
	put.vip->endpoints[0].probe.type = (enum probe_type)99; // as a later version may have it
	for (; state.schema <= SCHEMA_KNOWN + 1; state.schema++) {
		const int want = state.schema == SCHEMA_KNOWN ? ERR_MALFORMED : ERR_VERSION;
		struct error err = { 0 };
		uint8_t *bytes;
		size_t n;
		ck_assert_int_eq(snapshot_encode(&state, &bytes, &n), 0);
		ck_assert_int_eq(r.check_snapshot(bytes, n, &err, r.user), want);
		ck_assert_int_eq(r.restore(bytes, n, &err, r.user), want);
		ck_assert_ptr_nonnull(strstr(err.text, want == ERR_VERSION ? "moved to schema" : "a probe that cannot be"));
		memory_free(bytes);
	}
	ck_assert_uint_eq(m.state.store.muxes.n, 1);
	change_fini(&put);
	machine_fini(&m);
}
END_TEST

// A VIP with a field that this version does not know, of so many bytes that the command is as long as one can be.
static struct bytes longest_command(void)
{
	static const uint8_t head[] = { 0x0a, 0, 0, 0, 0x12, 0, 0, 0, 0x0a, 4, 203, 0, 113, 10, 0xa2, 0x38, 0, 0, 0 };
	static const size_t lengths[] = { 1, 5, 16 }; // of the change, the VIP, the field: three bytes each
	struct bytes b = { .n = REPLICA_COMMAND_MAX_BYTES, .data = memory_array(REPLICA_COMMAND_MAX_BYTES, 1) };
	memcpy(b.data, head, sizeof head);
	for (uint32_t i = 0; i < 3; i++) {
		size_t n = b.n - lengths[i] - 3;
		for (uint32_t k = 0; k < 3; k++)
			b.data[lengths[i] + k] = (uint8_t)(n >> 7 * k & 0x7f) | (k < 2 ? 0x80 : 0);
	}
	return b;
}

START_TEST(the_largest_change_that_is_taken_fits_into_an_update)
{
	const struct fencing_token fencing_token = { .term = UINT64_MAX, .version = UINT64_MAX };
	struct message update = {
		.type = MESSAGE_UPDATE, .term = UINT64_MAX, .state_version = UINT64_MAX, .fencing_token = fencing_token
	};
	struct bytes b = longest_command();
	struct state_command command;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_msg(command_decode(b.data, b.n, &command, &err) == 0, "%s", err.text);
	ck_assert_int_eq(command_encode(&command, &bytes, &n), 0);
	ck_assert_uint_eq(n, REPLICA_COMMAND_MAX_BYTES);
	memory_free(bytes);
	update.update = (struct update){ .from_version = UINT64_MAX, .to_version = UINT64_MAX, .more = true };
	update.update.lease_version = UINT64_MAX;
	update.update.changes = command.changes;
	ck_assert_int_eq(message_encode(&update, &bytes, &n), 0);
	memory_free(bytes);
	memory_free(b.data);
	state_command_fini(&command);
}
END_TEST

// As version 0.1.0 reads an entry: a word of length, and so many bytes; it looks at nothing behind them.
static bool read_as_0_1_0(const struct raft_buffer *buf, const uint8_t *want, size_t n)
{
	return buf->len % 8 == 0 && buf->len >= 8 + n && load64(buf->base) == n &&
	       memcmp((const uint8_t *)buf->base + 8, want, n) == 0;
}

START_TEST(the_mark_of_a_checked_entry_is_where_older_versions_do_not_look)
{
	const uint8_t content[17] = "sixteen and more";
	for (size_t n = 0; n <= sizeof content; n++)
		for (int is_checked = 0; is_checked < 2; is_checked++) {
			struct raft_buffer buf;
			const uint8_t *read;
			size_t n_read;
			ck_assert_int_eq(padded_encode(content, n, is_checked, &buf), 0);
			ck_assert(read_as_0_1_0(&buf, content, n));
			ck_assert(padded_decode(&buf, &read, &n_read) && n_read == n && memcmp(read, content, n) == 0);
			ck_assert_int_eq(padded_is_checked(&buf), is_checked);
			raft_free(buf.base);
		}
}
END_TEST

START_TEST(a_snapshot_keeps_the_record_of_the_clock)
{
	struct machine m, other;
	struct bytes b;
	struct error err = { 0 };
	begin(&m);
	begin(&other);
	const struct state_command command = { .time_ms = TEST_TIME_MS + 7200000, .clock_error_ms = 7200000 };
	ck_assert_int_eq(command_encode(&command, &b.data, &b.n), 0);
	ck_assert_int_eq(apply(&m, b, 2, true, &err), 0);
	ck_assert_int_eq(machine_callbacks(&m).snapshot(&b.data, &b.n, &m), 0);
	ck_assert_int_eq(machine_callbacks(&other).restore(b.data, b.n, &err, &other), 0);
	ck_assert(other.clock.uncertain.n == 1 && other.clock.last_ms == command.time_ms);
	ck_assert(other.clock.gaps.n == 1 && other.clock.gaps.items[0].since_ms == TEST_TIME_MS);
	memory_free(b.data);
	machine_fini(&m);
	machine_fini(&other);
}
END_TEST

SUITE_MAIN("machine_entries", a_snapshot_keeps_the_record_of_the_clock,
           an_old_entry_that_nobody_can_read_changes_nothing_but_the_events,
           a_checked_entry_that_this_manager_cannot_read_ends_it,
           a_committed_command_whose_feature_needs_a_higher_schema_is_only_refused, short_memory_passes_over_nothing,
           a_backup_that_cannot_be_read_is_refused_before_it_is_in_the_log,
           an_unreadable_snapshot_of_a_later_schema_says_that_the_program_is_too_old,
           the_largest_change_that_is_taken_fits_into_an_update,
           the_mark_of_a_checked_entry_is_where_older_versions_do_not_look)
