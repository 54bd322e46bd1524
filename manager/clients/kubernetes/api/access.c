#include "manager/clients/kubernetes/api/access.h"

#include <limits.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"

#define SPACE " \t\r\n"

static void trim_space(char *text)
{
	const char *start = text + strspn(text, SPACE);
	size_t n = strlen(start);
	while (n > 0 && strchr(SPACE, start[n - 1]) != nullptr)
		n--;
	memmove(text, start, n);
	text[n] = '\0';
}

int kube_credential_tidy(enum kube_credential_kind kind, char *text, struct error *err)
{
	trim_space(text);
	if (kind != KUBE_TOKEN)
		return strstr(text, "-----END ") != nullptr ? 0 : error_set(err, ERR_INVALID, "is not in PEM format");
	for (const char *c = text; *c != '\0'; c++)
		if (*c < ' ' || *c > '~')
			return error_set(err, ERR_INVALID, "a token must be one line of printable ASCII");
	return 0;
}

static int refresh_credential(struct kube_credential *c, enum kube_credential_kind kind, bool *changed,
                              struct error *err)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	TRY(input_file_read_text(c->path, KUBE_FILE_BYTES_MAX, &text, &n, err));
	if (kube_credential_tidy(kind, text, err) != 0)
		return error_prefix(err, "%s: ", c->path);
	*changed |= c->text == nullptr || strcmp(c->text, text) != 0;
	memory_free(c->text);
	c->text = TAKE(text);
	return 0;
}

int kube_access_refresh(struct kube_access *access, bool *ret_changed, struct error *err)
{
	int result = 0;
	*ret_changed = false;
	for (enum kube_credential_kind kind = 0; kind < KUBE_N_CREDENTIALS; kind++) {
		struct kube_credential *c = &access->credentials[kind];
		const int code = c->path != nullptr ? refresh_credential(c, kind, ret_changed, err) : 0;
		result = code != 0 ? code : result;
	}
	return result;
}

static char *concatenate(const char *first, const char *second)
{
	const size_t size = strlen(first) + strlen(second) + 1;
	char *text = memory_array(size, 1);
	if (text != nullptr)
		text_format(text, size, "%s%s", first, second);
	return text;
}

int kube_access_of_pod(const char *host, const char *port, const char *dir, struct kube_access *ret_access,
                       struct error *err)
{
	char text[PATH_MAX];
	uint64_t number;
	size_t n;
	if (host == nullptr || host[0] == '\0' || port == nullptr)
		return error_set(
			err, ERR_INVALID,
			"KUBERNETES_SERVICE_HOST and KUBERNETES_SERVICE_PORT are not set: outside a pod, name a kubeconfig");
	if (!text_parse_u64(port, 1, UINT16_MAX, &number))
		return error_set(err, ERR_INVALID, "KUBERNETES_SERVICE_PORT: must be 1 to 65535, got \"%s\"", port);
	text_format(text, sizeof text, strchr(host, ':') != nullptr && host[0] != '[' ? "[%s]:%s" : "%s:%s", host, port);
	SCOPED(kube_access_fini) struct kube_access access = { .server = concatenate("https://", text) };
	access.credentials[KUBE_AUTHORITY].path = concatenate(dir, "/ca.crt");
	access.credentials[KUBE_TOKEN].path = concatenate(dir, "/token");
	if (access.server == nullptr || access.credentials[KUBE_AUTHORITY].path == nullptr ||
	    access.credentials[KUBE_TOKEN].path == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	text_format(text, sizeof text, "%s/namespace", dir);
	if (input_file_read_text(text, KUBE_FILE_BYTES_MAX, &access.namespace, &n, nullptr) == 0)
		trim_space(access.namespace);
	*ret_access = TAKE(access);
	return 0;
}

void kube_access_fini(struct kube_access *access)
{
	memory_free(access->server);
	memory_free(access->server_name);
	memory_free(access->proxy);
	memory_free(access->namespace);
	for (size_t i = 0; i < KUBE_N_CREDENTIALS; i++) {
		memory_free(access->credentials[i].path);
		memory_free(access->credentials[i].text);
	}
	*access = (struct kube_access){};
}
