#include "tests/unit/manager/inner_manager.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/schema.h"
#include "common/wire/changes.h"
#include "manager/io/clock/clock_watch.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/raft/boot_log.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/ports.h"

enum { ELECTION_MS = 60000 }; // so long that inner_manager_pass_ms stays within it

// ---- time ----

static uint64_t ahead_ns;

// In the place of libuv's own, for everything in this program; libuv itself does not ask it.
uint64_t uv_hrtime(void)
{
	struct timespec now;
	clock_gettime(CLOCK_MONOTONIC, &now);
	return (uint64_t)now.tv_sec * 1000000000u + (uint64_t)now.tv_nsec + ahead_ns;
}

void inner_manager_pass_ms(uint64_t ms)
{
	ahead_ns += ms * 1000000;
}

// ---- Raft, as the test plays it ----

struct proposal {
	struct proposal *next;
	uint8_t *bytes;
	size_t n;
	replica_result_fn on_result;
	void *user;
};

struct replica {
	uint64_t n_entries;
	struct replica_machine machine;
	uv_timer_t turn; // in which what is not held comes
	bool leads;
	uint64_t n_asked; // read barriers
	uint64_t n_proven;
	uint64_t proven_us; // when the last one began
	uint64_t n_yields;
	uint32_t n_pending;
	struct proposal *first;
	struct proposal **end;
	void (*on_stopped)(void *user);
	void *user;
};

static struct replica raft;
static bool holds_read_barriers;
static bool holds_commands;

static void carry_out(struct proposal *p)
{
	struct error err = { 0 };
	uint64_t result = 0;
	struct replica_entry entry = { .bytes = p->bytes, .n = p->n, .index = ++raft.n_entries, .is_checked = true };
	int code = raft.machine.apply(&entry, &result, &err, raft.machine.user);
	CHECK(code != ERR_NO_MEMORY && code != ERR_MALFORMED && code != ERR_VERSION);
	raft.n_pending--;
	p->on_result(&err, result, p->user);
	memory_free(p->bytes);
	memory_free(p);
}

static void on_turn(uv_timer_t *turn)
{
	while (raft.first != NULL && !holds_commands) {
		struct proposal *p = raft.first;
		raft.first = p->next;
		raft.end = raft.first == NULL ? &raft.first : raft.end;
		carry_out(p);
	}
	if (raft.n_proven < raft.n_asked && !holds_read_barriers) {
		raft.n_proven = raft.n_asked;
		raft.proven_us = uv_hrtime() / 1000;
		raft.machine.on_read_barrier(raft.n_proven, raft.machine.user);
	}
}

static void begin_turn(void)
{
	uv_timer_start(&raft.turn, on_turn, 0, 0);
}

int replica_create(uv_loop_t *loop, const struct replica_config *config, struct replica **ret_replica,
                   struct error *err)
{
	raft = (struct replica){ .machine = config->machine, .end = &raft.first };
	uv_timer_init(loop, &raft.turn);
	*ret_replica = &raft;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	raft.on_stopped(raft.user);
}

void replica_stop(struct replica *r, void (*on_stopped)(void *user), void *user)
{
	struct error err = { 0 };
	error_set(&err, ERR_UNAVAILABLE, "this manager is stopping; nothing was changed");
	r->leads = false;
	for (struct proposal *p; (p = r->first) != NULL;) {
		r->first = p->next;
		p->on_result(&err, 0, p->user);
		memory_free(p->bytes);
		memory_free(p);
	}
	r->on_stopped = on_stopped;
	r->user = user;
	uv_close((uv_handle_t *)&r->turn, on_closed);
}

int replica_propose(struct replica *r, const uint8_t *bytes, size_t n, replica_result_fn on_result, void *user,
                    struct error *err)
{
	struct proposal *p = memory_array(1, sizeof *p);
	CHECK(p != NULL && r->leads);
	*p = (struct proposal){ .bytes = memory_array(n, 1), .n = n, .on_result = on_result, .user = user };
	CHECK(p->bytes != NULL);
	memcpy(p->bytes, bytes, n);
	*r->end = p;
	r->end = &p->next;
	r->n_pending++;
	begin_turn();
	return 0;
}

uint64_t replica_ask_read_barrier(struct replica *r)
{
	r->n_asked = r->n_proven + 1;
	begin_turn();
	return r->n_asked;
}

uint32_t replica_get_servers(const struct replica *r, struct replica_server *ret_servers)
{
	ret_servers[0] = (struct replica_server){ .id = 1, .votes = true, .address = "127.0.0.1:1" };
	return 1;
}

int replica_hand_over(struct replica *r, uint64_t to, struct error *err)
{
	return error_set(err, ERR_NOT_FOUND, "there is no other manager");
}

void replica_want_members(struct replica *r, uint32_t n, const struct replica_member *members)
{
}

uint64_t inner_manager_n_yields(void)
{
	return raft.n_yields;
}

bool replica_yield(struct replica *r)
{
	r->n_yields++;
	return true;
}

bool replica_has_waiting(const struct replica *r)
{
	return r->first != NULL;
}

bool replica_leads(const struct replica *r)
{
	return r->leads;
}

uint32_t replica_n_pending(const struct replica *r)
{
	return r->n_pending;
}

uint64_t replica_proven_us(const struct replica *r)
{
	return r->proven_us;
}

uint64_t replica_leader_heard_ms(const struct replica *r)
{
	return 0;
}

