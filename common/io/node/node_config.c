#include "common/io/node/node_config.h"

#include <ifaddrs.h>
#include <net/if.h>
#include <netinet/in.h>
#include <string.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "common/io/node/other_addresses.h"
#include "common/io/os/log.h"
#include "common/io/os/program.h"
#include "common/model/shared_names.h"
#include "common/model/typed_addr.h"
#include "common/packet/headers.h"
#include "common/packet/mtu.h"
#include "common/packet/vlan.h"

_Static_assert(NODE_GATEWAYS_MAX <= SUBSCRIBE_GATEWAYS_MAX, "a node tells the managers all of its gateways");

static bool read_prefix(struct json_reader *r, const char *field, const char *text, struct ip_prefix *ret_prefix)
{
	struct error err = { 0 };
	if (typed_prefix_parse_any(text, ret_prefix, &err) != 0) {
		json_reader_fail(r, field, "%s", err.text);
		return false;
	}
	const char *problem = ip_addr_problem(&ret_prefix->addr);
	if (strchr(text, '/') == NULL)
		json_reader_fail(r, field, "must be an address with its prefix length, like 10.0.0.31/24 or 2001:db8::31/64");
	else if (problem != NULL)
		json_reader_fail(r, field, "%s is not a usable host address: %s", text, problem);
	return r->err->code == 0;
}

static void read_addresses(struct node_config *c, struct json_reader *r)
{
	char text[IP_ADDR_TEXT_BYTES + 4] = "";
	json_reader_string(r, "address", text, sizeof text);
	if (r->err->code != 0 || !read_prefix(r, "address", text, &c->address))
		return;
	text[0] = '\0';
	json_reader_string_or(r, "address6", text, sizeof text);
	if (text[0] == '\0' || r->err->code != 0 || !read_prefix(r, "address6", text, &c->address6))
		return;
	if (ip_addr_is_v4(&c->address6.addr))
		json_reader_fail(r, "address6", "must be an IPv6 address, got %s", text);
	else if (!ip_addr_is_v4(&c->address.addr))
		json_reader_fail(r, "address6", "\"address\" is already IPv6; put the IPv4 address there, or omit this field");
}

#define NO_INTERFACE_NAME "\"%s\" is not a valid interface name"

// As Linux has it. '%' makes it choose a number, and ',' and '=' end an argument of DPDK.
static bool is_interface_name(const char *name)
{
	for (const char *at = name; *at != '\0'; at++)
		if ((unsigned char)*at <= ' ' || strchr("/:%,=\"", *at) != NULL)
			return false;
	return strcmp(name, ".") != 0 && strcmp(name, "..") != 0;
}

static void read_gateway(struct node_config *c, struct json_reader *r, const char *text)
{
	struct ip_addr *gateway = &c->gateways[c->n_gateways];
	struct error err = { 0 };
	if (text == NULL) {
		json_reader_fail(r, "gateways", "must contain addresses as strings");
	} else if (typed_addr_parse(text, gateway, &err) != 0) {
		json_reader_fail(r, "gateways", "%s", err.text);
	} else {
		const char *problem = ip_addr_problem(gateway);
		if (problem != NULL && !ip_addr_is_link_local6(gateway)) // a router's usual address (RFC 4861 section 6.1.2)
			json_reader_fail(r, "gateways", "%s is not a router's address: %s", text, problem);
	}
	c->n_gateways++;
}

static void read_gateways(struct node_config *c, struct json_reader *r)
{
	json_t *array = json_reader_array(r, "gateways", true);
	if (array == NULL)
		return;
	size_t n = json_array_size(array);
	if (n == 0 || n > NODE_GATEWAYS_MAX) {
		json_reader_fail(r, "gateways", "must contain 1 to %d addresses, got %zu", NODE_GATEWAYS_MAX, n);
		return;
	}
	for (size_t i = 0; i < n; i++)
		read_gateway(c, r, json_reader_element(r, "gateways", array, i));
}

