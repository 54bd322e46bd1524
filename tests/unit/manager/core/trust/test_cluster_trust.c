// Real managers and anantactl: revocation, removal, the Raft port, renewal, tenants' certificates and the audit record.
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#include "common/io/os/clock.h"
#include "common/tls/issuer.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define DAY_S 86400ull
#define AS(who) "ANANTA_TLS=$DIR/" who " ctl "
#define SHOP_VIP(dip)                                                                      \
	"echo '{\"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"snat\": {\"dips\": [\"" dip \
	"\"]}, \"endpoints\": [{\"name\": "                                                    \
	"\"web\", \"protocol\": \"tcp\", \"port\": 80, \"dips\": [{\"dip\": \"" dip "\", \"port\": 80}]}]}' | "

static struct cluster cluster;
static uv_loop_t loop;

static const char *path_of(const char *name)
{
	static char path[128];
	(void)text_format(path, sizeof path, "%s/%s", cluster.dir, name);
	return path;
}

static void write_authority(const char *name, const struct pki_pair *authority)
{
	(void)mkdir(path_of(name), 0700);
	ck_assert_int_eq(credentials_write_text(path_of(name), "ca.crt", authority->certificate, false, NULL), 0);
	ck_assert_int_eq(credentials_write_text(path_of(name), "ca.key", authority->key, true, NULL), 0);
}

static void begin(uint32_t n)
{
	char list[CLUSTER_MAX * 32] = "";
	uv_loop_init(&loop);
	cluster_begin(&cluster, n);
	for (uint32_t i = 0; i < n; i++)
		(void)text_format(list + strlen(list), sizeof list - strlen(list), "%s,", cluster.managers[i].api);
	setenv("ANANTA_MANAGERS", list, 1);
	setenv("DIR", cluster.dir, 1);
	write_authority("authority", test_authority());
	(void)cluster_leader(&cluster);
}

static void end(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}

// Nodes go on meanwhile.
static void until_prints(const char *command, const char *text)
{
	const uint64_t end_ns = uv_hrtime() + CLUSTER_WAIT_MS * 1000000ull;
	while (ctl_run(command) != 0 || strstr(ctl_output, text) == NULL) {
		ck_assert_msg(uv_hrtime() < end_ns, "%s: no \"%s\" in: %s", command, text, ctl_output);
		clock_sleep(CLUSTER_POLL_MS);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
}

static void begin_node(struct test_node *n, const char *name, const char *addr, const char *dir)
{
	struct credentials *credentials;
	ck_assert_int_eq(credentials_load(path_of(dir), &credentials, NULL), 0);
	test_node_begin_with(n, &loop, &cluster, name[0] == 'm' ? ROLE_MUX : ROLE_AGENT, name, addr, credentials);
	credentials_unref(credentials);
}

// ---- connections that say nothing ----

struct visit {
	struct conn *conn;
	bool is_open;
	uint64_t closed_ns;
	struct error said;
};

static void on_open(struct conn *c, void *user)
{
	((struct visit *)user)->is_open = true;
}

static void on_message(struct conn *c, struct message *m, void *user)
{
	if (m->type == MESSAGE_ERROR)
		((struct visit *)user)->said = m->error;
}

static void on_close(struct conn *c, const struct error *reason, void *user)
{
	((struct visit *)user)->closed_ns = uv_hrtime();
}

static void visit(struct visit *v, const char *address, struct credentials *credentials)
{
	static const struct conn_handler handler = { .on_open = on_open, .on_message = on_message, .on_close = on_close };
	*v = (struct visit){ 0 };
	uv_update_time(&loop); // it has not run while the test waited for others
	const struct conn_config config = {
		.address = address, .credentials = credentials, .handler = &handler, .user = v
	};
	ck_assert_int_eq(conn_connect(&loop, &config, &v->conn, NULL), 0);
	RUN_UNTIL(&loop, v->is_open || v->closed_ns != 0);
}

static uint64_t counter_of(uint32_t manager, const char *name)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, manager, &reply));
	return counter_value(reply.counters, reply.n_counters, name, UINT64_MAX);
}

