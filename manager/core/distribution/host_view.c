#include "manager/core/distribution/host_view.h"

#include <string.h>

#include "common/base/check.h"
#include "common/model/objects/machine.h"
#include "manager/core/joining/tenant_rules.h"
#include "manager/core/state/sharing_rules.h"

struct host_view host_view_of(const struct cluster_state *s, const char *host)
{
	return (struct host_view){ .state = s,
		                       .name = host,
		                       .host = topics_lookup(&s->audiences.topics, topic_id_of_name(TOPIC_HOST, host)) };
}

// Iterates over the topics of the view, starting with *i = 0. After the last topic, the field `topic` of the result is
// NULL.
static struct interest next_topic(const struct host_view *v, uint32_t *i)
{
	const uint32_t n_for_all = TOPIC_UNCOVERED + 1;
	const uint32_t at = (*i)++;
	if (at < n_for_all)
		return (struct interest){ .topic = v->state->audiences.single[at] };
	if (v->host == nullptr || at - n_for_all >= v->host->follows.n)
		return (struct interest){};
	return *v->host->follows.items[at - n_for_all];
}

static struct entry_ref last_of_host(const struct host_view *v)
{
	return v->host != nullptr ? v->host->last
	                          : (struct entry_ref){ .version = v->state->audiences.topics.dropped_version };
}

uint64_t host_view_last_version(const struct host_view *v)
{
	uint64_t version = last_of_host(v).version;
	uint32_t i = 0;
	for (const struct topic *t; (t = next_topic(v, &i).topic) != nullptr;)
		version = t->last.version > version ? t->last.version : version;
	return version;
}

// ---- the objects of a topic ----

struct listing {
	const struct cluster_state *state;
	struct touched_list *keys; // NULL: only `reach` is asked for
	uint64_t version; // that the agent holds
	uint64_t reach;
	int code;
};

static void add_key(struct listing *l, struct object_key key)
{
	if (l->code == 0 && l->keys != nullptr)
		l->code = touched_list_append(l->keys, &key, false);
}

static void add_kind(struct listing *l, enum object_kind kind)
{
	const struct paged_array *objects = store_objects(&l->state->store, kind);
	for (uint32_t i = 0; i < objects->n; i++)
		add_key(l, object_key_of(kind, store_at(objects, i)));
}

static void add_cluster(struct listing *l)
{
	const struct paged_array *standings = &l->state->store.standings;
	add_key(l, (struct object_key){ .kind = OBJECT_CLUSTER });
	add_key(l, (struct object_key){ .kind = OBJECT_SETTINGS });
	add_key(l, (struct object_key){ .kind = OBJECT_KEYS });
	add_kind(l, OBJECT_MANAGER);
	add_kind(l, OBJECT_MUX);
	struct object_key first = object_key_of_identity(OBJECT_STANDING, &(struct identity){ .role = IDENTITY_MANAGER });
	memset(first.addr.bytes + 2, 0, sizeof first.addr.bytes - 2); // the hash of the name follows the role
	for (uint32_t i = store_seek(standings, &first); i < standings->n; i++) {
		const struct object_key key = object_key_of(OBJECT_STANDING, store_at(standings, i));
		if (!audiences_is_manager_standing(&key))
			break;
		add_key(l, key);
	}
}

static void add_uncovered(struct listing *l)
{
	const struct audiences *a = &l->state->audiences;
	const struct ip_addr *dip;
	for (uint32_t i = 0; i < a->uncovered_hosts.n; i++)
		add_key(l, object_key_of_name(OBJECT_HOST, a->uncovered_hosts.items[i]));
	for (uint32_t i = 0; (dip = addr_index_at(&a->sets, SET_UNCOVERED_VIAS, i)) != nullptr; i++)
		add_key(l, object_key_of_addr(OBJECT_DIP, dip));
}

static void add_addresses(struct listing *l, bool is_ip6)
{
	const struct store *store = &l->state->store;
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = audiences_next_address(store, &store->settings, is_ip6, &i)) != nullptr;)
		add_key(l, object_key_of_addr(OBJECT_DIP, &dip->dip));
}

static void add_vip(struct listing *l, const struct topic *t)
{
	add_key(l, object_key_of_addr(OBJECT_VIP, &t->id.vip));
	for (uint32_t i = 0; i < t->vias.n; i++)
		add_key(l, object_key_of_addr(OBJECT_DIP, &t->vias.items[i]));
}

static void add_fastpath_vms(struct listing *l)
{
	const struct audiences *a = &l->state->audiences;
	const struct ip_addr *vip;
	if (!audiences_have_fastpath(&a->settings))
		return;
	for (uint32_t i = 0; (vip = addr_index_at(&a->sets, SET_FASTPATH_VMS, i)) != nullptr; i++)
		add_vip(l, topics_lookup(&a->topics, topic_id_of_vip(vip)));
}

