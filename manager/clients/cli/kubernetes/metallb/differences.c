#include "manager/clients/cli/kubernetes/metallb/differences.h"

#include "common/model/pools/pool.h"
#include "common/model/value_text.h"
#include "manager/clients/cli/kubernetes/metallb/translation.h"

static const char *const methods[] = {
	[ADVERTISE_NONE] = "not at all", [ADVERTISE_BGP] = "by BGP", [ADVERTISE_SEGMENT] = "on the segment"
};

static enum advertise method_of(const json_t *item)
{
	const char *by = json_get_text(item, "by");
	if (strcmp(by, "bgp") == 0)
		return ADVERTISE_BGP;
	return strcmp(by, "segment") == 0 ? ADVERTISE_SEGMENT : ADVERTISE_NONE;
}

// Reads the pool's range with this index. Returns false after the last range.
static bool read_range(const json_t *pool, size_t index, struct addr_range *ret_range)
{
	const char *text = json_string_value(json_array_get(json_object_get(pool, "addresses"), index));
	return text != nullptr && addr_range_parse(text, ret_range, &(struct error){}) == 0;
}

// ---- one address ----

static const json_t *find_pool(const json_t *values, const struct ip_addr *addr)
{
	struct addr_range range;
	json_t *pools = json_object_get(values, "pools");
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at))
		for (size_t i = 0; read_range(json_object_iter_value(at), i, &range); i++)
			if (addr_range_overlaps(&range, &(struct addr_range){ *addr, *addr }))
				return json_object_iter_value(at);
	return nullptr;
}

json_t *metallb_find_lost_method(const json_t *values, const struct store *site, const struct vip_config *vip,
                                 const json_t *service)
{
	const json_t *list = json_object_get(find_pool(values, &vip->vip), "announce");
	const bool is_used[] = { [ADVERTISE_NONE] = true,
		                     [ADVERTISE_BGP] = store_is_routed(site, vip),
		                     [ADVERTISE_SEGMENT] = store_is_on_segment(site, vip) };
	for (size_t i = 0; i < json_array_size(list); i++) {
		json_t *item = json_array_get(list, i);
		if (!is_used[method_of(item)] && translation_selects(item, "serviceSelectors", service))
			return json_sprintf("MetalLB announces %s %s, and Ananta would not", IP_ADDR_TEXT(&vip->vip),
			                    methods[method_of(item)]);
	}
	return nullptr;
}

// ---- advertisements, as sets of phrases like "by BGP to the peer tor" ----

static void add_phrase(json_t *set, enum advertise by, const char *words, const char *name)
{
	char text[2 * NAME_BYTES];
	text_format(text, sizeof text, "%s%s%s", methods[by], words, name);
	for (char *at = text; by == ADVERTISE_BGP && *at != '\0'; at++)
		if (*at == '-' || *at == '.') // the chart changes a peer's name like this
			*at = '_';
	if (by != ADVERTISE_NONE)
		json_object_set_new(set, text, json_true());
}

static void add_number(json_t *set, const char *words, uint64_t number)
{
	char text[16];
	text_format(text, sizeof text, "%u", (unsigned)number);
	if (number != 0)
		add_phrase(set, ADVERTISE_BGP, words, text);
}

static void add_names(json_t *set, enum advertise by, const char *words, const json_t *names)
{
	for (size_t i = 0; i < json_array_size(names); i++)
		add_phrase(set, by, words, json_string_value(json_array_get(names, i)));
}

// An empty selector matches everything.
static bool is_selective(const json_t *selectors)
{
	for (size_t i = 0; i < json_array_size(selectors); i++)
		if (json_object_size(json_array_get(selectors, i)) == 0)
			return false;
	return selectors != nullptr;
}

static void describe_item(json_t *set, enum advertise by, const json_t *item)
{
	add_phrase(set, by, "", "");
	if (is_selective(json_object_get(item, "nodeSelectors")))
		add_phrase(set, by, " from selected nodes", "");
	if (is_selective(json_object_get(item, "serviceSelectors")))
		add_phrase(set, by, " for selected Services", "");
	add_names(set, by, " of the interface ", json_object_get(item, "interfaces"));
	add_names(set, by, " to the peer ", json_object_get(item, "peers"));
	add_names(set, by, " with the community ", json_object_get(item, "communities"));
	add_number(set, " with the local preference ", json_get_number(item, "localPref"));
	add_number(set, " as an IPv4 /", json_get_number(item, "aggregationLength"));
	add_number(set, " as an IPv6 /", json_get_number(item, "aggregationLengthV6"));
}

static json_t *make_names(const struct listed_name *names, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, json_string(names[i].name));
	return list;
}

