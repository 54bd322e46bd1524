#include "common/dpdk/card/card.h"

#include <stdarg.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/prose.h"
#include "common/base/text.h"
#include "common/packet/mtu.h"

#define VLAN_DRIVER "802.1Q VLAN Support" // of interfaces that the kernel has for VLANs

static void say(struct card_report *r, enum card_line_kind kind, const char *format, ...)
	__attribute__((format(printf, 3, 4)));

static void say(struct card_report *r, enum card_line_kind kind, const char *format, ...)
{
	r->n_missing += kind == CARD_MISSING;
	if (r->n_lines == CARD_LINES_MAX)
		return;
	struct card_line *line = &r->lines[r->n_lines++];
	line->kind = kind;
	va_list args;
	va_start(args, format);
	prose_vformat(line->text, sizeof line->text, format, args);
	va_end(args);
}

static uint32_t least(uint32_t a, uint32_t b)
{
	return a < b ? a : b;
}

// ---- what holds for an interface, whoever drives the card

// The program gives the node's address to a tap of its own, and takes what comes for all others.
static void check_addresses(struct card_report *r, const struct card_link *link, const struct card_program *program)
{
	if (link->addresses[0] != '\0')
		say(r, CARD_WARNING,
		    "%s has addresses of this machine (%s). %s takes over the interface, so they are unreachable while the "
		    "program runs. Log in through another interface",
		    link->name, link->addresses, program->name);
	if (link->master[0] != '\0')
		say(r, CARD_MISSING, "%s belongs to %s, which would get no more packets from it: `ip link set %s nomaster`",
		    link->name, link->master, link->name);
}

static void check_mtu(struct card_report *r, const struct card_link *link, const struct card_program *program)
{
	if (link->mtu > MTU_STANDARD_MAX) {
		r->mtu = least(link->mtu, MTU_MAX);
		say(r, CARD_FACT, "jumbo frames: \"mtu\" is %u. Lower it if a link between muxes and hosts carries less",
		    r->mtu);
		return;
	}
	// An interface on top of another one names a limit of its own, but cannot rise above the MTU that it has inherited.
	const bool is_stacked = strcmp(link->driver, VLAN_DRIVER) == 0 || strcmp(link->driver, "macvlan") == 0;
	const uint32_t mtu_max = is_stacked ? link->mtu : link->mtu_max;
	if (mtu_max == 0 || mtu_max >= program->mtu)
		return;
	r->mtu = mtu_max;
	if (mtu_max < program->mtu_min)
		say(r, CARD_WARNING,
		    "%s carries packets of %u bytes at most. Packets to DIPs have one more header: below %u bytes, those of "
		    "1500 bytes are fragmented or refused",
		    link->name, mtu_max, program->mtu_min);
}

// ---- an interface

// Drivers that run programs of XDP themselves, which DPDK's AF_XDP needs: as `ethtool -i` names them, of Linux 6.1 on. The kernel says so itself only
// from 6.3 on.
static bool has_native_xdp(const char *driver)
{
	static const char *const drivers[] = { "atlantic", "bnxt_en",    "ena", "gve",   "hv_netvsc", "i40e",
		                                   "ice",      "igb",        "igc", "ixgbe", "ixgbevf",   "mana",
		                                   "mlx4_en",  "mlx5_core",  "nfp", "qede",  "sfc",       "st_gmac",
		                                   "tun",      "virtio_net", "vif" };
	for (size_t i = 0; i < countof(drivers); i++)
		if (strcmp(driver, drivers[i]) == 0)
			return true;
	return false;
}

struct card_choice card_choose(const struct card_facts *facts, uint32_t mtu, uint32_t n_queues)
{
	const struct card_link *link = &facts->link;
	const uint32_t xdp_mtu = least(mtu_class_of(mtu).mtu_max, MTU_XDP_MAX);
	const uint32_t longest = mtu > link->mtu ? mtu : link->mtu;
	const uint32_t n_xdp_queues = least(link->n_queues, link->n_combined_max);
	struct card_choice c = { .driver = "af_packet" };
	if (longest > xdp_mtu) {
		text_format(c.why, sizeof c.why, "the MTU is %u, and AF_XDP would take at most %u", longest, xdp_mtu);
	} else if (strcmp(link->driver, "veth") == 0) {
		text_copy(c.why, sizeof c.why, "it is faster than AF_XDP on a veth");
	} else if (strcmp(link->driver, "bonding") == 0) {
		text_copy(c.why, sizeof c.why, "AF_XDP gets no packets on a bond");
	} else if (!facts->machine.has_af_xdp) {
		text_copy(c.why, sizeof c.why, "this machine has no AF_XDP (the kernel, or DPDK's driver for it)");
	} else if (!has_native_xdp(link->driver)) {
		text_format(c.why, sizeof c.why, "AF_XDP needs native XDP, which the driver %s is not known to have",
		            link->driver);
	} else if (n_queues > n_xdp_queues) {
		text_format(c.why, sizeof c.why,
		            "AF_XDP needs a queue for each of %u workers, and the interface has %u (ethtool -l)", n_queues,
		            n_xdp_queues);
	} else {
		c.driver = "af_xdp";
		text_format(c.why, sizeof c.why, "the driver %s has native XDP", link->driver);
	}
	return c;
}

