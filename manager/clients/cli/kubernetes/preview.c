#include "manager/clients/cli/kubernetes/preview.h"

#include <stdlib.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/io/os/clock.h"
#include "manager/clients/api/plan/plan.h"
#include "manager/clients/cli/kubernetes/cluster.h"
#include "manager/core/joining/token_rules.h"
#include "manager/core/queries/query_answer.h"

SCOPED_PTR_DEFINE(struct kube_sync *, kube_sync_destroy)

static const struct mono_time now; // no time passes, so nothing is tried again

// ---- Kubernetes ----

static int compare_meta(const void *key, const void *item)
{
	const struct kube_meta *a = key;
	const struct kube_meta *b = &((const struct preview_service *)item)->before->meta;
	const int order = strcmp(a->namespace, b->namespace);
	return order != 0 ? order : strcmp(a->name, b->name);
}

static int compare_services(const void *a, const void *b)
{
	return compare_meta(&((const struct preview_service *)a)->before->meta, b);
}

static int read_services(struct preview *p, const json_t *items, struct error *err)
{
	p->services = memory_array(json_array_size(items), sizeof *p->services);
	if (p->services == nullptr)
		return ERR_NO_MEMORY;
	for (size_t i = 0; i < json_array_size(items); i++) {
		struct preview_service *v = &p->services[p->n_services];
		v->object = json_array_get(items, i);
		TRY(kube_service_decode(v->object, &v->before, err));
		const char *class = v->before->class;
		v->has_class_to_add =
			class != nullptr && (strstr(class, "metallb") != nullptr || strstr(class, "kube-vip") != nullptr);
		p->n_services++;
	}
	qsort(p->services, p->n_services, sizeof *p->services, compare_services);
	return 0;
}

// Passes the Service to the controller as a watch would deliver it after the controller's last write.
static int deliver_service(struct kube_sync *sync, const struct preview_service *v, uint32_t version)
{
	struct kube_service *s;
	const struct kube_write *w = &v->after;
	if (kube_service_decode(v->object, &s, &(struct error){}) != 0)
		return ERR_NO_MEMORY;
	text_format(s->meta.version, sizeof s->meta.version, "%u", version);
	s->is_local = true; // so that its VIP needs no DIP
	if (v->has_class_to_add) {
		memory_free(s->class);
		s->class = nullptr;
	}
	memory_free(s->condition.message);
	s->condition =
		(struct kube_condition){ w->has_condition, w->is_ready, .message = memory_copy(w->message, sizeof w->message) };
	memcpy(s->condition.reason, w->reason, sizeof w->reason);
	if (version > 0)
		s->has_finalizer = w->has_finalizer;
	if (w->sets_ingress) {
		memory_free(s->ingress);
		s->ingress = memory_array(w->n_addrs, sizeof *s->ingress);
		for (s->n_ingress = 0; s->ingress != nullptr && s->n_ingress < w->n_addrs; s->n_ingress++)
			s->ingress[s->n_ingress] = (struct kube_ingress){ w->addrs[s->n_ingress], w->is_proxy };
	}
	if (s->ingress == nullptr || s->condition.message == nullptr) {
		kube_service_destroy(s);
		return ERR_NO_MEMORY;
	}
	kube_sync_on_service(sync, s, false);
	return 0;
}

static int add_node(struct kube_sync *sync)
{
	const struct ip_addr addrs[] = { ip_addr_from_v4(1), { { [0] = 1 } } };
	const struct kube_dip dips[] = { { .addr = addrs[0] }, { .addr = addrs[1] } };
	struct kube_node *node = memory_array(1, sizeof *node);
	struct ip_addr *copy = node != nullptr ? memory_copy(addrs, sizeof addrs) : nullptr;
	if (copy == nullptr) {
		memory_free(node);
		return ERR_NO_MEMORY;
	}
	*node = (struct kube_node){ .meta.name = "node", .n_addresses = KUBE_FAMILIES, .addresses = copy };
	kube_sync_on_node(sync, node, false);
	kube_sync_on_dips(sync, dips, KUBE_FAMILIES);
	return 0;
}

