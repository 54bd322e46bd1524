#include "manager/clients/kubernetes/controller/config.h"

#include <ctype.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/io/node/node_config.h"
#include "common/model/limits.h"
#include "manager/clients/kubernetes/decode/defaults.h"
#include "manager/clients/kubernetes/decode/pool_policy.h"

static uint32_t read_number(struct json_reader *r, const char *field, uint32_t least, uint32_t most, uint64_t value)
{
	json_reader_u64_or(r, field, least, most, &value);
	return (uint32_t)value;
}

// An empty text usually comes from a template's unset variable, so it does not select the default.
static bool read_text(struct json_reader *r, const char *field, char *buf, size_t size)
{
	json_reader_string_or(r, field, buf, size);
	const bool is_given = json_reader_has(r, field);
	if (is_given && buf[0] == '\0')
		json_reader_fail(r, field, "must not be empty");
	return is_given && r->err->code == 0;
}

static void read_name(struct json_reader *r, const char *field, char *buf)
{
	if (read_text(r, field, buf, NAME_BYTES) && !text_is_name(buf))
		json_reader_fail(r, field, "must be 1 to 63 characters from A-Z a-z 0-9 . _ -, got \"%s\"", buf);
}

// Reads a DNS label as in RFC 1123. These names become parts of URLs.
static void read_dns_label(struct json_reader *r, const char *field, char *buf)
{
	if (!read_text(r, field, buf, NAME_BYTES))
		return;
	const size_t n = strspn(buf, "abcdefghijklmnopqrstuvwxyz0123456789-");
	if (buf[n] != '\0' || buf[0] == '-' || buf[n - 1] == '-')
		json_reader_fail(r, field, "must consist of a-z, 0-9 and inner hyphens, got \"%s\"", buf);
}

static void derive_names(struct kube_mapping_config *m)
{
	if (m->tenant[0] == '\0')
		memcpy(m->tenant, m->cluster, sizeof m->tenant);
	text_format(m->owner, sizeof m->owner, "kubernetes/%s", m->cluster);
}

static void read_site(struct json_reader *r, struct kube_config *c)
{
	static const char *const from_secret[] = { "managers", "tls", "tenant", "cluster", "pool" };
	if (read_text(r, "join", c->join_dir, sizeof c->join_dir)) {
		for (size_t i = 0; i < countof(from_secret); i++)
			if (json_reader_has(r, from_secret[i]))
				json_reader_fail(r, from_secret[i], "comes from the Secret that \"join\" names; remove one of the two");
		return;
	}
	if (!json_reader_has(r, "managers"))
		json_reader_fail(r, "managers", "is missing; give either this or \"join\"");
	c->managers.n = node_config_read_managers(r, c->managers.items);
	(void)read_text(r, "tls", c->tls_dir, sizeof c->tls_dir);
	json_reader_string(r, "cluster", c->mapping.cluster, sizeof c->mapping.cluster); // it is required
	read_name(r, "cluster", c->mapping.cluster);
	read_name(r, "tenant", c->mapping.tenant);
	read_name(r, "pool", c->mapping.pool);
	derive_names(&c->mapping);
}

static void read_lease(struct json_reader *r, struct kube_config *c)
{
	struct json_reader block;
	json_t *object = json_reader_object(r, "lease", false);
	if (object == nullptr)
		return;
	json_reader_init(&block, object, "lease.", r->err);
	read_dns_label(&block, "name", c->lease);
	c->lease_s = read_number(&block, "duration_s", 1, 3600, c->lease_s);
	const int code = json_reader_finish(&block);
	(void)code; // `r` has it, too
}

static void read_listen(struct json_reader *r, struct kube_config *c)
{
	char text[IP_ENDPOINT_TEXT_BYTES] = "";
	struct error err = {};
	if (read_text(r, "listen", text, sizeof text) && http_listen_parse(text, 0, &c->listen, &err) != 0)
		json_reader_fail(r, "listen", "%s", err.text);
}

static void read_classes(struct json_reader *r, struct kube_config *c)
{
	if (!read_text(r, "class", c->class, sizeof c->class))
		return;
	bool is_valid = list_check_complete(c->class, nullptr) == 0 && strchr(c->class, ' ') == nullptr;
	for (struct list_reader l = { .rest = c->class }; list_next(&l);)
		is_valid &= label_is_word(l.item);
	if (!is_valid)
		json_reader_fail(r, "class", LABEL_WORD_RULE ", or be several such with commas, got \"%s\"", c->class);
}

