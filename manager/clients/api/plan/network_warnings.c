#include "manager/clients/api/plan/network_warnings.h"

#include "common/base/scope.h"
#include "common/model/objects/covered.h"
#include "common/model/value_text.h"
#include "manager/clients/documents/network_json.h"

static const struct network_route *find_default_route(const struct network *n, bool is_v4)
{
	for (uint32_t i = 0; n != nullptr && i < n->n_routes; i++)
		if (n->routes[i].destination.prefix.bits == 0 && ip_addr_is_v4(&n->routes[i].via) == is_v4)
			return &n->routes[i];
	return nullptr;
}

// Returns true if the DIP is a member other than the route's next hop. The next hop is exempt, because it needs a way
// out itself.
static bool bypasses_route(const struct network *n, const struct network_route *route, const struct ip_addr *dip)
{
	struct ip_addr address;
	return network_to_address(n, dip, &address) && !ip_addr_equal(&address, &route->via);
}

static bool has_bypass(const struct network *n, const struct network_route *route, const struct vip_config *vip)
{
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		if (bypasses_route(n, route, &vip->snat_dips[i]))
			return true;
	return bypasses_route(n, route, &vip->vm.dip);
}

static json_t *describe_bypass(const char *field, const char *members, const struct network_route *route)
{
	const bool is_v4 = ip_addr_is_v4(&route->via);
	return json_sprintf("%s: %s go around the default route through %s. To send all members there, route %s instead",
	                    field, members, IP_ADDR_TEXT(&route->via),
	                    is_v4 ? "0.0.0.0/1 and 128.0.0.0/1" : "::/1 and 8000::/1");
}

void network_warn_of_bypass(const struct network *n, const struct vip_config *vip, json_t *warnings)
{
	const struct network_route *route = find_default_route(n, ip_addr_is_v4(&vip->vip));
	if (route != nullptr && has_bypass(n, route, vip))
		json_array_append_new(
			warnings, describe_bypass(vip->n_snat_dips > 0 ? "snat" : "vm", "members that leave by this VIP", route));
}

void network_warn_of_public_vip(const struct network *n, const struct vip_config *vip, json_t *warnings)
{
	if (n != nullptr && !vip->is_private && network_find_subnet(n, &vip->vip) >= 0)
		json_array_append_new(warnings,
		                      json_sprintf("vip: lies in a subnet of network %s, but is public, so no member reaches "
		                                   "it; for the members, use the field \"private\" instead",
		                                   n->name));
}

static void warn_of_ways_out(struct client *c, const struct network *n, const struct network_route *route,
                             json_t *warnings)
{
	char members[64 + IP_ADDR_TEXT_BYTES];
	SCOPED(store_fini) struct store state = {};
	struct error err = {};
	if (n->has_outside)
		json_array_append_new(warnings, describe_bypass("outside", "members on a host with an outside address", route));
	(void)!client_query_aside(c, query_addr(OBJECT_VIP, QUERY_NETWORK, &n->id, WITH_NETWORK), &state, &(bool){ false },
	                          &err);
	const struct network *stored = store_lookup_network(&state, &n->id);
	for (uint32_t i = 0; stored != nullptr && i < state.vips.n; i++) {
		const struct vip_config *vip = store_vip(&state, i);
		text_format(members, sizeof members, "members that leave by VIP %s", IP_ADDR_TEXT(&vip->vip));
		if (ip_addr_is_same_family(&vip->vip, &route->via) && has_bypass(stored, route, vip))
			json_array_append_new(warnings, describe_bypass("routes", members, route));
	}
}

// Returns true if the servers of the segment cannot recognise each other's frames. Returns false if the caller may not
// see the nodes.
static bool lacks_border(struct client *c, const struct cluster_settings *settings)
{
	SCOPED(store_fini) struct store state = {};
	struct error err = {};
	bool is_complete;
	if (client_query_aside(c, query_all(OBJECT_MUX, 0), &state, &is_complete, &err) != 0)
		return false;
	if (client_query_aside(c, query_all(OBJECT_HOST, 0), &state, &is_complete, &err) != 0)
		return false;
	state.settings = *settings;
	return !store_has_segment_border(&state);
}

static bool is_on_segment(const struct cluster_settings *s)
{
	return s->announces_on_segment && s->n_network_prefixes > 0;
}

static const char open_border[] =
	"networks.prefixes: any machine of the segment can pose as a member, because the servers cannot recognise "
	"each other's frames. /usr/share/doc/anantactl/guides/networks.md lists the causes";

void network_warn_of_segment(struct client *c, const struct cluster_settings *old,
                             const struct cluster_settings *settings, json_t *warnings)
{
	if (!is_on_segment(settings) || (is_on_segment(old) && old->n_host_prefixes >= settings->n_host_prefixes))
		return;
	if (lacks_border(c, settings))
		json_array_append_new(warnings, json_string(open_border));
	else
		json_array_append_new(
			warnings,
			json_string(
				"networks.prefixes: a machine of the segment that forges a server's addresses can pose as a member, "
				"so keep untrusted machines on another VLAN"));
}

void network_warn_of_locators(const struct cluster_settings *old, const struct cluster_settings *settings,
                              json_t *warnings)
{
	if (!settings->has_locators || settings->n_network_prefixes <= old->n_network_prefixes)
		return;
	json_array_append_new(
		warnings,
		json_string("networks.prefixes: with networks.locators, the routers must accept exactly these prefixes "
	                "from the muxes (`--network-prefixes` of `anantactl router config`), and must not check "
	                "the hosts' sources strictly. Otherwise set networks.locators=false"));
}

json_t *network_warnings_make(struct client *c, const struct cluster_settings *settings, const struct network *n)
{
	json_t *warnings = network_json_warnings(settings, n);
	for (uint32_t i = 0; n != nullptr && i < n->n_routes; i++)
		if (n->routes[i].destination.prefix.bits == 0)
			warn_of_ways_out(c, n, &n->routes[i], warnings);
	if (n != nullptr && is_on_segment(settings) && lacks_border(c, settings))
		json_array_append_new(warnings, json_string(open_border));
	return warnings;
}