static void add_host(struct listing *l, const char *host)
{
	uint32_t i = 0;
	for (const struct dip_info *dip; (dip = cluster_state_next_involved(l->state, host, &i)) != nullptr;) {
		add_key(l, object_key_of_addr(OBJECT_DIP, &dip->dip));
		add_key(l, object_key_of_addr(OBJECT_DIP_POLICY, &dip->dip));
		uint32_t k = 0;
		for (const struct dip_info *shared;
		     (shared = sharing_next_address(&l->state->store, &l->state->index, &dip->dip, &k)) != nullptr;)
			add_key(l, object_key_of(OBJECT_DIP, shared));
	}
}

static void add_tenant(struct listing *l, const char *tenant)
{
	uint32_t i = 0;
	for (const struct security_group *g; (g = cluster_state_next_group_of(l->state, tenant, &i)) != nullptr;)
		add_key(l, object_key_of_addr(OBJECT_GROUP, &g->id));
	i = 0;
	for (const struct dip_policy *p; (p = cluster_state_next_policy_of(l->state, tenant, &i)) != nullptr;)
		add_key(l, object_key_of_addr(OBJECT_DIP_POLICY, &p->dip));
	const struct ip_addr *id;
	for (i = 0; (id = addr_index_at(&l->state->index.networks, addr_index_key_of_name(tenant), i)) != nullptr; i++)
		add_key(l, object_key_of_addr(OBJECT_NETWORK, id));
}

static void add_objects(struct listing *l, const struct topic *t)
{
	if (l->keys == nullptr || l->code != 0)
		return;
	switch (t->id.kind) {
	case TOPIC_CLUSTER: add_cluster(l); break;
	case TOPIC_UNCOVERED: add_uncovered(l); break;
	case TOPIC_ADDRESSES4:
	case TOPIC_ADDRESSES6: add_addresses(l, t->id.kind == TOPIC_ADDRESSES6); break;
	case TOPIC_FASTPATH_VMS: add_fastpath_vms(l); break;
	case TOPIC_HOST: add_host(l, t->id.name); break;
	case TOPIC_NODE: add_key(l, object_key_of_name(OBJECT_HOST, t->id.name)); break;
	case TOPIC_TENANT: add_tenant(l, t->id.name); break;
	case TOPIC_VIP:
		add_vip(l, t);
		if (store_lookup_history(&l->state->store, &t->id.vip) != nullptr)
			add_key(l, object_key_of_addr(OBJECT_HISTORY, &t->id.vip));
		break;
	}
}

int host_view_list_all(const struct host_view *v, struct touched_list *keys)
{
	struct listing l = { .state = v->state, .keys = keys };
	uint32_t i = 0;
	add_host(&l, v->name);
	for (const struct topic *t; (t = next_topic(v, &i).topic) != nullptr;)
		add_objects(&l, t);
	return l.code;
}

// ---- objects that an agent has missed ----

// Lists the entry at *at, and moves *at to the previous entry. Returns NULL if the agent already has the entry, or if
// the listing has failed.
static const struct topic_entry *take_entry(struct listing *l, struct entry_ref *at)
{
	if (l->code != 0 || at->version <= l->version)
		return nullptr;
	const struct topic_entry *e = topics_entry(&l->state->audiences.topics, at->seq);
	if (e == nullptr || (e->kind == ENTRY_RESET && l->keys != nullptr)) {
		l->code = ERR_NOT_FOUND;
		return nullptr;
	}
	if (e->kind == ENTRY_OBJECT)
		add_key(l, e->key);
	if (e->version <= l->reach)
		l->reach = e->version - 1;
	*at = e->previous;
	return e;
}

static void add_changes(struct listing *l, const struct topic *t)
{
	for (struct entry_ref at = t->last; take_entry(l, &at) != nullptr;)
		continue;
}

// Lists the objects that the agent has missed. If the agent has left a topic, each object that it holds from there is
// either still in the topic or among the topic's changes.
static void add_missed(struct listing *l, const struct host_view *v)
{
	struct entry_ref at = last_of_host(v);
	uint32_t i = 0;
	for (const struct topic_entry *e; (e = take_entry(l, &at)) != nullptr;)
		if (e->kind == ENTRY_LEFT && e->left.since_version <= l->version) {
			add_changes(l, e->left.topic);
			add_objects(l, e->left.topic);
		}
	for (struct interest in; (in = next_topic(v, &i)).topic != nullptr;)
		if (in.since_version > l->version)
			add_objects(l, in.topic);
		else
			add_changes(l, in.topic);
}

int host_view_list_missed(const struct host_view *v, uint64_t version, struct touched_list *keys)
{
	struct listing l = { .state = v->state, .keys = keys, .version = version };
	add_missed(&l, v);
	return l.code;
}

// Returns true if the few entries after `version` all concern other hosts. This is a shortcut for a host with many
// topics. False means only that the entries may concern this host.
static bool has_surely_missed_nothing(const struct host_view *v, uint64_t version)
{
	enum { TOPICS_PER_ENTRY = 4 }; // so that a look in vain adds little to the pass over the topics
	const struct topics *x = &v->state->audiences.topics;
	for (uint32_t i = 0; v->host != nullptr && i < v->host->follows.n / TOPICS_PER_ENTRY; i++) {
		const struct topic_entry *e = topics_entry(x, x->last_seq - i);
		if (e == nullptr || e->version <= version)
			return e != nullptr;
		if (e->topic == v->host || topic_is_for_all(e->topic) || topic_is_followed(e->topic, v->host))
			return false;
	}
	return false;
}

