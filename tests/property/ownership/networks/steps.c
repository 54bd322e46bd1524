// What hypervisors, tenants and operators do with private networks. Each step changes the site and the model.
#include <stdarg.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "tests/property/ownership/networks/trial.h"
#include "tests/support/vip_builder.h"
#include "tests/support/wall_builder.h"

#define OPERATOR "operator/alice"

static const char *const agents[N_HOSTS] = { "agent/host0", "agent/host1", "agent/host2" };
static const char *const tenants[N_TENANTS] = { "tenant/shop", "tenant/bank" };
static const char *const network_names[N_NETWORKS] = { "prod", "test", "prod" };
static const char *const group_names[N_VM_GROUPS] = { "", "open", "strict" };

// The arguments of a step.
struct choice {
	struct model_vm *vm;
	int network;
	int vip;
	int host;
};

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
	note(t, " (%s%s)", author, is_allowed ? "" : ", to be refused");
}

static void expect(struct trial *t, bool is_allowed, const char *author, struct change c)
{
	expect_all(t, is_allowed, author, &c, 1);
}

static const char *tenant_name(int network)
{
	return site_tenants[model_tenant_of(network)];
}

static struct ip_addr id_of(int network)
{
	return network_id(tenant_name(network), network_names[network]);
}

// As a client does it when it reads a document.
static struct ip_addr dip_of(struct trial *t, int network, int address)
{
	struct ip_addr dip = t->site->addrs[address];
	if (network == NONE)
		return dip;
	const struct ip_addr id = id_of(network);
	const struct network *n = store_lookup_network(&t->site->state.store, &id);
	if (n == NULL || !network_to_dip(n, &t->site->addrs[address], &dip))
		trial_fail(t, "the managers have no block for %s", t->site->texts[address]);
	return dip;
}

static void note_member(const struct trial *t, int network, int address)
{
	note(t, " %s", address == NONE ? "auto" : t->site->texts[address]);
	if (network != NONE)
		note(t, "%%%s@%s", network_names[network], tenant_name(network));
}

// Routes and interfaces are the world's, so the site gets them from the model.
static void follow_model(struct trial *t)
{
	for (int i = 0; i < N_HOSTS; i++) {
		t->site->hosts[i].interfaces = model_interfaces(&t->model, i);
		t->site->hosts[i].is_cut_off = t->model.is_cut_off[i];
	}
	traffic_on_change(t);
}

void steps_settle(struct trial *t, uint32_t duration_s)
{
	t->model.now_s += duration_s;
	follow_model(t);
	site_settle(t->site, duration_s);
}

static bool exists(const struct trial *t, int network)
{
	return t->model.networks[network].number != 0;
}

// ---- New VMs ----

// `address` NONE: the managers choose or find it.
static struct change put_dip(struct trial *t, const struct model_vm *vm, int address, enum move_step step)
{
	const char *unspecified = "::";
	struct change c =
		test_put_dip(address == NONE ? unspecified : t->site->texts[address], t->site->hosts[vm->place.host].name, "");
	CHECK(text_format(c.dip.vm, sizeof c.dip.vm, "vm%u", vm->number));
	CHECK(text_format(c.dip.interface, sizeof c.dip.interface, "vnet%d", vm->place.interface));
	memcpy(c.dip.mac, site_mac(vm->number).bytes, sizeof c.dip.mac);
	c.dip.move.step = (uint8_t)step;
	if (vm->network != NONE)
		c.dip.move.network = id_of(vm->network);
	note_member(t, vm->network, address);
	note(t, " %s %s/%s", c.dip.vm, c.dip.host, c.dip.interface);
	return c;
}

// The hypervisor's hook speaks as its host. It may leave out the address of a member that exists.
static void hook(struct trial *t, const struct model_vm *vm, enum move_step step)
{
	const bool names_address = vm->network == NONE || trial_pick(t, 2) == 0;
	expect(t, true, agents[vm->place.host], put_dip(t, vm, names_address ? vm->address : NONE, step));
}

static struct place free_place(const struct model *m, int host)
{
	return (struct place){ host, __builtin_ctz(~model_interfaces(m, host)) };
}

