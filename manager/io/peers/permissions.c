#include "manager/io/peers/permissions.h"

#include <string.h>

#include "manager/core/queries/host_vms.h"
#include "manager/io/peers/requests.h"

static int refuse(const struct identity *who, bool has_token, unsigned allowed, struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	char roles[96] = "";
	for (int role = IDENTITY_MANAGER; role < IDENTITY_ROLES; role++)
		if ((allowed & TO(role)) != 0 && (!has_token || identity_is_client((enum identity_role)role))) {
			size_t used = strlen(roles);
			(void)text_format(roles + used, sizeof roles - used, "%s%s", used > 0 ? ", " : "",
			                  identity_role_name((enum identity_role)role));
		}
	return error_set(err, ERR_DENIED, "the %s of %s does not allow this; it needs the role %s",
	                 has_token ? "token" : "certificate", identity_format(who, text),
	                 roles[0] != '\0' ? roles : "of nobody");
}

static int check_subscribe(const struct identity *who, const struct subscribe *s, struct error *err)
{
	enum identity_role role = s->role == ROLE_MUX ? IDENTITY_MUX : IDENTITY_AGENT;
	char text[IDENTITY_TEXT_BYTES];
	if (who->role == role && strcmp(who->name, s->node.name) == 0)
		return 0;
	return error_set(err, ERR_DENIED, "the certificate is for %s, not for %s/%s", identity_format(who, text),
	                 identity_role_name(role), s->node.name);
}

static int check_agent_change(const struct identity *who, const struct change *c, const struct store *store,
                              struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *dip = NULL;
	if (c->key.kind == OBJECT_DIP)
		dip = c->is_delete ? store_lookup_address(store, &c->key.addr) : &c->dip;
	if (dip != NULL && strcmp(dip->host, who->name) == 0) // whether it may be taken from another host is for the rules
		return 0;
	if (dip != NULL && c->is_delete && dip_info_involves(dip, who->name)) // it leaves a move
		return 0;
	if (c->key.kind == OBJECT_DIP && dip == NULL) // when the command is applied it may be attached, at another host
		return error_set(err, ERR_NOT_FOUND, "dip: %s is not attached", ip_addr_format(&c->key.addr, text));
	return error_set(err, ERR_DENIED, "the agent of %s may change the DIPs of its own host only", who->name);
}

// VMs are attached and detached through the socket of their host's agent, which passes it on.
static int check_agent_command(const struct identity *who, const struct message *m, const struct store *store,
                               struct error *err)
{
	int code = 0;
	if (m->ops.n > 0 || m->terms.schema != 0 || m->terms.stage.id != 0)
		return error_set(err, ERR_DENIED, "the agent of %s may attach and detach DIPs of its own host only", who->name);
	for (uint32_t i = 0; code == 0 && i < m->changes.n; i++)
		if (!change_is_policy_of_attachment(&m->changes, i))
			code = check_agent_change(who, &m->changes.items[i], store, err);
	return code;
}

// A verb of a change also lets its holder fetch what the change is made from, and visibility.c limits that.
static int check_verbs(const struct grant *g, const struct message *m, struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	const uint32_t needed = message_rules_of(m->type)->verbs;
	const bool asks_own_grant = m->type == MESSAGE_STATE_REQUEST && m->state_request.query.kind == OBJECT_GRANT;
	const bool needs_read = m->is_for_reading && !asks_own_grant;
	const bool needs_drain = needed == GRANT_DRAIN;
	if (needed == 0 || (g->verbs & (needs_read && !needs_drain ? GRANT_READ : needed)) != 0)
		return 0;
	return error_set(err, ERR_DENIED, "the grant of %s does not have the verb \"%s\"", identity_format(&g->who, text),
	                 needs_drain ? "drain" : "read");
}

