#include "manager/clients/cli/site/rotation.h"

#include <string.h>
#include <time.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/schema.h"
#include "common/tls/certificate_text.h"
#include "manager/clients/cli/pki/ca_names.h"
#include "manager/clients/cli/shell/ack_wait.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/facts.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/clients/cli/site/site.h"
#include "manager/clients/rpc/access_client.h"

enum {
	CONNECT_MS = 12000, // nodes and gateways find a new leader within this time
	RENEW_MS = 90000, // a controller of Kubernetes asks once a minute
	NAMES_SHOWN = 8,
};

// The list of issuers is a comment in ca.crt, which only Ananta's programs read.
static const char other_clients[] =
	"Browsers, curl and other clients of the HTTP API trust the whole CA, so they still accept what the old issuer "
	"signs. Whoever has its key can pose as the console to them. To end that, run `anantactl pki rotate --new-ca`, "
	"and give those clients the new ca.crt";

// ---- the managers ----

static int ask_manager(const struct cli *cli, struct manager_issuers *m, const struct issuer_change *step,
                       struct error *err)
{
	struct message reply;
	const struct message request = { .type = MESSAGE_ISSUER_REQUEST, .issuer_change = *step };
	if (client_ask(cli->credentials, m->info.api, cli->options->timeout_ms, &request, &reply, err) != 0)
		return error_prefix(err, "manager %llu: ", (unsigned long long)m->info.id);
	struct issuer_change *answer = &reply.issuer_change;
	if (reply.type != MESSAGE_ISSUER_REPLY || answer->authorities == nullptr) {
		message_fini(&reply);
		return error_set(err, ERR_MALFORMED, "manager %llu: its answer cannot be used", (unsigned long long)m->info.id);
	}
	memory_free(m->authorities);
	m->authorities = TAKE(answer->authorities);
	m->has_issuer = answer->certificate != nullptr && certificate_parse(answer->certificate, &m->issuer, nullptr) == 0;
	message_fini(&reply);
	return issuer_list_parse(m->authorities, &m->list, err);
}

static int check_member(const struct replica_view *v, struct error *err)
{
	const unsigned long long id = v->info.id;
	if (v->info.state == MEMBER_LEAVES) // it must not get the new issuer
		return error_set(err, ERR_UNAVAILABLE, "manager %llu is still leaving", id);
	if (!v->has_answered)
		return error_set(err, ERR_UNAVAILABLE,
		                 "manager %llu does not answer (%s); start it, or remove it with `anantactl server remove`", id,
		                 v->err.text);
	return 0;
}

static bool is_one_leaving(const struct cluster_view *view, uint64_t except)
{
	for (const struct replica_view *v = view->items; v < view->items + view->n; v++)
		if (v->is_member && v->info.id != except && v->info.state == MEMBER_LEAVES)
			return true;
	return false;
}

// An interrupted command may have begun a removal, which the managers finish by themselves.
enum status rotation_ask_managers(struct cli *cli, uint64_t except, struct rotation *r)
{
	static struct cluster_view view;
	struct error err = {};
	struct polling polling = polling_begin(100, 500, CONNECT_MS);
	enum status status;
	do
		status = cli_ask_managers(cli, &view);
	while (status == STATUS_DONE && is_one_leaving(&view, except) && polling_pause(&polling));
	if (status != STATUS_DONE)
		return status;
	for (const struct replica_view *v = view.items; v < view.items + view.n && r->n_managers < REPLICAS_MAX; v++) {
		if (!v->is_member || v->info.id == except)
			continue;
		struct manager_issuers *m = &r->managers[r->n_managers++];
		m->info = v->info;
		m->time_s = cluster_reply_counter(&v->reply, "site_time_us", 0) / 1000000;
		if (check_member(v, &err) != 0 ||
		    ask_manager(cli, m, &(struct issuer_change){ .step = ISSUER_SHOW }, &err) != 0)
			return cli_report(&err);
	}
	r->last_manager = cluster_view_best(&view)->last_manager;
	if (r->n_managers > 0)
		return STATUS_DONE;
	error_copy(&err, &view.items[0].err);
	if (err.code == 0)
		error_set(&err, ERR_UNAVAILABLE, "the managers have not formed a site yet");
	return cli_report(&err);
}

