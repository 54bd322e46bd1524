#include "tests/unit/manager/written_log.h"

#include <check.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/wire/changes.h"
#include "manager/raft/replica.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/objects.h"

enum { COMMANDS_MAX = 8 };

struct entry_bytes entry_of_command(const char *text)
{
	struct state_command command = command_of(TEST_TIME_MS, text);
	struct entry_bytes entry = {};
	uint8_t *bytes;
	ck_assert_int_eq(command_encode(&command, &bytes, &entry.n), 0);
	ck_assert_uint_le(entry.n, ENTRY_BYTES_MAX);
	memcpy(entry.data, bytes, entry.n);
	memory_free(bytes);
	state_command_fini(&command);
	return entry;
}

static int accept_entry(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	*ret_version = 1;
	return 0;
}

static int accept_snapshot(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	return 0;
}

static void ignore_leadership(bool leads, void *user)
{
}

static void on_proposed(const struct error *err, uint64_t version, void *user)
{
	ck_assert_msg(err->code == 0, "%s", err->text);
	*(bool *)user = true;
}

static void on_stopped(void *user)
{
	--*(uint32_t *)user;
}

static struct replica *start_replica(const struct cluster *c, uint32_t i, enum replica_birth birth, uv_loop_t *loop)
{
	static char dirs[CLUSTER_MAX][96];
	char identity[32];
	text_format(identity, sizeof identity, "manager/%u", i + 1);
	text_format(dirs[i], sizeof dirs[i], "%s/%u", c->dir, i + 1);
	struct replica_config config = {
		.id = i + 1,
		.credentials = test_credentials(identity),
		.data_dir = dirs[i],
		.n_members = c->n,
		.birth = birth,
		.heartbeat_ms = 40,
		.election_ms = 400,
		.machine = { .apply = accept_entry, .restore = accept_snapshot, .on_leadership = ignore_leadership },
	};
	for (uint32_t k = 0; k < c->n; k++)
		config.members[k] = (struct replica_member){ .id = k + 1, .address = c->managers[k].raft };
	struct replica *r;
	struct error err = {};
	ck_assert_msg(replica_create(loop, &config, &r, &err) == 0, "%s", err.text);
	credentials_unref(config.credentials);
	return r;
}

static struct replica *find_leader(struct replica *const *replicas, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (replica_leads(replicas[i]))
			return replicas[i];
	return nullptr;
}

static bool have_all_applied(struct replica *const *replicas, uint32_t n)
{
	const struct replica *leader = find_leader(replicas, n);
	for (uint32_t i = 0; i < n; i++)
		if (leader == nullptr || replica_applied_index(replicas[i]) != replica_last_index(leader))
			return false;
	return true;
}

static void write_entries(const struct cluster *c, enum replica_birth birth, const struct entry_bytes *entries,
                          uint32_t n)
{
	uv_loop_t loop;
	struct replica *replicas[CLUSTER_MAX];
	ck_assert_int_eq(uv_loop_init(&loop), 0);
	for (uint32_t i = 0; i < c->n; i++)
		replicas[i] = start_replica(c, i, birth, &loop);
	for (const struct entry_bytes *e = entries; e < entries + n; e++) {
		bool is_done = false;
		RUN_UNTIL(&loop, find_leader(replicas, c->n) != nullptr);
		ck_assert_int_eq(replica_propose(find_leader(replicas, c->n), e->data, e->n, on_proposed, &is_done, nullptr),
		                 0);
		RUN_UNTIL(&loop, is_done);
	}
	RUN_UNTIL(&loop, have_all_applied(replicas, c->n));
	uint32_t n_running = c->n;
	for (uint32_t i = 0; i < c->n; i++)
		replica_stop(replicas[i], on_stopped, &n_running);
	RUN_UNTIL(&loop, n_running == 0);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
}

void written_log_append(const struct cluster *c, const struct entry_bytes *entries, uint32_t n)
{
	write_entries(c, REPLICA_JOINS, entries, n);
}

void written_log_replace(struct cluster *c, const char *const *commands)
{
	for (uint32_t i = 0; i < c->n; i++) {
		char remove[128];
		if (c->managers[i].pid != 0)
			cluster_kill(c, i, SIGKILL);
		text_format(remove, sizeof remove, "rm -rf %s/%u %s/log%u", c->dir, i + 1, c->dir, i + 1);
		ck_assert_int_eq(system(remove), 0);
	}
	struct entry_bytes entries[COMMANDS_MAX];
	uint32_t n = 0;
	for (; commands[n] != nullptr; n++) {
		ck_assert_uint_lt(n, COMMANDS_MAX);
		entries[n] = entry_of_command(commands[n]);
	}
	write_entries(c, REPLICA_FORMS, entries, n);
}
