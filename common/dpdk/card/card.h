// How a mux or agent would drive a card as its uplink, and what is missing for that: `--probe INTERFACE|PCI`.
//
// An interface of the kernel is driven by AF_XDP or AF_PACKET, as card_choose decides; a PCI card by DPDK's own driver for it. Pure: facts in
// (card_facts.h reads them), sentences and the uplink's part of the configuration out. Nothing here knows the machine.
#pragma once

#include <stdint.h>

#define CARD_NAME_BYTES 32
#define CARD_TEXT_BYTES 512
#define CARD_LINES_MAX 16

// Hugepages for a program that drives a card: what `-m` of "eal" is given, as in docs/guides/nics.md.
#define CARD_MEMORY_MB 1024u

// A PCI device. Where `address` is "" there is none.
struct card_pci {
	char address[CARD_NAME_BYTES]; // "0000:3b:00.0"
	uint16_t vendor;
	uint16_t device;
	bool exists;
	bool is_network;
	char kernel_driver[CARD_NAME_BYTES]; // that has it now; "": none
	char interface[16]; // of the kernel's driver
	char dpdk_driver[CARD_NAME_BYTES]; // that knows it; "": none of those installed
	char module
		[CARD_NAME_BYTES]; // of the kernel, which hands it to DPDK ("vfio-pci"); "": DPDK's driver works beside the kernel's
	bool takes_uio; // uio_pci_generic does, too, which needs no IOMMU
	char firmware[96]; // that DPDK's driver looks for and the machine has not; "": nothing is missing
	bool has_iommu;
	char neighbor[CARD_NAME_BYTES]; // of its IOMMU group, which the kernel's own driver has; "": none
	uint32_t n_neighbors; // of that kind
};

// Returns true if the NIC is bound to a driver that hands it to programs, such as vfio-pci.
bool card_is_bound(const struct card_pci *pci);

// An interface of the kernel.
struct card_link {
	char name[CARD_NAME_BYTES]; // longer than any interface has it: one that is too long is not cut to that of another
	bool exists;
	bool is_ethernet;
	bool is_up;
	bool has_carrier;
	char driver[CARD_NAME_BYTES]; // of the kernel: "ixgbe", "veth", "bonding"
	char master[16]; // the bridge or bond that it belongs to; "": none
	char addresses[160]; // but link-local ones: "10.0.0.5/24, 2001:db8::5/64"; "": none
	uint32_t mtu;
	uint32_t mtu_max; // 0: not known
	uint32_t n_queues; // for receiving, now
	uint32_t n_combined_max; // that send, too; AF_XDP and DPDK use these
};

struct card_machine {
	bool has_af_xdp; // the kernel, and DPDK's driver for it
	bool has_module; // card_pci.module is loaded, or can be
	bool allows_no_iommu; // vfio's enable_unsafe_noiommu_mode, which kernels of distributions mostly leave out
	uint32_t free_hugepages_mb;
	uint32_t available_mb; // of ordinary memory
};

struct card_facts {
	bool is_pci; // asked for by its PCI address, else by its interface
	struct card_pci pci; // of an interface, too, when it belongs to a card
	struct card_link link; // of a PCI card, too, when it has one
	struct card_machine machine;
};

struct card_program {
	const char *name; // "ananta-mux"
	uint32_t n_workers_max;
	uint32_t mtu; // of the uplink, where the configuration has none
	uint32_t mtu_min; // with which VMs of 1500 bytes are served
};

enum card_line_kind {
	CARD_FACT,
	CARD_WARNING, // it works, but something suffers
	CARD_MISSING, // it does not work until this is done
};

struct card_line {
	enum card_line_kind kind;
	char text[CARD_TEXT_BYTES];
};

struct card_report {
	uint32_t n_lines;
	struct card_line lines[CARD_LINES_MAX];
	uint32_t n_missing; // lines of that kind
	bool has_uplink; // there is a way; what follows goes into the configuration
	char interface[16]; // "": device
	const char *driver; // that "auto" chooses for the interface: "af_xdp", "af_packet"
	char device[CARD_NAME_BYTES];
	uint32_t mtu; // 0: as the configuration has it by default
};

struct card_choice {
	const char *driver; // "af_xdp" or "af_packet"
	char why[160];
};

// Resolves "driver": "auto" for an interface. Returns the fastest driver that works with this `mtu` and this many
// receive queues, and the reason.
struct card_choice card_choose(const struct card_facts *facts, uint32_t mtu, uint32_t n_queues);

// Evaluates whether the program can use the NIC as its uplink. The report has the facts, warnings and missing
// prerequisites, and the uplink's configuration.
void card_check(const struct card_facts *facts, const struct card_program *program, struct card_report *ret_report);
