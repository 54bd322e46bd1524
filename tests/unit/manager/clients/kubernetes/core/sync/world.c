#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

struct world world;

// ---- lives and lists ----

void world_begin(uint32_t n_nodes)
{
	world = (struct world){
		.mapping = { .tenant = "prod",
		             .cluster = "prod",
		             .owner = "kubernetes/prod",
		             .cluster_uid = "first",
		             .pool = "public",
		             .max_nodes = KUBE_MAX_NODES_DEFAULT,
		             .proxy_health_port = KUBE_PROXY_HEALTH_PORT },
		.config = { .mapping = &world.mapping, .class = KUBE_CLASS, .relist_us = RELIST_S * 1000000ULL },
		.n_nodes = n_nodes,
	};
	managers_begin();
	for (uint32_t i = 0; i < n_nodes; i++)
		api_set_node(i, true);
	world_restart();
}

void world_end(void)
{
	kube_sync_destroy(world.sync);
	change_list_fini(&world.listed);
	change_list_fini(&world.late.changes);
	kube_pool_policies_fini(&world.mapping.pools);
	api_end();
	managers_end();
}

void world_kill(void)
{
	kube_sync_destroy(world.sync);
	change_list_fini(&world.listed);
	world.request = NULL;
	world.check = NULL;
	world.n_writes = 0;
	world.is_listing = false;
	world.counts = (struct world_counts){ 0 };
	ck_assert_int_eq(kube_sync_create(&world.config, &world.sync), 0);
	kube_sync_on_leadership(world.sync, true);
}

void world_relist(enum kube_source source)
{
	api_list(world.sync, source, UINT32_MAX);
	kube_sync_list_end(world.sync, source, world.now);
}

void world_restart(void)
{
	world_kill();
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++)
		world_relist(source);
}

void world_begin_list(void)
{
	struct kube_dip dips[KUBE_FAMILIES * API_NODES];
	kube_sync_list_begin(world.sync, KUBE_SOURCE_MANAGERS);
	for (uint32_t i = 0; i < KUBE_FAMILIES * world.n_nodes; i++)
		dips[i] = (struct kube_dip){ .addr = api_node_addr(i / KUBE_FAMILIES, i % KUBE_FAMILIES),
			                         .is_server = world.has_servers };
	kube_sync_on_dips(world.sync, dips, KUBE_FAMILIES * world.n_nodes);
	struct change_list found = managers_query(query_all(OBJECT_POOL, 0));
	struct change_list pools = { 0 };
	for (const struct change *c = found.items; c < found.items + found.n; c++)
		ck_assert(c->key.kind != OBJECT_POOL || change_list_append_copy(&pools, OBJECT_POOL, c->pool) == 0);
	change_list_fini(&found);
	kube_sync_on_pools(world.sync, &pools);
	change_list_fini(&world.listed);
	world.listed = managers_query(query_name(OBJECT_VIP, QUERY_OWNER, world.mapping.owner, 0));
	world.is_listing = true;
}

void world_end_list(bool is_whole)
{
	for (uint32_t i = 0; i < world.listed.n; i += is_whole ? 1 : 2)
		if (world.listed.items[i].key.kind == OBJECT_VIP)
			kube_sync_on_vip(world.sync, vip_config_clone(world.listed.items[i].vip), managers_store()->version);
	(is_whole ? kube_sync_list_end : kube_sync_list_abort)(world.sync, KUBE_SOURCE_MANAGERS, world.now);
	change_list_fini(&world.listed);
	world.is_listing = false;
}

// ---- rules ----

const struct ip_addr *status_addr(const struct service *v, enum kube_family f)
{
	for (uint32_t i = 0; v->exists && i < v->object.n_ingress; i++)
		if (kube_family_of(&v->ingress[i].addr) == f)
			return &v->ingress[i].addr;
	return NULL;
}

