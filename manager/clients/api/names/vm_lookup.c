#include "manager/clients/api/names/vm_lookup.h"

#include <string.h>

#include "common/model/value_text.h"
#include "manager/clients/documents/vip_network.h"

#define ADDRESSES_SHOWN 3
#define HOW_TO_ADD                                                                                                \
	"see `anantactl dip list`, and add a server with `anantactl join`. If it cannot run the agent, relay to it: " \
	"/usr/share/doc/anantactl/guides/relays.md"

// How close a DIP comes to what was asked for. The closest ones are the answer, or explain why there is none.
enum rank {
	RANK_OTHER_NAME,
	RANK_NAMESAKE, // the text names another tenant or network
	RANK_OTHER_TENANT,
	RANK_OTHER_NETWORK,
	RANK_OTHER_FAMILY,
	RANK_LISTED, // from here on it is a match
	RANK_STOPPED,
	RANK_BEST,
};

struct candidates {
	enum rank rank;
	uint32_t n;
	const struct dip_info *first[ADDRESSES_SHOWN];
};

static int refuse_text(const char *text, struct error *err)
{
	return error_set(err, ERR_INVALID, "\"%.80s\" is neither an address nor the name of a VM", text);
}

int vm_lookup_fetch(struct client *c, const char *text, struct store *state, struct error *err)
{
	struct vm_name vm;
	if (!vm_name_parse(text, &vm))
		return refuse_text(text, err);
	const uint32_t with = WITH_POLICY | WITH_NETWORK | WITH_STOPPED;
	return client_query_more(c, query_name(OBJECT_DIP, QUERY_VM, vm.name, with), state, err);
}

const struct network *vm_lookup_network(const struct store *state, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < state->networks.n; i++)
		if (network_find_block(store_at(&state->networks, i), dip) >= 0)
			return store_at(&state->networks, i);
	return nullptr;
}

static bool is_as_typed(const struct store *state, const struct vm_name *vm, const struct ip_addr *dip)
{
	if (vm->tenant[0] != '\0' && strcmp(vm->tenant, store_owner(state, dip)) != 0)
		return false;
	if (vm->network[0] == '\0')
		return true;
	const struct network *network = vm_lookup_network(state, dip);
	return network != nullptr && strcmp(network->name, vm->network) == 0;
}

static enum rank rank_dip(const struct vm_scope *in, const struct vm_name *vm, const struct dip_info *dip)
{
	if (strcmp(dip->vm, vm->name) != 0 || dip_info_is_shared(dip))
		return RANK_OTHER_NAME;
	if (!is_as_typed(in->state, vm, &dip->dip))
		return RANK_NAMESAKE;
	const char *owner = store_owner(in->state, &dip->dip);
	if (in->tenant != nullptr && owner[0] != '\0' && strcmp(owner, in->tenant) != 0)
		return in->vip != nullptr && vip_config_has_dip(in->vip, &dip->dip) ? RANK_LISTED : RANK_OTHER_TENANT;
	if (in->network != nullptr && network_find_block(in->network, &dip->dip) < 0)
		return RANK_OTHER_NETWORK;
	if (in->is_outside_networks && vm_lookup_network(in->state, &dip->dip) != nullptr)
		return RANK_OTHER_NETWORK;
	if (in->family != VM_ANY_FAMILY && in->family != vm_family_of(&dip->dip))
		return RANK_OTHER_FAMILY;
	return dip->is_stopped && in->prefers_running ? RANK_STOPPED : RANK_BEST;
}

bool vm_lookup_matches(struct vm_scope in, const char *text, const struct dip_info *dip)
{
	struct vm_name vm;
	return vm_name_parse(text, &vm) && rank_dip(&in, &vm, dip) >= RANK_LISTED;
}

static struct candidates find_candidates(const struct vm_scope *in, const char *text)
{
	struct candidates c = {};
	struct vm_name vm;
	if (!vm_name_parse(text, &vm))
		return c;
	for (uint32_t i = 0; i < store_n_addresses(in->state); i++) {
		const struct dip_info *dip = store_address(in->state, i);
		const enum rank rank = rank_dip(in, &vm, dip);
		if (rank > c.rank)
			c = (struct candidates){ .rank = rank };
		if (rank < c.rank || rank == RANK_OTHER_NAME)
			continue;
		if (c.n < ADDRESSES_SHOWN)
			c.first[c.n] = dip;
		c.n++;
	}
	return c;
}

uint32_t vm_lookup_count(struct vm_scope in, const char *text, struct ip_addr *ret_dip)
{
	const struct candidates c = find_candidates(&in, text);
	if (c.rank < RANK_LISTED)
		return 0;
	*ret_dip = c.first[0]->dip;
	return c.n;
}

