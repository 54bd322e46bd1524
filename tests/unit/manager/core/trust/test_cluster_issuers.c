// Real managers and anantactl: the replacement of the issuer, and the expulsion of a machine.
#include <signal.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define AS(who) "ANANTA_TLS=$DIR/" who " ctl "
#define WITH_CA " --authority $DIR/authority --yes"

// Signs an identity with the first issuer, into a directory that trusts the managers' present CAs.
#define STOLEN(who, dir)                                                                \
	"ctl pki issue " who " --authority $DIR/stolen && mv $DIR/stolen/" dir " $DIR/ && " \
	"cat $DIR/stolen/ca.crt >> $DIR/" dir "/tls.crt && grep -v '^#' $DIR/tls1/ca.crt > $DIR/" dir "/ca.crt"

static struct cluster cluster;
static uv_loop_t loop;

static const char *path_of(const char *name)
{
	static char path[128];
	(void)text_format(path, sizeof path, "%s/%s", cluster.dir, name);
	return path;
}

// Each manager gets a copy of one issuer, and $DIR/stolen is another copy.
static void begin(uint32_t n, const char *shares)
{
	char list[CLUSTER_MAX * 32] = "";
	char command[512];
	uv_loop_init(&loop);
	cluster_begin(&cluster, n);
	setenv("DIR", cluster.dir, 1);
	ck_assert_int_eq(mkdir(path_of("authority"), 0700), 0);
	ck_assert_int_eq(pki_write_authority(path_of("authority"), test_authority(), NULL), 0);
	CHECK_RUN("ctl pki delegate --authority $DIR/authority && cp -r $DIR/authority/issuer $DIR/stolen", 0, "");
	(void)cluster_leader(&cluster);
	for (uint32_t i = 0; i < n; i++) {
		(void)text_format(list + strlen(list), sizeof list - strlen(list), "%s,", cluster.managers[i].api);
		(void)text_format(command, sizeof command,
		                  "cp -r $DIR/stolen $DIR/issuer%u && sed -i 's|^{|{ \"issuer\": {\"dir\": \"%s/issuer%u\", "
		                  "\"life_s\": 3600, \"share\": %s},|' %s",
		                  i + 1, cluster.dir, i + 1, shares, cluster.managers[i].config);
		CHECK_RUN(command, 0, "");
		cluster_kill(&cluster, i, SIGTERM);
		cluster_start(&cluster, i);
	}
	setenv("ANANTA_MANAGERS", list, 1);
	(void)cluster_leader(&cluster);
}

