// anantactl pki: a certificate authority in a directory, for sites that have none, and a look at certificates. Asks no manager.
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/tls/credentials.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/pki/ca_names.h"
#include "manager/clients/cli/shell/command.h"
#include "manager/clients/cli/shell/table.h"
#include "common/io/os/utc.h"

#define DAY_S (24 * 3600u)
#define AUTHORITY_DAYS 3650
#define ISSUER_DAYS 1095
#define CERTIFICATE_DAYS 365
#define DAYS_MAX 36500
#define PATH_BYTES 1024

static enum status complain(const struct error *err)
{
	cli_complain("%s", err->text);
	return STATUS_USAGE;
}

static uint64_t now_s(void)
{
	return (uint64_t)time(NULL);
}

// ---- files ----

static int join(const char *dir, const char *name, char *path, struct error *err)
{
	return text_format(path, PATH_BYTES, "%s/%s", dir, name) ? 0
	                                                         : error_set(err, ERR_INVALID, "%.80s...: too long", dir);
}

static int make_dir(const char *dir, struct error *err)
{
	if (mkdir(dir, 0700) == 0 || errno == EEXIST)
		return 0;
	return error_set(err, ERR_IO, "%s: %s", dir, strerror(errno));
}

static void warn_of_ignored(const char *dir)
{
	struct error warning;
	if (credentials_find_ignored(dir, &warning))
		cli_complain("warning: %s", warning.text);
}

// ---- making ----

static int read_validity(const struct cli *cli, uint64_t days, struct pki_validity *ret_validity, struct error *err)
{
	if (options_get_number(cli->options, "--days", 1, DAYS_MAX, &days, err) != 0)
		return ERR_INVALID;
	*ret_validity = (struct pki_validity){ .from_s = now_s() - PKI_SKEW_S, .until_s = now_s() + days * DAY_S };
	return 0;
}

static void say_made(const struct cli *cli, const char *what, const char *dir, uint64_t until_s)
{
	char time[UTC_TEXT_BYTES];
	struct pki_validity asked;
	if (read_validity(cli, 0, &asked, &(struct error){ 0 }) == 0 && asked.until_s >= until_s + DAY_S)
		cli_complain("warning: --days is cut short, since a certificate ends with its CA");
	if (cli->options->is_json)
		cli_print_json(
			json_pack("{s:s, s:s, s:o}", "made", what, "dir", cli_shown(dir), "until", json_from_time(until_s * 1000)));
	else
		printf("%s created in %s, valid until %.10s\n", what, cli_shown(dir), utc_format(until_s * 1000, time));
}

static int make_authority(const char *dir, const char *constraints, const struct pki_validity *validity,
                          struct error *err)
{
	char path[PATH_BYTES];
	char name[64];
	char today[UTC_TEXT_BYTES];
	struct pki_pair authority;
	if (strcmp(dir, "-") == 0)
		return error_set(err, ERR_INVALID, "DIR: a CA cannot go to standard output; name a directory");
	if (join(dir, "ca.key", path, err) != 0 || make_dir(dir, err) != 0)
		return err->code;
	if (access(path, F_OK) == 0)
		return error_set(err, ERR_CONFLICT,
		                 "%s: a CA already exists, and replacing it would invalidate its certificates", path);
	(void)text_format(name, sizeof name, "Ananta authority of %.10s", utc_format(now_s() * 1000, today));
	int code = pki_create_authority(name, constraints, validity, &authority, err);
	if (code != 0)
		return code;
	code = pki_write_authority(dir, &authority, err);
	pki_pair_fini(&authority);
	return code;
}

static enum status init_authority(struct cli *cli, const char *dir)
{
	struct error err = { 0 };
	struct pki_validity validity;
	char constraints[NAME_CONSTRAINTS_BYTES];
	if (read_validity(cli, AUTHORITY_DAYS, &validity, &err) != 0 ||
	    ca_names_read(cli->options, constraints, &err) != 0 || make_authority(dir, constraints, &validity, &err) != 0)
		return complain(&err);
	say_made(cli, "authority", dir, validity.until_s);
	return STATUS_DONE;
}

static int read_authority(const char *dir, struct pki_pair *ret_authority, struct error *err)
{
	const int code = pki_read_authority(dir, ret_authority, err);
	warn_of_ignored(dir);
	if (code != 0 && ret_authority->certificate == NULL)
		error_prefix(err, "%s is not a CA (`anantactl pki init` makes one): ", dir);
	return code;
}