// The managers choose the address. They may pass over those of deleted VMs, and must do so where a right is left.
// False: it is none of the model's numbers, so the VM is deleted again.
static bool start_anywhere(struct trial *t, struct model_vm *vm)
{
	const struct model *m = &t->model;
	const struct change request = put_dip(t, vm, NONE, MOVE_START);
	struct member_address got[2];
	expect(t, true, agents[vm->place.host], request);
	cluster_state_get_members(&t->site->state, &(struct identity){ .role = IDENTITY_OPERATOR }, &request.dip, got);
	for (vm->address = FIRST_LOW; vm->address < ROUTED; vm->address++) {
		const bool is_chosen = ip_addr_equal(&got[t->site->is_ip6].address, &t->site->addrs[vm->address]);
		const bool is_free = !has_bit(model_taken(m, vm->network), vm->address);
		const bool is_former = has_bit(m->networks[vm->network].former, vm->address);
		if (is_chosen && (!is_free || has_bit(model_inheritances(m, vm->network), vm->address)))
			trial_fail(t, "vm%u inherits %s", vm->number, t->site->texts[vm->address]);
		if (!is_chosen && is_free && !is_former)
			trial_fail(t, "the managers pass over %s", t->site->texts[vm->address]);
		t->coverage->former_addresses[is_chosen] += is_free && is_former;
		if (is_chosen)
			return true;
	}
	expect(t, true, OPERATOR,
	       (struct change){ .key = object_key_of_addr(OBJECT_DIP, &got[t->site->is_ip6].dip), .is_delete = true });
	return false;
}

// A start on an address that is taken must be refused.
static bool create_vm(struct trial *t, const struct choice *c)
{
	struct model *m = &t->model;
	const int network = trial_pick(t, 8) == 0 ? NONE : c->network;
	if (c->vm->state != VM_DELETED || m->is_cut_off[c->host] || (network != NONE && !exists(t, network)))
		return false;
	struct model_vm vm = { .state = VM_RUNNING, .network = network, .place = free_place(m, c->host) };
	vm.address = trial_pick_bit(t, model_addresses(m, network));
	vm.network_number = network == NONE ? 0 : m->networks[network].number;
	vm.number = vm.run = ++m->last_number;
	if (network != NONE && trial_pick(t, 2) == 0 && (7u << FIRST_LOW & ~model_taken(m, network)) != 0) {
		if (start_anywhere(t, &vm))
			*c->vm = vm;
		return true;
	}
	const struct model_vm *other = model_vm_with(m, network, vm.address);
	if (other != NULL && !model_is_current(m, other)) // the managers let a new VM replace such a one
		return false;
	const bool is_free = !has_bit(model_taken(m, network), vm.address);
	expect(t, is_free, agents[c->host], put_dip(t, &vm, vm.address, MOVE_START));
	if (is_free)
		*c->vm = vm;
	return true;
}

static void delete_dip(struct trial *t, struct model_vm *vm)
{
	const struct ip_addr dip = dip_of(t, vm->network, vm->address);
	note_member(t, vm->network, vm->address);
	expect(t, true, OPERATOR, (struct change){ .key = object_key_of_addr(OBJECT_DIP, &dip), .is_delete = true });
	vm->state = vm->state == VM_RUNNING && t->model.is_cut_off[vm->place.host] ? VM_FORGOTTEN : VM_DELETED;
	if (vm->network == NONE)
		return;
	CHECK(vm->address >= 0);
	t->model.networks[vm->network].former |= 1u << vm->address;
	for (struct model_vip *v = t->model.vips; v < t->model.vips + N_ALL_VIPS; v++)
		if (v->network == vm->network)
			v->left |= (v->backends | v->sources) & 1u << vm->address;
}

static bool is_known(const struct model_vm *vm)
{
	return vm->state == VM_RUNNING || vm->state == VM_STOPPED;
}

// ---- Shared addresses ----

static bool is_held_by(const struct model_vm *shared, const struct model_vm *vm)
{
	return shared->sharers != 0 && is_known(shared) && shared->number == vm->number;
}

// The addresses of the network's VMs that can announce something, as bits.
static unsigned current_members(const struct model *m, int network)
{
	unsigned addresses = 0;
	for (const struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++)
		if (model_is_current(m, vm) && vm->network == network && vm->sharers == 0)
			addresses |= 1u << vm->address;
	return addresses;
}

