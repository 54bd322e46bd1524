// Any JSON as an orchestrator's list. The agent must be able to read whatever is accepted, and a faulty VM frees
// nothing.
#include "common/base/check.h"
#include "common/base/scope.h"
#include "manager/clients/api/addresses/vm_list_json.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	SCOPED(message_fini) struct message sent = { .type = MESSAGE_VM_LIST_REQUEST };
	SCOPED(message_fini) struct message received = {};
	SCOPED_MEMORY uint8_t *bytes = nullptr;
	json_auto_t *root = json_loadb((const char *)data, size, 0, nullptr);
	struct error err = {};
	size_t n;
	if (root == nullptr || vm_list_json_read(root, &sent, &err) != 0 || message_encode(&sent, &bytes, &n) != 0)
		return 0;
	CHECK(message_decode(bytes, n, &received, &err) == 0 && received.vm_list.n_vms == sent.vm_list.n_vms);
	for (uint32_t i = 0; i < received.vm_list.n_vms; i++) {
		const struct listed_vm *vm = &received.vm_list.vms[i];
		CHECK(text_is_name(vm->id) && (vm->n_nics == 0 || text_is_name(vm->name)));
		CHECK(vm->text[0] == '\0' || !vm->has_all_nics);
		if (vm->text[0] != '\0')
			REACHED("a problem");
		if (vm->n_nics > 0)
			REACHED("a NIC");
	}
	json_decref(vm_list_json_make_answer(&received.vm_list));
	return 0;
}
