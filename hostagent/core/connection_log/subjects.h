// The subjects of the connection log: whose connections it records, and under which names.
//
// A subject is a local DIP, alone or with one of its VIPs. It never changes. A table, a flow and a queued line each
// hold a reference, so a connection ends under the names that it had, even if its addresses have a new owner by then.
// Cost: a table is built for each configuration, but only while a VIP or a tenant of the host asks for the log.
// Threads: the control thread creates and frees everything. Any thread may take and drop references.
#pragma once

#include <stdatomic.h>

#include "hostagent/core/config/config.h"

constexpr uint32_t LOG_QUEUE_RESERVE = 4096; // lines of each queue that are divided among the tenants

struct log_tenant {
	char name[NAME_BYTES];
	struct log_tenant *next;
	uint32_t n_subjects;
	atomic_uint n_guaranteed; // so many of its lines find room in a queue, whatever the others send
	atomic_uint n_queued;
	atomic_uint_fast64_t n_dropped; // lines that were left out since the writer last looked
	uint64_t n_unreported; // only for the writer: lines that were left out, of which the files do not tell yet
};

struct log_names {
	struct addr_ref vip; // the DIP again, if the subject has no VIP
	struct addr_ref dip;
	struct ip_addr vip_addr;
	char tenant[NAME_BYTES];
	char vm[NAME_BYTES]; // these three may be empty
	char network[NAME_BYTES];
	char vip_name[VIP_NAME_BYTES];
	bool as_is; // the VIP is a floating IP that the VM has on its interface
	struct prefix_swap to_vm; // from DIPs to the private addresses of the network
};

struct log_subject {
	struct log_names names;
	struct log_tenant *tenant;
	struct log_subject *next;
	atomic_uint n_users;
};

// The subjects of one configuration.
struct log_table {
	uint32_t n;
	struct log_subject *items[]; // ascending by VIP and DIP
};

// All subjects that are still in use, and their tenants. A zeroed one is empty. New items go to the front of the lists.
struct log_subjects {
	struct log_subject *first;
	struct log_tenant *tenants;
};

// Builds the table for a configuration that was made from `store`. It shares unchanged subjects with `previous`, which
// may be NULL. *ret_table is NULL if nothing asks for the log. Returns ERR_NO_MEMORY if out of memory.
NODISCARD int log_table_create(struct log_subjects *all, const struct store *store, const struct agent_config *c,
                               const struct log_table *previous, struct log_table **ret_table);
void log_table_destroy(struct log_table *t);

// Returns the subject with exactly this VIP and DIP, or NULL. `t` may be NULL.
struct log_subject *log_table_lookup(const struct log_table *t, struct addr_ref vip, struct addr_ref dip);

// Frees the subjects and tenants that nothing uses any more. The writer must not be running.
void log_subjects_sweep(struct log_subjects *all);
// Frees all subjects and tenants, whether in use or not.
void log_subjects_fini(struct log_subjects *all);

// These two accept NULL. The first returns its argument.
static inline struct log_subject *log_subject_ref(struct log_subject *s)
{
	if (s != nullptr)
		atomic_fetch_add_explicit(&s->n_users, 1, memory_order_relaxed);
	return s;
}

static inline void log_subject_unref(struct log_subject *s)
{
	if (s != nullptr)
		atomic_fetch_sub_explicit(&s->n_users, 1, memory_order_release);
}
