#include "common/bpf/loader/clean_up.h"

#include <errno.h>
#include <limits.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/netlink/kernel_repair.h"
#include "common/io/node/uplink/tap_routes.h"
#include "common/model/limits.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/link_setup.h"
#include "common/bpf/loader/shared_uplink.h"
#include "common/bpf/loader/unread_reports.h"

SCOPED_PTR_DEFINE(struct netlink *, netlink_close)

constexpr unsigned LINGER_POLL_S = 2;

// Removes the role's tc filters from a link. The filters of all ports (common/dpdk/packet_port.h) look alike, but only
// a mux's uplink has a filter at its egress.
static int give_back(struct netlink *nl, enum node_role role, uint32_t link_index, struct error *err)
{
	const bool is_of_mux = netlink_has_filter(nl, link_index, true);
	const bool drops = netlink_has_filter(nl, link_index, false);
	if (role == ROLE_MUX ? !is_of_mux : is_of_mux || !drops)
		return 0;
	int code = drops ? netlink_drop_received(nl, link_index, false, err) : 0;
	if (code == 0 && is_of_mux)
		code = netlink_put_egress_program(nl, link_index, -1, err);
	netlink_remove_empty_clsact(nl, link_index);
	return code;
}

// The agent's own veths keep their filters for as long as they exist.
static bool is_veth_of_agent(const char *name)
{
	return strcmp(name, SHARED_AGENT_PORT) == 0 || strcmp(name, SHARED_MACHINE_PORT) == 0;
}

static int give_back_all(struct netlink *nl, enum node_role role, struct error *err)
{
	struct if_nameindex *links = if_nameindex();
	int code = 0;
	if (links == nullptr)
		return error_set(err, ERR_IO, "cannot list the interfaces: %s", strerror(errno));
	for (const struct if_nameindex *l = links; l->if_index != 0; l++)
		if (!is_veth_of_agent(l->if_name) && give_back(nl, role, l->if_index, err) != 0)
			code = error_prefix(err, "%s: ", l->if_name);
	if_freenameindex(links);
	return code;
}

// Gives the kernel back the interface that `fields` names. The program may never have run with this configuration file,
// so only a link that receives all multicast counts as opened by the program.
static int give_back_link(struct netlink *nl, const json_t *fields, struct error *err)
{
	const char *name = json_string_value(json_object_get(fields, "interface"));
	struct netlink_link link;
	if (name == nullptr || json_is_true(json_object_get(fields, "shared")) ||
	    netlink_get_link(nl, name, &link, nullptr) != 0 || (link.flags & IFF_ALLMULTI) == 0)
		return 0;
	int code = netlink_set_flags(nl, link.index, 0, IFF_ALLMULTI | IFF_NOARP, err);
	if (code == 0 && (kernel_program_has_name(link.xdp.id, "xsk_def_prog") ||
	                  kernel_program_has_name(link.xdp.id, "xdp_dispatcher")))
		code = netlink_put_xdp(nl, link.index, -1, link.xdp.is_generic, err);
	if (code == 0) // a mux's VLAN has no filter at its egress
		code = give_back(nl, ROLE_AGENT, link.index, err);
	netlink_write_sysctl("ipv6", name, "disable_ipv6", "0");
	return code == 0 ? 0 : error_prefix(err, "%s: ", name);
}

static int give_back_uplink(struct netlink *nl, const char *path, struct error *err)
{
	json_auto_t *root = nullptr;
	if (path == nullptr || json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &root, &(struct error){}) != 0)
		return 0;
	const json_t *uplink = json_object_get(root, "uplink");
	TRY(give_back_link(nl, uplink, err));
	for (size_t i = 0; i < NODE_LINKS; i++)
		TRY(give_back_link(nl, json_array_get(json_object_get(uplink, "links"), i), err));
	return 0;
}

