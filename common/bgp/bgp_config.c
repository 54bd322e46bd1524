#include "common/bgp/bgp_config.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/io/node/reload.h"
#include "common/model/typed_addr.h"

// ---- reading ----

static void read_path(struct json_reader *r, const char *field, const char *otherwise, char *buf)
{
	(void)text_copy(buf, BIRD_PATH_BYTES, otherwise);
	json_reader_string_or(r, field, buf, BIRD_PATH_BYTES);
	if (buf[0] != '/')
		json_reader_fail(r, field, "must be an absolute path, got \"%.60s\"", buf);
}

static void read_address(struct json_reader *r, const char *field, struct ip_addr *ret_addr)
{
	char text[IP_ADDR_TEXT_BYTES] = "";
	struct error err = { 0 };
	json_reader_string(r, field, text, sizeof text);
	if (r->err->code == 0 && typed_addr_parse(text, ret_addr, &err) != 0)
		json_reader_fail(r, field, "%s", err.text);
}

static void read_communities(struct communities *list, struct json_reader *r)
{
	char got[JSON_DESCRIPTION_BYTES];
	const json_t *array = json_reader_array(r, "communities", false);
	const size_t n = json_array_size(array);
	if (json_is_null(json_object_get(r->object, "communities"))) // the routes might spread further than was meant
		json_reader_fail(r, "communities", "is null; give a list, or omit it");
	if (n > COMMUNITIES_MAX) {
		json_reader_fail(r, "communities", "must contain at most %d communities, got %zu", COMMUNITIES_MAX, n);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		const json_t *item = json_array_get(array, i);
		if (!json_is_string(item) || !community_parse(json_string_value(item), &list->items[i]))
			json_reader_fail(r, "communities", "each must be " COMMUNITY_RULE ", got %s", json_describe(item, got));
	}
	list->n = (uint32_t)n;
}

// An unnumbered peer is the router at the other end of a link.
static void read_peer_interface(struct bgp_peer *p, const struct node_config *node, struct json_reader *r)
{
	char name[NODE_DEVICE_BYTES] = "";
	json_reader_string(r, "interface", name, sizeof name);
	if (json_reader_has(r, "address"))
		json_reader_fail(r, "interface", "takes the place of \"address\"; the link's \"gateways\" can name the router");
	if (!node_config_is_unnumbered(node))
		json_reader_fail(
			r, "interface",
			"needs a dedicated uplink without a subnet; give the router's \"address\", which may be link-local");
	for (uint32_t i = 0; i < node->n_links; i++) {
		if (strcmp(node_link_name(&node->links[i]), name) == 0) {
			p->address = node->links[i].gateways[true];
			return;
		}
	}
	json_reader_fail(r, "interface", "\"%.60s\" is not one of the node's uplinks", name);
}

static uint32_t read_number_or(struct json_reader *r, const char *field, uint32_t least, uint32_t most,
                               uint32_t otherwise)
{
	uint64_t number = otherwise;
	json_reader_u64_or(r, field, least, most, &number);
	return (uint32_t)number;
}

// "bfd" is an object or a boolean. The timers come in with their defaults. Returns whether BFD is on.
static bool read_bfd(struct json_reader *r, uint32_t *interval_ms, uint32_t *multiplier)
{
	struct json_reader bfd;
	char path[JSON_PATH_BYTES];
	bool is_on = true;
	if (json_is_boolean(json_object_get(r->object, "bfd"))) {
		json_reader_bool_or(r, "bfd", &is_on);
		return is_on;
	}
	json_t *object = json_reader_object(r, "bfd", false);
	if (object == NULL)
		return true;
	json_reader_init(&bfd, object, json_reader_path(r, "bfd", -1, path), r->err);
	*interval_ms = read_number_or(&bfd, "interval_ms", 10, 60000, *interval_ms);
	*multiplier = read_number_or(&bfd, "multiplier", 1, 255, *multiplier);
	(void)!json_reader_finish(&bfd);
	return true;
}

