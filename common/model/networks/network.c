#include "common/model/networks/network.h"

#include "common/base/hash.h"
#include "common/base/scope.h"
#include "common/model/field_rows.h"
#include "common/model/pools/addr_range.h"
#include "common/model/settings.h"
#include "common/model/value_text.h"

static const struct field route_fields[] = {
	{ "prefix", .type = FIELD_PREFIX, AS("prefix", network_route, destination), .is_required = true,
	  .example = "\"192.168.50.0/24\"",
	  .text = "the destinations. The longest prefix wins. A default route serves only the members that have no way out "
	          "of their own" },
	{ "via", .type = FIELD_ADDR, AT(network_route, via), .is_required = true, .example = "\"10.0.0.9\"",
	  .text = "the private address of the VM that routes them. Only this VM may send from `prefix`" },
};
const struct record network_route_record = { "a route", RECORD(route_fields) };

static const struct field grant_fields[] = {
	{ NUMBER(block_grant, version) },
};
static const struct record block_grant_record = { "a block's grant", RECORD(grant_fields) };

static const struct field network_fields[] = {
	{ "network", .type = FIELD_NAME, AT(network, name), .is_required = true, .example = "\"prod\"",
	  .text = "unique among the tenant's networks" },
	{ "tenant", .type = FIELD_NAME, AT(network, tenant), .is_required = true, .example = "\"shop\"",
	  .text = "every member belongs to this tenant" },
	{ "subnets", LIST(FIELD_ARRAY, network, subnets), 1, LIMIT_SUBNETS, .unit = "subnet", .record = &prefix_record,
	  .is_required = true, .example = "[\"10.0.0.0/24\", \"fd12::/64\"]",
	  .text = "/16 to /29 in IPv4, and /64 in IPv6. The first address of each is its gateway" },
	{ "dns", LIST(FIELD_ADDRS, network, dns), 0, LIMIT_NETWORK_DNS, .unit = "resolver", .example = "[\"192.0.2.53\"]",
	  .text = "the resolvers that DHCP names, at most two of each family" },
	{ "routes", LIST(FIELD_LIST, network, routes), 0, LIMIT_NETWORK_ROUTES, .unit = "route",
	  .record = &network_route_record, .text = "destinations that a member routes for the others" },
	{ "outside", .type = FIELD_FLAG, AS("outside", network, has_outside), .example = "true",
	  .text = "members without SNAT or a floating IP leave with their host's outside address" },
	{ LIST(FIELD_ARRAY, network, blocks), .most = LIMIT_SUBNETS, .record = &prefix_record },
	{ LIST(FIELD_ARRAY, network, grants), .most = LIMIT_SUBNETS, .record = &block_grant_record },
	{ UNKNOWN(network) },
};
const struct record network_record = { "a network", RECORD(network_fields) };

static const struct field rest_fields[] = {
	{ .type = FIELD_ADDR, AS("first", block_rest, block.addr), .is_required = true },
	{ .type = FIELD_NUMBER, AS("bits", block_rest, block.bits), .most = SUBNET6_BITS },
	{ .type = FIELD_TEXT, AT(block_rest, tenant) },
	{ NUMBER(block_rest, version) },
	{ NUMBER(block_rest, granted_version) },
	{ UNKNOWN(block_rest) },
};
const struct record block_rest_record = { "a resting block", RECORD(rest_fields) };

struct ip_addr network_id(const char *tenant, const char *name)
{
	struct ip_addr id;
	for (uint64_t half = 0; half < 2; half++)
		store64(id.bytes + 8 * half, hash_bytes(name, strlen(name), hash_bytes(tenant, strlen(tenant), half)));
	id.bytes[0] = 0xfe;
	id.bytes[1] = 0x80;
	return id;
}

// ---- validation ----

static int check_form(const struct ip_prefix *p, struct error *err)
{
	if (p->bits > (ip_addr_is_v4(&p->addr) ? 32 : 128))
		return error_set(err, ERR_INVALID, "/%u is longer than the address", p->bits);
	if (!ip_prefix_is_clean(p))
		return error_set(err, ERR_INVALID, "%s has bits beyond its length; write %s", IP_PREFIX_TEXT(p),
		                 IP_PREFIX_TEXT(&(struct ip_prefix){ addr_range_of_prefix(p).first, p->bits }));
	return 0;
}

static int check_unicast(const struct ip_prefix *p, struct error *err)
{
	const struct ip_prefix link_local = cluster_settings_link_local();
	const char *problem = ip_addr_problem(&p->addr);
	if (ip_prefix_contains(&link_local, &p->addr))
		problem = "it is link-local";
	if (problem != nullptr)
		return error_set(err, ERR_INVALID, "%s cannot be used: %s", IP_PREFIX_TEXT(p), problem);
	return 0;
}

