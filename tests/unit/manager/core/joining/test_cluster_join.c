// Real managers, anantactl and the client of `join`: tokens, first contact, and a cluster that grows.
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <time.h>

#include "common/io/os/clock.h"
#include "common/tls/session.h"
#include "manager/clients/cli/site/enrol.h"
#include "manager/config/config.h"
#include "manager/io/joining/join_service.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define ALLOWED(call) ck_assert_msg((call) == 0, "%s", err.text)
#define REFUSED(call, wanted, words) \
	ck_assert_msg((call) == (wanted) && strstr(err.text, words) != NULL, "%d: %s", err.code, err.text)
#define UNTIL(condition)                                                                     \
	for (uint32_t ms = 0; !(condition); ms += CLUSTER_POLL_MS, clock_sleep(CLUSTER_POLL_MS)) \
	ck_assert_msg(ms < CLUSTER_WAIT_MS, "%s", #condition)

enum { MANAGER = 1, MUX = 2, AGENT = 4 };

static struct cluster cluster;
static uv_loop_t loop;
static struct error err;
static struct token_text token;
static struct pki_pair keys; // of all machines and roles
static struct join_reply reply;

static const char *dir_of(const char *name, uint32_t number)
{
	static char path[128];
	(void)text_format(path, sizeof path, "%s/%s%u", cluster.dir, name, number);
	(void)mkdir(path, 0700);
	return path;
}

static void write_authority(const char *dir, const char *certificate, const char *key)
{
	ALLOWED(credentials_write_text(dir, "ca.crt", certificate, false, &err));
	ALLOWED(credentials_write_text(dir, "ca.key", key, true, &err));
}

static void write_credentials(const char *dir, enum join_role role)
{
	ALLOWED(credentials_write_text(dir, "ca.crt", reply.authorities, false, &err));
	ALLOWED(credentials_write_text(dir, "tls.crt", reply.chains[role], false, &err));
	ALLOWED(credentials_write_text(dir, "tls.key", keys.key, true, &err));
}

static void restart_first(void)
{
	cluster_kill(&cluster, 0, SIGKILL);
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
}

// A site of one manager, made by hand.
static void begin(void)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	write_authority(dir_of("ca", 1), test_authority()->certificate, test_authority()->key);
	ALLOWED(pki_make_request(&keys, &err));
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl token create", 1, "manager 1 has no issuer", "pki delegate");
	CHECK_RUN("ctl pki delegate --authority $DIR/ca1", 0, "");
	CHECK_RUN("sed -i 's|^{|{ \"issuer\": {\"dir\": \"'$DIR'/ca1/issuer\", \"share\": true},|' $DIR/m1.json", 0, "");
	restart_first();
}