// Only a mux has these: a host's watchdog and its prepends assume the same values for all sessions.
static void read_peer_overrides(struct bgp_peer *p, const struct bgp_config *c, struct json_reader *r)
{
	p->local_as = read_number_or(r, "local_as", 1, UINT32_MAX, 0);
	if (json_reader_has(r, "router_id"))
		read_address(r, "router_id", &p->router_id);
	p->hold_s = read_number_or(r, "hold_s", 3, 65535, 0);
	p->keepalive_s = read_number_or(r, "keepalive_s", 1, 65535, p->hold_s / 3);
	if (p->hold_s == 0 && p->keepalive_s != 0)
		p->hold_s = c->hold_s;
	if (!json_reader_has(r, "bfd"))
		return;
	p->bfd_interval_ms = c->bfd_interval_ms;
	p->bfd_multiplier = c->bfd_multiplier;
	p->bfd = read_bfd(r, &p->bfd_interval_ms, &p->bfd_multiplier) ? PEER_BFD_ON : PEER_BFD_OFF;
}

// On a dedicated uplink the worker recognises a session by port 179 and the node's address.
static void read_peer_transport(struct bgp_peer *p, const struct node_config *node, struct json_reader *r)
{
	p->port = (uint16_t)read_number_or(r, "port", 1, UINT16_MAX, 0);
	if (p->port != 0 && !node->uplink_is_shared)
		json_reader_fail(r, "port", "needs a shared uplink");
	if (!json_reader_has(r, "source_address"))
		return;
	const char *word = json_string_value(json_reader_value(r, "source_address", false));
	p->has_auto_source = word != NULL && strcmp(word, "auto") == 0;
	if (!p->has_auto_source)
		read_address(r, "source_address", &p->source);
	if (!node->uplink_is_shared)
		json_reader_fail(r, "source_address", "needs a shared uplink");
}

static bool is_off_uplink(const struct bgp_peer *p, const struct node_config *node)
{
	const struct ip_prefix *subnet = node_config_address(node, !ip_addr_is_v4(&p->address));
	if (!node->uplink_is_shared || p->multihop > 0 || ip_addr_is_link_local6(&p->address))
		return false;
	return subnet != NULL && !ip_prefix_contains(subnet, &p->address);
}

static void read_peer_as(struct bgp_peer *p, const struct bgp_config *c, struct json_reader *r)
{
	const char *word = json_string_value(json_reader_value(r, "as", false));
	uint64_t as = 0;
	if (word != NULL && strcmp(word, "external") == 0)
		p->is_any_external = true;
	else if (word != NULL && strcmp(word, "internal") == 0)
		as = bgp_peer_local_as(c, p);
	else
		json_reader_u64(r, "as", 1, UINT32_MAX, &as);
	p->as = (uint32_t)as;
}

static void read_peer(struct bgp_peer *p, const struct bgp_file_config *c, const struct node_config *node,
                      struct json_reader *r)
{
	uint64_t multihop = 0;
	json_reader_string(r, "name", p->name, sizeof p->name);
	if (json_reader_has(r, "interface"))
		read_peer_interface(p, node, r);
	else
		read_address(r, "address", &p->address);
	if (!c->is_host)
		read_peer_overrides(p, &c->bgp, r);
	read_peer_as(p, &c->bgp, r);
	read_peer_transport(p, node, r);
	json_reader_string_or(r, "password", p->password, sizeof p->password);
	if (json_reader_has(r, "password") && p->password[0] == '\0')
		json_reader_fail(r, "password", "must not be empty; omit it instead");
	if (json_is_null(json_object_get(r->object, "password"))) // as a failed lookup of a secret gives
		json_reader_fail(r, "password", "is null; omit it for a session without a password");
	json_reader_u64_or(r, "multihop", 1, 255, &multihop);
	p->ttl_security = multihop == 0;
	json_reader_bool_or(r, "ttl_security", &p->ttl_security);
	read_communities(&p->communities, r);
	p->multihop = (uint8_t)multihop;
	p->is_off_uplink = is_off_uplink(p, node);
}

static void read_peers(struct bgp_file_config *c, const struct node_config *node, struct json_reader *r)
{
	json_t *array = json_reader_array(r, "peers", true);
	size_t n = json_array_size(array);
	if (array == NULL)
		return;
	if (n == 0 || n > BGP_PEERS_MAX) {
		json_reader_fail(r, "peers", "must contain 1 to %d routers, got %zu", BGP_PEERS_MAX, n);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		struct json_reader peer;
		char path[JSON_PATH_BYTES];
		json_reader_init(&peer, json_array_get(array, i), json_reader_path(r, "peers", (int)i, path), r->err);
		read_peer(&c->bgp.peers[i], c, node, &peer);
		(void)!json_reader_finish(&peer);
	}
	c->bgp.n_peers = (uint32_t)n;
}

