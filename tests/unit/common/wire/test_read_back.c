// Whatever is taken from a message can be stored: it is read back as it was. So for fields that this program does not know, in each object that
// keeps them, in every way in which protobuf lets a field be written.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "common/wire/message.h"
#include "tests/support/vip_builder.h"

enum { BYTES_MAX = 4096 };

static uint32_t schema; // that a snapshot says

struct bytes {
	size_t n;
	uint8_t data[BYTES_MAX];
};

// With more bytes than the number needs: they are allowed, and say nothing.
static void put_number(struct bytes *b, uint64_t value, uint32_t n_more)
{
	for (; value >= 0x80; value >>= 7)
		b->data[b->n++] = (uint8_t)(value | 0x80);
	b->data[b->n++] = (uint8_t)value;
	for (; n_more > 0; n_more--) {
		b->data[b->n - 1] |= 0x80;
		b->data[b->n++] = 0;
	}
}

static void put_bytes(struct bytes *b, const uint8_t *data, size_t n)
{
	ck_assert_uint_le(b->n + n, BYTES_MAX);
	memcpy(b->data + b->n, data, n);
	b->n += n;
}

static size_t take_number(const uint8_t *data, uint64_t *ret_value)
{
	size_t n = 0;
	*ret_value = 0;
	do
		*ret_value |= (uint64_t)(data[n] & 0x7f) << 7 * n;
	while (data[n++] >= 0x80);
	return n;
}

// Puts `extra` behind the message that lies at `path`: field numbers from the outside in, 0 at the end. Of lists the first counts. False: there is
// no such message.
static bool insert(const uint8_t *data, size_t n, const uint32_t *path, const struct bytes *extra, struct bytes *out)
{
	bool is_done = path[0] == 0;
	for (size_t at = 0; at < n;) {
		uint64_t key, value;
		size_t begin = at;
		at += take_number(data + at, &key);
		size_t n_value = take_number(data + at, &value);
		if ((key & 7) == 2 && !is_done && key >> 3 == path[0]) {
			struct bytes inside = { 0 };
			is_done = insert(data + at + n_value, value, path + 1, extra, &inside);
			put_bytes(out, data + begin, at - begin);
			put_number(out, inside.n, 0);
			put_bytes(out, inside.data, inside.n);
		} else {
			put_bytes(out, data + begin, at - begin + n_value + ((key & 7) == 2 ? value : 0));
		}
		at += n_value + ((key & 7) == 2 ? value : 0);
	}
	if (path[0] == 0)
		put_bytes(out, extra->data, extra->n);
	return is_done;
}

// ---- objects that keep what they do not know ----

enum { N_OBJECTS = 12, PATH_MAX_FIELDS = 8 };

static struct change objects[N_OBJECTS];

// From the envelope in: CommandRequest (19), Change (1), the object, and what is inside.
static const uint32_t paths[N_OBJECTS][PATH_MAX_FIELDS] = {
	{ 19, 1, 2 }, { 19, 1, 2, 3 }, { 19, 1, 2, 3, 4 }, { 19, 1, 2, 3, 5 }, { 19, 1, 2, 5 }, { 19, 1, 3 },
	{ 19, 1, 4 }, { 19, 1, 5 },    { 19, 1, 10 },      { 19, 1, 14 },      { 19, 1, 16 },   { 19, 1, 40 },
};

static struct vip_config *vip_with_all(void)
{
	struct vip_config *vip = test_vip("203.0.113.10", "shop", (const char *[]){ "10.1.1.11", NULL });
	vip->endpoints[0].probe =
		(struct probe){ .type = PROBE_TCP, .interval_ms = 2000, .timeout_ms = 1000, .up = 2, .down = 2 };
	memory_free(vip->snat_dips);
	vip->snat_dips = memory_array(1, sizeof *vip->snat_dips);
	vip->snat_dips[0] = test_addr("10.1.1.11");
	vip->n_snat_dips = 1;
	struct error err = { 0 };
	ck_assert_msg(vip_config_validate(vip, &err) == 0, "%s", err.text);
	return vip;
}