static int add_namespaces(const struct preview *p, struct kube_sync *sync)
{
	for (size_t i = 0; i < json_array_size(p->namespaces); i++) {
		struct kube_namespace *namespace;
		const int code = kube_namespace_decode(json_array_get(p->namespaces, i), &namespace, &(struct error){});
		if (code == ERR_NO_MEMORY)
			return code;
		if (code == 0)
			kube_sync_on_namespace(sync, namespace, false);
	}
	return 0;
}

// Configures the controller as the chart would. Without the Namespaces, a pool that selects them is open to all.
static int read_policies(struct preview *p, struct error *err)
{
	struct json_reader r;
	json_auto_t *config = json_pack("{s:{}, s:{}}", "pools", "pool_namespaces");
	for (void *at = json_object_iter(p->pools); at != nullptr; at = json_object_iter_next(p->pools, at)) {
		const char *name = json_object_iter_key(at);
		const json_t *pool = json_object_iter_value(at);
		json_t *selectors = json_object_get(pool, "namespaceSelectors");
		json_t *policy = json_object();
		json_object_set(policy, "auto_assign", json_object_get(pool, "autoAssign"));
		json_object_set(policy, "priority", json_object_get(pool, "priority"));
		json_object_set(policy, "service_selectors", json_object_get(pool, "serviceSelectors"));
		if (selectors == nullptr || json_array_size(p->namespaces) > 0) {
			json_object_set(policy, "namespace_selectors", selectors);
			json_object_set(json_object_get(config, "pool_namespaces"), name, json_object_get(pool, "namespaces"));
		}
		json_object_set_new(json_object_get(config, "pools"), name, policy);
	}
	json_reader_init(&r, config, "", err);
	kube_pool_policies_read(&r, &p->mapping.pools);
	return err->code;
}

// ---- the managers ----

static int fetch_objects(struct preview *p, struct query q, struct change_list *found)
{
	const struct identity who = token_tenant_identity(p->mapping.tenant);
	struct query_answer answer = { .page.has_next = true };
	for (; answer.page.has_next; q.from = answer.page.next) {
		if (query_answer(&p->state, &who, &q, &answer, &(struct error){}) != 0)
			return ERR_NO_MEMORY;
		SCOPED(change_list_fini) struct change_list objects = TAKE(answer.objects);
		TRY(change_list_append_all(found, &objects));
	}
	return 0;
}

static int list_all(struct preview *p, struct kube_sync *sync)
{
	SCOPED(change_list_fini) struct change_list found = {};
	kube_sync_on_leadership(sync, true);
	for (enum kube_source source = 0; source < KUBE_SOURCES; source++)
		kube_sync_list_begin(sync, source);
	TRY(add_node(sync));
	TRY(add_namespaces(p, sync));
	for (uint32_t i = 0; i < p->n_services; i++)
		TRY(deliver_service(sync, &p->services[i], 0));
	TRY(kube_cluster_copy_pools(&p->state.store, p->mapping.tenant, &found));
	kube_sync_on_pools(sync, &found);
	TRY(fetch_objects(p, query_name(OBJECT_VIP, QUERY_OWNER, p->mapping.owner, 0), &found));
	for (struct change *c = found.items; c < found.items + found.n; c++) {
		if (c->key.kind != OBJECT_VIP)
			continue;
		kube_sync_on_vip(sync, c->vip, p->state.store.version);
		c->vip = nullptr;
	}
	for (enum kube_source source = 0; source < KUBE_SOURCES; source++)
		kube_sync_list_end(sync, source, now);
	return 0;
}

