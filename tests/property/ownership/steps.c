// What hypervisors, tenants and operators do in the ownership test. Each step changes the site and the model.
#include <stdarg.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/property/ownership/trial.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"

#define LEADER ""
#define OPERATOR "operator/alice"

static const char *const agents[N_HOSTS] = { "agent/host0", "agent/host1", "agent/host2" };
static const char *const tenants[N_TENANTS] = { "tenant/shop", "tenant/bank" };
static const char *const placers[N_TENANTS] = { "placer/shop", "placer/bank" };

__attribute__((format(printf, 2, 3))) static void note(const struct trial *t, const char *format, ...)
{
	va_list args;
	va_start(args, format);
	if (t->log != NULL)
		vfprintf(t->log, format, args);
	va_end(args);
}

// ---- Commands ----

static void expect_all(struct trial *t, bool is_allowed, const char *author, struct change *changes, uint32_t n)
{
	if (site_apply(t->site, author, changes, n) != is_allowed)
		trial_fail(t, "the managers %s a command of \"%s\" %s", is_allowed ? "refuse" : "accept", author,
		           t->site->refusal.text);
	note(t, " (%s%s)", author[0] == '\0' ? "leader" : author, is_allowed ? "" : ", to be refused");
}

static void expect(struct trial *t, bool is_allowed, const char *author, struct change c)
{
	expect_all(t, is_allowed, author, &c, 1);
}

static struct change put_dip(struct trial *t, int dip, const struct model_dip *d, struct place at, enum move_step step)
{
	struct change c = test_put_dip(t->site->texts[dip], t->site->hosts[at.host].name, "");
	CHECK(text_format(c.dip.vm, sizeof c.dip.vm, "vm%u", d->vm));
	CHECK(text_format(c.dip.interface, sizeof c.dip.interface, "vnet%d", at.interface));
	memcpy(c.dip.mac, site_mac(d->mac).bytes, sizeof c.dip.mac);
	c.dip.move.step = (uint8_t)step;
	c.dip.move.takes_interface = step == MOVE_START || step == MOVE_PREPARE;
	note(t, " %s %s mac=%u %s/%s", t->site->texts[dip], c.dip.vm, d->mac, c.dip.host, c.dip.interface);
	return c;
}

// The hypervisor's hook speaks as its host.
static void hook(struct trial *t, int dip, struct place at, enum move_step step)
{
	expect(t, true, agents[at.host], put_dip(t, dip, &t->model.dips[dip], at, step));
}

static struct change put_policy(struct trial *t, int dip, int tenant, unsigned groups)
{
	static const char *const lists[1 << N_GROUPS] = { "", "g0", "g1", "g0 g1" };
	const char *name = tenant == NONE ? "" : site_tenants[tenant];
	note(t, " %s tenant=%s groups=%s", t->site->texts[dip], name, lists[groups]);
	return test_put_policy(t->site->texts[dip], name, lists[groups]);
}

static struct ip_prefix prefix_of(const struct trial *t, int address)
{
	return (struct ip_prefix){ .addr = t->site->addrs[address], .bits = t->site->is_ip6 ? 128 : 32 };
}

// Routes and interfaces are the world's, so the site gets them from the model.
static void follow_model(struct trial *t)
{
	for (int i = 0; i < N_DIPS; i++)
		t->site->routes[i] =
			t->site->network_follows && t->model.dips[i].state != VM_RUNNING ? NONE : t->model.dips[i].route;
	for (int i = 0; i < N_HOSTS; i++)
		t->site->hosts[i].interfaces = model_interfaces(&t->model, i);
	traffic_on_change(t);
}

void steps_settle(struct trial *t, uint32_t duration_s)
{
	t->has_just_moved = false;
	model_pass_time(&t->model, duration_s);
	follow_model(t);
	site_settle(t->site, duration_s);
}

// ---- VMs ----

// Like libvirt, it takes the lowest name that is free.
static struct place free_place(const struct model *m, int host)
{
	return (struct place){ host, __builtin_ctz(~model_interfaces(m, host)) };
}