static void end(void)
{
	enrol_reply_fini(&reply);
	pki_pair_fini(&keys);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

static void create_token(const char *options)
{
	char text[128];
	setenv("OPTIONS", options, 1);
	CHECK_RUN("(ctl token create $OPTIONS 2>/dev/null)", 0, "");
	ck_assert_msg(sscanf(ctl_output, "anantactl join 127.%*s --token %127s", text) == 1, "%s", ctl_output);
	ALLOWED(token_text_parse(text, &token, &err));
	setenv("TOKEN", text, 1);
	setenv("SECRET", token.secret, 1);
}

// Nodes cannot have loopback addresses, and managers must.
static struct enrolment machine(uint32_t number, uint32_t roles)
{
	char addr[IP_ADDR_TEXT_BYTES];
	struct enrolment e = { .manager = getenv("ANANTA_MANAGERS"),
		                   .token = token,
		                   .roles = roles,
		                   .requests = { keys.certificate, keys.certificate, keys.certificate },
		                   .timeout_ms = CLUSTER_WAIT_MS };
	(void)text_format(addr, sizeof addr, "%d.0.0.%u", roles == MANAGER ? 127 : 10, number);
	(void)text_format(e.machine.name, sizeof e.machine.name, "s%u", number);
	e.machine.addr = addr_of(addr);
	if (roles == MANAGER) {
		(void)text_format(e.machine.api, sizeof e.machine.api, "%s%s", addr,
		                  strchr(cluster.managers[number - 1].api, ':'));
		(void)text_format(e.machine.raft, sizeof e.machine.raft, "%s%s", addr,
		                  strchr(cluster.managers[number - 1].raft, ':'));
	}
	return e;
}

static int join(struct enrolment e)
{
	enrol_reply_fini(&reply);
	return enrol_join(&e, &reply, &err);
}

static int preview(struct enrolment e)
{
	enrol_reply_fini(&reply);
	return enrol_preview(&e, &reply, &err);
}

// It is not started.
static void join_manager(uint32_t id)
{
	const struct enrolment e = machine(id, MANAGER);
	ALLOWED(join(e));
	ck_assert_uint_eq(reply.manager_id, id);
	write_credentials(dir_of("tls", id), JOIN_MANAGER);
	write_authority(dir_of("issuer", id), reply.issuer_certificate, reply.issuer_key);
	FILE *file = fopen(cluster.managers[id - 1].config, "w");
	fprintf(
		file,
		"{\"id\": %u, \"data_dir\": \"%s/%u\", \"tls\": \"%s/tls%u\", \"issuer\": {\"dir\": \"%s\", \"share\": true}, "
		"\"heartbeat_ms\": 40, \"election_ms\": 400, \"cluster\": [",
		id, cluster.dir, id, cluster.dir, id, dir_of("issuer", id));
	for (uint32_t i = 0; i < reply.n_managers; i++)
		fprintf(file, "%s{\"id\": %u, \"api\": \"%s\", \"raft\": \"%s\"}", i > 0 ? "," : "",
		        (unsigned)reply.managers[i].id, reply.managers[i].api, reply.managers[i].raft);
	fputs("]}", file);
	fclose(file);
	(void)text_copy(cluster.managers[id - 1].api, sizeof cluster.managers->api, e.machine.api);
	cluster.n = id;
}

static uint32_t n_voters(uint32_t i)
{
	static struct cluster_reply r;
	uint32_t n = 0;
	if (!cluster_ask(&cluster, i, &r))
		return 0;
	for (uint32_t k = 0; k < r.n_replicas; k++)
		n += r.replicas[k].state == MEMBER_VOTES;
	return n;
}

static bool has_standby(void)
{
	static struct cluster_reply r;
	return cluster_ask(&cluster, 0, &r) && r.n_replicas == 2 && r.replicas[1].state == MEMBER_STANDS_BY;
}

static uint64_t counter(const char *name)
{
	static struct cluster_reply r;
	ck_assert(cluster_ask(&cluster, 0, &r));
	return counter_value(r.counters, r.n_counters, name, UINT64_MAX);
}

static void grow_to_three(void)
{
	create_token("--uses 2");
	for (uint32_t id = 2; id <= 3; id++) {
		join_manager(id);
		cluster_start(&cluster, id - 1);
	}
	UNTIL(n_voters(1) == 3 && n_voters(2) == 3);
}

START_TEST(a_token_is_used_revoked_and_audited_and_its_secret_is_nowhere)
{
	begin();
	CHECK_RUN("ctl token create --roles mux,", 2, "--roles: must be");
	CHECK_RUN("ctl token create --ttl 366d", 2, "--ttl: must be");
	CHECK_RUN("ctl token create --uses 0", 2, "--uses: must be");
	CHECK_RUN("ctl token revoke 00000000", 1, "no token 00000000");
	CHECK_RUN("ctl token create --ttl 365d -o json", 0, "\"command\": \"anantactl join 127.", "\"uses\": 1");
	create_token("--roles mux,agent");
	ALLOWED(preview(machine(3, 0)));
	ck_assert(reply.roles == (MUX | AGENT) && reply.chains[JOIN_MUX] == NULL);
	struct enrolment damaged = machine(3, 0);
	damaged.requests[JOIN_AGENT] = "damaged";
	REFUSED(join(damaged), ERR_INVALID, "agent: the request is not");
	ALLOWED(join(machine(2, 0)));
	ALLOWED(join(machine(2, 0)));
	ck_assert(reply.issuer_key == NULL && reply.chains[JOIN_MANAGER] == NULL);
	REFUSED(preview(machine(3, 0)), ERR_DENIED, "is used up");
	CHECK_RUN("ctl token list", 0, token.id, "used ", "active ", "operator/test");
	CHECK_RUN("ctl token list >$DIR/tokens; ctl token create --dry-run", 4, "token would be created");
	CHECK_RUN("ctl token revoke $TOKEN --dry-run", 4, "would be revoked");
	CHECK_RUN("ctl token list | cmp - $DIR/tokens", 0, "");
	CHECK_RUN("ctl token revoke $TOKEN", 0, "revoked");
	REFUSED(join(machine(2, 0)), ERR_DENIED, "is revoked");
	CHECK_RUN("ctl audit --who operator", 0, "token-created", "token-revoked");
	CHECK_RUN("ctl audit --who token", 0, "token-used", "join-created", "certificate-issued", "agent/s2", "join s3",
	          "is used up");
	CHECK_RUN("ctl cluster backup $DIR/backup && ctl token list -o json >$DIR/list", 0, "");
	CHECK_RUN("grep -rl $SECRET $DIR", 1, "");
	end();
}
END_TEST

START_TEST(the_secret_goes_only_to_a_pinned_manager_that_has_tokens)
{
	begin();
	memset(token.pin, '0', sizeof token.pin - 1);
	REFUSED(preview(machine(2, AGENT)), ERR_NOT_FOUND, "a manager that has tokens");
	create_token("");
	struct enrolment e = machine(2, AGENT);
	e.manager = cluster.managers[0].raft;
	REFUSED(preview(e), ERR_NOT_FOUND, "not the API port");
	e = machine(2, AGENT);
	memset(e.token.pin, '0', sizeof e.token.pin - 1);
	REFUSED(join(e), ERR_DENIED, "for another site");
	ck_assert_uint_eq(counter("joins_refused") + counter("joins_admitted"), 0);
	e = machine(2, AGENT);
	memset(e.token.secret, '0', sizeof e.token.secret - 1);
	REFUSED(join(e), ERR_DENIED, "does not know this token");
	ck_assert_uint_eq(counter("joins_refused"), 1);
	end();
}
END_TEST

START_TEST(the_issuer_stays_unless_the_configuration_shares_it)
{
	begin();
	create_token("--uses 2");
	join_manager(2);
	CHECK_RUN("sed -i 's|, \"share\": true||' $DIR/m1.json", 0, "");
	restart_first();
	REFUSED(join(machine(2, MANAGER)), ERR_DENIED, "issuer.share");
	REFUSED(join(machine(3, MANAGER)), ERR_DENIED, "issuer.share");
	ALLOWED(join(machine(3, AGENT)));
	CHECK_RUN("ctl token create --roles manager,agent", 1, "issuer.share");
	create_token("");
	ALLOWED(join(machine(4, 0)));
	ck_assert(reply.roles == (MUX | AGENT) && reply.issuer_key == NULL);
	end();
}
END_TEST

static int shake_hands_with(const char *identity)
{
	struct credentials *own = test_credentials(identity);
	struct credentials *pinned;
	char pin[FINGERPRINT_BYTES] = "";
	ck_assert(credentials_find_root(own, pin));
	pin[TOKEN_PIN_BYTES - 1] = '\0';
	ALLOWED(credentials_create_pinned(pin, NULL, &pinned, &err));
	struct tls_session *sides[] = { tls_session_create(pinned, false), tls_session_create(own, true) };
	tls_session_introduce(sides[0], &(struct hello){ .is_newcomer = true });
	tls_session_welcome_newcomer(sides[1]);
	int code = 0;
	for (int turn = 0; code == 0 && turn < 3; turn++) {
		size_t n;
		uint8_t *bytes = tls_session_take_output(sides[1 - turn % 2], &n);
		code = tls_session_receive(sides[turn % 2], bytes, n, &err);
		memory_free(bytes);
	}
	ck_assert(tls_session_is_ready(sides[0]) == (code == 0));
	tls_session_destroy(sides[0]);
	tls_session_destroy(sides[1]);
	credentials_unref(pinned);
	credentials_unref(own);
	return code;
}

START_TEST(of_the_pinned_authority_only_managers_are_believed)
{
	ALLOWED(shake_hands_with("manager/1"));
	REFUSED(shake_hands_with("agent/s1"), ERR_DENIED, "agent/s1");
}
END_TEST

// ---- connections by hand ----

static uint32_t n_open, n_closed, n_admitted, n_answers;

static void on_open(struct conn *c, void *user)
{
	n_open++;
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	n_answers++;
	n_admitted += m->type == MESSAGE_JOIN_REPLY;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	n_closed++;
}

static struct conn *connect_to(uint32_t i)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	struct conn_config config = { .address = cluster.managers[i].api, .handler = &handler };
	struct conn *c;
	const uint32_t before = n_open;
	uv_update_time(&loop);
	ALLOWED(credentials_create_pinned(token.pin, NULL, &config.credentials, &err));
	ALLOWED(conn_connect(&loop, &config, &c, &err));
	credentials_unref(config.credentials);
	RUN_UNTIL(&loop, n_open > before);
	return c;
}

