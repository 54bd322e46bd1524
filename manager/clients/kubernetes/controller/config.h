// The controller's configuration file. Fuzz target: tests/fuzz/kube_config.
#pragma once

#include <jansson.h>
#include <limits.h>

#include "common/tls/credentials.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"
#include "manager/clients/kubernetes/monitor/monitor.h"
#include "manager/clients/kubernetes/secret/secret.h"

#define KUBE_SELECTOR_BYTES 512

struct kube_config {
	char join_dir[CREDENTIALS_DIR_BYTES]; // "": the next two apply
	char tls_dir[CREDENTIALS_DIR_BYTES];
	struct kube_managers managers;
	char kubeconfig[PATH_MAX]; // "": the service account
	char context[KUBE_NAME_BYTES];
	char namespace[NAME_BYTES];
	char lease[NAME_BYTES];
	uint32_t lease_s;
	uint32_t resync_s;
	uint32_t proxy_delay_ms;
	char class[KUBE_NAME_BYTES];
	char node_selector[KUBE_SELECTOR_BYTES]; // "": all Nodes
	bool is_default_class;
	bool is_rebuilt;
	struct http_listen listen;
	struct kube_mapping_config mapping; // without cluster_uid
};

// Reads the configuration from JSON. It opens no file, so the names that "join" provides stay empty. Errors name the
// field.
NODISCARD int kube_config_read(json_t *root, struct kube_config *ret_config, struct error *err);

// Reads the configuration file, and also the Secret if "join" names one.
NODISCARD int kube_config_read_file(const char *path, struct kube_config *ret_config, struct error *err);

// Frees the configuration's selectors, which its copies only borrow.
void kube_config_fini(struct kube_config *c);
