#include "common/dpdk/card/card_facts.h"

#include <arpa/inet.h>
#include <errno.h>
#include <glob.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/base/prose.h"
#include "common/base/text.h"
#include "common/dpdk/card/card_drivers.h"
#include "common/dpdk/ethtool.h"
#include "common/io/netlink/netlink.h"
#include "common/io/os/pci_address.h"
#include "common/io/os/scoped.h"

#define PCI_DEVICES "/sys/bus/pci/devices/"
#define NETWORK_CLASS 0x02 // PCI's base class

enum { PATH_BYTES = 512 };

// ---- files

static const char *last_part(const char *path)
{
	const char *slash = strrchr(path, '/');
	return slash != nullptr ? slash + 1 : path;
}

uint64_t card_read_number(const char *path)
{
	char text[32] = "";
	SCOPED_PTR(fclose) FILE *f = fopen(path, "re");
	if (f == nullptr || fgets(text, sizeof text, f) == nullptr)
		return 0;
	return strtoull(text, nullptr, 0); // "0x8086" and "512"
}

static bool file_has(const char *path, const char *word)
{
	char line[1024];
	SCOPED_PTR(fclose) FILE *f = fopen(path, "re");
	while (f != nullptr && fgets(line, sizeof line, f) != nullptr)
		if (strstr(line, word) != nullptr)
			return true;
	return false;
}

// Reads the last component of a symbolic link's target, or "" if there is no such link.
static void read_link_name(const char *path, char *name, size_t size)
{
	char target[PATH_BYTES];
	ssize_t n = readlink(path, target, sizeof target - 1);
	name[0] = '\0';
	if (n <= 0)
		return;
	target[n] = '\0';
	text_copy(name, size, last_part(target));
}

// ---- the NIC

static void path_of(char *path, const char *root, const char *address, const char *file)
{
	text_format(path, PATH_BYTES, "%s" PCI_DEVICES "%s/%s", root, address, file);
}

static void read_interface(const char *root, struct card_pci *pci)
{
	static const char *const places[] = { "net/*", "virtio*/net/*" };
	for (uint32_t i = 0; i < 2 && pci->interface[0] == '\0'; i++) {
		char pattern[PATH_BYTES];
		glob_t found;
		path_of(pattern, root, pci->address, places[i]);
		if (glob(pattern, 0, nullptr, &found) != 0)
			continue;
		text_copy(pci->interface, sizeof pci->interface, last_part(found.gl_pathv[0]));
		globfree(&found);
	}
}

static void read_driver(const char *root, const char *address, char name[CARD_NAME_BYTES])
{
	char path[PATH_BYTES];
	path_of(path, root, address, "driver");
	read_link_name(path, name, CARD_NAME_BYTES);
}

// Returns true if this driver keeps vfio from opening an IOMMU group. No kernel driver may have a device of the group,
// but bridges do no harm.
static bool blocks_vfio(const char *driver)
{
	return driver[0] != '\0' && strcmp(driver, "vfio-pci") != 0 && strcmp(driver, "pcieport") != 0 &&
	       strcmp(driver, "pci-stub") != 0;
}

static void read_iommu_group(const char *root, struct card_pci *pci)
{
	char pattern[PATH_BYTES];
	char driver[CARD_NAME_BYTES];
	glob_t members;
	path_of(pattern, root, pci->address, "iommu_group/devices/*");
	if (glob(pattern, 0, nullptr, &members) != 0)
		return;
	pci->has_iommu = true;
	for (size_t i = 0; i < members.gl_pathc; i++) {
		const char *address = last_part(members.gl_pathv[i]);
		read_driver(root, address, driver);
		if (strcmp(address, pci->address) == 0 || !blocks_vfio(driver))
			continue;
		text_copy(pci->neighbor, sizeof pci->neighbor, address);
		pci->n_neighbors++;
	}
	globfree(&members);
}

static void read_pci(const char *root, struct card_pci *pci)
{
	char path[PATH_BYTES];
	path_of(path, root, pci->address, "vendor");
	if (access(path, F_OK) != 0)
		return;
	pci->exists = true;
	pci->vendor = (uint16_t)card_read_number(path);
	path_of(path, root, pci->address, "device");
	pci->device = (uint16_t)card_read_number(path);
	path_of(path, root, pci->address, "class");
	pci->is_network = card_read_number(path) >> 16 == NETWORK_CLASS;
	read_driver(root, pci->address, pci->kernel_driver);
	read_interface(root, pci);
	read_iommu_group(root, pci);
	card_drivers_find(root, pci);
}

// ---- the interface

static void append_address(char *text, size_t size, const struct ifaddrs *a)
{
	char address[INET6_ADDRSTRLEN];
	const bool is_ip6 = a->ifa_addr->sa_family == AF_INET6;
	const void *bytes = is_ip6 ? (const void *)&((const struct sockaddr_in6 *)(const void *)a->ifa_addr)->sin6_addr
	                           : (const void *)&((const struct sockaddr_in *)(const void *)a->ifa_addr)->sin_addr;
	if (is_ip6 && IN6_IS_ADDR_LINKLOCAL((const struct in6_addr *)bytes))
		return; // every interface has one
	if (inet_ntop(a->ifa_addr->sa_family, bytes, address, sizeof address) == nullptr)
		return;
	prose_append(text, size, "%s%s", text[0] != '\0' ? ", " : "", address);
}

