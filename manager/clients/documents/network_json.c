#include "manager/clients/documents/network_json.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/json/fields_json.h"
#include "common/model/qualified_name.h"
#include "common/model/value_text.h"
#include "common/packet/guest_routes.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/member_dns.h"

SCOPED_PTR_DEFINE(struct network *, network_destroy)

int network_json_read(json_t *root, const char *path, struct network **ret_network, struct error *err)
{
	struct json_reader r;
	memset(err, 0, sizeof *err);
	SCOPED_PTR(network_destroy) struct network *n = memory_array(1, sizeof *n);
	if (n == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	json_reader_init(&r, root, path, err);
	(void)json_reader_object(&r, "status", false);
	fields_json_read(&r, &network_record, n);
	TRY(json_reader_finish(&r));
	if (network_validate(n, err) != 0)
		return error_prefix(err, "%s", path);
	*ret_network = TAKE(n);
	return 0;
}

json_t *network_json_make(const struct network *n)
{
	json_t *document = json_object();
	fields_json_put(document, &network_record, n);
	return document;
}

bool network_json_equal(const struct network *document, const struct network *stored)
{
	if (stored == nullptr)
		return false;
	struct network bare = *stored;
	bare.n_blocks = bare.n_grants = 0;
	return fields_equal(&network_record, document, &bare);
}

// Warns of routes that hide a service of walls.open. Wide routes need no warning, because they yield to open services.
static void warn_of_routes(const struct cluster_settings *settings, const struct network *n, json_t *list)
{
	for (uint32_t i = 0; i < n->n_routes; i++) {
		const struct ip_prefix *prefix = &n->routes[i].destination.prefix;
		for (const struct open_service *s = settings->open; s < settings->open + settings->n_open; s++)
			if (prefix->bits > 1 && !network_route_is_wide(n, &n->routes[i]) &&
			    ip_prefix_overlaps(prefix, &s->traffic.peers.prefix))
				json_array_append_new(list,
				                      json_sprintf("routes[%u]: %s hides the service at %s of walls.open", i,
				                                   IP_PREFIX_TEXT(prefix), IP_PREFIX_TEXT(&s->traffic.peers.prefix)));
	}
}

static void warn_of_resolvers(const struct cluster_settings *settings, const struct network *n, json_t *list)
{
	for (uint32_t i = 0; settings->announces_on_segment && i < n->n_dns; i++)
		if (network_find_subnet(n, &n->dns[i]) < 0 && cluster_settings_find_resolver(settings, &n->dns[i]) < 0)
			json_array_append_new(
				list,
				json_sprintf("dns[%u]: unless %s has a route to networks.prefixes, members need SNAT%s to reach it. "
			                 "`anantactl resolver enable` sets up a resolver that needs neither",
			                 i, IP_ADDR_TEXT(&n->dns[i]),
			                 settings->translates_open ? "" : " and the setting networks.snat_to_open"));
}

// A guest learns its own IPv4 subnet from the netmask, and no default route.
static void warn_of_guest_routes(const struct network *n, bool is_v4, json_t *list)
{
	int n_routes = is_v4 ? -1 : 0;
	for (uint32_t i = 0; i < n->n_subnets; i++)
		n_routes += ip_addr_is_v4(&n->subnets[i].addr) == is_v4;
	for (uint32_t i = 0; i < n->n_routes; i++) {
		const struct ip_prefix *to = &n->routes[i].destination.prefix;
		n_routes += to->bits != 0 && ip_addr_is_v4(&to->addr) == is_v4;
	}
	if (n_routes > GUEST_ROUTES_MAX)
		json_array_append_new(
			list, json_sprintf("routes: a VM's further NIC learns only %d of the %d IPv%d subnets and routes",
		                       GUEST_ROUTES_MAX, n_routes, is_v4 ? 4 : 6));
}

json_t *network_json_warnings(const struct cluster_settings *settings, const struct network *n)
{
	char subnet[IP_PREFIX_TEXT_BYTES];
	json_t *list = json_array();
	for (uint32_t i = 0; n != nullptr && i < n->n_subnets; i++) {
		ip_prefix_format(&n->subnets[i], subnet);
		for (const struct open_service *s = settings->open; s < settings->open + settings->n_open; s++)
			if (ip_prefix_overlaps(&n->subnets[i], &s->traffic.peers.prefix))
				json_array_append_new(list, json_sprintf("subnets[%u]: %s hides the service %s at %s of walls.open", i,
				                                         subnet, TRAFFIC_SERVICE_TEXT(&s->traffic),
				                                         IP_PREFIX_TEXT(&s->traffic.peers.prefix)));
		for (uint32_t k = 0; k < n->n_dns; k++)
			if (ip_prefix_contains(&n->subnets[i], &n->dns[k]))
				json_array_append_new(list, json_sprintf("subnets[%u]: %s hides the resolver %s, unless that is a VM "
				                                         "or a private VIP of this network",
				                                         i, subnet, IP_ADDR_TEXT(&n->dns[k])));
	}
	if (n != nullptr) {
		json_array_append_new(list, member_dns_warn_of_network(n->name));
		warn_of_routes(settings, n, list);
		warn_of_resolvers(settings, n, list);
		warn_of_guest_routes(n, true, list);
		warn_of_guest_routes(n, false, list);
	}
	return list;
}

int network_json_parse_name(const char *text, const char *tenant, struct network_name *ret_name, struct error *err)
{
	struct network_name n = {};
	struct qualified_name typed;
	if (!qualified_name_parse(text, &typed) || !text_is_name(typed.name))
		return error_set(err, ERR_INVALID,
		                 "network: must be NAME or NAME@TENANT, each of 1 to 63 characters from A-Z a-z 0-9 . _ -");
	text_copy(n.name, sizeof n.name, typed.name);
	text_copy(n.tenant, sizeof n.tenant, typed.tenant);
	if (tenant != nullptr && n.tenant[0] != '\0' && strcmp(tenant, n.tenant) != 0)
		return error_set(err, ERR_INVALID, "tenant: differs from that of the network %s@%s", n.name, n.tenant);
	if (tenant != nullptr && (!text_copy(n.tenant, sizeof n.tenant, tenant) || !text_is_name(tenant)))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	*ret_name = n;
	return 0;
}

int network_json_parse_full_name(const char *text, struct network_name *ret_name, struct error *err)
{
	if (strpbrk(text, "@/") == nullptr)
		return error_set(err, ERR_INVALID, "network: must be NAME@TENANT, like prod@shop");
	return network_json_parse_name(text, nullptr, ret_name, err);
}

const char *network_json_format_name(const struct network *n, char buf[NETWORK_TEXT_BYTES])
{
	text_format(buf, NETWORK_TEXT_BYTES, "%s@%s", n->name, n->tenant);
	return buf;
}

int network_json_refuse_unknown(const json_t *args, struct error *err)
{
	return error_set(err, ERR_NOT_FOUND, "network: tenant %s has no network \"%s\"; see `anantactl network list`",
	                 json_get_text(args, "tenant"), json_get_text(args, "network"));
}
