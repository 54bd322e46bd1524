// The limits of a cluster: the last object fits, and the next one is refused by name.
#include "common/model/limits.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/rules.h"
#include "manager/core/trust/share.h"
#include "tests/support/cloud.h"
#include "tests/unit/manager/core/trust/owners.h"

// Stands for objects of any kind that take up room. Its key comes before all others.
static struct change filler;

static void fill(struct paged_array *objects, uint32_t n)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && objects->n < n; i++)
		code = paged_array_insert(objects, i, &filler);
	ck_assert_int_eq(code, 0);
}

static void end_filled(struct paged_array *objects)
{
	for (uint32_t i = objects->n; i-- > 0;)
		if (store_at(objects, i) == &filler)
			paged_array_remove(objects, i);
	cluster_state_fini(&state);
}

static struct change numbered(enum object_kind kind, uint32_t i)
{
	const struct cloud cloud = cloud_default(1);
	const char *const who = i == 0 ? "tenant/a" : "tenant/b";
	if (kind == OBJECT_VIP)
		return cloud_put_vip(&cloud, i, false, 1);
	if (kind == OBJECT_HOST)
		return cloud_put_host(&cloud, i);
	if (kind == OBJECT_GROUP)
		return cloud_put_group(i);
	if (kind == OBJECT_GRANT)
		return grant_of(who, "shop", NULL, NULL, GRANT_READ);
	struct change c = { 0 };
	if (kind == OBJECT_DIP) {
		c.dip = (struct dip_info){ .dip = cloud_dip(i, false), .host = "host1", .vm = "vm", .interface = "if9" };
	} else if (kind == OBJECT_QUOTA) {
		c.quota = (struct quota){ .tenant = { (char)('a' + i) }, .max_mb = 1 };
	} else {
		c.standing = (struct standing){ .who = identity_of(who), .state = STANDING_REVOKED };
		c.standing.id = identity_id(&c.standing.who);
	}
	c.key = object_key_of(kind, change_object(&c));
	return c;
}

static void check_limit(int code, const char *text)
{
	ck_assert_msg(code == ERR_LIMIT && strstr(err.text, text) != NULL, "%d, \"%s\" without \"%s\"", code, err.text,
	              text);
}