static void stop_stale_vms(struct trial *t, struct place at)
{
	for (struct model_dip *d = t->model.dips; d < t->model.dips + N_DIPS; d++) {
		if (d->state == VM_LOST && d->place.host == at.host && d->place.interface == at.interface &&
		    d->abandoned_target == NONE) {
			d->state = VM_STOPPED;
			t->coverage->stale_interfaces++;
		}
	}
}

static void run_at(struct trial *t, struct model_dip *d, struct place at)
{
	if (d->state != VM_RUNNING)
		d->run = ++t->model.last_number;
	if (d->state == VM_DELETED || t->site->network_follows)
		d->route = at.host;
	d->state = VM_RUNNING;
	d->place = at;
	stop_stale_vms(t, at);
}

// Half of the VMs have a MAC address that follows from their DIP, as the VM before them had.
static void create_vm(struct trial *t, const struct step *s, int tenant)
{
	struct model_dip *d = &t->model.dips[s->dip];
	const unsigned groups = (unsigned)trial_pick(t, tenant == NONE ? 1 : 1 << N_GROUPS);
	struct change changes[2];
	d->vm = ++t->model.last_number;
	d->mac = trial_pick(t, 2) == 0 ? (unsigned)s->dip : N_DIPS + d->vm;
	run_at(t, d, free_place(&t->model, s->host));
	model_set_tenant(&t->model, s->dip, tenant, groups);
	changes[0] = put_dip(t, s->dip, d, d->place, MOVE_START);
	if (tenant != NONE)
		changes[1] = put_policy(t, s->dip, tenant, groups);
	expect_all(t, true, agents[s->host], changes, tenant != NONE ? 2 : 1);
}

static bool create(struct trial *t, const struct step *s)
{
	if (t->model.dips[s->dip].state != VM_DELETED || t->model.hosts[s->host] != HOST_UP)
		return false;
	create_vm(t, s, trial_pick(t, 5) == 0 ? NONE : s->tenant);
	return true;
}

static bool delete_vm(struct trial *t, const struct step *s)
{
	struct model_dip *d = &t->model.dips[s->dip];
	if (d->state == VM_DELETED)
		return false;
	note(t, " %s", t->site->texts[s->dip]);
	expect(t, true, OPERATOR, test_delete(OBJECT_DIP, t->site->texts[s->dip]));
	model_delete_dip(&t->model, s->dip);
	return true;
}

static bool reuse(struct trial *t, const struct step *s)
{
	const int tenant = t->model.dips[s->dip].tenant;
	if (t->model.hosts[s->host] != HOST_UP || !delete_vm(t, s))
		return false;
	t->coverage->reused_addresses += tenant != NONE && tenant != s->tenant;
	create_vm(t, s, s->tenant);
	return true;
}

static bool call_off(struct trial *t, const struct step *s)
{
	struct model_dip *d = &t->model.dips[s->dip];
	if (d->target.host == NONE)
		return false;
	if (t->model.hosts[d->target.host] == HOST_UP)
		hook(t, s->dip, d->target, MOVE_LEAVE);
	d->target.host = NONE;
	return true;
}

static bool stop(struct trial *t, const struct step *s)
{
	struct model_dip *d = &t->model.dips[s->dip];
	if (!model_is_served(&t->model, s->dip))
		return false;
	(void)call_off(t, s);
	hook(t, s->dip, d->place, MOVE_STOP);
	// The end of a VM that is still expected elsewhere looks like its move.
	d->state = d->abandoned_target == NONE ? VM_STOPPED : VM_LOST;
	return true;
}

static bool start(struct trial *t, const struct step *s)
{
	const struct model *m = &t->model;
	struct model_dip *d = &t->model.dips[s->dip];
	const int host = trial_pick(t, 2) == 0 ? d->place.host : s->host;
	if ((d->state != VM_STOPPED && d->state != VM_LOST) || m->hosts[host] != HOST_UP)
		return false;
	if (d->abandoned_target != NONE || (d->state == VM_LOST && host != d->place.host))
		steps_settle(t, 1); // until the other host has reported it missing
	t->coverage->starts_elsewhere += host != d->place.host;
	run_at(t, d, free_place(m, host));
	hook(t, s->dip, d->place, MOVE_START);
	return true;
}

