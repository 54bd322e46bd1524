#include "tests/replay/recorder/generator.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/model/fields.h"
#include "common/model/stored_causes.h"
#include "manager/core/tags/object_tag.h"
#include "tests/replay/recorder/changes.h"
#include "tests/replay/recorder/founding.h"

#define VM_PREFIXES "10.1.0.0/16 2001:db8:1::/48"
#define PICK(array) ((array)[below(countof(array))])
#define ONE_OF(type, ...) PICK(((type const[]){ __VA_ARGS__ }))

enum { N_VMS = 8, TOKEN_OF_SERVERS = 1, TOKEN_OF_SHOP, TOO_EARLY_PERCENT = 6 };

static const char *const hosts[] = { "host1", "host2", "host3" };
static const char *const vips[] = { "203.0.113.10", "203.0.113.11", "203.0.113.12", "203.0.113.40" };

// The VMs come first, then the servers' own addresses.
static const char *const dips[] = { "10.1.1.10", "10.1.1.11", "10.1.1.12", "10.1.1.13", "10.1.1.14",
	                                "10.1.1.15", "10.1.2.16", "10.1.2.17", "10.0.0.41", "10.0.0.42" };

static struct site *site;
static uint64_t prng;

// C leaves the order of arguments and initialisers open, so no expression may draw twice.
static uint32_t below(size_t n)
{
	return hash_reduce(hash_mix64(++prng), (uint32_t)n);
}

static bool chance(uint32_t percent)
{
	return below(100) < percent;
}

// Decides whether a command uses something that came with this schema.
static bool uses(uint32_t schema, uint32_t percent)
{
	return chance(percent) && (site_schema(site) >= schema || chance(3 * TOO_EARLY_PERCENT));
}

static const char *addr_text(const struct ip_addr *addr)
{
	static char text[IP_ADDR_TEXT_BYTES];
	return ip_addr_format(addr, text);
}

// Returns a random object of this kind, or nullptr if there is none.
static const void *pick_object(enum object_kind kind)
{
	const struct paged_array *objects = store_objects(site_store(site), kind);
	return objects->n > 0 ? store_at(objects, below(objects->n)) : nullptr;
}

static const char *author_for_tenant(const char *tenant)
{
	if (!uses(4, 35))
		return OPERATOR;
	return (strcmp(tenant, "shop") == 0) != chance(5) ? "tenant/shop" : "tenant/bank";
}

static void submit_for_host(const char *host)
{
	const uint32_t roll = below(100);
	if (roll < 55)
		site_submit(site, TEXT("agent/%s", roll < 3 ? "host2" : host));
	else
		site_submit(site, roll < 68 ? "placer/nova" : OPERATOR);
}

// Sometimes binds the draft to the tag of an object, or to a stale one.
static void maybe_expect_tag(const struct object_key *key)
{
	if (!chance(15))
		return;
	struct vip_expect tag = object_tag_of(site_store(site), key);
	tag.version += chance(40) ? 2 : 0;
	site_expect(site, tag);
}

// Sometimes binds the draft to the version of a document or of the configuration, or to a stale one.
static void maybe_expect_version(const struct ip_addr *id)
{
	const struct vip_versions *versions = &site->machine.state.versions;
	if (chance(12)) {
		const struct ip_addr other = addr_of(PICK(vips));
		id = chance(30) ? &other : id;
		const uint64_t present =
			vip_versions_present(versions, id, store_document_tenant(site_store(site), id) != nullptr);
		site_expect(site, (struct vip_expect){ *id, present + chance(40) });
	} else if (chance(10) && versions->config_version > 1) {
		site->draft.terms.since_version = versions->config_version - below(2);
		site->draft.terms.reads.extent = below(READ_VISIBLE + 1);
	}
}

// ---- VIPs ----

static void toggle_backend(struct endpoint *e)
{
	struct endpoint_dip d = { .dip = addr_of(PICK(dips)), .port = e->last_port != 0 || e->as_is ? 0 : 8080 };
	d.weight = chance(80) ? 1 : 3;
	d.is_backup = uses(16, 15);
	const struct endpoint_dip *listed = endpoint_lookup_dip(e, &d.dip);
	if (listed != nullptr && (e->n_dips > 1 || uses(3, 50))) {
		e->dips[listed - e->dips] = e->dips[--e->n_dips];
	} else if (listed == nullptr && e->n_dips < 4) {
		e->dips = memory_resize(e->dips, e->n_dips + 1, sizeof d);
		e->dips[e->n_dips++] = d;
	} else {
		e->dips[0].weight = (uint16_t)(1 + below(4));
	}
}

