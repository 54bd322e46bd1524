// Chooses between a kubeconfig and the service account, and reads their files.
#include <libgen.h>
#include <limits.h>
#include <stdlib.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/io/os/input_file.h"
#include "manager/clients/kubernetes/api/access.h"

static int load_kubeconfig(const char *path, const char *context, struct kube_access *ret_access, struct error *err)
{
	char dir[PATH_MAX];
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	TRY(input_file_read_text(path, KUBE_FILE_BYTES_MAX, &text, &n, err));
	text_format(dir, sizeof dir, "%s", path);
	const int code = kube_access_parse(text, dirname(dir), context, ret_access, err);
	if (code != 0)
		(void)error_prefix(err, "%s: ", path);
	return code;
}

int kube_access_load(const char *kubeconfig, const char *context, struct kube_access *ret_access, struct error *err)
{
	SCOPED(kube_access_fini) struct kube_access access = {};
	bool changed;
	if (kubeconfig != nullptr && kubeconfig[0] != '\0')
		TRY(load_kubeconfig(kubeconfig, context, &access, err));
	else if (context != nullptr && context[0] != '\0')
		return error_set(err, ERR_INVALID, "the context \"%s\" needs a kubeconfig", context);
	else
		TRY(kube_access_of_pod(getenv("KUBERNETES_SERVICE_HOST"), getenv("KUBERNETES_SERVICE_PORT"),
		                       KUBE_SERVICE_ACCOUNT_DIR, &access, err));
	TRY(kube_access_refresh(&access, &changed, err));
	*ret_access = TAKE(access);
	return 0;
}
