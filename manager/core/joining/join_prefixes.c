#include "manager/core/joining/join_prefixes.h"

#include <string.h>

#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/objects/site_size.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

static const struct ip_prefix *find_overlap(const struct ip_prefix *p, const struct ip_prefix *list, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_overlaps(&list[i], p))
			return &list[i];
	return nullptr;
}

static const struct grant *lookup_grant(const struct store *s, const char *host)
{
	struct identity agent = { .role = IDENTITY_AGENT };
	text_copy(agent.name, sizeof agent.name, host);
	return store_lookup_grant(s, &agent);
}

// Returns the machine as which the host has joined, or one without prefixes if it was installed by hand.
static const struct join_machine *lookup_machine(const struct store *s, const char *host)
{
	static const struct join_machine unknown;
	const struct object_key key = object_key_of_name(OBJECT_JOIN, host);
	const struct join *j = store_lookup(s, &key);
	return j != nullptr ? &j->machine : &unknown;
}

uint32_t join_prefixes_of_host(const struct store *s, const struct node_info *host,
                               struct ip_prefix ret_prefixes[LIMIT_VM_PREFIXES])
{
	const struct join_machine *m = lookup_machine(s, host->name);
	uint32_t n = m->n_prefixes;
	memcpy(ret_prefixes, m->prefixes, n * sizeof *ret_prefixes);
	for (uint32_t i = 0; i < host->n_added_prefixes && n < LIMIT_VM_PREFIXES; i++)
		ret_prefixes[n++] = host->added_prefixes[i];
	return n;
}

// Returns the host's prefix that overlaps the wanted one, or NULL. Hosts that take each other's VMs have overlapping
// grants. So a grant counts only for a host that has not joined with prefixes, and only if it is no wider than the
// wanted prefix.
static const struct ip_prefix *find_taken(const struct store *s, const struct node_info *host,
                                          const struct ip_prefix *wanted)
{
	const struct join_machine *m = lookup_machine(s, host->name);
	const struct ip_prefix *added = find_overlap(wanted, host->added_prefixes, host->n_added_prefixes);
	if (added != nullptr)
		return added;
	if (m->n_prefixes > 0)
		return find_overlap(wanted, m->prefixes, m->n_prefixes);
	const struct grant *g = lookup_grant(s, host->name);
	for (uint32_t i = 0; g != nullptr && i < g->n_dips; i++)
		if (ip_prefixes_cover(wanted, 1, &g->dips[i]))
			return &g->dips[i];
	return nullptr;
}

// Checks that no host but `except`, which may be "", has an address of the wanted prefix.
static int check_unused(const struct store *s, const char *except, const struct ip_prefix *wanted, struct error *err)
{
	char text[2][IP_PREFIX_TEXT_BYTES];
	for (uint32_t i = 0; i < s->hosts.n; i++) {
		const struct node_info *host = store_host(s, i);
		const struct ip_prefix *taken = find_taken(s, host, wanted);
		if (taken != nullptr && strcmp(host->name, except) != 0)
			return error_set(err, ERR_CONFLICT, "prefixes: %s overlaps %s of host \"%s\"; each host needs its own",
			                 ip_prefix_format(wanted, text[0]), ip_prefix_format(taken, text[1]), host->name);
	}
	return 0;
}

// ---- further prefixes ----

static int check_further(const struct store *s, const struct node_info *host, const struct ip_prefix *p,
                         struct error *err)
{
	char text[IP_PREFIX_TEXT_BYTES];
	const bool is_ip4 = ip_addr_is_v4(&p->addr);
	const struct ip_addr *own = ip_addr_is_v4(&host->addr) == is_ip4 ? &host->addr : &host->addr6;
	ip_prefix_format(p, text);
	if (ip_addr_is_unspecified(own) || !ip_addr_is_same_family(own, &p->addr))
		return error_set(err, ERR_INVALID, "prefixes: %s needs an IPv%d address of the host", text, is_ip4 ? 4 : 6);
	if (ip_prefix_contains(p, own))
		return error_set(err, ERR_INVALID, "prefixes: %s contains the host's own address", text);
	if (find_overlap(p, s->settings.network_prefixes, s->settings.n_network_prefixes) != nullptr)
		return error_set(err, ERR_CONFLICT, "prefixes: %s overlaps networks.prefixes", text);
	return check_unused(s, host->name, p, err);
}

int join_prefixes_check_added(const struct store *s, const struct node_info *host, struct error *err)
{
	struct ip_prefix all[LIMIT_VM_PREFIXES];
	if (host->n_added_prefixes == 0)
		return 0;
	if (lookup_machine(s, host->name)->n_prefixes + host->n_added_prefixes > LIMIT_VM_PREFIXES)
		return error_set(err, ERR_LIMIT, "prefixes: a host can have at most %d", LIMIT_VM_PREFIXES);
	if (join_prefixes_check(all, join_prefixes_of_host(s, host, all), err) != 0)
		return error_prefix(err, "prefixes of host \"%s\": ", host->name);
	const struct node_info *old = store_lookup_host(s, host->name);
	for (const struct ip_prefix *p = host->added_prefixes; p < host->added_prefixes + host->n_added_prefixes; p++) {
		if (old != nullptr && ip_prefixes_cover(old->added_prefixes, old->n_added_prefixes, p))
			continue;
		TRY(check_further(s, host, p, err));
	}
	return 0;
}

