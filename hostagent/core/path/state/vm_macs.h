// Which MACs the VMs really have: noted by the worker where it looks at odd frames, read by the control thread, which has the MAC of a VM that
// was attached without one, and the word for an operator who gave another.
//
// It keeps the first other MAC that a frame had since the VM last used the configured one. Only the first, so that a VM that makes up MACs makes
// no work. Such a VM is asked in each round, as is one whose MAC is unknown. A VM may also change its MAC and send nothing, so one that has only
// received for VM_MACS_DEAF rounds is asked, too.
// Threads: one writer and any readers; vm_macs_forget for ports that the worker does not have.
#pragma once

#include <stdint.h>
#include <string.h>

#include "common/packet/headers.h"
#include "hostagent/core/config/config.h"

struct vm_macs {
	uint32_t n_notes; // rises with the first note of another MAC, unless the VM has used the configured one
	uint64_t others[AGENT_PORTS_MAX]; // 0: none
	bool has_spoken[AGENT_PORTS_MAX];
	bool was_changed[AGENT_PORTS_MAX]; // the configured one, while the VM was there
	uint8_t n_asked[AGENT_PORTS_MAX]; // for its MAC, without an answer from the right one
	struct vm_traffic {
		uint64_t rx_packets; // at the end of the last round
		uint64_t tx_packets;
		uint32_t n_deaf; // rounds in which the VM got packets, since it last sent one or was asked
	} traffic[AGENT_PORTS_MAX]; // the worker's alone
};

#define VM_MACS_ASKED 3
#define VM_MACS_DEAF 3

// Writes an ARP request or a neighbor solicitation, which a VM answers if it has the address. Returns its bytes.
uint32_t vm_macs_write_probe(const struct agent_config *c, uint16_t port, const struct ip_addr *addr, uint8_t *frame);

// Writes this round's ARP request or neighbor solicitation for the DIP into `frame`, which has ND_FRAME_BYTES_MAX.
// Returns its length, or 0 if none is due.
uint32_t vm_macs_write_query(const struct vm_macs *m, const struct agent_config *c, const struct agent_dip *dip,
                             const struct mac *configured, uint8_t *frame);

// Ends a round for the port, once its queries are sent. The port's counters rx_packets and tx_packets count packets
// from the VM and to it.
void vm_macs_end_round(struct vm_macs *m, uint16_t port, uint32_t n_questions, uint64_t rx_packets,
                       uint64_t tx_packets);

// Records that the VM has used another MAC than the configured one, unless one is already recorded.
static inline void vm_macs_note_other(struct vm_macs *m, uint16_t port, const struct mac *mac)
{
	uint64_t value = 0;
	memcpy(&value, mac, sizeof *mac);
	if (__atomic_load_n(&m->others[port], __ATOMIC_RELAXED) != 0 || (mac->bytes[0] & 1) != 0 || value == 0)
		return;
	__atomic_store_n(&m->n_asked[port], 0, __ATOMIC_RELAXED);
	__atomic_store_n(&m->others[port], value, __ATOMIC_RELAXED);
	m->n_notes += !__atomic_load_n(&m->has_spoken[port], __ATOMIC_RELAXED);
}

// Records that the VM has used its configured MAC, and forgets any other.
static inline void vm_macs_note_own(struct vm_macs *m, uint16_t port)
{
	__atomic_store_n(&m->has_spoken[port], true, __ATOMIC_RELAXED);
	__atomic_store_n(&m->others[port], 0, __ATOMIC_RELAXED);
}

static inline void vm_macs_forget(struct vm_macs *m, uint16_t port)
{
	__atomic_store_n(&m->others[port], 0, __ATOMIC_RELAXED);
	__atomic_store_n(&m->has_spoken[port], false, __ATOMIC_RELAXED);
	__atomic_store_n(&m->was_changed[port], false, __ATOMIC_RELAXED);
	__atomic_store_n(&m->n_asked[port], 0, __ATOMIC_RELAXED);
}

// Records that the VM at an open port was attached with another MAC, and forgets the port's earlier notes.
static inline void vm_macs_change(struct vm_macs *m, uint16_t port)
{
	vm_macs_forget(m, port);
	__atomic_store_n(&m->was_changed[port], true, __ATOMIC_RELAXED);
}

// Returns true if a VM with a configured MAC should be asked which one it really has.
static inline bool vm_macs_is_doubtful(const struct vm_macs *m, uint16_t port)
{
	return __atomic_load_n(&m->others[port], __ATOMIC_RELAXED) != 0 ||
	       (__atomic_load_n(&m->was_changed[port], __ATOMIC_RELAXED) &&
	        !__atomic_load_n(&m->has_spoken[port], __ATOMIC_RELAXED));
}

static inline void vm_macs_note_asked(struct vm_macs *m, uint16_t port)
{
	if (m->n_asked[port] < VM_MACS_ASKED)
		__atomic_store_n(&m->n_asked[port], m->n_asked[port] + 1, __ATOMIC_RELAXED);
}

// Returns true if the VM was asked for its MAC in VM_MACS_ASKED rounds, so that it has had some seconds to answer.
static inline bool vm_macs_was_asked(const struct vm_macs *m, uint16_t port)
{
	return __atomic_load_n(&m->n_asked[port], __ATOMIC_RELAXED) == VM_MACS_ASKED;
}

// Gets a MAC that the VM may have in place of the configured one. Returns false if there is none, or the configured one
// was heard since.
static inline bool vm_macs_other(const struct vm_macs *m, uint16_t port, struct mac *ret_mac)
{
	const uint64_t value = __atomic_load_n(&m->others[port], __ATOMIC_RELAXED);
	if (value == 0)
		return false;
	memcpy(ret_mac, &value, sizeof *ret_mac);
	return true;
}
