// Chooses between a kubeconfig and the service account, and reads their files.
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "manager/clients/kubernetes/api/access.h"

static int load_kubeconfig(const char *path, const char *context, struct kube_access *ret_access, struct error *err)
{
	char dir[PATH_MAX];
	char *text;
	size_t n;
	int code = input_file_read_text(path, KUBE_FILE_BYTES_MAX, &text, &n, err);
	if (code != 0)
		return code;
	text_format(dir, sizeof dir, "%s", path);
	code = kube_access_parse(text, dirname(dir), context, ret_access, err);
	if (code != 0)
		(void)error_prefix(err, "%s: ", path);
	memory_free(text);
	return code;
}

int kube_access_load(const char *kubeconfig, const char *context, struct kube_access *ret_access, struct error *err)
{
	struct kube_access access = {};
	bool changed;
	int code;
	if (kubeconfig != nullptr && kubeconfig[0] != '\0')
		code = load_kubeconfig(kubeconfig, context, &access, err);
	else if (context != nullptr && context[0] != '\0')
		code = error_set(err, ERR_INVALID, "the context \"%s\" needs a kubeconfig", context);
	else
		code = kube_access_of_pod(getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT"),
		                          KUBE_SERVICE_ACCOUNT_DIR, &access, err);
	if (code == 0)
		code = kube_access_refresh(&access, &changed, err);
	if (code == 0)
		*ret_access = access;
	else
		kube_access_fini(&access);
	return code;
}
