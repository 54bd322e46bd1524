// Under random commands, lost connections and changes of the leader, each agent holds what a fresh snapshot would give it, and that is what
// a scan of the whole store finds for its host. Agents are served only when the fanout names them, as at a real leader.
#include "tests/support/suite.h"

#include <string.h>

#include "common/base/check.h"
#include "common/model/objects/covered.h"
#include "manager/core/distribution/distribution.h"
#include "manager/core/distribution/fanout.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"
#include "tests/unit/manager/objects.h"

#define N_HOSTS 5
#define N_ROUNDS 4
#define N_STEPS 2500
#define PICK(array) ((array)[pick(sizeof(array) / sizeof *(array))])

struct agent {
	const char *host;
	struct distribution d;
	struct store store;
	bool is_connected;
	bool is_woken;
	struct distribution_update under_way;
};

static const char *const hosts[N_HOSTS] = { "host0", "host1", "host2", "host3", "host4" };
static const char *const tenants[] = { "shop", "bank", "mail" };
static const char *const dips[2][5] = { { "10.1.1.1", "10.1.1.2", "10.1.1.3", "192.0.2.4", "192.0.2.5" },
	                                    { "fd00:2::1", "fd00:2::2", "fd00:2::3", "fd00:3::4", "fd00:3::5" } };
static const char *const vips[2][3] = { { "203.0.113.1", "203.0.113.2", "203.0.113.3" },
	                                    { "2001:db8::1", "2001:db8::2", "2001:db8::3" } };

static unsigned seed;
static uint64_t now_ms = TEST_TIME_MS;
static struct cluster_state replicas[2];
static struct cluster_state *leader;
static struct fanout fanout;
static struct agent agents[N_HOSTS];
static uint32_t n_deltas;
static uint32_t n_bookmarks;

static uint32_t pick(size_t n)
{
	return (uint32_t)((size_t)rand_r(&seed) % n);
}

// ---- the model ----

static bool is_here(const struct agent *a, const struct ip_addr *addr)
{
	const struct dip_info *dip = store_lookup_dip(&leader->store, addr);
	return dip != NULL && dip_info_involves(dip, a->host);
}

static bool has_held(const struct vip_config *vip, const struct ip_addr *dip)
{
	const struct vip_history *h = store_lookup_history(&leader->store, &vip->vip);
	return h != NULL && vip_history_has_dip(h, dip);
}

static bool serves(const struct agent *a, const struct vip_config *vip, bool counts_history)
{
	for (uint32_t i = 0; vip != NULL && i < leader->store.dips.n; i++) {
		const struct ip_addr *dip = &store_dip(&leader->store, i)->dip;
		if (is_here(a, dip) && (vip_config_has_dip(vip, dip) || (counts_history && has_held(vip, dip))) &&
		    !store_is_disowned(&leader->store, &vip->vip, dip))
			return true;
	}
	return false;
}

static bool wants_vip(const struct agent *a, const struct vip_config *vip)
{
	const struct store *s = &leader->store;
	const bool is_peer = s->settings.fastpath_is_on && s->settings.n_fastpath > 0 && vip_config_is_fastpath_vm(vip) &&
	                     !store_is_disowned(s, &vip->vip, &vip->vm.dip);
	for (uint32_t i = 0; is_peer && i < s->vips.n; i++)
		if (vip_config_is_fastpath_vm(store_vip(s, i)) && serves(a, store_vip(s, i), false))
			return true;
	return serves(a, vip, true);
}

static bool wants_tenant(const struct agent *a, const char *tenant)
{
	const struct store *s = &leader->store;
	for (uint32_t i = 0; i < s->policies.n; i++)
		if (strcmp(store_policy(s, i)->tenant, tenant) == 0 && is_here(a, &store_policy(s, i)->dip))
			return true;
	for (uint32_t i = 0; s->policies.n > 0 && i < s->vips.n; i++) {
		const struct vip_config *vip = store_vip(s, i);
		if (strcmp(vip->tenant, tenant) == 0 && vip_config_has_access_lists(vip) && serves(a, vip, false))
			return true;
	}
	return false;
}

