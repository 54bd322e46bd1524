#include "mux/core/path/encapsulate.h"

#include "mux/core/path/oversized.h"
#include "mux/core/tables/family.h"

// Where packets to a DIP go: the DIP, or its via.
static struct addr_ref way_of(const struct mux_worker *w, struct addr_ref dip)
{
	return w->tables == NULL ? dip : vias_way_to(&w->tables->vias, dip);
}

uint32_t encapsulate_overhead(const struct mux_worker *w, struct addr_ref dip)
{
	return addr_ref_is_handle(way_of(w, dip)) ? ENCAP6_BYTES : ENCAP_BYTES;
}

// Makes room for Ethernet and outer header. False: there is no gateway of this family.
static bool begin(struct mux_worker *w, struct mux_frame *f, bool is_ip6, uint64_t hash, uint32_t inner_bytes)
{
	uint32_t overhead = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	const struct mac *gateway = neighbor_table_select(is_ip6 ? &w->neighbors6 : &w->neighbors, (uint32_t)hash);
	if (gateway == NULL || (is_ip6 ? !w->settings.has_address6 : w->settings.address == 0)) {
		mux_drop(w, f, DROP_NO_NEXT_HOP);
		return false;
	}
	f->data -= overhead;
	const uint32_t n_bytes = ETH_BYTES + overhead + inner_bytes;
	f->len = n_bytes;
	if (is_ip6)
		eth_write_ip6(f->data, gateway, &w->settings.mac);
	else
		eth_write_ip4(f->data, gateway, &w->settings.mac);
	f->verdict = MUX_TO_UPLINK;
	f->reason = DROP_NONE;
	w->counters.forwarded_packets++;
	w->counters.forwarded_bytes += n_bytes;
	return true;
}

bool encapsulate(struct mux_worker *w, struct mux_frame *f, struct addr_ref dip, uint64_t hash, uint32_t inner_bytes)
{
	const struct addr_ref to = way_of(w, dip);
	const bool is_ip6 = addr_ref_is_handle(to);
	const bool inner_is_ip6 = f->data[ETH_BYTES] >> 4 == 6;
	if (inner_bytes + (is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES) > w->settings.mtu)
		return oversized_take(w, f, dip, hash, inner_bytes);
	if (!begin(w, f, is_ip6, hash, inner_bytes))
		return false;
	uint8_t *outer = f->data + ETH_BYTES;
	if (is_ip6) {
		encap_write_ip6(outer, w->settings.address6, addr_handle_address(w->settings.handles, to), inner_bytes,
		                inner_is_ip6, encap_begin_ip6(outer + ENCAP6_BYTES, inner_is_ip6, 0));
		return true;
	}
	struct encap_template plain;
	encap_template_init(&plain, w->settings.address, addr_ref_ip4(to));
	if (inner_is_ip6)
		encap_write_ip4_around_ip6(outer, &plain, encap_begin_ip4(outer + ENCAP_BYTES, true, inner_bytes), 0);
	else
		encap_write_ip4(outer, &plain, encap_begin_ip4(outer + ENCAP_BYTES, false, inner_bytes), 0);
	return true;
}
