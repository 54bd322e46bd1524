// anantactl's commands for access, and a gateway's client, against real managers.
#include "tests/support/suite.h"

#include <signal.h>
#include <stdlib.h>

#include "manager/clients/api/table/operations.h"
#include "manager/clients/rpc/access_client.h"
#include "manager/clients/rpc/cluster_view.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

static struct cluster cluster;
static struct client_config config;
static struct error err;

static void begin(uint32_t n)
{
	char managers[128] = "";
	signal(SIGPIPE, SIG_IGN);
	cluster_begin(&cluster, n);
	cluster_leader(&cluster);
	config = (struct client_config){ .n_managers = n,
		                             .credentials = test_credentials("gateway/gw1"),
		                             .timeout_ms = CLUSTER_WAIT_MS };
	for (uint32_t i = 0; i < n; i++) {
		const size_t used = strlen(managers);
		config.managers[i] = cluster.managers[i].api;
		(void)text_format(managers + used, sizeof managers - used, "%s%s", i > 0 ? "," : "", config.managers[i]);
	}
	setenv("ANANTA_MANAGERS", managers, 1);
	setenv("DIR", cluster.dir, 1);
}

static void end(void)
{
	credentials_unref(config.credentials);
	cluster_end(&cluster);
}

static void create(const char *command)
{
	CHECK_RUN(command, 0, "shown only once");
	memcpy(config.bearer.secret, strstr(ctl_output, ACCESS_SECRET_PREFIX), ACCESS_SECRET_BYTES - 1);
	setenv("SECRET", config.bearer.secret, 1);
}

// Uses the last token.
static int use(void)
{
	struct client *c;
	struct access_reply reply = { 0 };
	ck_assert_int_eq(client_create(&config, &c, &err), 0);
	const int code = access_client_get(c, NULL, &reply, &err);
	access_reply_fini(&reply);
	client_destroy(c);
	return code;
}

START_TEST(a_token_works_at_every_manager_and_after_a_change_of_leaders)
{
	static struct cluster_view view;
	begin(3);
	create("ctl access create ci --role viewer --ttl 1h");
	const uint64_t version = cluster_must(&cluster, "host host1 10.0.0.101");
	for (uint32_t i = 0; i < 3; i++)
		cluster_wait_version(&cluster, i, version);
	ck_assert_int_eq(cluster_view_ask(&config, false, &view, &err), 0);
	ck_assert(view.items[0].has_answered && view.items[1].has_answered && view.items[2].has_answered);
	cluster_kill(&cluster, cluster_leader(&cluster), SIGKILL);
	ck_assert_int_eq(use(), 0);
	CHECK_RUN("ctl access list", 0, "viewer/ci", "token");
	CHECK_RUN("ctl access revoke ci", 0, "revoked");
	ck_assert_int_eq(use(), ERR_UNAUTHENTICATED);
	ck_assert_int_eq(cluster_view_ask(&config, false, &view, &err), ERR_UNAUTHENTICATED);
	CHECK_RUN("ctl audit", 3, "access-created", "access-deleted", "gateway/gw1", "is missing");
	CHECK_RUN("grep -rl $SECRET $DIR", 1, "");
	end();
}
END_TEST

START_TEST(the_commands_rotate_a_token_and_find_it_by_its_new_secret)
{
	begin(1);
	CHECK_RUN("ctl grant set tenant/shop", 0, "");
	create("ctl access create ci --tenant shop --read-only");
	CHECK_RUN("ctl access list -o json", 0, "\"read_only\": true");
	CHECK_RUN("ctl access rotate ci --overlap 1h", 0, "reads as tenant/shop");
	ck_assert_int_eq(use(), 0);
	CHECK_RUN("ctl access rotate ci", 0, "");
	ck_assert_int_eq(use(), ERR_UNAUTHENTICATED);
	CHECK_RUN("ctl access rotate ci --overlap soon", 2, "overlap: ");
	create("ctl access rotate ci");
	ck_assert_int_eq(use(), 0);
	CHECK_RUN("ctl audit", 0, "access-changed");
	CHECK_RUN("grep -rl $SECRET $DIR", 1, "");
	CHECK_RUN("ctl access revoke $SECRET", 0, "revoked");
	end();
}
END_TEST