static void send_join(struct conn *c, uint32_t number, char *request)
{
	struct message m = { .type = MESSAGE_JOIN_REQUEST,
		                 .request_id = 1,
		                 .join_request = { .machine = machine(number, AGENT).machine, .roles = AGENT } };
	memcpy(m.join_request.token, token.id, sizeof token.id);
	memcpy(m.join_request.secret, token.secret, sizeof token.secret);
	m.join_request.requests[JOIN_AGENT] = request;
	ck_assert_int_eq(conn_send(c, &m), 0);
}

START_TEST(a_newcomer_can_do_nothing_else_and_is_bounded)
{
	static char large[CONN_NEWCOMER_BYTES];
	begin();
	create_token("");
	memset(large, 'x', sizeof large - 1);
	send_join(connect_to(0), 2, large);
	ALLOWED(conn_send(connect_to(0), &(struct message){ .type = MESSAGE_CLUSTER_REQUEST, .request_id = 1 }));
	RUN_UNTIL(&loop, n_closed == 2);
	ck_assert(n_answers == 0 && counter("refused_frame") == 1 && counter("joins_dropped") == 1);
	for (uint32_t i = 0; i < JOIN_CLIENTS_MAX; i++)
		(void)connect_to(0);
	ALLOWED(join(machine(2, AGENT)));
	ck_assert_uint_eq(counter("joins_dropped"), 2);
	RUN_UNTIL(&loop, n_closed == n_open); // although they ping
	end();
}
END_TEST