static bool wants_host(const struct agent *a, const struct node_info *host)
{
	const struct store *s = &leader->store;
	for (uint32_t i = 0; i < s->dips.n; i++)
		if (dip_info_involves(store_dip(s, i), a->host) && dip_info_involves(store_dip(s, i), host->name))
			return true;
	const bool has_open_login =
		host->n_other_addresses > 0 && s->settings.other_addresses == WALL_CLOSED && s->settings.n_closed == 0;
	return !settings_cover_host(&s->settings, host) || has_open_login || strcmp(host->name, a->host) == 0;
}

static bool wants_via(const struct agent *a, const struct dip_info *dip)
{
	const struct store *s = &leader->store;
	for (uint32_t i = 0; i < s->vips.n; i++) {
		struct vip_config servers = *store_vip(s, i);
		servers.n_snat_dips = 0;
		if ((vip_config_has_dip(&servers, &dip->dip) || has_held(&servers, &dip->dip)) && wants_vip(a, store_vip(s, i)))
			return true;
	}
	return !settings_cover_via(&s->settings, dip);
}

static bool wants_address(const struct agent *a, const struct ip_addr *addr)
{
	const struct store *s = &leader->store;
	const struct node_info *host = store_lookup_host(s, a->host);
	bool translates = false;
	for (uint32_t i = 0; i < s->dips.n; i++) {
		const struct ip_addr *own = &store_dip(s, i)->dip;
		if (!is_here(a, own) || ip_addr_is_v4(own) != ip_addr_is_v4(addr))
			continue;
		translates |= host != NULL && outside_addr_for(&host->outside, own) != NULL;
		for (uint32_t k = 0; k < s->vips.n; k++) {
			const struct vip_config *vip = store_vip(s, k);
			translates |= vip_config_has_dip(vip, own) && (vip->n_snat_dips > 0 || vip_config_has_vm(vip));
		}
	}
	return translates && !ip_prefixes_contain(s->settings.no_snat, s->settings.n_no_snat, addr);
}

// May reduce a DIP to its address.
static bool wants(const struct agent *a, struct change *c)
{
	const enum object_kind kind = c->key.kind;
	if (kind == OBJECT_HOST)
		return wants_host(a, &c->node);
	if (kind == OBJECT_VIP)
		return wants_vip(a, c->vip);
	if (kind == OBJECT_HISTORY)
		return serves(a, store_lookup_vip(&leader->store, &c->key.addr), true);
	if (kind == OBJECT_GROUP)
		return wants_tenant(a, c->group->tenant);
	if (kind == OBJECT_DIP_POLICY)
		return c->policy->tenant[0] != '\0' ? wants_tenant(a, c->policy->tenant) : is_here(a, &c->key.addr);
	if (kind == OBJECT_STANDING)
		return c->standing.who.role == IDENTITY_MANAGER;
	if (kind != OBJECT_DIP)
		return !object_is_mark(kind) && !object_is_of_trust(kind);
	if (is_here(a, &c->key.addr) || (!c->dip.is_stopped && dip_info_has_via(&c->dip) && wants_via(a, &c->dip)))
		return true;
	c->dip = (struct dip_info){ .dip = c->key.addr };
	return wants_address(a, &c->key.addr);
}

static void check_store(const struct agent *a)
{
	struct distribution d;
	struct distribution_update u;
	struct change_list all;
	struct store fresh, scanned;
	store_init(&fresh);
	store_init(&scanned);
	distribution_init(&d, AUDIENCE_AGENT, a->host, 0, 0, 0, leader);
	CHECK(distribution_take_update(&d, leader, LEASE_FLOOR_NONE, &u) == 0 &&
	      store_apply_update(&fresh, &u.changes, true, a->store.version) == 0 &&
	      store_get_all(&leader->store, &all) == 0);
	for (uint32_t i = 0; i < all.n; i++)
		if (wants(a, &all.items[i])) {
			ck_assert_int_eq(distribution_personalise(&d, &leader->store, &all.items[i]), 0);
			CHECK(store_apply(&scanned, &all.items[i]) == 0);
		}
	scanned.version = fresh.version;
	ck_assert_msg(store_equal(&fresh, &scanned), "the snapshot for %s is wrong", a->host);
	ck_assert_msg(store_equal(&a->store, &fresh), "%s differs from its snapshot", a->host);
	distribution_update_fini(&u);
	change_list_fini(&all);
	store_fini(&fresh);
	store_fini(&scanned);
}