// DPDK's LACP needs a transmit call every 100 ms, which a sleeping worker does not make.
static bool is_dpdk_lacp(const char *device)
{
	return strncmp(device, "net_bonding", strlen("net_bonding")) == 0 && strstr(device, ",mode=4") != NULL;
}

// False: it has both or neither.
static bool read_interface_or_device(struct node_config *c, struct json_reader *r)
{
	json_reader_string_or(r, "interface", c->uplink_interface, sizeof c->uplink_interface);
	if (!is_interface_name(c->uplink_interface))
		json_reader_fail(r, "interface", NO_INTERFACE_NAME, c->uplink_interface);
	json_reader_string_or(r, "device", c->uplink_device, sizeof c->uplink_device);
	if (is_dpdk_lacp(c->uplink_device))
		json_reader_fail(
			r, "device",
			"DPDK's bond cannot keep LACP up here: name a kernel bond as \"interface\", or use two routed \"links\"");
	return (c->uplink_interface[0] == '\0') != (c->uplink_device[0] == '\0');
}

static void read_unnumbered(struct node_link *link, struct json_reader *r)
{
	struct node_config single = { 0 };
	link->is_unnumbered = true;
	if (!json_reader_has(r, "gateways"))
		return;
	read_gateways(&single, r);
	link->router = single.gateways[0];
	if (single.n_gateways != 1 || !ip_addr_is_link_local6(&link->router))
		json_reader_fail(
			r, "gateways",
			"a link without a subnet is unnumbered: name one link-local router, like \"fe80::1\", or none");
}

// Chooses the addresses by which the kernel and BIRD know an unnumbered link.
static void give_aliases(struct node_config *c, uint32_t i)
{
	struct node_link *link = &c->links[i];
	const uint32_t subnet = 0xa9fecc00u + 2 * i; // 169.254.204.0/31 and the next one
	const bool is_repeated = i > 0 && ip_addr_equal(&link->router, &c->links[0].router);
	link->gateways[false] = ip_addr_from_v4(be32_from(subnet));
	link->addresses[false] = (struct ip_prefix){ ip_addr_from_v4(be32_from(subnet + 1)), 31 };
	link->gateways[true] = link->router;
	if (ip_addr_is_unspecified(&link->router) || is_repeated)
		link->gateways[true] = (struct ip_addr){ { 0xfe, 0x80, [12] = 0xff, 0xff, 0, (uint8_t)(i + 1) } };
}

// Counts the link that was just read.
static void add_link(struct node_config *c)
{
	const struct node_link *link = &c->links[c->n_links];
	if (link->is_unnumbered)
		give_aliases(c, c->n_links);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++)
		if (node_config_address(c, is_ip6) != NULL)
			c->gateways[c->n_gateways++] = link->gateways[is_ip6];
	c->n_links++;
}

static bool has_subnet(const struct node_config *c, bool is_ip6)
{
	const struct ip_prefix *own = node_config_address(c, is_ip6);
	return own != NULL && own->bits != (is_ip6 ? 128 : 32);
}

static bool has_unnumbered_peer(const struct json_reader *r)
{
	const json_t *peers = json_object_get(json_object_get(r->object, "bgp"), "peers");
	for (size_t i = 0; i < json_array_size(peers); i++) {
		const json_t *peer = json_array_get(peers, i);
		const char *text = json_string_value(json_object_get(peer, "address"));
		struct ip_addr addr;
		struct error ignored = { 0 };
		if (json_is_string(json_object_get(peer, "interface")))
			return true;
		if (text != NULL && typed_addr_parse(text, &addr, &ignored) == 0 && ip_addr_is_link_local6(&addr))
			return true;
	}
	return false;
}

