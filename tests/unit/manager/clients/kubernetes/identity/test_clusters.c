// Real managers: `anantactl kubernetes`, its Secret, and the requests by which a controller gets and renews its certificate.
#include <signal.h>
#include <time.h>

#include "manager/clients/cli/site/enrol.h"
#include "manager/clients/kubernetes/identity/inquiry.h"
#include "manager/clients/kubernetes/identity/record.h"
#include "tests/support/suite.h"
#include "tests/support/test_pki.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"
#include "tests/unit/manager/objects.h"

#define ALLOWED(call) ck_assert_msg((call) == 0, "%s", err.text)
#define REFUSED(call, words) ck_assert_msg((call) != 0 && strstr(err.text, words) != NULL, "%s", err.text)
// Does the kubelet's work.
#define MOUNT \
	" | sed -n 's/^  \\([a-z-]*\\): \"\\(.*\\)\"/\\1 \\2/p' | while read key value; do echo $value >$DIR/$key; done)"

static struct cluster cluster;
static struct error err;
static struct pki_pair keys;
static json_t *record; // what the last inquiry has brought

static void begin(uint32_t n_managers)
{
	cluster_begin(&cluster, n_managers);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	ALLOWED(credentials_write_text(cluster.dir, "ca.crt", test_authority()->certificate, false, &err));
	ALLOWED(credentials_write_text(cluster.dir, "ca.key", test_authority()->key, true, &err));
	ALLOWED(pki_make_request(&keys, &err));
	(void)cluster_leader(&cluster);
	CHECK_RUN(
		"ctl pki delegate --authority $DIR && sed -i 's|^{|{ \"issuer\": {\"dir\": \"'$DIR'/issuer\"},|' $DIR/m?.json",
		0, "");
	for (uint32_t i = 0; i < n_managers; i++) {
		cluster_kill(&cluster, i, SIGKILL);
		cluster_start(&cluster, i);
	}
	(void)cluster_leader(&cluster);
	CHECK_RUN("ctl settings set security.ownership=enforced walls.infrastructure=closed", 0, "");
	CHECK_RUN("ctl kubernetes add prod", 1, "pool create");
	CHECK_RUN("ctl pool create public 203.0.113.0/28", 0, "");
	record = json_object();
}

static void end(void)
{
	json_decref(record);
	pki_pair_fini(&keys);
	cluster_end(&cluster);
}

static void on_end(const struct join_reply *reply, const struct error *failure, void *user)
{
	json_object_clear(record);
	err = reply == NULL ? *failure : (struct error){ 0 };
	if (reply != NULL)
		kube_record_update(record, reply, keys.key);
}

// It knows only a manager that does not listen, and a follower.
static int inquire(struct credentials *credentials, struct join_request request)
{
	uv_loop_t loop;
	struct kube_inquiry q = { .loop = &loop, .credentials = credentials, .request = request, .on_end = on_end };
	q.request.tenant_request = keys.certificate;
	kube_managers_add(&q.managers, cluster.managers[3].api);
	kube_managers_add(&q.managers, cluster.managers[(cluster_leader(&cluster) + 1) % 3].api);
	uv_loop_init(&loop);
	kube_inquiry_begin(&q);
	uv_run(&loop, UV_RUN_DEFAULT);
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	credentials_unref(credentials);
	return err.code;
}

static int use_token(const char *key, const char *name)
{
	struct token_text token;
	struct credentials *pinned;
	struct join_request r = { .roles = JOIN_AS_TENANT };
	ALLOWED(kube_secret_read_token(cluster.dir, key, &token, &err));
	ALLOWED(credentials_create_pinned(token.pin, NULL, &pinned, &err));
	memcpy(r.token, token.id, sizeof r.token);
	memcpy(r.secret, token.secret, sizeof r.secret);
	(void)text_copy(r.machine.name, NAME_BYTES, name);
	return inquire(pinned, r);
}

