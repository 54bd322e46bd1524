// Reads one context of a kubeconfig. Like kubectl, it ignores unknown fields, and treats null and "" as absent.
#include <curl/curl.h>
#include <limits.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/tls/base64.h"
#include "manager/clients/documents/yaml_tree.h"
#include "manager/clients/kubernetes/api/access.h"

SCOPED_PTR_DEFINE(char *, curl_free)
SCOPED_PTR_DEFINE(CURLU *, curl_url_cleanup)

// The first error stays, and later steps do no harm.
struct reader {
	const json_t *root;
	const char *dir;
	const json_t *entry; // the context, cluster or user that is being read
	char place[160]; // its name in errors
	struct kube_access access;
	struct error error;
};

static void refuse_field(struct reader *r, const char *key, const char *problem)
{
	if (r->error.code == ERR_OK)
		error_set(&r->error, ERR_INVALID, "%s%s: %s", r->place, key, problem);
}

static const json_t *lookup_field(const struct reader *r, const char *key)
{
	const json_t *value = json_object_get(r->entry, key);
	return json_is_null(value) || (json_is_string(value) && json_string_length(value) == 0) ? nullptr : value;
}

static const char *text_field(struct reader *r, const char *key)
{
	const json_t *value = lookup_field(r, key);
	if (value != nullptr && !json_is_string(value))
		refuse_field(r, key, "must be text; put it in quotes");
	return json_string_value(value);
}

static char *copy_text(struct reader *r, const char *text)
{
	char *own = text != nullptr ? memory_copy(text, strlen(text) + 1) : nullptr;
	if (text != nullptr && own == nullptr)
		error_set(&r->error, ERR_NO_MEMORY, "out of memory");
	return own;
}

// Makes the entry with this name the one that is being read. `kind` is "context", "cluster" or "user".
static void select_entry(struct reader *r, const char *kind, const char *name)
{
	char key[16];
	char problem[256];
	uint32_t n_named = 0;
	text_format(key, sizeof key, "%ss", kind);
	const json_t *list = json_object_get(r->root, key);
	r->entry = nullptr;
	r->place[0] = '\0';
	for (size_t i = 0; i < json_array_size(list); i++) {
		const char *other = json_string_value(json_object_get(json_array_get(list, i), "name"));
		if (other != nullptr && strcmp(other, name) == 0) {
			r->entry = json_object_get(json_array_get(list, i), kind);
			n_named++;
		}
	}
	text_format(problem, sizeof problem, "%s %s is named \"%s\"", n_named == 0 ? "no" : "more than one", kind, name);
	if (n_named != 1)
		refuse_field(r, key, problem);
	text_format(r->place, sizeof r->place, "%s \"%.128s\": ", kind, name);
}

// Returns whether the entry has the credential. Inline PEM overrides a file, but a token's file overrides an inline
// token.
static bool read_credential(struct reader *r, enum kube_credential_kind kind, const char *file_key,
                            const char *inline_key)
{
	struct kube_credential *c = &r->access.credentials[kind];
	const char *file = text_field(r, file_key);
	const char *text = text_field(r, inline_key);
	if (file != nullptr && (text == nullptr || kind == KUBE_TOKEN)) {
		char path[PATH_MAX];
		if (!text_format(path, sizeof path, "%s/%s", r->dir, file))
			refuse_field(r, file_key, "the path is too long");
		c->path = copy_text(r, file[0] == '/' ? file : path);
		return true;
	}
	struct error problem;
	c->text = copy_text(r, text);
	if (c->text == nullptr)
		return false;
	if (kind != KUBE_TOKEN && !base64_decode(c->text))
		refuse_field(r, inline_key, "is not in base64");
	if (strcmp(text, "DATA+OMITTED") == 0 || strcmp(text, "REDACTED") == 0)
		refuse_field(r, inline_key, "is only a placeholder; use `kubectl config view --raw`");
	if (kube_credential_tidy(kind, c->text, &problem) != 0)
		refuse_field(r, inline_key, problem.text);
	return true;
}

