#include "manager/clients/cli/routers/router.h"

#include <ctype.h>

#include "common/base/list_reader.h"
#include "common/base/text.h"
#include "common/model/pools/addr_range.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"

const char *const router_group_names[ROUTER_GROUPS] = { "nodes", "upstream", "downstream" };
const char *const router_list_names[ROUTER_LISTS] = { "networks", "vips", "node_addresses", "vms", "subnets" };

// Parses a range A-B, as `pool list` prints it, into the shortest prefix that a pool would turn into this range.
static int parse_range(const char *text, struct ip_prefix *ret_prefix, struct error *err)
{
	struct addr_range range;
	struct addr_range of_pool;
	if (addr_range_parse(text, &range, err) != 0)
		return ERR_INVALID;
	struct ip_prefix p = { range.first, ip_addr_is_v4(&range.first) ? 32 : 128 };
	while (p.bits > 1 && !ip_prefix_contains(&p, &range.last))
		p.bits--;
	const struct addr_range whole = addr_range_of_prefix(&p);
	p.addr = whole.first;
	if (addr_range_parse(IP_PREFIX_TEXT(&p), &of_pool, nullptr) != 0)
		of_pool = whole;
	if (ip_addr_compare(&range.first, &of_pool.first) > 0 || ip_addr_compare(&range.last, &of_pool.last) < 0)
		return error_set(err, ERR_INVALID, "%s is not a prefix; the smallest prefix that contains it is %s", text,
		                 IP_PREFIX_TEXT(&p));
	*ret_prefix = p;
	return 0;
}

static int parse_prefix(const char *text, struct ip_prefix *ret_prefix, struct error *err)
{
	if (typed_prefix_parse(text, ret_prefix, err) != 0)
		return ERR_INVALID;
	if (!ip_prefix_is_clean(ret_prefix))
		return error_set(err, ERR_INVALID, "%s has host bits set", text);
	if (ret_prefix->bits == 0)
		return error_set(err, ERR_INVALID, "%s covers all addresses; name your own prefixes", text);
	return 0;
}

static int parse_interface(const char *text, struct router_peer *ret_peer, struct error *err)
{
	ret_peer->kind = ROUTER_PEER_INTERFACE;
	if (!text_is_name(text) || !text_copy(ret_peer->text, ROUTER_INTERFACE_BYTES, text))
		return error_set(err, ERR_INVALID, "an interface's name has up to %d letters, digits and characters of ._-",
		                 ROUTER_INTERFACE_BYTES - 1);
	for (int group = 0; group < ROUTER_GROUPS; group++)
		if (strcmp(text, router_group_names[group]) == 0)
			return error_set(err, ERR_INVALID, "%s is the name of a peer group, so no interface can have it", text);
	return 0;
}

static int parse_peer(const char *text, struct router_peer *ret_peer, struct error *err)
{
	struct ip_prefix *prefix = &ret_peer->prefix;
	if (isalpha((unsigned char)text[0]) && strchr(text, ':') == nullptr)
		return parse_interface(text, ret_peer, err);
	if (strchr(text, '/') != nullptr) {
		if (parse_prefix(text, prefix, err) != 0)
			return ERR_INVALID;
		ret_peer->kind = ROUTER_PEER_RANGE;
		ip_prefix_format(prefix, ret_peer->text);
	} else {
		if (typed_prefix_parse_any(text, prefix, err) != 0)
			return ERR_INVALID;
		ret_peer->kind = ROUTER_PEER_ADDRESS;
		ip_addr_format(&prefix->addr, ret_peer->text);
	}
	if (ip_addr_is_link_local6(&prefix->addr))
		return error_set(err, ERR_INVALID, "%s is link-local; name the interface instead", text);
	if (!ip_addr_is_usable(&prefix->addr))
		return error_set(err, ERR_INVALID, "%s cannot be a peer: %s", text, ip_addr_problem(&prefix->addr));
	return 0;
}