// With a certificate that lasts 100 minutes.
static int renew_after(uint64_t minutes)
{
	struct pki_pair pair;
	struct credentials *credentials;
	const uint64_t from_s = (uint64_t)time(NULL) - minutes * 60;
	ALLOWED(pki_issue(test_authority(), &(struct identity){ IDENTITY_TENANT, "prod" },
	                  &(struct pki_validity){ from_s, from_s + 6000 }, &pair, &err));
	ALLOWED(credentials_create(&(struct credentials_pem){ test_authority()->certificate, pair.certificate, pair.key },
	                           &credentials, &err));
	pki_pair_fini(&pair);
	return inquire(credentials, (struct join_request){ 0 });
}

static int use_record(const char *tenant)
{
	struct credentials *credentials;
	const int code = kube_record_open(record, tenant, &credentials, &err);
	return code != 0 ? code : inquire(credentials, (struct join_request){ 0 });
}

START_TEST(a_certificate_comes_by_the_token_and_is_renewed_when_due_and_granted)
{
	struct kube_managers managers = { 0 };
	begin(3);
	CHECK_RUN("(ctl kubernetes add prod" MOUNT, 0, "tokens expire on");
	REFUSED(use_token(KUBE_SECRET_AGENT_TOKEN, "prod"), "allows agent, but not tenant");
	REFUSED(use_token(KUBE_SECRET_CONTROLLER_TOKEN, "test"), "is for the cluster \"prod\"");
	ALLOWED(use_token(KUBE_SECRET_CONTROLLER_TOKEN, "prod"));
	REFUSED(use_record("test"), "is that of tenant/prod");
	ALLOWED(use_record("prod"));
	ALLOWED(kube_managers_parse(kube_record_text(record, KUBE_RECORD_MANAGERS), &managers, &err));
	ck_assert_uint_eq(managers.n, 3);

	ALLOWED(renew_after(25));
	REFUSED(use_record("prod"), "has no certificate");
	ALLOWED(renew_after(34));
	ALLOWED(use_record("prod"));
	ck_assert_int_eq(renew_after(101), ERR_DENIED);
	CHECK_RUN("ctl audit --who tenant/prod", 0, "certificate-issued");
	CHECK_RUN("ctl grant set tenant/prod --verbs apply", 0, "");
	REFUSED(renew_after(34), "lacks the verb \"renew\"");
	CHECK_RUN("ctl pki revoke tenant/prod", 0, "");
	ck_assert_int_eq(renew_after(34), ERR_DENIED);
	end();
}
END_TEST

static int join(const char *key, const char *name, const char *address, bool is_preview)
{
	struct join_reply reply = { 0 };
	struct enrolment e = { .manager = cluster.managers[0].api,
		                   .machine.addr = addr_of(address),
		                   .requests[JOIN_AGENT] = keys.certificate,
		                   .timeout_ms = CLUSTER_WAIT_MS };
	(void)text_copy(e.machine.name, NAME_BYTES, name);
	ALLOWED(kube_secret_read_token(cluster.dir, key, &e.token, &err));
	const int code = (is_preview ? enrol_preview : enrol_join)(&e, &reply, &err);
	ck_assert(code != 0 || reply.tenant[0] != '\0');
	enrol_reply_fini(&reply);
	return code;
}

