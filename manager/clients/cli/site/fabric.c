#include "manager/clients/cli/site/fabric.h"

#include <stdcountof.h>

#include "common/base/scope.h"
#include "common/model/pools/addr_range.h"
#include "common/model/shared_names.h"
#include "common/model/value_text.h"
#include "manager/audit/object_json.h"

static bool is_numbered(const struct fabric *f)
{
	return f->link_addresses[0][0].is_set || f->link_addresses[0][1].is_set;
}

static bool has_subnet(const struct fabric *f, bool is_ip6)
{
	return f->addresses[is_ip6].is_set && f->addresses[is_ip6].prefix.bits != (is_ip6 ? 128 : 32);
}

static bool is_unnumbered(const struct fabric *f)
{
	if (f->n_uplinks == 1)
		return f->as != 0 && !has_subnet(f, false) && !has_subnet(f, true);
	return f->n_uplinks == SITE_UPLINKS_MAX && !is_numbered(f);
}

static uint32_t count_sessions(const struct fabric *f)
{
	return is_unnumbered(f) ? f->n_uplinks : f->n_peers;
}

static bool is_neighbor(const struct optional_prefix *own, const struct ip_addr *addr)
{
	return own->is_set && ip_prefix_contains(&own->prefix, addr) && !ip_addr_equal(&own->prefix.addr, addr);
}

bool fabric_defers_bgp(const struct fabric *f)
{
	return f->as != 0 && f->password[0] == '\0' && !f->declines_password && f->n_uplinks == 1 && !is_unnumbered(f);
}

// ---- gateways ----

static uint32_t select_neighbors(const struct optional_prefix *own, const struct ip_addr *addrs, uint32_t n,
                                 struct ip_addr *ret_addrs)
{
	uint32_t n_selected = 0;
	for (uint32_t i = 0; i < n; i++)
		if (is_neighbor(own, &addrs[i]))
			ret_addrs[n_selected++] = addrs[i];
	return n_selected;
}

// The gateways in one subnet are those of --gateway, or else the peers, or else the other end of a /31 or /127.
static uint32_t list_gateways(const struct fabric *f, const struct optional_prefix *own,
                              struct ip_addr ret_addrs[FABRIC_GATEWAYS_MAX])
{
	static_assert(BGP_PEERS_MAX <= FABRIC_GATEWAYS_MAX, "each peer can be a gateway");
	uint32_t n = select_neighbors(own, f->gateways, f->n_gateways, ret_addrs);
	if (n == 0)
		n = select_neighbors(own, f->peers, f->n_peers, ret_addrs);
	if (n == 0 && own->is_set && own->prefix.bits == (ip_addr_is_v4(&own->prefix.addr) ? 31 : 127)) {
		ret_addrs[n++] = own->prefix.addr;
		ret_addrs[0].bytes[sizeof ret_addrs->bytes - 1] ^= 1;
	}
	return n;
}

// The subnet fe80::/10, which every uplink has.
static const struct optional_prefix link_local = { { .addr.bytes = { 0xfe, 0x80 }, .bits = 10 }, true };

// ---- checking ----

static bool is_on_link(const struct fabric *f, const struct site *s, const struct ip_addr *addr)
{
	const bool is_ip6 = !ip_addr_is_v4(addr);
	if (is_unnumbered(f))
		return is_neighbor(&link_local, addr);
	if (f->n_uplinks == SITE_UPLINKS_MAX)
		return is_neighbor(&f->link_addresses[0][is_ip6], addr) || is_neighbor(&f->link_addresses[1][is_ip6], addr);
	return is_neighbor(&link_local, addr) || is_neighbor(&s->addresses[is_ip6], addr);
}

