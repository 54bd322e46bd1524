// The managers' real state machine and queries, as the tenant "prod" and an operator reach them.
// The pools are "public" (198.18.0.1 on, 2001:db8:5::1 on) and "other" (198.19.0.1 on, IPv4 only). Addresses rest for a day.
#pragma once

#include "manager/clients/kubernetes/core/sync/actions.h"
#include "common/model/objects/query.h"
#include "manager/clients/kubernetes/core/sync/sync.h"
#include "tests/unit/manager/objects.h"

#define PUBLIC_RANGES "198.18.0.1-198.18.31.254,2001:db8:5::1-2001:db8:5::ffff"

void managers_begin(void);
// Drops the reserved addresses of later commands, as the controller does with those beyond COMMAND_RESERVED_MAX.
void managers_ignore_reserved(void);
void managers_end(void);
const struct store *managers_store(void);
const struct vip_config *managers_vip(const char *addr);

// As the tenant. Returns NULL or the refusal.
const struct error *managers_command(const struct kube_sync_request *r);
struct change_list managers_query(struct query q);

// As an operator.
void managers_set_pool(const char *name, const char *ranges, const char *tenant);
void managers_advertise(const char *pool, const char *selector); // as its only advertisement
void managers_set_quota(enum quota_kind kind, uint32_t most);
void managers_set_verbs(uint32_t verbs);
void managers_put(struct vip_config *vip); // takes it
void managers_delete(struct ip_addr addr);
void managers_back_up(void);
void managers_restore(void); // at first to a state without VIPs