START_TEST(clusters_are_added_listed_pruned_and_removed_apart)
{
	begin(1);
	CHECK_RUN("(ctl kubernetes add test --prefixes 10.0.0.0/24" MOUNT, 0, "serves only the tenants");
	ALLOWED(join(KUBE_SECRET_AGENT_TOKEN, "test.node1", "10.0.0.9", false));
	CHECK_RUN("(ctl kubernetes add prod" MOUNT, 0, "");
	REFUSED(join(KUBE_SECRET_AGENT_TOKEN, "prod.node1", "10.0.0.1", false), "came from another address");
	CHECK_RUN("ctl kubernetes add prod --prefixes 10.0.0.0/24,203.0.113.0/24", 0, "unless you add --replace: 2",
	          "10.0.0.0/24 overlaps the prefixes of tenant/test");
	CHECK_RUN("ctl kubernetes add default", 2, "choose another name");
	REFUSED(join(KUBE_SECRET_AGENT_TOKEN, "prod.node1", "203.0.113.5", false), "is in a pool");
	REFUSED(join(KUBE_SECRET_CONTROLLER_TOKEN, "prod.node1", "10.0.0.1", false), "admits no machine");
	ALLOWED(join(KUBE_SECRET_AGENT_TOKEN, "node1", "10.0.0.1", true));
	ALLOWED(join(KUBE_SECRET_AGENT_TOKEN, "prod.node1", "10.0.0.1", false));
	ALLOWED(join(KUBE_SECRET_AGENT_TOKEN, "prod.node2", "10.0.0.2", false));
	CHECK_RUN("ctl kubernetes add prod --replace -o json", 0, "revoked: 4", "\"stringData\"", "agent-token");
	REFUSED(join(KUBE_SECRET_AGENT_TOKEN, "prod.node3", "10.0.0.3", false), "is revoked");
	CHECK_RUN("for name in prod/a/web other; do echo '{\"name\": \"'$name'\", \"owner\": \"x\", \"tenant\": \"prod\", "
	          "\"pool\": \"public\", \"endpoints\": "
	          "[{\"name\": \"e\", \"protocol\": \"tcp\", \"port\": 80, \"dips\": [{\"dip\": \"10.0.0.1\", \"port\": "
	          "80}]}]}' | ctl vip apply -f -; done",
	          0, "");
	CHECK_RUN("ctl kubernetes list | tr -s ' '", 0, "EXPIRES\nprod public 2 2 2 2 2 20", "\ntest public 1 1 1 0 2 20");
	CHECK_RUN("ctl kubernetes prune prod", 0, "host prod.node2 removed");
	CHECK_RUN("ctl kubernetes prune prod", 0, "unchanged");
	CHECK_RUN("ctl kubernetes remove prod", 2, "VIPs (1) and hosts (1)");
	CHECK_RUN("ctl kubernetes remove prod --yes", 0, "removed");
	CHECK_RUN("ctl kubernetes remove prod --yes", 1, "there is no cluster");
	CHECK_RUN("ctl kubernetes list | tr -s ' '", 0, "EXPIRES\ntest public 1 1 1 0 2 20");
	CHECK_RUN("ctl pool list", 0, "default,test");
	CHECK_RUN("ctl kubernetes add prod --nodes vms", 0, "admitted again", "walls.open+=");
	CHECK_RUN("(ctl kubernetes add prod | grep -q agent-token)", 1, "");
	end();
}
END_TEST

START_TEST(a_refused_addition_changes_nothing_and_a_bad_secret_names_its_key)
{
	struct kube_secret secret;
	begin(1);
	CHECK_RUN("ctl kubernetes add a.b", 2, "NAME: must be");
	CHECK_RUN("ctl kubernetes add prod --nodes pods", 2, "machines or vms");
	CHECK_RUN("ctl kubernetes add prod --pool none", 1, "no pool \"none\"");
	CHECK_RUN("ctl token create --tenant prod --roles mux", 2, "--roles: a tenant's token");
	CHECK_RUN("ctl grant set tenant/default && ctl kubernetes add prod", 1, "only operators may use pool");
	CHECK_RUN("ctl grant delete tenant/default && ctl settings set security.ownership=open && ctl kubernetes add prod",
	          1, "ownership=enforced");
	CHECK_RUN("(ctl grant list; ctl pool list; ctl token list) | grep prod", 1, "");
	REFUSED(kube_secret_read(cluster.dir, &secret, &err), "managers: is missing");
	CHECK_RUN("(ctl kubernetes add prod --nodes vms" MOUNT, 0, "");
	CHECK_RUN("printf '\\357\\273\\277 prod\\r\\n' >$DIR/cluster; : >$DIR/pool", 0, "");
	ALLOWED(kube_secret_read(cluster.dir, &secret, &err));
	ck_assert(strcmp(secret.cluster, "prod") == 0 && secret.pool[0] == '\0' && secret.managers.n == 1);
	REFUSED(kube_secret_read_token(cluster.dir, KUBE_SECRET_AGENT_TOKEN, &(struct token_text){ 0 }, &err),
	        "--nodes machines");
	CHECK_RUN("(echo 192.0.2.11 >$DIR/managers)", 0, "");
	REFUSED(kube_secret_read(cluster.dir, &secret, &err), "managers: each must be");
	end();
}
END_TEST