void rotation_fini(struct rotation *r)
{
	for (uint32_t i = 0; i < r->n_managers; i++)
		memory_free(r->managers[i].authorities);
	pki_pair_fini(&r->ca);
	pki_pair_fini(&r->issuer);
	holders_fini(&r->holders);
}

// ---- preparing ----

static bool has_authority(const char *authorities, const char *fingerprint)
{
	struct certificate c;
	while (certificate_next(&authorities, &c))
		if (strcmp(c.fingerprint, fingerprint) == 0)
			return true;
	return false;
}

static int check_kept_ca(const struct rotation *r, struct error *err)
{
	struct certificate ca;
	if (certificate_parse(r->ca.certificate, &ca, err) != 0)
		return error_prefix(err, "%s/ca.crt: ", r->ca_dir);
	for (const struct manager_issuers *m = r->managers; !r->replaces_ca && m < r->managers + r->n_managers; m++)
		if (!has_authority(m->authorities, ca.fingerprint) || strcmp(m->list.outgoing_ca, ca.fingerprint) == 0)
			return error_set(err, ERR_INVALID,
			                 "%s is not the site's present CA; name that one with --authority, or use --new-ca",
			                 r->ca_dir);
	return keys_check_authority(r->ca_dir, err);
}

static int choose_ca(const struct options *o, struct rotation *r, struct error *err)
{
	const char *given = options_get(o, "--authority");
	r->ca_dir = given != nullptr ? given : SITE_AUTHORITY_DIR;
	r->replaces_ca = options_has(o, "--new-ca");
	if (given == nullptr && r->replaces_ca && access(SITE_AUTHORITY_DIR, W_OK) == 0)
		return 0;
	if (given == nullptr && r->replaces_ca)
		return error_set(err, ERR_INVALID,
		                 "--new-ca: run this as root on a server, or make the CA with `anantactl pki init DIR` and "
		                 "add --authority DIR");
	if (given == nullptr && !keys_has_file(SITE_AUTHORITY_DIR, "ca.key"))
		return error_set(err, ERR_INVALID,
		                 "a new issuer needs the CA's key, %s. If the key is lost or stolen, use --new-ca",
		                 keys_has_file(SITE_AUTHORITY_DIR, "ca.crt")
		                     ? "which is no longer in " SITE_AUTHORITY_DIR ". Name your copy with --authority DIR"
		                     : "which is not on this machine. Name a copy with --authority DIR, or run this where "
		                       "`init` has left the key");
	if (pki_read_authority(r->ca_dir, &r->ca, err) != 0)
		return error_prefix(err, "--authority: ");
	return check_kept_ca(r, err);
}

// Returns true if the operator's own certificate must be replaced. A certificate that the CA has signed itself outlasts
// the issuer.
static bool needs_own_certificate(const struct cli *cli, const struct rotation *r)
{
	struct certificate ca;
	char own_ca[FINGERPRINT_BYTES] = "";
	if (r->ca.certificate == nullptr || certificate_parse(r->ca.certificate, &ca, nullptr) != 0)
		return true;
	return !credentials_find_root(cli->credentials, own_ca) || strcmp(own_ca, ca.fingerprint) != 0 ||
	       strcmp(ca.subject, credentials_certificate(cli->credentials)->issuer) != 0;
}

static int check_rotation(const struct cli *cli, struct rotation *r, struct error *err)
{
	if (credentials_certificate(cli->credentials)->identity.role != IDENTITY_OPERATOR)
		return error_set(err, ERR_DENIED, "only an operator may replace the issuer");
	for (const struct manager_issuers *m = r->managers; m < r->managers + r->n_managers; m++)
		if (!m->has_issuer)
			return error_set(err, ERR_CONFLICT, "manager %llu has no issuer; see `anantactl pki delegate`",
			                 (unsigned long long)m->info.id);
	if (r->managers[0].time_s != 0 && (uint64_t)time(nullptr) > r->managers[0].time_s + PKI_SKEW_S)
		return error_set(err, ERR_CONFLICT,
		                 "this machine's clock is over an hour ahead of the site's time, so the managers would refuse "
		                 "the new issuer; see `anantactl status`");
	TRY(choose_ca(cli->options, r, err));
	if (needs_own_certificate(cli, r) && access(cli_credentials_dir(cli), W_OK) != 0)
		return error_set(err, ERR_INVALID, "your own certificate must be replaced too, but you cannot write to %s",
		                 cli_credentials_dir(cli));
	return 0;
}

