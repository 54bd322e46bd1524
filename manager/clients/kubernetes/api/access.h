// Where the API server is and how to authenticate to it, from a kubeconfig or from the pod's service account.
// Fuzz target: tests/fuzz/kube_api.
#pragma once

#include <stddef.h>

#include "common/base/error.h"

#define KUBE_SERVICE_ACCOUNT_DIR "/var/run/secrets/kubernetes.io/serviceaccount"
#define KUBE_FILE_BYTES_MAX (4u << 20) // of a kubeconfig, and of each file that it names

enum kube_credential_kind { KUBE_AUTHORITY, KUBE_CERTIFICATE, KUBE_KEY, KUBE_TOKEN, KUBE_N_CREDENTIALS };

struct kube_credential {
	char *path; // NULL if the text was inline
	char *text; // PEM, or the token
};

// It owns its texts. What is absent is NULL.
struct kube_access {
	char *server; // a URL without a slash at its end
	char *server_name; // the name in the server's certificate, if it differs from the URL's
	char *proxy;
	char *namespace; // of the context or the pod
	bool skips_verification;
	struct kube_credential credentials[KUBE_N_CREDENTIALS];
};

// Reads the kubeconfig (YAML or JSON), or the service account if `kubeconfig` is NULL or "". A `context` of NULL or "" means the current
// one. Errors name the file and the field.
NODISCARD int kube_access_load(const char *kubeconfig, const char *context, struct kube_access *ret_access,
                               struct error *err);
void kube_access_fini(struct kube_access *access);

// Reads the credentials' files again. If a file is unreadable or empty, its credential keeps the old text and the call
// returns that error.
NODISCARD int kube_access_refresh(struct kube_access *access, bool *ret_changed, struct error *err);

// Parses the text of a kubeconfig for kube_access_load. It names the credentials' files, relative to `dir`, but does
// not read them.
NODISCARD int kube_access_parse(const char *text, const char *dir, const char *context, struct kube_access *ret_access,
                                struct error *err);
// Builds the access of a pod's service account for kube_access_load. It names the credentials' files in `dir`, but does
// not read them.
NODISCARD int kube_access_of_pod(const char *host, const char *port, const char *dir, struct kube_access *ret_access,
                                 struct error *err);

// Removes the white space around a credential, and checks its form. The message of ERR_INVALID never quotes the
// credential.
NODISCARD int kube_credential_tidy(enum kube_credential_kind kind, char *text, struct error *err);
