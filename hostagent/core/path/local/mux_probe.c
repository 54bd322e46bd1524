#include "hostagent/core/path/local/mux_probe.h"

#include "hostagent/core/path/conntrack/pinning.h"

// Is the DIP here, while its route may still lead to its first host?
static bool moves_is_routed_elsewhere(const struct agent *a, struct addr_ref dip)
{
	const struct agent_move *m = addr_ref_is_none(dip) ? nullptr : agent_config_lookup_move(a->config, dip);
	return m != nullptr && m->is_routed_elsewhere;
}

#define ASK_AGAIN_US 2000000u // between two requests for reports that the control thread hears of
#define NEXT_TRIES 16 // DIPs that are looked at for one that can be named

// LIMIT_MUXES: it is none.
static uint32_t find_mux(const struct agent *a, const struct pin_addr *sender)
{
	const bool is_ip6 = !pin_addr_is_ip4(sender);
	const struct addr_ref addr =
		is_ip6 ? agent_lookup_handle(a, sender->bytes) : addr_ref_of_ip4(pin_addr_to_ip4(sender));
	for (uint32_t i = 0; !addr_ref_is_none(addr) && i < a->config->n_muxes; i++)
		if (addr_ref_equal(a->config->muxes[i].addr, addr) || addr_ref_equal(a->config->muxes[i].addr6, addr))
			return i;
	return LIMIT_MUXES;
}

// Returns the address at which a probe reaches this DIP, or none if the answer to this probe may not name the DIP.
static struct addr_ref way_to(const struct agent *a, struct addr_ref dip, bool is_ip6, bool is_full)
{
	const struct agent_config *c = a->config;
	const uint16_t port = addr_ref_is_none(dip) ? AGENT_NO_PORT : agent_config_lookup_dip(c, dip);
	if (port == AGENT_NO_PORT || port == c->machine_port || !a->port_is_open[port] ||
	    (!is_full && moves_is_routed_elsewhere(a, dip)))
		return ADDR_REF_NONE;
	const struct addr_ref way = agent_config_tunnel_dst(c, dip);
	return addr_ref_is_handle(way) == is_ip6 ? way : ADDR_REF_NONE;
}

// Where the next probe may go: one DIP after the other of those whose VMs are there, by the way of their packets.
// The loss of a probe that another host has to forward says nothing about this one. A mux that has lost a probe goes on with small
// ones, so only the answer to one of full size names such a DIP: the mux never loses enough in a row to give this host up.
// `*dip` is a DIP to try first, or none, and becomes the chosen one.
static struct pin_addr next_dip(struct agent *a, bool is_ip6, bool is_full, struct addr_ref *dip)
{
	const struct agent_config *c = a->config;
	struct addr_ref way = way_to(a, *dip, is_ip6, is_full);
	for (uint32_t i = 0; addr_ref_is_none(way) && i < NEXT_TRIES && i < c->n_dips; i++) {
		*dip = agent_lookup_ref(a, &c->dips[a->probed_routes.cursors[is_ip6][is_full]++ % c->n_dips].dip);
		way = way_to(a, *dip, is_ip6, is_full);
	}
	if (!addr_ref_is_none(way))
		return is_ip6 ? pin_addr_from_ip6(agent_addr6(a, way)) : pin_addr_from_ip4(addr_ref_ip4(way));
	*dip = ADDR_REF_NONE;
	return (struct pin_addr){ { 0 } };
}

// Returns true if the fabric should bring this host the packets for a DIP or via: its VM is here, and has the address.
static bool expects_packets_at(const struct agent *a, const struct pin_addr *addr)
{
	const bool is_ip6 = !pin_addr_is_ip4(addr);
	const struct addr_ref way = is_ip6 ? agent_lookup_handle(a, addr->bytes) : addr_ref_of_ip4(pin_addr_to_ip4(addr));
	if (addr_ref_is_none(way) || addr_ref_is_handle(way) != is_ip6)
		return false;
	const bool is_dip = agent_config_lookup_dip(a->config, way) != AGENT_NO_PORT;
	const struct addr_ref dip = is_dip ? way : agent_config_dip_of_via(a->config, way);
	return !addr_ref_is_none(way_to(a, dip, is_ip6, false)) && !agent_config_is_yielded(a->config, dip);
}

// One that another host has forwarded has this host's address as its outer source by now (resolve/moves.h).
static bool is_direct(const struct packet *p, const struct pin_addr *mux)
{
	const uint8_t *outer = p->frame + ETH_BYTES;
	const struct pin_addr source = p->ip.is_ip6 ? pin_addr_from_ip6(((const struct ip6_header *)outer)->src)
	                                            : pin_addr_from_ip4(((const struct ip4_header *)outer)->src);
	return pin_addr_equal(&source, mux);
}

static bool is_own_mux(const struct agent *a, const struct pin_addr *mux)
{
	if (pin_addr_is_ip4(mux))
		return pin_addr_to_ip4(mux) == a->settings.address;
	return ip6_addr_equal(mux->bytes, a->settings.address6);
}

// False: there is no room.
static bool queue_notice(struct agent *a, const struct pin_addr *mux, struct role_notice notice)
{
	struct heard_notices *q = &a->notices;
	if (q->n == HEARD_NOTICES_MAX)
		return false;
	q->items[(q->first + q->n++) % HEARD_NOTICES_MAX] =
		(struct heard_notice){ notice, role_notice_tag(mux->bytes), is_own_mux(a, mux) };
	return true;
}

