// Translates L2Advertisements, BGPAdvertisements and Communities.
#include "common/base/scope.h"
#include "common/model/routes/community.h"
#include "manager/clients/cli/kubernetes/metallb/translation.h"
#include "manager/clients/kubernetes/decode/selector.h"

static bool has_item(const json_t *list, const json_t *item)
{
	for (size_t i = 0; i < json_array_size(list); i++)
		if (json_equal(json_array_get(list, i), item))
			return true;
	return false;
}

// Appends the item unless the list has an equal item. Takes ownership of the item.
static void append_once(json_t *list, json_t *item)
{
	if (!has_item(list, item))
		json_array_append(list, item);
	json_decref(item);
}

// ---- both kinds ----

static json_t *read_selection(struct translation *t, const char *by)
{
	json_t *item = json_pack("{s:s}", "by", by);
	json_object_set(item, "nodeSelectors", translation_read_selectors(&t->spec, "nodeSelectors"));
	json_object_set(item, "serviceSelectors", translation_read_selectors(&t->spec, "serviceSelectors"));
	return item;
}

// Returns a new list of the values of the pools to which the advertisement applies.
static json_t *read_pools(struct translation *t)
{
	const json_t *pools = json_object_get(t->result->values, "pools");
	const json_t *names = translation_read_texts(&t->spec, "ipAddressPools");
	const bool has_selectors = translation_read_selectors(&t->spec, "ipAddressPoolSelectors") != nullptr;
	json_t *chosen = json_array();
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		if (json_array_append(chosen, json_object_get(pools, name)) != 0)
			translation_note(t, NOTE_REMARK, "the input lacks its IPAddressPool %s", name);
	}
	for (size_t i = 0; (has_selectors || names == nullptr) && i < json_array_size(t->objects); i++) {
		const json_t *object = json_array_get(t->objects, i);
		if (metallb_has_kind(object, "IPAddressPool") &&
		    translation_selects(t->spec.object, "ipAddressPoolSelectors", object))
			json_array_append(chosen, json_object_get(pools, metallb_name_of(object)));
	}
	return chosen;
}

// Under MetalLB, a connection stays on the node that announces its address.
static void add_to_pools(const json_t *pools, json_t *item)
{
	for (size_t i = 0; i < json_array_size(pools); i++) {
		append_once(json_object_get(json_array_get(pools, i), "announce"), json_incref(item));
		json_object_set_new(json_array_get(pools, i), "defaults", json_pack("{s:s}", "serve", "holder"));
	}
}

static void check_length(struct translation *t, const json_t *item, const char *field, size_t most)
{
	if (json_array_size(json_object_get(item, field)) > most)
		translation_note(t, NOTE_INCOMPLETE, "an advertisement has at most %zu %s; split it", most, field);
}

// ---- the segment ----

static json_t *read_preferences(struct json_reader *spec)
{
	char path[JSON_PATH_BYTES];
	json_t *list = json_reader_array(spec, "preferredNodeSelectors", false);
	for (size_t i = 0; spec->err->code == 0 && i < json_array_size(list); i++) {
		struct json_reader r;
		SCOPED(kube_selector_fini) struct kube_selector selector = {};
		uint64_t weight;
		json_reader_init(&r, json_array_get(list, i), json_reader_path(spec, "preferredNodeSelectors", (int)i, path),
		                 spec->err);
		json_reader_u64(&r, "weight", 1, LIMIT_ADVERTISED_WEIGHT, &weight);
		kube_selector_read(&r, "preference", &selector);
		(void)!json_reader_finish(&r);
	}
	return json_array_size(list) > 0 ? list : nullptr;
}

// MetalLB's node answers its clients itself, so the network may have filters that stop replies from any other node.
void translate_l2_advertisement(struct translation *t)
{
	json_auto_t *pools = read_pools(t);
	json_auto_t *item = read_selection(t, "segment");
	json_object_set(item, "preferredNodeSelectors", read_preferences(&t->spec));
	json_object_set(item, "interfaces", translation_read_texts(&t->spec, "interfaces"));
	check_length(t, item, "interfaces", LIMIT_ADVERTISED_INTERFACES);
	add_to_pools(pools, item);
}

// ---- BGP ----

// Returns NULL if the text is not a community.
static json_t *make_community(const char *text)
{
	char numbers[COMMUNITY_TEXT_BYTES];
	struct community parsed;
	return community_parse(text, &parsed) ? json_string(community_format(&parsed, numbers)) : nullptr;
}

void translate_community(struct translation *t)
{
	const json_t *list = json_reader_array(&t->spec, "communities", false);
	for (size_t i = 0; i < json_array_size(list); i++) {
		const json_t *alias = json_array_get(list, i);
		if (json_object_set_new(t->aliases, json_get_text(alias, "name"),
		                        make_community(json_get_text(alias, "value"))) != 0)
			json_reader_fail(&t->spec, "communities", "each needs a value like \"65000:100\" or \"large:1:2:3\"");
	}
}

// An unknown alias is an error, because a route without its community may spread further than was meant.
static json_t *read_communities(struct translation *t)
{
	const json_t *texts = translation_read_texts(&t->spec, "communities");
	json_t *list = texts != nullptr ? json_array() : nullptr;
	for (size_t i = 0; i < json_array_size(texts); i++) {
		const char *text = json_string_value(json_array_get(texts, i));
		json_t *community = json_incref(json_object_get(t->aliases, text));
		if (community == nullptr)
			community = make_community(text);
		if (community == nullptr)
			json_reader_fail(&t->spec, "communities", "no Community in the input defines \"%.60s\"", text);
		append_once(list, community);
	}
	return list;
}

// Returns NULL if the advertisement applies to all peers.
static json_t *read_peers(struct translation *t)
{
	const json_t *names = translation_read_texts(&t->spec, "peers");
	json_t *list = names != nullptr ? json_array() : nullptr;
	for (size_t i = 0; i < json_array_size(names); i++) {
		const char *name = json_string_value(json_array_get(names, i));
		json_t *ours = json_object_get(t->peer_names, name);
		if (ours != nullptr)
			append_once(list, json_incref(ours));
		else
			translation_note(t, NOTE_REMARK, "the values lack its peer %s", name);
	}
	return list;
}

static void read_aggregation(struct json_reader *r, const char *field, uint64_t host_bits, json_t *item)
{
	uint64_t bits = host_bits;
	json_reader_u64_or(r, field, 1, host_bits, &bits);
	if (bits != host_bits)
		json_object_set_new(item, field, json_integer((json_int_t)bits));
}

void translate_bgp_advertisement(struct translation *t)
{
	json_auto_t *pools = read_pools(t);
	json_auto_t *item = read_selection(t, "bgp");
	json_t *peers = read_peers(t);
	const size_t n_peers = peers != nullptr ? json_array_size(peers) : json_object_size(t->peer_names);
	json_object_set_new(item, "peers", peers);
	json_object_set_new(item, "communities", read_communities(t));
	json_object_set_new(item, "localPref", translation_read_number(&t->spec, "localPref", UINT32_MAX));
	read_aggregation(&t->spec, "aggregationLength", 32, item);
	read_aggregation(&t->spec, "aggregationLengthV6", 128, item);
	check_length(t, item, "peers", LIMIT_ADVERTISED_PEERS);
	check_length(t, item, "communities", COMMUNITIES_MAX);
	if (n_peers > 0)
		add_to_pools(pools, item);
	else
		translation_note(t, NOTE_INCOMPLETE, "it has no peer, so the values lack it");
}