static void choose_endpoint_options(struct endpoint *e)
{
	e->probe = (struct probe){};
	if (e->protocol == 6 && chance(60)) {
		fields_set_defaults(&probe_record, &e->probe);
		e->probe.type = PROBE_HTTP;
		SET_TEXT(e->probe.path, "/");
		SET_TEXT(e->probe.name, "%s", uses(7, 15) ? "shop.example" : "");
	}
	e->affinity = chance(30) ? AFFINITY_CLIENT : AFFINITY_NONE;
	e->slow_start_s = e->affinity == AFFINITY_NONE && chance(25) ? 30 : 0;
	e->eject_after = e->protocol == 6 && e->probe.type == PROBE_NONE && uses(8, 25) ? 5 : 0;
	e->balance = e->affinity == AFFINITY_NONE && uses(16, 20) ? BALANCE_LOAD : BALANCE_HASH;
}

static void toggle_snat(struct vip_config *vip)
{
	const struct ip_addr dip = addr_of(dips[below(chance(90) ? N_VMS : countof(dips))]);
	uint32_t i = 0;
	while (i < vip->n_snat_dips && !ip_addr_equal(&vip->snat_dips[i], &dip))
		i++;
	if (i < vip->n_snat_dips) {
		vip->snat_dips[i] = vip->snat_dips[--vip->n_snat_dips];
	} else {
		vip->snat_dips = memory_resize(vip->snat_dips, vip->n_snat_dips + 1, sizeof dip);
		vip->snat_dips[vip->n_snat_dips++] = dip;
	}
	if (vip->n_snat_dips == 0) {
		vip->snat = (struct snat_policy){};
	} else if (vip->snat.range_size == 0) {
		vip->snat = snat_policy_default();
		vip->snat.range_size = ONE_OF(uint16_t, 8, 16, 64);
		vip->snat.prealloc_ports = vip->snat.range_size * below(3);
		vip->snat.prealloc_grows = false;
		vip->snat.as_is = uses(10, 15);
	}
}

static void choose_vip_options(struct vip_config *vip)
{
	vip->drain_s = ONE_OF(uint32_t, 20, 60, 3600);
	vip->when_all_down = uses(9, 30) ? ALL_DOWN_WITHDRAW : ALL_DOWN_SEND;
	vip->when_all_down = chance(20) ? ALL_DOWN_REFUSE : vip->when_all_down;
	vip->announce = uses(9, 30) ? ANNOUNCE_SEGMENT : ANNOUNCE_DEFAULT;
	vip->stays_at_holder = uses(14, 15);
	vip->limits = (struct vip_limits){ .pps = chance(12) ? 100000 : 0 };
}

static struct vip_config *create_vip(const char *addr, const char *tenant)
{
	struct vip_config *vip =
		vip_of(TEXT("%s %s %s", addr, tenant, chance(25) ? "web tcp 80 , dns udp 53" : "web tcp 80"));
	for (struct endpoint *e = vip->endpoints; e < vip->endpoints + vip->n_endpoints; e++) {
		toggle_backend(e);
		choose_endpoint_options(e);
	}
	choose_vip_options(vip);
	return vip;
}

static void submit_vip(struct vip_config *vip)
{
	const char *author = author_for_tenant(vip->tenant);
	maybe_expect_version(&vip->vip);
	site_put(site, author, test_put_vip(vip));
}

static void edit_vip()
{
	const char *addr = PICK(vips);
	const struct ip_addr key = addr_of(addr);
	const struct vip_config *old = store_lookup_vip(site_store(site), &key);
	if (old == nullptr || old->n_endpoints == 0) {
		submit_vip(create_vip(addr, addr == vips[3] ? "bank" : "shop"));
		return;
	}
	struct vip_config *vip = vip_config_clone(old);
	struct endpoint *e = &vip->endpoints[below(vip->n_endpoints)];
	const uint32_t roll = below(100);
	if (roll < 50)
		toggle_backend(e);
	else if (roll < 72)
		toggle_snat(vip);
	else if (roll < 85)
		choose_endpoint_options(e);
	else if (roll < 96 || e->n_dips == 0)
		choose_vip_options(vip);
	else
		e->dips[0].port++;
	submit_vip(vip);
}

static void give_whole_address()
{
	struct vip_config *vip = vip_of("203.0.113.20 shop");
	vip->vm.dip = addr_of(PICK(dips));
	submit_vip(vip);
}

static void put_vip6()
{
	submit_vip(vip_of(TEXT("2001:db8:f::10 shop web tcp 80 [2001:db8:1::%u]:80", 10 + below(3))));
}

static void delete_vip()
{
	const struct vip_config *vip = pick_object(OBJECT_VIP);
	if (vip != nullptr)
		site_put(site, author_for_tenant(vip->tenant), deletion_of(object_key_of(OBJECT_VIP, vip)));
}

