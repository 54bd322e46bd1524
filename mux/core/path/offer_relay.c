#include "mux/core/path/offer_relay.h"

#include "common/packet/signed/fastpath.h"
#include "mux/core/path/snat_path.h"
#include "mux/core/tables/family.h"

static struct pin_addr as_pin_addr(const struct ip_addr *addr)
{
	return pin_addr_from_ip6(addr->bytes);
}

// Returns true if the offer's tunnel destination leads to a DIP that has, or had, connections of the endpoint.
static bool serves_endpoint(const struct mux_tables *t, const struct speaker *server, const struct fastpath_message *m)
{
	const struct pin_addr dip = as_pin_addr(&server->dip);
	const struct pin_addr way = as_pin_addr(&server->way);
	const struct vip_entry *e = vip_lookup(t, family_find_ref(t->handles, &m->from), m->from_port, m->protocol);
	return pin_addr_equal(&way, &m->way) && e != nullptr && !vip_entry_has_nobody(e) &&
	       vip_entry_lookup_dip(e, family_find_ref(t->handles, &dip)) != NOT_A_DIP;
}

static enum drop_reason vouch(const struct mux_tables *t, uint8_t *frame, const struct parsed *p,
                              const struct vip_entry *vip, struct addr_ref *ret_dip)
{
	struct fastpath_message m;
	if (!fastpath_read(frame, p, &m) || m.kind != FASTPATH_OFFER || m.echo > UINT16_MAX)
		return DROP_FASTPATH_MALFORMED;
	const struct cluster_key *key = cluster_keys_lookup(&t->keys, m.key_id);
	const struct speaker *server = speakers_lookup(&t->speakers, &m.way);
	if (key == nullptr || !key->node.is_set || server == nullptr || !serves_endpoint(t, server, &m))
		return DROP_FASTPATH_FORGED;
	const struct cluster_key of_server = cluster_key_for_host(key, server->host_id);
	if (!fastpath_is_authentic(frame, p, of_server.node.bytes))
		return DROP_FASTPATH_FORGED;
	m = fastpath_from_mux(m);
	*ret_dip = lessee_of(vip, m.to_port);
	if (addr_ref_is_none(*ret_dip))
		return DROP_SNAT_NO_LEASE;
	const struct pin_addr dip = addr_ref_is_handle(*ret_dip)
	                                ? pin_addr_from_ip6(addr_handle_address(t->handles, *ret_dip))
	                                : pin_addr_from_ip4(addr_ref_ip4(*ret_dip));
	const struct speaker *client = speakers_lookup(&t->speakers, &dip);
	if (client == nullptr)
		return DROP_SNAT_NO_LEASE;
	const struct pin_addr way = as_pin_addr(&client->way);
	const struct cluster_key of_client = cluster_key_for_host(key, client->host_id);
	m.count = fastpath_ticket(&m, &way, of_server.node.bytes);
	fastpath_rewrite(frame, p, &m, of_client.node.bytes);
	return DROP_NONE;
}

void offer_relay_take(struct mux_worker *w, const struct mux_tables *t, struct mux_frame *f, const struct parsed *p,
                      const struct vip_entry *vip)
{
	struct addr_ref dip = ADDR_REF_NONE;
	const enum drop_reason reason = vouch(t, f->data, p, vip, &dip);
	if (reason != DROP_NONE) {
		mux_drop(w, f, reason);
		return;
	}
	w->counters.offers_relayed++;
	snat_send_to_lessee(w, t, f, p, vip, dip);
}