// A copy of the domain names the same DIP. Its start fails, and the hypervisor reports its end.
static bool clone_vm(struct trial *t, const struct step *s)
{
	struct model_dip copy = t->model.dips[s->dip];
	const struct place at = free_place(&t->model, s->host);
	if (copy.state == VM_DELETED || t->model.hosts[s->host] != HOST_UP)
		return false;
	const bool keeps_name = trial_pick(t, 2) == 0 && model_is_served(&t->model, s->dip) && s->host != copy.place.host &&
	                        s->host != copy.target.host;
	if (!keeps_name)
		copy.vm = ++t->model.last_number;
	const bool is_attach = trial_pick(t, 2) == 0 && copy.state != VM_LOST; // which may replace a stale attachment
	if (keeps_name || is_attach)
		steps_settle(t, 1); // until the host has reported the original's port open
	expect(t, false, agents[s->host], put_dip(t, s->dip, &copy, at, is_attach ? MOVE_NONE : MOVE_START));
	expect(t, true, agents[s->host], put_dip(t, s->dip, &copy, at, MOVE_STOP));
	return true;
}

// A placer puts a free address of its own tenant on the interface of another tenant's VM.
static bool misplace(struct trial *t, const struct step *s)
{
	struct model_dip vm = t->model.dips[s->dip];
	const char *placer = placers[s->tenant];
	const int spare = trial_pick(t, N_DIPS);
	if (!model_is_served(&t->model, s->dip) || vm.tenant == NONE || vm.tenant == s->tenant ||
	    t->model.dips[spare].state != VM_DELETED)
		return false;
	if (trial_pick(t, 2) == 0)
		vm.vm = ++t->model.last_number;
	struct change changes[2] = { put_dip(t, spare, &vm, vm.place, trial_pick(t, 2) == 0 ? MOVE_START : MOVE_NONE) };
	changes[1] = put_policy(t, spare, s->tenant, 0);
	expect_all(t, false, placer, changes, 2);
	return true;
}

// ---- Moves ----

static bool prepare(struct trial *t, const struct step *s)
{
	struct model_dip *d = &t->model.dips[s->dip];
	if (!model_is_served(&t->model, s->dip) || d->target.host != NONE || s->host == d->place.host ||
	    t->model.hosts[s->host] != HOST_UP)
		return false;
	if (d->abandoned_target != NONE && d->abandoned_target != d->place.host)
		expect(t, true, OPERATOR, put_dip(t, s->dip, d, (struct place){ d->abandoned_target, 0 }, MOVE_LEAVE));
	d->abandoned_target = NONE;
	d->target = free_place(&t->model, s->host);
	stop_stale_vms(t, d->target);
	hook(t, s->dip, d->target, MOVE_PREPARE);
	return true;
}

static bool move(struct trial *t, const struct step *s)
{
	struct model_dip *d = &t->model.dips[s->dip];
	const struct place source = d->place;
	if (d->target.host == NONE || !model_is_served(&t->model, s->dip) || t->model.hosts[d->target.host] != HOST_UP)
		return false;
	steps_settle(t, 1);
	run_at(t, d, d->target);
	d->target.host = NONE;
	site_host_on_frame(&t->site->hosts[d->place.host], d->place.interface);
	hook(t, s->dip, source, MOVE_LEAVE);
	t->has_just_moved = true;
	return true;
}

// The old host also hands over a flow of another tenant's VIP.
static bool move_with_foreign_flow(struct trial *t, const struct step *s)
{
	const struct model_vip *v = &t->model.vips[s->vip];
	const struct leg leg = { .local = { s->dip, SERVICE_PORT },
		                     .remote = { FRIEND, FIRST_CLIENT_PORT - 2 - t->step_idx },
		                     .is_tcp = true };
	const struct flow_record flow = { .remote = t->site->addrs[FRIEND],
		                              .vip = t->site->addrs[FIRST_VIP + s->vip],
		                              .dip_port = be16_from(SERVICE_PORT),
		                              .vip_port = be16_from(ENDPOINT_PORT),
		                              .remote_port = be16_from(leg.remote.port),
		                              .protocol = IP_PROTO_TCP,
		                              .state = FLOW_ESTABLISHED };
	if (v->tenant == t->model.dips[s->dip].tenant || has_bit(v->ever_listed, s->dip))
		return false;
	t->site->extra_flow = &flow;
	const bool has_moved = move(t, s);
	t->site->extra_flow = NULL;
	if (has_moved)
		traffic_check_made_up(t, &leg);
	return has_moved;
}

