// The DIPs that may lease ports: attached, and in the `snat` list of at least one VIP. Of each: in which pools it is a holder.
//
// Derived from the configuration. All 0 is empty. Threads: one owner. Cost: O(log n). Memory: 60 bytes a claim; the rules of the state bound it.
#pragma once

#include "common/base/paged_array.h"
#include "common/model/ip_addr.h"

struct snat_dips {
	struct paged_array claims; // of a DIP to ranges of a VIP; ascending by DIP, then by VIP
};

void snat_dips_fini(struct snat_dips *x);

// The VIPs of a DIP, ascending: the order in which they are tried. *at is 0 at first. NULL after the last.
const struct ip_addr *snat_dips_next_vip(const struct snat_dips *x, const struct ip_addr *dip, uint32_t *at);

// What is there may be inserted, and what is not there may be removed.
NODISCARD int snat_dips_insert(struct snat_dips *x, const struct ip_addr *dip, const struct ip_addr *vip);
void snat_dips_remove(struct snat_dips *x, const struct ip_addr *dip, const struct ip_addr *vip);