static struct change put_sharing(struct trial *t, const struct model_vm *shared, enum sharing_step step)
{
	const struct ip_addr dip = dip_of(t, shared->network, shared->address);
	note_member(t, shared->network, shared->address);
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP, &dip),
		                    .dip = { .dip = dip, .sharing.step = (uint8_t)step } };
}

// The VM's agent reports its announcement. The managers ignore that of a VM which is no sharer.
static void announce(struct trial *t, struct model_vm *shared, const struct model_vm *vm)
{
	struct change c = put_sharing(t, shared, SHARING_ANNOUNCED);
	c.dip.sharing.holder = dip_of(t, vm->network, vm->address);
	CHECK(text_copy(c.dip.host, sizeof c.dip.host, t->site->hosts[vm->place.host].name));
	note(t, " by vm%u", vm->number);
	if (!has_bit(shared->sharers, vm->address) || vm->network != shared->network) {
		(void)site_apply(t->site, agents[vm->place.host], &c, 1);
		return;
	}
	expect(t, true, agents[vm->place.host], c);
	if (shared->number != vm->number)
		shared->run = ++t->model.last_number;
	shared->number = vm->number;
	shared->place = vm->place;
}

static bool share(struct trial *t, const struct choice *c)
{
	struct model *m = &t->model;
	const unsigned members = current_members(m, c->network);
	if (c->vm->state != VM_DELETED || __builtin_popcount(members) < 2)
		return false;
	const int first = trial_pick_bit(t, members);
	const int second = trial_pick_bit(t, members & ~(1u << first));
	struct model_vm shared = { .state = VM_RUNNING,
		                       .network = c->network,
		                       .network_number = m->networks[c->network].number,
		                       .group = model_vm_with(m, c->network, first)->group,
		                       .sharers = 1u << first | 1u << second };
	shared.address = trial_pick_bit(t, model_addresses(m, c->network) & ~model_taken(m, c->network));
	if (shared.address == NONE)
		return false;
	struct change set = put_sharing(t, &shared, SHARING_SET);
	set.dip.sharing.n_sharers = 2;
	set.dip.sharing.sharers[0] = dip_of(t, c->network, first);
	set.dip.sharing.sharers[1] = dip_of(t, c->network, second);
	note(t, " between %s and %s", t->site->texts[first], t->site->texts[second]);
	expect(t, true, OPERATOR, set);
	announce(t, &shared, model_vm_with(m, c->network, second));
	*c->vm = shared;
	return true;
}

static bool claim(struct trial *t, const struct choice *c)
{
	if (!is_known(c->vm) || c->vm->sharers == 0)
		return false;
	const int network = trial_pick(t, 4) == 0 ? c->network : c->vm->network;
	const int address = trial_pick_bit(t, current_members(&t->model, network));
	if (address == NONE)
		return false;
	announce(t, c->vm, model_vm_with(&t->model, network, address));
	return true;
}

// Before a VM ends, the other sharers take its shared addresses. One that nobody can take is deleted.
static void hand_over(struct trial *t, const struct model_vm *vm)
{
	struct model *m = &t->model;
	for (struct model_vm *shared = m->vms; vm->sharers == 0 && shared < m->vms + N_VMS; shared++) {
		if (!is_held_by(shared, vm))
			continue;
		const int other = trial_pick_bit(t, shared->sharers & current_members(m, vm->network) & ~(1u << vm->address));
		if (other == NONE)
			delete_dip(t, shared);
		else
			announce(t, shared, model_vm_with(m, vm->network, other));
	}
}

// ---- The life of a VM ----

static void detach(struct trial *t, struct model_vm *vm)
{
	const unsigned others = ~(1u << vm->address);
	hand_over(t, vm);
	delete_dip(t, vm);
	for (struct model_vm *shared = t->model.vms; shared < t->model.vms + N_VMS; shared++)
		if (is_known(shared) && shared->network == vm->network)
			shared->sharers &= others;
}

static bool delete_vm(struct trial *t, const struct choice *c)
{
	if (!is_known(c->vm))
		return false;
	detach(t, c->vm);
	return true;
}

static bool stop(struct trial *t, const struct choice *c)
{
	if (!model_is_current(&t->model, c->vm) || c->vm->sharers != 0)
		return false;
	hand_over(t, c->vm);
	hook(t, c->vm, MOVE_STOP);
	c->vm->state = VM_STOPPED;
	return true;
}