// The addresses alone do not decide, since a router may also reach a /128 by a static route.
static bool is_single_unnumbered(const struct node_config *c, const struct json_reader *r)
{
	if (c->n_links > 0 || c->uplink_is_shared)
		return false;
	return !has_subnet(c, false) && !has_subnet(c, true) && has_unnumbered_peer(r);
}

static void read_single_unnumbered(struct node_config *c, struct json_reader *r)
{
	memcpy(c->links[0].interface, c->uplink_interface, sizeof c->uplink_interface);
	memcpy(c->links[0].device, c->uplink_device, sizeof c->uplink_device);
	read_unnumbered(&c->links[0], r);
	add_link(c);
}

// A link has the fields of a node with a single uplink.
static void read_link(struct node_link *link, struct json_reader *r)
{
	struct node_config single = { 0 };
	uint32_t n_addresses = 0;
	bool is_paired = true;
	if (!read_interface_or_device(&single, r))
		json_reader_fail(r, "interface", "give either this or \"device\"");
	memcpy(link->interface, single.uplink_interface, sizeof link->interface);
	memcpy(link->device, single.uplink_device, sizeof link->device);
	if (!json_reader_has(r, "address") && !json_reader_has(r, "address6")) {
		read_unnumbered(link, r);
		return;
	}
	read_addresses(&single, r);
	read_gateways(&single, r);
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const struct ip_prefix *address = node_config_address(&single, is_ip6);
		const struct ip_addr *gateway = node_config_gateway(&single, is_ip6);
		n_addresses += address != NULL;
		if (address != NULL && gateway != NULL && address->bits != 0 && ip_prefix_contains(address, gateway) &&
		    !ip_addr_equal(&address->addr, gateway)) {
			link->addresses[is_ip6] = *address;
			link->gateways[is_ip6] = *gateway;
		} else if (address != NULL) {
			is_paired = false;
		}
	}
	if (!is_paired || single.n_gateways != n_addresses)
		json_reader_fail(r, "gateways", "must contain one router in the subnet of each address of the link");
}

static const char *family_problem(const struct node_config *c, bool is_ip6)
{
	const struct ip_prefix *own = node_config_address(c, is_ip6);
	const struct ip_prefix *a = &c->links[0].addresses[is_ip6];
	const struct ip_prefix *b = &c->links[1].addresses[is_ip6];
	if (c->links[0].is_unnumbered != c->links[1].is_unnumbered)
		return "give both an \"address\", or neither for unnumbered links";
	if (node_config_is_unnumbered(c))
		return has_subnet(c, is_ip6) ? "these are unnumbered, so the node's address must be a /32 or /128" : NULL;
	if ((a->bits != 0) != (own != NULL) || (b->bits != 0) != (own != NULL))
		return "each must have an address of the same families as the node";
	if (own == NULL)
		return NULL;
	if (ip_prefix_overlaps(a, b))
		return "must be in different subnets; for two links into one subnet, make a bond and name it as \"interface\"";
	if (has_subnet(c, is_ip6) || ip_prefix_contains(a, &own->addr) || ip_prefix_contains(b, &own->addr))
		return "the node's own address must be a /32 or /128 outside their subnets, so that it outlasts either link";
	return NULL;
}

static void read_links(struct node_config *c, struct json_reader *r)
{
	json_t *array = json_reader_array(r, "links", true);
	if (json_array_size(array) != NODE_LINKS)
		json_reader_fail(r, "links", "must contain two links; name a single one as \"interface\" or \"device\"");
	if (json_reader_has(r, "interface") || json_reader_has(r, "device"))
		json_reader_fail(r, "links", "takes the place of \"interface\" and \"device\"");
	while (r->err->code == 0 && c->n_links < NODE_LINKS) {
		struct node_link *link = &c->links[c->n_links];
		struct json_reader fields;
		char path[JSON_PATH_BYTES];
		json_reader_init(&fields, json_array_get(array, c->n_links),
		                 json_reader_path(r, "links", (int)c->n_links, path), r->err);
		read_link(link, &fields);
		(void)!json_reader_finish(&fields);
		add_link(c);
	}
	if ((c->links[0].device[0] == '\0') != (c->links[1].device[0] == '\0') ||
	    strcmp(node_link_name(&c->links[0]), node_link_name(&c->links[1])) == 0)
		json_reader_fail(r, "links", "must be two different interfaces, or two different devices");
	for (int is_ip6 = 0; is_ip6 < 2; is_ip6++) {
		const char *problem = family_problem(c, is_ip6);
		if (problem != NULL)
			json_reader_fail(r, "links", "%s", problem);
	}
	memcpy(c->uplink_interface, c->links[0].interface, sizeof c->uplink_interface);
	memcpy(c->uplink_device, c->links[0].device, sizeof c->uplink_device);
}

