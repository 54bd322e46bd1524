// The cloud of cloud.h in the managers' state machine, without a program around it. Link manager_core.
#pragma once

#include <stdio.h>

#include "common/base/check.h"
#include "manager/core/state/cluster_state.h"
#include "tests/support/cloud.h"

#define CLOUD_CLUSTER_ID 1
#define CLOUD_TIME_MS 1800000000000ull

// Applies the changes as one command, and leaves the list empty. Aborts when the command is refused.
static inline void cloud_state_apply(struct cluster_state *s, struct change_list *changes)
{
	struct state_command command = { .time_ms = CLOUD_TIME_MS + s->store.version, .changes = *changes };
	struct apply_result result;
	struct error err = { 0 };
	*changes = (struct change_list){ 0 };
	const int code = cluster_state_apply(s, &command, &result, &err);
	if (code != 0)
		fprintf(stderr, "refused: %s\n", err.text);
	CHECK(code == 0);
	apply_result_fini(&result);
	state_command_fini(&command);
}

// What the first leader of a new cluster puts: closed walls, and keys for each node.
static inline struct change_list cloud_state_first_changes(void)
{
	const struct cluster_key secrets[2] = { { .node.is_set = true }, { .node.is_set = true } };
	struct change cluster = {
		.key.kind = OBJECT_CLUSTER,
		.cluster = { .cluster_id = CLOUD_CLUSTER_ID, .hash_seed = 1, .began_closed = true, .began_owned = true }
	};
	struct change keys = { .key.kind = OBJECT_KEYS, .keys = cluster_keys_begin(secrets) };
	struct change_list list = { 0 };
	CHECK(change_list_append(&list, &cluster) == 0 && change_list_append(&list, &keys) == 0);
	return list;
}

// A new cluster that has applied all of the cloud.
static inline void cloud_state_init(struct cluster_state *s, const struct cloud *c)
{
	struct change_list list = cloud_state_first_changes();
	CHECK(cluster_state_init(s) == 0);
	s->store.schema = SCHEMA_KNOWN;
	for (uint32_t cursor = 0; cloud_next(c, &cursor, 64, &list);)
		cloud_state_apply(s, &list);
}

// The same objects and leases, put in as a snapshot's are. That is faster, and leaves out events and the versions of VIPs.
static inline void cloud_state_restore(struct cluster_state *s, const struct cloud *c)
{
	struct change_list list = cloud_state_first_changes();
	struct state_snapshot rest = { .version = 1000, .schema = SCHEMA_KNOWN, .snat.next_epoch = 1 };
	CHECK(cluster_state_restore_begin(s, SCHEMA_KNOWN) == 0);
	for (uint32_t cursor = 0; cloud_next(c, &cursor, 64, &list); list.n = 0)
		for (uint32_t i = 0; i < list.n; i++)
			CHECK(cluster_state_restore_object(s, &list.items[i]) == 0);
	change_list_fini(&list);
	CHECK(cluster_state_restore_end(s, &rest) == 0);
	snat_state_begin(&s->snat, CLOUD_TIME_MS);
	for (uint32_t i = 0; i < s->store.vips.n; i++)
		CHECK(snat_state_reconcile(&s->snat, &s->store, &store_vip(&s->store, i)->vip) == 0);
	(void)snat_state_end(&s->snat, &s->store);
}