// Makes a new CA valid for the names of the old one, this machine's subnets, and the URLs of all gateways.
static int choose_constraints(struct cli *cli, struct rotation *r, struct error *err)
{
	struct site own = {};
	const bool makes_ca = r->ca.key == nullptr;
	// Until the site is finalized, a manager of the last release may sign, and its certificates would violate them.
	const bool is_constrained = makes_ca && cli->state.schema >= SCHEMA_CLOSED_VMS;
	if (!is_constrained && options_has(cli->options, "--ca-names"))
		return error_set(err, ERR_INVALID, "--ca-names: needs %s",
		                 makes_ca ? "`anantactl cluster finalize` first" : "--new-ca, and no --authority");
	if (!is_constrained)
		return 0;
	TRY(ca_names_read(cli->options, r->constraints, err));
	TRY(name_constraints_extend(r->constraints, NAME_CONSTRAINTS_TEXT(r->managers[0].authorities), err));
	TRY(facts_read_record(&own, err));
	TRY(keys_allow_subnets(&own, r->constraints, err));
	SCOPED(access_reply_fini) struct access_reply reply = {};
	TRY(access_client_ask(cli->client, &(struct access_request){ .step = ACCESS_GATEWAYS }, &reply, err));
	for (const struct http_gateway *g = reply.gateways; g < reply.gateways + reply.n_gateways; g++)
		TRY(name_constraints_extend(r->constraints, server_names_of_url(g->url, (char[SERVER_NAME_BYTES]){}), err));
	return 0;
}

static void print_unreachable(const struct rotation *r, FILE *out, const char *before, const char *after)
{
	json_auto_t *names = holders_list_unreachable(&r->holders);
	const size_t n = json_array_size(names);
	for (size_t i = 0; i < n && i < NAMES_SHOWN; i++)
		fprintf(out, "%s%s", i == 0 ? before : ", ", json_string_value(json_array_get(names, i)));
	if (n > NAMES_SHOWN)
		fprintf(out, " and %zu more", n - NAMES_SHOWN);
	if (n > 0)
		fprintf(out, "%s\n", after);
}

static bool is_ca_kept(const struct rotation *r, const struct certificate *ca)
{
	return r->ca.certificate != nullptr && has_authority(r->ca.certificate, ca->fingerprint);
}

// Prints each CA that the rotation drops, only once: at the first manager that has it.
static void print_dropped_cas(const struct rotation *r)
{
	struct certificate ca;
	for (const struct manager_issuers *m = r->managers; m < r->managers + r->n_managers; m++)
		for (const char *rest = m->authorities; certificate_next(&rest, &ca);) {
			const struct manager_issuers *first = r->managers;
			while (!has_authority(first->authorities, ca.fingerprint))
				first++;
			if (first == m && !is_ca_kept(r, &ca))
				fprintf(stderr, "The CA \"%s\" (%.16s) is dropped, with all that it has signed.\n",
				        CERTIFICATE_NAME_TEXT(ca.subject), ca.fingerprint);
		}
}