static void check_shared(struct node_config *c, struct json_reader *r)
{
	if (c->n_links > 0 || c->uplink_interface[0] == '\0')
		json_reader_fail(r, "shared", "needs one \"interface\": the one that has the machine's address");
	if (c->uplink_vlan != 0)
		json_reader_fail(r, "vlan", "does not go with \"shared\": name the VLAN's own interface as \"interface\"");
	if (json_reader_has(r, "driver") && strcmp(c->uplink_driver, "af_xdp") == 0)
		json_reader_fail(r, "driver", "must be \"auto\" or \"af_packet\" on a shared uplink");
	strcpy(c->uplink_driver, "af_packet");
	c->uplink_is_auto = false;
}

// The worker gets the packets that the filters leave to it by a packet socket, as on a shared uplink.
static void check_dedicated_xdp(struct node_config *c, struct json_reader *r)
{
	if (c->n_links > 0 || c->uplink_interface[0] == '\0' || c->uplink_vlan != 0)
		json_reader_fail(r, "xdp", "needs one \"interface\", without \"vlan\"");
	if (json_reader_has(r, "driver") && strcmp(c->uplink_driver, "af_xdp") == 0)
		json_reader_fail(r, "driver", "must be \"auto\" or \"af_packet\" with \"xdp\"");
	strcpy(c->uplink_driver, "af_packet");
	c->uplink_is_auto = false;
}

// Returns Ethernet's MTU for a missing interface, so that the file can be checked on another machine.
static uint32_t mtu_of_interface(const char interface[IFNAMSIZ])
{
	struct ifreq request = { .ifr_mtu = 1500 };
	const int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	memcpy(request.ifr_name, interface, IFNAMSIZ);
	if (fd >= 0) {
		(void)ioctl(fd, SIOCGIFMTU, &request);
		close(fd);
	}
	return (uint32_t)request.ifr_mtu < MTU_MAX ? (uint32_t)request.ifr_mtu : MTU_MAX;
}

static bool is_entry_of(const struct ifaddrs *entry, const struct ip_addr *addr)
{
	const void *raw = entry->ifa_addr;
	if (raw == NULL || entry->ifa_addr->sa_family != (ip_addr_is_v4(addr) ? AF_INET : AF_INET6))
		return false;
	if (ip_addr_is_v4(addr))
		return ((const struct sockaddr_in *)raw)->sin_addr.s_addr == ip_addr_to_v4(addr);
	return memcmp(&((const struct sockaddr_in6 *)raw)->sin6_addr, addr->bytes, sizeof addr->bytes) == 0;
}

// A routed machine may keep its address on lo or a dummy. A port of a bridge or a bond may keep one that it cannot use.
static bool can_be_shared(const char *interface, unsigned flags)
{
	char master[64];
	(void)text_format(master, sizeof master, "/sys/class/net/%s/master", interface);
	return (flags & (IFF_LOOPBACK | IFF_NOARP | IFF_POINTOPOINT)) == 0 && access(master, F_OK) != 0;
}

