// The content of the Secret that holds the controller's identity: a JSON object of plain texts, with the keys below.
#pragma once

#include <jansson.h>

#include "common/tls/credentials.h"
#include "manager/clients/kubernetes/secret/secret.h"

#define KUBE_RECORD_AUTHORITIES "ca.crt"
#define KUBE_RECORD_CERTIFICATE "tls.crt"
#define KUBE_RECORD_KEY "tls.key"
#define KUBE_RECORD_MANAGERS "managers"

// A new record from a Secret as the API server sends it. Keys that cannot be read are left out.
json_t *kube_record_decode(const json_t *secret);

// Replaces both, and returns true, if the Secret has a token of a site in the cluster.
bool kube_record_read_token(const json_t *secret, struct token_text *token, struct kube_managers *managers);

// "" if the key is missing.
const char *kube_record_text(const json_t *record, const char *key);

// Takes in the leader's answer. `key` belongs to the request.
void kube_record_update(json_t *record, const struct join_reply *reply, const char *key);

// ERR_INVALID: the record is incomplete or damaged, or its certificate is not that of tenant/NAME.
NODISCARD int kube_record_open(const json_t *record, const char *tenant, struct credentials **ret_credentials,
                               struct error *err);