// Long enough for the old hosts of moves to forget them.
static bool wait_a_minute(struct trial *t, const struct step *s)
{
	steps_settle(t, 1);
	steps_settle(t, 61);
	return true;
}

// ---- Hosts ----

static void mark_gone(struct trial *t, int host, enum host_silence silence)
{
	note(t, " host%d silence=%d", host, silence);
	expect(t, true, LEADER,
	       (struct change){ .key = object_key_of_name(OBJECT_HOST_GONE, t->site->hosts[host].name),
	                        .mark.silence = silence });
}

static void put_standing(struct trial *t, int host, enum revocation_status state)
{
	struct standing standing = { .state = state };
	CHECK(identity_parse(agents[host], &standing.who, NULL) == 0);
	standing.id = identity_id(&standing.who);
	expect(t, true, OPERATOR,
	       (struct change){ .key = object_key_of(OBJECT_STANDING, &standing), .standing = standing });
}

static void power_off(struct trial *t, int host)
{
	site_host_stop(&t->site->hosts[host]);
	t->model.hosts[host] = HOST_OFF;
	for (int i = 0; i < N_DIPS; i++) {
		struct model_dip *d = &t->model.dips[i];
		if (d->target.host == host) {
			d->abandoned_target = host;
			d->target.host = NONE;
		}
		if (d->state == VM_RUNNING && d->place.host == host) {
			(void)call_off(t, &(struct step){ .dip = i });
			d->state = VM_LOST;
		}
	}
}

// If the old host fails before it has handed over, the new one waits MOVE_EARLY_US for its flows, and begins none of SNAT.
static bool crash(struct trial *t, const struct step *s)
{
	if (t->model.hosts[s->host] != HOST_UP)
		return false;
	if (t->has_just_moved)
		steps_settle(t, 1);
	power_off(t, s->host);
	mark_gone(t, s->host, trial_pick(t, 2) == 0 ? HOST_SILENT : HOST_DEAD);
	return true;
}

// A revoked host boots with a new key.
static bool boot(struct trial *t, const struct step *s)
{
	struct site_host *h = &t->site->hosts[s->host];
	if (t->model.hosts[s->host] == HOST_UP)
		return false;
	note(t, " %s", h->name);
	if (t->model.hosts[s->host] == HOST_REVOKED) {
		power_off(t, s->host);
		put_standing(t, s->host, STANDING_ADMITTED);
		h->is_revoked = false;
	}
	t->model.hosts[s->host] = HOST_UP;
	site_host_start(h, false);
	expect(t, true, LEADER, test_delete(OBJECT_HOST_GONE, h->name));
	return true;
}

static bool restart_agent(struct trial *t, const struct step *s)
{
	if (t->model.hosts[s->host] != HOST_UP)
		return false;
	note(t, " host%d", s->host);
	site_host_stop(&t->site->hosts[s->host]);
	site_host_start(&t->site->hosts[s->host], true);
	return true;
}

// The host then claims the VMs that it expects, although they run on where they are.
static bool revoke_key(struct trial *t, const struct step *s)
{
	struct site_host *h = &t->site->hosts[s->host];
	if (t->model.hosts[s->host] != HOST_UP)
		return false;
	const char *agent = agents[s->host];
	put_standing(t, s->host, STANDING_REVOKED);
	note(t, " %s", h->name);
	t->model.hosts[s->host] = HOST_REVOKED;
	h->is_revoked = true;
	for (int i = 0; i < N_DIPS; i++) {
		struct model_dip *d = &t->model.dips[i];
		if (d->target.host == s->host) {
			steps_settle(t, 1);
			site_host_on_frame(h, d->target.interface);
			expect(t, false, agent, put_dip(t, i, d, d->target, MOVE_SWITCH));
		}
		if (d->target.host == s->host || d->place.host == s->host)
			(void)call_off(t, &(struct step){ .dip = i });
	}
	return true;
}