// "65001:666"; by default of the mux's own AS, where that fits.
static void read_divert_community(struct bgp_config *c, struct json_reader *r)
{
	char text[COMMUNITY_TEXT_BYTES] = "";
	struct community parsed;
	if (!json_reader_has(r, "divert_community")) {
		c->divert_community[0] = (uint16_t)(c->as <= UINT16_MAX ? c->as : 0);
		c->divert_community[1] = c->as <= UINT16_MAX ? 666 : 0;
		return;
	}
	json_reader_string(r, "divert_community", text, sizeof text);
	if (!community_parse(text, &parsed) || parsed.is_large || parsed.parts[0] == 0) {
		json_reader_fail(r, "divert_community", "must be a BGP community like \"65001:666\", got \"%s\"", text);
		return;
	}
	c->divert_community[0] = (uint16_t)parsed.parts[0];
	c->divert_community[1] = (uint16_t)parsed.parts[1];
}

static void read_restart_time(struct bgp_config *c, struct json_reader *r)
{
	uint64_t restart_s = 30;
	json_reader_u64_or(r, "restart_s", 0, 4095, &restart_s); // RFC 4724 has 12 bits for it
	c->restart_s = (uint32_t)restart_s;
}

// Each session stays on one link, so that the link's routes go with it.
static void put_peers_on_links(struct bgp_config *c, const struct node_config *node, struct json_reader *r)
{
	bool has_peer[NODE_LINKS] = { false };
	bool has_bfd = true;
	for (uint32_t i = 0; i < c->n_peers; i++) {
		struct bgp_peer *p = &c->peers[i];
		const struct node_link *link = node_config_link_to(node, &p->address);
		if (link == NULL && node_config_is_unnumbered(node))
			json_reader_fail(r, "peers", "the uplink is unnumbered, so name the \"interface\" of \"%s\" instead",
			                 p->name);
		if (link == NULL || p->multihop > 0) {
			json_reader_fail(r, "peers",
			                 "\"%s\" must be the gateway of one of the uplink's \"links\", without \"multihop\"",
			                 p->name);
			return;
		}
		if (link->is_unnumbered && p->password[0] != '\0' && !ip_addr_equal(&link->router, &p->address))
			json_reader_fail(r, "peers",
			                 "the password of \"%s\" signs the router's address: put its link-local address in the "
			                 "link's \"gateways\", a different one for each link",
			                 p->name);
		has_bfd &= bgp_peer_has_bfd(c, p);
		has_peer[link - node->links] = true;
		p->link_addresses[0] = link->addresses[0].addr;
		p->link_addresses[1] = link->addresses[1].addr;
	}
	for (uint32_t i = 0; i < node->n_links; i++)
		if (!has_peer[i])
			json_reader_fail(r, "peers", "add the gateway of %s: each link needs a session",
			                 node_link_name(&node->links[i]));
	if (!has_bfd && node->n_links > 1)
		json_reader_fail(
			r, "bfd", "routed \"links\" need it, or routers send into a dead link for seconds; without BFD use a bond");
}

static void check_peer_family(const struct bgp_peer *p, const struct node_config *node, struct json_reader *r)
{
	const bool is_link_local = ip_addr_is_link_local6(&p->address);
	const bool lacks_gateway = node_config_address(node, false) != NULL && node_config_gateway(node, false) == NULL;
	if (!is_link_local && node_config_address(node, !ip_addr_is_v4(&p->address)) == NULL)
		json_reader_fail(r, "peers", "\"%s\" is of an address family in which this node has no address", p->name);
	if (is_link_local && lacks_gateway && !node->uplink_is_shared)
		json_reader_fail(r, "peers",
		                 "\"%s\" is link-local: add an IPv4 gateway, or make the uplink unnumbered by giving the node "
		                 "a /32 and a /128",
		                 p->name);
}

