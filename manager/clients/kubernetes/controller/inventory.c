#include "manager/clients/kubernetes/controller/inventory.h"

#include "common/io/os/log.h"
#include "common/model/objects/machine.h"

#define POLL_US 1000000
#define HURRIED_POLL_US 100000

static const struct grant *grant_of(const struct inventory *v)
{
	return v->grants.n > 0 ? v->grants.items[0].grant : nullptr;
}

static bool has_network(const struct inventory *v)
{
	return v->context->config.mapping.network[0] != '\0';
}

// In a private network a node knows only its private address, and a VIP cannot list VMs outside the network.
static int add_dip(struct inventory *v, const struct dip_info *dip)
{
	struct kube_dip added = { .addr = dip->dip, .is_server = dip_info_is_machine(dip) };
	memcpy(added.host, dip->host, sizeof dip->host);
	if (has_network(v)) {
		added.member_dip = dip->dip;
		if (!network_to_address(v->networks.items[0].network, &dip->dip, &added.addr))
			return 0;
	}
	struct kube_dip *dips = memory_grow(v->dips, v->n_dips, &v->dips_capacity, sizeof *dips);
	if (dips == nullptr)
		return ERR_NO_MEMORY;
	v->dips = dips;
	dips[v->n_dips++] = added;
	return 0;
}

// As in rights_has_dip. A tenant also sees DIPs that it may not use, if an operator has put them into its VIPs.
static bool is_usable(const struct inventory *v, const struct dip_info *dip)
{
	return v->stage == INVENTORY_OWN_DIPS || (grant_has_dip(grant_of(v), &dip->dip) && !dip_info_is_machine(dip));
}

static int on_object(struct change *object, uint64_t version, void *user)
{
	struct inventory *v = user;
	if (object->key.kind != v->query.query.kind)
		return 0;
	if (object->key.kind == OBJECT_DIP)
		return is_usable(v, &object->dip) ? add_dip(v, &object->dip) : 0;
	if (object->key.kind == OBJECT_GRANT)
		return paged_query_keep(object, &v->grants);
	if (object->key.kind == OBJECT_NETWORK)
		return paged_query_keep(object, &v->networks);
	const char *tenant = v->context->config.mapping.tenant;
	if (object->key.kind == OBJECT_POOL)
		return pool_lists_tenant(object->pool, tenant) ? paged_query_keep(object, &v->pools) : 0;
	if (strcmp(object->vip->tenant, tenant) == 0) {
		kube_sync_on_vip(v->context->sync, object->vip, version);
		object->vip = nullptr;
	}
	return 0;
}

static bool reads_pools(const struct inventory *v)
{
	return v->is_whole || v->pools_version != v->version;
}

// Returns false if this round skips the stage.
static bool choose_query(const struct inventory *v, struct query *q)
{
	const struct kube_mapping_config *m = &v->context->config.mapping;
	switch (v->stage) {
	case INVENTORY_GRANT: *q = query_all(OBJECT_GRANT, 0); return true;
	case INVENTORY_POOLS: *q = query_all(OBJECT_POOL, 0); return reads_pools(v);
	case INVENTORY_NETWORK:
		*q = query_addr(OBJECT_NETWORK, QUERY_KEY, &v->network_id, 0);
		return v->reads_dips && has_network(v);
	case INVENTORY_OWN_DIPS: *q = query_name(OBJECT_DIP, QUERY_TENANT, m->tenant, 0); return v->reads_dips;
	case INVENTORY_GRANTED_DIPS: *q = query_all(OBJECT_DIP, 0); return v->reads_dips && grant_of(v)->n_dips > 0;
	case INVENTORY_VIPS: *q = query_name(OBJECT_VIP, QUERY_OWNER, m->owner, 0); return v->is_whole;
	case INVENTORY_IDLE:
	case INVENTORY_END: break;
	}
	return false;
}

static void publish(struct inventory *v)
{
	struct kube_context *x = v->context;
	kube_sync_on_schema(x->sync, v->schema);
	if (reads_pools(v))
		kube_sync_on_pools(x->sync, &v->pools);
	v->pools_version = v->version;
	if (v->reads_dips) {
		kube_sync_on_dips(x->sync, v->dips, v->n_dips);
		v->dips_version = v->version;
	}
	if (v->is_whole)
		kube_sync_list_end(x->sync, KUBE_SOURCE_MANAGERS, kube_context_now(x));
	x->counters.manager_lists += v->is_whole;
	v->failure.code = 0;
	if (!v->is_up)
		log_info("managers-answer", "version=%llu", (unsigned long long)v->version);
}