static void take_from_pool()
{
	struct vip_config *vip = create_vip("0.0.0.0", "shop");
	SET_TEXT(vip->pool, "public");
	SET_TEXT(vip->name, "prod/shop/app%u", below(5));
	SET_TEXT(vip->owner, "kubernetes/prod");
	if (chance(30)) {
		const struct ip_addr reserved = addr_of(TEXT("203.0.113.%u", 64 + below(2)));
		site->draft.terms.reserved = memory_copy(&reserved, sizeof reserved);
		site->draft.terms.n_reserved = 1;
	}
	submit_vip(vip);
}

static void edit_pool()
{
	struct change c =
		put_pool("public", chance(50) ? "203.0.113.64-203.0.113.66" : "203.0.113.64-203.0.113.65", "shop");
	c.pool->rest_s = ONE_OF(uint32_t, 60, 120, 600);
	if (uses(15, 30)) {
		c.pool->advertisements =
			memory_copy(&(struct advertisement){ .by = ADVERTISE_SEGMENT }, sizeof(struct advertisement));
		c.pool->n_advertisements = 1;
	}
	maybe_expect_tag(&c.key);
	if (site->draft.terms.expects.n == 0)
		maybe_expect_version(&vip_version_settings_id);
	site_put(site, OPERATOR, c);
}

static void stage_transaction()
{
	const uint32_t id = 1 + below(1000);
	site_add(site, test_put_vip(create_vip(vips[1], "shop")));
	site_say(site, OPERATOR, "part %u 0", id);
	if (chance(25))
		site_restart(site, STEP_RESTART);
	site_add(site, test_put_vip(create_vip(vips[2], "shop")));
	site_say(site, OPERATOR, "commit %u %u", id, chance(80) ? 1 : 2);
}

// ---- VMs ----

// Returns a step of a random VM, mostly on the host that has it.
static struct change pick_vm(enum move_step step)
{
	const uint32_t i = below(N_VMS);
	const bool is_v6 = i < 3 && chance(15);
	const char *dip = is_v6 ? TEXT("2001:db8:1::%u", 10 + i) : dips[i];
	const uint32_t vm = chance(90) ? i : below(N_VMS);
	const char *host = PICK(hosts);
	struct change c = put_vm(step, dip, host, TEXT("vm%u", vm), uses(3, 10) ? 0 : (uint8_t)(1 + vm));
	const struct dip_info *old = store_lookup_address(site_store(site), &c.key.addr);
	if (old != nullptr && step != MOVE_PREPARE && chance(70))
		SET_TEXT(c.dip.host, "%s", old->host);
	return c;
}

static struct change pick_policy(const struct ip_addr *dip)
{
	const char *tenant = chance(75) ? "shop" : "bank";
	struct change c = test_put_policy(addr_text(dip), tenant, tenant[0] == 's' && chance(40) ? "web" : "");
	c.policy->egress_pps = chance(15) ? 5000 : 0;
	return c;
}

static void submit_vm(struct change c)
{
	const bool is_attachment = c.dip.move.step == MOVE_NONE || c.dip.move.step == MOVE_START;
	site_add(site, c);
	if (is_attachment && uses(3, 30))
		site_add(site, pick_policy(&c.key.addr));
	submit_for_host(c.dip.host);
}

static void attach_vm()
{
	struct change c = pick_vm(uses(5, 60) ? MOVE_START : MOVE_NONE);
	c.dip.move.takes_interface = c.dip.move.step == MOVE_START && chance(20);
	c.dip.move.clears_omitted = c.dip.move.step == MOVE_START && chance(40);
	if (chance(15) && ip_addr_is_v4(&c.dip.dip))
		c.dip.via = addr_of(TEXT("2001:db8:%u::%x", 1 + below(2), 0x100 + c.dip.dip.bytes[15]));
	if (uses(3, 5))
		SET_TEXT(c.dip.interface, "/run/%s.sock", c.dip.vm);
	maybe_expect_tag(&c.key);
	submit_vm(c);
}

static void stop_vm()
{
	struct change c = pick_vm(MOVE_STOP);
	c.dip.move.frees_address = chance(35);
	submit_vm(c);
}

static void detach_vm()
{
	const struct change c = pick_vm(MOVE_NONE);
	site_add(site, deletion_of(c.key));
	submit_for_host(c.dip.host);
}

static void prepare_move()
{
	submit_vm(pick_vm(MOVE_PREPARE));
}