static uint8_t number_router(const struct node_config *node, const struct ip_addr *peer)
{
	const struct node_link *link = node_config_link_to(node, peer);
	if (link != NULL)
		return (uint8_t)(1 + (link - node->links));
	for (uint32_t i = 0; i < node->n_gateways && !node->uplink_is_shared; i++)
		if (ip_addr_equal(&node->gateways[i], peer))
			return (uint8_t)(1 + i);
	return 0;
}

static void read_prefixes(struct route_prefixes *p, struct json_reader *r, const char *field)
{
	struct error err = { 0 };
	char got[JSON_DESCRIPTION_BYTES];
	json_t *array = json_reader_array(r, field, false);
	size_t n = json_array_size(array);
	if (json_is_null(json_object_get(r->object, field)))
		json_reader_fail(r, field, "is null; give a list, or omit it");
	if (n > ROUTE_PREFIXES_MAX) {
		json_reader_fail(r, field, "must contain at most %d prefixes, got %zu", ROUTE_PREFIXES_MAX, n);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		const char *text = json_string_value(json_array_get(array, i));
		if (text == NULL || strchr(text, '/') == NULL)
			json_reader_fail(r, field, "must contain prefixes as strings, like \"203.0.113.0/24\", got %s",
			                 json_describe(json_array_get(array, i), got));
		else if (typed_prefix_parse_any(text, &p->items[i], &err) != 0)
			json_reader_fail(r, field, "%s", err.text);
	}
	p->n = (uint32_t)n;
	if (r->err->code == 0 && route_prefixes_check(p, &err) != 0)
		json_reader_fail(r, field, "%s", err.text);
}

static void read_written(struct bgp_file_config *c, const struct node_config *node, struct json_reader *r)
{
	uint64_t as = 0;
	struct error err = { 0 };
	json_reader_u64(r, "as", 1, UINT32_MAX, &as);
	c->bgp.as = (uint32_t)as;
	c->bgp.router_id = node->address.addr;
	if (json_reader_has(r, "router_id"))
		read_address(r, "router_id", &c->bgp.router_id);
	c->bgp.hold_s = read_number_or(r, "hold_s", 3, 65535, 9);
	c->bgp.keepalive_s = read_number_or(r, "keepalive_s", 1, 65535, 3);
	c->bgp.listen_port = (uint16_t)read_number_or(r, "listen_port", 1, UINT16_MAX, 0);
	c->bgp.bfd_interval_ms = 100;
	c->bgp.bfd_multiplier = 3;
	c->bgp.has_bfd = read_bfd(r, &c->bgp.bfd_interval_ms, &c->bgp.bfd_multiplier);
	read_peers(c, node, r);
	read_communities(&c->bgp.communities, r);
	c->names_restart_s = c->is_host && json_reader_has(r, "restart_s");
	if (c->is_host)
		read_restart_time(&c->bgp, r);
	c->warns_of_unknown_peers = true;
	if (!c->is_host)
		json_reader_bool_or(r, "warn_unknown_peers", &c->warns_of_unknown_peers);
	if (!c->is_host)
		read_prefixes(&c->host_prefixes, r, "host_prefixes");
	if (c->host_prefixes.n > 0 && !node->uplink_is_shared)
		json_reader_fail(r, "host_prefixes", "needs an uplink that the mux shares with the machine's agent");
	read_path(r, "file", "/etc/bird/ananta.conf", c->files.file);
	read_divert_community(&c->bgp, r);
	if (r->err->code == 0 && bgp_config_check(&c->bgp, &err) != 0)
		error_set(r->err, ERR_INVALID, "%s%s", r->path, err.text);
	for (uint32_t i = 0; r->err->code == 0 && i < c->bgp.n_peers; i++)
		check_peer_family(&c->bgp.peers[i], node, r);
	if (r->err->code == 0 && node->n_links > 0)
		put_peers_on_links(&c->bgp, node, r);
	for (uint32_t i = 0; i < c->bgp.n_peers; i++)
		c->bgp.peers[i].router = number_router(node, &c->bgp.peers[i].address);
}

