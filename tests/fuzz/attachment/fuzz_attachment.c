// Any JSON as the arguments of an attachment. The leader must be able to read whatever is accepted.
#include "common/base/check.h"
#include "manager/clients/api/addresses/attachment.h"
#include "manager/clients/api/table/operations.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void send_and_receive(struct attachment *a)
{
	const struct message sent = { .type = MESSAGE_COMMAND_REQUEST, .changes = { a->n, a->n, a->changes } };
	struct message received;
	struct error err = { 0 };
	uint8_t *bytes;
	size_t n;
	CHECK(message_encode(&sent, &bytes, &n) == 0);
	CHECK(message_decode(bytes, n, &received, &err) == 0);
	CHECK(received.changes.n == a->n && dip_info_equal(&received.changes.items[0].dip, &a->changes[0].dip));
	if (a->n == 2)
		REACHED("a policy");
	if (change_names_network(&received.changes.items[0]))
		REACHED("a member");
	message_fini(&received);
	memory_free(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct error err = { 0 };
	struct attachment a = { 0 };
	json_t *args = json_loadb((const char *)data, size, 0, NULL);
	if (args == NULL)
		return 0;
	const char *operation = json_object_get(args, "network") != NULL ? "member.put" : "attachment.put";
	if (operation_check(operation_lookup(operation), args, &err) == 0 &&
	    attachment_read(args, MOVE_START, &a, &err) == 0)
		send_and_receive(&a);
	else
		CHECK(err.text[0] != '\0');
	attachment_fini(&a);
	json_decref(args);
	return 0;
}