// An address may lie inside a range, since both programs prefer the address.
static int check_distinct(const struct router_peers *others, const struct router_peer *peer, struct error *err)
{
	for (uint32_t i = 0; i < others->n; i++) {
		const struct router_peer *other = &others->items[i];
		const bool are_ranges = peer->kind == ROUTER_PEER_RANGE && other->kind == ROUTER_PEER_RANGE;
		if (strcmp(other->text, peer->text) == 0)
			return error_set(err, ERR_INVALID, "%s is named twice", peer->text);
		if (are_ranges && ip_prefix_overlaps(&peer->prefix, &other->prefix))
			return error_set(err, ERR_INVALID, "%s overlaps %s", peer->text, other->text);
	}
	return 0;
}

int router_add_peers(struct router *r, enum router_group group, const char *text, struct error *err)
{
	struct router_peers *peers = &r->groups[group];
	if (list_check_complete(text, err) != 0)
		return ERR_INVALID;
	if (list_is_none(text))
		return 0;
	for (struct list_reader l = { .rest = text }; list_next(&l);) {
		struct router_peer peer = {};
		if (parse_peer(l.item, &peer, err) != 0)
			return ERR_INVALID;
		for (int other = 0; other < ROUTER_GROUPS; other++)
			if (check_distinct(&r->groups[other], &peer, err) != 0)
				return ERR_INVALID;
		if (peers->n == ROUTER_PEERS_MAX)
			return error_set(err, ERR_INVALID, "has more than %d peers; name their prefix instead", ROUTER_PEERS_MAX);
		peers->items[peers->n++] = peer;
	}
	return 0;
}

int router_add_prefixes(struct router *r, enum router_list list, const char *text, struct error *err)
{
	struct router_prefixes *prefixes = &r->lists[list];
	if (list_check_complete(text, err) != 0)
		return ERR_INVALID;
	if (list_is_none(text))
		return 0;
	for (struct list_reader l = { .rest = text, .has_ranges = true }; list_next(&l);) {
		struct ip_prefix prefix;
		if ((strchr(l.item, '-') != nullptr ? parse_range : parse_prefix)(l.item, &prefix, err) != 0)
			return ERR_INVALID;
		for (uint32_t i = 0; i < prefixes->n; i++)
			if (ip_prefix_compare(&prefixes->items[i], &prefix) == 0)
				return error_set(err, ERR_INVALID, "%s is named twice", l.item);
		if (prefixes->n == ROUTER_PREFIXES_MAX)
			return error_set(err, ERR_INVALID, "has more than %d prefixes", ROUTER_PREFIXES_MAX);
		prefixes->items[prefixes->n++] = prefix;
	}
	return 0;
}

int router_add_outside(struct router *r, const char *text, struct error *err)
{
	if (list_check_complete(text, err) != 0)
		return ERR_INVALID;
	for (struct list_reader l = { .rest = text }; list_next(&l);) {
		struct router_peer port = {};
		if (!isalpha((unsigned char)l.item[0]) || r->outside.n == ROUTER_PEERS_MAX)
			return error_set(err, ERR_INVALID, "takes the names of up to %d interfaces", ROUTER_PEERS_MAX);
		if (parse_interface(l.item, &port, err) != 0 || check_distinct(&r->outside, &port, err) != 0 ||
		    check_distinct(&r->groups[ROUTER_NODES], &port, err) != 0 ||
		    check_distinct(&r->groups[ROUTER_DOWNSTREAM], &port, err) != 0)
			return ERR_INVALID;
		r->outside.items[r->outside.n++] = port;
	}
	return 0;
}

