// Leases that have ended, for whoever asks later who had a port: a ring, oldest first, by the time at which they ended.
//
// Replicated. An entry is forgotten when it is older than the retention of the append that comes next, or when the ring is full
// and another one needs its place. Cost: append O(1); a lookup reads the whole ring, about a millisecond.
// Threads: one owner. Memory: 64 bytes an entry, in pages that copies share. All 0 is an empty log.
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/model/lease.h"

#define SNAT_LOG_CAPACITY 262144
#define SNAT_LOG_PAGE 1024 // entries
#define SNAT_LOG_PAGES (SNAT_LOG_CAPACITY / SNAT_LOG_PAGE + 1) // so that the two ends never meet in one page

struct snat_log_page;

struct snat_log {
	uint32_t first; // index of the oldest entry
	uint32_t n;
	uint64_t n_forgotten; // by this replica; with an index it gives a place that stays valid
	uint64_t forgot_ms; // when the last one that was forgotten had ended; 0: none was
	struct snat_log_page *pages[SNAT_LOG_PAGES];
};

// A copy that any thread may read while the original grows. The owner of the original ends it.
void snat_log_share(const struct snat_log *log, struct snat_log *ret_copy);
void snat_log_fini(struct snat_log *log);

// A lease that ended not before any other one did; what ended more than retention_ms before it is forgotten.
NODISCARD int snat_log_append(struct snat_log *log, const struct lease *ended, uint64_t retention_ms);

// Forgets the leases that had ended by then.
void snat_log_forget_until(struct snat_log *log, uint64_t ended_ms);

// Extends the last entry if `ended` continues it. No copy may have been made since that entry was appended.
bool snat_log_join(struct snat_log *log, const struct lease *ended);

// The i-th, oldest first; i < n.
const struct lease *snat_log_at(const struct snat_log *log, uint32_t i);

// Appends the leases that held a port (0: any) of the VIP (unspecified: any) at that time.
// Of a port it appends only the range that holds it. ERR_NO_MEMORY.
NODISCARD int snat_log_find(const struct snat_log *log, const struct ip_addr *vip, uint32_t port, uint64_t at_ms,
                            struct lease_list *list);