const char *address(const struct service *v)
{
	static char text[IP_ADDR_TEXT_BYTES];
	return v->object.n_ingress > 0 ? ip_addr_format(&v->ingress[0].addr, text) : "";
}

static const struct endpoint *endpoint_at(const struct service *v, const struct ip_addr *addr)
{
	const struct vip_config *vip = store_lookup_vip(managers_store(), addr);
	return vip != NULL ? vip_config_lookup_endpoint(vip, v->ports[0].protocol, v->ports[0].port) : NULL;
}

void assert_leads_to_pods(const struct service *v)
{
	for (const struct kube_ingress *in = v->ingress; in < v->ingress + v->object.n_ingress; in++) {
		const struct endpoint *e = endpoint_at(v, &in->addr);
		ck_assert_msg(e != NULL, "%s has no endpoint: %s", v->object.meta.name, v->message);
		for (uint32_t i = 0; i < POD_NODES; i++) {
			const struct ip_addr dip = api_node_addr(v->first_node + i, kube_family_of(&in->addr));
			const bool is_backend = api.has_node[v->first_node + i] && (v->pods[i] > 0 || !v->object.is_local);
			ck_assert_msg((endpoint_lookup_dip(e, &dip) != NULL) == is_backend, "%s, node %u: %s", v->object.meta.name,
			              i, v->message);
		}
	}
}

static void check_new_addresses(const struct service *v, const struct kube_write *w)
{
	for (uint32_t i = 0; !world.is_disturbed && i < w->n_addrs; i++) {
		const struct ip_addr *old = status_addr(v, kube_family_of(&w->addrs[i]));
		if (old == NULL || !ip_addr_equal(old, &w->addrs[i]))
			ck_assert_msg(endpoint_at(v, &w->addrs[i]) != NULL, "%s gets an address that does not work",
			              v->object.meta.name);
	}
}

static struct service *service_of(const struct kube_meta *meta)
{
	return &api.services[strtoul(meta->name + 1, NULL, 10)];
}

static void check_write(const struct service *v, const struct kube_write *w)
{
	ck_assert(!w->has_finalizer || v->object.has_finalizer || !v->object.is_deleting);
	for (uint32_t i = 0; !world.is_disturbed && !w->has_finalizer && i < v->object.n_ingress; i++) {
		const struct endpoint *e = endpoint_at(v, &v->ingress[i].addr);
		ck_assert_msg(e == NULL || e->n_dips == 0, "%s loses its finalizer before its VIP", v->object.meta.name);
	}
	if (!world.has_moves)
		check_new_addresses(v, w);
}

// ---- actions ----

void world_deliver(void)
{
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++)
		while (api_deliver(world.sync, source))
			continue;
}

bool world_take(void)
{
	do {
		ck_assert_int_eq(kube_sync_step(world.sync, world.now), 0);
		if (world.request == NULL)
			world.request = kube_sync_next_request(world.sync);
		if (world.check == NULL)
			world.check = kube_sync_next_check(world.sync);
		for (const struct kube_write *w;
		     world.n_writes < WORLD_WRITES && (w = kube_sync_next_write(world.sync)) != NULL;) {
			const struct service *v = service_of(&w->service->meta);
			world.writes[world.n_writes++] = (struct taken_write){ w, w->service->meta };
			if (world.has_moves && strcmp(v->object.meta.version, w->service->meta.version) == 0)
				check_new_addresses(v, w);
		}
	} while (!mono_is_before(world.now, kube_sync_due(world.sync)));
	return world.request != NULL || world.check != NULL || world.n_writes > 0;
}

void world_land_late(void)
{
	if (world.late.changes.n > 0)
		managers_command(&world.late);
	change_list_fini(&world.late.changes);
}

static void delay(const struct kube_sync_request *r)
{
	struct change c;
	world_land_late();
	world.late.takes_over = r->takes_over;
	for (uint32_t i = 0; i < r->changes.n; i++)
		ck_assert(change_copy(&r->changes.items[i], &c) == 0 && change_list_append(&world.late.changes, &c) == 0);
}

