#include "tests/replay/recorder/changes.h"

#include <stdarg.h>
#include <string.h>

#include "common/base/check.h"

enum { LIST_MAX = 8 };

const char *format_into(char *buf, const char *format, ...)
{
	va_list args;
	va_start(args);
	CHECK(text_vformat(buf, TEXT_MAX_BYTES, format, args));
	va_end(args);
	return buf;
}

// Copies the next word of a list, and returns false at its end.
static bool next_word(const char **list, char word[NAME_BYTES])
{
	*list += strspn(*list, " ");
	const size_t n = strcspn(*list, " ");
	CHECK(text_format(word, NAME_BYTES, "%.*s", (int)n, *list));
	*list += n;
	return n > 0;
}

uint32_t parse_prefixes(const char *list, struct ip_prefix *ret_prefixes)
{
	uint32_t n = 0;
	for (char word[NAME_BYTES]; next_word(&list, word); n++)
		CHECK(ip_prefix_parse(word, &ret_prefixes[n], nullptr) == 0);
	return n;
}

static struct identity identity_of(const char *text)
{
	struct identity who;
	CHECK(identity_parse(text, &who, nullptr) == 0);
	return who;
}

static struct change put_copy(enum object_kind kind, const void *object, size_t size)
{
	return (struct change){ .key = object_key_of(kind, object),
		                    .owned = fields_clone(object_type_of(kind)->record, object, size) };
}

struct change deletion_of(struct object_key key)
{
	return (struct change){ .key = key, .is_delete = true };
}

struct change current_settings(const struct site *s)
{
	return (struct change){ .key.kind = OBJECT_SETTINGS, .settings = site_store(s)->settings };
}

struct change current_host(const struct site *s, const char *name)
{
	const struct node_info *host = store_lookup_host(site_store(s), name);
	CHECK(host != nullptr);
	return (struct change){ .key = object_key_of(OBJECT_HOST, host), .node = *host };
}

struct change put_grant(const char *who, const char *tenants, const char *dips, const char *vips, uint32_t verbs)
{
	struct grant g = { .who = identity_of(who),
		               .tenants = (struct grant_tenant[LIST_MAX]){},
		               .dips = (struct ip_prefix[LIST_MAX]){},
		               .vips = (struct ip_prefix[LIST_MAX]){},
		               .verbs = verbs };
	g.id = identity_id(&g.who);
	while (next_word(&tenants, g.tenants[g.n_tenants].name))
		g.n_tenants++;
	g.n_dips = parse_prefixes(dips, g.dips);
	g.n_vips = parse_prefixes(vips, g.vips);
	return put_copy(OBJECT_GRANT, &g, sizeof g);
}

struct change put_standing(const char *who, enum revocation_status state)
{
	struct standing standing = { .who = identity_of(who), .state = state };
	standing.id = identity_id(&standing.who);
	return (struct change){ .key = object_key_of(OBJECT_STANDING, &standing), .standing = standing };
}

struct change put_quota(const char *tenant, struct quota quota)
{
	SET_TEXT(quota.tenant, "%s", tenant);
	return (struct change){ .key = object_key_of(OBJECT_QUOTA, &quota), .quota = quota };
}

struct change put_pool(const char *name, const char *ranges, const char *tenant)
{
	struct pool *pool = memory_array(1, sizeof *pool);
	*pool = (struct pool){ .rest_s = 120, .n_tenants = 1, .tenants = memory_array(1, sizeof *pool->tenants) };
	SET_TEXT(pool->name, "%s", name);
	SET_TEXT(pool->tenants[0].name, "%s", tenant);
	CHECK(pool_parse_ranges(pool, ranges, nullptr) == 0);
	return (struct change){ .key = object_key_of(OBJECT_POOL, pool), .pool = pool };
}