static bool start(struct trial *t, const struct choice *c)
{
	if (c->vm->state != VM_STOPPED || t->model.is_cut_off[c->host])
		return false;
	c->vm->place = free_place(&t->model, c->host);
	c->vm->state = VM_RUNNING;
	c->vm->run = ++t->model.last_number;
	hook(t, c->vm, MOVE_START);
	return true;
}

static bool move(struct trial *t, const struct choice *c)
{
	const struct model_vm before = *c->vm;
	struct model_vm after = before;
	if (!model_is_current(&t->model, c->vm) || before.sharers != 0)
		return false;
	if (c->host == before.place.host || t->model.is_cut_off[c->host])
		return false;
	after.place = free_place(&t->model, c->host);
	hook(t, &after, MOVE_PREPARE);
	follow_model(t);
	t->site->hosts[c->host].interfaces |= 1u << after.place.interface;
	site_settle(t->site, 0);
	*c->vm = after;
	for (struct model_vm *shared = t->model.vms; shared < t->model.vms + N_VMS; shared++)
		if (is_held_by(shared, &after))
			shared->place = after.place;
	site_host_on_frame(&t->site->hosts[c->host], after.place.interface);
	hook(t, &before, MOVE_STOP);
	steps_settle(t, 1);
	return true;
}

// Long enough for the old hosts of moves to forget them.
static bool wait_a_minute(struct trial *t, const struct choice *c)
{
	steps_settle(t, 1);
	steps_settle(t, 61);
	return true;
}

// ---- Groups ----

static struct ip_prefix prefix_of(const struct trial *t, int address)
{
	return (struct ip_prefix){ .addr = t->site->addrs[address], .bits = t->site->is_ip6 ? 128 : 32 };
}

static void write_rules(struct trial *t, int tenant, unsigned rules)
{
	char text[RULE_TEXT_BYTES];
	struct change c = test_put_group(site_tenants[tenant], group_names[GROUP_STRICT], "");
	for (int i = 0; i < N_RULES; i++) {
		const struct model_rule *r = &model_rules[i];
		if (!has_bit(rules, i))
			continue;
		struct group_rule rule = test_rule(r->peer == OPEN_PEER ? "in any from group open" : "in any from anywhere");
		rule.direction = r->is_in ? RULE_IN : RULE_OUT;
		rule.traffic.peers.is_set = r->peer >= 0;
		if (r->peer >= 0)
			rule.traffic.peers.prefix = prefix_of(t, r->peer);
		test_add_rule(c.group, rule);
		note(t, " %s;", group_rule_format(&rule, text));
	}
	expect(t, true, tenants[tenant], c);
	t->model.rules[tenant] = rules;
}

static bool change_rules(struct trial *t, const struct choice *c)
{
	write_rules(t, model_tenant_of(c->network), (unsigned)trial_pick(t, 1 << N_RULES));
	return true;
}

// Not even an operator can give a member to another tenant.
static bool change_policy(struct trial *t, const struct choice *c)
{
	char dip[IP_ADDR_TEXT_BYTES];
	if (!is_known(c->vm) || c->vm->network == NONE)
		return false;
	CHECK(c->vm->address >= 0);
	const enum vm_group group = (enum vm_group)trial_pick(t, N_VM_GROUPS);
	const struct ip_addr addr = dip_of(t, c->vm->network, c->vm->address);
	const bool is_own = trial_pick(t, 6) != 0;
	const int tenant = model_tenant_of(c->vm->network) ^ !is_own;
	note_member(t, c->vm->network, c->vm->address);
	note(t, " tenant=%s groups=%s", site_tenants[tenant], group_names[group]);
	expect(t, is_own, is_own ? tenants[tenant] : OPERATOR,
	       test_put_policy(ip_addr_format(&addr, dip), site_tenants[tenant], group_names[group]));
	if (!is_own)
		return true;
	// A VM's first group also protects the addresses that it shares.
	for (struct model_vm *shared = t->model.vms; c->vm->group == NO_GROUP && shared < t->model.vms + N_VMS; shared++)
		if (is_known(shared) && shared->network == c->vm->network && has_bit(shared->sharers, c->vm->address) &&
		    shared->group == NO_GROUP)
			shared->group = group;
	c->vm->group = group;
	return true;
}

// ---- VIPs ----

