#include "manager/clients/api/facts/segment_view.h"

#include "common/model/value_text.h"
#include "manager/clients/rpc/client.h"
#include "manager/clients/documents/json_values.h"

enum { HOLDERS_SHOWN = 3 };

bool segment_view_applies(const struct node_list *muxes)
{
	for (uint32_t i = 0; i < muxes->n; i++)
		if (muxes->items[i].arrivals.is_on_segment)
			return true;
	return false;
}

json_t *segment_view_holders(const struct node_list *muxes)
{
	json_t *names = json_array();
	for (uint32_t i = 0; i < muxes->n; i++)
		if (muxes->items[i].arrivals.is_held)
			json_array_append_new(names, json_string(muxes->items[i].name));
	return names;
}

const char *segment_view_format(const struct node_list *muxes, const struct ip_addr *vip, char *buf)
{
	char names[HOLDERS_SHOWN * (NAME_BYTES + 2)] = "";
	uint32_t n = 0;
	for (uint32_t i = 0; i < muxes->n; i++) {
		const size_t used = strlen(names);
		if (muxes->items[i].arrivals.is_held && n++ < HOLDERS_SHOWN)
			text_format(names + used, sizeof names - used, "%s%s", used > 0 ? ", " : "", muxes->items[i].name);
	}
	text_format(buf, SEGMENT_VIEW_TEXT_BYTES, "%s%s answer%s %s for %s", n > 0 ? names : "no connected mux",
	            n > HOLDERS_SHOWN ? " and others" : "", n > 1 ? "" : "s", ip_addr_is_v4(vip) ? "ARP" : "ND",
	            IP_ADDR_TEXT(vip));
	return buf;
}

static json_t *make_addrs(const struct ip_addr *addrs, uint32_t n)
{
	json_t *list = json_array();
	for (uint32_t i = 0; i < n; i++)
		json_array_append_new(list, json_from_addr(&addrs[i]));
	return list;
}

void segment_view_put_mux(json_t *document, const struct node_status *mux)
{
	const struct announce_status *a = &mux->announce;
	if (a->segment_vips > 0)
		json_object_set_new(document, "segment",
		                    json_pack("{s:i, s:i, s:o, s:o}", "vips", (int)a->segment_vips, "vips_held",
		                              (int)a->held_vips, "held", make_addrs(a->held, a->n_held), "unheard",
		                              make_addrs(a->unheard, a->n_unheard)));
}

const char *segment_view_explain(const struct node_list *nodes, const struct ip_addr *vip, bool is_on_segment)
{
	bool is_on_link = false;
	bool has_routes = false;
	bool has_bgp = false;
	for (uint32_t i = 0; i < nodes->n && nodes->items[i].role == ROLE_MUX; i++) {
		const struct announce_status *a = &nodes->items[i].announce;
		is_on_link |= a->routing != ROUTING_UNKNOWN && announce_is_possible(a, vip, true);
		has_routes |= a->routing == ROUTING_OTHER;
		has_bgp |= a->routing == ROUTING_BGP;
	}
	if (is_on_segment)
		return is_on_link ? "no mux of its subnet is in service; undrain or repair one"
		                  : "it is not a host address in the subnet of any running mux; choose one that is, or use "
		                    "\"announce\": \"bgp\", or a pool that is announced by \"segment\"";
	if (has_bgp)
		return "no mux that has BGP is in service and selected by its pool";
	if (is_on_link && has_routes)
		return "it lies in a mux's subnet; apply it with \"announce\": \"segment\". If you route it yourself, its "
			   "first packet ends this";
	return is_on_link ? "no mux has BGP, and it lies in a mux's subnet; apply it with \"announce\": \"segment\""
	                  : "no mux has BGP; add \"bgp\" and \"routes\" to mux.json, or only \"routes\" for static routes";
}
