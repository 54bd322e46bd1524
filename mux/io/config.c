#include "mux/io/config.h"

#include <string.h>

#include "common/model/shared_names.h"
#include "common/model/typed_addr.h"
#include "mux/core/path/burst/vectors.h"
#include "mux/core/pins/pins.h"
#include "common/io/node/watchdog_process.h"

#define MUX_WATCHDOG_MS 600
#define CONFIG_BYTES_MAX (1u << 20)
#define MAX_PPS_LIMIT 1000000000 // beyond any port
#define DRAIN_ON_STOP_MS_DEFAULT 5000

static const char *problem_of_source(const struct node_config *c, const struct ip_prefix *p)
{
	const bool is_ip6 = !ip_addr_is_v4(&p->addr);
	const struct ip_prefix *own = node_config_address(c, is_ip6);
	const uint32_t width = is_ip6 ? 128 : 32;
	if (p->bits < width - 4 || p->bits >= width)
		return "must have 2 to 16 addresses: /28 to /31 of IPv4, /124 to /127 of IPv6";
	if (!ip_prefix_is_clean(p))
		return "has bits beyond its length";
	if (ip_addr_problem(&p->addr) != NULL)
		return "has no usable host addresses";
	if (own == NULL)
		return "is of an address family in which the mux has no address";
	return route_prefix_covers(own, &p->addr) || route_prefix_covers(p, &own->addr)
	           ? "lies in the segment of the mux's own address; choose unused addresses, and route them to the mux"
	           : NULL;
}

static void read_encap_sources(struct node_config *c, struct json_reader *r)
{
	struct error err = { 0 };
	json_t *array = json_reader_array(r, "encap_sources", false);
	const size_t n = json_array_size(array);
	if (n > ENCAP_PREFIXES_MAX)
		json_reader_fail(r, "encap_sources", "must contain at most one prefix of each address family");
	for (size_t i = 0; i < n && r->err->code == 0; i++) {
		struct ip_prefix *p = &c->encap_sources[i];
		char got[JSON_DESCRIPTION_BYTES];
		const char *text = json_string_value(json_array_get(array, i));
		const char *problem = NULL;
		if (text == NULL || strchr(text, '/') == NULL)
			json_reader_fail(r, "encap_sources", "must contain prefixes as strings, like \"10.0.4.0/28\", got %s",
			                 json_describe(json_array_get(array, i), got));
		else if (typed_prefix_parse_any(text, p, &err) != 0)
			json_reader_fail(r, "encap_sources", "%s", err.text);
		else if ((problem = problem_of_source(c, p)) != NULL)
			json_reader_fail(r, "encap_sources", "%s %s", text, problem);
		else if (i > 0 && ip_addr_is_same_family(&p->addr, &c->encap_sources[0].addr))
			json_reader_fail(r, "encap_sources", "must contain at most one prefix of each address family");
		c->n_encap_sources = (uint32_t)i + 1;
	}
}

static enum mux_oversized read_oversized(struct json_reader *r)
{
	char text[16] = "fragment";
	json_reader_string_or(r, "oversized", text, sizeof text);
	if (strcmp(text, "fragment") != 0 && strcmp(text, "drop") != 0)
		json_reader_fail(r, "oversized", "must be \"fragment\" or \"drop\"");
	return strcmp(text, "drop") == 0 ? MUX_OVERSIZED_DROP : MUX_OVERSIZED_CUT;
}

static void read_vectors(struct json_reader *r, enum mux_vectors *ret_vectors)
{
	char text[16] = "auto";
	json_reader_string_or(r, "vectors", text, sizeof text);
	if (!vectors_parse(text, ret_vectors))
		json_reader_fail(r, "vectors", "must be \"auto\", \"avx512\", \"avx2\" or \"off\"");
}

int mux_config_read(const char *path, struct mux_config *ret_config, struct error *err)
{
	json_t *root;
	struct json_reader r;
	uint64_t n_workers = 1;
	uint64_t max_pins = MAX_PINS_DEFAULT;
	uint64_t drain_on_stop_ms = DRAIN_ON_STOP_MS_DEFAULT;
	memset(err, 0, sizeof *err);
	memset(ret_config, 0, sizeof *ret_config);
	int code = json_read_file(path, CONFIG_BYTES_MAX, &root, err);
	if (code != 0)
		return code;
	json_reader_init(&r, root, "", err);
	node_config_read(&ret_config->node, &r);
	node_config_default_tap(&ret_config->node, ROLE_MUX);
	read_encap_sources(&ret_config->node, &r);
	ret_config->routes = (struct routes_config){ .table = SHARED_MUX_TABLE, .interface = SHARED_MUX_TUN };
	ret_config->routing = json_reader_has(&r, "routes") ? ROUTING_OTHER : ROUTING_NONE;
	if (ret_config->routing != ROUTING_NONE || (json_reader_has(&r, "bgp") && !ret_config->node.uplink_is_shared))
		routes_config_read(&ret_config->routes, &ret_config->node, &r);
	bgp_config_read(&ret_config->bgp, &ret_config->node, &r);
	if (ret_config->bgp.mode != BGP_UNMANAGED)
		ret_config->routing = ROUTING_BGP;
	ret_config->routes.is_for_any_daemon = ret_config->bgp.mode == BGP_EXTERNAL;
	json_reader_u64_or(&r, "workers", 1, MUX_WORKERS_MAX, &n_workers);
	if (ret_config->node.uplink_is_shared && n_workers > 1)
		json_reader_fail(&r, "workers", "must be 1 on a shared uplink: more workers need an interface of their own");
	if (ret_config->node.uplink_xdp && n_workers > 1)
		json_reader_fail(&r, "workers", "must be 1 with \"xdp\", since the kernel's filters use all receive queues");
	if (ret_config->node.uplink_xdp && node_config_is_unnumbered(&ret_config->node))
		json_reader_fail(&r, "uplink", "\"xdp\" does not go with an unnumbered link");
	json_reader_u64_or(&r, "max_pins", 0, MAX_PINS_LIMIT, &max_pins);
	json_reader_u64_or(&r, "drain_on_stop_ms", 0, 600000, &drain_on_stop_ms);
	json_reader_u64_or(&r, "max_pps", 0, MAX_PPS_LIMIT, &ret_config->max_pps);
	ret_config->probes_hosts = true;
	json_reader_bool_or(&r, "probe_hosts", &ret_config->probes_hosts);
	ret_config->probes_vips = ret_config->probes_hosts;
	json_reader_bool_or(&r, "probe_vips", &ret_config->probes_vips);
	ret_config->names_probe_vips = json_reader_has(&r, "probe_vips");
	json_reader_string_or(&r, "state_dir", ret_config->state_dir, sizeof ret_config->state_dir);
	if (json_reader_has(&r, "state_dir") && ret_config->state_dir[0] != '/')
		json_reader_fail(&r, "state_dir", "must be an absolute path");
	ret_config->watchdog_ms = watchdog_process_read_limit(&r, MUX_WATCHDOG_MS);
	ret_config->n_workers = (uint32_t)n_workers;
	ret_config->drain_on_stop_ms = (uint32_t)drain_on_stop_ms;
	ret_config->max_pins = (uint32_t)max_pins;
	ret_config->oversized = read_oversized(&r);
	read_vectors(&r, &ret_config->vectors);
	code = json_reader_finish(&r);
	json_decref(root);
	return code == 0 ? 0 : error_prefix(err, "%s: ", path);
}