static int check_routers(const struct fabric *f, const struct site *s, const char *option, const struct ip_addr *addrs,
                         uint32_t n, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *subnet = f->n_uplinks == SITE_UPLINKS_MAX ? "a --link-address" : "this machine's address";
	for (uint32_t i = 0; i < n; i++) {
		const bool is_ip6 = !ip_addr_is_v4(&addrs[i]);
		if (is_on_link(f, s, &addrs[i]))
			continue;
		ip_addr_format(&addrs[i], text);
		if (f->n_uplinks == 1 && f->addresses[is_ip6].is_set && !has_subnet(f, is_ip6))
			return error_set(err, ERR_INVALID,
			                 "--address: needs the prefix length of the subnet that has %s %s, like /%d", option, text,
			                 is_ip6 ? 64 : 24);
		return error_set(err, ERR_INVALID, "%s: %s is not on the link; it must be another address in the subnet of %s",
		                 option, text, subnet);
	}
	return 0;
}

static int check_has_gateway(const struct fabric *f, const struct optional_prefix *own, struct error *err)
{
	struct ip_addr gateways[FABRIC_GATEWAYS_MAX];
	if (!own->is_set || list_gateways(f, own, gateways) > 0)
		return 0;
	if (f->n_uplinks == 1 && !ip_addr_is_v4(&own->prefix.addr) && list_gateways(f, &link_local, gateways) > 0)
		return 0;
	return error_set(err, ERR_INVALID, "--gateway: name a router in the subnet of %s", IP_PREFIX_TEXT(&own->prefix));
}

static int check_routed_links(const struct fabric *f, struct error *err)
{
	if (f->as == 0)
		return error_set(err, ERR_INVALID, "--uplink: two links need --as and --peer-as; otherwise, name a bond");
	if (f->has_no_bfd)
		return error_set(err, ERR_INVALID, "--bfd-ms: two links need BFD; otherwise, name a bond");
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct optional_prefix *own = &f->addresses[is_ip6];
		if (has_subnet(f, is_ip6))
			return error_set(err, ERR_INVALID, "--address: must be a /32 or /128, so that it outlasts either link");
		for (uint32_t i = 0; is_numbered(f) && i < f->n_uplinks; i++) {
			if (f->link_addresses[i][is_ip6].is_set != own->is_set)
				return error_set(err, ERR_INVALID, "--link-address: give each link one in each family of --address");
			TRY(check_has_gateway(f, &f->link_addresses[i][is_ip6], err));
		}
	}
	return 0;
}

static int check_uplinks(const struct fabric *f, struct error *err)
{
	if (f->n_uplinks == SITE_UPLINKS_MAX)
		return check_routed_links(f, err);
	if (is_numbered(f))
		return error_set(err, ERR_INVALID, "--link-address: needs two NICs in --uplink");
	for (int is_ip6 = 0; f->n_uplinks > 0 && !is_unnumbered(f) && is_ip6 < 2; is_ip6++)
		TRY(check_has_gateway(f, &f->addresses[is_ip6], err));
	return 0;
}

static int check_xdp(const struct fabric *f, struct error *err)
{
	if (!f->uses_xdp || f->n_uplinks == 0)
		return 0;
	if (f->n_uplinks > 1 || is_unnumbered(f) || f->vlan != 0)
		return error_set(err, ERR_INVALID, "--xdp: needs one NIC or bond with a subnet, and no --vlan");
	return 0;
}

static int check_unnumbered(const struct fabric *f, struct error *err)
{
	if (f->n_gateways > 0)
		return error_set(err, ERR_INVALID, "--gateway: the gateway of an unnumbered link is its peer");
	if (f->n_peers > 0 && f->n_peers != f->n_uplinks)
		return error_set(err, ERR_INVALID, "--peer: name one router for each unnumbered link, or none");
	if (f->n_peers == 0 && (f->password[0] != '\0' || f->awaits_password))
		return error_set(err, ERR_INVALID,
		                 "--peer: a password signs the routers' link-local addresses, so name those%s",
		                 f->password[0] == '\0' ? ". If the routers lack the site's password, give --no-password" : "");
	return 0;
}