static int open_if_stopped(enum node_role role, struct netlink **ret_netlink, struct error *err)
{
	if (!shared_uplink_claim_role(role))
		return error_set(err, ERR_CONFLICT, "the program is running: stop it first");
	return netlink_open(ret_netlink, err);
}

int clean_up_release(const char *program, enum node_role role)
{
	struct error err = {};
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	int code = open_if_stopped(role, &nl, &err);
	if (code == 0)
		code = shared_uplink_release(nl, role, &err);
	if (code != 0)
		fprintf(stderr, "%s: --release: %s\n", program, err.text);
	return code == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

// ---- Direct connections that need the filters ----

// Returns the id of the filter on the agent's uplink, or 0 if there is none. Each agent brings its own.
static uint32_t find_agent_filter(void)
{
	const uint32_t peer = if_nametoindex(SHARED_AGENT_PORT SHARED_PEER_SUFFIX);
	const struct filter_place at = { peer, SHARED_PRIORITY(SHARED_AGENT, false), false };
	return peer != 0 ? link_setup_find_filter(at) : 0;
}

static uint32_t count_remapped(void)
{
	return find_agent_filter() != 0 ? unread_reports_count_remapped_direct(if_nametoindex(SHARED_AGENT_PORT)) : 0;
}

// Removes the agent's filters if no connection needs them any more, and no agent runs. It leaves the role claimed.
static void remove_if_unneeded(void)
{
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	if (open_if_stopped(ROLE_AGENT, &nl, nullptr) == 0 && count_remapped() == 0)
		(void)!shared_uplink_remove(nl, ROLE_AGENT, nullptr); // the next poll tries again
}

// Runs in a child process. It also ends if a new agent has taken the connections over.
[[noreturn]] static void linger(uint32_t filter)
{
	close_range(STDERR_FILENO + 1, UINT_MAX, 0); // frees the role
	if (daemon(false, false) != 0)
		_exit(EXIT_FAILURE);
	for (sleep(LINGER_POLL_S); find_agent_filter() == filter; sleep(LINGER_POLL_S)) {
		remove_if_unneeded();
		close_range(STDERR_FILENO + 1, UINT_MAX, 0);
	}
	_exit(EXIT_SUCCESS);
}

// Starts a daemon that removes the agent's filters after the last remapped direct connection.
static int remove_later(struct error *err)
{
	int status = 0;
	const pid_t pid = fork();
	if (pid == 0)
		linger(find_agent_filter());
	if (pid < 0 || waitpid(pid, &status, 0) != pid || status != 0)
		return error_set(err, ERR_IO, "cannot start the process that removes the filters later");
	return 0;
}

// The machine knows a remapped direct connection only by the port that the filters give it, so removing them would end
// that connection. They are then only released, and go later.
static int remove_or_release(struct netlink *nl, enum node_role role, struct error *err)
{
	const uint32_t n_remapped = role == ROLE_AGENT ? count_remapped() : 0;
	if (n_remapped == 0)
		return shared_uplink_remove(nl, role, err);
	TRY(shared_uplink_release(nl, role, err));
	printf(
		"The filters serve no VIP any more. They stay for %u direct connections whose client port they have changed, "
		"and go when those have ended.\n",
		n_remapped);
	return remove_later(err);
}

static int remove_kernel_state(enum node_role role, const char *path, struct error *err)
{
	SCOPED_PTR(netlink_close) struct netlink *nl = nullptr;
	TRY(open_if_stopped(role, &nl, err));
	TRY(remove_or_release(nl, role, err));
	TRY(give_back_all(nl, role, err));
	tap_routes_remove(nl, role);
	return give_back_uplink(nl, path, err);
}

int clean_up(const char *program, enum node_role role, const char *path)
{
	struct error err = {};
	if (remove_kernel_state(role, path, &err) == 0)
		return EXIT_SUCCESS;
	fprintf(stderr, "%s: --clean-up: %s\n", program, err.text);
	return EXIT_FAILURE;
}