bool node_config_follow_address(const struct ip_addr *addr, char interface[NODE_INTERFACE_BYTES])
{
	char found[NODE_INTERFACE_BYTES] = "";
	struct ifaddrs *list;
	if (getifaddrs(&list) != 0)
		return false;
	for (const struct ifaddrs *a = list; a != NULL && strcmp(found, interface) != 0; a = a->ifa_next) {
		char name[NODE_INTERFACE_BYTES];
		(void)text_format(name, sizeof name, "%.*s", (int)strcspn(a->ifa_name, ":"), a->ifa_name); // without a label
		if (is_entry_of(a, addr) && can_be_shared(name, a->ifa_flags))
			(void)text_copy(found, sizeof found, name);
	}
	freeifaddrs(list);
	if (found[0] == '\0' || strcmp(found, interface) == 0)
		return false;
	return text_copy(interface, NODE_INTERFACE_BYTES, found);
}

static void read_uplink(struct node_config *c, struct json_reader *r)
{
	json_t *object = json_reader_object(r, "uplink", true);
	if (object == NULL)
		return;
	char path[JSON_PATH_BYTES];
	struct json_reader uplink;
	json_reader_init(&uplink, object, json_reader_path(r, "uplink", -1, path), r->err);
	json_reader_string_or(&uplink, "driver", c->uplink_driver, sizeof c->uplink_driver);
	uint64_t vlan = 0;
	json_reader_u64_or(&uplink, "vlan", 1, VLAN_ID_MAX, &vlan);
	c->uplink_vlan = (uint16_t)vlan;
	if (json_reader_has(&uplink, "links"))
		read_links(c, &uplink);
	else if (!read_interface_or_device(c, &uplink))
		json_reader_fail(r, "uplink", "must have either \"interface\" or \"device\"");
	const bool is_auto = strcmp(c->uplink_driver, "auto") == 0;
	c->uplink_is_auto = is_auto && c->uplink_interface[0] != '\0';
	if (!is_auto && strcmp(c->uplink_driver, "af_xdp") != 0 && strcmp(c->uplink_driver, "af_packet") != 0)
		json_reader_fail(&uplink, "driver", "must be \"auto\", \"af_xdp\" or \"af_packet\"");
	c->uplink_offloads = c->uplink_device[0] != '\0';
	if (!c->uplink_offloads && json_reader_has(&uplink, "offloads"))
		json_reader_fail(&uplink, "offloads", "applies only to a \"device\"; use ethtool -K for an interface");
	json_reader_bool_or(&uplink, "offloads", &c->uplink_offloads);
	c->uplink_busy_poll = c->uplink_device[0] != '\0';
	json_reader_bool_or(&uplink, "busy_poll", &c->uplink_busy_poll);
	if (c->uplink_busy_poll && c->uplink_device[0] == '\0')
		json_reader_fail(&uplink, "busy_poll", "applies only to a \"device\"; an interface wakes the worker");
	json_reader_bool_or(&uplink, "shared", &c->uplink_is_shared);
	uint64_t cache_entries = NODE_CACHE_ENTRIES_DEFAULT;
	json_reader_u64_or(&uplink, "cache_entries", 0, NODE_CACHE_ENTRIES_MAX, &cache_entries);
	c->uplink_cache_entries = (uint32_t)cache_entries;
	json_reader_bool_or(&uplink, "xdp", &c->uplink_xdp);
	if (!node_config_has_filters(c) && json_reader_has(&uplink, "cache_entries"))
		json_reader_fail(&uplink, "cache_entries", "applies only to an uplink with \"shared\": true, or with \"xdp\"");
	if (c->uplink_xdp && cache_entries == 0)
		json_reader_fail(&uplink, "xdp", "needs the flow cache, so \"cache_entries\" must not be 0");
	c->uplink_mac_forwarding = c->uplink_is_shared;
	json_reader_bool_or(&uplink, "mac_forwarding", &c->uplink_mac_forwarding);
	if (c->uplink_mac_forwarding && !c->uplink_is_shared)
		json_reader_fail(&uplink, "mac_forwarding", "applies only to an uplink with \"shared\": true");
	if (c->uplink_is_shared)
		check_shared(c, &uplink);
	else if (c->uplink_xdp)
		check_dedicated_xdp(c, &uplink);
	json_reader_bool_or(&uplink, "zero_copy", &c->uplink_zero_copy);
	if (c->uplink_zero_copy && !node_config_uses_xdp(c))
		json_reader_fail(&uplink, "zero_copy", "needs an \"interface\" that is not shared, and the driver \"af_xdp\"");
	c->uplink_proof = true;
	json_reader_bool_or(&uplink, "proof", &c->uplink_proof);
	(void)!json_reader_finish(&uplink);
}