// The parts of a transaction take room that all share, so those are for operators, too.
static int check_client(const struct identity *who, const struct message *m, const struct store *store,
                        struct error *err)
{
	char text[IDENTITY_TEXT_BYTES];
	const bool is_request = m->type != MESSAGE_PING && m->type != MESSAGE_ERROR && m->type != MESSAGE_CLUSTER_REQUEST;
	identity_format(who, text);
	if (is_request && who->role == IDENTITY_TENANT && store_lookup_grant(store, who) == NULL)
		return error_set(err, ERR_DENIED, "%s has no grant; an operator gives one with `anantactl grant set`", text);
	if (m->type == MESSAGE_COMMAND_REQUEST && (m->ops.n > 0 || m->terms.schema != 0 || m->terms.stage.id != 0))
		return error_set(err, ERR_DENIED,
		                 "%s may not revoke leases, raise the schema or send more than 1 MiB at a time; that needs the "
		                 "role operator",
		                 text);
	return is_request && who->role == IDENTITY_TENANT ? check_verbs(store_lookup_grant(store, who), m, err) : 0;
}

// A manager that is no member learns that by a CLUSTER_REQUEST.
static int check_manager(const struct identity *who, const struct message *m, const struct store *store,
                         struct error *err)
{
	uint64_t id = 0;
	(void)text_parse_u64(who->name, 1, UINT64_MAX, &id);
	if (message_rules_of(m->type)->roles == TO_ALL || store->managers.n == 0 || store_lookup_manager(store, id) != NULL)
		return 0;
	return error_set(err, ERR_DENIED, "manager %s is not a member of the site", who->name);
}

// These would give a token's holder secrets, or rights that no token has. A machine of the site gets the cluster's keys
// when it joins, so an access token may invite only tenants and their machines.
static bool needs_certificate(const struct change *c)
{
	if (c->key.kind == OBJECT_TOKEN && c->is_delete)
		return true;
	if (c->key.kind == OBJECT_TOKEN && !c->token->is_revoked)
		return c->token->tenant[0] == '\0' || c->token->replaces[0] != '\0';
	return object_type_of(c->key.kind)->handling.bearers != BEARERS_CHANGE;
}

static bool is_for_tokens(const struct message *m)
{
	switch ((int)m->type) {
	case MESSAGE_COMMAND_REQUEST:
		for (uint32_t i = 0; i < m->changes.n; i++)
			if (needs_certificate(&m->changes.items[i]))
				return false;
		return true;
	case MESSAGE_STATE_REQUEST: return object_type_of(m->state_request.query.kind)->handling.bearers != BEARERS_BARRED;
	case MESSAGE_ACCESS_REQUEST:
	case MESSAGE_ARCHIVE_REQUEST:
	case MESSAGE_AUDIT_REQUEST:
	case MESSAGE_CLOSE_REQUEST:
	case MESSAGE_CLUSTER_REQUEST:
	case MESSAGE_CONNECTIONS_REQUEST:
	case MESSAGE_EVENTS_REQUEST:
	case MESSAGE_EXPLAIN_REQUEST:
	case MESSAGE_FINDINGS_REQUEST:
	case MESSAGE_LEASES_REQUEST:
	case MESSAGE_NODES_REQUEST:
	case MESSAGE_SHARES_REQUEST:
	case MESSAGE_SIGHTINGS_REQUEST:
	case MESSAGE_VERSIONS_REQUEST:
	case MESSAGE_VIP_EDIT_REQUEST:
	case MESSAGE_VIP_MOVE_REQUEST:
	case MESSAGE_WAIT_REQUEST: return true;
	default: return false;
	}
}

int permissions_check(const struct identity *who, const struct message *m, const struct store *store, struct error *err)
{
	const bool has_token = m->bearer.secret[0] != '\0';
	unsigned allowed = message_rules_of(m->type)->roles;
	if (m->type == MESSAGE_STATE_REQUEST && !has_token && host_vms_is_own_query(who, &m->state_request.query))
		return 0;
	if ((allowed & TO(who->role)) == 0)
		return refuse(who, has_token, allowed, err);
	if (has_token && !is_for_tokens(m))
		return error_set(err, ERR_DENIED, "no access token allows this; it takes anantactl with a certificate");
	if (m->type == MESSAGE_SUBSCRIBE)
		return check_subscribe(who, &m->subscribe, err);
	if (m->type == MESSAGE_COMMAND_REQUEST && who->role == IDENTITY_AGENT)
		return check_agent_command(who, m, store, err);
	if (who->role == IDENTITY_PLACER || who->role == IDENTITY_TENANT)
		return check_client(who, m, store, err);
	return who->role == IDENTITY_MANAGER ? check_manager(who, m, store, err) : 0;
}