// The joins are under way together, and their leader dies after the first answer.
START_TEST(uses_are_exact_and_joins_go_on_when_the_first_manager_is_lost)
{
	struct conn *conns[8];
	uint32_t n_joined = 0;
	begin();
	grow_to_three();
	create_token("--uses 3");
	for (uint32_t i = 0; i < 8; i++)
		conns[i] = connect_to(0);
	for (uint32_t i = 0; i < 8; i++)
		send_join(conns[i], 10 + i, keys.certificate);
	RUN_UNTIL(&loop, n_admitted > 0);
	cluster_kill(&cluster, 0, SIGKILL);
	RUN_UNTIL(&loop, n_closed == 8);
	ck_assert_uint_le(n_admitted, 3);
	CHECK_RUN("rm -r $DIR/ca1", 0, "");
	for (uint32_t i = 8; i-- > 0;) {
		setenv("ANANTA_MANAGERS", cluster.managers[1 + i % 2].api, 1);
		n_joined += join(machine(10 + i, AGENT)) == 0;
	}
	ck_assert_uint_eq(n_joined, 3);
	CHECK_RUN("ctl cluster remove 1", 0, "removed");
	create_token("");
	join_manager(4);
	cluster_start(&cluster, 3);
	UNTIL(n_voters(3) == 3);
	end();
}
END_TEST

// ---- members ----

START_TEST(the_second_manager_votes_only_together_with_the_third)
{
	begin();
	create_token("--uses 2");
	join_manager(2);
	join_manager(2); // the first attempt has died
	cluster_start(&cluster, 1);
	cluster_wait_version(&cluster, 1, cluster_must(&cluster, "mux a 10.0.1.1"));
	UNTIL(has_standby());
	CHECK_RUN("ctl cluster status", 0, "standby");
	join_manager(3);
	cluster_wait_version(&cluster, 1, cluster_must(&cluster, "mux b 10.0.1.2"));
	cluster_kill(&cluster, 1, SIGKILL);
	cluster_start(&cluster, 2);
	cluster_wait_version(&cluster, 2, cluster_must(&cluster, "mux c 10.0.1.3"));
	cluster_kill(&cluster, 2, SIGKILL);
	cluster_kill(&cluster, 0, SIGKILL);
	cluster_start(&cluster, 0);
	(void)cluster_must(&cluster, "mux d 10.0.1.4");
	ck_assert_uint_eq(n_voters(0), 1);
	cluster_start(&cluster, 1);
	cluster_start(&cluster, 2);
	UNTIL(n_voters(0) == 3);
	end();
}
END_TEST

