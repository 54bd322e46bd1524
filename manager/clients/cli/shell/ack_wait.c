#include "manager/clients/cli/shell/ack_wait.h"

#include <inttypes.h>

#include "manager/clients/api/base/acks.h"
#include "manager/clients/cli/shell/polling.h"

#define KEYS_PAUSE_MS 50

static size_t print_nodes(const json_t *nodes, const char *what)
{
	for (size_t i = 0; i < json_array_size(nodes); i++) {
		const json_t *node = json_array_get(nodes, i);
		printf("%s: %s %s", what, json_get_text(node, "role"), json_get_text(node, "name"));
		if (json_given(node, "version") != NULL)
			printf(", at version %" PRIu64, json_get_number(node, "version"));
		putchar('\n');
	}
	return json_array_size(nodes);
}

static enum status report(const json_t *wait, uint64_t version, bool is_text)
{
	const uint64_t n_acked = json_get_number(wait, "acknowledged");
	const uint64_t n_late = json_get_number(wait, "n_behind");
	const uint64_t n_away = json_get_number(wait, "n_not_connected");
	if (is_text) {
		printf("acknowledged by %" PRIu64 ", behind %" PRIu64 ", not connected %" PRIu64 "\n", n_acked, n_late, n_away);
		size_t n_named = print_nodes(json_object_get(wait, "behind"), "behind");
		n_named += print_nodes(json_object_get(wait, "not_connected"), "not connected");
		if (n_named < n_late + n_away)
			printf("... and %" PRIu64 " more\n", n_late + n_away - n_named);
	}
	if (json_get_flag(wait, "done"))
		return STATUS_DONE;
	if (n_late + n_away == 0)
		cli_complain("version %" PRIu64 " is acknowledged, but the first probes of its backends have not ended",
		             version);
	else
		cli_complain("version %" PRIu64 " is not acknowledged by %" PRIu64 " of %" PRIu64 " that are connected",
		             version, n_late, n_late + n_acked);
	return STATUS_UNREACHABLE;
}

enum status ack_wait(struct cli *cli, uint64_t version, json_t *document)
{
	struct error err = { 0 };
	const struct options *o = cli->options;
	if (!options_has(o, "--wait"))
		return STATUS_DONE;
	json_t *result = document != NULL ? json_incref(document) : json_object();
	const int code =
		acks_wait(cli->client, version, o->wait_ms != 0 ? o->wait_ms : WAIT_DEFAULT_S * 1000, result, &err);
	const enum status status =
		code != 0 ? cli_report(&err) : report(json_object_get(result, "wait"), version, document == NULL);
	json_decref(result);
	return status;
}

// The managers make each step when the nodes have the previous one, but nothing there waits for the last.
static enum status wait_for_last_step(struct cli *cli, uint64_t left_ms, uint32_t *ret_steps_left)
{
	struct error err = { 0 };
	struct wait_reply acks;
	const uint32_t longest_ms = WAIT_DEFAULT_S * 1000;
	if (client_wait(cli->client, cli->state.version, left_ms < longest_ms ? (uint32_t)left_ms : longest_ms, &acks,
	                &err) != 0)
		return cli_report(&err);
	*ret_steps_left = acks.is_done ? 0 : 1;
	return STATUS_DONE;
}

enum status ack_wait_for_keys(struct cli *cli, uint32_t limit_ms, uint32_t *ret_steps_left)
{
	struct polling polling = polling_begin(KEYS_PAUSE_MS, KEYS_PAUSE_MS, limit_ms);
	for (;;) {
		enum status status = cli_query(cli, query_all(OBJECT_CLUSTER, 0));
		*ret_steps_left = cli->state.keys.n_hasty;
		if (status == STATUS_DONE && *ret_steps_left == 0)
			status = wait_for_last_step(cli, polling_left_ms(&polling), ret_steps_left);
		if (status != STATUS_DONE || *ret_steps_left == 0 || !polling_pause(&polling))
			return status;
	}
}