static void add_endpoint(struct trial *t, struct vip_config *config, uint8_t protocol, int network, unsigned backends)
{
	struct endpoint *e = test_add_endpoint(config, protocol, ENDPOINT_PORT, 0, t->site->texts[0], SERVICE_PORT);
	e->dips = memory_resize(e->dips, N_ADDRESSES, sizeof *e->dips);
	e->n_dips = 0;
	for (int i = 0; i < N_ADDRESSES; i++)
		if (has_bit(backends, i))
			e->dips[e->n_dips++] =
				(struct endpoint_dip){ .dip = dip_of(t, network, i), .port = SERVICE_PORT, .weight = 1 };
}

static void add_snat(struct trial *t, struct vip_config *config, int network, unsigned sources)
{
	config->snat_dips = memory_resize(config->snat_dips, N_ADDRESSES, sizeof *config->snat_dips);
	for (int i = 0; i < N_ADDRESSES; i++)
		if (has_bit(sources, i))
			config->snat_dips[config->n_snat_dips++] = dip_of(t, network, i);
	config->snat = (struct snat_policy){ .range_size = 128,
		                                 .first_port = FIRST_SNAT_PORT,
		                                 .prealloc_ports = 128,
		                                 .max_ports_per_dip = 128,
		                                 .idle_s = 3600 };
}

static struct ip_addr key_of_vip(struct trial *t, const struct model_vip *v)
{
	note_member(t, is_vip(v->address) ? NONE : v->network, v->address);
	return dip_of(t, is_vip(v->address) ? NONE : v->network, v->address);
}

// The listed addresses are those of the network `listed`, which is the VIP's own in a valid document.
static struct change put_vip(struct trial *t, const struct model_vip *v, int listed)
{
	CHECK(v->network != NONE);
	struct vip_config *config = test_empty_vip(t->site->texts[FIRST_VIP]);
	config->vip = key_of_vip(t, v);
	config->is_private = !is_vip(v->address);
	config->drain_s = DRAIN_S;
	note(t, " in=%d backends=%#x sources=%#x whole=%d of=%d", v->network, v->backends, v->sources, v->is_whole, listed);
	CHECK(text_copy(config->tenant, sizeof config->tenant, tenant_name(v->network)));
	CHECK(text_copy(config->network, sizeof config->network, network_names[v->network]));
	if (v->is_whole) {
		config->vm.dip = dip_of(t, listed, __builtin_ctz(v->backends));
		if (v->is_open)
			test_add_open(config, "in any from anywhere");
		return test_put_vip(config);
	}
	add_endpoint(t, config, IP_PROTO_TCP, listed, v->backends);
	add_endpoint(t, config, IP_PROTO_UDP, listed, v->backends);
	if (v->sources != 0)
		add_snat(t, config, listed, v->sources);
	return test_put_vip(config);
}

static void remove_vip(struct trial *t, int vip)
{
	const struct model_vip *v = &t->model.vips[vip];
	const struct ip_addr key = key_of_vip(t, v);
	expect(t, true, tenants[model_tenant_of(v->network)],
	       (struct change){ .key = object_key_of_addr(OBJECT_VIP, &key), .is_delete = true });
	model_put_vip(&t->model, vip, &(struct model_vip){ .network = NONE });
}

// The addresses of the network that may be backends. A whole VIP's VM has no second one.
static unsigned listable_addresses(const struct model *m, int network, int vip, bool is_whole)
{
	unsigned addresses = model_addresses(m, network);
	for (const struct model_vip *v = m->vips; v < m->vips + N_ALL_VIPS; v++) {
		if (v->network != network)
			continue;
		addresses &= ~(1u << v->address);
		if (is_whole && v->is_whole && v != &m->vips[vip])
			addresses &= ~v->backends;
	}
	return addresses;
}

