// Answers that hold the whole state, while the state changes and while their readers are slow.
#include "tests/support/suite.h"

#include "common/base/hash.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "manager/io/peers/streams.h"
#include "tests/support/cloud_state.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/inner_manager.h"

#define LAST_VIP "203.0.113.10" // behind those of the cloud

static struct inner_manager m;
static struct machine *machine;
static struct cloud cloud;

static void set_send_buffer(uv_handle_t *handle, void *n_bytes)
{
	if (handle->type == UV_TCP)
		(void)uv_send_buffer_size(handle, n_bytes);
}

static void begin_empty(void)
{
	inner_manager_begin(&m);
	machine = &m.server->machine;
}

static void begin_with_hosts(uint32_t n_hosts)
{
	struct change_list list = { 0 };
	begin_empty();
	cloud = cloud_default(n_hosts);
	cloud.n_muxes = 0;
	cloud.vms_per_vip = 2;
	for (uint32_t cursor = 0; cloud_next(&cloud, &cursor, 512, &list);)
		cloud_state_apply(&machine->state, &list);
	inner_manager_commit(&m, "vip " LAST_VIP " shop web tcp 80 10.2.1.11:8080");
}

// Several times what the kernel takes for a connection.
static void begin(void)
{
	begin_with_hosts(100);
}

// The manager's own backup may hold another view at any time.
static uint32_t count_readers_views(void)
{
	return machine->n_views - machine->n_saving;
}

static void run_for_a_tick(void)
{
	const uint64_t until_ms = uv_now(&m.loop) + 500;
	RUN_UNTIL(&m.loop, uv_now(&m.loop) >= until_ms);
}

// ---- a client that reads when the test lets it ----

struct reader {
	struct conn *conn;
	struct message request;
	bool is_paused;
	bool is_done;
	uint32_t n_parts;
	struct store store;
	struct state_part backup;
	uint64_t digest;
};

static void on_open(struct conn *c, void *user)
{
	struct reader *r = user;
	ck_assert_int_eq(conn_send(c, &r->request), 0);
	if (!r->is_paused)
		return;
	conn_pause(c);
	uv_walk(&m.loop, set_send_buffer, &(int){ 16384 });
}

// A small buffer would wait for delayed ACKs, which come by the real clock.
static void resume(struct reader *r)
{
	uv_walk(&m.loop, set_send_buffer, &(int){ 4 << 20 });
	conn_resume(r->conn);
}

static void on_message(struct conn *c, struct message *reply, void *user)
{
	struct reader *r = user;
	r->n_parts++;
	if (reply->type == MESSAGE_UPDATE) {
		ck_assert_int_eq(store_apply_update(&r->store, &reply->update.changes, false, reply->update.to_version), 0);
		r->is_done = !reply->update.more;
	} else if (reply->type == MESSAGE_BACKUP_REPLY && reply->state_part.n_bytes > 0) {
		r->backup.bytes = memory_resize(r->backup.bytes, r->backup.n_bytes + reply->state_part.n_bytes, 1);
		memcpy(r->backup.bytes + r->backup.n_bytes, reply->state_part.bytes, reply->state_part.n_bytes);
		r->backup.n_bytes += reply->state_part.n_bytes;
		r->is_done = reply->state_part.is_last;
	} else if (reply->type == MESSAGE_CLUSTER_REPLY) {
		r->digest = reply->cluster.digest;
		r->is_done = true;
	}
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	((struct reader *)user)->conn = NULL;
}

static void ask(struct reader *r, const char *who, enum message_type type, bool is_paused)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	const struct conn_config config = {
		.address = m.cluster.managers[0].api, .credentials = test_credentials(who), .handler = &handler, .user = r
	};
	*r = (struct reader){ .request = { .type = type, .request_id = 1 }, .is_paused = is_paused };
	r->request.schema = SCHEMA_KNOWN;
	r->request.wants_digest = type == MESSAGE_CLUSTER_REQUEST;
	ck_assert_int_eq(conn_connect(&m.loop, &config, &r->conn, NULL), 0);
	credentials_unref(config.credentials);
}

static void end_reader(struct reader *r)
{
	if (r->conn != NULL)
		conn_close(r->conn);
	RUN_UNTIL(&m.loop, r->conn == NULL);
	store_fini(&r->store);
	state_part_fini(&r->backup);
}

// ---- tests ----

START_TEST(a_slow_reader_gets_the_state_of_one_moment)
{
	struct reader r;
	begin();
	ask(&r, "operator/test", MESSAGE_STATE_REQUEST, true);
	RUN_UNTIL(&m.loop, count_readers_views() == 1);
	const uint64_t version = machine->state.store.version;
	inner_manager_commit(&m, "-vip " LAST_VIP);
	inner_manager_pass_ms(STREAM_STALL_MS / 3);
	run_for_a_tick();
	ck_assert_uint_eq(count_readers_views(), 1);
	resume(&r);
	RUN_UNTIL(&m.loop, r.is_done && count_readers_views() == 0);
	ck_assert_uint_eq(r.store.version, version);
	ck_assert_uint_eq(r.store.vips.n, cloud_n_vips(&cloud) + 1);
	ck_assert_uint_eq(r.store.policies.n, cloud_n_vms(&cloud));
	end_reader(&r);
	inner_manager_end(&m);
}
END_TEST