uint32_t node_config_read_managers(struct json_reader *r, char managers[NODE_MANAGERS_MAX][ENDPOINT_TEXT_BYTES])
{
	json_t *array = json_reader_array(r, "managers", true);
	if (array == NULL)
		return 0;
	size_t n = json_array_size(array);
	if (n == 0 || n > NODE_MANAGERS_MAX) {
		json_reader_fail(r, "managers", "must contain 1 to %d of ADDRESS:PORT, got %zu", NODE_MANAGERS_MAX, n);
		return 0;
	}
	for (size_t i = 0; i < n; i++) {
		const char *text = json_reader_element(r, "managers", array, i);
		struct ip_addr addr;
		uint16_t port;
		struct error err = { 0 };
		if (text == NULL)
			return 0;
		if (!text_copy(managers[i], sizeof managers[i], text))
			json_reader_fail(r, "managers", "must contain ADDRESS:PORT, got \"%.60s...\"", text);
		else if (ip_endpoint_parse(text, &addr, &port, &err) != 0)
			json_reader_fail(r, "managers", "%s", err.text);
	}
	return (uint32_t)n;
}

static void read_eal(struct node_config *c, struct json_reader *r)
{
	json_t *array = json_reader_array(r, "eal", false);
	if (array == NULL)
		return;
	size_t n = json_array_size(array);
	if (n > NODE_EAL_ARGS_MAX) {
		json_reader_fail(r, "eal", "at most %d arguments, got %zu", NODE_EAL_ARGS_MAX, n);
		return;
	}
	for (size_t i = 0; i < n; i++) {
		const char *text = json_reader_element(r, "eal", array, i);
		if (text == NULL)
			return;
		if (!text_copy(c->eal_args[i], sizeof c->eal_args[i], text))
			json_reader_fail(r, "eal", "must contain strings of at most %zu characters, got %zu",
			                 sizeof c->eal_args[i] - 1, strlen(text));
	}
	c->n_eal_args = (uint32_t)n;
}

void node_config_check_made(const struct node_config *c, struct json_reader *r, const char *field, const char *name)
{
	const bool is_uplink =
		strcmp(name, c->uplink_interface) == 0 || (c->n_links > 0 && strcmp(name, c->links[1].interface) == 0);
	if (!is_interface_name(name))
		json_reader_fail(r, field, NO_INTERFACE_NAME, name);
	else if (is_uplink || (name != c->tap && strcmp(name, c->tap) == 0))
		json_reader_fail(r, field, "\"%s\" is the name of the %s; the program creates its own interface", name,
		                 is_uplink ? "uplink" : "tap");
}

static void read_tap(struct node_config *c, struct json_reader *r)
{
	json_reader_string(r, "tap", c->tap, sizeof c->tap);
	if (c->tap[0] == '\0')
		json_reader_fail(r, "tap", "must name the interface to create for the node's own traffic");
	node_config_check_made(c, r, "tap", c->tap);
}

void node_config_default_tap(struct node_config *c, enum node_role role)
{
	if (c->tap[0] == '\0')
		(void)text_copy(c->tap, sizeof c->tap, role == ROLE_MUX ? SHARED_MUX_TAP : SHARED_AGENT_TAP);
}