static int check_sessions(const struct fabric *f, struct error *err)
{
	if (f->as == 0)
		return 0;
	if (count_sessions(f) == 0)
		return error_set(err, ERR_INVALID, "--peer: give the addresses of the routers");
	if (f->n_peer_as != 1 && f->n_peer_as != count_sessions(f))
		return error_set(err, ERR_INVALID, "--peer-as: give one AS number for all routers, or one for each");
	return is_unnumbered(f) ? check_unnumbered(f, err) : 0;
}

static int check_prefixes(const struct fabric *f, const struct site *s, struct error *err)
{
	for (const struct ip_prefix *p = f->prefixes; p < f->prefixes + f->n_prefixes; p++) {
		const bool is_ip6 = !ip_addr_is_v4(&p->addr);
		const struct optional_prefix *own = &s->addresses[is_ip6];
		if (!fabric_has_bgp(f) && own->is_set && ip_prefix_contains(p, &own->prefix.addr))
			return error_set(err, ERR_INVALID, "--prefixes: %s contains this machine's own address; give unused ones",
			                 IP_PREFIX_TEXT(p));
		if (!fabric_has_bgp(f))
			continue;
		if (!own->is_set)
			return error_set(err, ERR_INVALID, "--prefixes: %s needs an IPv%d --address of this machine",
			                 IP_PREFIX_TEXT(p), is_ip6 ? 6 : 4);
		if (ip_prefix_overlaps(p, &own->prefix))
			return error_set(err, ERR_INVALID, "--prefixes: %s overlaps this machine's own %s", IP_PREFIX_TEXT(p),
			                 IP_PREFIX_TEXT(&own->prefix));
	}
	return 0;
}

// A /31 has no network and no broadcast address. In IPv6, the first address of a subnet belongs to its routers.
static int check_own_address(const char *option, const struct optional_prefix *own, struct error *err)
{
	const bool is_v4 = ip_addr_is_v4(&own->prefix.addr);
	if (!own->is_set || own->prefix.bits >= (is_v4 ? 31 : 127))
		return 0;
	const struct addr_range subnet = addr_range_of_prefix(&own->prefix);
	const bool is_first = ip_addr_equal(&own->prefix.addr, &subnet.first);
	if (!is_first && (!is_v4 || !ip_addr_equal(&own->prefix.addr, &subnet.last)))
		return 0;
	return error_set(err, ERR_INVALID, "%s: %s is the subnet's %s address; give this machine's address in that subnet",
	                 option, IP_PREFIX_TEXT(&own->prefix), is_first ? "own" : "broadcast");
}

int fabric_check(const struct fabric *f, const struct site *s, struct error *err)
{
	for (int is_ip6 = 0; f->n_uplinks > 0 && is_ip6 < 2; is_ip6++) {
		TRY(check_own_address("--address", &f->addresses[is_ip6], err));
		for (uint32_t i = 0; i < f->n_uplinks; i++)
			TRY(check_own_address("--link-address", &f->link_addresses[i][is_ip6], err));
	}
	TRY(check_routers(f, s, "--peer", f->peers, f->n_peers, err));
	TRY(check_routers(f, s, "--gateway", f->gateways, f->n_gateways, err));
	TRY(check_sessions(f, err));
	TRY(check_uplinks(f, err));
	TRY(check_xdp(f, err));
	return check_prefixes(f, s, err);
}

// ---- the configuration ----

static void set_number(json_t *object, const char *field, uint64_t value)
{
	if (value != 0)
		json_object_set_new(object, field, json_integer((json_int_t)value));
}

static json_t *make_gateways(const struct fabric *f, const struct optional_prefix addresses[2])
{
	struct ip_addr gateways[FABRIC_GATEWAYS_MAX];
	const struct optional_prefix *subnets[] = { &addresses[0], &addresses[1], &link_local };
	json_t *list = json_array();
	for (size_t i = 0; i < countof(subnets); i++) {
		const uint32_t n = list_gateways(f, subnets[i], gateways);
		for (uint32_t k = 0; k < n; k++)
			json_array_append_new(list, json_string(IP_ADDR_TEXT(&gateways[k])));
	}
	return list;
}