static int apply_changes(struct preview *p, const struct kube_sync_request *r, struct error *err)
{
	struct state_command command = {
		.time_ms = clock_ms(CLOCK_REALTIME),
		.terms = { .takes_over = r->takes_over, .n_reserved = r->n_reserved, .reserved = r->reserved },
	};
	struct apply_result result;
	text_format(command.author, sizeof command.author, "tenant/%s", p->mapping.tenant);
	int code = plan_copy_changes(&r->changes, &command.changes);
	if (code == 0)
		code = cluster_state_apply(&p->state, &command, &result, err);
	if (code == 0)
		apply_result_fini(&result);
	change_list_fini(&command.changes);
	return code;
}

static int answer_request(struct preview *p, struct kube_sync *sync, const struct kube_sync_request *r)
{
	const struct query named = { .kind = OBJECT_VIP, .by = QUERY_NAMED, .n_addrs = r->n_names, .addrs = r->names };
	SCOPED(change_list_fini) struct change_list found = {};
	struct error err = {};
	const int code = r->changes.n > 0 ? apply_changes(p, r, &err) : fetch_objects(p, named, &found);
	if (code == ERR_NO_MEMORY)
		return code;
	kube_sync_on_answer(sync, code != 0 ? &err : nullptr, p->state.store.version, &found, now);
	return 0;
}

// ---- the whole ----

// Carries out the controller's actions until it has none left.
static int run_actions(struct preview *p, struct kube_sync *sync)
{
	const struct kube_sync_request *request;
	const struct kube_write *write;
	struct kube_check *check;
	for (uint32_t version = 1;; version++) {
		TRY(kube_sync_step(sync, now));
		if ((request = kube_sync_next_request(sync)) != nullptr) {
			TRY(answer_request(p, sync, request));
		} else if ((check = kube_sync_next_check(sync)) != nullptr) {
			for (uint32_t i = 0; i < check->n_vips; i++)
				check->vips[i].is_served = true;
			kube_sync_on_checked(sync, now);
		} else if ((write = kube_sync_next_write(sync)) != nullptr) {
			struct preview_service *v =
				sorted_lookup(&write->service->meta, p->services, p->n_services, sizeof *v, compare_meta);
			v->after = *write;
			v->after.service = nullptr;
			TRY(deliver_service(sync, v, version));
			kube_sync_on_written(sync, write, true, now);
		} else if (mono_is_before(now, kube_sync_due(sync))) {
			return 0;
		}
	}
}

// Leaves no message in `err` for some failures with ERR_NO_MEMORY.
static int simulate_controller(struct preview *p, const struct store *site, const json_t *items, struct error *err)
{
	const struct kube_sync_config config = {
		.mapping = &p->mapping, .class = KUBE_CLASS, .is_default_class = true, .is_rebuilt = true, .relist_us = 1
	};
	SCOPED_PTR(kube_sync_destroy) struct kube_sync *sync = nullptr;
	TRY(cluster_state_init(&p->state));
	TRY(read_policies(p, err));
	TRY(read_services(p, items, err));
	TRY(plan_copy_objects(site, &p->state));
	TRY(kube_sync_create(&config, &sync));
	TRY(list_all(p, sync));
	return run_actions(p, sync);
}

int preview_run(struct preview *p, const struct store *site, const json_t *items, struct error *err)
{
	struct kube_mapping_config *m = &p->mapping;
	memcpy(m->tenant, m->cluster, sizeof m->tenant);
	text_format(m->owner, sizeof m->owner, "kubernetes/%s", m->cluster);
	text_copy(m->cluster_uid, sizeof m->cluster_uid, "preview");
	m->max_nodes = KUBE_MAX_NODES_DEFAULT;
	const int code = simulate_controller(p, site, items, err);
	return code == ERR_NO_MEMORY ? error_set(err, code, "out of memory") : code;
}

void preview_fini(struct preview *p)
{
	for (uint32_t i = 0; i < p->n_services; i++)
		kube_service_destroy(p->services[i].before);
	memory_free(p->services);
	kube_pool_policies_fini(&p->mapping.pools);
	cluster_state_fini(&p->state);
}