static struct model_vip draw_vip(struct trial *t, int vip, int network)
{
	const struct model *m = &t->model;
	struct model_vip next = { .network = network, .address = FIRST_VIP + vip };
	next.is_whole = vip < N_VIPS && trial_pick(t, 3) == 0;
	unsigned choice = listable_addresses(m, network, vip, next.is_whole);
	if (vip >= N_VIPS && m->vips[vip].network == network)
		next.address = m->vips[vip].address;
	else if (vip >= N_VIPS)
		next.address = trial_pick_bit(t, choice & ~model_taken(m, network) & ~model_listed(m, network));
	if (next.address == NONE)
		return next;
	choice &= ~(1u << next.address);
	if (choice == 0)
		return next;
	const unsigned in_use = choice & model_taken(m, network);
	next.backends = 1u << trial_pick_bit(t, in_use != 0 ? in_use : choice);
	if (next.is_whole) {
		next.sources = next.backends;
		next.is_open = vip != 0;
		return next;
	}
	next.backends |= choice & (unsigned)random_next(&t->random) & (unsigned)random_next(&t->random);
	if (vip < N_VIPS)
		next.sources = choice & (unsigned)random_next(&t->random);
	return next;
}

static bool apply_vip(struct trial *t, const struct choice *c)
{
	const int before = t->model.vips[c->vip].network;
	const int network = before == NONE || trial_pick(t, 4) == 0 ? c->network : before;
	if (!exists(t, network))
		return false;
	const struct model_vip next = draw_vip(t, c->vip, network);
	if (next.backends == 0)
		return false;
	if (before != NONE && before != network)
		remove_vip(t, c->vip);
	expect(t, true, tenants[model_tenant_of(network)], put_vip(t, &next, network));
	model_put_vip(&t->model, c->vip, &next);
	return true;
}

// Even an operator cannot list the members of another network, or plain DIPs.
static bool apply_foreign_vip(struct trial *t, const struct choice *c)
{
	struct model_vip v = t->model.vips[c->vip];
	const int listed = v.network == c->network ? NONE : c->network;
	if (v.network == NONE || (listed != NONE && !exists(t, listed)))
		return false;
	v.backends = v.sources = 1u << (listed == NONE ? 0 : FIRST_LOW);
	v.sources = is_vip(v.address) ? v.sources : 0;
	expect(t, false, OPERATOR, put_vip(t, &v, listed));
	return true;
}

static bool delete_vip(struct trial *t, const struct choice *c)
{
	if (t->model.vips[c->vip].network == NONE)
		return false;
	remove_vip(t, c->vip);
	return true;
}

// ---- Networks ----

static struct change put_network(struct trial *t, int network, const struct model_network *next)
{
	struct network *n = memory_array(1, sizeof *n);
	CHECK(text_copy(n->name, sizeof n->name, network_names[network]));
	CHECK(text_copy(n->tenant, sizeof n->tenant, tenant_name(network)));
	n->subnets[n->n_subnets++] = site_subnet_of(t->site, FIRST_HOST);
	if (next->has_second_subnet)
		n->subnets[n->n_subnets++] = site_subnet_of(t->site, 0);
	note(t, " %s@%s subnets=%u", n->name, n->tenant, n->n_subnets);
	if (next->via != NONE) {
		struct network_route route = { .destination = { .is_set = true, .prefix = site_subnet_of(t->site, ROUTED) },
			                           .via = t->site->addrs[next->via] };
		if (next->is_default)
			route.destination.prefix = (struct ip_prefix){ test_addr(t->site->is_ip6 ? "::" : "0.0.0.0"), 0 };
		n->routes = memory_copy(&route, sizeof route);
		n->n_routes = 1;
		note(t, " %s via %s", next->is_default ? "default" : t->site->texts[ROUTED], t->site->texts[next->via]);
	}
	CHECK(network_validate(n, NULL) == 0);
	return (struct change){ .key = object_key_of_addr(OBJECT_NETWORK, &n->id), .network = n };
}

static void write_network(struct trial *t, int network, struct model_network next, bool is_allowed)
{
	expect(t, is_allowed, tenants[model_tenant_of(network)], put_network(t, network, &next));
	next.n_changes++;
	if (is_allowed)
		t->model.networks[network] = next;
}

static void note_block(struct trial *t, int network)
{
	const struct ip_addr id = id_of(network);
	const struct network *n = store_lookup_network(&t->site->state.store, &id);
	if (n == NULL)
		return;
	int *owner = &t->block_owners[n->blocks[0].addr.bytes[t->site->is_ip6 ? 7 : 14]];
	t->coverage->reused_blocks += *owner != 0 && *owner != 1 + model_tenant_of(network);
	*owner = 1 + model_tenant_of(network);
	t->blocks[network] = n->blocks[0];
}