// The site knows only the selectors' results, so `true` stands for any selectors.
static void describe_advertisement(json_t *set, const struct advertisement *a)
{
	json_auto_t *item =
		json_pack("{s:o, s:o, s:o, s:I, s:i, s:i}", "interfaces", make_names(a->interfaces, a->n_interfaces), "peers",
	              make_names(a->peers, a->n_peers), "communities", make_names(a->communities, a->n_communities),
	              "localPref", (json_int_t)a->local_pref, "aggregationLength", a->aggregate_bits[0],
	              "aggregationLengthV6", a->aggregate_bits[1]);
	if (a->n_muxes > 0 && a->weight == 0)
		json_object_set_new(item, "nodeSelectors", json_true());
	if (a->selector[0] != '\0')
		json_object_set_new(item, "serviceSelectors", json_true());
	describe_item(set, a->by, item);
}

static void add_surplus(json_t *sentences, const char *pool, const char *who, json_t *set, const json_t *other)
{
	for (void *at = json_object_iter(set); at != nullptr; at = json_object_iter_next(set, at))
		if (json_object_get(other, json_object_iter_key(at)) == nullptr)
			json_array_append_new(
				sentences, json_sprintf("only %s announces the pool %s %s", who, pool, json_object_iter_key(at)));
}

static void compare_advertisements(const json_t *list, const struct store *site, const struct pool *pool,
                                   json_t *sentences)
{
	json_auto_t *theirs = json_object();
	json_auto_t *ours = json_object();
	for (size_t i = 0; i < json_array_size(list); i++)
		describe_item(theirs, method_of(json_array_get(list, i)), json_array_get(list, i));
	for (uint32_t i = 0; i < pool->n_advertisements; i++)
		describe_advertisement(ours, &pool->advertisements[i]);
	if (pool->n_advertisements == 0)
		add_phrase(ours, site->settings.announces_on_segment ? ADVERTISE_SEGMENT : ADVERTISE_BGP, "", "");
	add_surplus(sentences, pool->name, "MetalLB", theirs, ours);
	add_surplus(sentences, pool->name, "the site", ours, theirs);
}

// ---- the site ----

// Moves the start of the range to the first address that the pool lacks. Returns false if the pool covers the whole
// range.
static bool skip_covered(const struct pool *pool, struct addr_range *range)
{
	for (const struct addr_range *own = pool->ranges; own < pool->ranges + pool->n_ranges; own++) {
		if (!addr_range_overlaps(own, &(struct addr_range){ range->first, range->first }))
			continue;
		if (ip_addr_compare(&own->last, &range->last) >= 0)
			return false;
		range->first = addr_range_at(&(struct addr_range){ own->last, own->last }, 1);
	}
	return true;
}

static void compare_pool(const char *name, const json_t *wanted, const struct store *site, json_t *sentences)
{
	struct addr_range range;
	const struct pool *pool = text_is_name(name) ? store_lookup_pool(site, name) : nullptr;
	if (pool == nullptr) {
		json_array_append_new(sentences, json_sprintf("the site has no pool %s", name));
		return;
	}
	for (size_t i = 0; read_range(wanted, i, &range); i++)
		if (skip_covered(pool, &range))
			json_array_append_new(sentences, json_sprintf("the site's pool %s lacks addresses, such as %s", name,
			                                              IP_ADDR_TEXT(&range.first)));
	compare_advertisements(json_object_get(wanted, "announce"), site, pool, sentences);
}

// Returns the words that say why no session with the peer is up, or NULL if a session is up.
static const char *describe_sessions(const struct node_list *muxes, const struct ip_addr *peer)
{
	bool is_known = false;
	bool suspects_ttl = false;
	for (uint32_t i = 0; i < muxes->n; i++) {
		for (uint32_t k = 0; k < muxes->items[i].n_sessions; k++) {
			const struct bgp_session *s = &muxes->items[i].sessions[k];
			if (!ip_addr_equal(&s->router, peer))
				continue;
			if (s->is_up)
				return nullptr;
			is_known = true;
			suspects_ttl |= s->suspects_ttl;
		}
	}
	if (suspects_ttl)
		return "only the site uses TTL security with";
	return is_known ? "no session is up with" : "no mux has";
}

json_t *metallb_find_differences(const json_t *values, const struct store *site, const struct node_list *muxes)
{
	json_t *sentences = json_array();
	json_t *pools = json_object_get(values, "pools");
	const json_t *peers = json_object_get(json_object_get(values, "bgp"), "peers");
	for (void *at = json_object_iter(pools); at != nullptr; at = json_object_iter_next(pools, at))
		compare_pool(json_object_iter_key(at), json_object_iter_value(at), site, sentences);
	for (size_t i = 0; i < json_array_size(peers); i++) {
		const json_t *peer = json_array_get(peers, i);
		const struct ip_addr addr = json_get_addr(peer, "address");
		const char *words = describe_sessions(muxes, &addr);
		if (words != nullptr)
			json_array_append_new(sentences, json_sprintf("%s the peer %s", words, json_get_text(peer, "address")));
	}
	return sentences;
}
