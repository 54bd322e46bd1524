#include "tests/unit/manager/raft/replicas.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/bytes.h"
#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/log.h"
#include "manager/raft/data_dir.h"
#include "manager/raft/replica_parts.h"
#include "tests/support/test_pki.h"
#include "tests/support/tmpdir.h"
#include "tests/unit/manager/ports.h"

// The Raft library (0.22.1) forgets some 150 bytes of members at each snapshot; ASan's leak check is not about that.
const char *__lsan_default_suppressions(void); // NOLINT(bugprone-reserved-identifier): the sanitizer's name

const char *__lsan_default_suppressions(void) // NOLINT(bugprone-reserved-identifier)
{
	return "leak:libraft.so\n";
}

uv_loop_t loop;
uv_timer_t deadline;
char top[64];
struct test_replica members[N_MAX];
uint32_t snapshot_threshold;

static int machine_apply(const struct replica_entry *entry, uint64_t *ret_version, struct error *err, void *user)
{
	struct machine *m = user;
	uint64_t value;
	ck_assert_uint_ge(entry->n, sizeof value); // the rest is ballast
	memcpy(&value, entry->bytes, sizeof value);
	if (value == 13)
		return error_set(err, ERR_INVALID, "13 is not added");
	void (*work)(void) = m->work;
	m->work = NULL;
	if (work != NULL)
		work();
	m->sum += value;
	*ret_version = ++m->n_applied;
	return 0;
}

static int machine_freeze(void *user)
{
	struct machine *m = user;
	memcpy(m->frozen, m, sizeof m->frozen);
	m->n_frozen++;
	return 0;
}

static bool machine_is_busy(void *user)
{
	return ((struct machine *)user)->is_busy;
}

static int machine_snapshot(uint8_t **ret_bytes, size_t *ret_n, void *user)
{
	const struct machine *m = user;
	*ret_bytes = memory_copy(m->frozen, 2 * sizeof(uint64_t));
	*ret_n = 2 * sizeof(uint64_t);
	return 0;
}

uint64_t unreadable_sum = UINT64_MAX;
uint32_t n_bad_snapshots;

static int machine_check_command(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	(void)user;
	return n >= 8 && load64(bytes) == 14 ? error_set(err, ERR_MALFORMED, "14 cannot be read") : 0;
}

static int machine_check_snapshot(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	const struct machine *m = user;
	CHECK(n == 2 * sizeof(uint64_t));
	if (m->gate != NULL) {
		uv_sem_wait(m->gate);
		uv_sem_post(m->gate);
	}
	return load64(bytes + 8) >= unreadable_sum ? error_set(err, ERR_MALFORMED, "a sum that cannot be read") : 0;
}

static void machine_on_bad_snapshot(const struct error *err, void *user)
{
	(void)user;
	ck_assert_int_eq(err->code, ERR_MALFORMED);
	n_bad_snapshots++;
}

static int machine_restore(const uint8_t *bytes, size_t n, struct error *err, void *user)
{
	struct machine *m = user;
	int code = machine_check_snapshot(bytes, n, err, user);
	if (code == 0)
		memcpy(m, bytes, n);
	return code;
}

static void machine_on_leadership(bool leads, void *user)
{
	struct machine *m = user;
	m->leads = leads;
}

struct replica_member member_of(unsigned i)
{
	return (struct replica_member){ .id = i + 1, .address = members[i].address };
}

static void machine_on_read_barrier(uint64_t number, void *user)
{
	struct machine *m = user;
	ck_assert(m->leads);
	ck_assert_uint_gt(number, m->proven);
	m->proven = number;
}

struct replica_config config_of(unsigned i)
{
	char identity[32];
	(void)text_format(identity, sizeof identity, "manager/%u", i + 1);
	if (members[i].credentials == NULL)
		members[i].credentials = test_credentials(identity);
	struct replica_config config = {
		.id = i + 1,
		.credentials = members[i].credentials,
		.data_dir = members[i].dir,
		.n_members = i < N ? N : 1,
		.birth = i < N ? REPLICA_FORMS : REPLICA_JOINS,
		.heartbeat_ms = 40,
		.election_ms = 400,
		.snapshot_threshold = snapshot_threshold,
		.snapshot_trailing = snapshot_threshold / 2,
		.machine = { .apply = machine_apply,
		             .freeze = machine_freeze,
		             .is_busy = machine_is_busy,
		             .snapshot = machine_snapshot,
		             .restore = machine_restore,
		             .check_command = machine_check_command,
		             .check_snapshot = machine_check_snapshot,
		             .on_bad_snapshot = machine_on_bad_snapshot,
		             .on_leadership = machine_on_leadership,
		             .on_read_barrier = machine_on_read_barrier,
		             .user = &members[i].machine },
	};
	for (unsigned k = 0; k < N; k++)
		config.members[k] = member_of(k);
	if (i >= N)
		config.members[0] = member_of(i);
	return config;
}