// A URL without a scheme gets https.
static char *read_url(struct reader *r, const char *key, bool is_proxy)
{
	const char *text = text_field(r, key);
	if (text == nullptr)
		return nullptr;
	SCOPED_PTR(curl_url_cleanup) CURLU *url = curl_url();
	SCOPED_PTR(curl_free) char *full = nullptr;
	const unsigned flags = is_proxy ? CURLU_NON_SUPPORT_SCHEME : CURLU_DEFAULT_SCHEME;
	const bool is_url = curl_url_set(url, CURLUPART_URL, text, flags) == CURLUE_OK &&
	                    curl_url_get(url, CURLUPART_URL, &full, 0) == CURLUE_OK;
	if (!is_url || strpbrk(full, is_proxy ? "?#" : "?#@") != nullptr ||
	    !(strncmp(full, "https:", 6) == 0 || strncmp(full, "http:", 5) == 0 ||
	      (is_proxy && strncmp(full, "socks5:", 7) == 0)))
		refuse_field(r, key,
		             is_proxy ? "must be an http, https or socks5 URL" : "must be a URL like https://192.0.2.1:6443");
	for (size_t n = is_url ? strlen(full) : 0; n > 0 && full[n - 1] == '/'; n--)
		full[n - 1] = '\0';
	return copy_text(r, full);
}

static void read_cluster(struct reader *r, const char *name)
{
	select_entry(r, "cluster", name);
	r->access.server = read_url(r, "server", false);
	if (r->access.server == nullptr)
		refuse_field(r, "server", "is missing");
	r->access.proxy = read_url(r, "proxy-url", true);
	r->access.server_name = copy_text(r, text_field(r, "tls-server-name"));
	const json_t *skips = lookup_field(r, "insecure-skip-tls-verify");
	if (skips != nullptr && !json_is_boolean(skips))
		refuse_field(r, "insecure-skip-tls-verify", "must be true or false");
	r->access.skips_verification = json_is_true(skips);
	if (read_credential(r, KUBE_AUTHORITY, "certificate-authority", "certificate-authority-data") &&
	    r->access.skips_verification)
		refuse_field(r, "insecure-skip-tls-verify", "cannot be combined with a certificate authority");
}

static void read_user(struct reader *r, const char *name)
{
	// To ignore "as" would mean to act with more rights than the file intends.
	static const char *const unsupported[] = { "exec", "auth-provider", "username", "as" };
	select_entry(r, "user", name);
	for (size_t i = 0; i < countof(unsupported); i++)
		if (lookup_field(r, unsupported[i]) != nullptr)
			refuse_field(
				r, unsupported[i],
				"is not supported; use a service account's token (token or tokenFile) or a client certificate");
	(void)read_credential(r, KUBE_TOKEN, "tokenFile", "token");
	const bool has_certificate = read_credential(r, KUBE_CERTIFICATE, "client-certificate", "client-certificate-data");
	if (read_credential(r, KUBE_KEY, "client-key", "client-key-data") != has_certificate)
		refuse_field(r, has_certificate ? "client-key" : "client-certificate", "is missing");
}

static void read_context(struct reader *r, const char *name)
{
	select_entry(r, "context", name);
	const char *cluster = text_field(r, "cluster");
	const char *user = text_field(r, "user");
	r->access.namespace = copy_text(r, text_field(r, "namespace"));
	if (cluster != nullptr)
		read_cluster(r, cluster);
	else
		refuse_field(r, "cluster", "is missing");
	if (user != nullptr)
		read_user(r, user);
}

int kube_access_parse(const char *text, const char *dir, const char *context, struct kube_access *ret_access,
                      struct error *err)
{
	json_auto_t *root = nullptr;
	const size_t n = strlen(text);
	if (json_text_parse(text, n, &root, nullptr) != 0)
		TRY(yaml_tree_read(text, n, &root, err));
	struct reader r = { .root = root, .entry = root, .dir = dir };
	if (lookup_field(&r, "clusters") == nullptr)
		refuse_field(&r, "clusters", "is missing, so this is not a kubeconfig");
	if (context == nullptr || context[0] == '\0')
		context = text_field(&r, "current-context");
	if (context != nullptr)
		read_context(&r, context);
	else
		refuse_field(&r, "current-context", "is not set; set it, or name a context");
	if (r.error.code != ERR_OK) {
		kube_access_fini(&r.access);
		return error_copy(err, &r.error);
	}
	*ret_access = r.access;
	return 0;
}