void bgp_config_read(struct bgp_file_config *c, const struct node_config *node, struct json_reader *r)
{
	struct json_reader bgp;
	char path[JSON_PATH_BYTES];
	bool is_external = false;
	json_t *object = json_reader_object(r, "bgp", false);
	if (object == NULL && node->n_links > 0)
		json_reader_fail(
			r, "bgp", "routed \"links\" need a session on each; without BGP, make a bond and name it as \"interface\"");
	if (object == NULL)
		return;
	json_reader_init(&bgp, object, json_reader_path(r, "bgp", -1, path), r->err);
	json_reader_bool_or(&bgp, "external", &is_external);
	if (is_external) {
		c->mode = BGP_EXTERNAL;
		(void)!json_reader_finish(&bgp);
		return;
	}
	read_path(&bgp, "bird", "/usr/sbin/bird", c->files.program);
	read_path(&bgp, "control", "/run/bird/bird.ctl", c->files.control);
	c->mode = json_reader_has(&bgp, "operator_file") ? BGP_OPERATOR : BGP_WRITTEN;
	if (c->mode == BGP_OPERATOR)
		read_path(&bgp, "operator_file", "", c->files.operator_file);
	else
		read_written(c, node, &bgp);
	if (!text_is_name(node->tap)) // it stands in BIRD's configuration
		json_reader_fail(r, "tap", "must consist of A-Z a-z 0-9 . _ - when \"bgp\" is set, got \"%s\"", node->tap);
	(void)!json_reader_finish(&bgp);
}

void routes_config_read(struct routes_config *c, const struct node_config *node, struct json_reader *r)
{
	struct json_reader routes;
	char path[JSON_PATH_BYTES];
	uint64_t table = 100;
	json_t *object = json_reader_object(r, "routes", true);
	if (object == NULL)
		return;
	json_reader_init(&routes, object, json_reader_path(r, "routes", -1, path), r->err);
	json_reader_string(&routes, "interface", c->interface, sizeof c->interface);
	if (c->interface[0] == '\0')
		json_reader_fail(&routes, "interface", "must name the tun device to create for VIP routes");
	node_config_check_made(node, &routes, "interface", c->interface);
	json_reader_u64_or(&routes, "table", 1, UINT32_MAX, &table);
	if (table >= 253 && table <= 255)
		json_reader_fail(&routes, "table", "must not be one of the kernel's own tables (253 to 255), got %u",
		                 (unsigned)table);
	c->table = (uint32_t)table;
	read_prefixes(&c->prefixes, &routes, "prefixes");
	(void)!json_reader_finish(&routes);
}

// ---- use ----

_Static_assert(2 + ENCAP_PREFIXES_MAX <= BIRD_OWN_PREFIXES_MAX, "a node's addresses and outer sources");

// With routed links no subnet leads to the node, and a static route would not follow a failure.
static void list_own(const struct node_config *node, struct bird_place *at)
{
	at->own[at->n_own++] = node->address;
	if (!ip_addr_is_unspecified(&node->address6.addr))
		at->own[at->n_own++] = node->address6;
	for (uint32_t i = 0; i < node->n_encap_sources; i++)
		at->own[at->n_own++] = node->encap_sources[i];
}

static struct bird_place place_of(const struct bgp_file_config *c, const struct node_config *node,
                                  const struct routes_config *routes)
{
	const struct ip_prefix *address = node_config_address(node, false);
	const struct ip_prefix *address6 = node_config_address(node, true);
	struct bird_place at = { .tap = node->uplink_is_shared ? node->uplink_interface : node->tap,
		                     .table = routes->table };
	if (address != NULL)
		at.address = address->addr;
	if (address6 != NULL)
		at.address6 = address6->addr;
	if (node->n_links > 0)
		list_own(node, &at);
	if (node->uplink_is_shared && c->names_restart_s && c->bgp.restart_s > 0) { // there, the sessions outlive the agent
		at.lasting = routes->prefixes.items;
		at.n_lasting = routes->prefixes.n;
	}
	if (!c->is_host) {
		at.lasting = c->host_prefixes.items;
		at.n_lasting = c->host_prefixes.n;
	}
	return at;
}

static int format_text(const struct bgp_config *c, const struct bird_place *at, char *buf, size_t size,
                       struct error *err)
{
	if (bird_config_format(c, at, buf, size) != 0)
		return error_set(err, ERR_LIMIT, "bgp: BIRD's configuration is longer than %zu bytes", size);
	return 0;
}