static int write_issuer(const char *dir, const struct pki_pair *issuer, uint64_t *ret_until_s, struct error *err)
{
	struct certificate certificate = { 0 };
	int code = make_dir(dir, err);
	if (code == 0)
		code = pki_write_authority(dir, issuer, err);
	if (code == 0)
		code = certificate_parse(issuer->certificate, &certificate, err);
	*ret_until_s = certificate.until_s;
	return code;
}

static enum status make_issuer(struct cli *cli, const char *operand)
{
	const char *authority_dir = options_get(cli->options, "--authority");
	struct error err = { 0 };
	struct pki_validity validity;
	struct pki_pair authority = { 0 };
	struct pki_pair issuer = { 0 };
	char dir[PATH_BYTES];
	char name[64];
	char today[UTC_TEXT_BYTES];
	uint64_t until_s = 0;
	(void)text_format(name, sizeof name, "Ananta issuer of %.10s", utc_format(now_s() * 1000, today));
	const bool is_made = read_validity(cli, ISSUER_DAYS, &validity, &err) == 0 &&
	                     join(authority_dir, "issuer", dir, &err) == 0 &&
	                     read_authority(authority_dir, &authority, &err) == 0 &&
	                     pki_create_intermediate(&authority, name, &validity, &issuer, &err) == 0 &&
	                     write_issuer(dir, &issuer, &until_s, &err) == 0;
	pki_pair_fini(&issuer);
	pki_pair_fini(&authority);
	if (!is_made)
		return complain(&err);
	say_made(cli, "issuer", dir, until_s);
	return STATUS_DONE;
}

// Everything that a program needs in one directory, to be copied to its machine.
static int write_credentials(const char *dir, const struct pki_pair *authority, const struct pki_pair *pair,
                             struct error *err)
{
	int code = make_dir(dir, err);
	if (code == 0)
		code = credentials_write_text(dir, "ca.crt", authority->certificate, false, err);
	if (code == 0)
		code = credentials_write_text(dir, "tls.key", pair->key, true, err);
	return code == 0 ? credentials_write_text(dir, "tls.crt", pair->certificate, false, err) : code;
}

static int issue_into(const char *authority_dir, const char *dir, const struct identity *identity, const char *names,
                      const struct pki_validity *validity, uint64_t *ret_until_s, struct error *err)
{
	struct pki_pair authority = { 0 };
	struct pki_pair pair = { 0 };
	struct certificate certificate;
	int code = read_authority(authority_dir, &authority, err);
	if (code == 0)
		code = pki_issue_server(&authority, identity, names, validity, &pair, err);
	if (code == 0)
		code = write_credentials(dir, &authority, &pair, err);
	if (code == 0)
		code = certificate_parse(pair.certificate, &certificate, err);
	if (code == 0)
		*ret_until_s = certificate.until_s;
	pki_pair_fini(&pair);
	pki_pair_fini(&authority);
	return code;
}

static int check_names(const struct identity *identity, const char *names, struct error *err)
{
	char spelled[SERVER_NAMES_SPELLED_BYTES];
	if (names == NULL)
		return 0;
	if (identity->role != IDENTITY_GATEWAY)
		return error_set(err, ERR_INVALID, "--address: only a gateway's certificate names addresses");
	return server_names_spell(names, spelled, err) != 0 ? error_prefix(err, "--address: ") : 0;
}

static enum status issue_certificate(struct cli *cli, const char *who)
{
	struct error err = { 0 };
	struct identity identity;
	struct pki_validity validity;
	char dir[PATH_BYTES];
	char name[IDENTITY_TEXT_BYTES];
	uint64_t until_s = 0;
	const char *authority_dir = options_get(cli->options, "--authority");
	const char *names = options_get(cli->options, "--address");
	if (identity_parse(who, &identity, &err) != 0 || check_names(&identity, names, &err) != 0 ||
	    read_validity(cli, CERTIFICATE_DAYS, &validity, &err) != 0)
		return complain(&err);
	(void)text_format(name, sizeof name, "%s-%s", identity_role_name(identity.role), identity.name);
	if (join(authority_dir, name, dir, &err) != 0 ||
	    issue_into(authority_dir, dir, &identity, names, &validity, &until_s, &err) != 0)
		return complain(&err);
	if (identity.role == IDENTITY_GATEWAY && names == NULL)
		cli_complain(
			"warning: without --address, browsers refuse this certificate; it serves only towards the managers");
	say_made(cli, who, dir, until_s);
	return STATUS_DONE;
}

// ---- showing ----