// One end must open each session, and that is the downstream one.
static int check_upstream(const struct router *r, struct error *err)
{
	for (uint32_t i = 0; i < r->groups[ROUTER_UPSTREAM].n; i++) {
		const struct router_peer *peer = &r->groups[ROUTER_UPSTREAM].items[i];
		if (peer->kind == ROUTER_PEER_RANGE)
			return error_set(err, ERR_INVALID, "--upstream: %s is a prefix; name each router's address", peer->text);
		if (peer->kind == ROUTER_PEER_INTERFACE && r->software == ROUTER_BIRD)
			return error_set(err, ERR_INVALID, "--upstream: BIRD cannot discover the router on %s; name its address",
			                 peer->text);
	}
	return 0;
}

static bool is_leaf(const struct router *r)
{
	return router_has_group(r, ROUTER_NODES) && router_has_group(r, ROUTER_UPSTREAM) &&
	       !router_has_group(r, ROUTER_DOWNSTREAM);
}

bool router_can_weight(const struct router *r)
{
	return r->software == ROUTER_FRR && is_leaf(r);
}

static int check_weights(const struct router *r, struct error *err)
{
	if (r->software == ROUTER_BIRD)
		return error_set(
			err, ERR_INVALID,
			"--weights: BIRD cannot tell other routers how many paths a route has; use frr, or give each rack "
			"the same number of muxes");
	if (!is_leaf(r))
		return error_set(err, ERR_INVALID,
		                 "--weights: only a leaf takes it, with --nodes and --upstream but no --downstream; a spine "
		                 "follows the weights by default");
	return 0;
}

static bool has_node_addresses(const struct router *r)
{
	for (uint32_t i = 0; i < r->groups[ROUTER_NODES].n; i++)
		if (r->groups[ROUTER_NODES].items[i].kind != ROUTER_PEER_INTERFACE)
			return true;
	return r->lists[ROUTER_NODE_ADDRESSES].n > 0;
}

int router_check(const struct router *r, struct error *err)
{
	const bool has_nodes = router_has_group(r, ROUTER_NODES);
	const bool has_routers = router_has_group(r, ROUTER_UPSTREAM) || router_has_group(r, ROUTER_DOWNSTREAM);
	const uint32_t n_inside = r->lists[ROUTER_NETWORKS].n + r->lists[ROUTER_VMS].n + r->lists[ROUTER_NODE_ADDRESSES].n;
	if (!ip_addr_is_v4(&r->id) || ip_addr_to_v4(&r->id) == 0)
		return error_set(err, ERR_INVALID, "--router-id: must be an IPv4 address other than 0.0.0.0");
	if (r->software == ROUTER_FRR && strchr(r->password, ' ') != nullptr)
		return error_set(err, ERR_INVALID, "FRR takes no password with a space; choose another for it and its peers");
	if (!has_nodes && !has_routers)
		return error_set(err, ERR_INVALID, "the router has no peers; give --nodes, --upstream or --downstream");
	if (has_nodes && r->lists[ROUTER_VIPS].n == 0)
		return error_set(err, ERR_INVALID, "--nodes needs --vip-prefixes, or the router would refuse every VIP");
	if (!has_nodes && (r->lists[ROUTER_VIPS].n > 0 || r->mux_as != 0))
		return error_set(err, ERR_INVALID, "--vip-prefixes and --mux-as need --nodes");
	if (!has_nodes && r->outside.n == 0 && n_inside > 0)
		return error_set(err, ERR_INVALID,
		                 "--vm-prefixes, --node-prefixes and --network-prefixes need --nodes or --outside; other "
		                 "routers pass every route on");
	if (r->outside.n > 0 && !has_node_addresses(r))
		return error_set(err, ERR_INVALID, "--outside needs the addresses of all muxes and hosts in --node-prefixes");
	if (!has_routers && r->lists[ROUTER_SUBNETS].n > 0)
		return error_set(err, ERR_INVALID, "--subnets needs --upstream or --downstream, since only routers learn them");
	if (r->mux_as == r->as)
		return error_set(err, ERR_INVALID, "--mux-as: must differ from --as, since all sessions are eBGP");
	if (r->bfd_ms > 0 && r->bfd_ms < 10)
		return error_set(err, ERR_INVALID, "--bfd-ms: must be at least 10, or 0 for no BFD");
	if (r->has_weights && check_weights(r, err) != 0)
		return ERR_INVALID;
	return check_upstream(r, err);
}

