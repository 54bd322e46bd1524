// anantactl pki list, revoke, admit and forget: the certificates that the cluster sees, and whom it lets in.
#include "manager/clients/cli/pki/revocation_commands.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/input_file.h"
#include "common/model/value_text.h"
#include "common/tls/credentials.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/cluster/schema_raise.h"
#include "manager/clients/cli/shell/change_report.h"
#include "manager/clients/cli/shell/shared_rows.h"
#include "manager/clients/rpc/leader_time.h"

#define PEM_MAX_BYTES (1u << 20)

static enum status read_revocation(const char *operand, enum revocation_status state, struct change *ret_change)
{
	struct identity who;
	struct error err = {};
	if (identity_parse(operand, &who, &err) != 0) {
		cli_complain("%s", err.text);
		return STATUS_USAGE;
	}
	*ret_change = (struct change){ .key = object_key_of_identity(OBJECT_STANDING, &who),
		                           .standing = { .id = identity_id(&who), .who = who, .state = state } };
	return STATUS_DONE;
}

static enum status submit_revocation_status(struct cli *cli, struct change *items, uint32_t n, const char *who,
                                            const char *what, json_t *warnings)
{
	uint64_t version;
	bool is_unchanged;
	const enum status status = schema_submit(cli, &(struct change_list){ n, n, items }, &version, &is_unchanged);
	if (status != STATUS_DONE) {
		json_decref(warnings);
		return status;
	}
	json_t *result = json_pack("{s:s, s:s, s:I, s:o*}", "identity", who, "result", is_unchanged ? "unchanged" : what,
	                           "version", (json_int_t)version, "warnings", warnings);
	change_report_name_state(cli, what, result);
	return change_report(cli, "identity", result);
}

// Without this warning, a mistyped name would be revoked silently, and the stolen key would go on working.
static json_t *warn_of_unknown_node(const struct store *state, const struct identity *who)
{
	const bool is_mux = who->role == IDENTITY_MUX;
	if ((!is_mux && who->role != IDENTITY_AGENT) ||
	    (is_mux ? store_lookup_mux : store_lookup_host)(state, who->name) != nullptr)
		return nullptr;
	return json_pack("[o]", json_sprintf("the site knows no %s \"%s\"", is_mux ? "mux" : "host", who->name));
}

// Also rotates the cluster's keys if the identity could read them: nodes get them by a subscription, managers from
// their disks, and operators by a backup.
static enum status revoke_identity(struct cli *cli, const char *operand)
{
	struct change changes[2] = { [1].key.kind = OBJECT_KEYS };
	const struct store *state = &cli->state;
	const struct identity *who = &changes[0].standing.who;
	enum status status = read_revocation(operand, STANDING_REVOKED, &changes[0]);
	if (status != STATUS_DONE)
		return status;
	status = cli_query(cli, query_name(who->role == IDENTITY_MUX ? OBJECT_MUX : OBJECT_HOST, QUERY_KEY, who->name, 0));
	if (status != STATUS_DONE)
		return status;
	const bool knows_keys = who->role != IDENTITY_VIEWER && who->role != IDENTITY_PLACER &&
	                        who->role != IDENTITY_TENANT && who->role != IDENTITY_GATEWAY;
	return submit_revocation_status(cli, changes, knows_keys ? 2 : 1, operand, "revoked",
	                                warn_of_unknown_node(state, who));
}

static int read_certificate(const char *path, struct certificate *ret_certificate, struct error *err)
{
	SCOPED_MEMORY char *pem = nullptr;
	size_t n;
	TRY(input_file_read_text(path, PEM_MAX_BYTES, &pem, &n, err));
	if (certificate_parse(pem, ret_certificate, err) != 0)
		return error_prefix(err, "%s: ", input_file_name(path));
	return 0;
}

// A CA backdates a certificate by an hour at most. A certificate that predates the revocation by more than that may be
// the stolen one.
int certificates_admit(const char *path, const struct standing *old, struct standing *next, struct error *err)
{
	char owner[CERTIFICATE_OWNER_BYTES];
	struct certificate c = {};
	TRY(read_certificate(path, &c, err));
	if (!identity_equal(&c.identity, &next->who))
		return error_set(err, ERR_INVALID, "is the certificate of %s", certificate_format_owner(&c, owner));
	if (old != nullptr && c.from_s + PKI_SKEW_S < old->revoked_ms / 1000)
		return error_set(err, ERR_INVALID,
		                 "was issued before the revocation; make a new one with `anantactl pki issue`");
	memcpy(next->admitted, c.fingerprint, sizeof next->admitted);
	return 0;
}

static enum status admit_identity(struct cli *cli, const char *operand)
{
	const char *path = options_get(cli->options, "--file");
	struct change change;
	struct error err = {};
	enum status status = read_revocation(operand, STANDING_ADMITTED, &change);
	if (status != STATUS_DONE)
		return status;
	status = cli_query(cli, query_addr(OBJECT_STANDING, QUERY_KEY, &change.standing.id, 0));
	if (status != STATUS_DONE)
		return status;
	const struct standing *old = store_lookup_standing(&cli->state, &change.standing.who);
	if (path == nullptr && old != nullptr && old->state == STANDING_REVOKED) {
		cli_complain("pki admit: %s is revoked; name its new certificate with -f FILE", operand);
		return STATUS_USAGE;
	}
	if (path != nullptr && certificates_admit(path, old, &change.standing, &err) != 0) {
		cli_complain("-f: %s", err.text);
		return STATUS_USAGE;
	}
	return submit_revocation_status(cli, &change, 1, operand, "admitted", nullptr);
}

