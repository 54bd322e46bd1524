// anantactl explain: what happens to a packet, step by step, and why.
#include <stdcountof.h>
#include <string.h>

#include "manager/clients/api/explain/explain_packet.h"
#include "manager/clients/cli/shell/binding.h"
#include "manager/clients/cli/explain/explain_view.h"
#include "manager/clients/cli/shell/shared_rows.h"

static bool is_place(const char *what, const char *text)
{
	struct error err = {};
	struct ip_addr addr;
	uint16_t port;
	if (explain_place_parse(text, &addr, &port, &err) == 0)
		return true;
	cli_complain("%s: %s", what, err.text);
	return false;
}

static enum status report_early_end(const json_t *result)
{
	static const enum error_code codes[] = { ERR_INVALID, ERR_NOT_FOUND, ERR_CONFLICT,   ERR_LIMIT,
		                                     ERR_DENIED,  ERR_VERSION,   ERR_UNAVAILABLE };
	struct error err = { .code = ERR_TIMEOUT }; // cli_report treats all others alike
	for (size_t i = 0; i < countof(codes); i++)
		if (strcmp(error_code_name(codes[i]), json_get_text(result, "error_code")) == 0)
			err.code = codes[i];
	text_copy(err.text, sizeof err.text, json_get_text(result, "error"));
	return cli_report(&err);
}

static enum status run_explain(struct cli *cli, const char *operand)
{
	struct api_call call;
	json_auto_t *result = nullptr;
	if (!is_place("CLIENT", operand) || !is_place("VIP", json_get_text(cli->args, "destination")))
		return STATUS_USAGE;
	const enum status status = cli_try(cli, "explain.show", json_copy(cli->args), &call, &result);
	if (strcmp(call.err.field, "destination") == 0)
		error_rename_field(&call.err, "explain");
	else if (strcmp(call.err.field, "address") == 0)
		error_rename_field(&call.err, "--address");
	if (result == nullptr)
		return status != STATUS_DONE ? status : cli_report_argument(cli, &call.err);
	if (cli->options->is_json)
		cli_print_json(json_incref(result));
	else
		explain_view_print(result);
	if (json_is_string(json_object_get(result, "error_code")))
		return report_early_end(result);
	return status;
}

// clang-format off
const struct command explain_commands[] = {
	{ "explain", nullptr, READS, TOPIC_OBSERVE,
	  "trace a packet step by step. For a VM's packet, give DIP[:PORT] DESTINATION:PORT",
	  "explain 198.51.100.7:40000 203.0.113.10:80", .operation = "explain.show", .run = run_explain,
	  OPERANDS(OPERAND("CLIENT[:PORT]", VALUE_CLIENT, .argument = "source"),
	           OPERAND("VIP[:PORT]", VALUE_DESTINATION, .argument = "destination", .completion = OFFER_VIP)),
	  OPTIONS(OPTION("--protocol", "PROTOCOL", VALUE_TEXT,
	                 "tcp, udp, icmp or a number. By default TCP, or UDP if the port serves only that",
	                 .words = WORDS_OF_PROTOCOLS),
	          OPTION("--address", "VIP", VALUE_VIP,
	                 "the VIP that the DIP sends from, as under snat with as_is, or an address that it routes for")) },
	{ 0 },
};
// clang-format on