static void add_row(struct table *t, json_t *list, const char *file, const struct certificate *c)
{
	char who[IDENTITY_TEXT_BYTES] = "authority";
	char until[UTC_TEXT_BYTES];
	uint64_t days = certificate_days_left(c, now_s());
	if (!c->is_authority)
		(void)(c->identity.role != IDENTITY_NONE ? identity_format(&c->identity, who) : strcpy(who, "no identity"));
	table_add(t, file);
	table_add(t, who);
	table_add(t, certificate_state_name(c, now_s()));
	table_add(t, utc_format(c->until_s * 1000, until));
	table_add_u64(t, days);
	table_add(t, c->issuer);
	json_array_append_new(list, json_pack("{s:s, s:s, s:s, s:o, s:o, s:I, s:s, s:s}", "file", file, "identity", who,
	                                      "state", certificate_state_name(c, now_s()), "from",
	                                      json_from_time(c->from_s * 1000), "until", json_from_time(c->until_s * 1000),
	                                      "days_left", (json_int_t)days, "subject", c->subject, "issuer", c->issuer));
}

// An authority's directory has no tls.crt. Of that file only the first certificate is listed, without its chain.
static int show_files(const char *dir, struct table *t, json_t *list, struct error *err)
{
	static const char *const names[] = { "tls.crt", "ca.crt" };
	int code = 0;
	for (int i = 0; i < 2 && code == 0; i++) {
		struct certificate certificate;
		char *text;
		code = credentials_read_text(dir, names[i], &text, err);
		if (code != 0 && i == 0) {
			code = 0;
			continue;
		}
		if (code != 0)
			return code;
		code = certificate_parse(text, &certificate, err);
		for (const char *rest = text; (rest == text || i > 0) && certificate_next(&rest, &certificate);)
			add_row(t, list, names[i], &certificate);
		memory_free(text);
		if (code != 0)
			return error_prefix(err, "%s/%s: ", dir, names[i]);
	}
	warn_of_ignored(dir);
	return code;
}

static enum status show_certificates(struct cli *cli, const char *dir)
{
	struct error err = { 0 };
	struct table *t = table_create("FILE IDENTITY STATE UNTIL <DAYS ISSUER");
	json_t *list = json_array();
	int code = show_files(dir != NULL ? dir : cli_credentials_dir(cli), t, list, &err);
	if (code == 0 && cli->options->is_json) {
		cli_print_json(json_incref(list));
	} else if (code == 0) {
		table_print(t, stdout);
	}
	json_decref(list);
	table_destroy(t);
	return code == 0 ? STATUS_DONE : complain(&err);
}

// clang-format off
#define OPTION_AUTHORITY OPTION("--authority", "DIR", VALUE_TEXT, "the CA's directory", .presence = REQUIRED)
#define OPTION_DAYS \
	OPTION("--days", "N", VALUE_NUMBER, \
	       "the validity. By default 3650 for a CA, 1095 for an intermediate CA, and otherwise 365")

const struct command pki_commands[] = {
	{ "pki", "init", CHANGES, TOPIC_ACCESS, "create a certificate authority (CA) in a directory",
	  "pki init ./authority", .run = init_authority, OPERANDS(OPERAND("DIR", VALUE_TEXT)),
	  OPTIONS(OPTION_DAYS, OPTION_CA_NAMES) },
	{ "pki", "issue", CHANGES, TOPIC_ACCESS,
	  "issue a certificate. ROLE is manager (by its number), mux, agent, gateway, operator, viewer, placer or tenant",
	  "pki issue mux/mux1 --authority ./authority", .run = issue_certificate,
	  OPERANDS(OPERAND("ROLE/NAME", VALUE_TEXT)),
	  OPTIONS(OPTION_AUTHORITY, OPTION_DAYS,
	          OPTION("--address", "ADDRESS[,ADDRESS]", VALUE_TEXT, "a gateway's addresses and DNS names, with commas",
	                 .is_list = true)) },
	{ "pki", "delegate", CHANGES, TOPIC_ACCESS,
	  "create an intermediate CA with which managers renew the nodes' certificates",
	  "pki delegate --authority ./authority", .run = make_issuer, OPTIONS(OPTION_AUTHORITY, OPTION_DAYS) },
	{ "pki", "show", READS, TOPIC_ACCESS, "show the identity and expiry of each certificate in a directory",
	  "pki show /etc/ananta/tls", .run = show_certificates, OPERANDS(OPTIONAL_OPERAND("DIR", VALUE_TEXT)) },
	{ 0 },
};
// clang-format on
