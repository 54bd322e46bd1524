// Between the generated protobuf-c structs and the model. Private to common/wire.
//
// to pb: the structs live in the arena; NULL when memory is short. They borrow strings and addresses from the model.
// from pb: everything is checked; ERR_MALFORMED says what, ERR_NO_MEMORY.
#pragma once

#include "ananta.pb-c.h"
#include "common/base/arena.h"
#include "common/model/history.h"
#include "common/model/lease.h"
#include "common/model/objects/object.h"

// Borrowed bytes of an address: 4 for IPv4, 16 for IPv6.
ProtobufCBinaryData pb_from_addr(const struct ip_addr *addr);
NODISCARD int pb_to_addr(const ProtobufCBinaryData *pb, struct ip_addr *ret_addr, struct error *err);

// The same where the unspecified address is no bytes at all.
NODISCARD int pb_to_addr_or_none(const ProtobufCBinaryData *pb, struct ip_addr *ret_addr, struct error *err);

// Copies a string that must fit, with a space for each control character: it may be shown on a terminal. `what` names it in the error.
NODISCARD int pb_to_text(const char *pb, char *buf, size_t size, const char *what, struct error *err);

Ananta__VipConfig *pb_from_vip(struct arena *a, const struct vip_config *vip);
NODISCARD int pb_to_vip(const Ananta__VipConfig *pb, struct vip_config **ret_vip, struct error *err);

// Reads an object of a kind that has an owned_size.
NODISCARD int pb_to_owned(const ProtobufCMessage *pb, enum object_kind kind, void **ret_object, struct error *err);

void *pb_from_settings(struct arena *a, const struct cluster_settings *s);
NODISCARD int pb_to_settings(const Ananta__ClusterSettings *pb, struct cluster_settings *s, struct error *err);

// An array of n pointers to changes; NULL when memory is short.
Ananta__Change **pb_from_changes(struct arena *a, const struct change_list *changes);
NODISCARD int pb_to_changes(Ananta__Change **pb, size_t n, struct change_list *ret_changes, struct error *err);

Ananta__BucketSet *pb_from_bucket_set(struct arena *a, const struct bucket_set *s);
NODISCARD int pb_to_bucket_set(const Ananta__BucketSet *pb, struct bucket_set *ret_set, struct error *err);
Ananta__VipHistory *pb_from_history(struct arena *a, const struct vip_history *h);
NODISCARD int pb_to_history(const Ananta__VipHistory *pb, struct vip_history **ret_history, struct error *err);

Ananta__Leases *pb_from_leases(struct arena *a, const struct lease_list *leases);
// NULL is an empty list. What cannot be a range is refused.
NODISCARD int pb_to_leases(const Ananta__Leases *pb, struct lease_list *ret_leases, struct error *err);
