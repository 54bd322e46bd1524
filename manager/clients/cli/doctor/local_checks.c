#include "manager/clients/cli/doctor/local_checks.h"

#include <errno.h>
#include <stdcountof.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

#include "common/base/text.h"
#include "common/io/os/clock.h"
#include "common/io/os/scoped.h"
#include "common/model/limits.h"
#include "common/model/shared_names.h"
#include "common/bpf/loader/inspect.h"
#include "common/tls/credentials_check.h"
#include "manager/clients/cli/doctor/local_bgp.h"
#include "manager/clients/cli/doctor/local_network.h"
#include "manager/clients/cli/doctor/local_peers.h"
#include "manager/clients/cli/doctor/local_sharing.h"
#include "manager/clients/cli/doctor/local_uplinks.h"

#define DISK_LEAST_BYTES (64ull << 20)

// ---- the configuration file ----

static void read_node(struct machine *m, json_t *root, struct error *err)
{
	struct json_reader r;
	const json_t *routes = json_object_get(root, "routes");
	const char *interface = json_string_value(json_object_get(routes, "interface"));
	const char *socket = json_string_value(json_object_get(root, "local_socket"));
	json_reader_init(&r, root, "", err);
	node_config_read(&m->node, &r); // the program itself reads the rest
	if (routes == nullptr)
		interface = SHARED_MUX_TUN;
	const bool is_mux = socket == nullptr; // an agent must have one
	m->program = is_mux ? PROGRAM_MUX : PROGRAM_AGENT;
	node_config_default_tap(&m->node, is_mux ? ROLE_MUX : ROLE_AGENT);
	m->tls_dir = m->node.tls_dir;
	m->n_managers = err->code == 0 ? m->node.n_managers : 0;
	for (uint32_t i = 0; i < m->n_managers; i++)
		m->managers[i] = m->node.managers[i];
	text_copy(m->routes_interface, sizeof m->routes_interface, interface != nullptr ? interface : "");
	text_copy(m->local_socket, sizeof m->local_socket, socket != nullptr ? socket : "");
}

static void read_manager(struct machine *m, json_t *root, struct error *err)
{
	m->program = PROGRAM_MANAGER;
	if (manager_config_read(root, &m->manager, err) != 0)
		return;
	m->tls_dir = m->manager.tls_dir;
	m->n_managers = m->manager.n_replicas;
	for (uint32_t i = 0; i < m->n_managers; i++)
		m->managers[i] = m->manager.replicas[i].api;
}

int machine_read(const char *path, struct machine *ret_machine, struct error *err)
{
	json_auto_t *root = nullptr;
	*ret_machine = (struct machine){ .path = path };
	TRY(json_read_file(path, LIMIT_CONFIG_FILE_BYTES, &root, err));
	if (json_object_get(root, "cluster") != nullptr)
		read_manager(ret_machine, root, err);
	else
		read_node(ret_machine, root, err);
	return err->code == 0 ? 0 : error_prefix(err, "%s: ", path);
}

// ---- the machine ----

static struct identity identity_of(const struct machine *m)
{
	static const enum identity_role roles[] = {
		[PROGRAM_MANAGER] = IDENTITY_MANAGER, [PROGRAM_MUX] = IDENTITY_MUX, [PROGRAM_AGENT] = IDENTITY_AGENT
	};
	struct identity who = { .role = roles[m->program] };
	if (m->program == PROGRAM_MANAGER)
		text_format(who.name, sizeof who.name, "%llu", (unsigned long long)m->manager.id);
	else
		text_copy(who.name, sizeof who.name, m->node.name);
	return who;
}

// Checks the certificate as the program's --check-config does.
static void check_certificate(struct machine *m, struct report *r)
{
	const struct identity who = identity_of(m);
	const uint64_t now_s = clock_ms(CLOCK_REALTIME) / 1000;
	struct credentials_faults faults;
	struct error err = {};
	credentials_check(m->tls_dir, &who, now_s, &faults);
	for (uint32_t i = 0; i < faults.n; i++)
		report_add(r, "certificate", faults.items[i].is_warning ? CHECK_WARN : CHECK_FAIL,
		           "issue a new one with `anantactl pki issue`, and copy it there", "%s", faults.items[i].text);
	if (credentials_load_for(m->tls_dir, who.role, who.name, &m->credentials, &err) != 0 || faults.n > 0)
		return;
	const unsigned long long days = certificate_days_left(credentials_certificate(m->credentials), now_s);
	report_add(r, "certificate", CHECK_OK, nullptr, "it is not due for renewal, and valid for %llu more day%s", days,
	           days == 1 ? "" : "s");
}

