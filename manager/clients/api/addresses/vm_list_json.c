#include "manager/clients/api/addresses/vm_list_json.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/documents/network_json.h"

static const struct field_word states[] = {
	{ "unknown", LISTED_UNKNOWN }, { "starting", LISTED_STARTING },
	{ "running", LISTED_RUNNING }, { "incoming", LISTED_INCOMING },
	{ "stopped", LISTED_STOPPED }, { "absent", LISTED_ABSENT },
	{ "deleted", LISTED_DELETED }, { nullptr, 0 },
};

static void read_name(struct json_reader *r, const char *field, char *buf, size_t size, bool is_required)
{
	(is_required ? json_reader_string : json_reader_string_or)(r, field, buf, size);
	if (json_given(r->object, field) != nullptr && !text_is_name(buf))
		json_reader_fail(r, field, "must be 1 to %zu characters from A-Z a-z 0-9 . _ -", size - 1);
}

// Returns the field's string, or nullptr if the field is absent or has another type, which is a failure.
static const char *read_text(struct json_reader *r, const char *field)
{
	const json_t *value = json_reader_value(r, field, false);
	if (value != nullptr && !json_is_string(value))
		json_reader_fail(r, field, "must be a string");
	return json_string_value(value);
}

// Keeps the first problem of a VM. A long one is cut.
static void note_problem(struct listed_vm *vm, const char *problem)
{
	vm->has_all_nics = false;
	if (vm->text[0] == '\0')
		unicode_escape(problem[0] != '\0' ? problem : "its lister reports a problem", vm->text, sizeof vm->text);
}

// ---- NICs ----

static void read_addr(struct json_reader *r, const char *field, const char *text, struct ip_addr *ret_addr)
{
	struct error err = {};
	if (text != nullptr && typed_addr_parse(text, ret_addr, &err) != 0)
		json_reader_fail(r, field, "%s", err.text);
	else if (text != nullptr && !ip_addr_is_usable(ret_addr))
		json_reader_fail(r, field, "cannot be used: %s", ip_addr_problem(ret_addr));
}

static void read_network(struct json_reader *r, json_t *args)
{
	struct network_name name = {};
	struct error err = {};
	const char *network = read_text(r, "network");
	if (network == nullptr)
		return;
	json_object_set_new(args, "network", json_string(network));
	if (text_is_name(network) && json_given(args, "tenant") == nullptr)
		json_reader_fail(r, "network", "needs its tenant, as in prod@shop");
	if (text_is_name(network))
		return;
	if (network_json_parse_full_name(network, &name, &err) != 0)
		json_reader_fail(r, "network", "must be NAME or NAME@TENANT");
	else if (json_given(args, "tenant") != nullptr && strcmp(json_get_text(args, "tenant"), name.tenant) != 0)
		json_reader_fail(r, "network", "belongs to tenant \"%s\", and the VM to another", name.tenant);
	json_object_update_new(args, json_pack("{s:s, s:s}", "network", name.name, "tenant", name.tenant));
}

// Turns the fields of a NIC into the arguments of attachment_read.
static void read_arguments(struct json_reader *r, json_t *args)
{
	static const char *const texts[] = { "tenant", "mac", "interface", "firewall", "gateway", "via" };
	static const char *const lists[] = { "groups", "dns" };
	static const char *const limits[] = { "egress_pps", "egress_bps" };
	bool takes_interface = false;
	for (size_t i = 0; i < countof(texts); i++)
		if (read_text(r, texts[i]) != nullptr)
			json_object_set(args, texts[i], json_object_get(r->object, texts[i]));
	for (size_t i = 0; i < countof(lists); i++)
		if (json_reader_array(r, lists[i], false) != nullptr)
			json_object_set(args, lists[i], json_object_get(r->object, lists[i]));
	for (size_t i = 0; i < countof(limits); i++) {
		uint64_t limit = 0;
		json_reader_u64_or(r, limits[i], 0, INT64_MAX, &limit);
		if (limit != 0)
			json_object_set_new(args, limits[i], json_integer((json_int_t)limit));
	}
	json_reader_bool_or(r, "take_interface", &takes_interface);
	json_object_set_new(args, "take_interface", json_boolean(takes_interface));
	read_addr(r, "via", json_string_value(json_given(args, "via")), &(struct ip_addr){});
	read_network(r, args);
	if (json_given(args, "network") != nullptr &&
	    (json_given(args, "via") != nullptr || json_given(args, "dns") != nullptr ||
	     json_given(args, "gateway") != nullptr))
		json_reader_fail(r, "network", "cannot be combined with via, dns and gateway, since it sets DHCP's options");
}