// `annotations`, `spec` and `ingress` are members of JSON objects.
static void add_service(const char *name, const char *annotations, const char *spec, const char *ingress)
{
	char text[1024];
	ck_assert(
		text_format(text, sizeof text,
	                "{'metadata': {'namespace': 'shop', 'name': '%s', 'annotations': {%s}}, 'spec': {'type': "
	                "'LoadBalancer', 'ports': [{'port': %zu}], %s}, 'status': {'loadBalancer': {'ingress': [%s]}}}",
	                name, annotations, 80 + json_array_size(json_object_get(record, "items")),
	                spec[0] != '\0' ? spec : "'x': 0", ingress));
	for (char *quote; (quote = strchr(text, '\'')) != NULL;)
		*quote = '"';
	if (json_object_get(record, "items") == NULL)
		json_object_set_new(record, "items", json_array());
	ck_assert_int_eq(json_array_append_new(json_object_get(record, "items"), json_loads(text, 0, NULL)), 0);
	ck_assert(text_format(text, sizeof text, "%s/services.json", cluster.dir));
	ck_assert_int_eq(json_dump_file(record, text, 0), 0);
}

#define AT(last) "{'ip': '203.0.113." #last "'}"
#define PLAN "ctl kubernetes plan prod <$DIR/services.json"

START_TEST(a_plan_says_what_each_service_would_get_and_changes_nothing)
{
	begin(1);
	add_service("tcp", "'metallb.io/allow-shared-ip': 'dns'", "", AT(1));
	add_service("udp", "'metallb.universe.tf/allow-shared-ip': 'dns'", "", AT(1));
	add_service("new", "", "", "");
	add_service("cloud", "", "'loadBalancerClass': 'example.com/other'", AT(2));
	add_service("vip", "'kube-vip.io/loadbalancerIPs': '203.0.113.5', 'kube-vip.io/forwardUPNP': 'true'",
	            "'loadBalancerClass': 'kube-vip.io/kube-vip-class'", AT(5));
	CHECK_RUN(PLAN, 1, "no cluster");
	CHECK_RUN("ctl kubernetes add prod && " PLAN, 0, "");
	CHECK_RUN(PLAN " | tr -s ' '", 0, "tcp 203.0.113.1 203.0.113.1 public unverified",
	          "udp 203.0.113.1 203.0.113.1 public unverified", "new - 203.0.113.3 public gets",
	          "cloud 203.0.113.2 - - skipped", "vip 203.0.113.5 203.0.113.5 public unverified",
	          "serves the class example.com/other", "shop/vip: add kube-vip.io/kube-vip-class",
	          "does not read the annotation kube-vip.io/forwardUPNP");
	add_service("far", "", "", AT(99));
	add_service("fixed", "'metallb.io/loadBalancerIPs': '203.0.113.98'", "", AT(98));
	add_service("pooled", "'metallb.io/address-pool': 'gone'", "", AT(9));
	CHECK_RUN(PLAN, 5, "changes", "shop/far: 203.0.113.99 is in no pool", "shop/pooled: the managers refuse",
	          "shop/fixed: Ananta follows the annotation metallb.io/loadBalancerIPs");
	CHECK_RUN("ctl kubernetes plan prod -f $DIR/services.json -o json", 5, "\"outcome\": \"loses\"",
	          "\"reason\": \"Refused\"");
	CHECK_RUN("ctl vip list | grep 203", 1, "");
	CHECK_RUN("echo 'kind: List' | ctl kubernetes plan prod", 2, "must be the output of `kubectl get services");
	CHECK_RUN("echo '{}' | ctl kubernetes plan prod", 2, "no list \"items\"");
	end();
}
END_TEST