// Checks a prefix against the first `n_subnets` subnets.
static int check_apart(const struct network *n, uint32_t n_subnets, const struct ip_prefix *p, struct error *err)
{
	for (uint32_t i = 0; i < n_subnets; i++)
		if (ip_prefix_overlaps(p, &n->subnets[i]))
			return error_set(err, ERR_INVALID, "%s overlaps the subnet %s", IP_PREFIX_TEXT(p),
			                 IP_PREFIX_TEXT(&n->subnets[i]));
	return 0;
}

static int check_size(const struct ip_prefix *p, struct error *err)
{
	const bool is_v4 = ip_addr_is_v4(&p->addr);
	if (is_v4 && (p->bits < SUBNET4_BITS_MIN || p->bits > SUBNET4_BITS_MAX))
		return error_set(err, ERR_INVALID, "an IPv4 subnet must be /%d to /%d, got /%u", SUBNET4_BITS_MIN,
		                 SUBNET4_BITS_MAX, p->bits);
	if (!is_v4 && p->bits != SUBNET6_BITS)
		return error_set(err, ERR_INVALID, "an IPv6 subnet must be /%d, got /%u", SUBNET6_BITS, p->bits);
	return 0;
}

static int validate_subnet(const struct network *n, uint32_t i, struct error *err)
{
	const struct ip_prefix *p = &n->subnets[i];
	TRY(check_form(p, err));
	TRY(check_size(p, err));
	TRY(check_unicast(p, err));
	return check_apart(n, i, p, err);
}

static int validate_blocks(const struct network *n, struct error *err)
{
	bool do_match = n->n_blocks == 0 || n->n_blocks == n->n_subnets;
	for (uint32_t i = 0; do_match && i < n->n_blocks; i++) {
		const struct ip_prefix *block = &n->blocks[i];
		do_match = block->bits == n->subnets[i].bits && ip_addr_is_same_family(&block->addr, &n->subnets[i].addr) &&
		           ip_prefix_is_clean(block);
	}
	return do_match ? 0 : error_set(err, ERR_INVALID, "blocks: each subnet must have one block of its own size");
}

static int validate_dns(const struct network *n, struct error *err)
{
	uint32_t n_of_family[2] = {};
	for (uint32_t i = 0; i < n->n_dns; i++) {
		const char *problem = ip_addr_problem(&n->dns[i]);
		if (problem != nullptr)
			return error_set(err, ERR_INVALID, "dns[%u]: %s cannot be used: %s", i, IP_ADDR_TEXT(&n->dns[i]), problem);
		if (++n_of_family[ip_addr_is_v4(&n->dns[i])] > LIMIT_NETWORK_DNS / 2)
			return error_set(err, ERR_LIMIT, "dns[%u]: a network has at most two resolvers of each family", i);
	}
	return 0;
}

bool network_route_is_wide(const struct network *n, const struct network_route *r)
{
	enum { SPECIAL_BITS_MIN = 4 }; // of 224.0.0.0/4, the widest range that no host has
	const struct ip_prefix *p = &r->destination.prefix;
	if (p->bits == 0)
		return false;
	for (uint32_t i = 0; i < n->n_subnets; i++)
		if (p->bits < n->subnets[i].bits && ip_prefix_contains(p, &n->subnets[i].addr))
			return true;
	return p->bits < SPECIAL_BITS_MIN && ip_addr_problem(&p->addr) != nullptr;
}

static int validate_destination(const struct network *n, uint32_t i, struct error *err)
{
	const struct ip_prefix *p = &n->routes[i].destination.prefix;
	if (!n->routes[i].destination.is_set)
		return error_set(err, ERR_INVALID, "is missing");
	for (uint32_t k = 0; k < i; k++)
		if (ip_prefix_compare(p, &n->routes[k].destination.prefix) == 0)
			return error_set(err, ERR_INVALID, "%s is listed twice", IP_PREFIX_TEXT(p));
	TRY(check_form(p, err));
	if (p->bits == 0 || network_route_is_wide(n, &n->routes[i]))
		return 0;
	TRY(check_unicast(p, err));
	return check_apart(n, n->n_subnets, p, err);
}

static int validate_via(const struct network *n, const struct network_route *r, struct error *err)
{
	const int subnet = network_find_subnet(n, &r->via);
	const char *problem = "it lies in none of the network's subnets";
	if (subnet >= 0)
		problem = subnet_address_problem(&n->subnets[subnet], &r->via);
	if (!ip_addr_is_same_family(&r->via, &r->destination.prefix.addr))
		problem = "it is not of the prefix's family";
	if (problem != nullptr)
		return error_set(err, ERR_INVALID, "%s cannot be used: %s", IP_ADDR_TEXT(&r->via), problem);
	return 0;
}

static int validate_route(const struct network *n, uint32_t i, struct error *err)
{
	if (validate_destination(n, i, err) != 0)
		return error_prefix(err, "routes[%u].prefix: ", i);
	return validate_via(n, &n->routes[i], err) == 0 ? 0 : error_prefix(err, "routes[%u].via: ", i);
}