// Returns the first line of /sys/class/net/INTERFACE/WHAT, or "" if there is none.
static const char *read_link(const char *interface, const char *what, char buf[64])
{
	char path[128];
	text_format(path, sizeof path, "/sys/class/net/%s/%s", interface, what);
	SCOPED_PTR(fclose) FILE *file = fopen(path, "re");
	if (file == nullptr || fgets(buf, 64, file) == nullptr)
		buf[0] = '\0';
	return buf;
}

static void check_link(struct machine *m, const char *name, struct report *r)
{
	char carrier[64];
	char mtu[64];
	if (read_link(name, "mtu", mtu)[0] == '\0')
		report_add(r, "uplink", CHECK_FAIL, "correct `uplink` in the configuration", "there is no interface %s", name);
	else if (read_link(name, "carrier", carrier)[0] != '1') // an interface that is set down has no carrier either
		report_add(r, "uplink", CHECK_FAIL, "set the interface up, and check its cable", "%s is down", name);
	else if (strtoul(mtu, nullptr, 10) < m->node.mtu)
		report_add(r, "uplink", CHECK_FAIL, "raise the MTU of the interface, or lower `mtu` in the configuration",
		           "%s has an MTU of %lu, but `mtu` is %u", name, strtoul(mtu, nullptr, 10), m->node.mtu);
	else
		report_add(r, "uplink", CHECK_OK, nullptr, "%s is up, with an MTU of %lu", name, strtoul(mtu, nullptr, 10));
}

static void check_uplink(struct machine *m, struct report *r)
{
	const struct node_config *node = &m->node;
	const bool has_devices = node->uplink_device[0] != '\0';
	const uint32_t n_links = node->n_links > 0 ? node->n_links : 1;
	const uint32_t n_bad = r->n_bad;
	for (uint32_t i = 0; !has_devices && i < n_links; i++)
		check_link(m, i == 0 ? node->uplink_interface : node->links[i].interface, r);
	uint32_t n_down = r->n_bad - n_bad;
	const bool has_reported = check_running_uplinks(m, &n_down, r);
	for (uint32_t i = 0; has_devices && !has_reported && i < n_links; i++)
		report_add(r, "uplink", CHECK_OK, nullptr, "DPDK drives %s itself",
		           i == 0 ? node->uplink_device : node->links[i].device);
	m->is_cut_off |= n_down == n_links;
	m->has_silent_gateway |= n_down == n_links;
}

static void check_program(struct machine *m, struct report *r)
{
	char mtu[64];
	const char *program = m->program == PROGRAM_MUX ? "ananta-mux" : "ananta-agent";
	const char *name = m->program == PROGRAM_MUX ? m->routes_interface : m->node.tap;
	m->is_running = read_link(name, "mtu", mtu)[0] != '\0';
	m->is_cut_off |= !m->is_running;
	if (m->is_running)
		report_add(r, "program", CHECK_OK, nullptr, "%s is running: its interface %s exists", program, name);
	else if (read_link(m->node.tap, "mtu", mtu)[0] != '\0')
		report_add(r, "program", CHECK_FAIL, "see its log, and check whether `routes` has changed since it started",
		           "%s runs, but its interface %s is missing", program, name);
	else
		report_add(r, "program", CHECK_FAIL, "start it; its log says why it stopped",
		           "%s is not running: its interface %s is missing", program, name);
}

// Reads the number after `word` from the line of a /proc or /sys file that begins with it. Returns false if no line
// does.
static bool read_number(const char *path, const char *word, unsigned long long *ret_number)
{
	char line[256];
	SCOPED_PTR(fclose) FILE *file = fopen(path, "re");
	if (file == nullptr)
		return false;
	while (fgets(line, sizeof line, file) != nullptr)
		if (strncmp(line, word, strlen(word)) == 0) {
			*ret_number = strtoull(line + strlen(word), nullptr, 10);
			return true;
		}
	return false;
}