static void end(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

static void begin_node(struct test_node *n, const char *identity, const char *addr)
{
	struct credentials *credentials;
	const char *name = strchr(identity, '/') + 1;
	test_pki_write(path_of(name), identity);
	ck_assert_int_eq(credentials_load(path_of(name), &credentials, NULL), 0);
	test_node_begin_with(n, &loop, &cluster, identity[0] == 'm' ? ROLE_MUX : ROLE_AGENT, name, addr, credentials);
	credentials_unref(credentials);
	RUN_UNTIL(&loop, n->n_ups > 0);
}

static void start_ctl(const char *words)
{
	char command[512];
	(void)unlink(path_of("code"));
	(void)text_format(command, sizeof command,
	                  "(ctl %s; echo $? > $DIR/c; mv $DIR/c $DIR/code) > $DIR/out 2>&1 & :", words);
	ck_assert_int_eq(ctl_run(command), 0);
}

static bool has_ctl_ended(void)
{
	return access(path_of("code"), F_OK) == 0;
}

#define OUTCOME_OF_CTL "cat $DIR/out; exit $(cat $DIR/code)"

// Runs anantactl while the nodes go on. Its output is in ctl_output afterwards.
static void run_beside_nodes(const char *words)
{
	start_ctl(words);
	while (!has_ctl_ended()) {
		clock_sleep(CLUSTER_POLL_MS);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	CHECK_RUN(OUTCOME_OF_CTL, 0, "");
}

static int send_step(uint32_t manager, struct credentials *credentials, struct issuer_change step)
{
	struct message reply;
	struct error err = { 0 };
	const struct message m = { .type = MESSAGE_ISSUER_REQUEST, .issuer_change = step };
	const int code = client_ask(credentials, cluster.managers[manager].api, CLUSTER_WAIT_MS, &m, &reply, &err);
	if (code == 0)
		message_fini(&reply);
	return code;
}

// The issuer begins after all that `pki delegate` has made so far.
static struct pki_pair create_issuer(const struct pki_pair *authority)
{
	const uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	const struct pki_validity validity = { now_s - PKI_SKEW_S / 2, now_s + PKI_SKEW_S };
	struct pki_pair issuer;
	ck_assert_int_eq(pki_create_intermediate(authority, "next", &validity, &issuer, NULL), 0);
	return issuer;
}

static int send_issuer(uint32_t manager, struct credentials *credentials, const struct pki_pair *issuer)
{
	return send_step(
		manager, credentials,
		(struct issuer_change){ .step = ISSUER_BEGIN, .certificate = issuer->certificate, .key = issuer->key });
}

static bool shares_no_key(const struct cluster_keys *old, const struct cluster_keys *now)
{
	const uint16_t newest = old->signing.id > old->other.id ? old->signing.id : old->other.id;
	return now->signing.id > newest && now->other.id > newest;
}

// All managers have the same address here, and that names the first one.
START_TEST(a_leader_that_is_expelled_while_it_runs_exits_and_keeps_nothing_that_works)
{
	struct test_node mux;
	begin(3, "true");
	begin_node(&mux, "mux/mux1", "10.0.0.31");
	if (cluster_leader(&cluster) != 0)
		run_beside_nodes("cluster transfer 1");
	const struct cluster_keys keys = mux.store.keys;
	CHECK_RUN(STOLEN("operator/other", "operator-other") " && " AS("operator-other") "vip list", 0, "");
	run_beside_nodes("server expel 127.0.0.1" WITH_CA);
	ck_assert_int_eq(WEXITSTATUS(cluster_wait_exit(&cluster, 0)), 3);
	CHECK_RUN("ctl pki list | grep manager/1", 0, "revoked");
	CHECK_RUN("cd $DIR; for n in 1 2 3; do cmp -s stolen/ca.key issuer$n/ca.key && echo old || echo new; done", 0,
	          "old\nnew\nnew\n");
	CHECK_RUN(AS("operator-other") "vip list", 1, "retired issuer");
	const uint64_t version = cluster_must(&cluster, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80");
	RUN_UNTIL(&loop, mux.store.version >= version);
	ck_assert_uint_eq(mux.store.managers.n, 2);
	ck_assert(shares_no_key(&keys, &mux.store.keys));
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(an_expelled_server_loses_its_connections_and_keeps_only_the_record_of_its_vms)
{
	struct test_node nodes[3];
	begin(1, "true");
	begin_node(&nodes[0], "mux/mux1", "10.0.0.31");
	test_node_begin(&nodes[1], &loop, &cluster, ROLE_MUX, "s2", "10.0.0.32");
	test_node_begin(&nodes[2], &loop, &cluster, ROLE_AGENT, "s2", "10.0.0.102");
	RUN_UNTIL(&loop, nodes[1].n_ups > 0 && nodes[2].n_ups > 0);
	cluster_must(&cluster, "dip 10.1.1.11 s2 web if1 02:00:00:00:00:01");
	const struct cluster_keys keys = nodes[0].store.keys;
	run_beside_nodes("server expel s2 -o json" WITH_CA);
	ck_assert_msg(strstr(ctl_output, "\"issuer\": null") != NULL && strstr(ctl_output, "stays listed") != NULL, "%s",
	              ctl_output);
	RUN_UNTIL(&loop, shares_no_key(&keys, &nodes[0].store.keys));
	for (int i = 1; i < 3; i++) {
		RUN_UNTIL(&loop, !manager_link_is_up(nodes[i].link));
		ck_assert(nodes[i].n_ups == 1 && !shares_no_key(&keys, &nodes[i].store.keys));
	}
	CHECK_RUN("ctl pki list | grep -c 's2 .*revoked'", 0, "4\n");
	CHECK_RUN("ctl mux list | grep -c s2; ctl dip list | grep -c s2", 0, "0\n1\n");
	for (int i = 0; i < 3; i++)
		test_node_end(&nodes[i]);
	end();
}
END_TEST

// The mux stalls before the last step, which drops the last old key.
START_TEST(the_keys_are_not_replaced_while_a_node_still_accepts_an_old_one)
{
	struct test_node mux;
	begin(1, "true");
	begin_node(&mux, "mux/mux1", "10.0.0.31");
	const struct cluster_keys keys = mux.store.keys;
	start_ctl("cluster rotate-keys --wait=1 -o json"); // it ends before the manager gives up the mux (CONN_DEAD_MS)
	RUN_UNTIL(&loop, mux.store.keys.n_hasty == 1);
	while (!has_ctl_ended())
		clock_sleep(CLUSTER_POLL_MS);
	CHECK_RUN(OUTCOME_OF_CTL, 3, "\"done\": false", "\"steps_left\": 1");
	ck_assert(!shares_no_key(&keys, &mux.store.keys));
	run_beside_nodes("cluster rotate-keys --wait");
	ck_assert(mux.store.keys.n_hasty == 0 && shares_no_key(&keys, &mux.store.keys));
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(a_removed_manager_exits_and_a_later_expulsion_retires_its_issuer)
{
	struct test_node mux;
	begin(3, "true");
	begin_node(&mux, "mux/mux1", "10.0.0.31");
	CHECK_RUN(STOLEN("operator/other", "operator-other") " && " AS("operator-other") "token create", 0,
	          "anantactl join");
	CHECK_RUN(AS("operator-other") "access create kept --role operator", 0, "ananta_");
	CHECK_RUN("ctl pki issuers | grep earlier", 0, "accepted");
	cluster_kill(&cluster, 2, SIGTERM);
	CHECK_RUN("ctl pki rotate" WITH_CA, 3, "manager 3 does not answer");
	CHECK_RUN("ctl cluster remove 3 && ctl pki revoke manager/3", 0, "revoked");
	CHECK_RUN("ctl host set host1 --address 10.0.0.101 && ctl host remove host1", 0, "");
	run_beside_nodes("server expel host1 -o json" WITH_CA);
	ck_assert_msg(strstr(ctl_output, "\"revoked_tokens\": 2") != NULL, "%s", ctl_output);
	ck_assert_uint_eq(mux.store.keys.n_hasty, 0);
	CHECK_RUN("grep -c '^# ananta-' $DIR/mux1/ca.crt; ctl pki issuers | grep -c 'earlier.*refused'", 0, "1\n2\n");
	CHECK_RUN(AS("operator-other") "vip list", 1, "retired issuer");
	CHECK_RUN(AS("operator-other") "status; :", 0, "retired issuer");
	CHECK_RUN(STOLEN("mux/mux1", "mux-mux1") " && ! " AS("mux-mux1") "cluster status", 0, "retired issuer");
	cluster_start(&cluster, 2);
	ck_assert_int_eq(WEXITSTATUS(cluster_wait_exit(&cluster, 2)), 3);
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(an_interrupted_replacement_is_reported_and_a_new_ca_finishes_it)
{
	struct test_node host;
	begin(2, "true");
	begin_node(&host, "agent/host1", "10.0.0.101");
	struct pki_pair issuer = create_issuer(test_authority());
	ck_assert_int_eq(send_issuer(0, cluster.operator_credentials, &issuer), 0);
	CHECK_RUN("ctl doctor | grep certificates; :", 0, "manager 1: the replacement", "manager 2: it accepts an issuer");
	CHECK_RUN(STOLEN("agent/host9",
	                 "agent-host9") " && " AS("agent-host9") "--managers ${ANANTA_MANAGERS%%,*} cluster status; :",
	          0, "retired issuer");
	CHECK_RUN("ctl pki init $DIR/next && cp -r $ANANTA_TLS $DIR/before", 0, "");
	CHECK_RUN("ctl pki rotate --authority $DIR/next --yes", 2, "--new-ca");
	run_beside_nodes("pki rotate --new-ca --authority $DIR/next --yes");
	CHECK_RUN("cmp $DIR/host1/ca.crt $DIR/next/ca.crt && ctl doctor | grep certificates", 0, "");
	ck_assert_ptr_null(strstr(ctl_output, "issuer"));
	CHECK_RUN("cp $DIR/next/ca.crt $DIR/before && " AS("before") "vip list", 1, "unknown");
	pki_pair_fini(&issuer);
	test_node_end(&host);
	end();
}
END_TEST

START_TEST(a_manager_takes_only_a_newer_issuer_of_its_own_ca_from_an_operator)
{
	const uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	struct pki_pair foreign;
	struct pki_pair first;
	struct credentials *viewer = test_credentials("viewer/bob");
	begin(1, "false");
	struct credentials *operator= cluster.operator_credentials;
	ck_assert_int_eq(
		pki_create_authority("other", "", &(struct pki_validity){ now_s - 7200, now_s + 7200 }, &foreign, NULL), 0);
	struct pki_pair issuers[2] = { create_issuer(&foreign), create_issuer(test_authority()) };
	ck_assert_int_eq(
		send_step(0, operator,(struct issuer_change){ .step = ISSUER_ADD_CA, .authorities = foreign.certificate }),
		ERR_DENIED);
	ck_assert_int_eq(send_step(0, operator,(struct issuer_change){ .step = ISSUER_BEGIN }), ERR_INVALID);
	ck_assert_int_eq(send_step(0, operator,(struct issuer_change){ .step = ISSUER_FINISH }), ERR_CONFLICT);
	ck_assert_int_eq(send_issuer(0, operator, & issuers[0]), ERR_INVALID);
	ck_assert_int_eq(send_issuer(0, viewer, &issuers[1]), ERR_DENIED);
	CHECK_RUN("cmp $DIR/issuer1/ca.key $DIR/stolen/ca.key", 0, "");
	CHECK_RUN("ctl server expel 127.0.0.1" WITH_CA, 1, "only manager");
	CHECK_RUN("ctl pki rotate --authority $DIR/authority < /dev/null", 2, "--yes");
	CHECK_RUN("ctl pki rotate" WITH_CA, 0, "issuer replaced");
	ck_assert_int_eq(pki_read_authority(path_of("stolen"), &first, NULL), 0);
	ck_assert_int_eq(send_issuer(0, operator, & first), ERR_INVALID);
	credentials_unref(viewer);
	pki_pair_fini(&first);
	pki_pair_fini(&foreign);
	pki_pair_fini(&issuers[0]);
	pki_pair_fini(&issuers[1]);
	end();
}
END_TEST

START_TEST(a_node_that_is_away_is_locked_out_only_on_demand)
{
	struct test_node mux;
	begin(1, "true");
	begin_node(&mux, "mux/mux1", "10.0.0.31");
	test_node_end(&mux);
	uv_run(&loop, UV_RUN_DEFAULT);
	CHECK_RUN("ctl pki rotate" WITH_CA, 1, "would be locked out: mux/mux1", "--force");
	CHECK_RUN("cmp $DIR/issuer1/ca.key $DIR/stolen/ca.key && ctl token create", 0, "");
	CHECK_RUN("ctl pki rotate --force --keep-tokens" WITH_CA " && ctl token list", 0, "\nlocked out: mux/mux1",
	          "active");
	end();
}
END_TEST

static void on_visit_open(struct conn *c, void *user)
{
	++*(int *)user;
}

static void on_visit_message(struct conn *c, struct message *m, void *user)
{
}

static void on_visit_close(struct conn *c, const struct error *reason, void *user)
{
	*(int *)user = -1;
}

// *state becomes 1 when the connection is open, and -1 when it is closed.
static void visit_raft_port(struct credentials *credentials, int *state)
{
	static const struct conn_handler handler = { .on_open = on_visit_open,
		                                         .on_message = on_visit_message,
		                                         .on_close = on_visit_close };
	const struct conn_config config = {
		.address = cluster.managers[0].raft, .credentials = credentials, .handler = &handler, .user = state
	};
	struct conn *conn;
	*state = 0;
	uv_update_time(&loop);
	ck_assert_int_eq(conn_connect(&loop, &config, &conn, NULL), 0);
	RUN_UNTIL(&loop, *state != 0);
}

static uint64_t count_refused_replicas(void)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return counter_value(reply.counters, reply.n_counters, "refused_replicas", UINT64_MAX);
}

START_TEST(a_replacement_ends_a_false_managers_raft_connections_and_a_ca_that_somebody_has_added)
{
	struct pki_pair added;
	struct credentials *stolen;
	int state;
	begin(2, "true");
	CHECK_RUN("ctl pki init $DIR/added && ctl pki issue operator/eve --authority $DIR/added && "
	          "mv $DIR/added/operator-eve $DIR && cp $DIR/authority/ca.crt $DIR/operator-eve && " STOLEN("manager/2",
	                                                                                                     "manager-2"),
	          0, "");
	ck_assert_int_eq(pki_read_authority(path_of("added"), &added, NULL), 0);
	const struct issuer_change addition = { .step = ISSUER_ADD_CA, .authorities = added.certificate };
	for (uint32_t i = 0; i < 2; i++)
		ck_assert_int_eq(send_step(i, cluster.operator_credentials, addition), 0);
	CHECK_RUN(AS("operator-eve") "vip list", 0, "");
	ck_assert_int_eq(credentials_load(path_of("manager-2"), &stolen, NULL), 0);
	visit_raft_port(stolen, &state);
	ck_assert_uint_eq(count_refused_replicas(), 0);
	run_beside_nodes("pki rotate" WITH_CA);
	ck_assert_msg(strstr(ctl_output, "is dropped") != NULL, "%s", ctl_output);
	RUN_UNTIL(&loop, state == -1);
	CHECK_RUN(AS("operator-eve") "vip list", 1, "unknown");
	const uint64_t n_refused = count_refused_replicas();
	visit_raft_port(stolen, &state);
	RUN_UNTIL(&loop, state == -1);
	ck_assert_uint_gt(count_refused_replicas(), n_refused);
	CHECK_RUN("ctl audit | grep raft", 0, "manager/2", "retired issuer");
	credentials_unref(stolen);
	pki_pair_fini(&added);
	end();
}
END_TEST

START_TEST(a_manager_whose_certificate_is_out_of_date_learns_only_the_time)
{
	const uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	const struct pki_validity rows[] = { { now_s - 7200, now_s - 3600 }, { now_s + 3600, now_s + 7200 } };
	begin(2, "true");
	for (uint64_t i = 0; i < 2; i++) {
		struct credentials *stale = test_credentials_of(test_authority(), "manager/2", &rows[i]);
		struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
		struct message reply;
		struct error err = { 0 };
		int state;
		ck_assert_int_eq(client_ask(stale, cluster.managers[0].api, CLUSTER_WAIT_MS, &request, &reply, &err), 0);
		ck_assert(reply.cluster.cluster_id == 0 && reply.cluster.n_replicas == 0 && reply.cluster.n_counters == 3);
		ck_assert_uint_ge(counter_value(reply.cluster.counters, 3, "site_time_us", 0) / 1000000, now_s);
		message_fini(&reply);
		request.type = MESSAGE_STATE_REQUEST;
		ck_assert_int_eq(client_ask(stale, cluster.managers[0].api, CLUSTER_WAIT_MS, &request, &reply, &err),
		                 ERR_DENIED);
		visit_raft_port(stale, &state);
		RUN_UNTIL(&loop, state == -1);
		ck_assert_uint_eq(count_refused_replicas(), i + 1);
		credentials_unref(stale);
	}
	end();
}
END_TEST

// As a controller of Kubernetes asks. Returns whether it has got a certificate.
static bool renew_tenant(struct credentials *own)
{
	struct pki_pair request;
	struct message reply;
	struct error err = { 0 };
	ck_assert_int_eq(pki_make_request(&request, NULL), 0);
	const struct message m = { .type = MESSAGE_JOIN_REQUEST,
		                       .issuer_generation = issuer_list_generation(credentials_issuers(own)),
		                       .join_request.tenant_request = request.certificate };
	ck_assert_msg(client_ask(own, cluster.managers[0].api, CLUSTER_WAIT_MS, &m, &reply, &err) == 0, "%s", err.text);
	const struct credentials_pem pem = { reply.join_reply.authorities, reply.join_reply.tenant_chain, request.key };
	const bool is_renewed = pem.certificate != NULL;
	ck_assert(!is_renewed || credentials_install(own, &pem, NULL) == 0);
	message_fini(&reply);
	pki_pair_fini(&request);
	return is_renewed;
}

START_TEST(an_outgoing_issuer_serves_only_those_that_await_their_renewal)
{
	struct credentials *tenant;
	begin(1, "true");
	CHECK_RUN(STOLEN("operator/bob", "operator-bob"), 0, "");
	CHECK_RUN("ctl grant set tenant/shop --tenants shop --verbs read,renew && " STOLEN("tenant/shop", "tenant-shop"), 0,
	          "");
	CHECK_RUN("ctl grant set tenant/blog --tenants blog && " STOLEN("tenant/blog", "tenant-blog"), 0, "");
	struct change mux = { .key = object_key_of_name(OBJECT_MUX, "s1"), .node = { .name = "s1", .is_shared = true } };
	uint64_t version;
	ck_assert_int_eq(ip_addr_parse("10.0.0.31", &mux.node.addr, NULL), 0);
	ck_assert_int_eq(
		client_command(cluster.client, &(struct change_list){ 1, 1, &mux }, &version, &(struct error){ 0 }), 0);
	CHECK_RUN(STOLEN("mux/s1", "mux-s1") " && " AS("mux-s1") "cluster status", 0, "leader");
	ck_assert_int_eq(credentials_load(path_of("tenant-shop"), &tenant, NULL), 0);
	ck_assert(!renew_tenant(tenant));
	struct pki_pair issuer = create_issuer(test_authority());
	ck_assert_int_eq(send_issuer(0, cluster.operator_credentials, &issuer), 0);
	CHECK_RUN(AS("operator-bob") "vip list", 1, "retired issuer");
	CHECK_RUN(AS("tenant-blog") "vip list", 1, "retired issuer");
	CHECK_RUN(AS("mux-s1") "cluster status", 3, "must connect from its own address");
	ck_assert(renew_tenant(tenant));
	ck_assert(!renew_tenant(tenant));
	for (uint32_t step = ISSUER_RENEW; step <= ISSUER_FINISH; step++) {
		const struct issuer_change change = { .step = step, .certificate = issuer.certificate };
		ck_assert_int_eq(send_step(0, cluster.operator_credentials, change), 0);
	}
	ck_assert(renew_tenant(tenant));
	ck_assert(!credentials_issuers(tenant)->is_replacing);
	credentials_unref(tenant);
	pki_pair_fini(&issuer);
	end();
}
END_TEST

// A node that knows only one manager subscribes there, whether it leads or not, and waits for the election.
// Either manager may win it, so the test holds elections until the one that the node knows has won.
START_TEST(a_node_that_has_waited_through_an_election_is_renewed)
{
	struct test_node mux;
	struct credentials *credentials;
	begin(2, "true");
	test_pki_write(path_of("mux1"), "mux/mux1");
	ck_assert_int_eq(credentials_load(path_of("mux1"), &credentials, NULL), 0);
	for (bool has_won = false; !has_won;) {
		const uint32_t killed = cluster_leader(&cluster);
		struct cluster known = { .n = 1, .managers = { cluster.managers[1 - killed] } };
		const uint64_t restart_ms = clock_ms(CLOCK_MONOTONIC) + CONN_LEADER_SURE_MS;
		cluster_kill(&cluster, killed, SIGKILL);
		test_node_begin_with(&mux, &loop, &known, ROLE_MUX, "mux1", "10.0.0.31", credentials);
		RUN_UNTIL(&loop, clock_ms(CLOCK_MONOTONIC) >= restart_ms);
		cluster_start(&cluster, killed);
		RUN_UNTIL(&loop, mux.n_ups > 0);
		has_won = cluster_leader(&cluster) != killed;
		if (!has_won) {
			test_node_end(&mux);
			uv_run(&loop, UV_RUN_DEFAULT);
		}
	}
	run_beside_nodes("pki rotate" WITH_CA);
	ck_assert_ptr_nonnull(strstr(ctl_output, "Browsers, curl and other clients"));
	CHECK_RUN("cmp $DIR/mux1/ca.crt $DIR/authority/ca.crt", 0, "");
	credentials_unref(credentials);
	test_node_end(&mux);
	end();
}
END_TEST

SUITE_MAIN("cluster issuers", a_node_that_has_waited_through_an_election_is_renewed,
           a_replacement_ends_a_false_managers_raft_connections_and_a_ca_that_somebody_has_added,
           a_leader_that_is_expelled_while_it_runs_exits_and_keeps_nothing_that_works,
           an_expelled_server_loses_its_connections_and_keeps_only_the_record_of_its_vms,
           the_keys_are_not_replaced_while_a_node_still_accepts_an_old_one,
           a_removed_manager_exits_and_a_later_expulsion_retires_its_issuer,
           an_interrupted_replacement_is_reported_and_a_new_ca_finishes_it,
           a_manager_takes_only_a_newer_issuer_of_its_own_ca_from_an_operator,
           a_manager_whose_certificate_is_out_of_date_learns_only_the_time,
           a_node_that_is_away_is_locked_out_only_on_demand,
           an_outgoing_issuer_serves_only_those_that_await_their_renewal)