START_TEST(stuck_readers_lose_their_views_to_one_that_waits)
{
	struct reader stuck[STREAM_READERS_MAX];
	struct reader next;
	begin();
	for (uint32_t i = 0; i < STREAM_READERS_MAX; i++)
		ask(&stuck[i], "operator/test", MESSAGE_STATE_REQUEST, true);
	RUN_UNTIL(&m.loop, count_readers_views() == STREAM_READERS_MAX);
	ask(&next, "operator/test", MESSAGE_STATE_REQUEST, false);
	RUN_UNTIL(&m.loop, next.n_parts > 0); // it is told to wait
	ck_assert(!next.store.has_cluster);
	for (uint32_t n_ticks = 0; !next.store.has_cluster; n_ticks++) {
		ck_assert_uint_lt(n_ticks, 40);
		const uint32_t n_parts = next.n_parts;
		inner_manager_pass_ms(STREAM_STALL_MS / 3);
		RUN_UNTIL(&m.loop, next.n_parts > n_parts);
	}
	RUN_UNTIL(&m.loop, next.is_done);
	ck_assert_uint_eq(next.store.dips.n, cloud_n_vms(&cloud));
	end_reader(&next);
	for (uint32_t i = 0; i < STREAM_READERS_MAX; i++)
		end_reader(&stuck[i]);
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_tenant_that_gets_an_address_meanwhile_sees_nothing_of_its_last_owner)
{
	struct reader r;
	begin();
	const struct identity who = { IDENTITY_TENANT, "blog" };
	struct grant grant = {
		.id = identity_id(&who), .verbs = GRANT_READ, .n_tenants = 1, .tenants = (void *)(char[NAME_BYTES]){ "blog" }
	};
	struct change put;
	ck_assert_int_eq(change_copy(&(struct change){ .key = object_key_of(OBJECT_GRANT, &grant), .grant = &grant }, &put),
	                 0);
	ck_assert_int_eq(store_apply(&machine->state.store, &put), 0);
	ask(&r, "tenant/blog", MESSAGE_STATE_REQUEST, false);
	RUN_UNTIL(&m.loop, count_readers_views() == 1);
	inner_manager_commit(&m, "-vip " LAST_VIP);
	inner_manager_commit(&m, "vip " LAST_VIP " blog web tcp 80 10.2.1.12:8080");
	RUN_UNTIL(&m.loop, r.is_done);
	for (uint32_t i = 0; i < r.store.vips.n; i++)
		ck_assert_str_eq(store_vip(&r.store, i)->tenant, "blog");
	end_reader(&r);
	inner_manager_end(&m);
}
END_TEST

static uint64_t n_streams(void)
{
	static struct counter counters[CLUSTER_COUNTERS_MAX];
	streams_hooks.fill(m.server, counters, &(uint32_t){ 0 });
	ck_assert_str_eq(counters[0].name, "streams");
	return counters[0].value;
}

static struct test_node muxes[STREAM_MUXES_MAX + 2];
enum { N_MUXES = sizeof muxes / sizeof *muxes };

static bool muxes_have_all(void)
{
	CHECK(count_readers_views() <= STREAM_MUXES_MAX);
	for (uint32_t i = 0; i < N_MUXES; i++)
		if (muxes[i].store.version != machine->state.store.version)
			return false;
	return true;
}

static uint64_t count_ports(const struct lease_list *leases)
{
	uint64_t n = 0;
	for (uint32_t i = 0; i < leases->n; i++)
		n += leases->items[i].n_ports;
	return n;
}

START_TEST(more_muxes_than_views_get_one_snapshot_each_while_the_state_changes)
{
	static char names[N_MUXES][NAME_BYTES];
	const struct ip_addr any = { 0 };
	struct lease_list leases = { 0 };
	begin_with_hosts(20);
	inner_manager_hold_commands(true);
	for (uint32_t i = 0; i < N_MUXES; i++) {
		char addr[IP_ADDR_TEXT_BYTES];
		(void)text_format(names[i], sizeof names[i], "mux%u", i);
		(void)text_format(addr, sizeof addr, "10.0.0.%u", 31 + i);
		test_node_begin(&muxes[i], &m.loop, &m.cluster, ROLE_MUX, names[i], addr);
		muxes[i].ignores_leases = i > 0;
	}
	run_for_a_tick();
	inner_manager_hold_commands(false);
	RUN_UNTIL(&m.loop, n_streams() > 0);
	inner_manager_commit(&m, "-vip " LAST_VIP);
	RUN_UNTIL(&m.loop, muxes_have_all());
	ck_assert_int_eq(snat_state_list(&machine->state.snat, &any, 0, 0, &leases), 0);
	ck_assert_uint_eq(count_ports(&muxes[0].leases), count_ports(&leases));
	lease_list_fini(&leases);
	for (uint32_t i = 0; i < N_MUXES; i++) {
		ck_assert_uint_eq(muxes[i].n_snapshots, 1);
		ck_assert_uint_eq(muxes[i].store.vips.n, cloud_n_vips(&cloud));
		ck_assert_uint_eq(muxes[i].store.policies.n, 0);
		test_node_end(&muxes[i]);
	}
	inner_manager_end(&m);
}
END_TEST

