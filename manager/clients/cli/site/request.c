#include "manager/clients/cli/site/request.h"

#include <sys/stat.h>
#include <unistd.h>

#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/io/os/input_file.h"
#include "common/model/fields.h"
#include "common/model/typed_addr.h"
#include "common/model/typed_port.h"
#include "manager/clients/cli/pki/ca_names.h"
#include "manager/clients/cli/site/fabric_options.h"
#include "manager/clients/rpc/manager_names.h"

enum { TOKEN_FILE_BYTES = 4096, ENROL_MS = 10000 };

static int read_addresses(const char *list, struct site_request *r, struct error *err)
{
	if (list_check_complete(list, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = list }; list_next(&l);) {
		struct ip_prefix p;
		TRY(typed_prefix_parse_any(l.item, &p, err));
		if (!ip_addr_is_usable(&p.addr))
			return error_set(err, ERR_INVALID, "%s cannot be used: %s", l.item, ip_addr_problem(&p.addr));
		struct ip_addr *slot = &r->addresses[!ip_addr_is_v4(&p.addr)];
		if (!ip_addr_is_unspecified(slot))
			return error_set(err, ERR_INVALID, "give at most one address of each family");
		*slot = p.addr;
		r->fabric.addresses[!ip_addr_is_v4(&p.addr)] = (struct optional_prefix){ p, true };
	}
	return 0;
}

static int read_pool(struct site_request *r, struct error *err)
{
	struct pool pool = { .name = POOL_DEFAULT };
	if (strlen(r->pool) >= SITE_POOL_BYTES)
		return error_set(err, ERR_INVALID, "takes at most %d characters; `anantactl pool set` takes more",
		                 SITE_POOL_BYTES - 1);
	const bool is_valid = pool_parse_ranges(&pool, r->pool, err) == 0 && pool_validate(&pool, err) == 0;
	for (; is_valid && r->n_ranges < pool.n_ranges; r->n_ranges++)
		r->ranges[r->n_ranges] = pool.ranges[r->n_ranges];
	fields_release(&pool_record, &pool);
	return is_valid ? 0 : err->code;
}

static int read_port(const char *text, struct site_request *r, struct error *err)
{
	uint16_t port;
	if (typed_port_parse(text, &port, err) != 0)
		return ERR_INVALID;
	if (port >= SITE_API_PORT && port <= SITE_MOVES_PORT)
		return error_set(err, ERR_INVALID, "Ananta's other programs use %d to %d", SITE_API_PORT, SITE_MOVES_PORT);
	r->gateway_port = port;
	return 0;
}

// The backup is read again later, which a pipe would not allow.
static int read_backup(struct site_request *r, struct error *err)
{
	struct stat file;
	if (strcmp(r->restore, "-") == 0 || (stat(r->restore, &file) == 0 && !S_ISREG(file.st_mode)))
		return error_set(err, ERR_INVALID, "must be a regular file");
	if (backup_inspect(r->restore, &r->backup, err) != 0)
		err->code = ERR_INVALID;
	return err->code;
}

static int read_fabric(const struct options *o, struct site_request *r, struct error *err)
{
	const char *announce = options_get(o, "--announce");
	const struct field_word *way = announce != nullptr ? field_word_parse(default_announce_words, announce) : nullptr;
	if (fabric_options_read(o, &r->fabric, err) != 0)
		return ERR_INVALID;
	if (r->fabric.n_uplinks > 0 && r->roles != 1u << JOIN_MUX && r->roles != 1u << JOIN_AGENT)
		return error_set(err, ERR_INVALID, "--uplink: one program owns the NIC, so give --roles mux or --roles agent");
	if (announce != nullptr && way == nullptr)
		return error_set(err, ERR_INVALID, "--announce: must be bgp or segment, got \"%.40s\"", announce);
	r->announces_by_bgp = way != nullptr ? !way->value : fabric_has_bgp(&r->fabric);
	const bool sets_site = r->verb == SITE_INIT && (r->announces_by_bgp || r->restore != nullptr);
	if (r->fabric.password[0] != '\0' && r->fabric.as == 0 && !sets_site)
		return error_set(err, ERR_INVALID, "%s: needs --as%s",
		                 options_has(o, "--password") ? "--password" : "--password-file",
		                 r->verb == SITE_INIT ? ", or --announce bgp" : "");
	return 0;
}