START_TEST(the_commands_say_what_is_missing)
{
	begin(1);
	CHECK_RUN("ctl access create ci --tenant shop", 1, "`anantactl grant set tenant/shop --tenants shop`");
	CHECK_RUN("ctl grant set tenant/shop --tenants shop", 0, "");
	CHECK_RUN("ctl access create ci --ttl 366d", 2, "ttl: must be");
	CHECK_RUN("ctl access create ci --role root", 2, "role: must be");
	create("ctl access create ci --tenant shop");
	create("ctl access create ci --tenant shop");
	CHECK_RUN("ctl access revoke ci", 1, "several tokens");
	CHECK_RUN("ctl access revoke $SECRET", 0, "revoked");
	CHECK_RUN("ctl access revoke $SECRET", 1, "there is no access token");
	CHECK_RUN("ctl console", 1, "gateway set NAME --url");
	CHECK_RUN("ctl console --url lb", 2, "--url: must be like");
	CHECK_RUN("ctl gateway set gw1 --url https://lb.example.org/", 0, "gateway gw1 set");
	CHECK_RUN("ctl console --tenant shop", 0, "no gateway is connected", "as tenant/shop",
	          "\nhttps://lb.example.org/#code=ananta_");
	CHECK_RUN("ctl pki revoke gateway/gw1", 0, "revoked");
	ck_assert_int_eq(use(), ERR_DENIED);
	CHECK_RUN("ctl gateway remove gw1", 1, "there is no gateway");
	end();
}
END_TEST

START_TEST(a_restore_revives_no_token_and_keeps_the_present_urls)
{
	begin(1);
	create("ctl access create ci");
	CHECK_RUN("ctl gateway set gw1 --url https://old && ctl gateway set gw2 --url https://second", 0, "");
	CHECK_RUN("ctl cluster backup $DIR/backup", 0, "");
	cluster_kill(&cluster, 0, SIGTERM);
	cluster_start(&cluster, 0);
	ck_assert_int_eq(use(), 0);
	CHECK_RUN("ctl access revoke ci && ctl gateway set gw1 --url https://new && ctl gateway remove gw2", 0, "");
	CHECK_RUN("ctl cluster restore $DIR/backup", 0, "restored");
	ck_assert_int_eq(use(), ERR_UNAUTHENTICATED);
	CHECK_RUN("ctl gateway list", 0, "https://new", "https://second");
	end();
}
END_TEST

// Runs an operation as a gateway does, with the last token. Takes the arguments. The result lasts until the next call.
static const json_t *run(const char *name, json_t *args, int wanted)
{
	static json_t *result;
	struct api_call call = { .managers = &config };
	json_decref(result);
	ck_assert_int_eq(client_create(&config, &call.client, &err), 0);
	ck_assert_msg(operation_run(operation_lookup(name), &call, args, &result) == wanted, "%s: %s", name, call.err.text);
	client_destroy(call.client);
	json_decref(args);
	return result;
}

START_TEST(a_session_appears_in_the_pages_of_the_audit_record)
{
	static const char *const whats[] = { "access-deleted", "access-created", "refused" };
	char code[ACCESS_SECRET_BYTES];
	char cursor[ARG_TEXT_MAX] = "";
	begin(3);
	create("ctl access create ci");
	const json_t *made = run("code.create", json_pack("{s:s, s:s}", "name", "bob", "role", "viewer"), 0);
	ck_assert(text_copy(code, sizeof code, json_get_text(made, "code")));
	made = run("session.create", json_pack("{s:s}", "code", code), 0);
	ck_assert(text_copy(config.bearer.secret, sizeof code, json_get_text(made, "token")));
	run("session.create", json_pack("{s:s}", "code", code), ERR_UNAUTHENTICATED);
	ck_assert_str_eq(json_get_text(run("session.show", json_object(), 0), "who"), "viewer/bob");
	run("access.create", json_pack("{s:s, s:s}", "name", "more", "role", "operator"), ERR_DENIED);
	run("access.create", json_pack("{s:s, s:b}", "name", "more", "dry_run", true), 0);
	for (size_t i = 0; i < sizeof whats / sizeof *whats; i++) {
		const json_t *page =
			run("audit.list", json_pack("{s:s, s:i, s:s}", "who", "viewer/bob", "limit", 1, "cursor", cursor), 0);
		const json_t *record = json_array_get(json_object_get(page, "items"), 0);
		ck_assert_str_eq(json_get_text(record, "what"), whats[i]);
		ck_assert_str_eq(json_get_text(json_object_get(record, "caller"), "gateway"), "gw1");
		ck_assert(text_copy(cursor, sizeof cursor, json_get_text(page, "next")));
	}
	ck_assert_str_eq(cursor, "");
	CHECK_RUN("ctl audit", 0, "viewer/bob(bob:");
	ck_assert(json_get_flag(run("session.end", json_object(), 0), "ended"));
	run("audit.list", json_object(), ERR_UNAUTHENTICATED);
	end();
}
END_TEST

SUITE_MAIN("cluster_access", a_session_appears_in_the_pages_of_the_audit_record,
           a_token_works_at_every_manager_and_after_a_change_of_leaders,
           the_commands_rotate_a_token_and_find_it_by_its_new_secret, the_commands_say_what_is_missing,
           a_restore_revives_no_token_and_keeps_the_present_urls)