static int on_update(struct update *update, void *user)
{
	n_answers++;
	return 0;
}

static void on_status_request(struct node_status *status, void *user)
{
}

// As an agent after a reboot, whose configuration names only the first manager.
static void subscribe_once(const char *dir)
{
	struct manager_link *link;
	const char *first = cluster.managers[0].api;
	struct manager_link_config config = {
		.managers = &first,
		.n_managers = 1,
		.managers_dir = dir,
		.subscribes = true,
		.subscribe = { .role = ROLE_AGENT, .node = { .name = "s9", .addr = addr_of("10.0.0.9"), .is_shared = true } },
		.handler = { .on_update = on_update, .on_status_request = on_status_request }
	};
	n_answers = 0;
	uv_update_time(&loop);
	ALLOWED(credentials_load(dir, &config.credentials, &err));
	ALLOWED(manager_link_create(&loop, &config, &link, &err));
	credentials_unref(config.credentials);
	RUN_UNTIL(&loop, n_answers > 0);
	manager_link_destroy(link);
	uv_run(&loop, UV_RUN_DEFAULT);
}

START_TEST(the_standby_takes_over_and_a_node_without_state_finds_it)
{
	begin();
	create_token("--uses 2");
	ALLOWED(join(machine(9, AGENT)));
	write_credentials(dir_of("agent", 9), JOIN_AGENT);
	join_manager(2);
	cluster_start(&cluster, 1);
	subscribe_once(dir_of("agent", 9));
	CHECK_RUN("ctl cluster remove 1", 0, "manager 2 leads");
	(void)cluster_wait_exit(&cluster, 0);
	subscribe_once(dir_of("agent", 9));
	end();
}
END_TEST

START_TEST(the_standby_can_go_on_alone)
{
	begin();
	create_token("");
	join_manager(2);
	cluster_start(&cluster, 1);
	cluster_wait_version(&cluster, 1, cluster_must(&cluster, "mux kept 10.0.1.1"));
	cluster_kill(&cluster, 0, SIGKILL);
	cluster_kill(&cluster, 1, SIGKILL);
	CHECK_RUN("printf '#!/bin/sh\\nexec " ANANTA_MANAGER " --alone \"$@\"' >$DIR/alone1 && chmod +x $DIR/alone1", 0,
	          "");
	cluster.managers[1].program = dir_of("alone", 1);
	cluster_start(&cluster, 1);
	setenv("ANANTA_MANAGERS", cluster.managers[1].api, 1);
	CHECK_RUN("ctl mux list", 0, "kept");
	create_token("");
	ALLOWED(join(machine(9, AGENT)));
	end();
}
END_TEST

START_TEST(a_standby_that_has_lost_its_data_says_so_and_stops)
{
	begin();
	create_token("--uses 2");
	join_manager(2);
	cluster_start(&cluster, 1);
	UNTIL(has_standby());
	cluster_kill(&cluster, 1, SIGKILL);
	CHECK_RUN("rm -r $DIR/2", 0, "");
	cluster_start(&cluster, 1);
	ck_assert_int_eq(WEXITSTATUS(cluster_wait_exit(&cluster, 1)), 2);
	CHECK_RUN("grep -rh 'is empty' $DIR", 0, "cluster remove 2");
	join_manager(3);
	cluster_start(&cluster, 1);
	ck_assert_int_eq(WEXITSTATUS(cluster_wait_exit(&cluster, 1)), 2);
	CHECK_RUN("ctl cluster remove 2", 0, "removed");
	end();
}
END_TEST

static int as_node(const char *dir, int (*request)(struct client *c, struct error *err))
{
	struct client_config config = { .n_managers = 1,
		                            .managers = { cluster.managers[0].api },
		                            .timeout_ms = CLUSTER_WAIT_MS };
	struct client *client;
	ALLOWED(credentials_load(dir, &config.credentials, &err));
	ALLOWED(client_create(&config, &client, &err));
	const int code = request(client, &err);
	client_destroy(client);
	credentials_unref(config.credentials);
	return code;
}