START_TEST(a_revocation_ends_connections_at_all_managers_within_a_second_and_replaces_the_keys)
{
	struct test_node mux;
	struct visit visits[3];
	struct credentials *stolen = test_credentials("agent/host1");
	begin(3);
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, mux.store.has_keys);
	const struct cluster_keys before = mux.store.keys;
	ck_assert(before.signing.node.is_set && before.other.node.is_set);
	for (int i = 0; i < 3; i++)
		visit(&visits[i], cluster.managers[i].api, stolen);
	CHECK_RUN("ctl pki revoke agent/host1", 0, "identity agent/host1 revoked", "knows no host \"host1\"");
	const uint64_t revoked_ns = uv_hrtime();
	for (int i = 0; i < 3; i++) {
		RUN_UNTIL(&loop, visits[i].closed_ns != 0);
		printf("manager %d: ended %.1f ms after the command\n", i + 1,
		       (double)(visits[i].closed_ns - revoked_ns) / 1e6);
		ck_assert_uint_lt(visits[i].closed_ns - revoked_ns, 1000000000);
		ck_assert_ptr_nonnull(strstr(visits[i].said.text, "the certificate of agent/host1 is revoked"));
		visit(&visits[i], cluster.managers[i].api, stolen);
		RUN_UNTIL(&loop, visits[i].closed_ns != 0);
		ck_assert_int_eq(visits[i].said.code, ERR_DENIED);
	}
	RUN_UNTIL(&loop, mux.store.keys.signing.id > before.other.id && mux.store.keys.other.id > before.other.id);
	CHECK_RUN("ctl pki list", 0, "agent/host1", "revoked", "mux/mux1", "127.0.0.1", "operator/test", "manager/3",
	          "authority/tests");
	CHECK_RUN("ctl pki revoke operator/test", 1, "is your own identity");
	credentials_unref(stolen);
	test_node_end(&mux);
	end();
}
END_TEST

START_TEST(a_revoked_identity_comes_back_with_the_certificate_that_an_operator_names)
{
	begin(1);
	test_pki_write(path_of("stolen"), "viewer/bob");
	CHECK_RUN(AS("stolen") "vip list && ctl pki revoke viewer/bob", 0, "revoked");
	CHECK_RUN(AS("stolen") "vip list", 1, "is revoked");
	CHECK_RUN("ctl pki issue viewer/bob --authority $DIR/authority && " AS("authority/viewer-bob") "vip list", 1,
	          "is revoked");
	CHECK_RUN("ctl pki admit viewer/bob", 2, "name its new certificate");
	CHECK_RUN("ctl pki admit viewer/bob -f $DIR/stolen/tls.crt", 2, "was issued before the revocation");
	CHECK_RUN("ctl pki admit viewer/bob -f $DIR/operator/tls.crt", 2, "is the certificate of operator/test");
	CHECK_RUN("ctl pki admit viewer/bob -f $DIR/authority/viewer-bob/tls.crt && " AS("authority/viewer-bob") "vip list",
	          0, "admitted");
	CHECK_RUN(AS("stolen") "vip list", 1, "is revoked");
	CHECK_RUN(AS("stolen") "audit", 1, "is revoked");
	CHECK_RUN("ctl pki forget viewer/bob && " AS("stolen") "vip list", 0, "forgotten");
	end();
}
END_TEST

