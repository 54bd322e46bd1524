#include "manager/clients/cli/site/membership.h"

#include <limits.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/shell/polling.h"
#include "manager/clients/cli/site/cluster.h"
#include "manager/clients/cli/site/configs.h"
#include "manager/clients/cli/site/keys.h"
#include "manager/config/bgp_password.h"

#define REQUEST_FILE "join.csr"
#define KEY_FILE "join.key"

// ---- joining ----

// The key and the certificate request of each role.
struct role_requests {
	struct pki_pair pairs[JOIN_ROLES];
};

static void role_requests_fini(struct role_requests *requests)
{
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		pki_pair_fini(&requests->pairs[role]);
}

// Returns a TLS directory with a certificate, or NULL if the machine has none yet. A node's certificate is preferred,
// because it bears the machine's name.
static const char *find_member_dir(const struct site_facts *f)
{
	const char *dir = nullptr;
	SITE_EACH_ROLE (role, site_certified_roles(f))
		if (dir == nullptr || role != JOIN_GATEWAY)
			dir = site_roles[role].tls_dir;
	return dir;
}

bool membership_is_elsewhere(const struct site_facts *f, const struct invitation *i)
{
	struct error err = {};
	struct certificate authority;
	SCOPED_MEMORY char *text = nullptr;
	const char *dir = find_member_dir(f);
	if (dir == nullptr || credentials_read_text(dir, "ca.crt", &text, &err) != 0)
		return false;
	for (const char *rest = text; certificate_next(&rest, &authority);)
		if (token_pin_matches(i->token.pin, authority.fingerprint))
			return false;
	return true;
}

static struct enrolment make_enrolment(const struct site *s, const struct site_facts *f, const struct invitation *i,
                                       const struct pki_pair *requests)
{
	const struct manager_info own = configs_replica(s, 0, i->is_ip6);
	struct enrolment e = { .manager = i->manager,
		                   .token = i->token,
		                   .machine = site_machine(s),
		                   .insists = i->insists,
		                   .member_tls_dir = find_member_dir(f),
		                   .timeout_ms = i->timeout_ms };
	text_copy(e.machine.api, sizeof e.machine.api, own.api);
	text_copy(e.machine.raft, sizeof e.machine.raft, own.raft);
	SITE_EACH_ROLE (role, JOIN_ALL_ROLES)
		e.requests[role] = requests[role].certificate;
	return e;
}

static void read_request(const char *dir, struct pki_pair *request)
{
	struct error err = {};
	if (credentials_read_text(dir, KEY_FILE, &request->key, &err) != 0 ||
	    credentials_read_text(dir, REQUEST_FILE, &request->certificate, &err) != 0)
		pki_pair_fini(request);
}

int membership_keep_request(const char *dir, struct pki_pair *request, struct error *err)
{
	read_request(dir, request);
	if (request->key != nullptr)
		return 0;
	TRY(pki_make_request(request, err));
	TRY(credentials_write_text(dir, KEY_FILE, request->key, true, err));
	return credentials_write_text(dir, REQUEST_FILE, request->certificate, false, err);
}

void membership_forget_request(const char *dir)
{
	char path[PATH_MAX];
	for (int i = 0; i < 2; i++)
		if (text_format(path, sizeof path, "%s/%s", dir, i == 0 ? REQUEST_FILE : KEY_FILE))
			(void)unlink(path);
}

void membership_forget_requests(unsigned roles)
{
	SITE_EACH_ROLE (role, roles)
		membership_forget_request(site_roles[role].tls_dir);
}

int membership_preview(const struct site *s, const struct site_facts *f, const struct invitation *i,
                       struct site_request *r, struct error *err)
{
	SCOPED(role_requests_fini) struct role_requests requests = {};
	struct join_reply reply;
	const unsigned certified = site_certified_roles(f);
	if (r->roles == 0 && strcmp(f->site.token, i->token.id) == 0)
		r->roles = certified | f->site.pending;
	if (r->roles != 0 && (r->roles & ~certified) == 0)
		return 0; // the token may have been used up or have expired since
	SITE_EACH_ROLE (role, f->site.pending)
		read_request(site_roles[role].tls_dir, &requests.pairs[role]);
	struct enrolment e = make_enrolment(s, f, i, requests.pairs);
	e.roles = r->roles & ~certified;
	TRY(enrol_preview(&e, &reply, err));
	r->roles = certified | reply.roles;
	r->n_managers = reply.n_managers;
	r->fabric.awaits_password = reply.has_bgp_password && !r->fabric.declines_password;
	memcpy(r->tenant, reply.tenant, sizeof r->tenant);
	enrol_reply_fini(&reply);
	return 0;
}

static int write_manager(const struct join_reply *reply, struct error *err)
{
	const struct issuer issuer = { .life_s = reply->issuer_life_s, .grace_s = reply->issuer_grace_s };
	TRY(pki_write_authority(SITE_ISSUER_DIR, &(struct pki_pair){ reply->issuer_certificate, reply->issuer_key }, err));
	return context_write_json(SITE_DIR, basename(site_roles[JOIN_MANAGER].config),
	                          configs_manager(reply->manager_id, reply->managers, reply->n_managers, &issuer), err);
}