static void note_request(struct agent *a, bool is_urgent)
{
	struct heard_notices *q = &a->notices;
	if (a->config->machine_port == AGENT_NO_PORT || (!is_urgent && mono_is_before(a->now, q->ask_due)))
		return;
	q->is_asked = true;
	q->is_urgent |= is_urgent;
	q->ask_due = mono_add_us(a->now, ASK_AGAIN_US);
}

bool mux_probe_next_report(struct agent *a, struct snat_report *ret_report)
{
	struct heard_notices *q = &a->notices;
	if (q->is_asked) {
		*ret_report = (struct snat_report){ .kind = SNAT_REPORT_ASKED, .is_urgent = q->is_urgent };
		q->is_asked = q->is_urgent = false;
		return true;
	}
	if (q->n == 0)
		return false;
	*ret_report = (struct snat_report){ .kind = SNAT_REPORT_ROLE, .heard = q->items[q->first] };
	q->first = (q->first + 1) % HEARD_NOTICES_MAX;
	q->n--;
	return true;
}

void mux_probe_take(struct agent *a, struct agent_packet *io, struct decision *d)
{
	const struct packet *p = &io->in;
	struct path_probe probe;
	const bool is_ip6 = p->ip.is_ip6;
	if (!path_probe_read(p->frame, &p->ip, a->config->cluster_id, &probe) || probe.kind != PATH_PROBE) {
		decide_drop(d, DROP_PATH_PROBE_MALFORMED);
		return;
	}
	const struct cluster_key *key = cluster_keys_lookup(&a->config->keys, probe.key_id);
	const uint32_t mux_idx = find_mux(a, &probe.sender);
	if (key == nullptr || mux_idx >= LIMIT_MUXES ||
	    !path_probe_is_authentic(p->frame, &p->ip, cluster_key_own_bytes(key))) {
		decide_drop(d, DROP_PATH_PROBE_FORGED);
		return;
	}
	if (a->shard.index != HOST_SHARD) {
		decide_hand_over(d, HOST_SHARD, FROM_NETWORK, p->dip, 0);
		return;
	}
	if (probe.cookie == ROLE_NOTICE_COOKIE) {
		const bool has_room = queue_notice(a, &probe.sender, role_notice_of_probe(&probe));
		decide_drop(d, has_room ? DROP_NONE : DROP_PATH_PROBE_LIMITED);
		return;
	}
	if (!token_bucket_take(&a->mux_probe_limit, a->now)) {
		decide_drop(d, DROP_PATH_PROBE_LIMITED);
		return;
	}
	if ((probe.flags & PATH_ASKS_PINS) != 0)
		pinning_on_asked(a);
	if ((probe.flags & PATH_ASKS_REPORTS) != 0)
		note_request(a, (probe.flags & PATH_ASKS_PINS) != 0);
	const bool is_full = p->ip.l3_bytes > path_probe_packet_bytes(is_ip6);
	struct addr_ref *named = &a->probed_routes.named[mux_idx][is_ip6];
	const bool is_to_host = addr_ref_is_none(p->dip) || p->port == a->config->machine_port;
	const bool is_of_path = (probe.flags & PATH_TESTS_DIP) == 0;
	const bool follows_loss = is_of_path && !is_full && is_to_host;
	struct addr_ref *reached = &a->probed_routes.reached[is_ip6];
	if (follows_loss && moves_is_routed_elsewhere(a, *named))
		probed_routes_note(&a->probed_routes, *named)->n_lost++;
	if (follows_loss && addr_ref_equal(*reached, *named))
		*reached = ADDR_REF_NONE;
	if (!is_to_host && !moves_is_routed_elsewhere(a, p->dip))
		*reached = p->dip;
	if (moves_is_routed_elsewhere(a, p->dip) && is_direct(p, &probe.sender))
		probed_routes_note(&a->probed_routes, p->dip)->is_direct = true;
	const struct pin_addr mux = probe.sender;
	probe.kind = PATH_ANSWER;
	probe.sender = is_ip6 ? pin_addr_from_ip6(a->settings.address6) : pin_addr_from_ip4(a->settings.address);
	if (is_of_path) {
		*named = follows_loss ? *reached : ADDR_REF_NONE;
		probe.next = next_dip(a, is_ip6, is_full, named);
	} else if ((probe.flags & PATH_ASKS_ROUTE) != 0) {
		probe.next = expects_packets_at(a, &probe.next) ? probe.sender : (struct pin_addr){};
	}
	probe.load = (uint32_t)(a->counters.inbound_packets + a->shard.others_inbound_packets);
	const uint32_t n_bytes = path_probe_packet_bytes(is_ip6);
	path_probe_write(&probe, cluster_key_own_bytes(key), &mux, n_bytes,
	                 io->frame + ETH_BYTES); // over the outer header: the probe is longer
	packet_reframe(io, io->frame + ETH_BYTES, n_bytes);
	counter_add(&a->counters.mux_probes_answered, 1);
	d->action = ACTION_TO_UPLINK;
	d->hash = hash_mix64(probe.stamp_us ^ probe.cookie);
}
