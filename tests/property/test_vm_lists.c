// An orchestrator changes its VMs at random, and its hosts send lists only now and then. The real planner and the real
// state machine must end up with what the naive model has, whichever events they have missed.
#include "hostagent/core/config/vm_plan.h"
#include "manager/core/queries/host_vms.h"
#include "tests/unit/manager/core/networks/network_changes.h"
#include "tests/unit/manager/core/trust/grants.h"

#define OPERATOR "operator/alice"

enum { N_HOSTS = 2, N_VMS = 5, N_NICS = 3, N_NAMES = 7, N_TAPS = 16, NOWHERE = -1 };

struct model_nic {
	uint16_t mac; // 0: the VM has no such NIC
	bool is_plain;
	int tap;
	uint64_t egress_pps;
	struct ip_addr dip; // of IPv4, once it has been seen
};

static struct model_vm {
	uint32_t id; // 0: there is no such VM
	int name;
	int host;
	int target; // of a live migration, or NOWHERE
	bool runs;
	struct model_nic nics[N_NICS];
} vms[N_VMS];

static const char *const hosts[N_HOSTS] = { "host1", "host2" };
static const char *const agents[N_HOSTS] = { "agent/host1", "agent/host2" };
static uint16_t last_number;
static uint32_t n_freed, n_migrated, n_stale;

static unsigned seed;

static int pick(int n)
{
	return rand_r(&seed) % n;
}

// ---- lists ----

static bool is_on(const struct model_vm *vm, int host)
{
	return vm->id != 0 && (vm->host == host || vm->target == host);
}

static void describe(const struct model_vm *m, int host, struct listed_vm *vm)
{
	*vm = (struct listed_vm){ .has_all_nics = true, .nics = memory_array(N_NICS, sizeof *vm->nics) };
	vm->state = m->target == host ? LISTED_INCOMING : m->runs ? LISTED_RUNNING : LISTED_STOPPED;
	text_format(vm->id, sizeof vm->id, "id%u", m->id);
	text_format(vm->name, sizeof vm->name, "vm%d", m->name);
	for (const struct model_nic *n = m->nics; n < m->nics + N_NICS; n++) {
		if (n->mac == 0)
			continue;
		struct listed_nic *nic = &vm->nics[vm->n_nics++];
		*nic = (struct listed_nic){ .start.mac = { 2, 0, 0, 0, (uint8_t)(n->mac >> 8), (uint8_t)n->mac },
			                        .policy = { .tenant = "shop", .egress_pps = n->egress_pps },
			                        .has_interface = true };
		nic->start.move.network = n->is_plain ? NETWORK_PLAIN : network_id("shop", "prod");
		if (m->runs)
			text_format(nic->start.interface, sizeof nic->start.interface, "tap%d", n->tap);
	}
}

static struct vm_list begin_list(bool is_complete)
{
	return (struct vm_list){ "model", is_complete, .vms = memory_array(200, sizeof(struct listed_vm)) };
}

static void list_fini(struct vm_list *list)
{
	for (uint32_t i = 0; i < list->n_vms; i++)
		memory_free(list->vms[i].nics);
	memory_free(list->vms);
	memory_free(list->absent);
}

// Does what the agent does with a list, and returns the number of its steps.
static uint32_t send_list(int host, struct vm_list *list)
{
	struct change_list objects = {};
	struct store store;
	struct vm_plan plan;
	store_init(&store);
	ck_assert_int_eq(host_vms_list(&state, hosts[host], &objects), 0);
	ck_assert_int_eq(store_apply_update(&store, &objects, true, 1), 0);
	const struct vm_facts facts = { hosts[host], &store, state.store.schema, &(struct change_list){} };
	ck_assert_int_eq(vm_plan_make(&facts, list, &plan), 0);
	for (uint32_t i = 0; i < plan.n;) {
		struct state_command command = {};
		if (vm_step_is_void(&plan.steps[i], list)) {
			i++;
			continue;
		}
		ck_assert_int_eq(vm_step_make_command(&plan.steps[i], &command.changes), 0);
		const int code = apply(agents[host], &command);
		n_freed += plan.steps[i].dip.move.frees_address;
		i += !vm_step_take_answer(&plan.steps[i], list, code, code == 0 ? LISTED_CHANGED : LISTED_REFUSED, err.text);
	}
	const uint32_t n = plan.n;
	vm_plan_fini(&plan);
	change_list_fini(&objects);
	store_fini(&store);
	return n;
}