static int write_reply(const struct join_reply *reply, unsigned roles, const struct pki_pair *requests,
                       bool has_operator, struct error *err)
{
	struct context c = { .dir = SITE_DIR };
	SITE_EACH_ROLE (role, roles)
		TRY(keys_write(site_roles[role].tls_dir,
		               &(struct credentials_pem){ reply->authorities, reply->chains[role], requests[role].key }, err));
	if (join_roles_have(roles, JOIN_MANAGER))
		TRY(write_manager(reply, err));
	text_copy(c.tls, sizeof c.tls, has_operator ? SITE_OPERATOR_DIR : "");
	for (uint32_t k = 0; k < reply->n_managers; k++)
		context_add_manager(&c, reply->managers[k].api);
	return context_write(&c, err);
}

int membership_enrol(struct site *s, const struct site_facts *f, const struct invitation *i, struct error *err)
{
	SCOPED(role_requests_fini) struct role_requests requests = {};
	SCOPED(enrol_reply_fini) struct join_reply reply = {};
	SITE_EACH_ROLE (role, s->pending)
		TRY(membership_keep_request(site_roles[role].tls_dir, &requests.pairs[role], err));
	struct enrolment e = make_enrolment(s, f, i, requests.pairs);
	e.roles = s->pending;
	TRY(enrol_join(&e, &reply, err));
	s->roles &= ~s->pending | reply.roles;
	if (!join_roles_have(s->roles, JOIN_MANAGER) && !f->roles[JOIN_GATEWAY].has_certificate)
		s->roles &= ~(1u << JOIN_GATEWAY) | reply.roles; // without the issuer it cannot make its own gateway
	if (reply.has_bgp_password && (s->bird_roles != 0 || join_roles_have(s->roles, JOIN_MANAGER)))
		TRY(bgp_password_write(SITE_ISSUER_DIR, reply.bgp_password, err));
	return write_reply(&reply, s->pending & reply.roles, requests.pairs, f->has_operator, err);
}

int membership_add_address(const struct site *s, const struct site_facts *f, const struct invitation *i,
                           struct error *err)
{
	const unsigned nodes = s->roles & (1u << JOIN_MUX | 1u << JOIN_AGENT);
	if (i != nullptr && !f->has_operator) {
		SCOPED(enrol_reply_fini) struct join_reply reply = {};
		struct enrolment e = make_enrolment(s, f, i, (struct pki_pair[JOIN_ROLES]){});
		e.roles = nodes;
		return enrol_join(&e, &reply, err);
	}
	SITE_EACH_ROLE (role, nodes) {
		json_t *args =
			json_pack("{s:s, s:[s, s]}", "name", s->name, "addresses", IP_ADDR_TEXT(&s->addresses[0].prefix.addr),
		              IP_ADDR_TEXT(&s->addresses[1].prefix.addr));
		TRY(site_cluster_call(role == JOIN_MUX ? "mux.set" : "host.set", args, err));
	}
	return 0;
}

// ---- leaving ----

static int ask_as(enum join_role role, int (*request)(struct client *, struct error *), struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	TRY(site_cluster_connect(site_roles[role].tls_dir, &cli, err));
	return request(cli.client, err);
}

// The first pause lets the muxes hear of the drain.
void membership_drain(uint32_t limit_ms, struct error *warning)
{
	struct message reply;
	uint32_t n_left = UINT32_MAX;
	int code = ask_as(JOIN_AGENT, enrol_drain, warning);
	struct polling polling = polling_begin(500, 1000, limit_ms);
	while (code == 0 && n_left > 0 && polling_pause(&polling) &&
	       (code = site_cluster_ask_agent(&reply, warning)) == 0) {
		const uint32_t n_before = n_left;
		n_left = 0;
		for (uint32_t i = 0; i < reply.status.n_dips; i++)
			n_left += reply.status.dips[i].flows;
		message_fini(&reply);
		if (n_left != n_before && n_left > 0)
			fprintf(stderr, "connections left: %u\n", n_left);
	}
	if (code != 0)
		error_prefix(warning, "the host is not drained: ");
	else if (n_left > 0)
		error_set(warning, ERR_TIMEOUT, "%u connections are left after %u s, and end now", n_left, limit_ms / 1000);
}

void membership_drain_mux(struct error *warning)
{
	enum { MUX_DRAIN_MS = 5000 };
	if (ask_as(JOIN_MUX, enrol_drain, warning) == 0)
		clock_sleep(MUX_DRAIN_MS);
	else
		error_prefix(warning, "the mux is not drained: ");
}

int membership_refresh_context(struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {}; // cli_fini refreshes the context
	TRY(site_cluster_connect(SITE_OPERATOR_DIR, &cli, err));
	TRY(client_query(cli.client, query_all(OBJECT_MANAGER, 0), &cli.state, err));
	return context_read(SITE_DIR, &cli.context, err);
}

int membership_leave(enum join_role role, struct error *err)
{
	if (role != JOIN_MANAGER)
		return ask_as(role, enrol_leave, err);
	// A context that names only this manager would lead nowhere once it has left.
	TRY(membership_refresh_context(err));
	return site_cluster_remove_manager(site_cluster_own_id(), err);
}

int membership_unlist_gateway(const char *name, struct error *err)
{
	SCOPED(cli_fini) struct cli cli = {};
	struct change removal = { .key = object_key_of_name(OBJECT_GATEWAY, name), .is_delete = true };
	uint64_t version;
	TRY(site_cluster_connect(SITE_OPERATOR_DIR, &cli, err));
	if (client_command(cli.client, &(struct change_list){ 1, 1, &removal }, &version, err) == ERR_NOT_FOUND)
		*err = (struct error){};
	return err->code;
}