static void check_driver(struct card_report *r, const struct card_facts *f, const struct card_program *program)
{
	const struct card_choice c = card_choose(f, r->mtu != 0 ? r->mtu : program->mtu, 1);
	r->driver = c.driver;
	say(r, CARD_FACT, "driven by %s: %s", strcmp(c.driver, "af_xdp") == 0 ? "AF_XDP" : "AF_PACKET", c.why);
	if (strcmp(f->link.driver, VLAN_DRIVER) == 0)
		say(r, CARD_FACT,
		    "this is the kernel's interface for a VLAN. If nothing else uses the NIC, it is faster to name the NIC's "
		    "own interface and set \"vlan\"");
}

static void say_queues(struct card_report *r, uint32_t n)
{
	if (n > 1)
		say(r, CARD_FACT, "queues: one for each worker, up to %u", n);
	else
		say(r, CARD_FACT, "queues: 1, for one worker");
}

// AF_XDP's queues are those that the interface has now; AF_PACKET spreads by itself.
static void check_interface_queues(struct card_report *r, const struct card_link *link,
                                   const struct card_program *program)
{
	if (strcmp(r->driver, "af_packet") == 0) {
		say_queues(r, program->n_workers_max);
		return;
	}
	const uint32_t n_max = least(link->n_combined_max, program->n_workers_max);
	const uint32_t n = least(link->n_queues, n_max);
	say_queues(r, n);
	if (n < n_max)
		say(r, CARD_FACT, "more workers need more queues: `ethtool -L %s combined N`, up to %u", link->name, n_max);
}

static void check_interface(struct card_report *r, const struct card_facts *f, const struct card_program *program)
{
	const struct card_link *link = &f->link;
	if (!link->exists) {
		say(r, CARD_MISSING,
		    "there is no interface %s. `ip link` lists them; a NIC that has none is named by its PCI address (`lspci`)",
		    link->name);
		return;
	}
	if (!link->is_ethernet) {
		say(r, CARD_MISSING, "%s is not an Ethernet interface", link->name);
		return;
	}
	r->has_uplink = true;
	text_copy(r->interface, sizeof r->interface, link->name);
	say(r, CARD_FACT, "interface %s: %s, MTU %u, %s, %u receive queue%s", link->name, link->driver, link->mtu,
	    !link->is_up        ? "down (the program sets it up)"
	    : link->has_carrier ? "up"
	                        : "up, without a carrier",
	    link->n_queues, link->n_queues == 1 ? "" : "s");
	check_mtu(r, link, program);
	check_driver(r, f, program);
	check_interface_queues(r, link, program);
	check_addresses(r, link, program);
	if (link->is_up && !link->has_carrier)
		say(r, CARD_WARNING, "%s has no carrier: is there a cable, and is the other end up?", link->name);
	if (strcmp(link->driver, "veth") == 0 && program->n_workers_max > 1)
		say(r, CARD_FACT,
		    "several workers need complete checksums from the other end of a veth: `ethtool -K PEER tx off`");
	if (f->pci.dpdk_driver[0] != '\0')
		say(r, CARD_FACT,
		    "DPDK has its own driver for this NIC (%s), which is many times faster: `%s --probe %s` lists the "
		    "requirements",
		    f->pci.dpdk_driver, program->name, f->pci.address);
}

// ---- a PCI card

bool card_is_bound(const struct card_pci *pci)
{
	static const char *const for_programs[] = { "vfio-pci", "uio_pci_generic", "igb_uio" };
	for (uint32_t i = 0; i < countof(for_programs); i++)
		if (strcmp(pci->kernel_driver, for_programs[i]) == 0)
			return true;
	return false;
}

