#include "hostagent/core/config/vm_plan.h"

#include <string.h>

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/objects/machine.h"
#include "common/model/schema.h"
#include "common/model/walls/declared_policy.h"

// An address that this host has, or for which it stands by in a move.
struct held {
	const struct dip_info *dip;
	struct ip_addr network; // its id, or unspecified for a plain address
	struct ip_addr address; // as the VM knows it
	bool is_here; // otherwise the host stands by
	bool is_own; // it belongs to the list's orchestrator, or the list adopts it
	struct listed_vm *vm; // nullptr: the list omits it
	const struct listed_nic *nic; // nullptr: the VM has no such NIC, or the list does not say
};

struct planner {
	const struct vm_facts *facts;
	struct vm_list *list;
	struct vm_plan *plan;
	uint32_t n_held;
	struct held *held;
};

#define EACH_HELD(h, p) for (const struct held *h = (p)->held; h < (p)->held + (p)->n_held; h++)
#define EACH_VM(vm, list) for (struct listed_vm *vm = (list)->vms; vm < (list)->vms + (list)->n_vms; vm++)
#define EACH_NIC(nic, vm) for (const struct listed_nic *nic = (vm)->nics; nic < (vm)->nics + (vm)->n_nics; nic++)

static bool is_same(const char *a, const char *b)
{
	return strcmp(a, b) == 0;
}

static void planner_fini(struct planner *p)
{
	memory_free(p->held);
}

// ---- matching addresses with the list ----

static uint64_t mac_of(const struct dip_info *dip)
{
	uint64_t mac = 0;
	for (size_t i = 0; i < sizeof dip->mac; i++)
		mac = mac << 8 | dip->mac[i];
	return mac != 0 ? mac : dip->last_mac;
}

static bool names_address(const struct listed_nic *nic)
{
	return !ip_addr_is_unspecified(&nic->start.dip);
}

static bool is_in_same_network(const struct listed_nic *nic, const struct held *h)
{
	if (dip_info_asks_for_plain(&nic->start))
		return ip_addr_is_unspecified(&h->network);
	return ip_addr_equal(&nic->start.move.network, &h->network);
}

// A NIC that names the address comes before one that only has its MAC.
static const struct listed_nic *find_nic(const struct listed_vm *vm, const struct held *h)
{
	const struct listed_nic *found = nullptr;
	EACH_NIC (nic, vm) {
		if (!is_in_same_network(nic, h))
			continue;
		if (ip_addr_equal(&nic->start.dip, &h->address))
			return nic;
		if (found == nullptr && !names_address(nic) && (mac_of(h->dip) == 0 || mac_of(h->dip) == mac_of(&nic->start)))
			found = nic;
	}
	return found;
}

// An address that was attached by hand is adopted only by a VM that has run here, and only for a NIC that it lists.
static bool may_adopt(const struct listed_vm *vm, const struct held *h)
{
	if (!is_same(vm->name, h->dip->vm))
		return false;
	if (!vm_origin_is_set(&h->dip->origin))
		return vm->state != LISTED_STOPPED && vm->state != LISTED_UNKNOWN && find_nic(vm, h) != nullptr;
	EACH_NIC (nic, vm)
		if (is_in_same_network(nic, h) && (!ip_addr_is_unspecified(&h->network) || !names_address(nic)))
			return true;
	return (vm->n_nics == 0 && !vm->has_all_nics) || find_nic(vm, h) != nullptr;
}

static struct listed_vm *find_vm(struct vm_list *list, const struct held *h)
{
	const struct vm_origin *origin = &h->dip->origin;
	const bool is_of_orchestrator = is_same(origin->orchestrator, list->orchestrator);
	struct listed_vm *by_id = nullptr;
	struct listed_vm *by_name = nullptr;
	if (!is_of_orchestrator && vm_origin_is_set(origin))
		return nullptr;
	EACH_VM (vm, list) {
		if (is_of_orchestrator && by_id == nullptr && is_same(vm->id, origin->id))
			by_id = vm;
		else if (list->adopts && (by_name == nullptr || by_name->state == LISTED_DELETED) && may_adopt(vm, h))
			by_name = vm;
	}
	// Where VMs are known by name, one that starts takes the place of a namesake that has ended.
	const bool is_replaced = by_id != nullptr && by_name != nullptr && by_name->state == LISTED_STARTING &&
	                         !listed_state_runs(by_id->state) && by_id->state != LISTED_UNKNOWN;
	return by_id != nullptr && !is_replaced ? by_id : by_name;
}