START_TEST(a_machine_adds_a_role_leaves_and_joins_again)
{
	begin();
	create_token("--roles mux,agent --uses 3");
	ALLOWED(join(machine(9, AGENT)));
	write_credentials(dir_of("agent", 9), JOIN_AGENT);
	(void)cluster_must(&cluster, "host other 10.0.1.1 ; mux other 10.0.1.2");
	struct enrolment more = machine(9, MUX);
	more.member_tls_dir = dir_of("other", 1);
	test_pki_write(more.member_tls_dir, "agent/other");
	REFUSED(join(more), ERR_CONFLICT, "has a host \"s9\"");
	REFUSED(as_node(more.member_tls_dir, enrol_leave), ERR_DENIED, "only an operator");
	more.member_tls_dir = dir_of("agent", 9);
	ALLOWED(join(more));
	write_credentials(dir_of("mux", 9), JOIN_MUX);
	more.member_tls_dir = dir_of("mux", 9);
	more.roles = 0;
	memset(more.requests, 0, sizeof more.requests);
	ALLOWED(preview(more));
	ck_assert_uint_eq(reply.roles, 0);

	ALLOWED(as_node(dir_of("mux", 9), enrol_drain));
	ALLOWED(as_node(dir_of("agent", 9), enrol_drain));
	CHECK_RUN("ctl host list", 0, "drained");
	for (int i = 0; i < 4; i++)
		ALLOWED(as_node(dir_of(i % 2 == 0 ? "mux" : "agent", 9), enrol_leave));
	CHECK_RUN("ctl audit --who reset/s9", 0, "mux-drain-created", "mux-deleted", "host-deleted");
	ALLOWED(join(machine(9, 0)));
	REFUSED(as_node(dir_of("agent", 9), enrol_drain), ERR_DENIED, "is revoked");
	write_credentials(dir_of("agent", 9), JOIN_AGENT);
	subscribe_once(dir_of("agent", 9));
	end();
}
END_TEST

START_TEST(a_site_that_was_off_for_weeks_renews_its_certificates)
{
	const uint64_t day_s = 86400;
	const struct pki_validity past = { (uint64_t)time(NULL) - 42 * day_s, (uint64_t)time(NULL) - 35 * day_s };
	begin();
	grow_to_three();
	for (uint32_t i = 0; i < 3; i++)
		cluster_kill(&cluster, i, SIGKILL);
	test_pki_write_of(dir_of("tls", 2), "manager/2", &past);
	test_pki_write_of(dir_of("tls", 3), "manager/3", &past);
	test_pki_write_of(dir_of("agent", 9), "agent/s9", &past);
	ALLOWED(credentials_write_text(dir_of("agent", 9), "managers", cluster.managers[1].api, false, &err));
	cluster_start(&cluster, 1);
	cluster_start(&cluster, 2);
	subscribe_once(dir_of("agent", 9));
	end();
}
END_TEST

static void take_printed_token(void)
{
	char text[128];
	const char *command = strstr(ctl_output, "anantactl join ");
	ck_assert_msg(command != NULL && sscanf(command, "anantactl join %*s --token %127s", text) == 1, "%s", ctl_output);
	ALLOWED(token_text_parse(text, &token, &err));
}

START_TEST(the_successor_of_a_lost_server_takes_its_place_in_the_vips)
{
	begin();
	create_token("--roles mux,agent --uses 2");
	ALLOWED(join(machine(2, MUX | AGENT)));
	ALLOWED(join(machine(3, AGENT)));
	(void)cluster_must(&cluster, "vip 10.0.0.80 shop web tcp 80 10.0.0.2:81*3 10.0.0.3:80");
	(void)cluster_must(&cluster, "vip 10.0.0.81 shop web tcp 80 10.0.0.2:82 10.0.0.9:83");
	CHECK_RUN("ctl vip set 10.0.0.80 --serve holder --prefer s2", 0, "applied");
	CHECK_RUN("ctl server replace s7", 1, "has no server \"s7\"");
	CHECK_RUN("ctl server replace 127.0.0.1", 1, "is running");
	CHECK_RUN("ctl server replace s2", 0, "s2 is removed");
	CHECK_RUN("ctl server replace 10.0.0.2", 0, "as manager,mux,agent"); // as after the first token has expired
	take_printed_token();
	ALLOWED(join(machine(9, MUX | AGENT)));
	ALLOWED(join(machine(9, MUX | AGENT)));
	CHECK_RUN("ctl -o json vip show 10.0.0.80 | jq -c '.endpoints[0].dips | map([.dip, .port, .weight])'", 0,
	          "[[\"10.0.0.3\",80,1],[\"10.0.0.9\",81,3]]");
	CHECK_RUN("ctl -o json vip show 10.0.0.81 | jq -c '.endpoints[0].dips | map([.dip, .port])'", 0,
	          "[[\"10.0.0.9\",83]]");
	CHECK_RUN("ctl -o json vip show 10.0.0.80 | jq .prefer", 0, "s9");

	CHECK_RUN("ctl server replace s3", 0, "as agent until");
	take_printed_token();
	ALLOWED(join(machine(3, AGENT)));
	CHECK_RUN("ctl server remove s3", 0, "removed");
	CHECK_RUN("ctl -o json host list | jq -c 'map(.name)'", 0, "[\"s9\"]");
	end();
}
END_TEST