int request_read(const struct options *o, struct site_request *r, struct error *err)
{
	r->name = options_get(o, "--name");
	r->interface = options_get(o, "--interface");
	r->pool = options_get(o, "--pool");
	r->authority = options_get(o, "--authority");
	r->restore = options_get(o, "--restore");
	if (o->managers != nullptr || o->tls_dir != nullptr)
		return error_set(err, ERR_INVALID, "it acts on this machine, and takes neither --managers nor --tls");
	if (options_has(o, "--roles") && join_roles_parse(options_get(o, "--roles"), &r->roles, err) != 0)
		return error_prefix(err, "--roles: ");
	if (options_has(o, "--address") && read_addresses(options_get(o, "--address"), r, err) != 0)
		return error_prefix(err, "--address: ");
	if (options_has(o, "--port") && read_port(options_get(o, "--port"), r, err) != 0)
		return error_prefix(err, "--port: ");
	if (r->restore != nullptr && read_backup(r, err) != 0)
		return error_prefix(err, "--restore: ");
	TRY(ca_names_read(o, r->ca_constraints, err));
	if (old_certificates_read(o, &r->old_certificates, err) != 0)
		return ERR_INVALID;
	const bool keeps_ca = r->authority != nullptr || access(SITE_AUTHORITY_DIR "/ca.key", F_OK) == 0;
	if (r->old_certificates == OLD_CERTIFICATES_UNDECIDED && r->restore != nullptr && !options_has(o, "--dry-run"))
		r->old_certificates = keeps_ca ? old_certificates_ask(o) : OLD_CERTIFICATES_KEEP; // a new CA ends them
	if (read_fabric(o, r, err) != 0)
		return ERR_INVALID;
	return r->pool != nullptr && read_pool(r, err) != 0 ? error_prefix(err, "--pool: ") : 0;
}

static int read_token(const struct options *o, struct token_text *ret_token, struct error *err)
{
	const char *token = options_get(o, "--token");
	const char *file = options_get(o, "--token-file");
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if ((token == nullptr) == (file == nullptr))
		return error_set(err, ERR_INVALID,
		                 "give either --token or --token-file; `anantactl token create` on a manager prints a token");
	if (token != nullptr && strcmp(token, "-") != 0)
		return token_text_parse(token, ret_token, err);
	if (input_file_read_text(file != nullptr ? file : token, TOKEN_FILE_BYTES, &text, &n, err) != 0) {
		err->code = ERR_INVALID;
		return ERR_INVALID;
	}
	return token_text_parse(text, ret_token, err);
}

int request_read_invitation(const struct options *o, const char *manager, struct site_request *r, struct invitation *i,
                            struct error *err)
{
	char with_port[320];
	struct manager_names names = {};
	struct ip_addr addr;
	uint16_t port;
	TRY(read_token(o, &i->token, err));
	if (typed_addr_parse(manager, &addr, nullptr) == 0)
		manager = ip_endpoint_format(&addr, SITE_API_PORT, with_port);
	else if (strchr(manager, ':') == nullptr &&
	         text_format(with_port, sizeof with_port, "%s:%d", manager, SITE_API_PORT))
		manager = with_port;
	if (manager_names_read(manager, &names, err) != 0)
		return error_prefix(err, "MANAGER: ");
	// A manager with addresses of both families listens at the IPv4 one.
	const char *best = names.items[0];
	for (uint32_t k = 1; k < names.n && best[0] == '['; k++)
		best = names.items[k][0] != '[' ? names.items[k] : best;
	text_copy(i->manager, sizeof i->manager, best);
	i->is_ip6 = best[0] == '[';
	i->insists = r->roles != 0;
	r->takes_token_roles = !i->insists;
	i->timeout_ms = o->wait_ms != 0 ? o->wait_ms : ENROL_MS;
	r->token_id = i->token.id;
	return ip_endpoint_parse(best, &r->manager, &port, err);
}