START_TEST(a_plan_reads_all_its_files_and_documents)
{
	begin(1);
	add_service("one", "'ananta.io/pool': 'public', 'metallb.io/address-pool': 'old', 'lbipam.cilium.io/ips': '::1'",
	            "", AT(1));
	CHECK_RUN("ctl kubernetes add prod && cd $DIR && mv services.json a && sed 's/one/two/; s/113.1/113.2/' a >b", 0,
	          "");
	CHECK_RUN("ctl kubernetes plan prod -f $DIR/a -f $DIR/b", 0, "203.0.113.1", "203.0.113.2",
	          "ignores the annotation metallb.io/address-pool", "does not read the annotation lbipam.cilium.io/ips");
	CHECK_RUN("cat $DIR/a $DIR/b | ctl kubernetes plan prod", 0, "203.0.113.1", "203.0.113.2");
	CHECK_RUN("sed s/two/one/ $DIR/b | ctl kubernetes plan prod -f $DIR/a -f -", 0, "shop/one is given more than once",
	          "203.0.113.2");
	CHECK_RUN("printf '{\"items\": [{\"kind\": \"Pod\"}, %s]}' \"$(cat $DIR/a)\" | ctl kubernetes plan prod", 0,
	          "not Services are ignored: 1", "203.0.113.1");
	CHECK_RUN("ctl kubernetes plan prod -f $DIR/none -f $DIR/b", 2, "/none");
	end();
}
END_TEST

#define METALLB                                                                                               \
	"echo '{\"kind\": \"IPAddressPool\", \"metadata\": {\"name\": \"public\"}, \"spec\": {\"addresses\": "    \
	"[\"203.0.113.0/28\"], \"autoAssign\": false}} {\"kind\": \"L2Advertisement\", \"metadata\": {\"name\": " \
	"\"all\"}}' | "

START_TEST(a_plan_compares_the_site_with_metallb)
{
	CHECK_RUN(METALLB "ctl kubernetes values", 0, "203.0.113.0-203.0.113.15", "- by: segment");
	CHECK_RUN("echo 'kind: ConfigMap' | ctl kubernetes values", 2, "no IPAddressPool");
	begin(1);
	add_service("web", "", "", AT(1));
	add_service("new", "", "", "");
	CHECK_RUN("ctl kubernetes add prod && " METALLB "cat - $DIR/services.json >$DIR/all", 0, "");
	CHECK_RUN("ctl kubernetes plan prod <$DIR/all", 5, "unreachable", "MetalLB announces 203.0.113.1 on the segment",
	          "such as 203.0.113.0", "only the site announces the pool public by BGP", "serve: holder");
	CHECK_RUN("ctl pool set public --announce segment --interfaces eth1 && ctl kubernetes plan prod <$DIR/all", 5,
	          "unverified", "waits", "only the site announces the pool public on the segment of the interface eth1",
	          "no mux is in service");
	end();
}
END_TEST

SUITE_MAIN("clusters", a_plan_compares_the_site_with_metallb, a_plan_reads_all_its_files_and_documents,
           a_plan_says_what_each_service_would_get_and_changes_nothing,
           a_certificate_comes_by_the_token_and_is_renewed_when_due_and_granted,
           clusters_are_added_listed_pruned_and_removed_apart,
           a_refused_addition_changes_nothing_and_a_bad_secret_names_its_key)