static json_t *name_nic(const char *uplink)
{
	return json_pack("{s:s}", site_is_pci(uplink) ? "device" : "interface", uplink);
}

static json_t *make_link(const struct fabric *f, uint32_t i)
{
	const char *field = "address";
	json_t *link = name_nic(f->uplinks[i]);
	for (const struct optional_prefix *a = f->link_addresses[i]; a < f->link_addresses[i] + 2; a++) {
		if (!a->is_set)
			continue;
		json_object_set_new(link, field, json_string(IP_PREFIX_TEXT(&a->prefix)));
		field = "address6";
	}
	if (is_numbered(f))
		json_object_set_new(link, "gateways", make_gateways(f, f->link_addresses[i]));
	else if (f->n_peers > 0)
		json_object_set_new(link, "gateways", json_pack("[s]", IP_ADDR_TEXT(&f->peers[i])));
	return link;
}

static json_t *make_uplink(const struct fabric *f)
{
	json_t *uplink;
	if (f->n_uplinks == SITE_UPLINKS_MAX)
		uplink = json_pack("{s:[o, o]}", "links", make_link(f, 0), make_link(f, 1));
	else
		uplink = name_nic(f->uplinks[0]);
	set_number(uplink, "vlan", f->vlan);
	if (f->uses_xdp)
		json_object_set_new(uplink, "xdp", json_true());
	return uplink;
}

static json_t *make_peer(const struct fabric *f, uint32_t i)
{
	json_t *peer = json_pack("{s:o}", "name", json_sprintf("router%u", i + 1));
	if (is_unnumbered(f))
		json_object_set_new(peer, "interface", json_string(f->uplinks[i]));
	else
		json_object_set_new(peer, "address", json_string(IP_ADDR_TEXT(&f->peers[i])));
	set_number(peer, "as", f->peer_as[f->n_peer_as > 1 ? i : 0]);
	if (f->password[0] != '\0')
		json_object_set_new(peer, "password", json_string(f->password));
	return peer;
}

static json_t *make_communities(const struct communities *all)
{
	char text[COMMUNITY_TEXT_BYTES];
	json_t *list = json_array();
	for (uint32_t i = 0; i < all->n; i++)
		json_array_append_new(list, json_string(community_format(&all->items[i], text)));
	return list;
}

static json_t *make_bgp(const struct fabric *f)
{
	if (f->uses_own_daemon)
		return json_pack("{s:b}", "external", true);
	json_t *bgp = json_pack("{s:I, s:[]}", "as", (json_int_t)f->as, "peers");
	for (uint32_t i = 0; i < count_sessions(f); i++)
		json_array_append_new(json_object_get(bgp, "peers"), make_peer(f, i));
	if (f->has_no_bfd)
		json_object_set_new(bgp, "bfd", json_false());
	else if (f->bfd_ms != 0)
		json_object_set_new(bgp, "bfd", json_pack("{s:I}", "interval_ms", (json_int_t)f->bfd_ms));
	if (f->communities.n > 0)
		json_object_set_new(bgp, "communities", make_communities(&f->communities));
	return bgp;
}

static json_t *make_host_routes(const struct ip_prefix *prefixes, uint32_t n)
{
	return json_pack("{s:s, s:o}", "interface", "ananta-routes", "prefixes", object_json_of_prefixes(prefixes, n));
}