enum status rotation_prepare(struct cli *cli, const char *except, struct rotation *r)
{
	struct error err = {};
	uint32_t n_left;
	if (check_rotation(cli, r, &err) != 0) {
		cli_complain("%s", err.text);
		return err.code == ERR_DENIED || err.code == ERR_CONFLICT ? STATUS_REFUSED : STATUS_USAGE;
	}
	enum status status = holders_find(cli, except, &r->holders);
	if (status == STATUS_DONE)
		status = holders_wait(cli, &r->holders, ISSUER_LIST_NO_GENERATION, CONNECT_MS, &n_left);
	if (status != STATUS_DONE)
		return status;
	if (choose_constraints(cli, r, &err) != 0) {
		cli_complain("%s", err.text);
		return err.code == ERR_INVALID ? STATUS_USAGE : STATUS_REFUSED;
	}
	print_unreachable(r, stderr, "These would be locked out: ", ".");
	for (uint32_t i = 0; i < r->holders.n && !options_has(cli->options, "--force"); i++)
		if (r->holders.items[i].is_unreachable) {
			cli_complain("they are not connected, or are gateways that `gateway list` lacks. "
			             "Repair or remove them, or use --force, and join them again later");
			return STATUS_REFUSED;
		}
	fprintf(stderr,
	        "The issuer is replaced, and all machines get new certificates. Contexts of `context create` end.\n");
	print_dropped_cas(r);
	if (r->replaces_ca)
		fprintf(stderr, "The CA is replaced too, so browsers must trust %s/ca.crt afterwards.\n", r->ca_dir);
	else
		fprintf(stderr, "The CA stays, so browsers and curl go on trusting the old issuer. --new-ca ends that too.\n");
	const char *names = r->ca.key != nullptr ? NAME_CONSTRAINTS_TEXT(r->ca.certificate) : r->constraints;
	if (r->replaces_ca && names[0] != '\0')
		fprintf(stderr, "It is valid only for %s. Gateways lose any other name that --ca-names does not add.\n", names);
	if (!options_has(cli->options, "--keep-tokens"))
		fprintf(stderr, "All join tokens and access tokens are revoked.\n");
	return STATUS_DONE;
}

// ---- tokens ----

static int revoke_join_tokens(struct cli *cli, struct rotation *r, struct error *err)
{
	store_fini(&cli->state);
	TRY(client_query(cli->client, query_all(OBJECT_TOKEN, 0), &cli->state, err));
	for (uint32_t i = 0; i < cli->state.tokens.n; i++) {
		struct token token = *(const struct token *)store_at(&cli->state.tokens, i);
		struct change put = { .key = object_key_of(OBJECT_TOKEN, &token), .token = &token };
		uint64_t version;
		if (token.is_revoked)
			continue;
		r->n_revoked_tokens += strcmp(token_state_name(&token, clock_ms(CLOCK_REALTIME)), "active") == 0;
		token.is_revoked = true;
		TRY(client_command(cli->client, &(struct change_list){ 1, 1, &put }, &version, err));
	}
	return 0;
}

// Revokes all access tokens. Revoking a token also revokes its descendants, so the list is read again after each
// revocation.
static int revoke_access_tokens(struct cli *cli, struct rotation *r, struct error *err)
{
	const struct access_request first = { .step = ACCESS_LIST, .limit = 1 };
	struct access_reply reply;
	while (access_client_ask(cli->client, &first, &reply, err) == 0) {
		struct access_request revocation = { .step = ACCESS_REVOKE };
		uint64_t version;
		if (reply.n_tokens > 0)
			memcpy(revocation.id, reply.tokens[0].id, sizeof revocation.id);
		access_reply_fini(&reply);
		if (revocation.id[0] == '\0' || access_client_change(cli->client, &revocation, &version, err) != 0)
			break;
		r->n_revoked_tokens++;
	}
	return err->code;
}

// Revokes all tokens, whoever has created them. The old issuer could sign any operator's name, so a token's creator
// proves nothing.
static enum status revoke_tokens(struct cli *cli, struct rotation *r)
{
	struct error err = {};
	if (options_has(cli->options, "--keep-tokens"))
		return STATUS_DONE;
	if (revoke_join_tokens(cli, r, &err) == 0)
		(void)revoke_access_tokens(cli, r, &err);
	return err.code == 0 ? STATUS_DONE : cli_report(&err);
}

// ---- running ----

// Returns true if the certificate expires together with a CA. It was then meant to last longer, so its successor must
// not inherit its short life.
static bool ends_with_ca(const struct manager_issuers *m, const struct certificate *c)
{
	struct certificate ca;
	for (const char *rest = m->authorities; certificate_next(&rest, &ca);)
		if (ca.until_s == c->until_s)
			return true;
	return false;
}