START_TEST(a_node_is_refused_at_another_address_and_after_its_removal)
{
	struct test_node host;
	begin(1);
	CHECK_RUN("ctl host set host1 --address 10.0.0.101", 0, "host host1 set");
	test_node_begin(&host, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.66");
	until_prints("ctl events", "address: agent/host1 has 10.0.0.101, not 10.0.0.66");
	CHECK_RUN("ctl host remove host1", 0, "removed");
	until_prints("ctl audit --who agent/host1", "was removed from the cluster");
	ck_assert_uint_eq(host.n_ups, 0);
	CHECK_RUN("ctl pki admit agent/host1", 0, "admitted");
	RUN_UNTIL(&loop, host.n_ups == 1);
	test_node_end(&host);
	end();
}
END_TEST

START_TEST(the_raft_port_is_for_present_managers_also_of_one_that_was_away_when_they_came)
{
	struct visit v;
	char command[160];
	struct credentials *stranger = test_credentials("manager/99");
	begin(3);
	const uint64_t first = cluster_must(&cluster, "mux mux2 10.0.0.32");
	for (uint32_t i = 0; i < 3; i++) {
		cluster_wait_version(&cluster, i, first);
		visit(&v, cluster.managers[i].raft, stranger);
		RUN_UNTIL(&loop, v.closed_ns != 0);
		ck_assert_uint_eq(counter_of(i, "refused_replicas"), 1);
	}
	CHECK_RUN("ctl audit --who manager/99", 0, "manager 99 is not a member of the site");
	test_pki_write(path_of("stranger"), "manager/99");
	CHECK_RUN(AS("stranger") "vip list", 1, "manager 99 is not a member");

	const uint32_t away = (cluster_leader(&cluster) + 1) % 3;
	cluster_kill(&cluster, away, SIGKILL);
	const uint32_t fourth = cluster_grow(&cluster);
	(void)text_format(command, sizeof command, "ctl cluster add 4 --api %s --raft %s", cluster.managers[fourth].api,
	                  cluster.managers[fourth].raft);
	CHECK_RUN(command, 0, "4");
	CHECK_RUN("ctl cluster transfer 4", 0, "4");
	ck_assert_uint_eq(cluster_leader(&cluster), fourth);
	const uint64_t version = cluster_must(&cluster, "mux mux1 10.0.0.31");
	cluster_start(&cluster, away);
	cluster_wait_version(&cluster, away, version);
	credentials_unref(stranger);
	end();
}
END_TEST

START_TEST(an_open_connection_ends_when_its_authority_is_taken_out)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	const struct pki_validity validity = { now_s - DAY_S, now_s + DAY_S };
	struct pki_pair other;
	struct visit of_other;
	struct visit of_ours;
	begin(1);
	ck_assert_int_eq(pki_create_authority("other", "", &validity, &other, NULL), 0);
	write_authority("other", &other);
	struct credentials *credentials;
	CHECK_RUN("cd $DIR; ctl pki issue viewer/bob --authority other && cat authority/ca.crt other/ca.crt | tee "
	          "tls1/ca.crt >other/viewer-bob/ca.crt",
	          0, "");
	ck_assert_int_eq(credentials_load(path_of("other/viewer-bob"), &credentials, NULL), 0);
	visit(&of_other, cluster.managers[0].api, credentials);
	visit(&of_ours, cluster.managers[0].api, cluster.operator_credentials);
	ck_assert(of_other.is_open && of_other.closed_ns == 0);
	CHECK_RUN("cp $DIR/authority/ca.crt $DIR/tls1/next && mv $DIR/tls1/next $DIR/tls1/ca.crt", 0, "");
	RUN_UNTIL(&loop, of_other.closed_ns != 0);
	ck_assert_ptr_nonnull(strstr(of_other.said.text, "is no longer in ca.crt"));
	ck_assert_uint_eq(of_ours.closed_ns, 0);
	conn_close(of_ours.conn);
	credentials_unref(credentials);
	pki_pair_fini(&other);
	end();
}
END_TEST

// ---- renewal ----

static void restart_with_issuer(const char *fields)
{
	char command[256];
	(void)text_format(command, sizeof command,
	                  "sed -i 's|^{|{ \"issuer\": {\"dir\": \"%s/authority/issuer\", %s},|' $DIR/m1.json", cluster.dir,
	                  fields);
	CHECK_RUN("ctl pki delegate --authority $DIR/authority", 0, "issuer created in");
	CHECK_RUN(command, 0, "");
	cluster_kill(&cluster, 0, SIGKILL);
	cluster_start(&cluster, 0);
}

static struct certificate certificate_in(const char *dir)
{
	struct credentials *credentials;
	struct error err = { 0 };
	ck_assert_msg(credentials_load(path_of(dir), &credentials, &err) == 0, "%s", err.text);
	const struct certificate c = *credentials_certificate(credentials);
	credentials_unref(credentials);
	return c;
}

START_TEST(certificates_renew_themselves_without_a_new_subscription)
{
	struct test_node host;
	begin(1);
	test_pki_write(path_of("host1"), "agent/host1");
	CHECK_RUN("cp $DIR/host1/tls.key $DIR/first.key", 0, "");
	restart_with_issuer("\"life_s\": 6");
	CHECK_RUN(ANANTA_MANAGER " --config $DIR/m1.json --check-config", 0, "");
	begin_node(&host, "host1", "10.0.0.101", "host1");
	RUN_UNTIL(&loop, certificate_in("host1").until_s <= (uint64_t)time(NULL) + 6);
	const uint64_t first_end_s = certificate_in("host1").until_s;
	RUN_UNTIL(&loop, certificate_in("host1").until_s > first_end_s);
	ck_assert_uint_eq(host.n_ups, 1);
	CHECK_RUN("cmp $DIR/host1/tls.key $DIR/first.key", 1, "differ");
	CHECK_RUN("stat -c %a $DIR/host1/tls.key", 0, "600");
	CHECK_RUN("ctl pki show $DIR/tls1", 0, "Ananta issuer of");
	CHECK_RUN("ctl audit --who agent/host1", 0, "certificate-issued");
	test_node_end(&host);
	end();
}
END_TEST

