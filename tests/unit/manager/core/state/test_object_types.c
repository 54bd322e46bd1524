// Every row of object_type_of has its counterparts, which the compiler cannot demand.
#include "tests/support/suite.h"

#include <string.h>

#include "common/model/schema_features.h"
#include "common/wire/pb_model.h"
#include "manager/core/distribution/host_view.h"
#include "manager/core/distribution/visibility.h"

// The kind after this one; 0 begins and ends the walk.
static enum object_kind next_kind(enum object_kind kind)
{
	for (kind++; kind < OBJECT_KINDS_END; kind++)
		if (object_type_of(kind)->name != NULL)
			return kind;
	return 0;
}

static const char *field_name(uint32_t number)
{
	const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field(&ananta__change__descriptor, number);
	ck_assert_msg(f != NULL, "Change has no field %u", number);
	return f->name;
}

START_TEST(each_row_makes_every_decision)
{
	for (enum object_kind kind = next_kind(0); kind != 0; kind = next_kind(kind)) {
		const struct object_type *type = object_type_of(kind);
		const struct object_handling *h = &type->handling;
		ck_assert_msg(h->recipients && h->visibility && h->listing && h->bearers && h->backup, "%s: incomplete",
		              type->name);
		if (object_is_for_agents(kind) && type->owned_size > 0)
			ck_assert_msg(type->validate != NULL, "%s: agents get it, so it needs `validate`", type->name);
		if (type->hash != NULL)
			ck_assert_msg(type->key_name != NO_PART, "%s: `hash` needs a name as the key", type->name);
		if (h->visibility != VISIBLE_TO_TENANT)
			continue;
		const struct field *f = type->record->fields;
		const struct field *end = f + type->record->n_fields;
		while (f < end && (f->member == NULL || strcmp(f->member, "tenant") != 0))
			f++;
		ck_assert_msg(f < end && f->offset == type->tenant, "%s: the row needs TENANT_OF", type->name);
	}
}
END_TEST

// The previous release cannot read a new kind, so these counts never rise.
START_TEST(a_new_kind_names_its_feature_and_is_never_listed)
{
	unsigned n_without_feature = 0;
	unsigned n_listed = 0;
	for (enum object_kind kind = next_kind(0); kind != 0; kind = next_kind(kind)) {
		n_without_feature += object_type_of(kind)->feature == FEATURE_NONE;
		n_listed += object_type_of(kind)->handling.listing != LISTED_NEVER;
	}
	ck_assert_uint_eq(n_without_feature, 32);
	ck_assert_uint_eq(n_listed, 21);
}
END_TEST

START_TEST(the_rows_and_the_fields_of_change_match)
{
	for (unsigned i = 0; i < ananta__change__descriptor.n_fields; i++) {
		const ProtobufCFieldDescriptor *f = &ananta__change__descriptor.fields[i];
		unsigned n_rows = 0;
		for (enum object_kind kind = next_kind(0); kind != 0; kind = next_kind(kind))
			n_rows += object_type_of(kind)->put_field == f->id || object_type_of(kind)->delete_field == f->id;
		const bool is_shared = strncmp(f->name, "mark", 4) == 0;
		ck_assert_msg(n_rows == 1 || is_shared, "Change.%s has %u rows", f->name, n_rows);
	}
	for (enum object_kind kind = next_kind(0); kind != 0; kind = next_kind(kind)) {
		const struct object_type *type = object_type_of(kind);
		char deleted[NAME_BYTES];
		ck_assert(text_format(deleted, sizeof deleted, "%s_deleted", field_name(type->put_field)));
		if (type->delete_field != 0)
			ck_assert_str_eq(field_name(type->delete_field), deleted);
	}
}
END_TEST

// A kind that lacks its array in the store, or its case in host_view.c or visibility.c, stops this test at a CHECK.
START_TEST(the_store_the_agents_and_the_readers_know_each_kind)
{
	static struct cluster_state state;
	ck_assert_int_eq(cluster_state_init(&state), 0);
	const struct host_view view = host_view_of(&state, "host1");
	const struct sight tenant = { .state = &state, .role = IDENTITY_TENANT };
	for (enum object_kind kind = next_kind(0); kind != 0; kind = next_kind(kind)) {
		const struct object_key key = object_key_of_name(kind, "x");
		const char *name = object_type_of(kind)->name;
		ck_assert_ptr_null(store_lookup(&state.store, &key));
		ck_assert_msg(!host_view_needs(&view, &key) || object_is_for_agents(kind), "%s: its row says no agent", name);
		ck_assert_msg(!visibility_has_key(&tenant, &key) || kind == OBJECT_CLUSTER, "%s: visible without a grant",
		              name);
	}
	cluster_state_fini(&state);
}
END_TEST

// A query carries any number as its kind.
START_TEST(a_number_that_is_no_kind_has_an_empty_row)
{
	static const uint32_t numbers[] = { 0, OBJECT_KINDS_END, INT32_MAX, UINT32_MAX };
	for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
		ck_assert_ptr_null(object_type_of(numbers[i])->name);
		ck_assert(!object_type_of(numbers[i])->has_queries);
	}
}
END_TEST

SUITE_MAIN("object-types", each_row_makes_every_decision, a_new_kind_names_its_feature_and_is_never_listed,
           the_rows_and_the_fields_of_change_match, the_store_the_agents_and_the_readers_know_each_kind,
           a_number_that_is_no_kind_has_an_empty_row)
