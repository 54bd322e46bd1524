// Random users, errors, partial lists and restarts, in any order. When they end, the VIPs must be what a naive reading of the Services gives.
#include "common/base/hash.h"
#include "tests/unit/manager/clients/kubernetes/core/sync/world.h"

#define SERVICES 8
#define STEADY 3 // the first Services never ask for another address, so theirs must never change
#define RUNS 20
#define STEPS 1500

enum weather {
	WEATHER_ERRORS, // only the controller changes VIPs
	WEATHER_MOVES, // users also request addresses and pools, and an operator changes and deletes VIPs
	WEATHER_RESTORES, // backups and late commands too
};

static uint64_t randomness;
static enum weather weather;
static bool is_partial[KUBE_SOURCE_MANAGERS];
static bool is_standby;
static struct ip_addr steady_addrs[STEADY];

static uint32_t below(uint32_t n)
{
	return hash_reduce(hash_mix64(++randomness), n);
}

static bool is_wanted(const struct service *v)
{
	return v->exists && v->object.is_load_balancer && !v->object.is_deleting;
}

// ---- what happens ----

static void change_request(struct kube_options *o)
{
	static const char *const keys[] = { "", "a", "b" };
	static const char *const pools[] = { "", "", "public", "other", "missing" };
	static const char *const addrs[] = { "::", "::", "::", "198.18.0.1", "198.18.9.1", "198.18.9.2", "192.0.2.1" };
	switch (below(weather == WEATHER_ERRORS ? 1 : 3)) {
	case 0: (void)text_copy(o->share, sizeof o->share, keys[below(3)]); break;
	case 1: (void)text_copy(o->pool, sizeof o->pool, pools[below(5)]); break;
	default: o->addresses[KUBE_IPV4] = addr_of(addrs[below(7)]);
	}
}

static void act_as_user(void)
{
	const uint32_t i = below(SERVICES);
	struct service *v = api.services[i].exists ? &api.services[i] : api_draft(i);
	struct kube_service *s = &v->object;
	switch (below(14)) {
	case 0: s->is_deleting = true; break;
	case 1: s->has_finalizer = false; break;
	case 2: s->is_load_balancer = below(3) > 0; break;
	case 3: s->n_families = 1 + below(2); break;
	case 4: s->n_ports = 1 + below(2); break;
	case 5: s->is_local = !s->is_local; break;
	case 6: api_set_node(1 + below(POD_NODES - 1), below(3) > 0); return;
	case 7:
	case 8:
	case 9:
		v->pods[below(POD_NODES)] = (uint8_t)below(3);
		api_save_pods(v);
		return;
	default:
		if (i >= STEADY)
			change_request(&s->options);
	}
	api_save(v);
}

static void disturb_vip(void)
{
	if (weather == WEATHER_ERRORS || managers_store()->vips.n == 0)
		return;
	const struct vip_config *vip = store_vip(managers_store(), below(managers_store()->vips.n));
	if (below(2) == 0) {
		managers_delete(vip->vip);
		return;
	}
	struct vip_config *changed = vip_config_clone(vip);
	changed->endpoints[0].n_dips = 0;
	managers_put(changed);
}

static void crash(void)
{
	if (world.request != NULL && below(2) == 0)
		world_end_request(FATE_UNANSWERED);
	world_kill();
	is_standby = false;
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++)
		is_partial[source] = true;
}

static void go_wrong(void)
{
	const enum kube_source source = below(KUBE_SOURCE_MANAGERS);
	switch (below(weather == WEATHER_RESTORES ? 11 : 8)) {
	case 0: crash(); break;
	case 1:
		api_list(world.sync, source, below(SERVICES));
		if (below(2) == 0)
			kube_sync_list_abort(world.sync, source, world.now);
		is_partial[source] = true;
		break;
	case 2:
		is_standby = true;
		kube_sync_on_leadership(world.sync, false);
		break;
	case 3: kube_sync_on_managers_lost(world.sync); break;
	case 4: world.has_no_mux = below(3) == 0; break;
	case 5: managers_set_quota(QUOTA_ENDPOINTS, below(2) * below(12)); break;
	case 6:
	case 7: disturb_vip(); break;
	case 8: managers_back_up(); break;
	case 9: managers_restore(); break;
	default: world_land_late();
	}
}

static enum fate any_fate(void)
{
	return below(6) > 0 ? FATE_DONE : FATE_LOST + below(weather == WEATHER_RESTORES ? 3 : 2);
}

static uint32_t count_actions(void)
{
	return world.n_writes + (world.request != NULL) + (world.check != NULL);
}

static void follow(enum kube_source source)
{
	if (is_partial[source])
		world_relist(source);
	is_partial[source] = false;
	while (api_deliver(world.sync, source) && below(3) > 0)
		continue;
}

static void go_on(void)
{
	const uint32_t what = below(12);
	if (what < KUBE_SOURCE_MANAGERS)
		follow(what);
	else if (what <= 6 && world.request != NULL)
		world_end_request(any_fate());
	else if (what <= 7 && world.check != NULL)
		world_end_check();
	else if (what <= 9 && world.n_writes > 0)
		world_end_write(below(world.n_writes), any_fate());
	else if (what <= 10 && world.is_listing)
		world_end_list(below(5) > 0);
	else if (kube_sync_wants_list(world.sync))
		world_begin_list();
	else
		world.now = mono_add_us(world.now, below(3000000));
	is_standby = is_standby && what != 11;
	kube_sync_on_leadership(world.sync, !is_standby);
	const uint32_t n_actions = count_actions();
	if (below(4) > 0)
		world_take();
	if (is_standby || is_partial[0] || is_partial[1] || is_partial[2])
		ck_assert_uint_eq(count_actions(), n_actions);
}

