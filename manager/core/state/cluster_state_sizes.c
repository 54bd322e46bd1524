// The quotas of tenants, and the limits on all documents together. Only growth is refused, so documents that exceed a
// bound can still be changed.
// Cost: the VIPs and groups that the command changes.
#include "common/base/scope.h"
#include "common/model/objects/behaviours.h"
#include "common/model/replay/old_schemas.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/trust/share.h"

// Differences between after the command and before it, modulo 2^64.
struct growth {
	struct name_table tenants; // struct tenant_usage
	struct tenant_usage total;
};

static void growth_fini(struct growth *g)
{
	name_table_fini(&g->tenants);
}

static bool grows_beyond(uint64_t growth, uint64_t n, uint64_t most)
{
	return most != 0 && n > most && (int64_t)growth > 0;
}

static int add_document(struct growth *g, enum object_kind kind, const void *document, int sign)
{
	if (document == nullptr)
		return 0;
	struct tenant_usage *t = name_table_insert(&g->tenants, tenant_of_document(kind, document), sizeof *t);
	if (t == nullptr)
		return ERR_NO_MEMORY;
	tenant_usage_add(t, kind, document, sign);
	tenant_usage_add(&g->total, kind, document, sign);
	return 0;
}

static int add_change(struct growth *g, const struct store *store, const struct change *old)
{
	const enum object_kind kind = old->key.kind;
	if (kind == OBJECT_NETWORK) // it has quotas of its own (network_rules.h)
		return 0;
	const void *now = kind == OBJECT_VIP ? (const void *)store_lookup_vip(store, &old->key.addr)
	                                     : store_lookup_group(store, &old->key.addr);
	TRY(add_document(g, kind, old->is_delete ? nullptr : old->owned, -1));
	return add_document(g, kind, now, 1);
}

static int check_counts(const struct cluster_state *s, const struct tenant_usage *growth, struct error *err)
{
	const struct quota *q = store_lookup_quota(&s->store, growth->tenant);
	const uint64_t *n = state_index_usage(&s->index, growth->tenant)->counts.n;
	for (enum quota_kind k = 0; q != nullptr && k < QUOTA_KINDS; k++)
		if (grows_beyond(growth->counts.n[k], n[k], q->most[k]))
			return error_set(err, ERR_LIMIT, "tenant \"%s\" would have %llu %s, and its quota is %u%s", q->tenant,
			                 (unsigned long long)n[k], quota_kind_name(k), q->most[k],
			                 k == QUOTA_PORTS ? "; each DIP of `snat` counts with `max_ports_per_dip`" : "");
	return 0;
}

static int check_bytes(const struct cluster_state *s, const struct tenant_usage *growth, uint32_t default_mb,
                       struct error *err)
{
	const struct quota *q = store_lookup_quota(&s->store, growth->tenant);
	const uint32_t max_mb = q != nullptr && q->max_mb != 0 ? q->max_mb : default_mb;
	const uint64_t n_bytes = state_index_usage(&s->index, growth->tenant)->n_bytes;
	if (!grows_beyond(growth->n_bytes, n_bytes, (uint64_t)max_mb << 20))
		return 0;
	return error_set(err, ERR_LIMIT,
	                 "tenant \"%s\" would have %llu bytes of documents, and its quota is %u MiB; an operator "
	                 "raises it with `anantactl tenant set --max-mb`",
	                 growth->tenant, (unsigned long long)n_bytes, max_mb);
}

static int check_cluster(const struct tenant_usage *total, const struct tenant_usage *growth, struct error *err)
{
	if (grows_beyond(growth->n_access, total->n_access, LIMIT_ACCESS_ENTRIES))
		return error_set(
			err, ERR_LIMIT,
			"allow, deny: the access lists of the site would have more than %u entries, which is the limit",
			LIMIT_ACCESS_ENTRIES);
	if (grows_beyond(growth->n_bytes, total->n_bytes, (uint64_t)LIMIT_DOCUMENTS_MB << 20))
		return error_set(err, ERR_LIMIT, "the site would have more than %u MiB of documents, which is the limit",
		                 LIMIT_DOCUMENTS_MB);
	return 0;
}

static int check_growth(const struct cluster_state *s, const struct growth *g, const struct identity *author,
                        struct error *err)
{
	const bool has_default = author->role == IDENTITY_TENANT && replay_has(&s->store, BEHAVIOUR_DEFAULT_BYTE_QUOTA);
	for (uint32_t i = 0; i < g->tenants.n; i++)
		TRY(check_counts(s, g->tenants.items[i], err));
	for (uint32_t i = 0; !replays_before(&s->store, SCHEMA_OWNERS) && i < g->tenants.n; i++)
		TRY(check_bytes(s, g->tenants.items[i], has_default ? SHARE_DOCUMENTS_MB : 0, err));
	return replays_before(&s->store, SCHEMA_SCALE) ? 0 : check_cluster(&s->index.total, &g->total, err);
}

int cluster_state_check_sizes(const struct cluster_state *s, const struct progress *p, struct error *err)
{
	struct old_vips old = {};
	if (cluster_state_collect_old_vips(&p->undo, &old) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	SCOPED_MEMORY const struct change **items = old.items;
	SCOPED(growth_fini) struct growth growth = {};
	for (uint32_t i = 0; i < old.n; i++) {
		const bool is_first = i == 0 || !ip_addr_equal(&items[i]->key.addr, &items[i - 1]->key.addr);
		if (is_first && add_change(&growth, &s->store, items[i]) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	}
	return check_growth(s, &growth, &p->author, err);
}