static int collect_held(struct planner *p)
{
	const struct store *store = p->facts->store;
	p->held = memory_array(store_n_addresses(store), sizeof *p->held);
	if (p->held == nullptr)
		return ERR_NO_MEMORY;
	for (uint32_t i = 0; i < store_n_addresses(store); i++) {
		const struct dip_info *dip = store_address(store, i);
		struct held h = { .dip = dip, .address = dip->dip, .is_here = is_same(dip->host, p->facts->host) };
		if ((!h.is_here && dip_info_interface_on(dip, p->facts->host)[0] == '\0') || dip_info_is_shared(dip) ||
		    dip_info_is_machine(dip))
			continue;
		for (uint32_t k = 0; k < store->networks.n; k++) {
			const struct network *network = store_at(&store->networks, k);
			if (network_find_block(network, &dip->dip) >= 0 && network_to_address(network, &dip->dip, &h.address))
				h.network = network->id;
		}
		h.vm = find_vm(p->list, &h);
		h.nic = h.vm != nullptr ? find_nic(h.vm, &h) : nullptr;
		h.is_own = h.vm != nullptr || is_same(dip->origin.orchestrator, p->list->orchestrator);
		p->held[p->n_held++] = h;
	}
	return 0;
}

// Returns the state of an address's VM, as far as the list tells it.
static enum listed_state state_of(const struct planner *p, const struct held *h)
{
	if (h->vm != nullptr)
		return h->vm->state;
	return h->is_own && p->list->is_complete ? LISTED_ABSENT : LISTED_UNKNOWN;
}

static bool is_plugged(const struct listed_vm *vm, const struct listed_nic *nic)
{
	return nic != nullptr && listed_state_runs(vm->state) && nic->start.interface[0] != '\0';
}

// ---- origins ----

static uint64_t hash_host(const struct planner *p)
{
	return hash_bytes(p->facts->host, strlen(p->facts->host), 0) | 1;
}

static bool has_policy(const struct listed_nic *nic)
{
	return nic->policy.tenant[0] != '\0' || nic->policy.egress_pps != 0 || nic->policy.egress_bps != 0;
}

static uint64_t hash_options(const struct listed_nic *nic)
{
	const struct dip_info *start = &nic->start;
	const struct ip_addr addrs[] = { start->via, start->dns[0], start->dns[1], start->gateway };
	return hash_bytes(addrs, sizeof addrs, declared_policy_hash(&nic->policy) + start->subnet_bits);
}

// A VM that loses its definition while it runs is not transient, since its orchestrator will confirm the deletion.
static struct vm_origin make_origin(const struct planner *p, const struct listed_vm *vm)
{
	struct vm_origin origin = { .defined_on = vm->is_transient ? 0 : hash_host(p) };
	memcpy(origin.orchestrator, p->list->orchestrator, sizeof origin.orchestrator);
	memcpy(origin.id, vm->id, sizeof origin.id);
	EACH_HELD (h, p)
		if (h->vm == vm && h->dip->origin.defined_on == hash_host(p))
			origin.defined_on = hash_host(p);
	return origin;
}

static const char *name_of(const struct held *h)
{
	return h->vm != nullptr && h->vm->name[0] != '\0' ? h->vm->name : h->dip->vm;
}

static bool has_identity(const struct held *h, const struct vm_origin *origin)
{
	return is_same(h->dip->vm, name_of(h)) && vm_origin_is_same_vm(&h->dip->origin, origin) &&
	       h->dip->origin.defined_on == origin->defined_on;
}

// ---- steps ----