static void continue_move()
{
	const struct store *store = site_store(site);
	const uint32_t first = below(store->dips.n + 1);
	for (uint32_t i = 0; i < store->dips.n; i++) {
		const struct dip_info *dip = store_dip(store, (first + i) % store->dips.n);
		const char *other = dip->move.other_host[0] != '\0' ? dip->move.other_host : dip->move.first_host;
		if (other[0] == '\0')
			continue;
		enum move_step step = ONE_OF(enum move_step, MOVE_LEAVE, MOVE_DONE, MOVE_DONE_ALL, MOVE_DONE_ALL, MOVE_SWITCH);
		step = dip->move.is_incoming && chance(75) ? MOVE_SWITCH : step;
		struct change c = change_of_step(dip, step == MOVE_SWITCH || chance(60) ? other : dip->host, step);
		c.dip.move.number = step == MOVE_SWITCH ? 0 : dip->move.number;
		site_add(site, c);
		site_submit(site, TEXT("agent/%s", c.dip.host));
		return;
	}
}

static void set_policy()
{
	const struct ip_addr dip = addr_of(PICK(dips));
	const struct change c = chance(85) ? pick_policy(&dip) : deletion_of(object_key_of_addr(OBJECT_DIP_POLICY, &dip));
	site_put(site, author_for_tenant("shop"), c);
}

static void share_address()
{
	const char *first = dips[below(4)];
	struct change c = put_shared("10.1.1.100", first, dips[4 + below(4)]);
	const struct dip_info *old = store_lookup_address(site_store(site), &c.key.addr);
	if (old == nullptr || !dip_info_is_shared(old) || chance(30)) {
		site_put(site, OPERATOR, chance(80) ? c : deletion_of(c.key));
		return;
	}
	const struct dip_info *sharer =
		store_lookup_address(site_store(site), &old->sharing.sharers[below(old->sharing.n_sharers)]);
	c.dip.sharing = (struct dip_sharing){ .holder = sharer->dip, .step = (uint8_t)(SHARING_ANNOUNCED + below(3)) };
	SET_TEXT(c.dip.host, "%s", sharer->host);
	site_put(site, TEXT("agent/%s", c.dip.host), c);
}

// ---- networks ----

static void edit_network()
{
	const bool is_main = chance(50);
	struct change c =
		put_network("shop", is_main ? "prod" : "test", chance(70) ? "10.5.0.0/28" : "10.5.0.0/28 10.6.0.0/28");
	if (chance(30))
		network_add_route(c.network, ONE_OF(char *, "10.0.0.0/8", "198.0.0.0/8", "192.168.0.0/24"), "10.5.0.2");
	maybe_expect_version(&c.key.addr);
	const struct object_key key = c.key;
	if (!is_main && chance(40)) {
		change_fini(&c);
		c = deletion_of(key);
	}
	site_put(site, author_for_tenant("shop"), c);
}

static void run_member()
{
	const enum move_step step =
		ONE_OF(enum move_step, MOVE_START, MOVE_START, MOVE_START, MOVE_STOP, MOVE_STOP, MOVE_PREPARE);
	const uint32_t vm = below(3);
	const char *host = chance(75) ? hosts[vm] : PICK(hosts);
	struct change c = put_member(step, host, TEXT("vm%u", vm), (uint8_t)(chance(75) ? 0x20 + vm : 0x30 + below(4)));
	c.dip.move.frees_address = step == MOVE_STOP && chance(50);
	if (step != MOVE_STOP)
		SET_TEXT(c.dip.interface, "member%u", vm);
	site_add(site, c);
	submit_for_host(host);
}

static void put_network_vip()
{
	const struct network *network =
		store_lookup_network(site_store(site), (struct ip_addr[]){ network_id("shop", "prod") });
	struct ip_addr dip;
	if (network == nullptr ||
	    !network_to_dip(network, (struct ip_addr[]){ addr_of(TEXT("10.5.0.%u", 2 + below(3))) }, &dip))
		return;
	struct vip_config *vip = vip_of(TEXT("203.0.113.21 shop web tcp 80 %s:80", addr_text(&dip)));
	SET_TEXT(vip->network, "prod");
	submit_vip(vip);
}

static void end_block_rest()
{
	const struct block_rest *rest = pick_object(OBJECT_BLOCK_REST);
	if (rest != nullptr)
		site_put(site, LEADER, deletion_of(object_key_of(OBJECT_BLOCK_REST, rest)));
}

// ---- marks ----

// Sometimes ends a mark of this kind, and then returns true.
static bool maybe_end_mark(enum object_kind kind, const char *author)
{
	const struct store_mark *mark = pick_object(kind);
	if (mark == nullptr || chance(55))
		return false;
	site_put(site, author, deletion_of(mark->key));
	return true;
}

// Returns a backend of a random endpoint, or nullptr if that has none.
static const struct endpoint_dip *pick_backend(const struct vip_config **ret_vip, const struct endpoint **ret_endpoint)
{
	const struct vip_config *vip = *ret_vip = pick_object(OBJECT_VIP);
	if (vip == nullptr || vip->n_endpoints == 0)
		return nullptr;
	const struct endpoint *e = *ret_endpoint = &vip->endpoints[below(vip->n_endpoints)];
	return e->n_dips > 0 ? &e->dips[below(e->n_dips)] : nullptr;
}

