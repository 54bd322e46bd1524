#include "manager/clients/cli/addresses/vm_sync_command.h"

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/api/addresses/vm_list_json.h"
#include "manager/clients/cli/addresses/agent_socket.h"
#include "manager/clients/cli/shell/polling.h"

enum { ANSWER_MS = 60000 }; // the agent takes a list's steps one by one, after the lists that came before it

static int read_list(const struct options *o, struct message *request, struct error *err)
{
	json_auto_t *root = nullptr;
	if (o->n_files != 1)
		return error_set(err, ERR_INVALID, "vm sync: one -f only");
	if (options_get(o, "--agent-socket")[0] != '/')
		return error_set(err, ERR_INVALID, "--agent-socket: must be an absolute path");
	TRY(json_read_file(o->files[0], VM_LIST_TEXT_MAX_BYTES, &root, err));
	TRY(vm_list_json_read(root, request, err));
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	if (message_encode(request, &bytes, &(size_t){ 0 }) != 0)
		return error_set(err, ERR_LIMIT, "vms: the list takes more than 1 MiB; leave out the NICs of stopped VMs");
	return 0;
}

// Waits until the paths of an incoming VM are tested. If that fails, the answer counts as a refusal.
static bool wait_for_paths(const struct cli *cli, const struct listed_vm *vm, uint64_t version,
                           struct listed_vm *answer)
{
	struct error err = {};
	struct polling polling = move_polling_begin(cli->options);
	for (const struct listed_nic *nic = vm->nics; nic < vm->nics + vm->n_nics; nic++) {
		while (nic->start.interface[0] != '\0' &&
		       agent_socket_ask_ready(cli, nic->start.interface, version, &err) != 0) {
			if (polling_pause(&polling))
				continue;
			text_format(answer->text, sizeof answer->text, "it would lose connections: %s", err.text);
			answer->result = LISTED_REFUSED;
			return false;
		}
	}
	return true;
}

static void print_vm(const struct listed_vm *vm)
{
	const char *name = vm->name[0] != '\0' ? vm->name : vm->id;
	if (vm->result == LISTED_CHANGED || vm->result == LISTED_DEFERRED) {
		printf("vm %s %s", name, vm_list_json_name_result(vm->result));
		for (uint32_t i = 0; i < vm->n_addresses; i++)
			printf("%s%s", i == 0 ? ": " : ", ", IP_ADDR_TEXT(&vm->addresses[i]));
		putchar('\n');
	}
	if (vm->text[0] != '\0' || vm->result == LISTED_PENDING)
		cli_complain("%svm %s: %s", vm->result < LISTED_PENDING ? "warning: " : "", name,
		             vm->text[0] != '\0' ? cli_shown(vm->text) : "this needs a leader; send the list again");
}

enum status sync_vms(struct cli *cli, const char *operand)
{
	const struct options *o = cli->options;
	const char *socket = options_get(o, "--agent-socket");
	SCOPED(message_fini) struct message request = { .type = MESSAGE_VM_LIST_REQUEST };
	SCOPED(message_fini) struct message reply = {};
	struct error err = {};
	if (read_list(o, &request, &err) != 0) {
		cli_complain("%s", cli_shown(err.text));
		return STATUS_USAGE;
	}
	const uint32_t timeout_ms = o->wait_ms != 0 && !options_has(o, "--wait") ? o->wait_ms : ANSWER_MS;
	struct vm_list *answer = &reply.vm_list;
	if (client_ask(nullptr, socket, timeout_ms, &request, &reply, &err) == 0 &&
	    (reply.type != MESSAGE_VM_LIST_REPLY || answer->n_vms != request.vm_list.n_vms))
		error_set(&err, ERR_MALFORMED, "gave an invalid answer");
	if (err.code != 0) {
		cli_complain("agent at %s: %s", socket, cli_shown(err.text));
		return STATUS_UNREACHABLE;
	}
	bool is_refused = false;
	bool is_unfinished = false;
	for (uint32_t i = 0; i < answer->n_vms; i++) {
		struct listed_vm *vm = &answer->vms[i];
		is_refused |= vm->result == LISTED_REFUSED;
		is_unfinished |= vm->result == LISTED_PENDING;
		if (options_has(o, "--wait") && request.vm_list.vms[i].state == LISTED_INCOMING && vm->result <= LISTED_CHANGED)
			is_unfinished |= !wait_for_paths(cli, &request.vm_list.vms[i], answer->version, vm);
		if (!o->is_json)
			print_vm(vm);
	}
	for (uint32_t i = 0; !o->is_json && i < answer->n_absent; i++)
		printf("vm %s is absent, and keeps its addresses\n", answer->absent[i].name);
	if (o->is_json)
		cli_print_json(vm_list_json_make_answer(answer));
	return is_refused ? STATUS_REFUSED : is_unfinished ? STATUS_UNREACHABLE : STATUS_DONE;
}