// NICs that DPDK drives itself need hugepages. All other setups are faster with transparent hugepages
// (common/io/os/pages.h).
static void check_hugepages(struct machine *m, struct report *r)
{
	static const char transparent[] = "/sys/kernel/mm/transparent_hugepage/enabled";
	char line[128] = "";
	unsigned long long n = 0;
	const bool has_card =
		strchr(m->node.uplink_device, ':') != nullptr && strncmp(m->node.uplink_device, "net_", 4) != 0;
	// Without "eal" the program takes none, which works behind an IOMMU.
	const bool needs_hugepages = has_card && (m->node.n_eal_args > 0 || !m->is_running);
	if (needs_hugepages && (!read_number("/proc/meminfo", "HugePages_Total:", &n) || n == 0)) {
		report_add(r, "hugepages", CHECK_FAIL, "sysctl vm.nr_hugepages=1024", "the NIC needs them, and there are none");
		return;
	}
	SCOPED_PTR(fclose) FILE *file = fopen(transparent, "re");
	if (file != nullptr)
		(void)!fgets(line, sizeof line, file);
	if (file == nullptr || strstr(line, "[never]") != nullptr)
		report_add(r, "hugepages", CHECK_WARN, "write `madvise` into /sys/kernel/mm/transparent_hugepage/enabled",
		           "transparent hugepages are off, so lookups in large tables are slower");
	else
		report_add(r, "hugepages", CHECK_OK, nullptr, "%s",
		           needs_hugepages ? "the NIC has them" : "transparent hugepages are available");
}

// Checks that the kernel handles UDP frames of several datagrams (docs/guides/vms.md). Packet sockets and taps gained
// this ability together, so the offloads of a tap show it for both.
static void check_offloads(struct machine *m, struct report *r)
{
	if (m->node.uplink_is_shared) // its containers are behind the machine's port, for which the kernel segments
		return;
	if (!m->is_running) // there is no tap
		return;
	if (!inspect_lacks_offload(m->node.tap, "tx-udp-segmentation"))
		report_add(r, "offloads", CHECK_OK, nullptr, "VMs and containers can keep their offloads");
	else
		report_add(r, "offloads", CHECK_WARN,
		           "in containers: ethtool -K eth0 tx-udp-segmentation off tx-sctp-segmentation off",
		           "this kernel loses UDP frames of several datagrams that containers send");
}

static void check_disk(struct machine *m, struct report *r)
{
	struct statvfs disk;
	const char *dir = m->manager.data_dir;
	if (statvfs(dir, &disk) != 0) {
		if (errno == EACCES)
			report_add(r, "disk", CHECK_FAIL, "run this command as root", "%s: permission denied", dir);
		else
			report_add(r, "disk", CHECK_FAIL, "start ananta-manager, which creates it, or correct `data_dir`",
			           "%s is not there", dir);
		return;
	}
	const unsigned long long left = (unsigned long long)disk.f_bavail * disk.f_frsize;
	if (left < DISK_LEAST_BYTES)
		report_add(r, "disk", CHECK_FAIL, "make room", "%llu MiB are left for %s", left >> 20, dir);
	else
		report_add(r, "disk", CHECK_OK, nullptr, "%llu MiB are left for %s", left >> 20, dir);
}

static void check_bgp_password(struct machine *m, struct report *r)
{
	struct error why;
	if (local_bgp_find_missing_password(&why))
		report_add(r, "bgp", CHECK_FAIL, "give the router the password", "%s", why.text);
}

#define OF(program) (1u << (program))

static const struct {
	unsigned programs; // whose machines need it
	void (*run)(struct machine *m, struct report *r);
} checks[] = {
	{ OF(PROGRAM_MANAGER) | OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_certificate },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_uplink },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_program },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_addresses },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_gateways },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_bgp_password },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_sharing },
	{ OF(PROGRAM_MANAGER), check_listening },
	{ OF(PROGRAM_MANAGER) | OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_managers },
	{ OF(PROGRAM_MANAGER), check_raft_ports },
	{ OF(PROGRAM_AGENT), check_agent },
	{ OF(PROGRAM_MUX) | OF(PROGRAM_AGENT), check_hugepages },
	{ OF(PROGRAM_AGENT), check_offloads },
	{ OF(PROGRAM_MANAGER), check_disk },
};

void local_checks_run(struct machine *m, struct report *r)
{
	for (size_t i = 0; i < countof(checks); i++)
		if ((checks[i].programs & OF(m->program)) != 0)
			checks[i].run(m, r);
	credentials_unref(m->credentials);
	m->credentials = nullptr;
}