static void mark_health()
{
	const struct vip_config *vip;
	const struct endpoint *e;
	if (maybe_end_mark(OBJECT_UNHEALTHY, LEADER))
		return;
	const struct endpoint_dip *backend = pick_backend(&vip, &e);
	if (backend == nullptr)
		return;
	struct change c = { .key = object_key_of_addr(OBJECT_UNHEALTHY, &backend->dip) };
	if (chance(25)) {
		SET_TEXT(c.mark.cause, "%s", chance(60) ? PORT_NO_INTERFACE : "another MAC");
	} else {
		endpoint_key_format(&vip->vip, e->protocol, e->port, c.key.name);
		SET_TEXT(c.mark.cause, "http 8080: %s", chance(50) ? "status 503" : "connection refused");
	}
	site_put(site, LEADER, c);
}

static void drain_backend()
{
	const struct vip_config *vip;
	const struct endpoint *e;
	const char *author = author_for_tenant("shop");
	if (maybe_end_mark(OBJECT_DRAIN, author))
		return;
	const struct endpoint_dip *backend = pick_backend(&vip, &e);
	if (backend == nullptr)
		return;
	struct change c = { .key = object_key_of_addr(OBJECT_DRAIN, &backend->dip) };
	if (chance(40))
		ip_addr_format(&vip->vip, c.key.name);
	else if (uses(4, 20))
		SET_TEXT(c.mark.cause, MOVE_EVACUATION);
	site_put(site, author, c);
}

static void mark_host()
{
	if (maybe_end_mark(OBJECT_HOST_GONE, LEADER))
		return;
	const uint32_t silence = uses(3, 70) ? 1 + below(2) : 0;
	const struct node_info *host = pick_object(OBJECT_HOST);
	if (host != nullptr)
		site_say(site, LEADER, "gone %s silence=%u cause=no+answer", host->name, silence);
}

static void mark_vip()
{
	const bool diverts = chance(50);
	if (maybe_end_mark(diverts ? OBJECT_VIP_DIVERT : OBJECT_VIP_BLACKHOLE, OPERATOR))
		return;
	const bool is_of_leader = chance(50);
	site_say(site, is_of_leader ? LEADER : OPERATOR, "%s %s %s", diverts ? "divert" : "blackhole", PICK(vips),
	         is_of_leader ? VIP_MARK_OF_LEADER : "");
}

// ---- nodes ----

static void register_server()
{
	const uint32_t i = 1 + below(2);
	const bool is_mux = chance(35);
	site_draft(site, "%s s%u 10.0.0.%u shared=1", is_mux ? "mux" : "host", i, 40 + i);
	site_last(site)->node.knows_search = !is_mux;
	site_submit(site, TEXT("%s/s%u", is_mux ? "mux" : "agent", i));
}

static void register_host()
{
	const uint32_t i = 1 + below(countof(hosts));
	site_draft(site, "host host%u 10.0.0.%u", i, 20 + i);
	struct node_info *host = &site_last(site)->node;
	host->routes_follow = chance(70);
	host->knows_search = chance(80);
	host->awaits_agent = store_lookup_host(site_store(site), host->name) == nullptr && chance(50);
	if (uses(16, 70))
		host->n_prefixes = parse_prefixes(TEXT("10.7.%u.0/24", i), host->prefixes);
	site_submit(site, host->awaits_agent ? OPERATOR : TEXT("agent/host%u", i));
}

static void edit_host()
{
	const struct node_info *old = pick_object(OBJECT_HOST);
	if (old == nullptr)
		return;
	struct change c = current_host(site, old->name);
	const uint8_t number = old->addr.bytes[15];
	c.node.n_prefixes = 0; // clients do not send them
	if (chance(50))
		c.node.drain = (uint8_t)(c.node.drain != HOST_IN_SERVICE ? HOST_IN_SERVICE : 1 + below(2));
	else if (uses(16, 30))
		c.node.n_added_prefixes = parse_prefixes(TEXT("10.8.%u.0/24", number), c.node.added_prefixes);
	else if (uses(4, 80))
		c.node.outside = (struct outside){ .addrs = { addr_of(TEXT("198.51.100.%u", number)) }, .n_ports = 1024 };
	else
		c.node.outside = (struct outside){};
	maybe_expect_tag(&c.key);
	site_put(site, OPERATOR, c);
}

