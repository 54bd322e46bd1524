#include "manager/clients/cli/shell/unused_input.h"

#include <stdcountof.h>
#include <string.h>

#include "common/base/list_reader.h"
#include "common/model/traffic.h"
#include "common/model/typed_port.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/connection_use.h"

// ---- options ----

static bool is_dry_run(const struct options *o)
{
	return options_has(o, "--dry-run");
}

static bool is_plain_attachment(const struct options *o)
{
	return !options_has(o, "--incoming");
}

static bool is_version_zero(const struct options *o)
{
	uint64_t version = 1;
	return options_get_number(o, "--if-version", 0, INT64_MAX, &version, &(struct error){}) == 0 && version == 0;
}

// --wait=SECONDS and --timeout set the same limit.
static bool has_two_limits(const struct options *o)
{
	const char *wait = options_get(o, "--wait");
	for (uint32_t i = 0; wait != nullptr && i < o->n_occurrences; i++)
		if (strcmp(o->occurrences[i].name, "--timeout") == 0 && strcmp(o->occurrences[i].text, wait) != 0)
			return true;
	return false;
}

#define ANY_VERSION "0 has no effect: it is a version of the site here, so existing objects are replaced too"

static const struct option_rule {
	const char *command; // NULL: each that has the option
	const char *option;
	bool (*applies)(const struct options *o);
	const char *text; // follows the option's name
} option_rules[] = {
	{ nullptr, "--wait", is_dry_run, "has no effect with --dry-run" },
	{ nullptr, "--wait", has_two_limits, "and --timeout both limit the wait, and only the last value counts" },
	{ "host attach", "--take-interface", is_plain_attachment, "has no effect without --incoming" },
	{ "apply", "--if-version", is_version_zero, ANY_VERSION },
	{ "group apply", "--if-version", is_version_zero, ANY_VERSION },
	{ "network apply", "--if-version", is_version_zero, ANY_VERSION },
};

// ---- operands ----

// All parts are empty if the command will refuse the operand.
static struct typed_host parse_place(const char *operand)
{
	struct typed_host host;
	return typed_host_parse(operand, &host, nullptr) == 0 ? host : (struct typed_host){ .path = "" };
}

static bool has_path(const struct options *o, const char *const *operand)
{
	const char *path = parse_place(*operand).path;
	return path[0] != '\0' && strcmp(path, "/") != 0;
}

static bool has_port(const struct options *o, const char *const *operand)
{
	return parse_place(*operand).port != 0;
}

static bool has_protocol(const struct options *o, const char *const *operand)
{
	return parse_place(*operand).protocol != 0;
}

static bool has_port_in_vain(const struct options *o, const char *const *operand)
{
	uint8_t protocol;
	const char *text = options_get(o, "--protocol");
	if (text == nullptr || typed_protocol_parse(text, &protocol, nullptr) != 0)
		return false;
	return protocol != TRAFFIC_TCP && protocol != TRAFFIC_UDP && has_port(o, operand);
}

static bool is_list(const struct options *o, const char *const *operand)
{
	return list_count(*operand) > 1;
}

// KEY=VALUE replaces the work of an earlier KEY=, KEY+= or KEY-=.
static bool is_overwritten(const struct options *o, const char *const *operand)
{
	const size_t n = strcspn(*operand, "+-=");
	for (const char *const *later = operand + 1; *later != nullptr; later++)
		if (strncmp(*later, *operand, n) == 0 && (*later)[n] == '=' && strcmp(*later, *operand) != 0)
			return true;
	return false;
}

#define NO_PATH "the URL's path is ignored"
enum { EACH_OPERAND = -1 };

static const struct operand_rule {
	const char *command;
	int position;
	bool (*applies)(const struct options *o, const char *const *operand);
	const char *text;
} operand_rules[] = {
	{ "check", 0, has_path, NO_PATH ", since the command sends no HTTP request" },
	{ "explain", EACH_OPERAND, has_path, NO_PATH },
	{ "explain", EACH_OPERAND, has_port_in_vain, "the port is ignored, since only TCP and UDP are traced by ports" },
	{ "explain", 0, has_protocol, "the sender's protocol is ignored; give it with the destination" },
	{ "snat lookup", 0, has_path, NO_PATH },
	{ "snat whohad", 0, has_path, NO_PATH },
	{ "snat revoke", 0, has_path, NO_PATH },
	{ "snat revoke", 0, has_protocol, "the protocol is ignored, since a lease covers all protocols" },
	{ "join", 0, is_list, "only one of these managers is asked" },
	{ "settings set", EACH_OPERAND, is_overwritten, "is ignored, since a later value replaces it" },
};

static void warn_of_operands(const struct operand_rule *r, const struct options *o, const char *const *operands)
{
	for (int i = 0; operands[i] != nullptr; i++)
		if ((r->position == i || r->position == EACH_OPERAND) && r->applies(o, &operands[i]))
			cli_complain("warning: %.80s: %s", operands[i], r->text);
}

void unused_input_warn(const struct command *c, const struct options *o, const char *const *operands)
{
	char name[COMMAND_NAME_BYTES];
	command_name(c, name);
	for (size_t i = 0; i < countof(option_rules); i++) {
		const struct option_rule *r = &option_rules[i];
		const bool is_of_command = r->command == nullptr || strcmp(r->command, name) == 0;
		if (is_of_command && options_has(o, r->option) && r->applies(o))
			cli_complain("warning: %s %s", r->option, r->text);
	}
	for (size_t i = 0; i < countof(operand_rules); i++)
		if (strcmp(operand_rules[i].command, name) == 0)
			warn_of_operands(&operand_rules[i], o, operands);
}

// ---- the connection ----

void unused_input_warn_of_connection(const struct options *o)
{
	if (o->managers != nullptr && !connection_use_has(CONNECTION_MANAGERS))
		cli_complain("warning: --managers has no effect here");
	if (o->tls_dir != nullptr && !connection_use_has(CONNECTION_TLS))
		cli_complain("warning: --tls has no effect here");
}