static int add_step(struct planner *p, const struct listed_vm *vm, struct vm_step step)
{
	struct vm_plan *plan = p->plan;
	struct vm_step *steps = memory_grow(plan->steps, plan->n, &plan->capacity, sizeof *steps);
	if (steps == nullptr)
		return ERR_NO_MEMORY;
	step.vm_idx = vm != nullptr ? (uint32_t)(vm - p->list->vms) : VM_PLAN_OMITTED;
	text_copy(step.dip.host, sizeof step.dip.host, p->facts->host);
	plan->steps = steps;
	steps[plan->n++] = step;
	return 0;
}

static bool may_change_identity(const struct planner *p, const struct held *h)
{
	return p->facts->schema >= SCHEMA_VM_LISTS && h->is_here && h->vm != nullptr && h->vm->state != LISTED_DELETED;
}

static struct vm_step make_stop(const struct planner *p, const struct held *h)
{
	struct vm_step stop = { .dip = { .dip = h->dip->dip, .move.step = MOVE_STOP } };
	stop.dip.move.may_return = state_of(p, h) == LISTED_ABSENT;
	text_copy(stop.dip.vm, sizeof stop.dip.vm, may_change_identity(p, h) ? name_of(h) : h->dip->vm);
	if (may_change_identity(p, h)) {
		stop.dip.origin = make_origin(p, h->vm);
		stop.dip.move.adopts = p->list->adopts;
	}
	return stop;
}

// The stop of an address that is stopped already only records a new name or origin.
static int plan_stop(struct planner *p, const struct held *h)
{
	if (state_of(p, h) == LISTED_UNKNOWN || (h->vm != nullptr && is_plugged(h->vm, h->nic)))
		return 0;
	const struct vm_step stop = make_stop(p, h);
	if (h->dip->is_stopped && (!may_change_identity(p, h) || has_identity(h, &stop.dip.origin)))
		return 0;
	return add_step(p, h->vm, stop);
}

// Takes back a start that still waits for a leader, or that the leader has refused, if its NIC no longer runs.
static int plan_deferred(struct planner *p, const struct dip_info *start)
{
	struct held h = { .dip = start, .address = start->dip, .is_own = true };
	if (start->move.step != MOVE_START || !is_same(start->origin.orchestrator, p->list->orchestrator))
		return 0;
	h.network = dip_info_asks_for_plain(start) ? (struct ip_addr){} : start->move.network;
	h.vm = find_vm(p->list, &h);
	if (state_of(p, &h) == LISTED_UNKNOWN || (h.vm != nullptr && is_plugged(h.vm, find_nic(h.vm, &h))))
		return 0;
	struct vm_step stop = { .dip = { .dip = start->dip, .origin = start->origin } };
	stop.dip.move = (struct dip_move){ .step = MOVE_STOP, .network = start->move.network };
	memcpy(stop.dip.vm, start->vm, sizeof start->vm);
	memcpy(stop.dip.mac, start->mac, sizeof start->mac);
	return add_step(p, h.vm, stop);
}

static bool has_address(const struct planner *p, const struct listed_nic *nic)
{
	EACH_HELD (h, p)
		if (h->nic == nic)
			return true;
	return false;
}

// Returns true if the VM has a new NIC to which the managers may give this address, as they do when a VM is rebuilt.
static bool has_heir(const struct planner *p, const struct held *h)
{
	EACH_NIC (nic, h->vm)
		if (!names_address(nic) && is_in_same_network(nic, h) && !has_address(p, nic))
			return true;
	return false;
}

static bool is_of_removed_nic(const struct planner *p, const struct held *h)
{
	const enum listed_state state = state_of(p, h);
	return (state == LISTED_STOPPED || state == LISTED_STARTING || state == LISTED_RUNNING) && h->nic == nullptr &&
	       h->vm->has_all_nics && !has_heir(p, h);
}

static int plan_free(struct planner *p, const struct held *h)
{
	if (!h->is_here || p->facts->schema == 0)
		return 0;
	struct vm_step step = make_stop(p, h);
	step.dip.move.frees_address = true;
	step.needs_attached_vm = h->vm->state != LISTED_DELETED;
	return add_step(p, h->vm, step);
}

static bool is_at_port(const struct planner *p, const struct held *h, const struct listed_nic *nic)
{
	return !h->dip->is_stopped && is_same(dip_info_interface_on(h->dip, p->facts->host), nic->start.interface) &&
	       (!dip_info_has_mac(&nic->start) || !dip_info_has_mac(h->dip) || mac_of(h->dip) == mac_of(&nic->start));
}