START_TEST(each_kind_fills_its_limit_and_no_more)
{
	static const struct {
		const char *schema;
		enum object_kind kind;
		uint32_t limit;
		const char *text;
	} rows[] = {
		{ "schema 5", OBJECT_VIP, 20000, "20000 VIPs already, which is the limit; `anantactl cluster finalize`" },
		{ "schema 5", OBJECT_DIP, 100000, "100000 DIPs already, which is the limit; `anantactl cluster finalize`" },
		{ "schema 6", OBJECT_VIP, 50000, "50000 VIPs" },
		{ "schema 6", OBJECT_DIP, 500000, "500000 DIPs" },
		{ "schema 6", OBJECT_HOST, 10000, "10000 hosts" },
		{ "schema 6", OBJECT_GROUP, 20000, "20000 security groups" },
		{ "schema 6", OBJECT_QUOTA, 20000, "20000 quotas" },
		{ "schema 6", OBJECT_GRANT, 30000, "30000 grants" },
		{ "schema 6", OBJECT_STANDING, 30000, "30000 revoked" },
		{ "schema 15", OBJECT_DIP, 500000, "500000 DIPs already, which is the limit; `anantactl cluster finalize`" },
		{ "schema 15", OBJECT_HOST, 10000, "10000 hosts already, which is the limit; `anantactl cluster finalize`" },
		{ "schema 15", OBJECT_GRANT, 30000, "30000 grants" },
		{ "schema 15", OBJECT_STANDING, 30000, "30000 revoked" },
		{ "schema 16", OBJECT_DIP, 1000000, "1000000 DIPs" },
		{ "schema 16", OBJECT_HOST, 40000, "40000 hosts" },
		{ "schema 16", OBJECT_GRANT, 60000, "60000 grants" },
		{ "schema 16", OBJECT_STANDING, 120000, "120000 revoked" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct paged_array *objects = (struct paged_array *)(uintptr_t)store_objects(&state.store, rows[i].kind);
		begin(rows[i].schema);
		fill(objects, rows[i].limit - 1);
		ALLOWED(put(OPERATOR, numbered(rows[i].kind, 0)));
		check_limit(put(OPERATOR, numbered(rows[i].kind, 1)), rows[i].text);
		ALLOWED(put(OPERATOR, numbered(rows[i].kind, 0)));
		end_filled(objects);
	}
}
END_TEST

START_TEST(the_limit_of_leases_follows_the_schema_through_refusals_and_snapshots)
{
	struct state_snapshot snapshot;
	begin("schema 15");
	ck_assert_uint_eq(state.snat.max_runs, 2000000);
	struct state_command refused = { .changes = changes_of("-vip 192.0.2.1"), .terms.schema = SCHEMA_RELEASES };
	ck_assert_int_eq(cluster_state_apply(&state, &refused, &(struct apply_result){ 0 }, &err), ERR_NOT_FOUND);
	state_command_fini(&refused);
	ck_assert_uint_eq(state.snat.max_runs, 2000000);
	for (uint32_t max_runs = 2000000; max_runs <= 4000000; max_runs *= 2) {
		ck_assert_uint_eq(state.snat.max_runs, max_runs);
		ck_assert_int_eq(cluster_state_get_snapshot(&state, &snapshot), 0);
		ck_assert_int_eq(cluster_state_restore(&state, &snapshot), 0);
		state_snapshot_fini(&snapshot);
		ck_assert_uint_eq(state.snat.max_runs, max_runs);
		must_apply(&state, "schema 16");
	}
	cluster_state_fini(&state);
}
END_TEST

static struct change with_access(uint32_t n)
{
	struct vip_config *vip = vip_of(VIP " shop web tcp 80 " DIP ":80");
	vip->endpoints->n_access = n;
	vip->endpoints->access = memory_array(n, sizeof(struct access_rule));
	for (uint32_t i = 0; i < n; i++)
		vip->endpoints->access[i].prefix = (struct ip_prefix){ cloud_dip(i, false), 32 };
	return test_put_vip(vip);
}

START_TEST(access_lists_and_documents_cannot_grow_beyond_the_limits_but_may_stay_there)
{
	for (int is_bytes = 0; is_bytes < 2; is_bytes++) {
		begin("schema 5");
		ALLOWED(put(OPERATOR, with_access(2)));
		if (is_bytes)
			state.index.total.n_bytes = (uint64_t)LIMIT_DOCUMENTS_MB << 20;
		else
			state.index.total.n_access = LIMIT_ACCESS_ENTRIES;
		ALLOWED(put(OPERATOR, with_access(4)));
		must_apply(&state, "schema 6");
		ALLOWED(put(OPERATOR, with_access(3)));
		ALLOWED(put(OPERATOR, with_access(1)));
		ALLOWED(put(OPERATOR, with_access(2)));
		check_limit(put(OPERATOR, with_access(3)), is_bytes ? "512 MiB of documents" : "2000000 entries");
		cluster_state_fini(&state);
	}
}
END_TEST

START_TEST(access_lists_count_in_a_transaction)
{
	for (uint32_t schema = SCHEMA_OWNERS; schema <= SCHEMA_SCALE; schema++) {
		struct staged_list staged = { 0 };
		struct change_list part = { 0 };
		struct change c = with_access(1);
		c.vip->endpoints->n_access = STAGED_BYTES_AT_SCALE / SHARE_ENTRY_BYTES; // only the number is read
		ck_assert_int_eq(change_list_append(&part, &c), 0);
		ck_assert_int_eq(staging_take(&staged, &(struct stage_ref){ .id = 1 }, &part, 0, schema, NULL),
		                 schema == SCHEMA_SCALE ? ERR_LIMIT : 0);
		change_list_fini(&part);
		staged_list_fini(&staged);
	}
}
END_TEST

START_TEST(a_quota_of_dips_that_older_replicas_refuse_is_refused)
{
	for (int is_new = 0; is_new < 2; is_new++) {
		begin(is_new ? "schema 6" : "schema 5");
		struct change c = grant_of(HOST1, "*", NULL, NULL, 0);
		c.grant->max_dips = 100000 + 1;
		ck_assert_int_eq(put(OPERATOR, c), is_new ? 0 : ERR_INVALID);
		cluster_state_fini(&state);
	}
}
END_TEST

SUITE_MAIN("limits", each_kind_fills_its_limit_and_no_more,
           the_limit_of_leases_follows_the_schema_through_refusals_and_snapshots,
           access_lists_and_documents_cannot_grow_beyond_the_limits_but_may_stay_there,
           access_lists_count_in_a_transaction, a_quota_of_dips_that_older_replicas_refuse_is_refused)
