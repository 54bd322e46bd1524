// A gateway's certificate from its join on, against real managers.
#include <openssl/pem.h>
#include <signal.h>
#include <sys/stat.h>
#include <time.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/tls/server_names.h"
#include "manager/clients/cli/site/enrol.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/gateway/upkeep/upkeep.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define ALLOWED(call) ck_assert_msg((call) == 0, "%s", err.text)

static struct cluster cluster;
static uv_loop_t loop;
static struct error err;
static char dir[128];
static uint32_t n_changes;

// Certificates last 20 seconds.
static void begin(void)
{
	uv_loop_init(&loop);
	cluster_begin(&cluster, 3);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	ck_assert(text_format(dir, sizeof dir, "%s/gateway", cluster.dir) && mkdir(dir, 0700) == 0);
	ALLOWED(pki_write_authority(cluster.dir, test_authority(), &err));
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl pki delegate --authority $DIR", 0, "");
	CHECK_RUN("sed -i 's|^{|{ \"issuer\": {\"dir\": \"'$DIR'/issuer\", \"life_s\": 20},|' $DIR/m?.json", 0, "");
	for (uint32_t i = 0; i < cluster.n; i++) {
		cluster_kill(&cluster, i, SIGKILL);
		cluster_start(&cluster, i);
	}
	(void)cluster_leader(&cluster);
}

static void join(void)
{
	char token[128];
	struct pki_pair keys;
	struct join_reply reply;
	ALLOWED(pki_make_request(&keys, &err));
	struct enrolment e = { .manager = cluster.managers[0].api,
		                   .machine = { .addr = addr_of("192.0.2.9"),
		                                .addr6 = addr_of("2001:db8::9"),
		                                .name = "s9",
		                                .gateway_port = 8443 },
		                   .requests[JOIN_GATEWAY] = keys.certificate,
		                   .timeout_ms = CLUSTER_WAIT_MS };
	CHECK_RUN("(ctl token create --roles gateway 2>/dev/null)", 0, "");
	ck_assert_msg(sscanf(ctl_output, "anantactl join %*s --token %127s", token) == 1, "%s", ctl_output);
	ALLOWED(token_text_parse(token, &e.token, &err));
	ALLOWED(enrol_join(&e, &reply, &err));
	ALLOWED(
		keys_write(dir, &(struct credentials_pem){ reply.authorities, reply.chains[JOIN_GATEWAY], keys.key }, &err));
	enrol_reply_fini(&reply);
	pki_pair_fini(&keys);
}

// Returns the end of the certificate, which must name the machine's addresses.
static uint64_t check_certificate(void)
{
	char names[SERVER_NAMES_BYTES];
	struct certificate c;
	char *text;
	ALLOWED(credentials_read_text(dir, "tls.crt", &text, &err));
	BIO *bio = BIO_new_mem_buf(text, -1);
	X509 *x = PEM_read_bio_X509(bio, NULL, NULL, NULL);
	ALLOWED(server_names_read(x, names, &err));
	ck_assert_str_eq(names, "192.0.2.9,2001:db8::9");
	certificate_read(x, &c);
	X509_free(x);
	BIO_free(bio);
	memory_free(text);
	return c.until_s;
}

static void on_change(const struct upkeep_managers *managers, void *user)
{
	ck_assert_uint_eq(managers->n, cluster.n);
	n_changes++;
}

// Its configuration names only the first manager.
static void run_for_changes(uint32_t n)
{
	struct upkeep *u;
	struct upkeep_config config = { .tls_dir = dir, .managers.n = 1, .on_change = on_change };
	(void)text_copy(config.managers.items[0], ENDPOINT_TEXT_BYTES, cluster.managers[0].api);
	n_changes = 0;
	ALLOWED(upkeep_create(&loop, &config, &u, &err));
	RUN_UNTIL(&loop, n_changes == n);
	upkeep_destroy(u);
	uv_run(&loop, UV_RUN_DEFAULT);
}

START_TEST(it_is_renewed_when_due_and_after_its_end_also_without_the_configured_manager)
{
	begin();
	join();
	const uint64_t first_s = check_certificate();
	run_for_changes(1);
	ck_assert_uint_eq(check_certificate(), first_s);
	run_for_changes(3); // the saved list, the first answer, and the renewal
	ck_assert((uint64_t)time(NULL) < first_s && check_certificate() > first_s);
	CHECK_RUN("ctl audit --who gateway/s9", 0, "certificate-issued");

	cluster_kill(&cluster, 0, SIGKILL);
	clock_sleep(22000);
	ck_assert_uint_lt(check_certificate(), (uint64_t)time(NULL));
	run_for_changes(2);
	ck_assert_uint_gt(check_certificate(), (uint64_t)time(NULL));
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}
END_TEST

static void note_port(uv_handle_t *handle, void *user)
{
	struct sockaddr_in own = { 0 };
	if (handle->type == UV_TCP && uv_tcp_getsockname((uv_tcp_t *)handle, (void *)&own, &(int){ sizeof own }) == 0)
		*(uint16_t *)user = own.sin_port;
}

// Returns the local port of the connection that is open afterwards, or 0.
static uint16_t run_for_ms(uint64_t ms)
{
	const uint64_t end_ms = uv_now(&loop) + ms;
	uint16_t port = 0;
	RUN_UNTIL(&loop, uv_now(&loop) >= end_ms);
	uv_walk(&loop, note_port, &port);
	return port;
}

START_TEST(rounds_share_a_connection_until_the_certificate_changes)
{
	struct upkeep *u;
	struct upkeep_config config = { .tls_dir = dir, .managers.n = 1, .on_change = on_change };
	begin();
	join();
	(void)text_copy(config.managers.items[0], ENDPOINT_TEXT_BYTES, cluster.managers[0].api);
	n_changes = 0;
	uv_update_time(&loop);
	ALLOWED(upkeep_create(&loop, &config, &u, &err));
	const uint16_t port = run_for_ms(2000); // a round takes 1.4 s
	ck_assert_uint_ne(port, 0);
	ck_assert_uint_eq(run_for_ms(4000), port);
	RUN_UNTIL(&loop, n_changes == 3); // the first answer, and two renewals. The leader signs once for a connection
	upkeep_destroy(u);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("gateway upkeep", rounds_share_a_connection_until_the_certificate_changes,
           it_is_renewed_when_due_and_after_its_end_also_without_the_configured_manager)