static void check_iommu(struct card_report *r, const struct card_pci *pci, const struct card_machine *machine)
{
	if (strcmp(pci->module, "vfio-pci") != 0 || (card_is_bound(pci) && strcmp(pci->kernel_driver, "vfio-pci") != 0))
		return; // UIO does without
	if (!pci->has_iommu && machine->allows_no_iommu)
		say(r, CARD_WARNING, "without an IOMMU the NIC can write to all of the machine's memory");
	else if (!pci->has_iommu)
		say(r, CARD_MISSING,
		    "no IOMMU: turn on VT-d or AMD-Vi in the firmware's setup, and on Intel boot with intel_iommu=on");
	if (!pci->has_iommu && pci->takes_uio)
		say(r, CARD_FACT,
		    "a machine without an IOMMU, like most VMs, can still drive this NIC: `driverctl set-override %s "
		    "uio_pci_generic`",
		    pci->address);
	if (pci->neighbor[0] != '\0')
		say(r, CARD_MISSING,
		    "%s is in the same IOMMU group, and vfio assigns only whole groups: `driverctl set-override %s vfio-pci`, "
		    "too",
		    pci->neighbor, pci->neighbor);
}

static void check_binding(struct card_report *r, const struct card_facts *f)
{
	const struct card_pci *pci = &f->pci;
	if (pci->module[0] == '\0') {
		if (pci->kernel_driver[0] == '\0')
			say(r, CARD_MISSING, "the NIC also needs its kernel driver, but none is bound: `lspci -k -s %s` names it",
			    pci->address);
		return;
	}
	if (!card_is_bound(pci) && !f->machine.has_module)
		say(r, CARD_MISSING, "this kernel has no module %s, which hands NICs to programs", pci->module);
	else if (!card_is_bound(pci))
		say(r, CARD_MISSING, "the NIC is bound to %s and must be bound to %s: `driverctl set-override %s %s`",
		    pci->kernel_driver[0] != '\0' ? pci->kernel_driver : "no driver", pci->module, pci->address, pci->module);
	check_iommu(r, pci, &f->machine);
}

static void check_pci(struct card_report *r, const struct card_facts *f, const struct card_program *program)
{
	const struct card_pci *pci = &f->pci;
	if (!pci->exists) {
		say(r, CARD_MISSING, "there is no PCI device %s; `lspci -D` lists them", pci->address);
		return;
	}
	if (!pci->is_network) {
		say(r, CARD_MISSING, "PCI device %s is not a NIC", pci->address);
		return;
	}
	if (pci->dpdk_driver[0] == '\0') {
		say(r, CARD_MISSING,
		    "no DPDK driver on this machine supports the NIC %s (%04x:%04x). Name its interface, which the kernel "
		    "drives: `%s --probe %s`",
		    pci->address, pci->vendor, pci->device, program->name,
		    pci->interface[0] != '\0' ? pci->interface : "INTERFACE");
		return;
	}
	r->has_uplink = true;
	text_copy(r->device, sizeof r->device, pci->address);
	say(r, CARD_FACT, "card %s (%04x:%04x), driven by DPDK's driver %s%s", pci->address, pci->vendor, pci->device,
	    pci->dpdk_driver, pci->module[0] == '\0' ? ", beside the kernel's" : "");
	if (f->link.n_combined_max > 1 || program->n_workers_max == 1)
		say_queues(r, least(f->link.n_combined_max, program->n_workers_max));
	else
		say(r, CARD_FACT, "queues: one for each worker; the driver reports its maximum at the start");
	if (f->link.exists) {
		check_addresses(r, &f->link, program);
		check_mtu(r, &f->link, program);
	}
	check_binding(r, f);
	if (pci->firmware[0] != '\0')
		say(r, CARD_WARNING, "%s looks for firmware that this machine does not have: %s", pci->dpdk_driver,
		    pci->firmware);
	if (f->machine.free_hugepages_mb < CARD_MEMORY_MB)
		say(r, CARD_MISSING,
		    "hugepages: %u MB are free and %u are needed: `sysctl vm.nr_hugepages=%u`, and the same in /etc/sysctl.d",
		    f->machine.free_hugepages_mb, CARD_MEMORY_MB, CARD_MEMORY_MB / 2);
}

void card_check(const struct card_facts *facts, const struct card_program *program, struct card_report *ret_report)
{
	memset(ret_report, 0, sizeof *ret_report);
	if (facts->is_pci)
		check_pci(ret_report, facts, program);
	else
		check_interface(ret_report, facts, program);
}
