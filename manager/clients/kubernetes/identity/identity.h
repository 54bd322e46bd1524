// The controller's certificate, and the managers' addresses that go with it.
//
// With a mounted Secret, a token buys the first certificate, and all replicas share it through the Secret KUBE_IDENTITY_SECRET. Each replica
// repeats this round every minute, and sooner after a failure:
//
//   read the Secret --> ask the leader with its certificate --> write the Secret, if the answer has anything new
//                       (none, or refused: with the token)      (another replica was faster: begin again)
//
// The answer names the managers and the authorities, and has a new certificate once a third of the old one's life has passed.
// With a directory of certificates instead, the files are renewed in place if they are writable and the grant has the verb "renew".
// Threads: the loop's. Callbacks come from the loop, never from within a call.
#pragma once

#include "common/tls/credentials.h"
#include "manager/clients/kubernetes/api/client.h"
#include "manager/clients/kubernetes/secret/secret.h"

struct kube_identity;

// The texts are borrowed for the identity's life.
struct kube_identity_config {
	struct kube_client *client;
	const char *namespace;
	const char *join_dir; // NULL: the next two apply
	const char *tls_dir;
	struct kube_managers managers;
	// The first certificate is there, or it or the managers have changed: replace the link to the managers. Both are borrowed.
	void (*on_change)(struct credentials *credentials, const struct kube_managers *managers, void *user);
	void *user;
};

struct kube_identity_status {
	uint64_t until_s; // the certificate's end; 0: there is none yet
	uint64_t joins;
	uint64_t renewals;
	uint64_t failures;
	uint64_t failing_since_ms; // by the loop's clock; 0: the last round has succeeded
	struct error problem; // of the last round, which has logged it; code 0: none
};

// Creates the identity and schedules its first round. Returns ERR_INVALID or ERR_IO if the directory is unusable.
NODISCARD int kube_identity_create(const struct kube_identity_config *config, struct kube_identity **ret_identity,
                                   struct error *err);

// Destroys the identity, which may be NULL. Call it before the client is destroyed. The loop must run once more to free
// the memory.
void kube_identity_destroy(struct kube_identity *identity);

// Brings the next round forward. Call it whenever the link to the managers fails.
void kube_identity_hurry(struct kube_identity *identity);

// Reads the Secret again for a new leader, since a site in the cluster may have fenced its managers meanwhile. Returns
// true if the caller must use no manager until the next `on_change`, which follows that reading.
bool kube_identity_confirm(struct kube_identity *identity);

const struct kube_identity_status *kube_identity_status(const struct kube_identity *identity);