int bgp_config_text(const struct bgp_file_config *c, const struct node_config *node, const struct routes_config *routes,
                    char *buf, struct error *err)
{
	const struct bird_place at = place_of(c, node, routes);
	return format_text(&c->bgp, &at, buf, BIRD_CONFIG_BYTES_MAX, err);
}

int bgp_config_print(const struct bgp_file_config *c, const struct node_config *node,
                     const struct routes_config *routes, struct error *err)
{
	char text[BIRD_CONFIG_BYTES_MAX];
	if (c->mode != BGP_WRITTEN)
		return error_set(err, ERR_INVALID,
		                 "--print-bird: the configuration has no \"bgp\" with an \"as\" and \"peers\"");
	int code = bgp_config_text(c, node, routes, text, err);
	if (code == 0 && fputs(text, stdout) == EOF)
		code = error_set(err, ERR_IO, "--print-bird: cannot write");
	return code;
}

// Warns of what an operator's file seems to lack. ERR_IO when it cannot be read.
static int look_at_operator_file(const struct bgp_file_config *c, uint32_t table, struct error *err)
{
	const char *lack = "";
	char *text;
	if (bird_read_file(c->files.operator_file, &text, err) != 0)
		return ERR_IO;
	if (!bird_text_reads_table(text, table))
		lack = "it does not read the kernel table of the VIP routes (included files were not checked), so nothing "
			   "would be announced";
	else if (!bird_text_has_bfd(text))
		lack = "it has no BFD (included files were not checked), so routers would notice a dead machine only after the "
			   "hold time";
	memory_free(text);
	if (lack[0] != '\0')
		log_warn("bgp-operator-file", "file=%s table=%u text=\"%s\"", c->files.operator_file, table, lack);
	return 0;
}

int bgp_config_verify(const struct bgp_file_config *c, const struct node_config *node,
                      const struct routes_config *routes, struct error *err)
{
	char text[BIRD_CONFIG_BYTES_MAX];
	int code = 0;
	if (c->mode == BGP_OPERATOR) {
		code = look_at_operator_file(c, routes->table, err);
		if (code == 0)
			code = bird_check_file(&c->files, c->files.operator_file, err);
	} else if (c->mode == BGP_WRITTEN) {
		code = bgp_config_text(c, node, routes, text, err);
		if (code == 0)
			code = bird_check_text(&c->files, text, err);
	}
	if (code == ERR_NOT_FOUND) {
		log_warn("bird-not-installed", "text=\"%s; BIRD's own check was skipped\"", err->text);
		*err = (struct error){ 0 };
		return 0;
	}
	return code == 0 ? 0 : error_prefix(err, "bgp: ");
}

static int use_written(const struct bgp_file_config *c, const char *text, struct error *err)
{
	struct error refusal = { 0 };
	bool is_changed;
	int code = bird_write_file(&c->files, text, &is_changed, err);
	if (code != 0 || !is_changed)
		return code;
	switch (bird_configure(&c->files, &refusal)) {
	case 0: log_info("bird-configured", "file=%s", c->files.file); break;
	case ERR_UNAVAILABLE: log_info("bird-not-running", "file=%s text=\"%s\"", c->files.file, refusal.text); break;
	default: log_error("bird-not-configured", "file=%s text=\"%s\"", c->files.file, refusal.text); break;
	}
	return 0;
}

static void use_operators(const struct bgp_file_config *c, uint32_t table)
{
	struct error err = { 0 };
	int code = look_at_operator_file(c, table, &err);
	if (code == 0)
		code = bird_check_file(&c->files, c->files.operator_file, &err);
	if (code != 0)
		log_error("bgp-operator-file", "file=%s text=\"%s\"", c->files.operator_file, err.text);
}

int bgp_config_use(const struct bgp_file_config *c, const struct node_config *node, const struct routes_config *routes,
                   struct error *err)
{
	char text[BIRD_CONFIG_BYTES_MAX];
	if (c->mode == BGP_OPERATOR)
		use_operators(c, routes->table);
	if (c->mode != BGP_WRITTEN)
		return 0;
	int code = bgp_config_text(c, node, routes, text, err);
	if (code == 0)
		code = use_written(c, text, err);
	return code == 0 ? 0 : error_prefix(err, "bgp: ");
}