void node_config_read(struct node_config *c, struct json_reader *r)
{
	memset(c, 0, sizeof *c);
	strcpy(c->uplink_driver, "af_xdp");
	json_reader_string(r, "name", c->name, sizeof c->name);
	if (!text_is_name(c->name))
		json_reader_fail(r, "name", "must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	read_addresses(c, r);
	read_uplink(c, r);
	if (c->uplink_is_shared)
		(void)node_config_follow_address(&c->address.addr, c->uplink_interface);
	if (!c->uplink_is_shared || json_reader_has(r, "tap"))
		read_tap(c, r);
	if (is_single_unnumbered(c, r))
		read_single_unnumbered(c, r);
	else if (c->n_links == 0 && (!c->uplink_is_shared || json_reader_has(r, "gateways")))
		read_gateways(c, r);
	else if (json_reader_has(r, "gateways"))
		json_reader_fail(r, "gateways", "leave this out: each of the uplink's \"links\" has its own");
	c->n_managers = node_config_read_managers(r, c->managers);
	for (uint32_t i = 0; i < c->n_managers; i++)
		c->manager_list[i] = c->managers[i];
	strcpy(c->tls_dir, CREDENTIALS_DIR);
	json_reader_string_or(r, "tls", c->tls_dir, sizeof c->tls_dir);
	uint64_t mtu = c->uplink_is_shared ? mtu_of_interface(c->uplink_interface) : NODE_MTU_DEFAULT;
	json_reader_u64_or(r, "mtu", 576, MTU_MAX, &mtu);
	c->mtu = (uint32_t)mtu;
	const bool has_ip6 = node_config_address(c, true) != NULL || node_config_gateway(c, true) != NULL;
	if (mtu < IP6_MTU_MIN && (has_ip6 || node_config_is_unnumbered(c)))
		json_reader_fail(r, "mtu", "must be at least %d where IPv6 is used (RFC 8200), got %u", IP6_MTU_MIN, c->mtu);
	read_eal(c, r);
}

const struct ip_prefix *node_config_address(const struct node_config *c, bool is_ip6)
{
	if (ip_addr_is_v4(&c->address.addr) != is_ip6)
		return &c->address;
	return is_ip6 && !ip_addr_is_unspecified(&c->address6.addr) ? &c->address6 : NULL;
}

const struct ip_addr *node_config_gateway(const struct node_config *c, bool is_ip6)
{
	for (uint32_t i = 0; i < c->n_gateways; i++)
		if (ip_addr_is_v4(&c->gateways[i]) != is_ip6)
			return &c->gateways[i];
	return NULL;
}

const struct node_link *node_config_link_to(const struct node_config *c, const struct ip_addr *gateway)
{
	for (uint32_t i = 0; i < c->n_links; i++)
		if (ip_addr_equal(&c->links[i].gateways[!ip_addr_is_v4(gateway)], gateway))
			return &c->links[i];
	return NULL;
}

const char *node_config_name_gateway(const struct node_config *c, const struct ip_addr *gateway,
                                     char buf[IP_ADDR_TEXT_BYTES])
{
	const struct node_link *link = node_config_link_to(c, gateway);
	if (link == NULL || !link->is_unnumbered)
		return ip_addr_format(gateway, buf);
	const char *name = node_link_name(link);
	(void)text_format(buf, IP_ADDR_TEXT_BYTES, "on %.*s", (int)strcspn(name, ","), name);
	return buf;
}

struct node_info node_config_info(const struct node_config *c)
{
	struct node_info node = { .addr = c->address.addr,
		                      .addr6 = c->address6.addr,
		                      .routes_follow = c->routes_follow,
		                      .is_shared = c->uplink_is_shared,
		                      .n_encap_sources = c->n_encap_sources };
	memcpy(node.encap_sources, c->encap_sources, sizeof node.encap_sources);
	memcpy(node.name, c->name, sizeof node.name);
	return node;
}

// `anantactl join` keeps its record beside the directory of the certificate.
static bool has_joined_dedicated(const struct node_config *c)
{
	char record[sizeof c->tls_dir + sizeof "/../site.json"];
	(void)text_format(record, sizeof record, "%s/../site.json", c->tls_dir);
	return !c->uplink_is_shared && access(record, F_OK) == 0;
}

int node_config_subscribe(const struct node_config *c, enum node_role role, uv_loop_t *loop,
                          const struct manager_link_handler *handler, void *user, bool has_work,
                          struct manager_link **ret_link, struct error *err)
{
	const bool has_joined = has_joined_dedicated(c);
	struct manager_link_config config = {
		.managers = c->manager_list,
		.n_managers = c->n_managers,
		.managers_dir = c->uplink_is_shared || has_joined ? c->tls_dir : NULL,
		.subscribes = true,
		.status_varies = true,
		.subscribe = { .role = role, .node = node_config_info(c), .program_version = ANANTA_VERSION },
		.handler = *handler,
		.user = user,
	};
	for (int is_ip6 = 0; is_ip6 < 2 && !c->uplink_is_shared; is_ip6++)
		if (node_config_address(c, is_ip6) != NULL)
			config.sources[is_ip6] = node_config_address(c, is_ip6)->addr;
	config.subscribe.n_prefixes = c->n_prefixes;
	memcpy(config.subscribe.prefixes, c->prefixes, sizeof c->prefixes);
	config.subscribe.n_gateways = c->n_gateways;
	for (uint32_t i = 0; i < c->n_gateways; i++)
		config.subscribe.gateways[i].addr = c->gateways[i];
	config.subscribe.node.answers_probes = role == ROLE_AGENT; // hostagent/core/path/local/mux_probe.h
	config.subscribe.node.knows_search = role == ROLE_AGENT;
	config.subscribe.node.knows_stand_ins = true;
	config.subscribe.node.guards_private_vips = role == ROLE_MUX;
	config.subscribe.sends_max_ttl = role == ROLE_MUX && c->uplink_is_shared && c->n_encap_sources == 0;
	config.subscribe.node.segment_mac = c->segment_mac;
	config.subscribe.node.forwarding_mac = c->forwarding_mac;
	other_addresses_read(c->tap, &config.subscribe.node);
	const enum identity_role identity = role == ROLE_MUX ? IDENTITY_MUX : IDENTITY_AGENT;
	has_work |= has_joined; // `join` may need the tap to get the first certificate
	int code = has_work ? credentials_expect(c->tls_dir, identity, c->name, &config.credentials, err)
	                    : credentials_load_for(c->tls_dir, identity, c->name, &config.credentials, err);
	if (code != 0)
		return code;
	if (!credentials_are_usable(config.credentials)) {
		const char *problem = credentials_problem(config.credentials);
		log_error("certificate-unusable", "text=\"%s\"", problem);
		program_tell_status("serves without managers: %s", problem);
	}
	code = manager_link_create(loop, &config, ret_link, err);
	credentials_unref(config.credentials);
	return code;
}

void node_config_report_addresses(const struct node_config *c, struct manager_link *link)
{
	struct node_info node = node_config_info(c);
	if (link != nullptr && other_addresses_read(c->tap, &node))
		manager_link_set_other_addresses(link, node.other_addresses, node.n_other_addresses);
}

bool node_config_has_eal_arg(const struct node_config *node, const char *prefix)
{
	for (uint32_t i = 0; i < node->n_eal_args; i++)
		if (strncmp(node->eal_args[i], prefix, strlen(prefix)) == 0)
			return true;
	return false;
}

bool node_config_names_lcores(const struct node_config *node)
{
	return node_config_has_eal_arg(node, "-l") || node_config_has_eal_arg(node, "--lcores") ||
	       node_config_has_eal_arg(node, "-c");
}