static void make_objects(void)
{
	struct ip_addr dip = test_addr("10.1.1.11");
	for (uint32_t i = 0; i < 5; i++)
		objects[i] = test_put_vip(vip_with_all());
	objects[5] = test_put_node(OBJECT_MUX, "mux1", "10.0.0.31");
	objects[6] = test_put_node(OBJECT_HOST, "host1", "10.0.0.21");
	objects[7] = test_put_dip("10.1.1.11", "host1", "if1");
	objects[8] = (struct change){ .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	objects[9] = (struct change){ .key = object_key_of_addr(OBJECT_DRAIN, &dip) };
	objects[10] = (struct change){ .key = object_key_of_name(OBJECT_MUX_DRAIN, "mux1") };
	objects[11] = (struct change){ .key = object_key_of_manager(1), .manager = { .id = 1 } };
}

static struct bytes request_with(uint32_t object, const struct bytes *field)
{
	struct message m = { .type = MESSAGE_COMMAND_REQUEST };
	struct bytes request = { 0 };
	uint8_t *bytes;
	size_t n;
	m.changes = (struct change_list){ .n = 1, .capacity = 1, .items = &objects[object] };
	ck_assert_int_eq(message_encode(&m, &bytes, &n), 0);
	ck_assert(insert(bytes, n, paths[object], field, &request));
	memory_free(bytes);
	return request;
}

// What a manager does with a request: into the log, out of it, into a snapshot, out of it.
static void assert_can_be_stored(const struct message *m)
{
	struct state_command command = { .time_ms = 1, .changes = m->changes };
	struct state_command applied;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(command_encode(&command, &bytes, &n), 0);
	ck_assert_msg(command_decode(bytes, n, &applied, &err) == 0, "%s", err.text);
	memory_free(bytes);
	struct state_snapshot state = { .schema = 1, .objects = applied.changes };
	struct state_snapshot restored;
	uint8_t *again;
	size_t n_again;
	ck_assert_int_eq(snapshot_encode(&state, &bytes, &n), 0);
	ck_assert_msg(snapshot_check(bytes, n, &schema, &err) == 0, "%s", err.text);
	ck_assert_msg(snapshot_decode(bytes, n, &restored, &err) == 0, "%s", err.text);
	ck_assert_int_eq(snapshot_encode(&restored, &again, &n_again), 0);
	ck_assert(n == n_again && memcmp(bytes, again, n) == 0); // nothing was lost on the way
	memory_free(bytes);
	memory_free(again);
	state_snapshot_fini(&restored);
	state_command_fini(&applied);
}

// ---- fields as protobuf lets them be written ----

static const uint64_t numbers[] = { 0, 900, (1u << 29) - 1, 1u << 29, UINT32_MAX };
enum { N_NUMBERS = sizeof numbers / sizeof *numbers, N_TYPES = 8, N_MORE = 4 };

static struct bytes field_of(uint64_t number, uint32_t type, uint32_t n_more_key, uint32_t n_more_value)
{
	struct bytes f = { 0 };
	put_number(&f, number << 3 | type, n_more_key);
	if (type == 0)
		put_number(&f, 300, n_more_value);
	if (type == 2)
		put_number(&f, 5, n_more_value);
	put_bytes(&f, (const uint8_t *)"abcdefgh", type == 1 ? 8 : type == 2 ? 5 : type == 0 ? 0 : 4);
	return f;
}

START_TEST(a_field_that_is_taken_can_be_stored_however_it_was_written)
{
	uint32_t n_taken = 0;
	uint32_t n_refused = 0;
	make_objects();
	for (uint32_t i = 0; i < N_OBJECTS * N_NUMBERS * N_TYPES * N_MORE * N_MORE; i++) {
		uint32_t rest = i / N_OBJECTS;
		uint64_t number = numbers[rest % N_NUMBERS];
		uint32_t type = rest / N_NUMBERS % N_TYPES;
		uint32_t n_more = rest / N_NUMBERS / N_TYPES;
		struct bytes field = field_of(number, type, n_more / N_MORE, n_more % N_MORE);
		struct bytes request = request_with(i % N_OBJECTS, &field);
		struct message m;
		struct error err = { 0 };
		if (message_decode(request.data, request.n, &m, &err) != 0) {
			n_refused++;
			ck_assert_int_eq(err.code, ERR_MALFORMED);
			bool is_long_key = number > 900 && n_more >= N_MORE; // of more than 5 bytes
			ck_assert(number == 0 || type == 3 || type == 4 || type > 5 || is_long_key);
			continue;
		}
		n_taken++;
		ck_assert_uint_ne(number, 0);
		assert_can_be_stored(&m);
		message_fini(&m);
	}
	ck_assert_uint_gt(n_taken, 1000);
	ck_assert_uint_gt(n_refused, 1000);
	for (uint32_t i = 0; i < N_OBJECTS; i++)
		change_fini(&objects[i]);
}
END_TEST

START_TEST(a_field_of_the_number_0_is_refused_with_a_sentence_in_every_object)
{
	make_objects();
	struct bytes field = field_of(0, 5, 1, 0); // 85 00 and four bytes: protobuf-c reads it, and would write 05
	for (uint32_t i = 0; i < N_OBJECTS; i++) {
		struct bytes request = request_with(i, &field);
		struct message m;
		struct error err = { 0 };
		ck_assert_int_eq(message_decode(request.data, request.n, &m, &err), ERR_MALFORMED);
		ck_assert_ptr_nonnull(strstr(err.text, "a field with the invalid number 0"));
		change_fini(&objects[i]);
	}
}
END_TEST

// ---- reading back ----

START_TEST(a_check_of_a_snapshot_says_what_reading_it_says)
{
	unsigned seed = 7;
	struct state_snapshot state = { .version = 1 };
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	for (unsigned i = 0; i < 150; i++) {
		struct change put = test_put_vip(test_random_vip(&seed, i));
		struct vip_version version = { .vip = put.key.addr, .version = i + 1, .config = vip_config_clone(put.vip) };
		ck_assert_int_eq(change_list_append(&state.objects, &put), 0);
		ck_assert_int_eq(vip_version_list_append(&state.versions, &version), 0);
	}
	ck_assert_int_eq(snapshot_encode(&state, &bytes, &n), 0);
	ck_assert_msg(snapshot_check(bytes, n, &schema, &err) == 0, "%s", err.text);
	uint32_t n_unreadable = 0;
	for (size_t at = 0; at < n; at += n / 1000) {
		struct state_snapshot read;
		struct error check_err = { 0 };
		struct error read_err = { 0 };
		bytes[at] ^= 0x11;
		int code = snapshot_decode(bytes, n, &read, &read_err);
		ck_assert_int_eq(snapshot_check(bytes, n, &schema, &check_err), code);
		ck_assert_int_eq(check_err.code, read_err.code);
		n_unreadable += code != 0;
		if (code == 0)
			state_snapshot_fini(&read);
		bytes[at] ^= 0x11;
	}
	ck_assert_uint_gt(n_unreadable, 100);
	memory_free(bytes);
	state_snapshot_fini(&state);
}
END_TEST

// A replica that took the one for the other would leave out what the others carry out.
START_TEST(short_memory_is_never_taken_for_bytes_that_cannot_be_read)
{
	struct change put = test_put_vip(vip_with_all());
	struct state_command command = { .time_ms = 1, .changes = { .n = 1, .capacity = 1, .items = &put } };
	struct state_command read;
	struct state_snapshot restored;
	struct state_snapshot state = { .objects = command.changes };
	uint8_t *bytes;
	size_t n;
	int code = ERR_NO_MEMORY;
	ck_assert_int_eq(command_encode(&command, &bytes, &n), 0);
	for (uint64_t i = 0; code != 0; i++) {
		struct error err = { 0 };
		memory_fail_after(i);
		code = command_decode(bytes, n, &read, &err);
		memory_fail_after(UINT64_MAX);
		ck_assert(code == 0 || (code == ERR_NO_MEMORY && err.code == ERR_NO_MEMORY && i < 100));
	}
	state_command_fini(&read);
	memory_free(bytes);
	ck_assert_int_eq(snapshot_encode(&state, &bytes, &n), 0);
	code = ERR_NO_MEMORY;
	for (uint64_t i = 0; code != 0; i++) {
		memory_fail_after(i);
		code = snapshot_check(bytes, n, &schema, NULL);
		memory_fail_after(i);
		int read_code = snapshot_decode(bytes, n, &restored, NULL);
		memory_fail_after(UINT64_MAX);
		ck_assert((code == 0 || code == ERR_NO_MEMORY) && (read_code == 0 || read_code == ERR_NO_MEMORY) && i < 100);
		if (read_code == 0)
			state_snapshot_fini(&restored);
	}
	memory_free(bytes);
	change_fini(&put);
}
END_TEST

SUITE_MAIN("read_back", a_field_that_is_taken_can_be_stored_however_it_was_written,
           a_field_of_the_number_0_is_refused_with_a_sentence_in_every_object,
           a_check_of_a_snapshot_says_what_reading_it_says, short_memory_is_never_taken_for_bytes_that_cannot_be_read)