START_TEST(after_a_month_without_managers_expired_certificates_are_renewed_and_good_for_nothing_else)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	const struct pki_validity month_ago = { now_s - 37 * DAY_S, now_s - 30 * DAY_S };
	const struct pki_validity year_ago = { now_s - 372 * DAY_S, now_s - 365 * DAY_S };
	struct test_node host;
	struct test_node late;
	begin(1);
	test_pki_write_of(path_of("host1"), "agent/host1", &month_ago);
	test_pki_write_of(path_of("copy"), "agent/host1", &month_ago);
	test_pki_write_of(path_of("host2"), "agent/host2", &year_ago);
	test_pki_write_of(path_of("bob"), "operator/bob", &month_ago);
	cluster_kill(&cluster, 0, SIGKILL);
	test_pki_write_of(path_of("tls1"), "manager/1", &month_ago);
	cluster_start(&cluster, 0);
	restart_with_issuer("\"life_s\": 3600");
	begin_node(&host, "host1", "10.0.0.101", "host1");
	begin_node(&late, "host2", "10.0.0.102", "host2");
	RUN_UNTIL(&loop, host.n_ups == 1);
	ck_assert_uint_gt(certificate_in("host1").until_s, now_s);
	until_prints("ctl audit", "(agent/host2)");
	ck_assert_uint_eq(late.n_ups, 0);
	CHECK_RUN(AS("bob") "vip list", 1, "expired");
	CHECK_RUN(AS("copy") "host attach host1 --name a --dip 10.1.1.11 --vhost-user /a --mac 02:00:00:00:00:01", 1,
	          "has expired");
	test_node_end(&host);
	test_node_end(&late);
	end();
}
END_TEST

START_TEST(a_certificate_of_a_wrong_issuer_replaces_none_that_works)
{
	struct test_node host;
	begin(1);
	test_pki_write(path_of("host1"), "agent/host1");
	CHECK_RUN("cp $DIR/host1/tls.crt $DIR/first.crt; rm $DIR/authority/*; ctl pki init $DIR/authority", 0, "created");
	restart_with_issuer("\"life_s\": 3600");
	begin_node(&host, "host1", "10.0.0.101", "host1");
	until_prints("ctl events --object agent/host1", "the new certificate is not valid by");
	CHECK_RUN("cmp $DIR/host1/tls.crt $DIR/first.crt", 0, "");
	ck_assert_uint_ge(counter_of(0, "certificates_not_renewed"), 2); // the manager's own, too
	test_node_end(&host);
	end();
}
END_TEST

START_TEST(a_crash_between_the_key_and_the_certificate_is_repaired_at_the_start)
{
	begin(1);
	cluster_kill(&cluster, 0, SIGKILL);
	test_pki_write(path_of("next"), "manager/1");
	CHECK_RUN("cd $DIR; cp next/tls.key tls1/tls.key && cp next/tls.crt tls1/tls.crt.next", 0, "");
	cluster_start(&cluster, 0);
	ck_assert_uint_eq(cluster_leader(&cluster), 0);
	end();
}
END_TEST

START_TEST(followers_authorities_and_operators_are_warned_of)
{
	const uint64_t now_s = (uint64_t)time(NULL);
	const struct pki_validity ending = { now_s - 20 * DAY_S, now_s + 3600 };
	struct pki_pair old;
	char name[16];
	char identity[16];
	begin(3);
	ck_assert_int_eq(pki_create_authority("the old one", "", &ending, &old, NULL), 0);
	write_authority("old", &old);
	CHECK_RUN("cd $DIR; for i in 1 2 3; do cat old/ca.crt >>tls$i/ca.crt; done", 0, "");
	const uint32_t follower = (cluster_leader(&cluster) + 1) % 3;
	cluster_kill(&cluster, follower, SIGKILL);
	(void)text_format(name, sizeof name, "tls%u", follower + 1);
	(void)text_format(identity, sizeof identity, "manager/%u", follower + 1);
	test_pki_write_of(path_of(name), identity, &ending);
	cluster_start(&cluster, follower);
	test_pki_write_of(path_of("bob"), "operator/bob", &ending);
	CHECK_RUN(AS("bob") "vip list", 0, "");
	identity[strlen("manager")] = ' ';
	until_prints("ctl events | grep certificate-ends", identity);
	until_prints("ctl events | grep certificate-ends", "operator/bob");
	until_prints("ctl events | grep certificate-ends", "the old one");
	CHECK_RUN("ctl status", 5, "one of its CAs expires in 1 day");
	pki_pair_fini(&old);
	end();
}
END_TEST