void world_end_request(enum fate fate)
{
	static const struct error timeout = { .code = ERR_TIMEOUT, .text = "no answer" };
	const struct kube_sync_request *r = world.request;
	const struct error *err = NULL;
	struct change_list found = { 0 };
	world.request = NULL;
	++*(r->changes.n > 0 ? &world.counts.commands : &world.counts.lookups);
	world.counts.changes += r->changes.n;
	if (r->changes.n == 0)
		found = managers_query(
			(struct query){ .kind = OBJECT_VIP, .by = QUERY_NAMED, .n_addrs = r->n_names, .addrs = r->names });
	else if (fate == FATE_LATE)
		delay(r);
	else if (fate != FATE_LOST)
		err = managers_command(r);
	kube_sync_on_answer(world.sync, fate == FATE_DONE ? err : &timeout, managers_store()->version, &found, world.now);
	change_list_fini(&found);
}

void world_end_check(void)
{
	for (struct kube_checked_vip *v = world.check->vips; v < world.check->vips + world.check->n_vips; v++) {
		v->is_served = !world.has_no_mux;
		v->gap = world.gap;
		v->fault = world.fault;
		v->why = "no mux";
	}
	world.check = NULL;
	kube_sync_on_checked(world.sync, world.now);
}

static void patch(struct service *v, const struct kube_write *w)
{
	world.counts.events += w->event != KUBE_WRITE_NO_EVENT;
	if (w->is_event_only)
		return;
	check_write(v, w);
	v->object.has_finalizer = w->has_finalizer;
	if (w->sets_ingress)
		v->object.n_ingress = w->n_addrs;
	for (uint32_t i = 0; w->sets_ingress && i < w->n_addrs; i++)
		v->ingress[i] = (struct kube_ingress){ w->addrs[i], w->is_proxy };
	v->object.condition = (struct kube_condition){ .is_present = w->has_condition, .is_true = w->is_ready };
	memcpy(v->object.condition.reason, w->reason, sizeof w->reason);
	memcpy(v->message, w->message, sizeof w->message);
	api_save(v);
}

void world_end_write(uint32_t i, enum fate fate)
{
	const struct taken_write taken = world.writes[i];
	struct service *v = service_of(&taken.meta);
	const bool is_current = v->exists && strcmp(v->object.meta.version, taken.meta.version) == 0;
	world.writes[i] = world.writes[--world.n_writes];
	world.counts.writes++;
	if (is_current && fate != FATE_LOST)
		patch(v, taken.write);
	kube_sync_on_written(world.sync, taken.write, is_current && fate == FATE_DONE, world.now);
}

void world_run_until_command(void)
{
	for (world_deliver(); world_take() && world.request != NULL && world.request->changes.n == 0;)
		world_end_request(FATE_DONE);
	ck_assert_ptr_nonnull(world.request);
}

static bool run_round(void)
{
	world_deliver();
	const bool has_actions = world_take();
	if (kube_sync_wants_list(world.sync))
		world_begin_list();
	const bool is_busy = has_actions || world.is_listing;
	if (world.request != NULL)
		world_end_request(FATE_DONE);
	if (world.check != NULL)
		world_end_check();
	while (world.n_writes > 0)
		world_end_write(0, world.fate_of_writes);
	if (world.is_listing)
		world_end_list(true);
	return is_busy;
}

void world_run(uint32_t seconds)
{
	const struct mono_time end = mono_add_us(world.now, seconds * 1000000ULL);
	for (; !mono_is_before(end, world.now); world.now = kube_sync_due(world.sync))
		for (uint32_t n = 0; run_round(); n++)
			ck_assert_msg(n < 200 + 20 * api.n_services, "the controller never rests");
	world.now = end;
}

void world_save(struct service *v)
{
	api_save(v);
	world_run(0);
}

struct service *world_add(uint32_t number)
{
	world_save(api_draft(number));
	return &api.services[number];
}