// The new issuer must begin later than every earlier one, whatever the clocks said then.
static int create_issuer(struct rotation *r, struct error *err)
{
	char name[NAME_BYTES];
	char today[CERTIFICATE_TIME_BYTES];
	const uint64_t now_s = (uint64_t)time(nullptr);
	const struct certificate *old = &r->managers[0].issuer;
	struct pki_validity validity = { now_s - PKI_SKEW_S, now_s + KEYS_LASTING_DAYS * 86400ull };
	certificate_format_time(now_s, today);
	text_format(name, sizeof name, "Ananta authority of %s", today);
	if (r->ca.key == nullptr)
		TRY(pki_create_authority(name, r->constraints, &validity, &r->ca, err));
	const uint64_t inherited_s = now_s + (old->until_s - old->from_s);
	if (inherited_s > validity.until_s || !ends_with_ca(&r->managers[0], old))
		validity.until_s = inherited_s;
	for (const struct manager_issuers *m = r->managers; m < r->managers + r->n_managers; m++) {
		if (validity.from_s <= m->issuer.from_s)
			validity.from_s = m->issuer.from_s + 1;
		if (validity.from_s <= m->list.current.from_s)
			validity.from_s = m->list.current.from_s + 1;
	}
	text_format(name, sizeof name, "Ananta issuer of %s", today);
	return pki_create_intermediate(&r->ca, name, &validity, &r->issuer, err);
}

// Sends one step of the rotation to each manager. The operator's own ca.crt follows theirs, if it can be written.
static int run_step(struct cli *cli, struct rotation *r, enum issuer_step step, struct error *err)
{
	struct issuer_change change = { .step = step,
		                            .authorities = r->ca.certificate,
		                            .certificate = r->issuer.certificate };
	if (step == ISSUER_BEGIN) {
		change.key = r->issuer.key;
		change.replaces_ca = r->replaces_ca;
	}
	for (uint32_t i = 0; i < r->n_managers; i++)
		TRY(ask_manager(cli, &r->managers[i], &change, err));
	if (access(cli_credentials_dir(cli), W_OK) != 0)
		return 0;
	return credentials_install_authorities(cli->credentials, r->managers[0].authorities, err);
}

static int renew_own_certificate(struct cli *cli, const struct rotation *r, struct error *err)
{
	const struct certificate *own = credentials_certificate(cli->credentials);
	const uint64_t now_s = (uint64_t)time(nullptr);
	const bool is_root = strcmp(cli_credentials_dir(cli), SITE_OPERATOR_DIR) == 0; // it lasts as long as the issuer
	const struct pki_validity validity = { now_s - PKI_SKEW_S,
		                                   is_root ? now_s + KEYS_LASTING_DAYS * 86400ull : own->until_s };
	SCOPED(pki_pair_fini) struct pki_pair request = {};
	SCOPED_MEMORY char *chain = nullptr;
	TRY(pki_make_request(&request, err));
	TRY(pki_sign_request(&r->issuer, &own->identity, request.certificate, &validity, &chain, err));
	return credentials_install(cli->credentials, &(struct credentials_pem){ nullptr, chain, request.key }, err);
}

// The managers close connections that were made with an outgoing certificate.
static enum status reconnect(struct cli *cli)
{
	client_destroy(cli->client);
	cli->client = nullptr;
	return cli_connect(cli);
}

static enum status wait_for_holders(struct cli *cli, struct rotation *r, const char *progress)
{
	uint32_t n_left = 0;
	fprintf(stderr, "%s\n", progress);
	enum status status = reconnect(cli);
	if (status == STATUS_DONE)
		status = holders_wait(cli, &r->holders, issuer_list_generation(&r->managers[0].list), RENEW_MS, &n_left);
	if (status != STATUS_DONE || n_left == 0 || options_has(cli->options, "--force"))
		return status;
	print_unreachable(r, stderr, "These have not been renewed: ", ". `anantactl events` may say why.");
	return STATUS_UNREACHABLE;
}

static int begin_rotation(struct cli *cli, struct rotation *r, struct error *err)
{
	const bool is_ca_new = r->ca.key == nullptr;
	TRY(create_issuer(r, err));
	TRY(run_step(cli, r, ISSUER_ADD_CA, err));
	if (needs_own_certificate(cli, r))
		TRY(renew_own_certificate(cli, r, err));
	TRY(run_step(cli, r, ISSUER_BEGIN, err));
	return is_ca_new ? pki_write_authority(r->ca_dir, &r->ca, err) : 0;
}