// Returns true if the addresses at the NIC's interface are stale. Those of others are left to the managers to judge.
static bool may_take_interface(const struct planner *p, const struct listed_vm *vm, const struct listed_nic *nic)
{
	bool is_occupied = false;
	EACH_HELD (h, p) {
		if (h->dip->is_stopped || !is_same(dip_info_interface_on(h->dip, p->facts->host), nic->start.interface))
			continue;
		const bool stays = h->vm != nullptr && is_plugged(h->vm, h->nic) && is_at_port(p, h, h->nic);
		if (stays ? h->vm != vm : !h->is_own || (state_of(p, h) == LISTED_UNKNOWN && vm->state != LISTED_RUNNING))
			return false;
		is_occupied |= !stays;
	}
	return is_occupied;
}

static void refuse_missing_interface(struct listed_vm *vm, const struct listed_nic *nic)
{
	if (vm->result != LISTED_REFUSED)
		text_format(vm->text, sizeof vm->text, "interface: \"%s\" does not exist on this host", nic->start.interface);
	vm->result = LISTED_REFUSED;
}

static int plan_start(struct planner *p, struct listed_vm *vm, const struct listed_nic *nic)
{
	struct vm_step step = { .dip = nic->start, .policy = has_policy(nic) ? &nic->policy : nullptr };
	struct dip_move *move = &step.dip.move;
	bool is_known = false;
	bool stays_at_port = false;
	bool runs_here = false;
	bool is_current = true;
	step.dip.origin = make_origin(p, vm);
	step.dip.origin.options_hash = hash_options(nic);
	EACH_HELD (h, p) {
		if (h->nic != nic)
			continue;
		is_known = true;
		stays_at_port |= h->is_here && is_at_port(p, h, nic);
		runs_here |= h->is_here && !h->dip->is_stopped;
		if (h->is_here)
			is_current &= is_at_port(p, h, nic) && has_identity(h, &step.dip.origin) &&
			              h->dip->origin.options_hash == step.dip.origin.options_hash;
		else // in a move, the VM's first frame decides where it runs
			is_current &= is_at_port(p, h, nic) && (vm->state == LISTED_RUNNING || h->dip->move.is_incoming);
	}
	if (is_known && is_current && vm->state != LISTED_STARTING)
		return 0;
	if (vm->state == LISTED_RUNNING && !stays_at_port && !nic->has_interface) { // the list is stale
		refuse_missing_interface(vm, nic);
		return 0;
	}
	memcpy(step.dip.vm, vm->name, sizeof vm->name);
	*move = (struct dip_move){
		.step = vm->state == LISTED_INCOMING && !runs_here ? MOVE_PREPARE : MOVE_START,
		.network = nic->start.move.network,
		.takes_interface = nic->start.move.takes_interface || may_take_interface(p, vm, nic),
		.may_defer = !is_known, // the agent has no firewall of this VM that could be outdated
		.clears_omitted = true,
		.adopts = p->list->adopts && (vm->state != LISTED_RUNNING || is_known),
	};
	return add_step(p, vm, step);
}

static int plan_starts(struct planner *p, bool are_known)
{
	EACH_VM (vm, p->list)
		EACH_NIC (nic, vm)
			if (is_plugged(vm, nic) && has_address(p, nic) == are_known)
				TRY(plan_start(p, vm, nic));
	return 0;
}

// ---- the answer ----

static int list_absent(struct planner *p)
{
	struct vm_list *list = p->list;
	uint32_t capacity = 0;
	EACH_HELD (h, p) {
		if (state_of(p, h) != LISTED_ABSENT || !h->is_here || h->dip->move.other_interface[0] != '\0')
			continue;
		const struct vm_origin origin = h->vm != nullptr ? make_origin(p, h->vm) : h->dip->origin;
		uint32_t i = 0;
		while (i < list->n_absent && !is_same(list->absent[i].id, origin.id))
			i++;
		if (i < list->n_absent || i == VM_LIST_MAX)
			continue;
		struct listed_vm *absent = memory_grow(list->absent, i, &capacity, sizeof *absent);
		if (absent == nullptr)
			return ERR_NO_MEMORY;
		absent[i] = (struct listed_vm){ .state = LISTED_ABSENT, .is_transient = origin.defined_on != hash_host(p) };
		memcpy(absent[i].id, origin.id, sizeof origin.id);
		memcpy(absent[i].name, h->dip->vm, sizeof h->dip->vm);
		list->absent = absent;
		list->n_absent++;
	}
	return 0;
}

