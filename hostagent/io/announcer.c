#include "hostagent/io/announcer.h"

#include <errno.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/boot_id.h"
#include "common/io/os/input_file.h"
#include "common/io/os/log.h"
#include "common/io/os/long_work.h"
#include "common/io/os/new_file.h"
#include "common/model/conditions/conditions.h"
#include "common/model/objects/inherited.h"
#include "common/packet/bgp_snoop.h"
#include "hostagent/core/saved_ranks.h"

#define RANKS_FILE "route-ranks"

enum { HALF_OF_SLOTS = LIMIT_VIPS / 2 };

static void on_sessions(void *user)
{
}

static struct mono_time now_of(const struct announcer *a)
{
	return mono_from_us(uv_now(a->loop) * 1000);
}

static void load_ranks(struct announcer *a)
{
	char path[PATH_MAX];
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (input_file_read(state_dir_path(a->dir, RANKS_FILE, path), SAVED_RANKS_BYTES, &text, &n, nullptr) != 0)
		return;
	saved_ranks_restore(&a->wanted, text, boot_id_hash(), now_of(a));
}

// Replaces the file of the ranks, or removes it once all routes are settled.
static void save_ranks(const struct announcer *a)
{
	char path[PATH_MAX];
	char new_path[PATH_MAX];
	SCOPED_MEMORY char *text = saved_ranks_format(&a->wanted, boot_id_hash(), now_of(a));
	state_dir_path(a->dir, RANKS_FILE, path);
	if (text == nullptr) {
		(void)unlink(path);
		return;
	}
	const int fd = new_file_create(state_dir_path(a->dir, RANKS_FILE ".new", new_path), 0600);
	if (fd < 0 || !new_file_write(fd, text, strlen(text)) || rename(new_path, path) != 0)
		log_warn("route-ranks-not-saved", "text=\"%s\"", strerror(errno));
	if (fd >= 0)
		close(fd);
}

