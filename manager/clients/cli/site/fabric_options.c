#include "manager/clients/cli/site/fabric_options.h"

#include <stdcountof.h>

#include "common/base/list_reader.h"
#include "common/base/quantity.h"
#include "common/base/scope.h"
#include "common/io/os/pci_address.h"
#include "common/model/typed_addr.h"
#include "common/packet/mtu.h"
#include "common/packet/vlan.h"
#include "manager/clients/cli/routers/password_options.h"

enum { MTU_LEAST = 1280, BFD_MOST_MS = 60000 };

// ---- the items of lists ----

static int add_uplink(const char *item, struct fabric *f, struct error *err)
{
	char address[PCI_ADDRESS_BYTES];
	const bool is_pci = pci_address_parse(item, address);
	if (is_pci)
		item = address;
	if (f->n_uplinks == SITE_UPLINKS_MAX || strcmp(item, f->uplinks[0]) == 0)
		return error_set(err, ERR_INVALID, "give one NIC, or two different ones");
	if ((!is_pci && !text_is_name(item)) || !text_copy(f->uplinks[f->n_uplinks++], SITE_INTERFACE_BYTES, item))
		return error_set(err, ERR_INVALID, "\"%.40s\" is not the name of an interface, or a PCI address", item);
	return 0;
}

static int add_link_address(const char *item, struct fabric *f, struct error *err)
{
	struct ip_prefix p;
	if (typed_prefix_parse_any(item, &p, err) != 0)
		return ERR_INVALID;
	if (strchr(item, '/') == nullptr)
		return error_set(err, ERR_INVALID, "%s lacks its prefix length, as in 10.2.1.1/31", item);
	for (uint32_t i = 0; i < SITE_UPLINKS_MAX; i++) {
		struct optional_prefix *slot = &f->link_addresses[i][!ip_addr_is_v4(&p.addr)];
		if (!slot->is_set) {
			*slot = (struct optional_prefix){ p, true };
			return 0;
		}
	}
	return error_set(err, ERR_INVALID, "give each link at most one address of each family");
}

static int add_router(const char *item, struct ip_addr *addrs, uint32_t *n, uint32_t most, struct error *err)
{
	if (*n == most)
		return error_set(err, ERR_INVALID, "takes at most %u routers", most);
	if (typed_addr_parse(item, &addrs[*n], err) != 0)
		return ERR_INVALID;
	for (uint32_t i = 0; i < *n; i++)
		if (ip_addr_equal(&addrs[i], &addrs[*n]))
			return error_set(err, ERR_INVALID, "%s is given twice", item);
	(*n)++;
	return 0;
}

static int add_gateway(const char *item, struct fabric *f, struct error *err)
{
	return add_router(item, f->gateways, &f->n_gateways, FABRIC_GATEWAYS_MAX, err);
}

static int add_peer(const char *item, struct fabric *f, struct error *err)
{
	return add_router(item, f->peers, &f->n_peers, BGP_PEERS_MAX, err);
}

static int add_peer_as(const char *item, struct fabric *f, struct error *err)
{
	if (f->n_peer_as == BGP_PEERS_MAX)
		return error_set(err, ERR_INVALID, "takes at most %d numbers", BGP_PEERS_MAX);
	return quantity_parse(item, UNIT_AS, 1, UINT32_MAX, &f->peer_as[f->n_peer_as++], err);
}

static int add_community(const char *item, struct fabric *f, struct error *err)
{
	if (f->communities.n == COMMUNITIES_MAX)
		return error_set(err, ERR_INVALID, "takes at most %d communities", COMMUNITIES_MAX);
	if (!community_parse(item, &f->communities.items[f->communities.n++]))
		return error_set(err, ERR_INVALID, "must be " COMMUNITY_RULE ", got \"%.60s\"", item);
	return 0;
}

static int add_prefix(const char *item, struct fabric *f, struct error *err)
{
	return join_prefixes_parse(item, f->prefixes, &f->n_prefixes, err);
}

// ---- the options ----

static const struct {
	const char *name;
	const char *needs; // another option, or NULL
	int (*add_item)(const char *item, struct fabric *f, struct error *err);
} rows[] = {
	{ "--uplink", "--address", add_uplink },  { "--link-address", "--uplink", add_link_address },
	{ "--gateway", "--uplink", add_gateway }, { "--mtu", "--uplink", nullptr },
	{ "--vlan", "--uplink", nullptr },        { "--peer", "--as", add_peer },
	{ "--peer-as", "--as", add_peer_as },     { "--communities", "--as", add_community },
	{ "--bfd-ms", "--as", nullptr },          { "--prefixes", nullptr, add_prefix },
};

static int read_rows(const struct options *o, struct fabric *f, struct error *err)
{
	for (size_t i = 0; i < countof(rows); i++) {
		const char *value = options_get(o, rows[i].name);
		if (value != nullptr && rows[i].needs != nullptr && !options_has(o, rows[i].needs))
			return error_set(err, ERR_INVALID, "%s: needs %s", rows[i].name, rows[i].needs);
		if (value == nullptr || rows[i].add_item == nullptr)
			continue;
		int code = list_check_complete(value, err);
		for (struct list_reader l = { .rest = value }; code == 0 && list_next(&l);)
			code = rows[i].add_item(l.item, f, err);
		if (code != 0)
			return error_prefix(err, "%s: ", rows[i].name);
	}
	return 0;
}

int fabric_options_read(const struct options *o, struct fabric *f, struct error *err)
{
	if (options_has(o, "--uplink") && options_has(o, "--interface"))
		return error_set(err, ERR_INVALID,
		                 "--uplink: takes a NIC for Ananta alone, and --interface shares one; give one");
	if (options_has(o, "--own-daemon") && options_has(o, "--as"))
		return error_set(err, ERR_INVALID, "--own-daemon: that daemon has the sessions, so leave out --as");
	TRY(read_rows(o, f, err));
	TRY(options_get_number(o, "--mtu", MTU_LEAST, MTU_MAX, &f->mtu, err));
	TRY(options_get_number(o, "--vlan", 1, VLAN_ID_MAX, &f->vlan, err));
	TRY(options_get_number(o, "--as", 1, UINT32_MAX, &f->as, err));
	TRY(options_get_number(o, "--bfd-ms", 0, BFD_MOST_MS, &f->bfd_ms, err));
	f->has_no_bfd = options_has(o, "--bfd-ms") && f->bfd_ms == 0;
	f->uses_own_daemon = options_has(o, "--own-daemon");
	f->declines_password = options_has(o, "--no-password");
	f->uses_xdp = options_has(o, "--xdp");
	return password_options_read(o, f->password, err);
}