static void start_with(unsigned i, bool is_alone)
{
	struct replica_config config = config_of(i);
	config.is_alone = is_alone;
	struct error err = { 0 };
	memset(&members[i].machine, 0, sizeof members[i].machine);
	ck_assert_msg(replica_create(&loop, &config, &members[i].replica, &err) == 0, "%s", err.text);
}

void start(unsigned i)
{
	start_with(i, false);
}

void start_alone(unsigned i)
{
	start_with(i, true);
}

static void on_stopped(void *user)
{
	((struct test_replica *)user)->is_stopped = true;
}

void on_deadline(uv_timer_t *timer)
{
	for (unsigned i = 0; i < N_MAX; i++)
		fprintf(stderr, "replica %u: applied %llu leads %d\n", i + 1, (unsigned long long)members[i].machine.n_applied,
		        members[i].machine.leads);
	ck_abort_msg("not in time: %s", (const char *)timer->data);
}

// The library (0.22.1) does not always close while it writes a snapshot. A manager then ends by its deadline (manager/main.c).
void stop(unsigned i)
{
	RUN_UNTIL(!members[i].replica->raft.legacy.snapshot_taking);
	members[i].is_stopped = false;
	replica_stop(members[i].replica, on_stopped, &members[i]);
	RUN_UNTIL(members[i].is_stopped);
	members[i].replica = NULL;
}

void begin(void)
{
	uint16_t ports[N_MAX];
	signal(SIGPIPE, SIG_IGN);
	log_set_level(LOG_ERROR);
	uv_loop_init(&loop);
	uv_timer_init(&loop, &deadline);
	ck_assert(text_format(top, sizeof top, "%s/replicas-XXXXXX", test_tmpdir()));
	ck_assert_ptr_nonnull(mkdtemp(top));
	find_free_ports(ports, N_MAX);
	for (unsigned i = 0; i < N_MAX; i++) {
		(void)text_format(members[i].dir, sizeof members[i].dir, "%s/made/%u", top, i);
		(void)text_format(members[i].address, sizeof members[i].address, "127.0.0.1:%u", ports[i]);
	}
}

void end(void)
{
	char command[128];
	for (unsigned i = 0; i < N_MAX; i++)
		if (members[i].replica != NULL)
			stop(i);
	uv_close((uv_handle_t *)&deadline, NULL);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0); // nothing was left open
	(void)text_format(command, sizeof command, "rm -r %s", top);
	ck_assert_int_eq(system(command), 0);
}

struct test_replica *leader(void)
{
	struct test_replica *found = NULL;
	for (unsigned i = 0; i < N_MAX; i++)
		if (members[i].replica != NULL && replica_leads(members[i].replica))
			found = &members[i];
	return found;
}

bool has_forgotten(const struct test_replica *m, uint64_t index)
{
	return m != NULL && m->replica->raft.trail.offset >= index;
}

void on_result(const struct error *err, uint64_t version, void *user)
{
	struct outcome *o = user;
	*o = (struct outcome){ .is_done = true, .code = err->code, .version = version };
}

struct outcome propose(struct test_replica *m, uint64_t value)
{
	struct outcome o = { 0 };
	struct error err = { 0 };
	ck_assert_msg(replica_propose(m->replica, (uint8_t *)&value, sizeof value, on_result, &o, &err) == 0, "%s",
	              err.text);
	ck_assert(!o.is_done);
	RUN_UNTIL(o.is_done);
	return o;
}

bool all_have_applied(uint64_t n)
{
	for (unsigned i = 0; i < N_MAX; i++)
		if (members[i].replica != NULL && members[i].machine.n_applied != n)
			return false;
	return true;
}
