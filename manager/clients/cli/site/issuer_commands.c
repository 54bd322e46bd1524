// anantactl pki issuers and pki rotate: the issuers that the cluster accepts, and their replacement.
#include <string.h>

#include "common/base/scope.h"
#include "common/tls/certificate_text.h"
#include "manager/clients/cli/pki/ca_names.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/cli/site/rotation.h"
#include "manager/clients/cli/shell/shared_rows.h"

static void add_row(json_t *rows, const struct manager_issuers *m, const char *kind, const char *state,
                    const char *fingerprint, const struct certificate *c)
{
	json_array_append_new(rows,
	                      json_pack("{s:I, s:s, s:s, s:s?, s:s?, s:o}", "manager", (json_int_t)m->info.id, "kind", kind,
	                                "state", state, "fingerprint", fingerprint[0] != '\0' ? fingerprint : nullptr,
	                                "subject", c != nullptr ? CERTIFICATE_NAME_TEXT(c->subject) : nullptr, "until",
	                                c != nullptr ? json_from_time(c->until_s * 1000) : json_null()));
}

static void add_rows(json_t *rows, const struct manager_issuers *m)
{
	const struct issuer_list *list = &m->list;
	struct certificate ca;
	for (const char *rest = m->authorities; certificate_next(&rest, &ca);)
		add_row(rows, m, "ca", strcmp(ca.fingerprint, list->outgoing_ca) == 0 ? "outgoing" : "accepted", ca.fingerprint,
		        &ca);
	if (m->has_issuer)
		add_row(rows, m, "issuer", "signing", m->issuer.fingerprint, &m->issuer);
	const char *named = list->current.fingerprint;
	if (named[0] != '\0' && (!m->has_issuer || strcmp(named, m->issuer.fingerprint) != 0))
		add_row(rows, m, "issuer", "accepted", named, nullptr);
	const char *earlier = list->is_replacing ? "outgoing" : "refused";
	add_row(rows, m, "earlier-issuers", named[0] != '\0' ? earlier : "accepted", "", nullptr);
}

static enum status list_issuers(struct cli *cli, const char *operand)
{
	SCOPED(rotation_fini) struct rotation r = {};
	enum status status = cli_read_managers(cli);
	if (status == STATUS_DONE)
		status = rotation_ask_managers(cli, 0, &r);
	if (status != STATUS_DONE)
		return status;
	json_t *rows = json_array();
	for (uint32_t i = 0; i < r.n_managers; i++)
		add_rows(rows, &r.managers[i]);
	cli_print_rows(cli, "<MANAGER KIND STATE SUBJECT UNTIL FINGERPRINT", rows);
	return STATUS_DONE;
}

static enum status replace_issuer(struct cli *cli, struct rotation *r)
{
	enum status status = rotation_run(cli, r);
	if (status == STATUS_DONE)
		status = rotation_replace_keys(cli);
	if (status != STATUS_DONE)
		cli_complain("the replacement of the issuer is unfinished; run `anantactl pki rotate` to repeat it");
	return status;
}

static enum status rotate_issuer(struct cli *cli, const char *operand)
{
	SCOPED(rotation_fini) struct rotation r = {};
	cli->makes_keys = true;
	enum status status = cli_connect(cli);
	if (status == STATUS_DONE)
		status = rotation_ask_managers(cli, 0, &r);
	if (status == STATUS_DONE)
		status = rotation_prepare(cli, "", &r);
	if (status == STATUS_DONE)
		status = consent_ask(cli->options, "pki rotate", true);
	if (status == STATUS_DONE)
		status = replace_issuer(cli, &r);
	if (status != STATUS_DONE)
		return status;
	if (cli->options->is_json)
		cli_print_json(json_pack("{s:s, s:o}", "result", "replaced", "issuer", rotation_json(&r)));
	else
		rotation_print(&r);
	return STATUS_DONE;
}

// clang-format off
const struct command issuer_commands[] = {
	{ "pki", "issuers", READS, TOPIC_ACCESS, "list the CAs and issuers that each manager accepts", "pki issuers",
	  .run = list_issuers },
	{ "pki", "rotate", CHANGES, TOPIC_ACCESS,
	  "replace the issuer under traffic, renew all machines, and refuse everything that earlier issuers have signed",
	  "pki rotate", .run = rotate_issuer,
	  OPTIONS(OPTION_SITE_AUTHORITY, OPTION_YES, OPTION_NEW_CA, OPTION_CA_NAMES, OPTION_KEEP_TOKENS,
	          OPTION_FORCE_ROTATION) },
	{ 0 },
};
// clang-format on