// ---- commands ----

static struct change any_settings(void)
{
	struct change c = { .key.kind = OBJECT_SETTINGS, .settings = cluster_settings_default() };
	struct cluster_settings *s = &c.settings;
	if (pick(4) > 0)
		s->host_prefixes[s->n_host_prefixes++] = (struct ip_prefix){ addr_of("10.0.0.0"), 24 };
	if (pick(4) == 0)
		s->host_prefixes[s->n_host_prefixes++] = (struct ip_prefix){ addr_of("10.128.0.0"), 26 };
	s->other_addresses = pick(4) > 0 ? WALL_CLOSED : WALL_OPEN;
	if (pick(2) == 0)
		s->closed[s->n_closed++] = (struct ip_prefix){ addr_of("172.30.0.0"), 16 };
	if (pick(4) > 0)
		s->no_snat[s->n_no_snat++] = (struct ip_prefix){ addr_of("fd00:2::"), 64 };
	if (pick(4) > 0)
		s->fastpath[s->n_fastpath++] = (struct ip_prefix){ addr_of("203.0.113.0"), 24 };
	return c;
}

static struct change any_host(void)
{
	const uint32_t i = pick(N_HOSTS);
	struct change c = test_put_node(OBJECT_HOST, hosts[i], pick(4) > 0 ? "10.0.0.20" : "10.0.1.20");
	c.node.addr.bytes[15] += (uint8_t)i;
	c.node.routes_follow = pick(2) == 0;
	if (pick(4) == 0)
		c.node.other_addresses[c.node.n_other_addresses++] = (struct ip_prefix){ addr_of("172.30.0.5"), 32 };
	if (pick(4) == 0) {
		c.node.outside = (struct outside){ .addrs = { addr_of("198.51.100.20") }, .n_ports = OUTSIDE_PORTS_MAX };
		c.node.outside.addrs[0].bytes[15] += (uint8_t)i;
	}
	return c;
}

static struct change any_standing(void)
{
	struct change c = { .standing = { .who = { .role = IDENTITY_MANAGER, .name = "9" },
		                              .state = pick(3) == 0 ? STANDING_REVOKED : STANDING_ADMITTED } };
	if (pick(3) > 0)
		c.standing.who = (struct identity){ .role = IDENTITY_AGENT, .name = "host4" };
	c.key = object_key_of_identity(OBJECT_STANDING, &c.standing.who);
	c.standing.id = c.key.addr;
	return c;
}

static struct change any_vip(uint32_t family)
{
	char text[256];
	const uint32_t first = pick(5);
	const char *open = family == 1 ? "[" : "", *close = family == 1 ? "]" : "";
	const bool has_snat = pick(2) == 0;
	if (pick(3) == 0) {
		struct vip_config *whole = test_empty_vip(PICK(vips[family]));
		whole->vm.dip = addr_of(dips[family][first]);
		return test_put_vip(whole);
	}
	(void)text_format(text, sizeof text, "%s %s drain_s=300 web tcp 80 %s%s%s:80 %s%s%s:80%s%s", PICK(vips[family]),
	                  PICK(tenants), open, dips[family][first], close, open, dips[family][(first + 1) % 5], close,
	                  has_snat ? " , snat prealloc=0 " : "", has_snat ? PICK(dips[family]) : "");
	struct vip_config *vip = vip_of(text);
	if (pick(3) == 0)
		test_add_access(&vip->endpoints[0], family == 1 ? "2001:db8:9::/48" : "198.18.0.0/24", true);
	return test_put_vip(vip);
}