static enum status forget_identity(struct cli *cli, const char *operand)
{
	struct change change;
	const enum status status = read_revocation(operand, STANDING_ADMITTED, &change);
	change.is_delete = true;
	return status != STATUS_DONE ? status : submit_revocation_status(cli, &change, 1, operand, "forgotten", nullptr);
}

// ---- the list ----

static json_t *make_row(const struct store *state, const struct sighting *s, uint64_t now_s)
{
	char who[IDENTITY_TEXT_BYTES + 16];
	const bool is_authority = s->who.role == IDENTITY_NONE;
	const struct certificate c = { .from_s = s->from_s, .until_s = s->until_s, .is_authority = is_authority };
	const bool is_refused =
		standing_check(store_lookup_standing(state, &s->who), s->from_s, s->fingerprint, nullptr) != 0;
	if (is_authority)
		text_format(who, sizeof who, "authority/%s", s->who.name);
	else
		identity_format(&s->who, who);
	return json_pack("{s:s, s:s, s:o, s:I, s:o, s:I, s:o, s:s}", "identity", who, "state",
	                 is_refused ? "revoked" : certificate_state_name(&c, now_s), "until",
	                 json_from_time(s->until_s * 1000), "days_left", (json_int_t)certificate_days_left(&c, now_s),
	                 "from", ip_addr_is_unspecified(&s->address) ? json_null() : json_from_addr(&s->address),
	                 "connections", (json_int_t)s->n_connections, "seen", json_from_time(s->seen_ms), "fingerprint",
	                 s->fingerprint);
}

static int compare_last_seen(const void *a, const void *b)
{
	const struct sighting *x = a;
	const struct sighting *y = b;
	return x->who.role != y->who.role ? (int)x->who.role - (int)y->who.role : strverscmp(x->who.name, y->who.name);
}

int certificates_fetch(struct cli *cli, struct sighting **items, uint32_t *n, struct error *err)
{
	for (bool has_more = true; has_more;) {
		const struct message request = { .type = MESSAGE_SIGHTINGS_REQUEST, .skip = *n };
		SCOPED(message_fini) struct message reply = {};
		TRY(client_request(cli->client, &request, MESSAGE_SIGHTINGS_REPLY, &reply, err));
		if (reply.sightings.n == 0)
			break;
		struct sighting *all = memory_resize(*items, *n + reply.sightings.n, sizeof *all);
		if (all == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		memcpy(all + *n, reply.sightings.items, reply.sightings.n * sizeof *all);
		*items = all;
		*n += reply.sightings.n;
		has_more = reply.sightings.more;
	}
	return 0;
}

static enum status list_certificates(struct cli *cli, const char *operand)
{
	SCOPED_MEMORY struct sighting *items = nullptr;
	uint32_t n = 0;
	struct error err = {};
	struct leader_time now = {};
	const enum status status = cli_query(cli, query_all(OBJECT_STANDING, 0));
	if (status != STATUS_DONE)
		return status;
	if (leader_time_fetch(cli->client, &now, &err) != 0)
		return cli_report(&err);
	if (certificates_fetch(cli, &items, &n, &err) != 0)
		return cli_report(&err);
	json_t *rows = json_array();
	if (n > 0)
		qsort(items, n, sizeof *items, compare_last_seen);
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(rows, make_row(&cli->state, &items[i], now.site_ms / 1000));
	for (uint32_t i = 0; i < cli->state.standings.n; i++) {
		const struct standing *s = store_at(&cli->state.standings, i);
		if (s->state != STANDING_ADMITTED)
			json_array_append_new(rows, json_pack("{s:s, s:s, s:o}", "identity", IDENTITY_TEXT(&s->who), "state",
			                                      revocation_status_name(s->state), "revoked",
			                                      json_from_time(s->revoked_ms)));
	}
	cli_print_rows(cli, "IDENTITY STATE UNTIL <DAYS=days_left FROM <CONNECTIONS", rows);
	return STATUS_DONE;
}

// clang-format off
const struct command standing_commands[] = {
	{ "pki", "list", READS, TOPIC_ACCESS,
	  "list the certificates in use with their expiry and source address, and revoked or removed identities",
	  "pki list", .run = list_certificates },
	{ "pki", "revoke", CHANGES, TOPIC_ACCESS,
	  "refuse all certificates of an identity, close its connections, and rotate the site's keys",
	  "pki revoke agent/host1", .run = revoke_identity, OPERANDS(OPERAND("ROLE/NAME", VALUE_TEXT)), OPTIONS(OPTION_WAIT) },
	{ "pki", "admit", CHANGES, TOPIC_ACCESS, "readmit a removed node or a revoked identity",
	  "pki admit agent/host1 -f authority/agent-host1/tls.crt", .run = admit_identity,
	  OPERANDS(OPERAND("ROLE/NAME", VALUE_TEXT)),
	  OPTIONS(OPTION("--file", "FILE", VALUE_TEXT, "the new certificate of a revoked identity", .letter = 'f')) },
	{ "pki", "forget", CHANGES, TOPIC_ACCESS,
	  "delete a revocation or removal. All unexpired certificates of the identity are valid again",
	  "pki forget agent/host1", .run = forget_identity, OPERANDS(OPERAND("ROLE/NAME", VALUE_TEXT)) },
	{ 0 },
};
// clang-format on
