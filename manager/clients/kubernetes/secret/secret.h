// The Secret that `anantactl kubernetes add` prints, as a pod sees it: a directory with one file for each key.
#pragma once

#include "common/tls/token_text.h"
#include "common/wire/message.h"

#define KUBE_SECRET_NAME "ananta-join"
#define KUBE_SECRET_NAMESPACE "ananta-system"
#define KUBE_SECRET_CONTROLLER_TOKEN "controller-token"
#define KUBE_SECRET_AGENT_TOKEN "agent-token"
// The controller's own Secret. A site in the cluster puts its newest token there too, with the managers that take it.
#define KUBE_IDENTITY_SECRET "ananta-identity"
#define KUBE_IDENTITY_TOKEN_MANAGERS "token-managers"
#define KUBE_MANAGERS_TEXT_BYTES (REPLICAS_MAX * ENDPOINT_TEXT_BYTES)

struct kube_managers {
	uint32_t n;
	char items[REPLICAS_MAX][ENDPOINT_TEXT_BYTES]; // ADDRESS:PORT
};

struct kube_secret {
	struct kube_managers managers;
	char cluster[NAME_BYTES]; // also the tenant
	char pool[NAME_BYTES]; // "": none
};

// Reads the managers, the cluster's name and the pool from the mounted Secret. The message of ERR_INVALID names the key
// and its fault. Tokens are read separately, because a member needs none.
NODISCARD int kube_secret_read(const char *dir, struct kube_secret *ret_secret, struct error *err);
NODISCARD int kube_secret_read_token(const char *dir, const char *key, struct token_text *ret_token, struct error *err);

// Appends the addresses in `text`, which commas or white space separate. It skips duplicates and any that exceed the
// capacity. Returns ERR_INVALID if an address is malformed or the list stays empty.
NODISCARD int kube_managers_parse(const char *text, struct kube_managers *managers, struct error *err);
// Appends one address, unless it is a duplicate or exceeds the capacity.
void kube_managers_add(struct kube_managers *managers, const char *address);

// Joins the addresses with commas into `buf`, which has KUBE_MANAGERS_TEXT_BYTES. Returns buf.
const char *kube_managers_format(const struct kube_managers *managers, char *buf);
#define KUBE_MANAGERS_TEXT(managers) kube_managers_format(managers, (char[KUBE_MANAGERS_TEXT_BYTES]){})