// Appends a NIC for one address, or for those that the managers choose if `address` is unspecified.
static int add_nic(struct listed_vm *vm, json_t *args, const struct ip_addr *address, bool has_several,
                   struct error *err)
{
	SCOPED(attachment_fini) struct attachment a = {};
	const bool is_plugged = json_given(args, "interface") != nullptr;
	json_auto_t *own = json_copy(args);
	if (!ip_addr_is_unspecified(address))
		json_object_set_new(own, json_given(args, "network") != nullptr ? "address" : "dip", json_from_addr(address));
	else if (json_given(args, "mac") == nullptr)
		return error_set(err, ERR_INVALID, "mac: is needed to tell the VM's NICs apart");
	if (!is_plugged)
		json_object_set_new(own, "interface", json_string("none"));
	TRY(attachment_read(own, MOVE_START, &a, err));
	if (vm->n_nics == VM_LIST_NICS_MAX)
		return error_set(err, ERR_INVALID, "addresses: a VM has at most %d", VM_LIST_NICS_MAX);
	struct listed_nic nic = { .start = a.changes[0].dip };
	if (!is_plugged)
		memset(nic.start.interface, 0, sizeof nic.start.interface);
	if (has_several)
		dip_info_keep_options_of_family(&nic.start, address);
	for (const struct listed_nic *other = vm->nics; other < vm->nics + vm->n_nics; other++)
		if (ip_addr_equal(&other->start.move.network, &nic.start.move.network) &&
		    ip_addr_equal(&other->start.dip, address) &&
		    (!ip_addr_is_unspecified(address) || dip_info_is_same_card(&other->start, &nic.start)))
			return error_set(err, ERR_INVALID, "%s: the VM has it twice",
			                 ip_addr_is_unspecified(address) ? "mac" : "addresses");
	struct listed_nic *nics = memory_resize(vm->nics, vm->n_nics + 1, sizeof *nics);
	if (nics == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (a.n > 1 && !a.changes[1].is_delete) {
		nic.policy = *a.changes[1].policy;
		*a.changes[1].policy = (struct dip_policy){}; // the NIC owns its groups now
	}
	vm->nics = nics;
	nics[vm->n_nics++] = nic;
	return 0;
}

static int read_nic(json_t *object, size_t index, const char *tenant, struct listed_vm *vm, struct error *err)
{
	char path[JSON_PATH_BYTES];
	struct json_reader r;
	text_format(path, sizeof path, "nics[%zu].", index);
	json_reader_init(&r, object, path, err);
	const char *problem = read_text(&r, "problem");
	if (problem != nullptr) { // its addresses then belong to no NIC, so they are stopped
		note_problem(vm, problem);
		return 0;
	}
	json_auto_t *args = json_pack("{s:s, s:s*}", "vm", vm->name, "tenant", tenant[0] != '\0' ? tenant : nullptr);
	read_arguments(&r, args);
	const json_t *addresses = json_reader_array(&r, "addresses", false);
	const size_t n = json_array_size(addresses);
	TRY(json_reader_finish(&r));
	for (size_t i = 0; i < n || i == 0; i++) {
		struct ip_addr address = {};
		if (n > 0)
			read_addr(&r, "addresses", json_reader_element(&r, "addresses", addresses, i), &address);
		if (err->code != 0)
			return err->code;
		if (add_nic(vm, args, &address, n > 1, err) != 0)
			return error_prefix(err, "%s", path);
	}
	return 0;
}

// ---- VMs ----

static void drop_nics(struct listed_vm *vm)
{
	while (vm->n_nics > 0)
		fields_release(&dip_policy_record, &vm->nics[--vm->n_nics].policy);
	vm->has_all_nics = false;
}

static int read_vm(json_t *object, struct listed_vm *vm, struct error *err)
{
	char tenant[NAME_BYTES] = "";
	struct json_reader r;
	json_reader_init(&r, object, "", err);
	(void)json_reader_value(&r, "id", true);
	const char *state = read_text(&r, "state");
	const struct field_word *word = state != nullptr ? field_word_parse(states, state) : nullptr;
	if (word == nullptr)
		json_reader_fail(&r, "state", "must be %s", FIELD_WORDS_TEXT(states));
	vm->state = word != nullptr ? (enum listed_state)word->value : LISTED_UNKNOWN;
	const char *problem = read_text(&r, "problem");
	if (problem != nullptr) {
		note_problem(vm, problem);
		vm->state = listed_state_runs(vm->state) ? LISTED_STOPPED : vm->state;
	}
	const json_t *nics = json_reader_array(&r, "nics", false);
	read_name(&r, "name", vm->name, sizeof vm->name, json_array_size(nics) > 0);
	read_name(&r, "tenant", tenant, sizeof tenant, false);
	json_reader_bool_or(&r, "transient", &vm->is_transient);
	TRY(json_reader_finish(&r));
	if (nics == nullptr && listed_state_runs(vm->state))
		vm->state = LISTED_UNKNOWN;
	vm->has_all_nics = nics != nullptr && problem == nullptr;
	for (size_t i = 0; problem == nullptr && i < json_array_size(nics); i++)
		TRY(read_nic(json_array_get(nics, i), i, tenant, vm, err));
	return 0;
}

// An entry that cannot be read says nothing about its VM's NICs, and a faulty one confirms no deletion.
static void refuse_vm(struct listed_vm *vm, const char *why)
{
	drop_nics(vm);
	note_problem(vm, why);
	if (vm->state != LISTED_STOPPED && vm->state != LISTED_ABSENT)
		vm->state = LISTED_UNKNOWN;
	if (!text_is_name(vm->name))
		memset(vm->name, 0, sizeof vm->name);
}

static int read_vms(const json_t *vms, struct vm_list *list, struct error *err)
{
	json_auto_t *indexes = json_object();
	list->vms = memory_array(json_array_size(vms), sizeof *list->vms);
	if (list->vms == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(vms); i++) {
		struct listed_vm *vm = &list->vms[list->n_vms++];
		struct error fault = {};
		if (edit_read_name(json_array_get(vms, i), "id", vm->id, err) != 0)
			return error_prefix(err, "vms[%zu].", i);
		if (read_vm(json_array_get(vms, i), vm, &fault) == ERR_NO_MEMORY)
			return error_copy(err, &fault);
		if (fault.code != 0)
			refuse_vm(vm, fault.text);
		const json_t *first = json_object_get(indexes, vm->id);
		if (first == nullptr) {
			json_object_set_new(indexes, vm->id, json_integer((json_int_t)i));
			continue;
		}
		struct listed_vm *twin = &list->vms[json_integer_value(first)];
		twin->state = vm->state = LISTED_UNKNOWN;
		refuse_vm(twin, "id: the list has it twice");
		refuse_vm(vm, "id: the list has it twice");
	}
	return 0;
}

int vm_list_json_read(json_t *root, struct message *request, struct error *err)
{
	struct vm_list *list = &request->vm_list;
	struct json_reader r;
	json_reader_init(&r, root, "", err);
	read_name(&r, "orchestrator", list->orchestrator, sizeof list->orchestrator, true);
	(void)json_reader_value(&r, "complete", true);
	json_reader_bool_or(&r, "complete", &list->is_complete);
	json_reader_bool_or(&r, "adopt", &list->adopts);
	const json_t *vms = json_reader_array(&r, "vms", true);
	if (json_array_size(vms) > VM_LIST_MAX)
		json_reader_fail(&r, "vms", "at most %d, got %zu", VM_LIST_MAX, json_array_size(vms));
	TRY(json_reader_finish(&r));
	return read_vms(vms, list, err);
}

// ---- the answer ----

const char *vm_list_json_name_result(enum listed_result result)
{
	static const char *const names[] = { [LISTED_UNCHANGED] = "unchanged",
		                                 [LISTED_CHANGED] = "changed",
		                                 [LISTED_DEFERRED] = "deferred",
		                                 [LISTED_PENDING] = "pending",
		                                 [LISTED_REFUSED] = "refused" };
	return names[result];
}

json_t *vm_list_json_make_answer(const struct vm_list *answer)
{
	json_t *vms = json_array();
	json_t *absent = json_array();
	for (const struct listed_vm *vm = answer->vms; vm < answer->vms + answer->n_vms; vm++) {
		json_t *addresses = json_array();
		for (uint32_t i = 0; i < vm->n_addresses; i++)
			json_array_append_new(addresses, json_from_addr(&vm->addresses[i]));
		json_array_append_new(vms, json_pack("{s:s, s:s, s:s, s:o, s:s*}", "id", vm->id, "name", vm->name, "result",
		                                     vm_list_json_name_result(vm->result), "addresses", addresses,
		                                     vm->result >= LISTED_PENDING ? "error" : "warning",
		                                     vm->text[0] != '\0' ? vm->text : nullptr));
	}
	for (const struct listed_vm *vm = answer->absent; vm < answer->absent + answer->n_absent; vm++)
		json_array_append_new(
			absent, json_pack("{s:s, s:s, s:b}", "id", vm->id, "name", vm->name, "transient", vm->is_transient));
	return json_pack("{s:I, s:I, s:o, s:o}", "version", (json_int_t)answer->version, "schema",
	                 (json_int_t)answer->schema, "vms", vms, "absent", absent);
}