static void change_node()
{
	const char *command =
		ONE_OF(char *, "-host s2", "-host host3", "-host shop.n1", "-mux mux2", "-mux s1", "mux mux2 10.0.0.32",
	           "muxdrain mux1", "-muxdrain mux1", "manager 2 10.0.0.2:7400 10.0.0.2:7401", "-manager 2",
	           "manager 9 [2001:db8::9]:7400 [2001:db8::9]:7401", "keys");
	site_say(site, OPERATOR, "%s", command);
}

// ---- rights ----

static void edit_grant()
{
	struct change c;
	const uint32_t roll = below(100);
	if (roll < 45) {
		const char *tenants = ONE_OF(char *, "*", "*", "bank");
		const char *prefixes = ONE_OF(char *, VM_PREFIXES, VM_PREFIXES, "10.1.1.0/24");
		c = put_grant(TEXT("agent/%s", PICK(hosts)), tenants, prefixes, "", 0);
		c.grant->max_dips = ONE_OF(uint32_t, 0, 0, 0, 2, 3, 100001, 500001);
	} else if (roll < 90) {
		const uint32_t verbs = GRANT_STATE_VERBS | (chance(50) ? GRANT_LIMITS : 0);
		c = put_grant("tenant/shop", "shop", ONE_OF(char *, VM_PREFIXES " 10.0.2.0/24", "10.1.1.0/24", ""),
		              "203.0.113.0/27", verbs);
	} else {
		c = put_grant("placer/nova", "shop", chance(50) ? VM_PREFIXES : "", "", 0);
	}
	maybe_expect_tag(&c.key);
	site_put(site, OPERATOR, c);
}

static void edit_standing()
{
	const struct standing *old = pick_object(OBJECT_STANDING);
	if (old != nullptr && old->state != STANDING_ADMITTED) {
		site_put(site, OPERATOR,
		         put_standing(identity_format(&old->who, (char[IDENTITY_TEXT_BYTES]){}), STANDING_ADMITTED));
	} else if (chance(25)) {
		struct change cutoff = put_standing("tenant/bank", STANDING_ADMITTED);
		cutoff.standing.revoked_ms = site->now_ms;
		site_put(site, OPERATOR, cutoff);
	} else {
		const char *who = ONE_OF(char *, "agent/host2", "agent/host3", "agent/s2", "mux/mux2", "tenant/bank");
		site_put(site, OPERATOR, put_standing(who, STANDING_REVOKED));
	}
}

static void edit_quota()
{
	struct quota quota = { .most[QUOTA_VIPS] = ONE_OF(uint32_t, 0, 3, 10) };
	quota.max_mb = chance(30) ? 1 : 0;
	site_put(site, OPERATOR, put_quota("shop", quota));
}

static void edit_group()
{
	struct change c = test_put_group("shop", "web",
	                                 ONE_OF(char *, "in tcp 80 from anywhere", "in tcp 22 from 10.0.0.0/8",
	                                        "in any from anywhere,out any to group web"));
	maybe_expect_version(&c.key.addr);
	site_put(site, author_for_tenant("shop"), c);
}

static void edit_settings()
{
	struct change c = current_settings(site);
	struct cluster_settings *s = &c.settings;
	s->host_gone_ms = 1000 * (2 + below(2));
	s->host_dead_s = chance(70) ? 15 : 30;
	s->snat_quarantine_s = chance(50) ? 10 : 60;
	s->infrastructure = chance(25) ? (uint8_t)below(3) : s->infrastructure;
	s->dip_access = uses(3, 25) ? (uint8_t)below(3) : s->dip_access;
	s->ownership = uses(4, 25) ? (uint8_t)below(3) : s->ownership;
	s->ip6_hash = uses(4, 15) ? (uint8_t)below(3) : s->ip6_hash;
	s->link_local = uses(7, 15) ? (uint8_t)below(3) : s->link_local;
	s->announces_on_segment = uses(9, 15);
	s->spread = uses(15, 30) ? (uint8_t)below(3) : s->spread;
	s->has_locators = uses(16, 60);
	s->n_open = chance(15);
	s->open[0].traffic = (struct traffic){ .protocol = 112, .peers.is_set = true };
	parse_prefixes("10.0.0.0/24", &s->open[0].traffic.peers.prefix);
	if (uses(13, 40))
		settings_choose_release(s, below(N_COMPATIBILITY_VALUES));
	maybe_expect_version(&vip_version_settings_id);
	site_put(site, OPERATOR, chance(97) ? c : deletion_of(c.key));
}

// ---- tokens and joins ----