static void read_addresses(struct card_link *link)
{
	struct ifaddrs *all;
	if (getifaddrs(&all) != 0)
		return;
	for (const struct ifaddrs *a = all; a != nullptr; a = a->ifa_next) {
		if (a->ifa_addr == nullptr || strcmp(a->ifa_name, link->name) != 0 ||
		    (a->ifa_addr->sa_family != AF_INET && a->ifa_addr->sa_family != AF_INET6))
			continue;
		append_address(link->addresses, sizeof link->addresses, a);
	}
	freeifaddrs(all);
}

// Reads the facts of an interface. Writes the PCI address of its NIC to `bus`, or "" if it has none.
static void read_link(struct card_link *link, char bus[CARD_NAME_BYTES])
{
	struct netlink *nl;
	struct netlink_link l;
	struct ethtool_facts ethtool;
	if (netlink_open(&nl, nullptr) != 0)
		return;
	link->exists = netlink_get_link(nl, link->name, &l, nullptr) == 0;
	netlink_close(nl);
	if (!link->exists)
		return;
	link->is_ethernet = l.is_ethernet;
	link->is_up = l.is_up;
	link->has_carrier = l.has_carrier;
	link->mtu = l.mtu;
	link->mtu_max = l.mtu_max;
	char master[IF_NAMESIZE];
	if (l.master_index != 0 && if_indextoname(l.master_index, master) != nullptr)
		text_copy(link->master, sizeof link->master, master);
	read_addresses(link);
	ethtool_read(link->name, &ethtool);
	text_copy(link->driver, sizeof link->driver, ethtool.driver[0] != '\0' ? ethtool.driver : "unknown driver");
	text_copy(bus, CARD_NAME_BYTES, ethtool.bus);
	link->n_queues = ethtool.n_queues;
	link->n_combined_max = ethtool.n_combined_max;
}

// ---- the machine

static bool has_af_xdp(const char *root)
{
	SCOPED_FD const int fd = socket(AF_XDP, SOCK_RAW | SOCK_CLOEXEC, 0);
	if (fd < 0 && errno == EAFNOSUPPORT)
		return false;
	return card_drivers_has(root, "net_af_xdp");
}

static bool has_module(const char *root, const char *name)
{
	static const char *const lists[] = { "dep", "builtin" };
	char path[PATH_BYTES];
	char word[CARD_NAME_BYTES + 8];
	struct utsname kernel;
	text_format(path, sizeof path, "%s/sys/bus/pci/drivers/%s", root, name);
	bool has = access(path, F_OK) == 0;
	text_format(word, sizeof word, "/%s.ko", name);
	for (uint32_t i = 0; i < 2 && !has && uname(&kernel) == 0; i++) {
		text_format(path, sizeof path, "%s/lib/modules/%s/modules.%s", root, kernel.release, lists[i]);
		has = file_has(path, word);
	}
	return has;
}

static uint32_t free_hugepages_mb(const char *root)
{
	char path[PATH_BYTES];
	glob_t sizes;
	uint64_t n_kb = 0;
	text_format(path, sizeof path, "%s/sys/kernel/mm/hugepages/hugepages-*kB", root);
	if (glob(path, 0, nullptr, &sizes) != 0)
		return 0;
	for (size_t i = 0; i < sizes.gl_pathc; i++) {
		text_format(path, sizeof path, "%s/free_hugepages", sizes.gl_pathv[i]);
		n_kb += card_read_number(path) * strtoull(strrchr(sizes.gl_pathv[i], '-') + 1, nullptr, 10);
	}
	globfree(&sizes);
	return (uint32_t)(n_kb >> 10);
}

static uint32_t available_mb(const char *root)
{
	static const char field[] = "MemAvailable:";
	char path[PATH_BYTES];
	char line[128];
	uint64_t n_kb = 0;
	text_format(path, sizeof path, "%s/proc/meminfo", root);
	SCOPED_PTR(fclose) FILE *f = fopen(path, "re");
	if (f == nullptr)
		return 0;
	while (fgets(line, sizeof line, f) != nullptr)
		if (strncmp(line, field, strlen(field)) == 0)
			n_kb = strtoull(line + strlen(field), nullptr, 10);
	return (uint32_t)(n_kb >> 10);
}

static void read_machine(const char *root, const char *module, struct card_machine *machine)
{
	char path[PATH_BYTES];
	machine->has_af_xdp = has_af_xdp(root);
	machine->has_module = has_module(root, module);
	text_format(path, sizeof path, "%s/sys/module/vfio/parameters/enable_unsafe_noiommu_mode", root);
	machine->allows_no_iommu = file_has(path, "Y");
	machine->free_hugepages_mb = free_hugepages_mb(root);
	machine->available_mb = available_mb(root);
}

void card_facts_read(const char *root, const char *what, struct card_facts *ret_facts)
{
	struct card_facts *f = ret_facts;
	char bus[CARD_NAME_BYTES] = "";
	memset(f, 0, sizeof *f);
	f->is_pci = pci_address_parse(what, f->pci.address);
	if (f->is_pci) {
		read_pci(root, &f->pci);
		text_copy(f->link.name, sizeof f->link.name, f->pci.interface);
	} else {
		text_format(f->link.name, sizeof f->link.name, "%s", what);
	}
	if (f->link.name[0] != '\0')
		read_link(&f->link, bus);
	if (!f->is_pci && pci_address_parse(bus, f->pci.address))
		read_pci(root, &f->pci);
	read_machine(root, f->pci.module, &f->machine);
}

void card_facts_read_interface(const char *interface, struct card_facts *ret_facts)
{
	char bus[CARD_NAME_BYTES];
	*ret_facts = (struct card_facts){ .machine.has_af_xdp = has_af_xdp("") };
	text_copy(ret_facts->link.name, sizeof ret_facts->link.name, interface);
	read_link(&ret_facts->link, bus);
}
