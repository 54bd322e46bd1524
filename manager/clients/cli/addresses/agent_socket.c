#include "manager/clients/cli/addresses/agent_socket.h"

#include <string.h>

#include "common/base/scope.h"
#include "manager/clients/api/facts/host_nodes.h"

static enum status check_options(const struct options *o, const char *socket)
{
	if (options_has(o, "--wait") && !options_has(o, "--incoming"))
		cli_complain("--wait: needs the managers, and cannot be combined with --agent-socket");
	else if (options_has(o, "--dry-run"))
		cli_complain("--dry-run: needs the managers, and cannot be combined with --agent-socket");
	else if (socket[0] != '/')
		cli_complain("--agent-socket: must be an absolute path, got \"%.80s\"", socket);
	else
		return STATUS_DONE;
	return STATUS_USAGE;
}

enum status agent_socket_send(const struct cli *cli, const json_t *args, struct attachment *a, json_t **ret_result,
                              struct error *err)
{
	const char *socket = options_get(cli->options, "--agent-socket");
	const struct message request = { .type = MESSAGE_COMMAND_REQUEST, .changes = { a->n, a->n, a->changes } };
	struct change *c = &a->changes[0];
	SCOPED(message_fini) struct message reply = {};
	if (check_options(cli->options, socket) != STATUS_DONE)
		return STATUS_USAGE;
	c->dip.move.may_defer = options_has(cli->options, "--may-defer");
	c->dip.move.clears_omitted = options_has(cli->options, "--clear-omitted");
	c->dip.move.frees_address = options_has(cli->options, "--free");
	if (client_ask(nullptr, socket, cli->options->timeout_ms, &request, &reply, err) != 0)
		return STATUS_DONE;
	if (reply.type != MESSAGE_COMMAND_REPLY) {
		cli_complain("agent at %s: gave an invalid answer", socket);
		return STATUS_UNREACHABLE;
	}
	if (change_names_network(c)) {
		*ret_result = attachment_make_member(args, reply.members);
		attachment_warn_of_name(a, json_get_text(args, "network"), *ret_result);
	} else {
		*ret_result = json_pack("{s:o}", "dip", json_from_addr(&c->key.addr));
	}
	const char *host = json_get_text(args, "host");
	json_object_update_new(*ret_result, json_pack("{s:s, s:I}", "host", host[0] != '\0' ? host : ".", "version",
	                                              (json_int_t)reply.version));
	if (reply.is_unchanged)
		json_object_set_new(*ret_result, "result", json_string("unchanged"));
	return STATUS_DONE;
}

int agent_socket_ask_ready(const struct cli *cli, const char *interface, uint64_t version, struct error *err)
{
	struct message request = { .type = MESSAGE_STATUS_REQUEST };
	SCOPED(message_fini) struct message reply = {};
	text_copy(request.interface, sizeof request.interface, interface);
	TRY(client_ask(nullptr, options_get(cli->options, "--agent-socket"), cli->options->timeout_ms, &request, &reply,
	               err));
	const char *blocker =
		node_find_move_obstacle(reply.type == MESSAGE_STATUS_REPLY ? &reply.status : nullptr, version);
	return blocker == nullptr ? 0 : error_set(err, ERR_UNAVAILABLE, "%s", blocker);
}
