// anantactl context: shows the context in use, and carries one from a manager to a user or a workstation.
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/cli/shell/call.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/cli/site/site.h"
#include "manager/clients/cli/site/system.h"

enum { PERSON_DAYS = 365, PEM_BYTES = 16384, FILE_BYTES_MAX = 4 * PEM_BYTES };

static enum status print_usage_error(const struct error *err)
{
	cli_complain("%s", err->text);
	return STATUS_USAGE;
}

static enum status show_context(struct cli *cli, const char *operand)
{
	struct error err = {};
	struct context c;
	struct certificate certificate;
	char buf[IDENTITY_TEXT_BYTES];
	char file[sizeof c.dir + sizeof CONTEXT_FILE];
	if (context_find(&c, &err) == 0 && c.dir[0] == '\0')
		error_set(&err, ERR_NOT_FOUND, "there is no context; `anantactl init`, `join` and `context import` make one");
	if (err.code != 0)
		return print_usage_error(&err);
	const char *tls = c.tls[0] != '\0' ? c.tls : nullptr;
	const char *who = tls != nullptr && keys_read_certificate(tls, "tls.crt", &certificate)
	                      ? identity_format(&certificate.identity, buf)
	                      : nullptr;
	text_format(file, sizeof file, "%s/" CONTEXT_FILE, c.dir);
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:o, s:o, s:o, s:s?}", "file", cli_word(file), "managers", context_managers_json(&c),
		                         "tls", cli_word(tls), "identity", who));
	else
		printf("file      %s/" CONTEXT_FILE "\nmanagers  %s\ntls       %s\nidentity  %s\n", cli_shown(c.dir),
		       c.managers, tls != nullptr ? tls : "-", who != nullptr ? who : "-");
	return STATUS_DONE;
}

static int read_person(const struct options *o, const char *name, struct identity *ret_who, uint64_t *days,
                       struct error *err)
{
	char text[2 * IDENTITY_TEXT_BYTES];
	TRY(options_get_number(o, "--days", 1, KEYS_LASTING_DAYS, days, err));
	text_format(text, sizeof text, "%s%s", strchr(name, '/') == nullptr ? "operator/" : "", name);
	TRY(identity_parse(text, ret_who, err));
	if (ret_who->role < IDENTITY_OPERATOR)
		return error_set(err, ERR_INVALID,
		                 "the role must be operator, viewer, placer or tenant; machines use `anantactl join`");
	return 0;
}

static enum status create_context(struct cli *cli, const char *name)
{
	struct error err = {};
	struct identity who;
	struct context c;
	SCOPED(keys_fini) struct issued_keys keys = {};
	uint64_t days = PERSON_DAYS;
	if (read_person(cli->options, name, &who, &days, &err) != 0 || context_read(CONTEXT_MACHINE_DIR, &c, &err) != 0)
		return print_usage_error(&err);
	if (c.dir[0] == '\0' || access(SITE_ISSUER_DIR "/ca.key", R_OK) != 0) {
		cli_complain("context create: run it as root, on a manager that `anantactl init` or `join` has made");
		return STATUS_USAGE;
	}
	if (keys_issue(&who, nullptr, days, &keys, &err) != 0)
		return print_usage_error(&err);
	cli_print_json(json_pack("{s:o, s:s, s:s, s:s}", "managers", context_managers_json(&c), "ca.crt", keys.authorities,
	                         "tls.crt", keys.pair.certificate, "tls.key", keys.pair.key));
	return STATUS_DONE;
}

static int install_context(json_t *document, struct context *c, struct error *err)
{
	char texts[3][PEM_BYTES];
	const struct credentials_pem pem = { texts[0], texts[1], texts[2] };
	struct credentials *checked;
	struct json_reader r;
	json_reader_init(&r, document, "", err);
	context_read_managers(&r, c);
	json_reader_string(&r, "ca.crt", texts[0], PEM_BYTES);
	json_reader_string(&r, "tls.crt", texts[1], PEM_BYTES);
	json_reader_string(&r, "tls.key", texts[2], PEM_BYTES);
	if (json_reader_finish(&r) != 0 || credentials_create(&pem, &checked, err) != 0)
		return error_prefix(err, "this is not the output of `anantactl context create`: ");
	credentials_unref(checked);
	TRY(system_make_dir(c->tls, 0700, err));
	TRY(keys_write(c->tls, &pem, err));
	return context_write(c, err);
}

static enum status import_context(struct cli *cli, const char *operand)
{
	struct error err = {};
	struct context c = {};
	json_auto_t *document = nullptr;
	if (!context_user_dir(c.dir) || !text_format(c.tls, sizeof c.tls, "%s/tls", c.dir))
		error_set(&err, ERR_INVALID, "neither HOME nor XDG_CONFIG_HOME names a usable directory");
	else if (system_is_used(c.dir) && !options_has(cli->options, "--yes"))
		error_set(&err, ERR_CONFLICT, "%s holds a context already; --yes replaces it and its key", c.dir);
	if (err.code != 0)
		return print_usage_error(&err);
	if (json_read_file(options_get(cli->options, "--file"), FILE_BYTES_MAX, &document, &err) != 0)
		return print_usage_error(&err);
	if (install_context(document, &c, &err) != 0)
		return print_usage_error(&err);
	return show_context(cli, nullptr);
}

// clang-format off
const struct command context_commands[] = {
	{ "context", "show", READS, TOPIC_SITE, "show the managers and the certificate that anantactl uses by default",
	  "context show", .run = show_context },
	{ "context", "create", CHANGES, TOPIC_SITE,
	  "on a manager, print a context with a new private key, for an operator or for ROLE/NAME", "context create alice",
	  .run = create_context, OPERANDS(OPERAND("NAME", VALUE_TEXT)),
	  OPTIONS(OPTION("--days", "N", VALUE_NUMBER, "the certificate's validity: 365 by default")) },
	{ "context", "import", CHANGES, TOPIC_SITE, "make the output of `context create` this user's context",
	  "context import -f alice.json", .run = import_context,
	  OPTIONS(OPTION("--file", "FILE", VALUE_TEXT, "the input file, or \"-\" for standard input", .presence = REQUIRED,
	                 .letter = 'f'),
	          FLAG("--yes", "replace an existing context and its key")) },
	{ 0 },
};
// clang-format on