// A deletion comes before the starts, since a new VM may want the name or the address. A NIC that has addresses starts
// before a new one, which would otherwise inherit them. A removed NIC is freed last, once the rest of its VM works.
int vm_plan_make(const struct vm_facts *facts, struct vm_list *list, struct vm_plan *ret_plan)
{
	SCOPED(planner_fini) struct planner p = { .facts = facts, .list = list, .plan = ret_plan };
	*ret_plan = (struct vm_plan){};
	list->schema = facts->schema;
	EACH_VM (vm, list) {
		const bool needs_leader = vm->state == LISTED_DELETED && facts->schema == 0;
		vm->result = vm->text[0] != '\0' ? LISTED_REFUSED : needs_leader ? LISTED_PENDING : LISTED_UNCHANGED;
	}
	TRY(collect_held(&p));
	for (uint32_t i = 0; i < facts->deferred->n; i++)
		if (facts->deferred->items[i].key.kind == OBJECT_DIP)
			TRY(plan_deferred(&p, &facts->deferred->items[i].dip));
	EACH_HELD (h, &p)
		TRY(plan_stop(&p, h));
	EACH_HELD (h, &p)
		if (state_of(&p, h) == LISTED_DELETED)
			TRY(plan_free(&p, h));
	TRY(plan_starts(&p, true));
	TRY(plan_starts(&p, false));
	EACH_HELD (h, &p)
		if (is_of_removed_nic(&p, h))
			TRY(plan_free(&p, h));
	return facts->schema != 0 ? list_absent(&p) : 0;
}

void vm_plan_fini(struct vm_plan *plan)
{
	memory_free(plan->steps);
	*plan = (struct vm_plan){};
}

int vm_step_make_command(const struct vm_step *step, struct change_list *command)
{
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &step->dip.dip), .dip = step->dip };
	const bool is_preparation = step->dip.move.step == MOVE_PREPARE;
	if (is_preparation) // the VM still belongs to the list of its old host
		put.dip.origin.options_hash = put.dip.origin.defined_on = 0;
	TRY(change_list_append(command, &put));
	if (step->policy == nullptr || is_preparation)
		return 0;
	struct dip_policy policy = *step->policy;
	policy.dip = step->dip.dip;
	return change_list_append_copy(command, OBJECT_DIP_POLICY, &policy);
}

bool vm_step_take_answer(struct vm_step *step, struct vm_list *list, int code, enum listed_result result,
                         const char *text)
{
	if (step->dip.move.step == MOVE_PREPARE && code == ERR_NOT_FOUND) { // it runs nowhere, so the migration is offline
		step->dip.move.step = MOVE_START;
		return true;
	}
	struct listed_vm *vm = step->vm_idx != VM_PLAN_OMITTED ? &list->vms[step->vm_idx] : nullptr;
	if (vm == nullptr || result < vm->result || (result == vm->result && vm->text[0] != '\0'))
		return false;
	if (text[0] != '\0')
		text_copy(vm->text, sizeof vm->text, text);
	vm->result = result;
	return false;
}

int vm_plan_fill_addresses(const struct vm_facts *facts, struct vm_list *list)
{
	SCOPED(planner_fini) struct planner p = { .facts = facts, .list = list };
	TRY(collect_held(&p));
	EACH_HELD (h, &p) {
		if (h->vm == nullptr || h->dip->is_stopped)
			continue;
		struct ip_addr *addrs = memory_resize(h->vm->addresses, h->vm->n_addresses + 1, sizeof *addrs);
		if (addrs == nullptr)
			return ERR_NO_MEMORY;
		addrs[h->vm->n_addresses++] = h->address;
		h->vm->addresses = addrs;
	}
	return 0;
}