static bool create_network(struct trial *t, const struct choice *c)
{
	if (exists(t, c->network))
		return false;
	const struct model_network next = { .number = ++t->model.last_number,
		                                .has_second_subnet = trial_pick(t, 2) == 0,
		                                .via = NONE };
	write_network(t, c->network, next, true);
	note_block(t, c->network);
	return true;
}

// The first attempt is refused while a VM or a VIP uses the network.
static bool delete_network(struct trial *t, const struct choice *c)
{
	struct model *m = &t->model;
	const struct ip_addr id = id_of(c->network);
	const struct change deletion = { .key = object_key_of_addr(OBJECT_NETWORK, &id), .is_delete = true };
	const char *tenant = tenants[model_tenant_of(c->network)];
	if (!exists(t, c->network))
		return false;
	note(t, " %s@%s", network_names[c->network], tenant_name(c->network));
	for (int i = 0; i < N_ALL_VIPS; i++) {
		if (m->vips[i].network != c->network)
			continue;
		expect(t, false, tenant, deletion);
		remove_vip(t, i);
	}
	for (struct model_vm *vm = m->vms; vm < m->vms + N_VMS; vm++) {
		if (!is_known(vm) || vm->network != c->network)
			continue;
		expect(t, false, tenant, deletion);
		detach(t, vm);
	}
	expect(t, true, tenant, deletion);
	m->networks[c->network] = (struct model_network){ 0 };
	return true;
}

// A VM's network goes, and a new one of any tenant may get its block. The VM outlives that if its host is cut off.
static bool replace_network(struct trial *t, const struct choice *c)
{
	if (c->vm->state != VM_RUNNING || c->vm->network == NONE)
		return false;
	if (model_is_current(&t->model, c->vm) && trial_pick(t, 8) != 0)
		return false;
	struct choice next = { .network = c->network, .host = (c->vm->place.host + 1) % N_HOSTS };
	CHECK(delete_network(t, &(struct choice){ .network = c->vm->network }));
	(void)delete_network(t, &next);
	steps_settle(t, 1);
	CHECK(create_network(t, &next));
	next.vm = t->model.vms;
	while (next.vm < t->model.vms + N_VMS && !create_vm(t, &next))
		next.vm++;
	return true;
}

static bool change_subnets(struct trial *t, const struct choice *c)
{
	const struct model *m = &t->model;
	struct model_network next = m->networks[c->network];
	if (!exists(t, c->network))
		return false;
	const unsigned used = model_taken(m, c->network) | model_listed(m, c->network);
	next.has_second_subnet = !next.has_second_subnet;
	if (is_dip(next.via))
		next.via = NONE;
	write_network(t, c->network, next, next.has_second_subnet || (used & SECOND_SUBNET) == 0);
	return true;
}

static bool change_route(struct trial *t, const struct choice *c)
{
	if (!is_known(c->vm) || c->vm->network == NONE)
		return false;
	struct model_network next = t->model.networks[c->vm->network];
	next.via = trial_pick(t, 5) == 0 ? NONE : c->vm->address;
	next.is_default = trial_pick(t, 3) == 0;
	write_network(t, c->vm->network, next, true);
	return true;
}

// ---- Hosts ----

// The host keeps the configuration that it has, and goes on announcing its VMs.
static bool cut_off(struct trial *t, const struct choice *c)
{
	if (model_has_cut_off_host(&t->model))
		return false;
	note(t, " host%d", c->host);
	steps_settle(t, 1);
	t->model.is_cut_off[c->host] = true;
	for (struct model_vm *vm = t->model.vms; vm < t->model.vms + N_VMS; vm++)
		for (const struct model_vm *shared = t->model.vms; shared < t->model.vms + N_VMS; shared++)
			if (vm->sharers == 0 && is_held_by(shared, vm) && shared->place.host == c->host)
				vm->stale_addresses |= 1u << shared->address;
	return true;
}

// Its hypervisor ends the VMs that were deleted meanwhile.
static bool reconnect(struct trial *t, const struct choice *c)
{
	if (!t->model.is_cut_off[c->host])
		return false;
	note(t, " host%d", c->host);
	t->model.is_cut_off[c->host] = false;
	for (struct model_vm *vm = t->model.vms; vm < t->model.vms + N_VMS; vm++) {
		vm->stale_addresses = 0;
		if (vm->state == VM_FORGOTTEN)
			vm->state = VM_DELETED;
	}
	return true;
}