// The selector becomes a part of a URL, so only harmless characters are allowed.
static void read_node_selector(struct json_reader *r, struct kube_config *c)
{
	if (!read_text(r, "node_selector", c->node_selector, sizeof c->node_selector))
		return;
	bool is_valid =
		list_check_complete(c->node_selector, nullptr) == 0 && strpbrk(c->node_selector, " \t\r\n") == nullptr;
	for (struct list_reader l = { .rest = c->node_selector }; list_next(&l);)
		for (const char *at = l.item; *at != '\0'; at++)
			is_valid &= isalnum((unsigned char)*at) || strchr("._-/=", *at) != nullptr;
	if (!is_valid)
		json_reader_fail(r, "node_selector", "must be labels like \"zone=a,edge=true\"");
}

static void read_mapping(struct json_reader *r, struct kube_config *c)
{
	read_classes(r, c);
	kube_pool_policies_read(r, &c->mapping.pools);
	read_node_selector(r, c);
	c->mapping.limits_egress = json_reader_has(r, "egress_namespaces");
	json_reader_string_or(r, "egress_namespaces", c->mapping.egress_namespaces, sizeof c->mapping.egress_namespaces);
	read_name(r, "network", c->mapping.network);
	json_reader_bool_or(r, "default_class", &c->is_default_class);
	kube_defaults_read(r, &c->mapping.defaults);
	c->mapping.max_nodes = read_number(r, "max_nodes", 1, LIMIT_DIPS_PER_ENDPOINT, KUBE_MAX_NODES_DEFAULT);
	c->mapping.proxy_health_port = (uint16_t)read_number(r, "proxy_health_port", 0, UINT16_MAX, KUBE_PROXY_HEALTH_PORT);
}

void kube_config_fini(struct kube_config *c)
{
	kube_pool_policies_fini(&c->mapping.pools);
}

int kube_config_read(json_t *root, struct kube_config *ret_config, struct error *err)
{
	struct json_reader r;
	SCOPED(kube_config_fini)
	struct kube_config c = { .tls_dir = CREDENTIALS_DIR,
		                     .namespace = KUBE_SECRET_NAMESPACE,
		                     .lease = "ananta-kubernetes",
		                     .lease_s = 15,
		                     .class = KUBE_CLASS };
	*err = (struct error){};
	json_reader_init(&r, root, "", err);
	read_site(&r, &c);
	const bool has_kubeconfig = read_text(&r, "kubeconfig", c.kubeconfig, sizeof c.kubeconfig);
	if (read_text(&r, "context", c.context, sizeof c.context) && !has_kubeconfig)
		json_reader_fail(&r, "context", "needs \"kubeconfig\"");
	read_dns_label(&r, "namespace", c.namespace);
	read_lease(&r, &c);
	read_listen(&r, &c);
	read_mapping(&r, &c);
	c.resync_s = read_number(&r, "resync_s", 1, 86400, 60);
	c.proxy_delay_ms = read_number(&r, "proxy_delay_ms", 0, 600000, 1500);
	json_reader_bool_or(&r, "rebuilt", &c.is_rebuilt);
	TRY(json_reader_finish(&r));
	*ret_config = TAKE(c);
	return 0;
}

static int read_secret(struct kube_config *c, struct error *err)
{
	struct kube_secret secret;
	if (kube_secret_read(c->join_dir, &secret, err) != 0)
		return error_prefix(err, "join: ");
	memcpy(c->mapping.cluster, secret.cluster, sizeof secret.cluster);
	memcpy(c->mapping.pool, secret.pool, sizeof secret.pool);
	derive_names(&c->mapping);
	return 0;
}

int kube_config_read_file(const char *path, struct kube_config *ret_config, struct error *err)
{
	json_auto_t *root = nullptr;
	SCOPED(kube_config_fini) struct kube_config c = {};
	TRY(json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &root, err));
	if (kube_config_read(root, &c, err) != 0)
		return error_prefix(err, "%s: ", path);
	if (c.join_dir[0] != '\0' && read_secret(&c, err) != 0)
		return error_prefix(err, "%s: ", path);
	*ret_config = TAKE(c);
	return 0;
}
