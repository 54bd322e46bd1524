// The way of what comes for a port of a VIP that is no endpoint's: to the DIP that has leased it, when one has.
//
// Threads: the worker. Source: the paper, section 3.5.1.
#pragma once

#include "mux/core/path/encapsulate.h"
#include "mux/core/tables/tables.h"

enum { LEASED_PORT_MIN = 1024 }; // below it no port is ever leased

// The DIP that has leased a port of the VIP whose own entry this is; 0: none.
static inline struct addr_ref lessee_of(const struct vip_entry *vip, be16 port)
{
	return vip->snat == NULL ? ADDR_REF_NONE : snat_map_lookup(vip->snat, be16_to(port));
}

// Why a packet to a port without an endpoint is dropped when nobody has leased it.
static inline enum drop_reason snat_reason_of(const struct vip_entry *vip, be16 port)
{
	return vip->snat != NULL && be16_to(port) >= LEASED_PORT_MIN ? DROP_SNAT_NO_LEASE : DROP_NO_ENDPOINT;
}

// A reply to a connection that the DIP began.
void snat_send_to_lessee(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
                         const struct vip_entry *vip, struct addr_ref dip);

// What no endpoint is for, to the VIP whose own entry this is. TCP, UDP and SCTP go to the lessee of their port. The rest is dropped,
// or refused where the VIP wants that, or when it is the last probe of a traceroute.
void snat_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
               const struct vip_entry *vip);