uint64_t host_view_reach(const struct host_view *v, uint64_t version)
{
	if (has_surely_missed_nothing(v, version))
		return v->state->store.version;
	struct listing l = { .state = v->state, .version = version, .reach = v->state->store.version };
	add_missed(&l, v);
	return l.code == 0 ? l.reach : version;
}

// ---- objects that an agent needs ----

static bool follows_topic(const struct host_view *v, struct topic_id id)
{
	return topic_is_followed(topics_lookup(&v->state->audiences.topics, id), v->host);
}

// Returns the VIP's topic if the agent needs the VIP, and otherwise NULL.
static const struct topic *needed_vip(const struct host_view *v, const struct ip_addr *vip)
{
	const struct audiences *a = &v->state->audiences;
	const struct topic *t = topics_lookup(&a->topics, topic_id_of_vip(vip));
	const bool is_peer = t != nullptr && t->is_fastpath_peer && audiences_have_fastpath(&a->settings) &&
	                     topic_is_followed(a->single[TOPIC_FASTPATH_VMS], v->host);
	return is_peer || topic_is_followed(t, v->host) ? t : nullptr;
}

static bool needs_via(const struct host_view *v, const struct ip_addr *dip)
{
	uint32_t i = 0;
	if (addr_index_has(&v->state->audiences.sets, SET_UNCOVERED_VIAS, dip))
		return true;
	for (const struct vip_config *vip; (vip = cluster_state_next_holder(v->state, dip, &i)) != nullptr;)
		if (audiences_has_via(needed_vip(v, &vip->vip), dip))
			return true;
	i = 0;
	for (const struct vip_history *h; (h = cluster_state_next_history(v->state, dip, &i)) != nullptr;)
		if (audiences_has_via(needed_vip(v, &h->vip), dip))
			return true;
	return false;
}

static bool needs_policy(const struct host_view *v, const struct ip_addr *addr)
{
	const struct dip_policy *policy = store_lookup_policy(&v->state->store, addr);
	if (policy != nullptr && policy->tenant[0] != '\0')
		return follows_topic(v, topic_id_of_name(TOPIC_TENANT, policy->tenant));
	const struct dip_info *dip = store_lookup_dip(&v->state->store, addr);
	return dip != nullptr && dip_info_involves(dip, v->name);
}

bool host_view_needs(const struct host_view *v, const struct object_key *key)
{
	const struct store *store = &v->state->store;
	switch ((int)key->kind) {
	case OBJECT_CLUSTER:
	case OBJECT_KEYS:
	case OBJECT_SETTINGS:
	case OBJECT_MANAGER:
	case OBJECT_MUX: return true;
	case OBJECT_STANDING: return audiences_is_manager_standing(key);
	case OBJECT_HOST:
		return name_table_lookup(&v->state->audiences.uncovered_hosts, key->name) != nullptr ||
		       follows_topic(v, topic_id_of_name(TOPIC_NODE, key->name));
	case OBJECT_VIP: return needed_vip(v, &key->addr) != nullptr;
	case OBJECT_HISTORY: return follows_topic(v, topic_id_of_vip(&key->addr));
	case OBJECT_DIP: {
		const struct dip_info *dip = store_lookup_dip(store, &key->addr);
		return dip != nullptr && (dip_info_involves(dip, v->name) || sharing_involves(store, dip, v->name) ||
		                          (dip_info_is_reached_elsewhere(dip) && needs_via(v, &key->addr)));
	}
	case OBJECT_GROUP: {
		const struct security_group *group = store_lookup_group(store, &key->addr);
		return group != nullptr && store->policies.n > 0 &&
		       follows_topic(v, topic_id_of_name(TOPIC_TENANT, group->tenant));
	}
	case OBJECT_NETWORK: {
		const struct network *network = store_lookup_network(store, &key->addr);
		return network != nullptr && follows_topic(v, topic_id_of_name(TOPIC_TENANT, network->tenant));
	}
	case OBJECT_DIP_POLICY: return needs_policy(v, &key->addr);
	default: CHECK(!object_is_for_agents(key->kind)); // a kind that agents get needs a case
	}
	return false;
}

bool host_view_needs_address(const struct host_view *v, const struct ip_addr *dip)
{
	const struct store *store = &v->state->store;
	if (!topic_is_followed(audiences_addresses(&v->state->audiences, dip), v->host) ||
	    audiences_find_cover(&store->settings, dip) != nullptr)
		return false;
	const struct dip_info *info = store_lookup_address(store, dip);
	const struct node_info *host = dip_info_is_machine(info) ? store_lookup_host(store, info->host) : nullptr;
	return info != nullptr && !(node_info_only_claims(host, dip) && tenant_rules_hides_address(host, v->name));
}