// ---- VIPs ----

static void add_endpoint(const struct trial *t, struct vip_config *config, uint8_t protocol, const struct model_vip *v)
{
	const struct access_rule only_friend = { .prefix = prefix_of(t, FRIEND), .allows = true };
	struct endpoint *e = test_add_endpoint(config, protocol, ENDPOINT_PORT, 0, t->site->texts[0], SERVICE_PORT);
	e->dips = memory_resize(e->dips, N_DIPS, sizeof *e->dips);
	e->n_dips = 0;
	for (int i = 0; i < N_DIPS; i++)
		if (has_bit(v->dips[ROLE_ENDPOINT], i))
			e->dips[e->n_dips++] = (struct endpoint_dip){ .dip = t->site->addrs[i], .port = SERVICE_PORT, .weight = 1 };
	e->n_access = v->has_list;
	e->access = memory_copy(&only_friend, sizeof only_friend);
}

static struct change put_vip(const struct trial *t, int vip, const struct model_vip *v)
{
	const struct access_rule only_friend = { .prefix = prefix_of(t, FRIEND), .allows = true };
	struct vip_config *config = test_empty_vip(t->site->texts[FIRST_VIP + vip]);
	note(t, " %s tenant=%s endpoint=%#x snat=%#x vm=%#x list=%d", t->site->texts[FIRST_VIP + vip],
	     site_tenants[v->tenant], v->dips[ROLE_ENDPOINT], v->dips[ROLE_SNAT], v->dips[ROLE_WHOLE], v->has_list);
	CHECK(text_copy(config->tenant, sizeof config->tenant, site_tenants[v->tenant]));
	config->drain_s = DRAIN_S;
	if (v->dips[ROLE_ENDPOINT] != 0) {
		add_endpoint(t, config, IP_PROTO_TCP, v);
		add_endpoint(t, config, IP_PROTO_UDP, v);
	}
	config->snat_dips = memory_resize(config->snat_dips, N_DIPS, sizeof *config->snat_dips);
	for (int i = 0; i < N_DIPS; i++)
		if (has_bit(v->dips[ROLE_SNAT], i))
			config->snat_dips[config->n_snat_dips++] = t->site->addrs[i];
	if (config->n_snat_dips > 0)
		config->snat = (struct snat_policy){ .range_size = 128,
			                                 .first_port = FIRST_SNAT_PORT,
			                                 .prealloc_ports = 128,
			                                 .max_ports_per_dip = 128,
			                                 .idle_s = 3600 };
	if (v->dips[ROLE_WHOLE] != 0)
		config->vm = (struct vip_vm){ .dip = t->site->addrs[__builtin_ctz(v->dips[ROLE_WHOLE])],
			                          .n_access = v->has_list,
			                          .access = memory_copy(&only_friend, sizeof only_friend) };
	if (v->opens_admin_port) {
		note(t, " open=%d", ADMIN_PORT);
		test_add_open(config, "in tcp 22 from anywhere");
		test_add_open(config, "in udp 22 from anywhere");
	}
	return test_put_vip(config);
}

// The DIPs that a tenant may list: its own, those without a tenant, and those that the VIP has in this role already.
static unsigned listable_dips(const struct model *m, int vip, int tenant, enum role role)
{
	unsigned dips = m->vips[vip].dips[role];
	for (int i = 0; i < N_DIPS; i++)
		if (m->dips[i].tenant == tenant || m->dips[i].tenant == NONE)
			dips |= 1u << i;
	return dips;
}

static void write_vip(struct trial *t, int vip, const struct model_vip *next, bool is_operator)
{
	bool is_allowed = true;
	for (enum role role = 0; !is_operator && role < N_ROLES; role++)
		is_allowed &= (next->dips[role] & ~listable_dips(&t->model, vip, next->tenant, role)) == 0;
	expect(t, is_allowed, is_operator ? OPERATOR : tenants[next->tenant], put_vip(t, vip, next));
	if (is_allowed)
		model_put_vip(&t->model, vip, next, is_operator);
}

