// What a program of a later version has written into a VIP survives this one.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "tests/support/newer_vip.h"

static void validate(struct vip_config *vip)
{
	struct error err = { 0 };
	ck_assert_msg(vip_config_validate(vip, &err) == 0, "%s", err.text);
}

// As bytes and back.
static struct vip_config *pass_on(const struct vip_config *vip, size_t *ret_n)
{
	struct change put = { .key = object_key_of_addr(OBJECT_VIP, &vip->vip), .vip = (struct vip_config *)vip };
	struct state_command command = { .changes = { .n = 1, .capacity = 1, .items = &put } };
	struct state_command decoded;
	struct error err = { 0 };
	uint8_t *bytes;
	ck_assert_int_eq(command_encode(&command, &bytes, ret_n), 0);
	ck_assert_uint_ge(change_encoded_bytes(&put), *ret_n);
	ck_assert_int_eq(command_decode(bytes, *ret_n, &decoded, &err), 0);
	memory_free(bytes);
	struct vip_config *copy = decoded.changes.items[0].vip;
	decoded.changes.items[0].vip = NULL;
	state_command_fini(&decoded);
	return copy;
}

START_TEST(what_is_not_known_is_passed_on_as_it_was)
{
	size_t n, n_again;
	struct vip_config *vip = newer_vip(false);
	validate(vip);
	ck_assert_uint_gt(vip->n_unknown, 0);
	struct vip_config *once = pass_on(vip, &n);
	struct vip_config *twice = pass_on(once, &n_again);
	ck_assert(vip_config_equal(vip, once) && vip_config_equal(vip, twice));
	ck_assert_uint_eq(n, n_again);
	struct vip_config *clone = vip_config_clone(twice);
	ck_assert(vip_config_equal(vip, clone));
	clone->unknown[clone->n_unknown - 1] ^= 1;
	ck_assert(!vip_config_equal(vip, clone)); // a change of it is one
	vip_config_destroy(vip);
	vip_config_destroy(once);
	vip_config_destroy(twice);
	vip_config_destroy(clone);
}
END_TEST

START_TEST(the_order_of_lists_does_not_matter)
{
	struct vip_config *vip = newer_vip(false);
	struct vip_config *reversed = newer_vip(true);
	validate(vip);
	validate(reversed);
	ck_assert(vip_config_equal(vip, reversed));
	vip_config_destroy(vip);
	vip_config_destroy(reversed);
}
END_TEST

START_TEST(it_goes_with_the_endpoint_or_dip_that_it_is_of)
{
	size_t n;
	struct vip_config *vip = newer_vip(false);
	validate(vip);
	memory_free(vip->endpoints[1].dips);
	memory_free(vip->endpoints[1].access);
	vip->n_endpoints = 1; // port 443 had all but those of the VIP and of a DIP of port 80
	struct vip_config *passed = pass_on(vip, &n);
	ck_assert_uint_gt(passed->n_unknown, 0);
	ck_assert_uint_lt(passed->n_unknown, vip->n_unknown);
	ck_assert_ptr_nonnull(memmem(passed->unknown, passed->n_unknown, "of a later version", 18));
	ck_assert_ptr_null(memmem(passed->unknown, passed->n_unknown, "often", 5));
	vip_config_destroy(vip);
	vip_config_destroy(passed);
}
END_TEST

// Field 900 with the number 7, then field 901 with two bytes, as they stand in a message.
#define FIELDS                                                      \
	{                                                               \
		.n = 8, .bytes = { 0xa0, 0x38, 7, 0xaa, 0x38, 2, 'n', 'o' } \
	}

START_TEST(what_other_objects_have_is_passed_on_too)
{
	const struct unknown_fields fields = FIELDS;
	struct ip_addr dip = ip_addr_from_v4(be32_from(0x0a01010b));
	struct change puts[] = {
		{ .key = object_key_of_name(OBJECT_MUX, "mux1"), .node = { .name = "mux1", .unknown = FIELDS } },
		{ .key = object_key_of_name(OBJECT_HOST, "host1"), .node = { .name = "host1", .unknown = FIELDS } },
		{ .key = object_key_of_addr(OBJECT_DIP, &dip), .dip = { .dip = dip, .host = "host1", .unknown = FIELDS } },
		{ .key = object_key_of_manager(1), .manager = { .id = 1, .unknown = FIELDS } },
		{ .key = { .kind = OBJECT_SETTINGS }, .settings = { .unknown = FIELDS } },
		{ .key = object_key_of_addr(OBJECT_DRAIN, &dip), .mark = { .since_ms = 1, .unknown = FIELDS } },
		{ .key = object_key_of_name(OBJECT_MUX_DRAIN, "mux1"), .mark = { .since_ms = 1, .unknown = FIELDS } },
	};
	enum { N = sizeof puts / sizeof puts[0] };
	struct state_command command = { .changes = { .n = N, .capacity = N, .items = puts } };
	struct state_command decoded;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(command_encode(&command, &bytes, &n), 0);
	ck_assert_msg(command_decode(bytes, n, &decoded, &err) == 0, "%s", err.text);
	memory_free(bytes);
	const struct change *c = decoded.changes.items;
	ck_assert_uint_eq(decoded.changes.n, N);
	ck_assert(unknown_fields_equal(&c[0].node.unknown, &fields) && unknown_fields_equal(&c[1].node.unknown, &fields));
	ck_assert(unknown_fields_equal(&c[2].dip.unknown, &fields) && unknown_fields_equal(&c[3].manager.unknown, &fields));
	ck_assert(unknown_fields_equal(&c[4].settings.unknown, &fields));
	ck_assert(unknown_fields_equal(&c[5].mark.unknown, &fields) && unknown_fields_equal(&c[6].mark.unknown, &fields));
	ck_assert(node_info_equal(&c[0].node, &puts[0].node) &&
	          !node_info_equal(&c[0].node, &(struct node_info){ .name = "mux1" }));
	state_command_fini(&decoded);
}
END_TEST

START_TEST(a_field_that_is_too_long_to_be_kept_leaves_room_for_others)
{
	// A command with one change: a mux with its name, its address, a field of 100 bytes and one with a number.
	static const uint8_t head[] = { 0x0a, 120, 0x1a, 118, 0x0a, 4, 'm',  'u',  'x', '1',
		                            0x12, 4,   10,   0,   0,    1, 0xaa, 0x38, 100 };
	static const uint8_t tail[] = { 0xa0, 0x38, 7 };
	uint8_t bytes[sizeof head + 100 + sizeof tail] = { 0 };
	struct state_command decoded;
	struct error err = { 0 };
	memcpy(bytes, head, sizeof head);
	memcpy(bytes + sizeof head + 100, tail, sizeof tail);
	ck_assert_msg(command_decode(bytes, sizeof bytes, &decoded, &err) == 0, "%s", err.text);
	const struct unknown_fields *kept = &decoded.changes.items[0].node.unknown;
	ck_assert(kept->n == sizeof tail && memcmp(kept->bytes, tail, sizeof tail) == 0);
	state_command_fini(&decoded);
}
END_TEST

SUITE_MAIN("unknown", what_is_not_known_is_passed_on_as_it_was, the_order_of_lists_does_not_matter,
           it_goes_with_the_endpoint_or_dip_that_it_is_of, what_other_objects_have_is_passed_on_too,
           a_field_that_is_too_long_to_be_kept_leaves_room_for_others)