bool vm_lookup_dual_stack(struct vm_scope in, const char *text, struct ip_addr ret_dips[2])
{
	const struct candidates c = find_candidates(&in, text);
	if (c.rank < RANK_LISTED || c.n != 2)
		return false;
	const struct dip_info *a = c.first[0];
	const struct dip_info *b = c.first[1];
	ret_dips[!ip_addr_is_v4(&a->dip)] = a->dip;
	ret_dips[!ip_addr_is_v4(&b->dip)] = b->dip;
	return !ip_addr_is_same_family(&a->dip, &b->dip) && strcmp(a->host, b->host) == 0 &&
	       (a->is_stopped || b->is_stopped || strcmp(a->interface, b->interface) == 0) &&
	       vm_lookup_network(in.state, &a->dip) == vm_lookup_network(in.state, &b->dip) &&
	       strcmp(store_owner(in.state, &a->dip), store_owner(in.state, &b->dip)) == 0;
}

// "10.1.1.11 of tenant shop, 10.1.1.12". Returns buf.
static const char *list_candidates(const struct store *state, const struct candidates *c, char buf[ERROR_TEXT_BYTES])
{
	buf[0] = '\0';
	for (uint32_t i = 0; i < c->n && i < ADDRESSES_SHOWN; i++) {
		const char *owner = store_owner(state, &c->first[i]->dip);
		const size_t used = strlen(buf);
		text_format(buf + used, ERROR_TEXT_BYTES - used, "%s%s%s%s", i > 0 ? ", " : "", IP_ADDR_TEXT(&c->first[i]->dip),
		            owner[0] != '\0' ? " of tenant " : "", owner);
	}
	return buf;
}

static int refuse_unknown(const struct vm_scope *in, const char *text, struct error *err)
{
	if (in->network != nullptr)
		return error_set(err, ERR_NOT_FOUND, "no VM of network %s is called \"%s\"; see `anantactl network show %s@%s`",
		                 in->network->name, text, in->network->name, in->network->tenant);
	return error_set(err, ERR_NOT_FOUND, "no VM or server is called \"%s\"; " HOW_TO_ADD, text);
}

int vm_lookup(struct vm_scope in, const char *text, struct ip_addr *ret_dip, struct error *err)
{
	char list[ERROR_TEXT_BYTES];
	const struct candidates c = find_candidates(&in, text);
	if (c.n == 0)
		return refuse_unknown(&in, text, err);
	list_candidates(in.state, &c, list);
	if (c.rank == RANK_NAMESAKE)
		return error_set(err, ERR_NOT_FOUND, "there is no VM \"%s\"; the name %s belongs to %s", text, c.first[0]->vm,
		                 list);
	if (c.rank == RANK_OTHER_TENANT)
		return error_set(err, ERR_NOT_FOUND, "\"%s\" is %s, and a VIP of tenant %s cannot use another tenant's VM",
		                 text, list, in.tenant);
	if (c.rank == RANK_OTHER_NETWORK && in.network != nullptr)
		return error_set(err, ERR_NOT_FOUND, "\"%s\" is %s, which is not in network %s", text, list, in.network->name);
	if (c.rank == RANK_OTHER_NETWORK)
		return error_set(err, ERR_NOT_FOUND, "\"%s\" is %s, which is in a private network", text, list);
	if (c.rank == RANK_OTHER_FAMILY)
		return error_set(err, ERR_NOT_FOUND, "\"%s\" has no IPv%d address, and both sides need the same family", text,
		                 in.family == VM_IP4 ? 4 : 6);
	if (c.n > 1)
		return error_set(err, ERR_CONFLICT, "%u DIPs have the name \"%s\"; give the address instead, such as %s", c.n,
		                 text, list);
	*ret_dip = c.first[0]->dip;
	return 0;
}

int vm_lookup_check_address(const struct store *state, const struct ip_addr *dip, struct error *err)
{
	if (store_lookup_address(state, dip) != nullptr)
		return 0;
	return error_set(err, ERR_NOT_FOUND, "no backend has the address %s; " HOW_TO_ADD, IP_ADDR_TEXT(dip));
}

void vm_lookup_in_network_of(const struct store *state, const struct ip_addr *vip, struct ip_addr *backend)
{
	const struct vip_config *config = store_lookup_vip(state, vip);
	const struct network *n = config != nullptr ? vip_network_lookup(state, config) : nullptr;
	struct ip_addr dip;
	if (n != nullptr && network_find_block(n, backend) < 0 && network_to_dip(n, backend, &dip))
		*backend = dip;
}