static struct change any_attachment(const char *addr, uint32_t family)
{
	static const enum move_step steps[] = { MOVE_PREPARE, MOVE_PREPARE,  MOVE_SWITCH, MOVE_LEAVE,
		                                    MOVE_DONE,    MOVE_DONE_ALL, MOVE_STOP };
	char name[16];
	(void)text_format(name, sizeof name, "if%u%c", family, addr[strlen(addr) - 1]);
	struct change c = test_put_dip(addr, PICK(hosts), name);
	const struct dip_info *old = store_lookup_dip(&leader->store, &c.key.addr);
	if (old != NULL && pick(3) > 0) {
		const enum move_step step = PICK(steps);
		const char *host = old->move.other_host[0] != '\0' ? old->move.other_host : old->host;
		c = change_of_step(old, step == MOVE_PREPARE ? PICK(hosts) : host, step);
		c.dip.move.number = step == MOVE_DONE || step == MOVE_DONE_ALL ? old->move.number : 0;
		(void)text_copy(c.dip.interface, sizeof c.dip.interface, name);
		return c;
	}
	if (old != NULL)
		(void)text_copy(c.dip.host, sizeof c.dip.host, old->host);
	if (family == 1 && pick(3) > 0) {
		c.dip.via = addr_of("10.128.0.1");
		c.dip.via.bytes[15] += (uint8_t)pick(200);
	}
	c.dip.move.step = pick(2) == 0 ? MOVE_START : MOVE_NONE;
	return c;
}

static struct change any_quota(void)
{
	struct change c = { .key = object_key_of_name(OBJECT_QUOTA, PICK(tenants)), .is_delete = pick(4) == 0 };
	const uint16_t port = (uint16_t)(25 + pick(2));
	c.quota = (struct quota){ .max_mb = 64, .n_exempt = pick(2) };
	c.quota.exempt[0].traffic = (struct traffic){ .protocol = TRAFFIC_TCP, .first_port = port, .last_port = port };
	memcpy(c.quota.tenant, c.key.name, sizeof c.quota.tenant);
	return c;
}

static struct change any_change(void)
{
	const uint32_t family = pick(2);
	const char *dip = PICK(dips[family]);
	const struct ip_addr addr = addr_of(dip);
	const struct ip_addr group = security_group_id(PICK(tenants), "a");
	switch (pick(21)) {
	case 20: return any_quota();
	case 0: return pick(3) == 0 ? any_settings() : any_standing();
	case 1: return pick(8) == 0 ? test_delete(OBJECT_HOST, "host4") : any_host();
	case 2: return test_put_group(PICK(tenants), "a", pick(2) == 0 ? "in any from group a" : "");
	case 3: return (struct change){ .key = object_key_of_addr(OBJECT_GROUP, &group), .is_delete = true };
	case 4: return test_put_policy(dip, PICK(tenants), "a");
	case 5:
	case 6: return test_put_policy(dip, pick(3) > 0 ? PICK(tenants) : "", "");
	case 7: return (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, &addr), .is_delete = true };
	case 8: return (struct change){ .key = object_key_of_addr(OBJECT_DRAIN, &addr), .is_delete = pick(2) == 0 };
	case 9: return test_delete(OBJECT_DIP, dip);
	case 10: return test_delete(OBJECT_VIP, PICK(vips[family]));
	case 11:
	case 12:
	case 13: return any_vip(family);
	default: return any_attachment(dip, family);
	}
}

// Many are refused, some after their first change.
static void apply_any_command(uint32_t schema)
{
	now_ms += pick(200) == 0 ? TOPICS_LOG_AGE_S * 1000ULL : pick(10000);
	struct state_command commands[2] = { { .time_ms = now_ms, .terms.schema = schema } };
	commands[1] = commands[0];
	for (uint32_t n = pick(3) > 0 ? 1 : pick(4); n > 0; n--) {
		struct change c = any_change(), copy;
		CHECK(change_copy(&c, &copy) == 0 && change_list_append(&commands[0].changes, &c) == 0 &&
		      change_list_append(&commands[1].changes, &copy) == 0);
	}
	for (int i = 0; i < 2; i++) {
		struct apply_result result;
		struct error err = { 0 };
		if (cluster_state_apply(&replicas[i], &commands[i], &result, &err) == 0)
			apply_result_fini(&result);
		state_command_fini(&commands[i]);
	}
}

// ---- the leader and its agents ----

static void disconnect(struct agent *a)
{
	distribution_update_fini(&a->under_way);
	a->is_connected = false;
}