int announcer_init(struct announcer *a, uv_loop_t *loop, const struct agent_file_config *config,
                   const struct state_dir *dir, const struct store *store, struct node_troubles *troubles,
                   struct error *err)
{
	*a = (struct announcer){ .troubles = troubles, .routes.tun_fd = -1, .has_only_members = config->proxies_members };
	a->config = config;
	a->dir = dir;
	a->loop = loop;
	a->store = store;
	a->prefixes = config->routes.prefixes;
	a->wanted.prefixes = &a->prefixes;
	if (config->proxy_arp || config->proxies_members) {
		a->groups = memory_array(1, sizeof *a->groups);
		if (a->groups == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		node_groups_init(a->groups, config->node.uplink_is_shared ? config->node.uplink_interface : config->node.tap);
	}
	if (config->bgp.mode == BGP_UNMANAGED)
		return 0;
	const struct session_watch_parts parts = {
		.bgp = &config->bgp, .node = &config->node, .troubles = troubles, .on_change = on_sessions
	};
	load_ranks(a);
	TRY(bgp_config_use(&config->bgp, &config->node, &config->routes, err));
	TRY(netlink_open(&a->netlink, err));
	TRY(routes_init(&a->routes, a->netlink, &config->routes, err));
	if (session_watch_create(loop, &parts, &a->sessions) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

void announcer_fini(struct announcer *a)
{
	if (a->groups != nullptr)
		node_groups_fini(a->groups);
	memory_free(a->groups);
	a->groups = nullptr;
	host_routes_fini(&a->wanted);
	if (a->netlink == nullptr)
		return;
	session_watch_destroy(a->sessions);
	routes_fini(&a->routes);
	netlink_close(a->netlink);
	a->netlink = nullptr;
}

static bool is_forwarded(const struct data_plane *dp, uint16_t port)
{
	return port != AGENT_NO_PORT && data_plane_port_state(dp, port) == VM_PORT_OPEN;
}

static struct ip_addr expand_ref(const struct agent_config *c, struct addr_ref ref)
{
	struct ip_addr addr;
	addr_handles_expand(c->handles, ref, addr.bytes);
	return addr;
}

// In a live move, the previous host withdraws its route by itself.
static bool is_taken_over(const struct announcer *a, const struct dip_info *info)
{
	if (info == nullptr || info->move.other_host[0] != '\0')
		return false;
	return dip_info_is_shared(info) || info->move.number >> MOVE_SWITCH_BITS > a->listed_version;
}

static struct host_address address_of(struct ip_addr addr)
{
	return (struct host_address){ .dst = { .addr = addr, .bits = ip_addr_is_v4(&addr) ? 32 : 128 },
		                          .is_forwarded = true };
}

// Describes an address whose route follows the DIP from host to host.
static struct host_address address_at(const struct announcer *a, const struct data_plane *dp, struct addr_ref addr,
                                      struct addr_ref dip, uint16_t port)
{
	const struct agent_config *c = data_plane_get_config(dp);
	const struct ip_addr key = expand_ref(c, dip);
	const struct dip_info *info = store_lookup_dip(a->store, &key);
	struct host_address address = address_of(expand_ref(c, addr));
	address.is_forwarded = is_forwarded(dp, port);
	address.is_taken_over = is_taken_over(a, info);
	address.is_moving = info != nullptr && info->move.other_interface[0] != '\0' && !dip_info_is_shared(info);
	return address;
}

static bool is_of_vm(const struct agent_config *c, const struct agent_dip *d)
{
	return d->port != AGENT_NO_PORT && d->port != c->machine_port && !agent_config_is_yielded(c, d->ref);
}

static bool needs_route(const struct announcer *a, const struct ip_addr *dip)
{
	const struct dip_info *info = store_lookup_dip(a->store, dip);
	return info == nullptr || dip_info_needs_route(info);
}

static uint32_t list_addresses(const struct announcer *a, const struct data_plane *dp, struct host_address *list)
{
	const struct agent_config *c = data_plane_get_config(dp);
	uint32_t n = 0;
	for (uint32_t i = 0; i < c->n_dips; i++)
		if (is_of_vm(c, &c->dips[i]) && needs_route(a, &c->dips[i].dip))
			list[n++] = address_at(a, dp, c->dips[i].ref, c->dips[i].ref, c->dips[i].port);
	for (uint32_t i = 0; i <= c->local_vias.mask; i++) {
		const struct addr_pair_slot *via = &c->local_vias.slots[i];
		if (!addr_ref_is_none(via->key))
			list[n++] = address_at(a, dp, via->key, via->value, agent_config_lookup_dip(c, via->value));
	}
	for (uint32_t i = 0; i <= c->wholes.mask; i++) {
		const struct agent_whole *w = &c->wholes.slots[i];
		if (whole_direct_method(w, c->handles, data_plane_direct_means(dp)) != DIRECT_BY_BGP ||
		    agent_config_is_yielded(c, w->dip))
			continue;
		list[n] = address_at(a, dp, w->vip, w->dip, w->port);
		if (w->prefix_bits != 0)
			list[n].dst.bits = w->prefix_bits;
		n++;
	}
	for (int i = 0; i < 2; i++)
		if (!addr_ref_is_none(c->outside[i].addr))
			list[n++] = address_of(expand_ref(c, c->outside[i].addr));
	return n;
}

// Keeps the addresses for which the host answers on its segment.
static uint32_t keep_proxied(const struct announcer *a, const struct agent_config *c, struct host_address *list,
                             uint32_t n)
{
	uint32_t n_kept = 0;
	for (uint32_t i = 0; i < n; i++)
		if (list[i].is_forwarded && (!a->has_only_members || agent_config_is_member(c, &list[i].dst.addr)))
			list[n_kept++] = list[i];
	return n_kept;
}

// Successive lists use the two halves of the slots, so that a group which both need is never left.
static void join_groups(struct announcer *a, const struct host_address *list, uint32_t n)
{
	uint64_t hash = 0;
	for (uint32_t i = 0; i < n; i++)
		hash += hash_bytes(&list[i].dst.addr, sizeof list[i].dst.addr, 0);
	if (hash == a->joined)
		return;
	const uint32_t old_slot = a->first_slot;
	bool has_all = n <= HALF_OF_SLOTS;
	a->first_slot = HALF_OF_SLOTS - old_slot;
	long_work_begin(); // a join waits for the kernel's routing lock
	for (uint32_t i = 0; i < n && i < HALF_OF_SLOTS; i++)
		if (!ip_addr_is_v4(&list[i].dst.addr))
			has_all &= node_groups_join(a->groups, a->first_slot + i, &list[i].dst.addr);
	for (uint32_t i = 0; i < HALF_OF_SLOTS; i++)
		node_groups_leave(a->groups, old_slot + i);
	long_work_end();
	if (has_all) {
		a->joined = hash;
		node_trouble_end(a->troubles, TROUBLE_MLD_FAILED, "uplink");
	} else {
		a->joined = ~hash; // so that the next call tries again
		node_trouble_begin(a->troubles, TROUBLE_MLD_FAILED, "uplink",
		                   "the IPv6 DIPs need more than %d multicast groups, or the kernel refuses one",
		                   NODE_GROUPS_MAX);
	}
}

// A site turns graceful restarts off if its routers refuse prepends, since stale routes are not safe without them.
static void apply_defaults(struct announcer *a, const struct agent_config *c)
{
	const bool is_graceful = a->config->bgp.names_restart_s || store_has_graceful_restart(a->store);
	a->wanted.restart_s = is_graceful ? a->config->bgp.bgp.restart_s : 0;
	a->wanted.omits_unused_prefixes = !a->config->bgp.names_restart_s || a->wanted.restart_s == 0;
	if (a->store->settings.has_locators || c->local_locators.n > 0) // a member's start must not wait for BGP
		a->wanted.omits_unused_prefixes = false;
}

// Lets the watchdog begin a graceful restart only while the routers have a route to keep. FRR 8.4 crashes when the
// restart of a dynamic neighbor without routes expires.
static void choose_session_end(const struct announcer *a, uint32_t n_routes)
{
	if (a->config->bgp_book != nullptr)
		atomic_store(&a->config->bgp_book->is_passive, a->wanted.restart_s == 0 || n_routes == 0);
}

// Lists the host's prefixes. A host that is locked out has forgotten itself, and leaves them to its successor.
static void update_prefixes(struct announcer *a)
{
	const struct node_info *host = store_lookup_host(a->store, a->config->node.name);
	a->prefixes.n = 0;
	if (host == nullptr)
		return;
	a->prefixes = a->config->routes.prefixes;
	for (uint32_t i = 0; i < host->n_added_prefixes && a->prefixes.n < ROUTE_PREFIXES_MAX; i++)
		a->prefixes.items[a->prefixes.n++] = host->added_prefixes[i];
}

static int set_routes(struct announcer *a, bool asks_kernel, struct error *err)
{
	SCOPED_MEMORY struct vip_route *routes = memory_array(a->wanted.n + a->wanted.prefixes->n, sizeof *routes);
	if (routes == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	const uint32_t n = host_routes_list(&a->wanted, a->has_had_leader, routes);
	choose_session_end(a, n);
	uint64_t hash = 0;
	for (uint32_t i = 0; i < n; i++)
		hash +=
			hash_bytes(&routes[i].dst.addr, sizeof routes[i].dst.addr, routes[i].dst.bits * 256u + routes[i].protocol);
	if (hash != a->announced)
		save_ranks(a);
	if (asks_kernel || hash != a->announced)
		TRY(routes_replace(&a->routes, routes, n, err));
	a->announced = hash;
	return 0;
}

static int announce_addresses(struct announcer *a, const struct data_plane *dp, bool asks_kernel, struct error *err)
{
	const struct agent_config *c = data_plane_get_config(dp);
	if (c == nullptr || (a->has_only_members && c->n_networks == 0 && a->joined == 0))
		return 0;
	SCOPED_MEMORY struct host_address *list =
		memory_array(c->n_dips + c->local_vias.n + c->wholes.n + 2 + a->wanted.n, sizeof *list);
	if (list == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (a->groups != nullptr)
		join_groups(a, list, keep_proxied(a, c, list, list_addresses(a, dp, list)));
	if (a->netlink == nullptr)
		return 0;
	apply_defaults(a, c);
	update_prefixes(a);
	const uint32_t n = list_addresses(a, dp, list);
	host_routes_update(&a->wanted, TAKE(list), n, now_of(a));
	a->listed_version = c->version;
	return set_routes(a, asks_kernel, err);
}

void announcer_tend(struct announcer *a, const struct data_plane *dp)
{
	struct error err = {};
	if ((a->netlink != nullptr || a->groups != nullptr) && announce_addresses(a, dp, false, &err) != 0)
		log_error("routes-failed", "text=\"%s\"", err.text);
}

void announcer_allow_sessions(const struct announcer *a, bool has_all_routes)
{
	struct bgp_book *book = a->config->bgp_book;
	if (book != nullptr && (has_all_routes || a->wanted.restart_s == 0))
		atomic_store(&book->is_closed, false);
}

int announcer_restore(struct announcer *a, const struct data_plane *dp, struct error *err)
{
	return announce_addresses(a, dp, true, err);
}

uint32_t announcer_count_displaced(const struct announcer *a, const struct data_plane *dp)
{
	const struct agent_config *c = data_plane_get_config(dp);
	const char *vms[AGENT_PORTS_MAX];
	uint32_t n = 0;
	for (uint32_t i = 0; c != nullptr && i < c->n_dips && n < AGENT_PORTS_MAX; i++) {
		const struct ip_addr *dip = &c->dips[i].dip;
		if (!is_of_vm(c, &c->dips[i]) || !host_routes_is_displaced(&a->wanted, dip) || agent_config_is_member(c, dip))
			continue;
		const struct dip_info *info = store_lookup_dip(a->store, dip);
		if (info == nullptr || dip_info_is_shared(info))
			continue;
		uint32_t k = 0;
		while (k < n && strcmp(vms[k], info->vm) != 0)
			k++;
		if (k == n)
			vms[n++] = info->vm;
	}
	return n;
}

void announcer_fill(const struct announcer *a, struct node_status *status)
{
	if (a->sessions != nullptr)
		session_watch_fill(a->sessions, status);
}
