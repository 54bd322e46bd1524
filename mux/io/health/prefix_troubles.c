#include "mux/io/health/prefix_troubles.h"

#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/value_text.h"

constexpr uint32_t OBJECTS_NAMED = 4; // by the troubles of one kind

static enum trouble_type type_of(const struct probed_prefix *x)
{
	if (x->verdict == PREFIX_HOST_LACKS_FAMILY)
		return TROUBLE_FAMILY_MISSING;
	if (x->verdict == PREFIX_MUXES_LACK_FAMILY)
		return TROUBLE_FAMILY_UNTESTED;
	return x->key.host[0] != '\0' ? TROUBLE_PREFIX_UNREACHED : TROUBLE_NETWORKS_UNROUTED;
}

// Writes the object and the cause of a prefix's trouble. The address is written as a route, which views leave as it is.
static void describe_verdict(const struct probed_prefix *x, char object[NAME_BYTES], char cause[EVENT_CAUSE_BYTES])
{
	const struct ip_prefix prefix = { x->key.addr, (uint8_t)x->key.bits };
	const bool is_v4 = ip_addr_is_v4(&prefix.addr);
	const struct ip_prefix route = { x->tunnel_dst, is_v4 ? 32 : 128 };
	const int version = is_v4 ? 4 : 6;
	text_copy(object, NAME_BYTES, x->key.host);
	if (x->verdict == PREFIX_HOST_LACKS_FAMILY) {
		text_format(cause, EVENT_CAUSE_BYTES, "it has no IPv%d address, so its VMs in %s reach no other host", version,
		            IP_PREFIX_TEXT(&prefix));
	} else if (x->verdict == PREFIX_MUXES_LACK_FAMILY) {
		text_format(object, NAME_BYTES, "IPv%d", version);
		text_copy(cause, EVENT_CAUSE_BYTES,
		          "VMs use it, but no mux has such an address to test or relay their packets");
	} else if (x->key.host[0] != '\0') {
		text_format(cause, EVENT_CAUSE_BYTES, "it answers, but no packet reaches its VMs in %s, such as %s",
		            IP_PREFIX_TEXT(&prefix), IP_PREFIX_TEXT(&route));
	} else {
		text_copy(object, NAME_BYTES, IP_PREFIX_TEXT(&prefix));
		text_copy(cause, EVENT_CAUSE_BYTES,
		          "the routers do not bring it to the muxes, so its members get no answers from resolvers and open "
		          "services");
	}
}

static bool is_named(char objects[][NAME_BYTES], uint32_t n, const char *object)
{
	for (uint32_t i = 0; i < n; i++)
		if (strcmp(objects[i], object) == 0)
			return true;
	return false;
}

static void update_type(struct node_troubles *troubles, const struct prefix_probes *p, enum trouble_type type)
{
	char objects[OBJECTS_NAMED][NAME_BYTES];
	char cause[EVENT_CAUSE_BYTES];
	uint32_t n = 0;
	for (uint32_t i = 0; i < p->prefixes.n && n < OBJECTS_NAMED; i++) {
		const struct probed_prefix *x = keyed_array_at(&p->prefixes, i);
		if (x->verdict == PREFIX_WELL || type_of(x) != type)
			continue;
		describe_verdict(x, objects[n], cause);
		if (!is_named(objects, n, objects[n]))
			node_trouble_begin(troubles, type, objects[n++], "%s", cause);
	}
	node_troubles_end_others(troubles, type, objects, n);
}

void prefix_troubles_update(struct node_troubles *troubles, const struct prefix_probes *p)
{
	update_type(troubles, p, TROUBLE_FAMILY_MISSING);
	update_type(troubles, p, TROUBLE_PREFIX_UNREACHED);
	update_type(troubles, p, TROUBLE_NETWORKS_UNROUTED);
	update_type(troubles, p, TROUBLE_FAMILY_UNTESTED);
}