json_t *fabric_config(const struct fabric *f, enum join_role role)
{
	json_t *config = json_object();
	if (f->n_uplinks > 0)
		json_object_set_new(config, "uplink", make_uplink(f));
	else if (f->uses_xdp)
		json_object_set_new(config, "uplink", json_pack("{s:b}", "xdp", true));
	if (f->n_uplinks == 1 && (!is_unnumbered(f) || f->n_peers > 0))
		json_object_set_new(config, "gateways", make_gateways(f, f->addresses));
	set_number(config, "mtu", f->mtu);
	if (!fabric_has_bgp(f))
		return config;
	json_object_set_new(config, "bgp", make_bgp(f));
	if (role == JOIN_MUX && f->n_uplinks > 0)
		json_object_set_new(config, "routes", json_pack("{s:s}", "interface", "vip0"));
	if (role == JOIN_AGENT && f->n_prefixes > 0)
		json_object_set_new(config, "routes", make_host_routes(f->prefixes, f->n_prefixes));
	if (role == JOIN_MUX && f->n_prefixes > 0 && f->as != 0)
		json_object_set_new(json_object_get(config, "bgp"), "host_prefixes",
		                    object_json_of_prefixes(f->prefixes, f->n_prefixes));
	return config;
}

static bool has_prefix_on_segment(const struct site *s)
{
	for (const struct ip_prefix *p = s->prefixes; p < s->prefixes + s->n_prefixes; p++) {
		const struct optional_prefix *own = &s->addresses[!ip_addr_is_v4(&p->addr)];
		if (own->is_set && ip_prefix_overlaps(p, &own->prefix))
			return true;
	}
	return false;
}

json_t *fabric_make_vm_routing(const struct fabric *f, const struct site *s)
{
	if (!fabric_has_bgp(f) && has_prefix_on_segment(s))
		return json_pack("{s:b}", "proxy_arp", true);
	if (!fabric_has_bgp(f) || s->n_prefixes == 0 || fabric_role(s->roles) != JOIN_MUX)
		return json_object();
	json_t *routes = make_host_routes(s->prefixes, s->is_founder ? 0 : s->n_prefixes);
	set_number(routes, "table", SHARED_MUX_TABLE);
	return json_pack("{s:{s:b}, s:o}", "bgp", "external", true, "routes", routes);
}

// Returns the password of the same router among `peers`, or else that of the first one.
static const char *find_password(const json_t *peers, const json_t *peer)
{
	const char *key = json_object_get(peer, "address") != nullptr ? "address" : "interface";
	const json_t *found = json_array_get(peers, 0);
	for (size_t i = 0; i < json_array_size(peers); i++)
		if (json_equal(json_object_get(json_array_get(peers, i), key), json_object_get(peer, key)))
			found = json_array_get(peers, i);
	return json_string_value(json_object_get(found, "password"));
}

bool fabric_keep_passwords(const struct fabric *f, const json_t *config, const char *site_password, json_t *fields)
{
	const json_t *present = json_object_get(json_object_get(config, "bgp"), "peers");
	const json_t *peers = json_object_get(json_object_get(fields, "bgp"), "peers");
	for (size_t i = 0; f->password[0] == '\0' && i < json_array_size(peers); i++) {
		json_t *peer = json_array_get(peers, i);
		const char *password = json_array_size(present) > 0 ? find_password(present, peer) : site_password;
		if (password == nullptr || password[0] == '\0')
			continue;
		if (f->declines_password)
			return true;
		json_object_set_new(peer, "password", json_string(password));
	}
	return false;
}

json_t *fabric_make_bgp_summary(const struct fabric *f)
{
	json_t *bgp = fabric_has_bgp(f) ? make_bgp(f) : nullptr;
	const json_t *peers = json_object_get(bgp, "peers");
	for (size_t i = 0; i < json_array_size(peers); i++)
		json_object_del(json_array_get(peers, i), "password");
	return bgp;
}

bool fabric_is_configured(const json_t *config, json_t *fields)
{
	const char *key;
	size_t i;
	json_t *value;
	if (!json_is_object(fields) && !json_is_array(fields))
		return json_equal(config, fields) != 0;
	json_object_foreach(fields, key,
	                    value) if (!fabric_is_configured(json_object_get(config, key), value)) return false;
	json_array_foreach(fields, i, value) if (!fabric_is_configured(json_array_get(config, i), value)) return false;
	return json_array_size(config) == json_array_size(fields);
}