int network_validate(struct network *n, struct error *err)
{
	n->id = network_id(n->tenant, n->name);
	TRY(fields_check(&network_record, n, err));
	for (uint32_t i = 0; i < n->n_subnets; i++)
		if (validate_subnet(n, i, err) != 0)
			return error_prefix(err, "subnets[%u]: ", i);
	TRY(validate_blocks(n, err));
	TRY(validate_dns(n, err));
	for (uint32_t i = 0; i < n->n_routes; i++)
		TRY(validate_route(n, i, err));
	return 0;
}

struct network *network_clone(const struct network *n)
{
	return fields_clone(&network_record, n, sizeof *n);
}

void network_destroy(struct network *n)
{
	fields_destroy(&network_record, n);
}

bool network_equal(const struct network *a, const struct network *b)
{
	return a == nullptr || b == nullptr ? a == b : fields_equal(&network_record, a, b);
}

// ---- addresses ----

static int find_prefix(const struct ip_prefix *list, uint32_t n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n; i++)
		if (ip_prefix_contains(&list[i], addr))
			return (int)i;
	return -1;
}

struct ip_addr network_resolver_address(const struct network *n, const struct cluster_settings *s, uint32_t i)
{
	static const uint8_t start4[] = { 169, 254, 53 };
	static const uint8_t start6[] = { 0xfd, 0x00, 0xa9, 0xfe, 0x00, 0x53, 0x00, 0x00 };
	struct ip_addr alias = s->resolvers[i].address;
	if (network_find_subnet(n, &alias) < 0)
		return alias;
	const bool is_v4 = ip_addr_is_v4(&alias);
	if (is_v4)
		memcpy(alias.bytes + sizeof alias.bytes - sizeof(be32), start4, sizeof start4);
	else
		memcpy(alias.bytes, start6, sizeof start6);
	for (uint8_t *counter = &alias.bytes[is_v4 ? 14 : 5];; ++*counter) {
		bool is_taken = network_find_subnet(n, &alias) >= 0;
		for (uint32_t k = 0; k < i; k++) {
			const struct ip_addr earlier = network_resolver_address(n, s, k);
			is_taken |= ip_addr_equal(&earlier, &alias);
		}
		if (!is_taken || *counter == UINT8_MAX)
			return alias;
	}
}

int network_find_subnet(const struct network *n, const struct ip_addr *address)
{
	return find_prefix(n->subnets, n->n_subnets, address);
}

int network_find_block(const struct network *n, const struct ip_addr *dip)
{
	return find_prefix(n->blocks, n->n_blocks, dip);
}

// A subnet and its block have the same length and no bits beyond it, so their difference turns one into the other.
static bool swap_prefix(const struct network *n, int i, const struct ip_addr *from, struct ip_addr *ret_to)
{
	if (i < 0 || (uint32_t)i >= n->n_blocks)
		return false;
	for (size_t k = 0; k < sizeof from->bytes; k++)
		ret_to->bytes[k] = from->bytes[k] ^ n->subnets[i].addr.bytes[k] ^ n->blocks[i].addr.bytes[k];
	return true;
}

bool network_to_dip(const struct network *n, const struct ip_addr *address, struct ip_addr *ret_dip)
{
	return swap_prefix(n, network_find_subnet(n, address), address, ret_dip);
}

bool network_to_address(const struct network *n, const struct ip_addr *dip, struct ip_addr *ret_address)
{
	return swap_prefix(n, network_find_block(n, dip), dip, ret_address);
}

struct ip_addr subnet_gateway(const struct ip_prefix *subnet)
{
	struct ip_addr gateway = subnet->addr;
	gateway.bytes[15] |= 1;
	return gateway;
}

const char *subnet_address_problem(const struct ip_prefix *subnet, const struct ip_addr *address)
{
	const struct ip_addr gateway = subnet_gateway(subnet);
	const struct addr_range range = addr_range_of_prefix(subnet);
	if (ip_addr_equal(address, &range.first))
		return "it is the subnet's own address";
	if (ip_addr_equal(address, &gateway))
		return "it is the subnet's gateway";
	if (ip_addr_is_v4(address) && ip_addr_equal(address, &range.last))
		return "it is the subnet's broadcast address";
	return nullptr;
}

const char *network_format_dip(const struct network *n, const struct ip_addr *dip, bool has_tenant,
                               char buf[MEMBER_TEXT_BYTES])
{
	struct ip_addr address;
	if (!network_to_address(n, dip, &address))
		return ip_addr_format(dip, buf);
	text_format(buf, MEMBER_TEXT_BYTES, "%s%%%s%s%s", IP_ADDR_TEXT(&address), n->name, has_tenant ? "@" : "",
	            has_tenant ? n->tenant : "");
	return buf;
}

bool network_format_domain(const struct network *n, char buf[NETWORK_DOMAIN_BYTES])
{
	text_format(buf, NETWORK_DOMAIN_BYTES, "%s.internal", n->name);
	return buf[0] != '.' && strstr(buf, "..") == nullptr;
}