static void elect(struct cluster_state *replica)
{
	leader = replica;
	fanout = fanout_begin(leader);
	for (int i = 0; i < N_HOSTS; i++)
		disconnect(&agents[i]);
}

static bool is_named(const struct topic *t, const struct agent *a)
{
	if (topic_is_for_all(t))
		return true;
	for (uint32_t i = 0; i < fanout_n_hosts(leader, t); i++)
		if (strcmp(fanout_host(t, i), a->host) == 0)
			return true;
	return false;
}

// One step of connect, send, receive, bookmark.
static void advance(struct agent *a)
{
	struct distribution_update *u = &a->under_way;
	for (const struct topic *t; (t = fanout_next(&fanout, leader, mono_from_us(0))) != NULL;)
		for (int i = 0; i < N_HOSTS; i++)
			agents[i].is_woken |= is_named(t, &agents[i]);
	// A real leader registers the host of each agent. Without one, expired entries count as missed.
	a->is_woken |= store_lookup_host(&leader->store, a->host) == NULL &&
	               a->d.sent_version < leader->audiences.topics.dropped_version;
	if (!a->is_connected) {
		distribution_init(&a->d, AUDIENCE_AGENT, a->host, a->store.cluster.cluster_id, a->store.version, 0, leader);
		a->is_connected = a->is_woken = true;
	} else if (a->d.is_in_flight) {
		n_deltas += u->from_version != 0;
		CHECK(store_apply_update(&a->store, &u->changes, u->from_version == 0, u->to_version) == 0 &&
		      distribution_on_ack(&a->d, u->to_version, u->lease_version, NULL) == 0);
		distribution_update_fini(u);
	} else if (a->is_woken) {
		a->is_woken = false;
		if (distribution_is_due(&a->d, leader, LEASE_FLOOR_NONE))
			CHECK(distribution_take_update(&a->d, leader, LEASE_FLOOR_NONE, u) == 0);
	} else {
		CHECK(distribution_version(&a->d, leader) == leader->store.version);
		n_bookmarks += a->store.version < fanout.version;
		a->store.version = fanout.version;
	}
}

static void run_round(void)
{
	for (int i = 0; i < 2; i++) {
		ck_assert_int_eq(cluster_state_init(&replicas[i]), 0);
		must_apply(&replicas[i], "schema 16 ; cluster 7 ; mux mux1 10.0.0.31 ; host host0 10.0.0.20 ; "
		                         "host host1 10.0.0.21 ; host host2 10.0.0.22 ; host host3 10.0.0.23");
	}
	for (int i = 0; i < N_HOSTS; i++) {
		agents[i] = (struct agent){ .host = hosts[i] };
		store_init(&agents[i].store);
	}
	elect(&replicas[0]);
	for (uint32_t step = 0; step < N_STEPS; step++) {
		struct cluster_state *follower = &replicas[leader == &replicas[0]];
		struct agent *a = &PICK(agents);
		apply_any_command(step < N_STEPS / 2 ? 0 : SCHEMA_KNOWN);
		if (pick(100) == 0)
			replace_by_snapshot(follower);
		if (pick(60) == 0)
			elect(follower);
		if (pick(10) == 0)
			disconnect(a);
		for (uint32_t n = pick(4); n > 0; n--)
			advance(a);
		if (a->is_connected && distribution_version(&a->d, leader) == leader->store.version)
			check_store(a);
	}
	for (int i = 0; i < N_HOSTS; i++) {
		for (int n = 0; n < 4; n++)
			advance(&agents[i]);
		check_store(&agents[i]);
		store_fini(&agents[i].store);
	}
	cluster_state_fini(&replicas[0]);
	cluster_state_fini(&replicas[1]);
}

START_TEST(an_agent_that_counts_as_up_to_date_holds_exactly_what_its_host_needs)
{
	seed = test_seed();
	for (int round = 0; round < N_ROUNDS; round++)
		run_round();
	ck_assert_uint_gt(n_deltas, 500);
	ck_assert_uint_gt(n_bookmarks, 100);
}
END_TEST

SUITE_MAIN("audiences", an_agent_that_counts_as_up_to_date_holds_exactly_what_its_host_needs)
