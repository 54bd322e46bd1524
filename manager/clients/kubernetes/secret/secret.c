#include "manager/clients/kubernetes/secret/secret.h"

#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/input_file.h"

#define SPACES " \t\r\n"

enum { VALUE_BYTES = 4096 };

void kube_managers_add(struct kube_managers *managers, const char *address)
{
	for (uint32_t i = 0; i < managers->n; i++)
		if (strcmp(managers->items[i], address) == 0)
			return;
	if (managers->n < REPLICAS_MAX)
		managers->n += text_copy(managers->items[managers->n], ENDPOINT_TEXT_BYTES, address);
}

int kube_managers_parse(const char *text, struct kube_managers *managers, struct error *err)
{
	for (struct list_reader l = { .rest = text }; list_next(&l);) {
		struct ip_addr addr;
		uint16_t port;
		if (strlen(l.item) >= ENDPOINT_TEXT_BYTES || ip_endpoint_parse(l.item, &addr, &port, nullptr) != 0)
			return error_set(err, ERR_INVALID, "each must be an IP address with a port, like 192.0.2.11:7400");
		kube_managers_add(managers, l.item);
	}
	return managers->n > 0 ? 0 : error_set(err, ERR_INVALID, "names no manager");
}

const char *kube_managers_format(const struct kube_managers *managers, char *buf)
{
	buf[0] = '\0';
	for (uint32_t i = 0; i < managers->n; i++)
		text_format(buf + strlen(buf), KUBE_MANAGERS_TEXT_BYTES - strlen(buf), "%s%s", i > 0 ? "," : "",
		            managers->items[i]);
	return buf;
}

// Reads a key of the mounted Secret into `value`, which has VALUE_BYTES, without the white space around it. A missing
// or empty key gives "".
static int read_value(const char *dir, const char *key, char *value, struct error *err)
{
	char path[PATH_MAX];
	struct stat file;
	char *text;
	size_t n;
	value[0] = '\0';
	text_format(path, sizeof path, "%s/%s", dir, key);
	if (stat(path, &file) == 0 ? file.st_size == 0 : errno == ENOENT)
		return 0;
	if (input_file_read_text(path, VALUE_BYTES / 2, &text, &n, err) != 0)
		return err->code = ERR_INVALID;
	while (n > 0 && strchr(SPACES, text[n - 1]) != nullptr)
		text[--n] = '\0';
	text_copy(value, VALUE_BYTES, text + strspn(text, SPACES));
	memory_free(text);
	return 0;
}

static int read_required(const char *dir, const char *key, char *value, struct error *err)
{
	TRY(read_value(dir, key, value, err));
	if (value[0] != '\0')
		return 0;
	return error_set(err, ERR_INVALID,
	                 "%s/%s: is missing or empty; mount the Secret that `anantactl kubernetes add%s` prints", dir, key,
	                 strcmp(key, KUBE_SECRET_AGENT_TOKEN) == 0 ? " --nodes machines" : "");
}

int kube_secret_read(const char *dir, struct kube_secret *ret_secret, struct error *err)
{
	char value[VALUE_BYTES];
	struct kube_secret secret = {};
	TRY(read_required(dir, "managers", value, err));
	if (kube_managers_parse(value, &secret.managers, err) != 0)
		return error_prefix(err, "%s/managers: ", dir);
	TRY(read_required(dir, "cluster", value, err));
	if (token_check_tenant(value, err) != 0)
		return error_prefix(err, "%s/cluster: ", dir);
	text_copy(secret.cluster, sizeof secret.cluster, value);
	TRY(read_value(dir, "pool", value, err));
	if (value[0] != '\0' && !text_is_name(value))
		return error_set(err, ERR_INVALID, "%s/pool: must be 1 to 63 characters from A-Z a-z 0-9 . _ -", dir);
	text_copy(secret.pool, sizeof secret.pool, value);
	*ret_secret = secret;
	return 0;
}

int kube_secret_read_token(const char *dir, const char *key, struct token_text *ret_token, struct error *err)
{
	char value[VALUE_BYTES];
	TRY(read_required(dir, key, value, err));
	return token_text_parse(value, ret_token, err) != 0 ? error_prefix(err, "%s/%s: ", dir, key) : 0;
}