static bool apply_vip(struct trial *t, const struct step *s)
{
	const struct model *m = &t->model;
	const int owner = m->vips[s->vip].tenant;
	struct model_vip next = { .tenant = owner != NONE ? owner : s->tenant, .has_list = trial_pick(t, 4) == 0 };
	const bool is_operator = trial_pick(t, 3) == 0;
	const unsigned choice = listable_dips(m, s->vip, next.tenant, ROLE_ENDPOINT) | 1u << s->dip;
	bool is_whole = trial_pick(t, 3) == 0;
	for (int i = 0; i < N_VIPS; i++) // a DIP has one whole VIP at most
		is_whole &= i == s->vip || !has_bit(m->vips[i].dips[ROLE_WHOLE], s->dip);
	if (is_whole) {
		next.dips[ROLE_WHOLE] = 1u << s->dip;
		next.opens_admin_port = trial_pick(t, 2) == 0;
	} else {
		next.dips[ROLE_ENDPOINT] = choice & (unsigned)trial_pick(t, 1 << N_DIPS);
		next.dips[ROLE_SNAT] = choice & (unsigned)trial_pick(t, 1 << N_DIPS);
		if ((next.dips[ROLE_ENDPOINT] | next.dips[ROLE_SNAT]) == 0)
			next.dips[ROLE_ENDPOINT] = choice;
	}
	write_vip(t, s->vip, &next, is_operator);
	return true;
}

static bool change_list(struct trial *t, const struct step *s)
{
	struct model_vip next = t->model.vips[s->vip];
	if (next.tenant == NONE)
		return false;
	next.has_list = !next.has_list;
	write_vip(t, s->vip, &next, false);
	return true;
}

static bool delete_vip(struct trial *t, const struct step *s)
{
	struct model_vip *v = &t->model.vips[s->vip];
	if (v->tenant == NONE)
		return false;
	note(t, " %s", t->site->texts[FIRST_VIP + s->vip]);
	expect(t, true, tenants[v->tenant], test_delete(OBJECT_VIP, t->site->texts[FIRST_VIP + s->vip]));
	*v = (struct model_vip){ .tenant = NONE };
	traffic_on_change(t);
	return true;
}

static bool give_vip_away(struct trial *t, const struct step *s)
{
	return t->model.vips[s->vip].tenant != s->tenant && delete_vip(t, s) && apply_vip(t, s);
}

// ---- Rules ----

static void write_group(struct trial *t, int tenant, int group, unsigned rules)
{
	char text[RULE_TEXT_BYTES];
	struct change c = test_put_group(site_tenants[tenant], group == 0 ? "g0" : "g1", "");
	note(t, " g%d:", group);
	for (int i = 0; i < N_RULES; i++) {
		const struct model_rule *r = &model_rules[i];
		if (!has_bit(rules, i))
			continue;
		struct group_rule rule = test_rule(r->peer == GROUP_0_PEER ? "in any from group g0" : "in any from anywhere");
		rule.direction = r->is_in ? RULE_IN : RULE_OUT;
		if (r->has_tcp != r->has_udp)
			rule.traffic.protocol = r->has_tcp ? IP_PROTO_TCP : IP_PROTO_UDP;
		rule.traffic.first_port = r->first_port;
		rule.traffic.last_port = r->last_port;
		rule.traffic.peers.is_set = r->peer >= 0;
		if (r->peer >= 0)
			rule.traffic.peers.prefix = prefix_of(t, r->peer);
		test_add_rule(c.group, rule);
		note(t, " %s;", group_rule_format(&rule, text));
	}
	expect(t, true, tenants[tenant], c);
	t->model.rules[tenant][group] = rules;
}

static bool change_rules(struct trial *t, const struct step *s)
{
	const int group = trial_pick(t, N_GROUPS);
	write_group(t, s->tenant, group, (unsigned)trial_pick(t, 1 << N_RULES));
	return true;
}