// Writes the issuer list into the CA's ca.crt, so that a site that is restored with this CA refuses the old issuers
// too.
static void note_list_in_ca(const struct rotation *r)
{
	struct error err = {};
	const char *certificate = strstr(r->ca.certificate, "-----BEGIN");
	SCOPED_MEMORY char *text = certificate != nullptr ? issuer_list_format(&r->managers[0].list, certificate) : nullptr;
	if (text != nullptr && credentials_write_text(r->ca_dir, "ca.crt", text, false, &err) != 0)
		cli_complain("warning: the CA's directory does not name the new issuer: %s", err.text);
}

// Makes the managers refuse the old issuer, unless a manager has joined meanwhile: it may have got the new issuer with
// a stolen token.
static enum status finish_rotation(struct cli *cli, struct rotation *r)
{
	static struct cluster_view view;
	struct error err = {};
	const enum status status = cli_ask_managers(cli, &view);
	if (status != STATUS_DONE)
		return status;
	if (cluster_view_best(&view)->last_manager > r->last_manager)
		error_set(&err, ERR_CONFLICT, "a manager has joined meanwhile; check `anantactl cluster status`");
	else if (run_step(cli, r, ISSUER_RENEW, &err) == 0 && run_step(cli, r, ISSUER_FINISH, &err) == 0)
		note_list_in_ca(r);
	return err.code == 0 ? STATUS_DONE : cli_report(&err);
}

enum status rotation_run(struct cli *cli, struct rotation *r)
{
	struct error err = {};
	if (begin_rotation(cli, r, &err) != 0)
		return cli_report(&err);
	enum status status = reconnect(cli);
	if (status == STATUS_DONE)
		status = revoke_tokens(cli, r);
	if (status == STATUS_DONE)
		status = wait_for_holders(cli, r, "The managers have the new issuer, and renew all certificates.");
	if (status == STATUS_DONE)
		status = finish_rotation(cli, r);
	if (status == STATUS_DONE)
		status = wait_for_holders(cli, r, "The managers refuse the old issuer, and pass that on to all machines.");
	if (status == STATUS_DONE) // a CA that was dropped only now may have signed an operator
		status = revoke_tokens(cli, r);
	return status;
}

enum status rotation_replace_keys(struct cli *cli)
{
	uint64_t version;
	uint32_t n_steps_left = 0;
	fprintf(stderr, "The managers replace the site's keys.\n");
	enum status status = cli_send_change(cli, &(struct change){ .key.kind = OBJECT_KEYS }, &version);
	if (status == STATUS_DONE)
		status = ack_wait_for_keys(cli, RENEW_MS, &n_steps_left);
	if (status != STATUS_DONE || n_steps_left == 0)
		return status;
	cli_complain("the site's old keys are still valid; see `anantactl cluster rotate-keys --wait`");
	return STATUS_UNREACHABLE;
}

// ---- the outcome ----

json_t *rotation_json(const struct rotation *r)
{
	return json_pack("{s:s, s:s?, s:i, s:o, s:b}", "fingerprint", r->managers[0].list.current.fingerprint, "new_ca",
	                 r->replaces_ca ? cli_shown(r->ca_dir) : nullptr, "revoked_tokens", (int)r->n_revoked_tokens,
	                 "locked_out", holders_list_unreachable(&r->holders), "clients_trust_old_issuer", !r->replaces_ca);
}

void rotation_print(const struct rotation *r)
{
	printf("issuer replaced: the site accepts %.16s, and no earlier one\n", r->managers[0].list.current.fingerprint);
	if (r->n_revoked_tokens > 0)
		printf("tokens revoked: %u\n", r->n_revoked_tokens);
	print_unreachable(r, stdout, "locked out: ", "");
	if (r->replaces_ca)
		printf("The new CA is in %s. Keep a copy of it elsewhere.\n"
		       "Browsers and curl trust the old issuer until you replace the old ca.crt with the new one there.\n",
		       cli_shown(r->ca_dir));
	else
		printf("%s/ca.crt now names the issuer. Update your copies of that file.\n%s.\n", cli_shown(r->ca_dir),
		       other_clients);
}