// ---- reload ----

// A program has one file for BIRD, which reloads and new policies write on different threads.
static pthread_mutex_t file_lock = PTHREAD_MUTEX_INITIALIZER;
static struct export_policy *file_policy;

static int write_for_bird(const struct bgp_file_config *c, const struct node_config *node,
                          const struct routes_config *routes, struct error *err)
{
	struct bird_place at = place_of(c, node, routes);
	char *text = memory_array(BIRD_POLICY_BYTES_MAX, 1);
	bool is_changed;
	if (text == NULL)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	at.policy = file_policy;
	int code = format_text(&c->bgp, &at, text, BIRD_POLICY_BYTES_MAX, err);
	if (code == 0)
		code = bird_write_file(&c->files, text, &is_changed, err);
	memory_free(text);
	return code;
}

static int configure_bird(const struct bgp_file_config *c, struct error *err)
{
	const int code = bird_configure(&c->files, err);
	if (code != ERR_UNAVAILABLE)
		return code;
	log_warn("bird-not-running", "file=%s text=\"%s\"", c->files.file, err->text); // it reads the file when it starts
	*err = (struct error){ 0 };
	return 0;
}

static void copy_peers(struct bgp_config *to, const struct bgp_config *from)
{
	to->communities = from->communities;
	to->n_peers = from->n_peers;
	memcpy(to->peers, from->peers, sizeof to->peers);
}

static int reload_peers(struct bgp_file_config *c, const struct node_config *node, const struct routes_config *routes,
                        json_t *running, json_t *fresh, struct error *err)
{
	json_t *old_bgp = json_object_get(running, "bgp");
	const json_t *new_bgp = json_object_get(fresh, "bgp");
	const bool differs =
		reload_field_differs(old_bgp, new_bgp, "peers") || reload_field_differs(old_bgp, new_bgp, "communities");
	if (c->mode != BGP_WRITTEN || !differs || reload_field_differs(old_bgp, new_bgp, "as") ||
	    reload_field_differs(running, fresh, "address") || reload_field_differs(running, fresh, "address6") ||
	    reload_field_differs(running, fresh, "uplink"))
		return 0;
	struct bgp_file_config wanted = { .is_host = c->is_host };
	struct bgp_file_config next = *c;
	struct json_reader r;
	json_reader_init(&r, fresh, "", err);
	bgp_config_read(&wanted, node, &r);
	if (err->code != 0)
		return err->code;
	copy_peers(&next.bgp, &wanted.bgp);
	if (write_for_bird(&next, node, routes, err) != 0 || configure_bird(c, err) != 0) {
		struct error ignored = { 0 };
		if (write_for_bird(c, node, routes, &ignored) == 0 &&
		    err->code == ERR_TIMEOUT) // BIRD may have read the new file
			(void)configure_bird(c, &ignored);
		return error_prefix(err, "bgp: ");
	}
	copy_peers(&c->bgp, &next.bgp);
	json_object_set(old_bgp, "peers", json_object_get(new_bgp, "peers"));
	json_object_del(old_bgp, "communities");
	if (json_object_get(new_bgp, "communities") != NULL)
		json_object_set(old_bgp, "communities", json_object_get(new_bgp, "communities"));
	log_info("bird-configured", "file=%s peers=%u", c->files.file, c->bgp.n_peers);
	return 0;
}

int bgp_config_reload(struct bgp_file_config *c, const struct node_config *node, const struct routes_config *routes,
                      json_t *running, json_t *fresh, struct error *err)
{
	pthread_mutex_lock(&file_lock);
	const int code = reload_peers(c, node, routes, running, fresh, err);
	pthread_mutex_unlock(&file_lock);
	return code;
}

int bgp_config_load_policy(const struct bgp_file_config *c, const struct node_config *node,
                           const struct routes_config *routes, struct export_policy *policy, struct error *err)
{
	pthread_mutex_lock(&file_lock);
	memory_free(file_policy);
	file_policy = policy;
	int code = write_for_bird(c, node, routes, err);
	if (code == 0)
		code = configure_bird(c, err);
	if (code == 0)
		log_info("bird-configured", "file=%s tags=%u", c->files.file, policy->n_tags);
	pthread_mutex_unlock(&file_lock);
	return code;
}
