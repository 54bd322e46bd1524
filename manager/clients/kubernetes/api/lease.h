// Elects one of several processes by a Lease (coordination.k8s.io/v1). It needs the rights get, create and update.
// Its requests never wait behind others, and it logs its changes and failures. The rules are in core/watch/election.h.
#pragma once

#include "manager/clients/kubernetes/api/client.h"

struct kube_lease;

struct kube_lease_config { // the lease copies the texts
	const char *namespace;
	const char *name;
	// NULL: the host's name. The lease appends a suffix that no other live process has. A process that is restarted in the same network
	// namespace, such as a pod's, gets its predecessor's suffix, and does not wait for the lease to expire.
	const char *identity;
	uint32_t duration_ms; // others take over when the Lease has not changed for this long. 0: 15,000
	uint32_t
		renew_deadline_ms; // the leader steps down this long after it sent its last successful renewal. 0: 2/3 of the duration
	uint32_t retry_ms; // between renewals. The others read the Lease twice as often. 0: 2/15 of the duration
	void (*on_change)(bool is_leader, void *user); // must not destroy the lease
	void *user;
};

struct kube_lease_counters {
	uint64_t acquired;
	uint64_t lost;
	uint64_t failures;
};

// Starts competing for the Lease. Returns ERR_INVALID unless retry < renew deadline < duration.
NODISCARD int kube_lease_create(struct kube_client *client, const struct kube_lease_config *config,
                                struct kube_lease **ret_lease, struct error *err);
void kube_lease_destroy(struct kube_lease *lease);

// Returns true if this process leads, by a fresh reading of the clock. Call it before each write: a process that was
// stopped may have lost the lease before `on_change` can say so.
bool kube_lease_is_leader(const struct kube_lease *lease);

// Stops leading at once, and `on_change` follows from the loop. This process leads again if no other takes the Lease within three retry periods.
void kube_lease_yield(struct kube_lease *lease);

// Stops leading at once, without `on_change`, and frees the Lease for the others. The loop calls `on_released` with the configuration's
// `user` within 2 s, also if this process did not lead or the server does not answer. That callback may destroy the lease and the client.
void kube_lease_release(struct kube_lease *lease, void (*on_released)(void *user));

const char *kube_lease_identity(const struct kube_lease *lease);
// Returns the holder of the Lease as last seen, or "".
const char *kube_lease_holder(const struct kube_lease *lease);
// Returns the reason why the last request failed, or "".
const char *kube_lease_trouble(const struct kube_lease *lease);
const struct kube_lease_counters *kube_lease_counters(const struct kube_lease *lease);