static void edit_token()
{
	struct token t = { .roles = ONE_OF(uint32_t, JOIN_USUAL_ROLES, JOIN_ALL_ROLES, 1 << JOIN_AGENT),
		               .max_uses = 2,
		               .ttl_s = 600 };
	const uint32_t roll = below(100);
	if (roll < 20)
		t = (struct token){ .roles = chance(50) ? JOIN_AS_TENANT : 1 << JOIN_AGENT, .tenant = "shop" };
	else if (roll < 40)
		t.n_prefixes = parse_prefixes("10.9.0.0/16", t.prefixes);
	else if (roll < 60)
		SET_TEXT(t.replaces, "%s", ONE_OF(char *, "host1", "s1", "s2"));
	else if (roll < 72)
		SET_TEXT(t.parent, "%016x", 1u);
	t.is_revoked = chance(10);
	site_put(site, OPERATOR, put_token(3 + below(20), t));
}

static void join_machine()
{
	const struct token *token = pick_object(OBJECT_TOKEN);
	if (token == nullptr)
		return;
	const uint32_t number = (uint32_t)strtoul(token->id, nullptr, 16);
	const uint32_t i = 1 + below(3);
	const char *addr6 = chance(50) ? TEXT("2001:db8:2::%u", 1 + below(2)) : nullptr;
	const uint32_t roles = chance(60) ? 0 : 1 << JOIN_AGENT;
	struct change c = token->tenant[0] != '\0'
	                      ? put_join(number, TEXT("shop.n%u", i), TEXT("10.0.2.%u", i), addr6, 0)
	                      : put_join(number, TEXT("s%u", i), TEXT("10.0.0.%u", 40 + i), addr6, roles);
	c.join->machine.is_dedicated = roles != 0 && chance(40);
	if (token->n_prefixes > 0)
		c.join->machine.n_prefixes = parse_prefixes(TEXT("10.9.%u.0/24", i), c.join->machine.prefixes);
	site_put(site, TEXT("token/%s", token->id), c);
}

static void edit_access()
{
	const uint32_t number = 1 + below(6);
	const uint32_t roll = below(100);
	if (roll < 15) {
		site_put(site, OPERATOR, deletion_of(object_key_of_name(OBJECT_ACCESS, TEXT("%016x", number))));
	} else if (roll < 35) {
		SET_TEXT(site->draft.caller.token, "%016x", number);
		SET_TEXT(site->draft.caller.person, "bob");
		site_put(site, "tenant/shop", test_put_vip(create_vip(vips[2], "shop")));
	} else {
		struct access_token t = { .is_read_only = chance(30) };
		SET_TEXT(t.person, "%s", chance(30) ? "bob" : "");
		site_put(site, OPERATOR, put_access(number, "tenant/shop", t));
	}
}

// ---- leases and time ----

static void request_ports()
{
	const struct vip_config *vip = pick_object(OBJECT_VIP);
	if (vip == nullptr || vip->n_snat_dips == 0)
		return;
	struct snat_op op = { .kind = SNAT_REQUEST, .dip = vip->snat_dips[below(vip->n_snat_dips)] };
	op.seq = chance(75) ? site->index : below(site->index); // a VM's next host has another clock
	op.n_ports = ONE_OF(uint32_t, 8, 16, 100);
	if (chance(30))
		op.vip = addr_of(PICK(vips));
	CHECK(snat_op_list_append(&site->draft.ops, &op) == 0);
	site_submit(site, LEADER);
}

static void end_lease()
{
	struct snat_image image;
	CHECK(snat_state_get_image(&site->machine.state.snat, &image) == 0);
	if (image.held.n > 0) {
		const struct lease *l = &image.held.items[below(image.held.n)];
		const struct snat_op op = { .kind = chance(70) ? SNAT_RETURN : SNAT_REVOKE,
			                        .dip = l->dip,
			                        .vip = l->vip,
			                        .first_port = l->first_port,
			                        .epoch = l->epoch };
		CHECK(snat_op_list_append(&site->draft.ops, &op) == 0);
		site_submit(site, LEADER);
	}
	snat_image_fini(&image);
}

static void pass_time()
{
	site->now_ms += 1000 * (uint64_t)ONE_OF(uint32_t, 5, 5, 20, 70, 70, 4000);
	site_submit(site, LEADER);
}

static void report_event()
{
	site_say(site, LEADER, "event mux-up %s", ONE_OF(char *, "mux1", "203.0.113.10"));
}

static void restart()
{
	site_restart(site, STEP_RESTART);
}

// ---- the whole ----