uint64_t replica_leader_id(const struct replica *r)
{
	return r->leads ? 1 : 0;
}

uint64_t replica_term(const struct replica *r)
{
	return 1;
}

uint64_t replica_applied_index(const struct replica *r)
{
	return 1;
}

uint64_t replica_last_index(const struct replica *r)
{
	return 1;
}

uint64_t replica_lone_voter(const struct replica *r)
{
	return 0;
}

uint64_t replica_members_index(const struct replica *r)
{
	return 1;
}

bool replica_is_established(const struct replica *r)
{
	return true;
}

uint64_t replica_last_term(const struct replica *r)
{
	return 1;
}

uint64_t replica_log_room_bytes(const struct replica *r)
{
	return 0;
}

enum boot_log_state replica_boot_log_state(const struct replica *r)
{
	return BOOT_LOG_APPLIED;
}

int replica_replay_boot_log(const struct replica *r, const struct replica_machine *machine, struct error *err)
{
	abort();
}

// ---- the manager ----

void inner_manager_hold_read_barriers(bool holds)
{
	holds_read_barriers = holds;
	begin_turn();
}

void inner_manager_lead(bool leads)
{
	raft.leads = leads;
	raft.machine.on_leadership(leads, raft.machine.user);
}

void inner_manager_hold_commands(bool holds)
{
	holds_commands = holds;
	begin_turn();
}

void inner_manager_commit(struct inner_manager *m, const char *text)
{
	struct state_command command = command_of(server_state_ms(m->server), text);
	struct error err = { 0 };
	uint64_t result;
	uint8_t *bytes;
	size_t n;
	(void)text_copy(command.author, sizeof command.author, "operator/other");
	CHECK(command_encode(&command, &bytes, &n) == 0);
	struct replica_entry entry = { .bytes = bytes, .n = n, .index = ++raft.n_entries, .is_checked = true };
	if (raft.machine.apply(&entry, &result, &err, raft.machine.user) != 0) {
		fprintf(stderr, "%s: %s\n", text, err.text);
		abort();
	}
	memory_free(bytes);
	state_command_fini(&command);
}

static struct clock_watch clock_watch;

void inner_manager_begin(struct inner_manager *m)
{
	uint16_t port;
	struct error err = { 0 };
	struct manager_config config = { .id = 1, .n_replicas = 1, .heartbeat_ms = 40, .election_ms = ELECTION_MS };
	struct replica_info *self = &config.replicas[0];
	memset(m, 0, sizeof *m);
	holds_read_barriers = holds_commands = false;
	log_set_level(LOG_ERROR);
	uv_loop_init(&m->loop);
	find_free_ports(&port, 1);
	self->id = 1;
	(void)text_format(self->api, sizeof self->api, "127.0.0.1:%u", port);
	(void)text_copy(self->raft, sizeof self->raft, "127.0.0.1:1");
	(void)text_copy(config.data_dir, sizeof config.data_dir, "/nowhere");
	config.schema_known = SCHEMA_KNOWN;
	struct server_start start = { .formation = { REPLICA_FORMS, SCHEMA_KNOWN },
		                          .credentials = test_credentials("manager/1") };
	start.clock = &clock_watch;
	CHECK(clock_watch_start(start.clock, &m->loop, start.credentials, config.id, &(struct lineage){ 0 }, &err) == 0);
	CHECK(server_create(&m->loop, &config, &start, &m->server, &err) == 0);
	credentials_unref(start.credentials);
	raft.leads = true;
	raft.proven_us = uv_hrtime() / 1000;
	raft.machine.on_leadership(true, raft.machine.user);
	m->cluster.n = 1;
	(void)text_copy(m->cluster.managers[0].api, sizeof m->cluster.managers[0].api, self->api);
	m->cluster.operator_credentials = test_credentials("operator/test");
	m->operator_link = cluster_link(&m->cluster, &m->loop);
	RUN_UNTIL(&m->loop, manager_link_is_up(m->operator_link) && m->server->machine.state.store.has_cluster);
}

void inner_manager_end(struct inner_manager *m)
{
	manager_link_destroy(m->operator_link);
	server_stop(m->server);
	clock_watch_stop(&clock_watch);
	uv_run(&m->loop, UV_RUN_DEFAULT);
	CHECK(uv_loop_close(&m->loop) == 0);
	credentials_unref(m->cluster.operator_credentials);
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct inner_answer *a = user;
	a->n++;
	if (reply != NULL)
		a->reply = *reply;
	else
		a->err = *err;
}

void inner_manager_ask(struct inner_manager *m, const struct message *request, struct inner_answer *ret_answer)
{
	memset(ret_answer, 0, sizeof *ret_answer);
	CHECK(manager_link_request(m->operator_link, request, CLUSTER_WAIT_MS, on_reply, ret_answer) == 0);
}

void inner_manager_settle(struct inner_manager *m)
{
	// Answered at once, whoever leads, after all that came before on the same connection. What it caused, and what was sent on others, has
	// its turns of the loop meanwhile.
	for (unsigned i = 0; i < 3; i++) {
		struct inner_answer answer;
		inner_manager_ask(m, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, &answer);
		RUN_UNTIL(&m->loop, answer.n > 0);
	}
}

void replica_review_peers(struct replica *r)
{
}

const struct conn *replica_conn_of(const struct replica *r, uint64_t id)
{
	return NULL;
}