static void write_drop(char comment, const char *field, const struct ip_prefix *prefix, FILE *out)
{
	fprintf(out, "%c nft add rule inet ananta_border forward iifname $outside %s %s %s counter drop\n", comment,
	        ip_addr_is_v4(&prefix->addr) ? "ip" : "ip6", field, IP_PREFIX_TEXT(prefix));
}

static void write_drops(char comment, const char *field, const struct router_prefixes *list, FILE *out)
{
	for (uint32_t i = 0; i < list->n; i++)
		write_drop(comment, field, &list->items[i], out);
}

// Agents trust a tunnel, a VM and a member of a private network because of the packet's source address.
static void write_border_filter(const struct router *r, char comment, FILE *out)
{
	if (r->outside.n == 0 && !router_has_group(r, ROUTER_UPSTREAM))
		fprintf(out,
		        "%c The border must drop forged packets. Name the ports that lead to no mux or host in --outside.\n",
		        comment);
	if (r->outside.n == 0 && (router_has_group(r, ROUTER_UPSTREAM) || !has_node_addresses(r)))
		return;
	fprintf(out,
	        "%c This filter drops forged sources of muxes, hosts and VMs, and packets from and to private networks.\n"
	        "%c On Linux, load it at each boot with: sed -n 's/^. nft //p' THIS-FILE | nft -f -\n",
	        comment, comment);
	if (r->outside.n > 0) { // otherwise nft refuses the rules
		fprintf(out, "%c nft define outside = {", comment);
		for (uint32_t i = 0; i < r->outside.n; i++)
			fprintf(out, " \"%s\"%s", r->outside.items[i].text, i + 1 < r->outside.n ? "," : " }\n");
	}
	fprintf(out,
	        "%c nft add table inet ananta_border\n"
	        "%c nft flush table inet ananta_border\n"
	        "%c nft add chain inet ananta_border forward { type filter hook forward priority filter; }\n",
	        comment, comment, comment);
	for (uint32_t i = 0; i < r->groups[ROUTER_NODES].n; i++)
		if (r->groups[ROUTER_NODES].items[i].kind != ROUTER_PEER_INTERFACE)
			write_drop(comment, "saddr", &r->groups[ROUTER_NODES].items[i].prefix, out);
	write_drops(comment, "saddr", &r->lists[ROUTER_NODE_ADDRESSES], out);
	write_drops(comment, "saddr", &r->lists[ROUTER_VMS], out);
	write_drops(comment, "saddr", &r->lists[ROUTER_NETWORKS], out);
	write_drops(comment, "daddr", &r->lists[ROUTER_NETWORKS], out);
}

void router_write_advice(const struct router *r, char comment, FILE *out)
{
	if (r->password[0] == '\0')
		fprintf(out,
		        "%c These sessions have no password. For the site's, run this as root on a manager, or give "
		        "--password-file.\n",
		        comment);
	write_border_filter(r, comment, out);
	if (!router_has_group(r, ROUTER_NODES))
		return;
	fprintf(out, "%c Hosts send from VIPs and private networks, so turn strict uRPF (rp_filter=1) off towards them.\n",
	        comment);
	if (r->lists[ROUTER_NETWORKS].n == 0)
		fprintf(out, "%c If the site has private networks, add --network-prefixes with those of networks.prefixes.\n",
		        comment);
	else if (r->lists[ROUTER_VMS].n == 0)
		fprintf(out, "%c If any node is a host, add --vm-prefixes, since the locators of members lie in those.\n",
		        comment);
}

bool router_has_family(const struct router *r, enum router_list list, bool is_v4)
{
	for (uint32_t i = 0; i < r->lists[list].n; i++)
		if (ip_addr_is_v4(&r->lists[list].items[i].addr) == is_v4)
			return true;
	return false;
}