// Both managers lead for a while, and give the same version to different changes.
static void expect_lost_leader_forgotten(bool lacks_position)
{
	struct test_node mux;
	struct cluster_reply second;
	begin();
	create_token("");
	join_manager(2);
	cluster_start(&cluster, 1);
	UNTIL(has_standby());
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "edge", "10.0.0.31");
	mux.lacks_position = lacks_position;
	RUN_UNTIL(&loop, mux.n_ups == 1);
	cluster_wait_version(&cluster, 1, cluster_must(&cluster, "vip 10.0.0.80 shop web tcp 80 10.0.0.2:80"));
	cluster_kill(&cluster, 1, SIGKILL);
	(void)cluster_must(&cluster, "vip 10.0.0.81 shop web tcp 80 10.0.0.2:80");
	RUN_UNTIL(&loop, mux.store.vips.n == 2);
	cluster_kill(&cluster, 0, SIGKILL);

	CHECK_RUN("touch $DIR/2/" MANAGER_ALONE_NOTE, 0, "");
	cluster_start(&cluster, 1);
	UNTIL(cluster_ask(&cluster, 1, &second) && second.is_leader && second.n_replicas == 1);
	setenv("ANANTA_MANAGERS", cluster.managers[1].api, 1);
	CHECK_RUN("for n in 1 2 3; do ctl pool create p$n 10.0.$n.0/28 || exit; done", 0, "");
	CHECK_RUN("test ! -e $DIR/2/" MANAGER_ALONE_NOTE, 0, "");
	cluster_start(&cluster, 0);
	const int status = cluster_wait_exit(&cluster, 0);
	ck_assert(WIFEXITED(status) && WEXITSTATUS(status) == 3);
	RUN_UNTIL(&loop, mux.store.managers.n == 1);
	ck_assert_uint_eq(mux.store.vips.n, 1);
	test_node_end(&mux);
	end();
}

START_TEST(a_lost_leader_that_returns_stops_and_its_nodes_forget_its_changes)
{
	expect_lost_leader_forgotten(false);
}
END_TEST

START_TEST(a_node_without_a_log_position_also_forgets_a_lost_leaders_changes)
{
	expect_lost_leader_forgotten(true);
}
END_TEST

SUITE_MAIN("cluster_join", the_successor_of_a_lost_server_takes_its_place_in_the_vips,
           a_lost_leader_that_returns_stops_and_its_nodes_forget_its_changes,
           a_node_without_a_log_position_also_forgets_a_lost_leaders_changes,
           of_the_pinned_authority_only_managers_are_believed,
           a_token_is_used_revoked_and_audited_and_its_secret_is_nowhere,
           the_secret_goes_only_to_a_pinned_manager_that_has_tokens, a_newcomer_can_do_nothing_else_and_is_bounded,
           uses_are_exact_and_joins_go_on_when_the_first_manager_is_lost,
           the_second_manager_votes_only_together_with_the_third,
           the_standby_takes_over_and_a_node_without_state_finds_it, the_standby_can_go_on_alone,
           the_issuer_stays_unless_the_configuration_shares_it, a_standby_that_has_lost_its_data_says_so_and_stops,
           a_machine_adds_a_role_leaves_and_joins_again, a_site_that_was_off_for_weeks_renews_its_certificates)