// ---- roles ----

START_TEST(a_tenants_certificate_works_on_its_own_and_hears_nothing_of_others)
{
	struct test_node host;
	struct test_node mux;
	begin(1);
	test_node_begin(&host, &loop, &cluster, ROLE_AGENT, "host1", "10.0.0.101");
	test_node_begin(&mux, &loop, &cluster, ROLE_MUX, "mux1", "10.0.0.31");
	RUN_UNTIL(&loop, host.n_ups == 1 && mux.n_ups == 1);
	test_node_end(&host);
	test_node_end(&mux);
	test_pki_write(path_of("shop"), "tenant/shop");
	test_pki_write(path_of("nova"), "placer/nova");
	cluster_must(&cluster, "dip 10.1.2.11 host1 bankvm if1 02:00:00:00:00:01 ; vip 203.0.113.40 bank web tcp 80 "
	                       "10.1.2.11:80 , snat 10.1.2.11");
	CHECK_RUN(AS("nova") "host attach host1 --name vm2 --dip 10.1.1.11 --interface if2 --tenant shop", 0,
	          "attached on");
	test_pki_write(path_of("host1"), "agent/host1");
	CHECK_RUN(AS("host1") "host attach host1 --name vm3 --dip 10.1.1.13 --interface if3", 1, "is not in the prefixes");
	CHECK_RUN(AS("nova") "vip delete 203.0.113.40", 1, "needs the role operator");
	CHECK_RUN(AS("nova") "events", 1, "does not allow this");
	CHECK_RUN(AS("shop") "vip list", 1, "has no grant");
	CHECK_RUN("ctl grant set tenant/shop --vip-prefixes 203.0.113.0/28 && ctl tenant set shop --max-vips 1", 0, "set");
	CHECK_RUN(SHOP_VIP("10.1.1.11") AS("shop") "vip apply -f -", 0, "applied");
	CHECK_RUN(SHOP_VIP("10.1.2.11") AS("shop") "vip apply -f -", 1, "10.1.2.11 is not granted to tenant/shop");
	CHECK_RUN(AS("shop") "vip delete 203.0.113.10 && " AS(
				  "shop") "vip rollback 203.0.113.10 --to $(ctl vip history 203.0.113.10 | awk 'NR == 3 { print $1 }')",
	          0, "203.0.113.10");
	CHECK_RUN("for c in 'vip list' 'vip show 203.0.113.10' 'vip history 203.0.113.10' 'dip list' 'snat list' 'snat "
	          "show 203.0.113.10' "
	          "events 'tenant list' 'grant list' 'group list' 'host list'; do " AS("shop") "$c -o json || exit; done",
	          0, "203.0.113.10", "10.1.1.11", "\"max_vips\": 1");
	ck_assert_msg(!strstr(ctl_output, "bank") && !strstr(ctl_output, "203.0.113.40") &&
	                  !strstr(ctl_output, "10.1.2.11"),
	              "%s", ctl_output);
	CHECK_RUN(AS("shop") "vip history 203.0.113.40", 1, "is not configured");
	CHECK_RUN(AS("shop") "cluster backup $DIR/backup", 1, "does not allow this");
	CHECK_RUN(AS("shop") "audit", 1, "does not allow this");
	CHECK_RUN("ctl tenant list", 0, "bank", "shop");
	CHECK_RUN("ctl grant list", 0, "tenant/shop", "203.0.113.0/28", "read,apply,delete,drain,groups");
	CHECK_RUN("ctl grant delete tenant/shop && " AS("shop") "vip list", 1, "has no grant");
	end();
}
END_TEST

START_TEST(options_of_grants_are_refused_with_their_cause)
{
	begin(1);
	CHECK_RUN("ctl host set host1", 2, "needs --prefixes");
	CHECK_RUN("ctl settings show", 0, "enforced (this site's default)", "keyed (this site's default)");
	CHECK_RUN("ctl host set host1 --prefixes 10.1.1.7/24", 2, "--prefixes: 10.1.1.7/24 has bits beyond its length");
	CHECK_RUN("ctl host set host1 --max-dips 0", 2, "--max-dips: must be 1 to 4294967295, got \"0\"; \"none\"");
	CHECK_RUN("ctl grant set operator/bob --tenants shop", 2, "grants are for agents, placers and tenants");
	CHECK_RUN("ctl grant set tenant/shop --verbs write", 2, "--verbs: must be \"read\"");
	CHECK_RUN("ctl audit --since 2999-01-01T00:00:00Z", 2, "is in the future");
	CHECK_RUN("ctl audit --who alice", 2, "--who: must be a role");
	CHECK_RUN("ctl host set host1 --prefixes 10.1.1.0/24 && ctl host set host1 --max-dips 3 && ctl grant list", 0,
	          "10.1.1.0/24", "3");
	CHECK_RUN("ctl export $DIR/out --tenant shop --managers $ANANTA_MANAGERS", 0, "");
	end();
}
END_TEST