START_TEST(a_mux_that_needs_all_leases_gets_its_delta_in_slices_of_the_same_stream)
{
	enum { N_VIPS = 1100 }; // more than one slice
	struct test_node *mux = &muxes[0];
	begin_empty();
	test_node_begin(mux, &m.loop, &m.cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&m.loop, mux->n_snapshots == 1 && count_readers_views() == 0);
	for (uint32_t i = 0; i < N_VIPS; i++) {
		char text[96];
		(void)text_format(text, sizeof text, "vip 198.18.%u.%u shop web tcp 80 10.2.1.11:%u", i / 200, 1 + i % 200,
		                  8000 + i);
		inner_manager_commit(&m, text);
	}
	snat_changes_reset(&machine->state.snat.changes, ++machine->state.snat.version);
	RUN_UNTIL(&m.loop, mux->store.version == machine->state.store.version);
	ck_assert_uint_eq(mux->store.vips.n, N_VIPS);
	ck_assert(mux->n_snapshots == 1 && mux->n_lease_snapshots == 2);
	ck_assert_uint_eq(n_streams(), 2);
	test_node_end(mux);
	inner_manager_end(&m);
}
END_TEST

static uint64_t digest_by_list(void)
{
	struct state_snapshot all;
	uint8_t *bytes;
	size_t n;
	ck_assert_int_eq(cluster_state_get_snapshot(&machine->state, &all), 0);
	ck_assert_int_eq(snapshot_encode(&all, &bytes, &n), 0);
	const uint64_t digest = hash_bytes(bytes, n, 0);
	state_snapshot_fini(&all);
	memory_free(bytes);
	return digest;
}

static int restore_in_parts(const struct state_part *backup)
{
	size_t n = backup->n_bytes;
	enum { PART_BYTES = 512 * 1024 };
	struct inner_answer answer = { 0 };
	for (struct state_part part = { .id = 5, .bytes = backup->bytes }; !part.is_last; part.part++) {
		part.bytes += part.n_bytes;
		part.is_last = n <= PART_BYTES;
		part.n_bytes = part.is_last ? n : PART_BYTES;
		n -= part.n_bytes;
		inner_manager_ask(&m, &(struct message){ .type = MESSAGE_RESTORE_REQUEST, .state_part = part }, &answer);
		RUN_UNTIL(&m.loop, answer.n > 0 || machine->backup.schema != 0);
		ck_assert_uint_eq(answer.n, !part.is_last); // the loop runs while the backup is decoded
		RUN_UNTIL(&m.loop, answer.n > 0);
	}
	return answer.err.code;
}

START_TEST(a_backup_is_made_and_restored_beside_the_loop)
{
	struct reader r;
	begin();
	inner_manager_hold_commands(true);
	const uint64_t digest = digest_by_list();
	ask(&r, "viewer/test", MESSAGE_CLUSTER_REQUEST, false);
	RUN_UNTIL(&m.loop, r.is_done && count_readers_views() == 0);
	ck_assert_uint_eq(r.digest, digest);
	end_reader(&r);
	ask(&r, "operator/test", MESSAGE_BACKUP_REQUEST, true);
	RUN_UNTIL(&m.loop, count_readers_views() == 1);
	inner_manager_commit(&m, "-vip " LAST_VIP);
	resume(&r);
	RUN_UNTIL(&m.loop, r.is_done);
	ck_assert_uint_eq(hash_bytes(r.backup.bytes, r.backup.n_bytes, 0), digest);
	inner_manager_end(&m);
	begin_empty();
	ck_assert_int_eq(restore_in_parts(&r.backup), 0);
	ck_assert_uint_eq(machine->state.store.vips.n, cloud_n_vips(&cloud) + 1);
	end_reader(&r);
	inner_manager_end(&m);
}
END_TEST

SUITE_MAIN("streams", more_muxes_than_views_get_one_snapshot_each_while_the_state_changes,
           a_mux_that_needs_all_leases_gets_its_delta_in_slices_of_the_same_stream,
           a_slow_reader_gets_the_state_of_one_moment, stuck_readers_lose_their_views_to_one_that_waits,
           a_tenant_that_gets_an_address_meanwhile_sees_nothing_of_its_last_owner,

           a_backup_is_made_and_restored_beside_the_loop)