// ---- what must hold ----

static bool claims(const struct service *v, const struct ip_addr *addr)
{
	const struct ip_addr *own = status_addr(v, kube_family_of(addr));
	return own != NULL && ip_addr_equal(own, addr);
}

static void check_steady_addresses(void)
{
	for (uint32_t i = 0; weather != WEATHER_RESTORES && i < STEADY; i++) {
		const struct service *v = &api.services[i];
		const struct ip_addr *addr = is_wanted(v) ? status_addr(v, KUBE_IPV4) : NULL;
		ck_assert(!is_wanted(v) || ip_addr_is_unspecified(&steady_addrs[i]) || claims(v, &steady_addrs[i]));
		steady_addrs[i] = addr != NULL ? *addr : (struct ip_addr){ { 0 } };
		for (uint32_t k = 0; addr != NULL && k < SERVICES; k++)
			ck_assert(k == i || !claims(&api.services[k], addr));
	}
	for (const struct service *v = api.services; weather == WEATHER_ERRORS && v < api.services + SERVICES; v++)
		if (is_wanted(v) && v->object.n_ingress > 0 && status_addr(v, KUBE_IPV4) != NULL)
			ck_assert_msg(managers_vip(address(v)) != NULL, "%s has lost its VIP", v->object.meta.name);
}

static const char *expect_reason(const struct service *v)
{
	const char *reason = "NoEndpoints";
	for (uint32_t i = 0; i < POD_NODES; i++) {
		if (v->pods[i] == 0)
			continue;
		if (api.has_node[i] || !v->object.is_local)
			return "Ready";
		reason = "NoNodes";
	}
	return reason;
}

// Returns the number of its endpoints.
static uint32_t check_service(const struct service *v)
{
	char name[VIP_NAME_BYTES];
	const struct kube_service *s = &v->object;
	if (!is_wanted(v)) {
		ck_assert(!v->exists || (!s->has_finalizer && !s->condition.is_present));
		return 0;
	}
	ck_assert_msg(s->has_finalizer && s->n_ingress == s->n_families, "%s: %s", s->meta.name, v->message);
	ck_assert_str_eq(s->condition.reason, expect_reason(v));
	assert_leads_to_pods(v);
	for (uint32_t i = 0; i < s->n_ingress; i++)
		ck_assert_str_eq(store_lookup_vip(managers_store(), &v->ingress[i].addr)->name, kube_vip_name("prod", s, name));
	return s->n_ports * s->n_families;
}

static void check_all(void)
{
	uint32_t n_wanted = 0;
	uint32_t n_endpoints = 0;
	for (uint32_t i = 0; i < SERVICES; i++)
		n_wanted += check_service(&api.services[i]);
	for (uint32_t i = 0; i < managers_store()->vips.n; i++)
		n_endpoints += store_vip(managers_store(), i)->n_endpoints;
	ck_assert_uint_eq(n_endpoints, n_wanted);
	ck_assert(kube_sync_is_in_sync(world.sync));
}

static void check_rest(void)
{
	const uint64_t version = managers_store()->version;
	const uint32_t n_writes = world.counts.writes;
	world_run(RELIST_S);
	ck_assert_uint_eq(managers_store()->version, version);
	ck_assert_uint_eq(world.counts.writes, n_writes);
}

// The controller must come to rest beside impossible requests, and serve everybody once users withdraw them.
static void calm_down(void)
{
	world_land_late();
	world.has_no_mux = is_standby = false;
	kube_sync_on_leadership(world.sync, true);
	managers_set_quota(QUOTA_ENDPOINTS, 0);
	for (enum kube_source source = 0; source < KUBE_SOURCE_MANAGERS; source++)
		follow(source);
	world_run(3 * RELIST_S);
	check_rest();
	for (struct service *v = api.services; v < api.services + SERVICES; v++) {
		struct kube_options *o = &v->object.options;
		if (!v->exists || (o->pool[0] == '\0' && ip_addr_is_unspecified(&o->addresses[KUBE_IPV4])))
			continue;
		o->pool[0] = '\0';
		o->addresses[KUBE_IPV4] = addr_of("::");
		api_save(v);
	}
	world_run(RELIST_S);
}

static void run(enum weather chosen)
{
	randomness = (uint64_t)test_seed() << 32;
	weather = chosen;
	for (int i = 0; i < RUNS; i++) {
		world_begin(POD_NODES);
		world.is_disturbed = weather != WEATHER_ERRORS;
		const uint32_t n_user_acts = 3 + below(20);
		for (uint32_t n = below(STEPS); n > 0; n--) {
			const uint32_t percent = below(100);
			if (percent < 2)
				go_wrong();
			else if (percent < 2 + n_user_acts)
				act_as_user();
			else
				go_on();
			check_steady_addresses();
		}
		calm_down();
		check_steady_addresses();
		check_all();
		world_restart();
		check_rest();
		world_end();
		memset(steady_addrs, 0, sizeof steady_addrs);
	}
}

START_TEST(errors_and_restarts_change_no_address_and_leak_none)
{
	run(WEATHER_ERRORS);
}
END_TEST

START_TEST(requests_of_others_and_drift_change_no_address)
{
	run(WEATHER_MOVES);
}
END_TEST

START_TEST(all_services_work_after_restores_and_late_commands)
{
	run(WEATHER_RESTORES);
}
END_TEST

SUITE_MAIN("kubernetes-sync-model", errors_and_restarts_change_no_address_and_leak_none,
           requests_of_others_and_drift_change_no_address, all_services_work_after_restores_and_late_commands)
