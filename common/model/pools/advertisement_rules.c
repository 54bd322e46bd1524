#include "common/model/pools/advertisement_rules.h"

#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/scope.h"
#include "common/model/labels/labels.h"
#include "common/model/routes/bird_config.h"
#include "common/model/routes/community.h"
#include "common/model/typed_addr.h"

#define INTERFACE_NAME_BYTES 16 // Linux's IFNAMSIZ

static_assert(LIMIT_ADVERTISED_COMMUNITIES == COMMUNITIES_MAX, "they fit into struct communities");

// Returns nullptr if the name is valid. Otherwise returns the rule that the name breaks.
typedef const char *name_check(struct listed_name *listed);

// Clients replace an address by the mux's name before they submit the pool.
static const char *check_mux(struct listed_name *listed)
{
	const bool is_address = typed_addr_parse(listed->name, &(struct ip_addr){}, nullptr) == 0;
	return is_address || text_is_name(listed->name) ? nullptr : "the name or the address of a mux";
}

static const char *check_interface(struct listed_name *listed)
{
	const bool is_valid = text_is_name(listed->name) && strlen(listed->name) < INTERFACE_NAME_BYTES;
	return is_valid ? nullptr : "the name of an interface, with at most 15 characters";
}

// Checks a peer's name or address, and rewrites an address in its usual spelling.
static const char *check_peer(struct listed_name *listed)
{
	struct ip_addr addr;
	if (typed_addr_parse(listed->name, &addr, nullptr) != 0)
		return text_is_name(listed->name) ? nullptr : "the name or the address of a peer";
	*listed = (struct listed_name){ "" };
	(void)ip_addr_format(&addr, listed->name);
	return nullptr;
}

// Checks a community, and replaces the name of a well-known community by its numbers.
static const char *check_community(struct listed_name *listed)
{
	struct community community;
	if (!community_parse(listed->name, &community))
		return COMMUNITY_RULE;
	if (listed->name[strspn(listed->name, "0123456789:")] != '\0') { // stored numbers keep their spelling
		*listed = (struct listed_name){ "" };
		(void)community_format(&community, listed->name);
	}
	return nullptr;
}

static int validate_names(const char *field, struct listed_name *names, uint32_t n, name_check *check,
                          struct error *err)
{
	for (uint32_t i = 0; i < n; i++) {
		const char *rule = check(&names[i]);
		if (rule != nullptr)
			return error_set(err, ERR_INVALID, "%s[%u]: must be %s, got \"%s\"", field, i, rule, names[i].name);
	}
	if (n > 1)
		qsort(names, n, sizeof *names, listed_name_compare);
	return 0;
}

static int check_method(const struct advertisement *a, struct error *err)
{
	const struct {
		const char *field;
		bool is_set;
		enum advertise by;
	} needs[] = {
		{ "interfaces", a->n_interfaces > 0 && a->by != ADVERTISE_BGP, ADVERTISE_SEGMENT },
		{ "weight", a->weight > 0, ADVERTISE_SEGMENT },
		{ "peers", a->n_peers > 0, ADVERTISE_BGP },
		{ "communities", a->n_communities > 0, ADVERTISE_BGP },
		{ "local_pref", a->local_pref > 0, ADVERTISE_BGP },
		{ "aggregate4", a->aggregate_bits[0] > 0, ADVERTISE_BGP },
		{ "aggregate6", a->aggregate_bits[1] > 0, ADVERTISE_BGP },
	};
	for (size_t i = 0; i < countof(needs); i++)
		if (needs[i].is_set && needs[i].by != a->by)
			return error_set(err, ERR_INVALID, "%s: only an advertisement by \"%s\" can have this field",
			                 needs[i].field, field_word_of(advertise_words, needs[i].by)->text);
	return 0;
}

static int check_selector(const struct advertisement *a, struct error *err)
{
	struct selector selector;
	if (a->selector[0] == '\0')
		return 0;
	if (a->aggregate_bits[0] % 32 != 0 || a->aggregate_bits[1] % 128 != 0)
		return error_set(err, ERR_INVALID,
		                 "selector: cannot be combined with an aggregate, which would announce the other VIPs too");
	return selector_parse(a->selector, &selector, err) == 0 ? 0 : error_prefix(err, "selector: ");
}

static int validate_advertisement(struct advertisement *a, struct error *err)
{
	TRY(fields_check(&advertisement_record, a, err));
	TRY(check_method(a, err));
	TRY(validate_names("muxes", a->muxes, a->n_muxes, check_mux, err));
	TRY(validate_names("interfaces", a->interfaces, a->n_interfaces, check_interface, err));
	TRY(validate_names("peers", a->peers, a->n_peers, check_peer, err));
	TRY(validate_names("communities", a->communities, a->n_communities, check_community, err));
	return check_selector(a, err);
}

int advertisements_validate(struct advertisement *all, uint32_t n, struct error *err)
{
	uint32_t n_muxes = 0;
	if (n > LIMIT_ADVERTISEMENTS)
		return error_set(err, ERR_LIMIT, "announce: at most %d advertisements, got %u", LIMIT_ADVERTISEMENTS, n);
	for (uint32_t i = 0; i < n; i++) {
		if (validate_advertisement(&all[i], err) != 0)
			return error_prefix(err, "announce[%u].", i);
		n_muxes += all[i].n_muxes;
	}
	if (n_muxes > LIMIT_ADVERTISED_MUXES)
		return error_set(err, ERR_LIMIT, "announce: the lists of muxes may have %d names together, got %u",
		                 LIMIT_ADVERTISED_MUXES, n_muxes);
	return 0;
}

int advertisements_check_peers(const struct advertisement *all, uint32_t n, struct error *err)
{
	struct ip_addr addr;
	for (uint32_t i = 0; i < n; i++)
		for (uint32_t k = 0; k < all[i].n_peers; k++)
			if (!bgp_peer_name_is_valid(all[i].peers[k].name) &&
			    typed_addr_parse(all[i].peers[k].name, &addr, err) != 0)
				return error_prefix(err, "announce[%u].peers: a peer's name begins with a letter, and ", i);
	return 0;
}
