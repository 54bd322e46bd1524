#include "tests/fuzz/gateway/site.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "common/base/check.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/call.h"
#include "manager/clients/gateway/exchange.h"
#include "manager/clients/gateway/gateway.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"
#include "tests/unit/manager/ports.h"

#define BANK_VIP "198.51.100.1"

char site_tokens[SITE_ROLES][ACCESS_SECRET_BYTES];

static struct cluster cluster;
static struct gateway_config config;
static struct gateway *gateway;
static uv_loop_t loop;
static char token_ids[SITE_ROLES][ACCESS_ID_BYTES];
static uint64_t repaired_version;
static json_t *bank_vip;

// ---- the objects ----

// The text has ' for ".
static json_t *parse(const char *text)
{
	char copy[2048];
	CHECK(text_copy(copy, sizeof copy, text));
	for (char *at = strchr(copy, '\''); at != NULL; at = strchr(at, '\''))
		*at = '"';
	json_t *value = json_loads(copy, 0, NULL);
	CHECK(value != NULL);
	return value;
}

// With the operator's certificate. Takes the arguments. NULL: it has failed.
static json_t *operate(const char *name, json_t *args)
{
	struct api_call call = { .client = cluster.client, .managers = client_config_of(cluster.client) };
	json_t *result = NULL;
	if (operation_run(operation_lookup(name), &call, args, &result) != 0 && call.err.code != ERR_NOT_FOUND)
		fprintf(stderr, "%s: %s\n", name, call.err.text);
	json_decref(args);
	return result;
}

static void put_objects(void)
{
	static const char *const steps[][2] = {
		{ "grant.put", "{'role': 'tenant', 'name': 'shop', 'vip_prefixes': ['203.0.113.0/24'], 'prefixes': "
		               "['10.1.0.0/16'], 'verbs': ['read', 'apply', 'delete', 'drain', 'groups', 'networks']}" },
		{ "transaction.apply",
		  "{'settings': {'networks': {'prefixes': ['198.18.0.0/15']}}, 'prune': true, 'take_over': true, 'networks': "
		  "[{'network': 'prod', 'tenant': 'shop', 'subnets': ['10.0.0.0/24']}], 'groups': [{'group': 'web', 'tenant': "
		  "'shop', 'rules': []}, {'group': '" SITE_FOREIGN_WORD "', 'tenant': 'bank', 'rules': []}], 'vips': [{'vip': "
		  "'203.0.113.10', 'name': 'web', 'tenant': 'shop', 'endpoints': [{'name': 'web', 'protocol': 'tcp', 'port': "
		  "80, 'dips': [{'dip': '10.1.1.11', 'port': 80}]}], 'snat': {'dips': ['10.1.1.11']}}, {'vip': '" BANK_VIP
		  "', 'name': '" SITE_FOREIGN_WORD "', 'tenant': 'bank', 'snat': {'dips': ['10.2.1.11']}}]}" },
		{ "host.set", "{'name': 'host1', 'addresses': ['192.0.2.21']}" },
		{ "attachment.put",
		  "{'dip': '10.1.1.11', 'host': 'host1', 'vm': 'vm1', 'interface': 'vnet0', 'tenant': 'shop'}" },
	};
	for (size_t i = 0; i < sizeof steps / sizeof *steps; i++)
		json_decref(operate(steps[i][0], parse(steps[i][1]))); // an input may have made a step impossible
}

// Revoking a token also ends those that inputs have created with it.
static void renew_tokens(void)
{
	static const char *const requests[SITE_ROLES] = {
		[AS_OPERATOR] = "{'name': 'alice', 'role': 'operator'}",
		[AS_VIEWER] = "{'name': 'eve', 'role': 'viewer'}",
		[AS_PLACER] = "{'name': 'nova', 'role': 'placer'}",
		[AS_TENANT] = "{'name': 'ci', 'tenant': 'shop'}",
		[AS_READER] = "{'name': 'dashboard', 'tenant': 'shop', 'read_only': true}",
		[AS_PROXY] = "{'name': 'sign-on', 'role': 'operator'}",
	};
	for (int role = 0; role < SITE_ROLES; role++) {
		if (token_ids[role][0] != '\0')
			json_decref(operate("access.revoke", json_pack("{s:s}", "id", token_ids[role])));
		json_t *made = operate("access.create", parse(requests[role]));
		CHECK(made != NULL && text_copy(site_tokens[role], ACCESS_SECRET_BYTES, json_get_text(made, "token")) &&
		      text_copy(token_ids[role], ACCESS_ID_BYTES, json_get_text(made, "id")));
		json_decref(made);
	}
}

static uint64_t read_version(void)
{
	struct store state = { 0 };
	struct error err = { 0 };
	CHECK(client_query(cluster.client, query_all(OBJECT_CLUSTER, 0), &state, &err) == 0);
	const uint64_t version = state.version;
	store_fini(&state);
	return version;
}