// ---- joins ----

static bool has_predecessor(const struct store *s, const struct token *token)
{
	return token->replaces[0] != '\0' && !replays_before(s, SCHEMA_RELEASES);
}

void join_prefixes_note_replaced(const struct store *s, struct token *token)
{
	token->n_replaced_prefixes = 0;
	if (!has_predecessor(s, token))
		return;
	const struct node_info *host = store_lookup_host(s, token->replaces);
	if (host != nullptr) {
		token->n_replaced_prefixes = join_prefixes_of_host(s, host, token->replaced_prefixes);
		return;
	}
	uint64_t latest_ms = 0;
	for (uint32_t i = 0; i < s->tokens.n; i++) {
		const struct token *earlier = store_at(&s->tokens, i);
		if (strcmp(earlier->replaces, token->replaces) != 0 || earlier->created_ms < latest_ms)
			continue;
		latest_ms = earlier->created_ms;
		token->n_replaced_prefixes = earlier->n_replaced_prefixes;
		memcpy(token->replaced_prefixes, earlier->replaced_prefixes, sizeof token->replaced_prefixes);
	}
}

// Adds to a joining host each prefix of its predecessor that it has not asked for, and that it can still have.
static void add_replaced(const struct store *s, const struct token *token, const struct join_machine *m,
                         struct node_info *host)
{
	for (uint32_t i = 0; i < token->n_replaced_prefixes; i++) {
		const struct ip_prefix *p = &token->replaced_prefixes[i];
		const bool has_room = m->n_prefixes + host->n_added_prefixes < LIMIT_VM_PREFIXES;
		if (has_room && find_overlap(p, m->prefixes, m->n_prefixes) == nullptr &&
		    check_further(s, host, p, nullptr) == 0)
			host->added_prefixes[host->n_added_prefixes++] = *p;
	}
}

static int check_wanted(const struct store *s, const struct token *token, const struct join_machine *m,
                        const struct grant *g, struct error *err)
{
	if (join_prefixes_check(m->prefixes, m->n_prefixes, err) != 0)
		return error_prefix(err, "prefixes: ");
	for (const struct ip_prefix *p = m->prefixes; p < m->prefixes + m->n_prefixes; p++) {
		if (!ip_prefixes_cover(g->dips, g->n_dips, p) && !ip_prefixes_cover(token->prefixes, token->n_prefixes, p) &&
		    !ip_prefixes_cover(token->replaced_prefixes, token->n_replaced_prefixes, p))
			return error_set(err, ERR_DENIED,
			                 "prefixes: token %s does not allow %s; `anantactl token create --prefixes` makes one "
			                 "that does",
			                 token->id, IP_PREFIX_TEXT(p));
		TRY(check_unused(s, "", p, err));
	}
	return 0;
}

// Appends to the grant, which has room for them, the prefixes that it does not cover yet.
static void extend_grant(struct grant *g, const struct ip_prefix *prefixes, uint32_t n)
{
	for (uint32_t i = 0; i < n; i++)
		if (!ip_prefixes_cover(g->dips, g->n_dips, &prefixes[i]))
			g->dips[g->n_dips++] = prefixes[i];
}

int join_prefixes_grant(const struct store *s, const struct token *token, const struct join *j,
                        struct change_list *changes, struct error *err)
{
	struct ip_prefix dips[LIMIT_GRANT_PREFIXES + LIMIT_VM_PREFIXES];
	const struct join_machine *m = &j->machine;
	if (!join_roles_have(j->roles, JOIN_AGENT))
		return 0;

	const struct grant *old = lookup_grant(s, m->name);
	const struct grant *base = old;
	if (old == nullptr && has_predecessor(s, token))
		base = lookup_grant(s, token->replaces);
	struct grant g = base != nullptr ? *base : (struct grant){};
	g.who = join_identity(j, JOIN_AGENT);
	g.id = identity_id(&g.who);
	const uint32_t n_base = g.n_dips;
	for (uint32_t i = 0; i < n_base; i++)
		dips[i] = g.dips[i];
	g.dips = dips;

	TRY(check_wanted(s, token, m, &g, err));
	extend_grant(&g, m->prefixes, m->n_prefixes);
	for (struct change *c = changes->items; c < changes->items + changes->n; c++) {
		if (c->key.kind != OBJECT_HOST)
			continue;
		add_replaced(s, token, m, &c->node);
		extend_grant(&g, c->node.added_prefixes, c->node.n_added_prefixes);
	}
	if (base == old && g.n_dips == n_base)
		return 0;
	if (old == nullptr && site_size_check_room(s, SITE_GRANTS, err) != 0)
		return error_prefix(err, "prefixes: ");
	TRY(grant_validate(&g, err));
	return change_list_append_copy(changes, OBJECT_GRANT, &g);
}