static struct model_vm *find_vm(const char *id)
{
	char text[NAME_BYTES];
	for (struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
		if (vm->id != 0 && text_format(text, sizeof text, "id%u", vm->id) && strcmp(text, id) == 0)
			return vm;
	return nullptr;
}

// Does what a lister does, and returns the number of steps.
static uint32_t sync_host(int host)
{
	struct vm_list list = begin_list(true);
	struct vm_list deleted = begin_list(false);
	for (const struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
		if (is_on(vm, host))
			describe(vm, host, &list.vms[list.n_vms++]);
	uint32_t n = send_list(host, &list);
	for (uint32_t i = 0; i < list.n_absent; i++)
		if (find_vm(list.absent[i].id) == nullptr) {
			deleted.vms[deleted.n_vms].state = LISTED_DELETED;
			memcpy(deleted.vms[deleted.n_vms++].id, list.absent[i].id, NAME_BYTES);
		}
	n += send_list(host, &deleted);
	list_fini(&list);
	list_fini(&deleted);
	return n;
}

// ---- what must hold ----

static struct model_nic *find_nic(struct model_vm *vm, const struct dip_info *dip)
{
	const uint16_t mac = (uint16_t)(dip->is_stopped ? dip->last_mac : (uint64_t)(dip->mac[4] << 8 | dip->mac[5]));
	for (struct model_nic *nic = vm->nics; nic < vm->nics + N_NICS; nic++)
		if (nic->mac == mac)
			return nic;
	return nullptr;
}

// A NIC keeps its address for as long as it exists, and the VMs of others stay as they are.
static void check_always(void)
{
	for (struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
		for (const struct model_nic *nic = vm->nics; vm->id != 0 && nic < vm->nics + N_NICS; nic++) {
			if (nic->mac == 0 || ip_addr_is_unspecified(&nic->dip))
				continue;
			const struct dip_info *dip = store_lookup_address(&state.store, &nic->dip);
			ck_assert_msg(dip != nullptr && find_vm(dip->origin.id) == vm && find_nic(vm, dip) == nic, "id%u", vm->id);
		}
	for (uint32_t i = 0; i < store_n_addresses(&state.store); i++) {
		const struct dip_info *dip = store_address(&state.store, i);
		struct model_vm *vm = strcmp(dip->origin.orchestrator, "model") == 0 ? find_vm(dip->origin.id) : nullptr;
		struct model_nic *nic = vm != nullptr ? find_nic(vm, dip) : nullptr;
		if (nic == nullptr || !ip_addr_is_v4(&dip->dip))
			continue;
		ck_assert(ip_addr_is_unspecified(&nic->dip) || ip_addr_equal(&nic->dip, &dip->dip));
		nic->dip = dip->dip;
	}
	const struct ip_addr others[] = { addr_of("10.1.1.2"), addr_of("10.1.1.3") };
	ck_assert(store_lookup_dip(&state.store, &others[0]) != nullptr);
	ck_assert_str_eq(store_lookup_dip(&state.store, &others[1])->origin.orchestrator, "other");
}

static void check_nic(const struct model_vm *vm, const struct model_nic *nic)
{
	char text[NAME_BYTES];
	const struct dip_info *dip = store_lookup_address(&state.store, &nic->dip);
	ck_assert_msg(dip != nullptr ? dip->is_stopped != vm->runs : !vm->runs, "id%u: %s", vm->id, err.text);
	if (!vm->runs)
		return;
	ck_assert_str_eq(dip->host, hosts[vm->host]);
	ck_assert_str_eq(dip->move.is_incoming ? dip->move.other_host : "", vm->target != NOWHERE ? hosts[vm->target] : "");
	text_format(text, sizeof text, "tap%d", nic->tap);
	ck_assert_str_eq(dip->interface, text);
	text_format(text, sizeof text, "vm%d", vm->name);
	ck_assert_str_eq(dip->vm, text);
	ck_assert_uint_eq(store_lookup_policy(&state.store, &dip->dip)->egress_pps, nic->egress_pps);
}

// After a few lists of each host, a further one has nothing to do, and the state equals the model.
static void settle(void)
{
	for (int round = 0; sync_host(0) + sync_host(1) > 0; round++)
		ck_assert_msg(round < 4, "%s", err.text);
	check_always();
	for (const struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
		for (const struct model_nic *nic = vm->nics; vm->id != 0 && nic < vm->nics + N_NICS; nic++)
			if (nic->mac != 0)
				check_nic(vm, nic);
	for (uint32_t i = 0; i < store_n_addresses(&state.store); i++) {
		const struct dip_info *dip = store_address(&state.store, i);
		struct model_vm *vm = find_vm(dip->origin.id);
		if (strcmp(dip->origin.orchestrator, "model") != 0)
			continue;
		ck_assert_msg(vm != nullptr, "%s of a deleted VM is left", dip->origin.id);
		ck_assert(find_nic(vm, dip) != nullptr || dip->is_stopped);
		ck_assert(find_nic(vm, dip) != nullptr || !vm->runs || strcmp(dip->host, hosts[vm->host]) != 0);
	}
}

// ---- events ----

static int pick_name(void)
{
	for (;;) {
		const int name = pick(N_NAMES);
		bool is_taken = false;
		for (const struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
			is_taken |= vm->id != 0 && vm->name == name;
		if (!is_taken)
			return name;
	}
}

// Taps are reused at once, as libvirt's are.
static void give_tap(struct model_nic *nic)
{
	for (bool is_taken = true; is_taken;) {
		nic->tap = pick(N_TAPS);
		is_taken = false;
		for (const struct model_vm *vm = vms; vm < vms + N_VMS; vm++)
			for (const struct model_nic *other = vm->nics; vm->id != 0 && vm->runs && other < vm->nics + N_NICS;
			     other++)
				is_taken |= other != nic && other->mac != 0 && other->tap == nic->tap;
	}
}

static void toggle_nic(struct model_nic *nic)
{
	*nic = (struct model_nic){ .mac = nic->mac == 0 ? ++last_number : 0, .is_plain = pick(2) == 0 };
	give_tap(nic);
}

static void start_vm(struct model_vm *vm)
{
	vm->runs = true;
	for (struct model_nic *nic = vm->nics; nic < vm->nics + N_NICS; nic++)
		give_tap(nic);
}

// The old host sends a list that it took before the VM left, and then one that is cut off.
static void send_stale_list(const struct model_vm *before)
{
	const uint64_t version = state.store.version;
	struct vm_list list = begin_list(false);
	describe(before, before->host, &list.vms[list.n_vms++]);
	for (uint32_t i = 0; i < list.vms[0].n_nics; i++)
		list.vms[0].nics[i].has_interface = false;
	n_stale += list.vms[0].n_nics > 0;
	send_list(before->host, &list);
	ck_assert_uint_eq(state.store.version, version);
	list_fini(&list);
}

static void migrate(struct model_vm *vm)
{
	settle();
	const struct model_vm before = *vm;
	vm->target = 1 - vm->host;
	settle();
	vm->host = pick(4) == 0 ? vm->host : vm->target; // it may be called off
	vm->target = NOWHERE;
	n_migrated += vm->host != before.host;
	settle();
	if (vm->host == before.host)
		return;
	vm->runs = pick(2) == 0;
	settle();
	send_stale_list(&before);
}

static void change_vm(struct model_vm *vm)
{
	const int event = pick(20);
	if (vm->id == 0) {
		*vm = (struct model_vm){ .name = pick_name(), .host = pick(N_HOSTS), .target = NOWHERE };
		vm->id = ++last_number;
		toggle_nic(&vm->nics[0]);
	} else if (event < 6) {
		start_vm(vm);
	} else if (event < 8) {
		vm->runs = false;
	} else if (event < 10) {
		vm->name = pick_name();
	} else if (event < 13) {
		toggle_nic(&vm->nics[pick(N_NICS)]);
	} else if (event < 15) {
		vm->nics[pick(N_NICS)].egress_pps = 1000 * (uint64_t)pick(3);
	} else if (event < 17) {
		vm->host = pick(N_HOSTS);
		start_vm(vm);
	} else if (event < 18 && vm->runs) {
		migrate(vm);
	} else if (event == 19) {
		vm->id = 0;
	}
}

static void begin_site(void)
{
	struct change settings = put_prefixes("198.18.0.0/15 fd00:a::/40");
	settings.settings.host_tenants = HOST_TENANTS_ALL;
	memset(vms, 0, sizeof vms);
	ck_assert_int_eq(cluster_state_init(&state), 0);
	ALLOWED(say("", "schema 17"));
	ALLOWED(say("", "cluster 7"));
	state.store.cluster.began_owned = true;
	for (uint32_t i = 0; i < 2; i++) {
		struct change host = put_routing_host(i == 0 ? "host1" : "host2", i == 0 ? "10.9.0.21" : "10.9.0.22");
		host.node.addr6 = test_addr(i == 0 ? "2001:db8::21" : "2001:db8::22");
		ALLOWED(put(OPERATOR, host));
	}
	ALLOWED(put(OPERATOR, settings));
	ALLOWED(put(OPERATOR, put_network("shop", "prod", "10.0.0.0/24 fd12::/64")));
	ALLOWED(put(OPERATOR, grant_of(agents[0], nullptr, "10.1.1.0/24", nullptr, 0)));
	ALLOWED(put(OPERATOR, grant_of(agents[1], nullptr, "10.1.2.0/24", nullptr, 0)));
	ALLOWED(say(OPERATOR, "dip 10.1.1.2 host1 vm0 own0 02:00:00:00:00:01"));
	const struct change other = { .key.kind = OBJECT_DIP,
		                          .dip = { .host = "host1",
		                                   .vm = "vm1",
		                                   .interface = "other0",
		                                   .move = { .step = MOVE_START, .network = NETWORK_PLAIN },
		                                   .origin = { "other", "id1" } } };
	ALLOWED(put(agents[0], other));
}

START_TEST(the_next_lists_mend_whatever_the_hosts_have_missed)
{
	seed = test_seed();
	for (int round = 0; round < 30; round++) {
		last_number = 0;
		begin_site();
		for (int i = 0; i < 200; i++) {
			change_vm(&vms[pick(N_VMS)]);
			if (pick(3) == 0)
				sync_host(pick(N_HOSTS));
			check_always();
			if (pick(15) == 0)
				settle();
			if (pick(100) == 0)
				replace_by_snapshot(&state);
		}
		settle();
		cluster_state_fini(&state);
	}
	ck_assert(n_freed > 0 && n_migrated > 0 && n_stale > 0);
}
END_TEST

SUITE_MAIN("lists of VMs", the_next_lists_mend_whatever_the_hosts_have_missed)