// A tenant changes the groups of its own VMs. An operator also changes their tenant.
static bool change_policy(struct trial *t, const struct step *s)
{
	const struct model_dip *d = &t->model.dips[s->dip];
	const int tenant = trial_pick(t, 8) == 0 ? NONE : s->tenant;
	const unsigned groups = (unsigned)trial_pick(t, tenant == NONE ? 1 : 1 << N_GROUPS);
	const bool is_operator = trial_pick(t, 3) == 0 || tenant == NONE || d->tenant == NONE;
	const bool is_allowed = is_operator || d->tenant == tenant;
	if (d->state == VM_DELETED)
		return false;
	const struct change c = put_policy(t, s->dip, tenant, groups);
	const enum firewall firewall = tenant != NONE && groups == 0 ? (enum firewall)trial_pick(t, 3) : FIREWALL_UNNAMED;
	c.policy->firewall = firewall;
	note(t, " firewall=%d", firewall);
	expect(t, is_allowed, is_operator ? OPERATOR : tenants[tenant], c);
	if (is_allowed)
		model_set_tenant(&t->model, s->dip, tenant, groups);
	if (is_allowed && firewall != FIREWALL_UNNAMED)
		t->model.dips[s->dip].is_opened = firewall == FIREWALL_OPEN;
	return true;
}

static bool change_leader(struct trial *t, const struct step *s)
{
	if (s->host != 0) // it takes as long as ten other steps
		return false;
	site_change_leader(t->site);
	return true;
}

// ---- All steps ----

// A step that is seldom possible has a high weight.
static const struct {
	const char *name;
	bool (*take)(struct trial *t, const struct step *s);
	unsigned weight;
} kinds[] = {
	{ "create", create, 40 },
	{ "stop", stop, 8 },
	{ "start", start, 50 },
	{ "clone", clone_vm, 3 },
	{ "delete", delete_vm, 3 },
	{ "reuse", reuse, 4 },
	{ "misplace", misplace, 30 },
	{ "prepare", prepare, 20 },
	{ "call off", call_off, 4 },
	{ "move", move, 25 },
	{ "move with a foreign flow", move_with_foreign_flow, 25 },
	{ "wait", wait_a_minute, 1 },
	{ "crash", crash, 2 },
	{ "boot", boot, 40 },
	{ "restart agent", restart_agent, 2 },
	{ "revoke key", revoke_key, 2 },
	{ "apply VIP", apply_vip, 10 },
	{ "change list", change_list, 3 },
	{ "delete VIP", delete_vip, 2 },
	{ "give VIP away", give_vip_away, 5 },
	{ "change rules", change_rules, 8 },
	{ "change policy", change_policy, 8 },
	{ "change leader", change_leader, 1 },
};

static_assert(sizeof kinds / sizeof *kinds == N_STEP_KINDS, "each kind is counted");

const char *step_name(int kind)
{
	return kinds[kind].name;
}

void steps_begin(struct trial *t)
{
	for (int tenant = 0; tenant < N_TENANTS; tenant++)
		for (int group = 0; group < N_GROUPS; group++)
			write_group(t, tenant, group, (1u << N_RULES) - 1);
}

struct step step_draw(struct random *r)
{
	struct step s = { .seed = random_next(r) };
	uint64_t total = 0;
	for (int i = 0; i < N_STEP_KINDS; i++)
		total += kinds[i].weight;
	for (uint64_t at = random_below(r, total); at >= kinds[s.kind].weight; s.kind++)
		at -= kinds[s.kind].weight;
	s.dip = (int)random_below(r, N_DIPS);
	s.vip = (int)random_below(r, N_VIPS);
	s.host = (int)random_below(r, N_HOSTS);
	s.tenant = (int)random_below(r, N_TENANTS);
	s.is_batched = random_below(r, 4) == 0;
	s.is_snapshot = random_below(r, 16) == 0;
	return s;
}

bool step_take(struct trial *t, const struct step *s)
{
	t->random = random_make(s->seed, 0);
	note(t, "second %u: %s", t->model.now_s, step_name(s->kind));
	const bool is_taken = kinds[s->kind].take(t, s);
	note(t, "\n");
	if (is_taken)
		follow_model(t);
	t->coverage->steps[s->kind] += is_taken;
	return is_taken;
}