static const struct action {
	void (*run)();
	uint32_t weight;
	uint32_t schema; // below it the action is rare
} actions[] = {
	{ edit_vip, 36, 1 },        { give_whole_address, 2, 4 }, { put_vip6, 1, 1 },          { delete_vip, 4, 1 },
	{ take_from_pool, 6, 9 },   { edit_pool, 3, 9 },          { stage_transaction, 1, 1 }, { attach_vm, 20, 1 },
	{ stop_vm, 7, 5 },          { detach_vm, 4, 1 },          { prepare_move, 8, 4 },      { continue_move, 14, 4 },
	{ set_policy, 6, 3 },       { share_address, 4, 13 },     { edit_network, 5, 13 },     { run_member, 14, 13 },
	{ put_network_vip, 2, 13 }, { end_block_rest, 3, 13 },    { mark_health, 16, 1 },      { drain_backend, 10, 1 },
	{ mark_host, 12, 1 },       { mark_vip, 3, 1 },           { register_server, 5, 9 },   { register_host, 4, 1 },
	{ edit_host, 6, 4 },        { change_node, 3, 1 },        { edit_grant, 6, 4 },        { edit_standing, 5, 4 },
	{ edit_quota, 1, 4 },       { edit_group, 3, 3 },         { edit_settings, 6, 1 },     { edit_token, 5, 9 },
	{ join_machine, 6, 9 },     { edit_access, 4, 11 },       { request_ports, 20, 1 },    { end_lease, 6, 1 },
	{ pass_time, 6, 1 },        { report_event, 1, 1 },       { restart, 3, 1 },
};

void generator_run(struct site *s, uint64_t seed, uint32_t n_commands)
{
	uint32_t total = 0;
	site = s;
	prng = seed << 32;
	for (size_t i = 0; i < countof(actions); i++)
		total += actions[i].weight;
	for (const uint64_t last = s->index + n_commands; s->index < last;) {
		const struct action *a = actions;
		for (uint32_t roll = below(total); roll >= a->weight; a++)
			roll -= a->weight;
		if (site_schema(s) >= a->schema || chance(site_schema(s) + 1 == a->schema ? 50 : TOO_EARLY_PERCENT))
			a->run();
	}
}

void generator_adopt_features(struct site *s, uint32_t old_schema)
{
	const uint32_t schema = site_schema(s);
	if (old_schema < 3 && schema >= 3)
		site_put(s, OPERATOR, test_put_group("shop", "web", "in tcp 80 from anywhere"));
	if (old_schema < 4 && schema >= 4) {
		for (size_t i = 0; i < countof(hosts); i++)
			site_add(s, put_grant(TEXT("agent/%s", hosts[i]), "*", VM_PREFIXES, "", 0));
		site_add(s, put_grant("tenant/shop", "shop", VM_PREFIXES " 10.0.2.0/24", "203.0.113.0/27", GRANT_STATE_VERBS));
		site_put(s, OPERATOR, put_grant("tenant/bank", "bank", VM_PREFIXES, "203.0.113.32/27", GRANT_ALL_VERBS));
	}
	if (old_schema < 9 && schema >= 9) {
		site_put(s, OPERATOR, put_pool("public", "203.0.113.64-203.0.113.65", "shop"));
		site_put(s, OPERATOR, put_token(TOKEN_OF_SERVERS, (struct token){ .roles = JOIN_USUAL_ROLES }));
		site_put(s, "token/00000001", put_join(TOKEN_OF_SERVERS, "s1", "10.0.0.41", nullptr, 0));
	}
	if (old_schema < 10 && schema >= 10)
		site_put(s, OPERATOR, put_token(TOKEN_OF_SHOP, (struct token){ .roles = 1 << JOIN_AGENT, .tenant = "shop" }));
	if (old_schema < 13 && schema >= 13) {
		struct change settings = current_settings(s);
		settings.settings.n_network_prefixes = parse_prefixes("198.18.0.0/24", settings.settings.network_prefixes);
		site_put(s, OPERATOR, settings);
		site_put(s, OPERATOR, put_network("shop", "prod", "10.5.0.0/28"));
	}
}

void generator_populate(struct site *s)
{
	site_draft(s, "mux mux1 10.0.0.31 ; mux mux2 10.0.0.32");
	for (uint32_t i = 1; i <= countof(hosts); i++) {
		site_draft(s, "host host%u 10.0.0.%u", i, 20 + i);
		site_last(s)->node.routes_follow = true;
	}
	for (uint32_t i = 0; i < N_VMS - 1; i++)
		site_add(s, put_vm(MOVE_NONE, dips[i], hosts[i % countof(hosts)], TEXT("vm%u", i), (uint8_t)(1 + i)));
	site_draft(s,
	           "vip %s shop drain_s=60 web tcp 80 probe=8080 %s:8080 %s:8080 , snat size=8 prealloc=16 grows=0 %s %s",
	           vips[0], dips[0], dips[1], dips[0], dips[1]);
	site_draft(s, "vip %s shop web tcp 80 %s:8080 %s:8080 , snat size=16 prealloc=0 grows=0 %s %s", vips[1], dips[1],
	           dips[2], dips[1], dips[2]);
	CHECK(site_submit(s, OPERATOR) == 0);
	generator_adopt_features(s, 0);
}
