// The content of the Secret that holds the controller's identity: a JSON object of plain texts, with the keys below.
#pragma once

#include <jansson.h>

#include "common/tls/credentials.h"
#include "manager/clients/kubernetes/secret/secret.h"

#define KUBE_RECORD_AUTHORITIES "ca.crt"
#define KUBE_RECORD_CERTIFICATE "tls.crt"
#define KUBE_RECORD_KEY "tls.key"
#define KUBE_RECORD_MANAGERS "managers"

// Returns a new record from a Secret as the API server sends it. Keys that cannot be read are left out.
json_t *kube_record_decode(const json_t *secret);

// Reads the token that a site in the cluster has put into the Secret. If there is one, it replaces *token and *managers
// and returns true.
bool kube_record_read_token(const json_t *secret, struct token_text *token, struct kube_managers *managers);

// Returns the record's text for this key, or "" if the key is missing.
const char *kube_record_text(const json_t *record, const char *key);

// Updates the record from the leader's answer. `key` is the private key of the request, and is stored only with a new
// certificate.
void kube_record_update(json_t *record, const struct join_reply *reply, const char *key);

// Creates credentials from the record. Returns ERR_INVALID if the record is incomplete or damaged, or if its
// certificate is not that of tenant/NAME.
NODISCARD int kube_record_open(const json_t *record, const char *tenant, struct credentials **ret_credentials,
                               struct error *err);
