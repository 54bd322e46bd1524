#include <string.h>

#include "manager/clients/kubernetes/api/access.h"
#include "tests/support/suite.h"

#define SERVER "server: 'https://192.0.2.1:6443'"
#define PEM "LS0tLS1FTkQgQS0tLS0tCg=="

static struct kube_access found;
static struct error err;

static int parse(const char *cluster, const char *user, const char *context)
{
	char text[1024];
	snprintf(text, sizeof text,
	         "current-context: a\n"
	         "contexts:\n"
	         "- {name: a, context: {cluster: c, user: u, namespace: system}}\n"
	         "- {name: anonymous, context: {cluster: c, user: ''}}\n"
	         "- {name: lost, context: {cluster: d}}\n"
	         "clusters: [{name: c, cluster: {%s}}]\n"
	         "users: [{name: cloud, user: {exec: {command: login}}}, {name: u, user: {%s}}]\n",
	         cluster, user);
	kube_access_fini(&found);
	return kube_access_parse(text, "/home", context, &found, &err);
}

START_TEST(a_context_selects_its_cluster_and_user)
{
	const char *cluster = "server: '[2001:db8::1]:6443/k8s/', tls-server-name: api, proxy-url: 'socks5://p:1080', "
						  "certificate-authority: pki/ca";
	const char *user =
		"token: old, tokenFile: /run/token, client-certificate: c, client-key: k, exec: null, client-key-data: " PEM;
	ck_assert_msg(parse(cluster, user, NULL) == 0, "%s", err.text);
	ck_assert_str_eq(found.server, "https://[2001:db8::1]:6443/k8s");
	ck_assert_str_eq(found.server_name, "api");
	ck_assert_str_eq(found.proxy, "socks5://p:1080");
	ck_assert_str_eq(found.namespace, "system");
	ck_assert_str_eq(found.credentials[KUBE_AUTHORITY].path, "/home/pki/ca");
	ck_assert_str_eq(found.credentials[KUBE_TOKEN].path, "/run/token");
	ck_assert_str_eq(found.credentials[KUBE_KEY].text, "-----END A-----");
	ck_assert_ptr_null(found.credentials[KUBE_KEY].path);
	ck_assert_int_eq(parse(cluster, user, "anonymous"), 0);
	ck_assert_ptr_null(found.credentials[KUBE_TOKEN].path);
}
END_TEST

START_TEST(errors_name_the_field_and_never_the_secret)
{
	static const char *const rows[][4] = {
		{ SERVER, "", "b", "no context is named \"b\"" },
		{ SERVER, "", "lost", "no cluster is named \"d\"" },
		{ "", "", "", "cluster \"c\": server: is missing" },
		{ "server: 'ftp://a'", "", "", "server: must be a URL" },
		{ "server: 'https://me:secret@a'", "", "", "server: must be a URL" },
		{ SERVER ", proxy-url: 'ftp://me:secret@a'", "", "", "proxy-url: must be" },
		{ SERVER ", insecure-skip-tls-verify: 'false'", "", "", "must be true or false" },
		{ SERVER ", insecure-skip-tls-verify: true, certificate-authority: a", "", "", "cannot be combined" },
		{ SERVER ", certificate-authority-data: DATA+OMITTED", "", "", "config view --raw" },
		{ SERVER, "exec: {command: login}", "", "user \"u\": exec: is not supported" },
		{ SERVER, "auth-provider: {name: oidc}", "", "auth-provider: is not supported" },
		{ SERVER, "token: secret, as: guest", "", "as: is not supported" },
		{ SERVER, "token: \"secret\\nHeader: 1\"", "", "one line" },
		{ SERVER, "token: 1234", "", "put it in quotes" },
		{ SERVER, "client-certificate: c", "", "client-key: is missing" },
		{ SERVER, "client-key-data: secret!", "", "not in base64" },
		{ SERVER, "client-key-data: secret==", "", "not in PEM" },
		{ SERVER, "[", "", "line 7" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		ck_assert_int_eq(parse(rows[i][0], rows[i][1], rows[i][2]), ERR_INVALID);
		ck_assert_msg(strstr(err.text, rows[i][3]) != NULL && strstr(err.text, "secret") == NULL, "%zu: %s", i,
		              err.text);
	}
}
END_TEST

START_TEST(a_pod_finds_the_server_in_either_family)
{
	bool changed;
	ck_assert_int_eq(kube_access_of_pod(NULL, NULL, "/nonexistent", &found, &err), ERR_INVALID);
	ck_assert_int_eq(kube_access_of_pod("10.96.0.1", "https", "/nonexistent", &found, &err), ERR_INVALID);
	ck_assert_int_eq(kube_access_of_pod("10.96.0.1", "443", "/nonexistent", &found, &err), 0);
	ck_assert_str_eq(found.server, "https://10.96.0.1:443");
	kube_access_fini(&found);
	ck_assert_int_eq(kube_access_of_pod("fd00::1", "443", "/nonexistent", &found, &err), 0);
	ck_assert_str_eq(found.server, "https://[fd00::1]:443");
	ck_assert_int_eq(kube_access_refresh(&found, &changed, &err), ERR_IO);
	ck_assert_ptr_nonnull(strstr(err.text, "/nonexistent/token"));
}
END_TEST

SUITE_MAIN("kubernetes-access", a_context_selects_its_cluster_and_user, errors_name_the_field_and_never_the_secret,
           a_pod_finds_the_server_in_either_family)