struct change put_network(const char *tenant, const char *name, const char *subnets)
{
	struct network n = { .id = network_id(tenant, name) };
	SET_TEXT(n.tenant, "%s", tenant);
	SET_TEXT(n.name, "%s", name);
	n.n_subnets = parse_prefixes(subnets, n.subnets);
	return (struct change){ .key = object_key_of(OBJECT_NETWORK, &n), .network = network_clone(&n) };
}

void network_add_route(struct network *network, const char *prefix, const char *via)
{
	struct network_route route = { .destination.is_set = true, .via = addr_of(via) };
	parse_prefixes(prefix, &route.destination.prefix);
	network->routes = memory_resize(network->routes, network->n_routes + 1, sizeof route);
	network->routes[network->n_routes++] = route;
}

struct change put_token(uint32_t number, struct token token)
{
	SET_TEXT(token.id, "%08x", number);
	SET_TEXT(token.hash, "%064x", number);
	SET_TEXT(token.creator, "alice");
	token.max_uses = token.max_uses != 0 ? token.max_uses : 100;
	token.ttl_s = token.ttl_s != 0 ? token.ttl_s : 86400;
	return put_copy(OBJECT_TOKEN, &token, sizeof token);
}

struct change put_access(uint32_t number, const char *who, struct access_token token)
{
	SET_TEXT(token.id, "%016x", number);
	SET_TEXT(token.hash, "%064x", number);
	SET_TEXT(token.name, "token%u", number);
	token.who = identity_of(who);
	token.creator = identity_of(OPERATOR);
	token.created_ms = TEST_TIME_MS;
	token.expires_ms = TEST_TIME_MS + 86400000;
	return put_copy(OBJECT_ACCESS, &token, sizeof token);
}

struct change put_join(uint32_t token, const char *name, const char *addr, const char *addr6, uint32_t roles)
{
	struct join j = { .machine = { .addr = addr_of(addr), .gateway_port = 443 },
		              .roles = roles,
		              .is_at_address = true };
	if (addr6 != nullptr)
		j.machine.addr6 = addr_of(addr6);
	SET_TEXT(j.token, "%08x", token);
	SET_TEXT(j.machine.name, "%s", name);
	SET_TEXT(j.machine.api, "%s:7400", addr);
	SET_TEXT(j.machine.raft, "%s:7401", addr);
	for (int role = 0; role < JOIN_ROLES; role++) {
		SET_TEXT(j.keys[role], "key-%s", name);
		SET_TEXT(j.certificates[role], "certificate-%s", name);
	}
	return put_copy(OBJECT_JOIN, &j, sizeof j);
}

struct change put_vm(enum move_step step, const char *dip, const char *host, const char *vm, uint8_t mac)
{
	struct dip_info d = { .dip = addr_of(dip), .mac = { mac != 0 ? 2 : 0, 0, 0, 0, 0, mac }, .move.step = step };
	SET_TEXT(d.host, "%s", host);
	SET_TEXT(d.vm, "%s", vm);
	if (step != MOVE_STOP)
		SET_TEXT(d.interface, "%s", vm);
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP, &d.dip), .dip = d };
}

struct change put_member(enum move_step step, const char *host, const char *vm, uint8_t mac)
{
	struct change c = put_vm(step, "::", host, vm, mac);
	c.dip.move.network = network_id("shop", "prod");
	return c;
}

struct change put_shared(const char *dip, const char *first_sharer, const char *second_sharer)
{
	const struct dip_info d = {
		.dip = addr_of(dip),
		.sharing = { .step = SHARING_SET,
		             .n_sharers = 2,
		             .sharers = { addr_of(first_sharer), addr_of(second_sharer) } },
	};
	return (struct change){ .key = object_key_of_addr(OBJECT_DIP, &d.dip), .dip = d };
}

void site_expect(struct site *s, struct vip_expect expect)
{
	struct vip_expect_list *list = &s->draft.terms.expects;
	list->items = memory_resize(list->items, list->n + 1, sizeof expect);
	list->items[list->n++] = expect;
	list->capacity = list->n;
}
