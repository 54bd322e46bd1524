#include "manager/clients/cli/routers/router.h"

#include <ctype.h>

#include "common/base/list_reader.h"
#include "common/base/text.h"
#include "common/model/typed_addr.h"

const char *const router_group_names[ROUTER_GROUPS] = { "nodes", "upstream", "downstream" };
const char *const router_list_names[ROUTER_LISTS] = { "networks", "vips", "node_addresses", "vms", "subnets" };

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
	for (struct list_reader l = { .rest = text }; list_next(&l);) {
		struct ip_prefix prefix;
		if (parse_prefix(l.item, &prefix, err) != 0)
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

int router_check(const struct router *r, struct error *err)
{
	const bool has_nodes = router_has_group(r, ROUTER_NODES);
	const bool has_routers = router_has_group(r, ROUTER_UPSTREAM) || router_has_group(r, ROUTER_DOWNSTREAM);
	const uint32_t n_accepted = r->lists[ROUTER_VIPS].n + r->lists[ROUTER_VMS].n + r->lists[ROUTER_NODE_ADDRESSES].n;
	if (!ip_addr_is_v4(&r->id) || ip_addr_to_v4(&r->id) == 0)
		return error_set(err, ERR_INVALID, "--router-id: must be an IPv4 address other than 0.0.0.0");
	if (r->software == ROUTER_FRR && strchr(r->password, ' ') != nullptr)
		return error_set(err, ERR_INVALID, "FRR takes no password with a space; choose another for it and its peers");
	if (!has_nodes && !has_routers)
		return error_set(err, ERR_INVALID, "the router has no peers; give --nodes, --upstream or --downstream");
	if (has_nodes && r->lists[ROUTER_VIPS].n == 0)
		return error_set(err, ERR_INVALID, "--nodes needs --vip-prefixes, or the router would refuse every VIP");
	if (!has_nodes && (n_accepted > 0 || r->mux_as != 0))
		return error_set(err, ERR_INVALID, "--vip-prefixes, --vm-prefixes, --node-prefixes and --mux-as need --nodes");
	if (!has_nodes && r->lists[ROUTER_NETWORKS].n > 0)
		return error_set(err, ERR_INVALID, "--network-prefixes needs --nodes; other routers pass every route on");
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

void router_write_advice(const struct router *r, char comment, FILE *out)
{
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