START_TEST(the_audit_record_of_all_managers_has_each_change_once_and_every_refusal)
{
	begin(3);
	test_pki_write(path_of("bob"), "viewer/bob");
	CHECK_RUN(SHOP_VIP("10.1.1.11") "ctl vip apply -f - && " SHOP_VIP("10.1.1.12") "ctl vip apply -f -", 0, "applied");
	clock_sleep(1); // the record is sorted by milliseconds
	CHECK_RUN(AS("bob") "vip delete 203.0.113.10", 1, "does not allow");
	clock_sleep(1);
	CHECK_RUN("ctl host remove nobody", 1, "no host");
	clock_sleep(1);
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "");
	const uint32_t leader = cluster_leader(&cluster);
	cluster_kill(&cluster, leader, SIGKILL);
	CHECK_RUN("ctl audit -o json | grep -c '\"vip-c'", 0, "is missing", "\n2\n");
	cluster_start(&cluster, leader);
	cluster_wait_version(&cluster, leader, cluster_must(&cluster, "mux mux1 10.0.0.31"));
	CHECK_RUN("ctl audit --since 5m | awk '{ print $2, $4, $5 }'", 0,
	          "WHO WHAT OBJECT\n"
	          "operator/test vip-created 203.0.113.10\n"
	          "operator/test vip-changed 203.0.113.10\n"
	          "viewer/bob refused command_request\n"
	          "operator/test refused host\n"
	          "operator/test backup-read cluster\n"
	          "operator/test mux-created mux1\n");
	CHECK_RUN("ctl audit --who operator -o json", 0, "\"from\": \"127.0.0.1:", "10.1.1.11", "10.1.1.12");
	ck_assert_ptr_null(strstr(ctl_output, "viewer/bob"));
	end();
}
END_TEST

START_TEST(a_full_audit_record_says_how_long_it_lasts)
{
	char text[256];
	begin(1);
	cluster_kill(&cluster, 0, SIGTERM);
	(void)text_format(text, sizeof text, "sed -i '0,/{/s//{ \"audit\": { \"max_mb\": 1 },/' %s",
	                  cluster.managers[0].config);
	CHECK_RUN(text, 0, "");
	cluster_start(&cluster, 0);
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl audit --since 24h", 0, "");
	ck_assert_ptr_null(strstr(ctl_output, "the record is full"));
	for (uint32_t port = 1; port <= 2000; port++) {
		(void)text_format(text, sizeof text, "vip 203.0.113.10 shop web tcp 80 10.1.1.11:%u 10.1.1.12:80", port);
		(void)cluster_must(&cluster, text);
	}
	until_prints("ctl audit --since 24h 2>&1 >/dev/null", "warning: the record is full, and lasts only 0.0 hours");
	end();
}
END_TEST

SUITE_MAIN("cluster trust", a_full_audit_record_says_how_long_it_lasts,
           a_revocation_ends_connections_at_all_managers_within_a_second_and_replaces_the_keys,
           a_revoked_identity_comes_back_with_the_certificate_that_an_operator_names,
           a_node_is_refused_at_another_address_and_after_its_removal,
           the_raft_port_is_for_present_managers_also_of_one_that_was_away_when_they_came,
           an_open_connection_ends_when_its_authority_is_taken_out,
           certificates_renew_themselves_without_a_new_subscription,
           after_a_month_without_managers_expired_certificates_are_renewed_and_good_for_nothing_else,
           a_certificate_of_a_wrong_issuer_replaces_none_that_works,
           a_crash_between_the_key_and_the_certificate_is_repaired_at_the_start,
           followers_authorities_and_operators_are_warned_of,
           a_tenants_certificate_works_on_its_own_and_hears_nothing_of_others,
           options_of_grants_are_refused_with_their_cause,
           the_audit_record_of_all_managers_has_each_change_once_and_every_refusal)