static json_t *read_bank_vip(void)
{
	return operate("vip.show", json_pack("{s:s}", "vip", BANK_VIP));
}

bool site_repair(void)
{
	if (read_version() == repaired_version)
		return true;
	json_t *found = read_bank_vip();
	const bool has_stayed = json_equal(found, bank_vip) || (found == NULL && bank_vip == NULL);
	json_decref(found);
	json_decref(bank_vip);
	put_objects();
	renew_tokens();
	bank_vip = read_bank_vip();
	repaired_version = read_version();
	return has_stayed;
}

// ---- the gateway ----

void site_begin(void)
{
	struct error err = { 0 };
	char tls[CREDENTIALS_DIR_BYTES];
	uint16_t port;
	cluster_begin_in(&cluster, 1, "/dev/shm");
	(void)cluster_leader(&cluster);
	(void)text_format(tls, sizeof tls, "%s/gateway", cluster.dir);
	test_pki_write(tls, "gateway/gw1");
	find_free_ports(&port, 1);
	json_t *root = parse("{'plain': true, 'workers': 4, 'trusted_proxies': ['127.0.0.1'], 'limits': {'failures_per_s': "
	                     "10000, 'managers_ms': 60000, 'request_ms': 600000}, 'sign_on': {'groups': [{'group': 'shop', "
	                     "'role': 'tenant', 'tenant': 'shop'}]}}");
	json_object_update_new(root, json_pack("{s:[s], s:s, s:o}", "managers", cluster.managers[0].api, "tls", tls,
	                                       "listen", json_sprintf("127.0.0.1:%u", port)));
	CHECK(gateway_config_read(root, &config, &err) == 0 && uv_loop_init(&loop) == 0);
	json_decref(root);
	CHECK(gateway_create(&loop, &config, &gateway, &err) == 0);
	RUN_UNTIL(&loop, gateway->leader.has_leader);
	(void)site_repair();
	CHECK(bank_vip != NULL);
}

void site_end(void)
{
	gateway_stop(gateway);
	uv_run(&loop, UV_RUN_DEFAULT);
	CHECK(uv_loop_close(&loop) == 0);
	json_decref(bank_vip);
	cluster_end(&cluster);
}

static int connect_to_gateway(void)
{
	const struct sockaddr_in to = { AF_INET, htons(config.listen.port), { htonl(INADDR_LOOPBACK) }, { 0 } };
	const struct linger resets = { .l_onoff = 1 };
	const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	CHECK(fd >= 0 && connect(fd, (const struct sockaddr *)&to, sizeof to) == 0);
	CHECK(setsockopt(fd, SOL_SOCKET, SO_LINGER, &resets, sizeof resets) == 0);
	CHECK(setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){ 1 }, sizeof(int)) == 0);
	return fd;
}

// The site's host never acknowledges a change, so a request that waits for that gets its last look now.
static void end_waits(void)
{
	for (struct exchange *x = LIST_FIRST(&gateway->pausing); x != NULL; x = LIST_NEXT(x, link)) {
		x->paused->wait_ms = 1;
		x->resume_ms = 0;
	}
	exchanges_on_tick(gateway);
}

static bool has_jobs(void)
{
	const struct scheduler *s = workers_scheduler(gateway->workers);
	return s->n_running + s->n_waiting > 0;
}

// The loopback delivers at once. So the gateway waits for more if it has no job, and several turns have moved no byte.
struct http_body *site_send(const char *bytes, size_t n)
{
	enum { QUIET_TURNS = 8 };
	struct http_body *answer = NULL;
	char block[1 << 14];
	const int fd = connect_to_gateway();
	for (uint32_t n_quiet = 0; n_quiet < QUIET_TURNS;) {
		const ssize_t n_sent = n > 0 ? send(fd, bytes, n, MSG_DONTWAIT | MSG_NOSIGNAL) : 0;
		const bool was_busy = has_jobs();
		bytes += n_sent > 0 ? n_sent : 0;
		n -= n_sent > 0 ? (size_t)n_sent : 0;
		uv_run(&loop, was_busy ? UV_RUN_ONCE : UV_RUN_NOWAIT);
		end_waits();
		const ssize_t n_received = recv(fd, block, sizeof block, MSG_DONTWAIT);
		CHECK(n_received <= 0 || http_body_append(&answer, block, (size_t)n_received));
		n_quiet = was_busy || has_jobs() || n_sent > 0 || n_received > 0 ? 0 : n_quiet + 1;
	}
	close(fd);
	RUN_UNTIL(&loop, gateway->n_exchanges == 0 && !has_jobs());
	CHECK(gateway->n_bytes == 0 && gateway->budget.n_charged_bytes == 0 && gateway->counters.streams == 0);
	return answer;
}