static void give_up(struct inventory *v, const struct error *err)
{
	struct kube_context *x = v->context;
	if (v->is_whole)
		kube_sync_list_abort(x->sync, KUBE_SOURCE_MANAGERS, kube_context_now(x));
	if (x->link == nullptr) // this replica has closed it
		return;
	x->counters.manager_failures++;
	if (err->code != ERR_LIMIT) // they are only busy
		v->failure = *err;
	if (kube_context_may_log(x, &v->log_debt_ms))
		log_warn("managers-not-read", "code=%s text=\"%s\"", error_code_name(err->code), err->text);
}

static void end_round(struct inventory *v, const struct error *err)
{
	if (err == nullptr)
		publish(v);
	else
		give_up(v, err);
	change_list_fini(&v->grants);
	change_list_fini(&v->pools);
	change_list_fini(&v->networks);
	memory_free(v->dips);
	v->dips = nullptr;
	v->n_dips = v->dips_capacity = 0;
	v->is_up = err == nullptr;
	v->stage = INVENTORY_IDLE;
	v->ended = kube_context_now(v->context);
	v->context->wake(v->context);
}

// Without the tenant in its grant, the controller would take the empty lists for the truth.
static int plan_round(struct inventory *v, struct error *err)
{
	struct kube_context *x = v->context;
	if (!grant_has_tenant(grant_of(v), x->config.mapping.tenant))
		return error_set(err, ERR_DENIED, "the certificate's grant lacks the tenant %s; see `anantactl grant list`",
		                 x->config.mapping.tenant);
	v->network_id = network_id(x->config.mapping.tenant, x->config.mapping.network);
	v->version = v->query.version;
	v->schema = v->query.schema;
	v->reads_dips = v->is_whole ||
	                (v->dips_version != v->version && (x->must_refresh_dips || kube_sync_n_unknown_nodes(x->sync) > 0));
	x->must_refresh_dips = false;
	v->n_unknown_nodes = kube_sync_n_unknown_nodes(x->sync);
	return 0;
}

// Without its network, the controller would find no node and empty every VIP.
static int check_network(const struct inventory *v, struct error *err)
{
	const struct kube_mapping_config *m = &v->context->config.mapping;
	if (v->networks.n > 0)
		return 0;
	return error_set(err, ERR_NOT_FOUND, "network: tenant %s has no network %s; see `anantactl network list`",
	                 m->tenant, m->network);
}

static void advance(const struct error *err, void *user)
{
	struct inventory *v = user;
	struct error denied;
	struct query q;
	if (err == nullptr && v->stage == INVENTORY_GRANT && plan_round(v, &denied) != 0)
		err = &denied;
	if (err == nullptr && v->stage == INVENTORY_NETWORK && check_network(v, &denied) != 0)
		err = &denied;
	while (err == nullptr && ++v->stage != INVENTORY_END) {
		if (!choose_query(v, &q))
			continue;
		v->query = (struct paged_query){
			.context = v->context, .query = q, .on_object = on_object, .on_end = advance, .user = v
		};
		paged_query_start(&v->query);
		return;
	}
	end_round(v, err);
}

struct mono_time inventory_step(struct inventory *v)
{
	struct kube_context *x = v->context;
	if (v->stage != INVENTORY_IDLE)
		return mono_from_us(UINT64_MAX);
	const struct mono_time now = kube_context_now(x);
	const bool is_hurried =
		v->is_up && (kube_sync_n_unknown_nodes(x->sync) > v->n_unknown_nodes || x->must_refresh_dips);
	const struct mono_time due = mono_add_us(v->ended, is_hurried ? HURRIED_POLL_US : POLL_US);
	const bool is_extra = v->relist.us != 0 && !mono_is_before(now, v->relist);
	v->is_whole = is_extra || kube_sync_wants_list(x->sync);
	if (!v->is_whole && mono_is_before(now, due))
		return due;
	if (is_extra)
		v->relist.us = 0;
	if (v->is_whole)
		kube_sync_list_begin(x->sync, KUBE_SOURCE_MANAGERS);
	advance(nullptr, v);
	return mono_from_us(UINT64_MAX);
}