static bool restart_agent(struct trial *t, const struct choice *c)
{
	note(t, " host%d", c->host);
	site_host_stop(&t->site->hosts[c->host]);
	site_host_start(&t->site->hosts[c->host], true);
	return true;
}

static bool change_leader(struct trial *t, const struct choice *c)
{
	if (c->host != 0) // it takes as long as ten other steps
		return false;
	site_change_leader(t->site);
	return true;
}

// The members then change over, one stage after the other, while further steps are taken.
static bool switch_locators(struct trial *t, const struct choice *c)
{
	struct cluster_settings settings = t->site->state.store.settings;
	if (!t->site->has_prefixes || (settings.has_locators && c->host != 0))
		return false;
	settings.has_locators = !settings.has_locators;
	note(t, " %s", settings.has_locators ? "on" : "off");
	expect(t, true, OPERATOR, (struct change){ .key.kind = OBJECT_SETTINGS, .settings = settings });
	return true;
}

// ---- All steps ----

// A step that is seldom possible has a high weight.
static const struct {
	const char *name;
	bool (*take)(struct trial *t, const struct choice *c);
	unsigned weight;
} kinds[] = {
	{ "create network", create_network, 90 },
	{ "delete network", delete_network, 4 },
	{ "replace network", replace_network, 15 },
	{ "change subnets", change_subnets, 5 },
	{ "change route", change_route, 8 },
	{ "create VM", create_vm, 90 },
	{ "delete VM", delete_vm, 5 },
	{ "stop", stop, 5 },
	{ "start", start, 60 },
	{ "move", move, 12 },
	{ "share", share, 30 },
	{ "claim", claim, 80 },
	{ "wait", wait_a_minute, 1 },
	{ "change rules", change_rules, 5 },
	{ "change policy", change_policy, 14 },
	{ "apply VIP", apply_vip, 20 },
	{ "apply foreign VIP", apply_foreign_vip, 3 },
	{ "delete VIP", delete_vip, 3 },
	{ "cut off", cut_off, 4 },
	{ "reconnect", reconnect, 20 },
	{ "restart agent", restart_agent, 2 },
	{ "change leader", change_leader, 1 },
	{ "switch locators", switch_locators, 8 },
};

static_assert(sizeof kinds / sizeof *kinds == N_STEP_KINDS, "each kind is counted");

const char *step_name(int kind)
{
	return kinds[kind].name;
}

void steps_begin(struct trial *t)
{
	for (int i = 0; i < N_DIPS; i++)
		t->site->routes[i] = NONE;
	for (int tenant = 0; tenant < N_TENANTS; tenant++) {
		struct quota quota = { .max_networks = 1000, .max_addresses = 100000 }; // these also bound its resting blocks
		CHECK(text_copy(quota.tenant, sizeof quota.tenant, site_tenants[tenant]));
		expect(t, true, OPERATOR, (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota });
		expect(
			t, true, tenants[tenant],
			test_put_group(site_tenants[tenant], group_names[GROUP_OPEN], "in any from anywhere,out any to anywhere"));
		write_rules(t, tenant, (1u << N_RULES) - 1);
	}
}

struct step step_draw(struct random *r)
{
	struct step s = { .seed = random_next(r) };
	uint64_t total = 0;
	for (int i = 0; i < N_STEP_KINDS; i++)
		total += kinds[i].weight;
	for (uint64_t at = random_below(r, total); at >= kinds[s.kind].weight; s.kind++)
		at -= kinds[s.kind].weight;
	s.is_batched = random_below(r, 4) == 0;
	s.is_snapshot = random_below(r, 16) == 0;
	return s;
}

bool step_take(struct trial *t, const struct step *s)
{
	struct choice c;
	t->random = random_make(s->seed, 0);
	c.vm = &t->model.vms[trial_pick(t, N_VMS)];
	c.network = trial_pick(t, N_NETWORKS);
	c.vip = trial_pick(t, N_ALL_VIPS);
	c.host = trial_pick(t, N_HOSTS);
	note(t, "second %u: %s", t->model.now_s, step_name(s->kind));
	const bool is_taken = kinds[s->kind].take(t, &c);
	note(t, "\n");
	if (is_taken)
		follow_model(t);
	t->coverage->steps[s->kind] += is_taken;
	return is_taken;
}
