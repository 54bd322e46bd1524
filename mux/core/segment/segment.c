#include "mux/core/segment/segment.h"

#include "common/base/hash.h"
#include "common/model/objects/covered.h"
#include "common/model/routes/announce.h"
#include "common/packet/arp.h"
#include "common/packet/ethernet.h"
#include "common/packet/martian.h"
#include "common/packet/nd.h"
#include "mux/core/segment/own_penalties.h"

#define FLOW_LABEL_MASK 0xfffffu
#define MARK_FRAME_MASK 3u // these bits of a mark hold an enum claim_frame
#define UNREMARKABLE CLAIM_PROBE // marks answers and other frames that no mux acts on
#define SHORTEST_FRAME_BYTES 60
#define RESOLVE_US 1000000 // between requests for the MAC of a peer that is not alive

static_assert(ETH_BYTES + IP6_BYTES + sizeof(struct udp_header) + HELLO_BYTES_MAX <= SEGMENT_FRAME_BYTES,
              "a hello fits");

void segment_init(struct segment *s, const struct segment_config *config, struct mono_time now)
{
	s->config = *config;
	s->links[0].mac = s->links[0].tag = config->mac;
	election_init(&s->election, &config->subnet.prefix.addr, config->random);
	claims_init(&s->claims, &s->election, now);
	s->roles.claims = &s->claims;
	s->roles.election = &s->election;
	s->roles.sibling = config->sibling != nullptr ? &config->sibling->roles : nullptr;
	s->roles.boot_id = config->boot_id;
	s->roles.contact.witnesses[0].addr = config->router;
}

static bool is_ip4(const struct segment *s)
{
	return ip_addr_is_v4(&s->election.addr);
}

// ---- configuration ----

static bool serves_family(const struct segment *s, const struct ip_addr *vip)
{
	return s->config.subnet.is_set && ip_addr_is_v4(vip) == is_ip4(s);
}

// The machines of a segment have an on-link route for networks.prefixes, so they also ask for private VIPs.
static bool is_on_link(const struct segment *s, const struct ip_addr *vip)
{
	const struct cluster_settings *settings = s->config.settings;
	if (ip_prefixes_contain(settings->network_prefixes, settings->n_network_prefixes, vip))
		return serves_family(s, vip);
	return announce_is_on_link(&s->config.subnet, vip);
}

void segment_set_vip(struct segment *s, uint32_t slot, const struct ip_addr *vip, bool is_new)
{
	segment_set_pool_vip(s, slot, vip != nullptr && is_on_link(s, vip) ? vip : nullptr, is_new, SEGMENT_UPLINK);
}

void segment_set_pool_vip(struct segment *s, uint32_t slot, const struct ip_addr *vip, bool is_new, uint32_t links)
{
	s->has_new_vips |= claims_set(&s->claims, slot, vip != nullptr && serves_family(s, vip) ? vip : nullptr, is_new);
	claims_set_links(&s->claims, slot, links, 0);
}

void segment_set_link(struct segment *s, uint32_t number, const struct segment_link *link)
{
	if (memcmp(&s->links[number], link, sizeof *link) == 0)
		return;
	s->links[number] = *link;
	for (uint32_t slot = 0; slot < s->claims.n_high; slot++)
		claims_set_links(&s->claims, slot, s->claims.items[slot].links, 1u << number);
}

void segment_commit(struct segment *s, const struct store *store, struct mono_time now)
{
	struct ip_addr peers[LIMIT_MUXES];
	const char *own_name = "";
	uint32_t n = 0;
	for (uint32_t i = 0; s->claims.n > 0 && i < store->muxes.n && n < LIMIT_MUXES; i++) {
		const struct node_info *mux = store_mux(store, i);
		const struct ip_addr *addr = ip_addr_is_v4(&mux->addr) == is_ip4(s) ? &mux->addr : &mux->addr6;
		if (!mux->is_revoked && announce_is_on_link(&s->config.subnet, addr) && !ip_addr_equal(addr, &s->election.addr))
			peers[n++] = *addr;
		if (ip_addr_equal(addr, &s->election.addr))
			own_name = mux->name;
	}
	s->cluster_id = store->cluster.cluster_id;
	s->keys = store->keys;
	s->election.version = store->version;
	election_set_peers(&s->election, peers, n, now);
	if (s->has_new_vips)
		election_set_digest(&s->election, s->claims.digest, now);
	s->has_new_vips = false;
	roles_configure(&s->roles, store, own_name, now);
}

// Returns the VIP's claim, or NULL if it has none. The slots may be ahead of the claims during an update.
static struct claim *claim_of(const struct segment *s, const struct ip_addr *vip)
{
	const uint32_t slot = vip_slots_lookup(s->config.slots, vip);
	const bool is_there = slot != VIP_SLOT_NONE && ip_addr_equal(&s->claims.items[slot].vip, vip);
	return is_there ? (struct claim *)&s->claims.items[slot] : nullptr;
}

uint32_t segment_links_of(const struct segment *s, const struct ip_addr *vip)
{
	const struct claim *claim = claim_of(s, vip);
	return claim != nullptr ? claim->links : 0;
}

// Returns the VIP's claim if it is announced on this link. Other links may have the same address for something else.
static struct claim *claim_on(const struct segment *s, const struct segment_link *link, const struct ip_addr *vip)
{
	struct claim *claim = claim_of(s, vip);
	return claim != nullptr && (claim->links >> (link - s->links) & 1) != 0 ? claim : nullptr;
}

// A mux that is cut off on its uplink holds all VIPs. It must not take them from a healthy one on the other links.
static bool may_speak_on(const struct segment *s, const struct segment_link *link, struct mono_time now)
{
	if (link == s->links || ip_addr_is_unspecified(&s->config.router) || s->roles.contact.n_missing == 0)
		return true;
	return !mono_is_before(s->roles.contact.speaks_until, now);
}

void segment_set_local(struct segment *s, const struct ip_addr *vips, uint32_t n)
{
	for (struct claim *claim = s->claims.items; claim < s->claims.items + s->claims.n_high; claim++) {
		bool is_listed = false;
		for (uint32_t i = 0; claim->is_local && i < n; i++)
			is_listed |= ip_addr_equal(&claim->vip, &vips[i]);
		claim_set_local(claim, &s->election, is_listed);
	}
	for (uint32_t i = 0; i < n; i++) {
		struct claim *claim = claim_of(s, &vips[i]);
		if (claim != nullptr)
			claim_set_local(claim, &s->election, true);
	}
}

bool segment_holds(const struct segment *s, const struct ip_addr *vip)
{
	const struct claim *claim = claim_of(s, vip);
	return claim != nullptr && claim_is_held(claim);
}

bool segment_is_active(const struct segment *s, const struct ip_addr *vip)
{
	const struct role *role = roles_lookup(&s->roles, vip);
	return role != nullptr && role->is_active && role->claim->tenure == TENURE_ACTIVE;
}

bool segment_is_passive(const struct segment *s, const struct ip_addr *vip)
{
	const struct role *role = roles_lookup(&s->roles, vip);
	return role != nullptr && role->is_passive;
}

bool segment_take_move(struct segment *s, struct ip_addr *ret_vip, struct role_move *ret_move)
{
	for (struct role *role = s->roles.items; role < s->roles.items + s->roles.n; role++) {
		if (role->succession.move.cause == MOVED_NOT)
			continue;
		*ret_vip = role->vip;
		*ret_move = role->succession.move;
		role->succession.move.cause = MOVED_NOT;
		s->counters.moves++;
		return true;
	}
	return false;
}

bool segment_is_probing(const struct segment *s, const struct ip_addr *vip, struct mono_time now)
{
	const struct claim *claim = claim_of(s, vip);
	return claim != nullptr && !claim->service.is_barred && claim_is_probing(claim, now);
}

// ---- the mark ----

// Muxes mark their ARP and ND where neighbors do not look: in the padding, and in the flow label. A mux that has had no hello from another one would
// otherwise take it for a foreign machine, and yield. The mark is no secret, since a forger can take any address by ARP anyway.
static uint32_t mark_of(const struct segment *s, const struct mac *mac)
{
	return (uint32_t)(hash_bytes(mac, sizeof *mac, s->cluster_id) & FLOW_LABEL_MASK & ~MARK_FRAME_MASK) |
	       (MARK_FRAME_MASK + 1);
}

// A mux speaks of a local VIP without a mark, as its kernel does, so that the other muxes recognise the keeper.
static bool send_about(struct segment *s, const struct segment_link *link, const struct ip_addr *addr,
                       const uint8_t *frame, uint32_t len, enum claim_frame kind)
{
	uint8_t marked[ND_FRAME_BYTES_MAX] = {};
	uint8_t *at = marked + (is_ip4(s) ? ARP_FRAME_BYTES : ETH_BYTES);
	memcpy(marked, frame, len);
	((struct eth_header *)marked)->src = link->tag;
	const struct claim *claim = claim_of(s, addr);
	if (claim == nullptr || !claim->is_local)
		store32(at, load32(at) | be32_from(mark_of(s, &link->mac) | kind));
	return segment_ring_put(s->config.out, marked, len > SHORTEST_FRAME_BYTES ? len : SHORTEST_FRAME_BYTES);
}

struct sender {
	const struct segment_link *link;
	const struct election_peer *peer; // that has this MAC address on its uplink, or NULL
	struct mac mac;
	bool is_mux;
	bool is_own; // this mux or its machine
	bool is_marked;
	enum claim_frame frame;
};

static const struct segment_link *link_of_frame(const struct segment *s, const uint8_t *frame)
{
	const struct eth_header *eth = (const struct eth_header *)frame;
	const struct mac *tag = is_ip4(s) ? &eth->src : &eth->dst;
	for (const struct segment_link *l = s->links + 1; l < s->links + SEGMENT_LINKS; l++)
		if (l->name[0] != 0 && mac_equal(&l->tag, tag))
			return l;
	return s->links;
}

// Several links may be on one segment.
static bool is_own_mac(const struct segment *s, const struct mac *mac)
{
	for (const struct segment_link *l = s->links + 1; l < s->links + SEGMENT_LINKS; l++)
		if (l->name[0] != 0 && mac_equal(&l->mac, mac))
			return true;
	return mac_equal(&s->config.mac, mac);
}

static struct sender sender_of(const struct segment *s, const uint8_t *frame, uint32_t len, const struct mac *mac)
{
	const uint32_t word =
		len >= SHORTEST_FRAME_BYTES ? be32_to(load32(frame + (is_ip4(s) ? ARP_FRAME_BYTES : ETH_BYTES))) : 0;
	const bool is_own = is_own_mac(s, mac);
	const struct election_peer *peer = election_lookup_mac(&s->election, mac);
	const bool is_marked = (word & FLOW_LABEL_MASK & ~MARK_FRAME_MASK) == mark_of(s, mac);
	return (struct sender){ .link = link_of_frame(s, frame),
		                    .peer = peer,
		                    .mac = *mac,
		                    .is_mux = is_own || peer != nullptr || is_marked,
		                    .is_own = is_own,
		                    .is_marked = is_marked,
		                    .frame = is_marked ? word & MARK_FRAME_MASK : UNREMARKABLE };
}

// ---- receiving ----

// Returns true if this mux answers a request or a probe for the VIP.
static bool answers(const struct segment *s, const struct claim *claim, bool is_probe, const struct sender *from,
                    struct mono_time now)
{
	const bool defends = claim->is_local || (!from->is_mux && !claim_is_probing(claim, now));
	if (!claim_is_held(claim) || (is_probe && !defends))
		return false;
	if (from->is_own)
		return true;
	// After a pause, requests may be waiting while the roles are still those from before.
	const bool is_current = mono_elapsed_us(s->roles.contact.stepped, now) < CONTACT_GAP_US;
	return may_speak_on(s, from->link, now) &&
	       (claim->role == CLAIM_NO_ROLE || (claim->role == CLAIM_ACTIVE && is_current));
}

// A machine that asks for a VIP can later tell us whether clients reach us.
static void note_client(struct segment *s, const struct ip_addr *vip, const struct ip_addr *client,
                        const struct sender *from, struct mono_time now)
{
	if (from->is_own || from->link != s->links || claim_of(s, vip) == nullptr)
		return;
	contact_on_frame(&s->roles.contact, CONTACT_NONE, now);
	if (s->roles.sibling != nullptr) // the VIP's anchor may be there
		contact_on_frame(&s->roles.sibling->contact, CONTACT_NONE, now);
	const bool is_neighbor = announce_is_on_link(&s->config.subnet, client) || ip_addr_is_link_local6(client);
	if (is_neighbor && !from->is_mux && claim_of(s, client) == nullptr)
		contact_add_witness(&s->roles.contact, client, &from->mac);
}

static void send_answer(struct segment *s, const struct segment_link *link, struct claim *claim, const uint8_t *frame,
                        uint32_t len)
{
	claim->has_spoken = true;
	s->counters.answers += send_about(s, link, &claim->vip, frame, len, UNREMARKABLE);
}

// Handles a neighbor's statement that it has this address.
static void note_owner(struct segment *s, const struct ip_addr *addr, const struct sender *from, bool is_announcement,
                       struct mono_time now)
{
	struct claim *claim = claim_on(s, from->link, addr);
	if (claim != nullptr && !from->is_mux)
		claims_on_foreign(&s->claims, claim, &from->mac, now);
	if (claim != nullptr && from->peer != nullptr && !from->is_marked)
		claims_on_keeper(&s->claims, claim, &from->mac, is_announcement, now);
	struct election_peer *peer = election_lookup(&s->election, addr);
	if (peer == nullptr || peer->is_alive || from->link != s->links)
		return;
	if (!peer->has_mac)
		peer->greet_at = now;
	peer->mac = from->mac;
	peer->has_mac = true;
}

static void note_mux(struct segment *s, struct claim *claim, const struct sender *from, struct mono_time now)
{
	if (claim != nullptr && from->frame != UNREMARKABLE && s->election.level != HELLO_OUT && !from->is_own)
		claims_on_mux(&s->claims, claim, from->frame, from->peer, now);
}

static void on_arp(struct segment *s, const uint8_t *frame, uint32_t len, struct mono_time now)
{
	struct arp_info arp;
	uint8_t reply[ARP_FRAME_BYTES];
	if (arp_parse(frame, len, &arp) != DROP_NONE)
		return;
	const struct ip_addr sender = ip_addr_from_v4(arp.sender_ip);
	const struct ip_addr target = ip_addr_from_v4(arp.target_ip);
	const struct sender from = sender_of(s, frame, len, &arp.sender_mac);
	note_owner(s, &sender, &from, arp.sender_ip == arp.target_ip, now);
	struct claim *claim = claim_on(s, from.link, &target);
	note_mux(s, claim, &from, now);
	if (arp.operation == ARP_REQUEST)
		note_client(s, &target, &sender, &from, now);
	else if (from.link == s->links && ip_addr_equal(&target, &s->election.addr))
		contact_on_answer(&s->roles.contact, &sender, &from.mac, now);
	if (arp.operation != ARP_REQUEST || arp.sender_ip == arp.target_ip || claim == nullptr ||
	    !answers(s, claim, arp.sender_ip == 0, &from, now))
		return;
	memcpy(reply, frame, sizeof reply);
	arp_write_reply(reply, &from.link->mac);
	send_answer(s, from.link, claim, reply, sizeof reply);
}

static void on_nd(struct segment *s, const uint8_t *frame, const struct parsed *p, struct mono_time now)
{
	struct nd_info nd;
	struct ip_addr target;
	struct ip_addr source;
	uint8_t reply[ND_ADVERTISEMENT_BYTES];
	if (nd_parse(frame, p, &nd) != DROP_NONE)
		return;
	const struct mac *mac = nd.has_mac ? &nd.mac : &((const struct eth_header *)frame)->src;
	const struct sender from = sender_of(s, frame, ETH_BYTES + p->l3_bytes, mac);
	memcpy(target.bytes, nd.target, sizeof target.bytes);
	struct claim *claim = claim_on(s, from.link, &target);
	note_mux(s, claim, &from, now);
	if (nd.type == ICMP6_NEIGHBOR_ADVERTISEMENT)
		note_owner(s, &target, &from, !nd.is_solicited, now);
	memcpy(source.bytes, nd.src, sizeof source.bytes);
	if (nd.type == ICMP6_NEIGHBOR_SOLICITATION)
		note_client(s, &target, &source, &from, now);
	else if (from.link == s->links && nd.is_solicited)
		contact_on_answer(&s->roles.contact, &target, mac, now);
	if (nd.type != ICMP6_NEIGHBOR_SOLICITATION || claim == nullptr ||
	    !answers(s, claim, ip6_is_unspecified(nd.src), &from, now))
		return;
	// RFC 4429 section 3.3: while an address is probed, its answers must not override those of an owner.
	nd_write_advertisement(reply, &from.link->mac, &nd, mac, ND_HOST, claim_is_probing(claim, now));
	send_answer(s, from.link, claim, reply, sizeof reply);
}

static void on_hello(struct segment *s, const uint8_t *frame, const struct parsed *p, struct mono_time now)
{
	struct hello h;
	const bool is_valid =
		hello_decode(frame, p, s->cluster_id, &s->keys, &h) && ip_addr_equal(&h.to, &s->election.addr);
	struct election_peer *peer = is_valid ? election_lookup(&s->election, &h.from) : nullptr;
	if (peer == nullptr) {
		s->counters.hellos_refused++;
		return;
	}
	election_on_hello(&s->election, peer, &h, now);
	if (peer->is_alive && peer->proved.us == now.us)
		contact_on_frame(&s->roles.contact, CONTACT_NEIGHBOR, now);
	if (s->election.was_suspended) {
		contact_on_suspension(&s->roles.contact, now);
		if (s->roles.sibling != nullptr)
			contact_on_suspension(&s->roles.sibling->contact, now);
		election_greet_all(&s->election);
	}
	s->election.was_suspended = false;
}

void segment_on_frame(struct segment *s, const uint8_t *frame, uint32_t len, struct mono_time now)
{
	struct parsed p = {};
	if (s->claims.n == 0 || len < ETH_BYTES)
		return;
	const uint16_t type = be16_to(frame_ether_type(frame));
	if (type == ETHER_ARP && is_ip4(s))
		on_arp(s, frame, len, now);
	if (type != (is_ip4(s) ? ETHER_IP4 : ETHER_IP6) ||
	    (is_ip4(s) ? parse_ip4(frame, len, ETH_BYTES, &p) : parse_ip6(frame, len, ETH_BYTES, &p)) != DROP_NONE)
		return;
	if (nd_is_nd(frame, &p))
		on_nd(s, frame, &p, now);
	else if (hello_has_port(&p))
		on_hello(s, frame, &p, now);
}

// ---- sending ----

// Asks the machine `to` who has the target, or all machines if `to` is NULL. Without a sender, that is a probe.
static void ask(struct segment *s, const struct segment_link *link, const struct ip_addr *sender,
                const struct ip_addr *target, const struct mac *to, enum claim_frame kind)
{
	uint8_t frame[ND_FRAME_BYTES_MAX];
	uint32_t len = ARP_FRAME_BYTES;
	if (is_ip4(s)) {
		arp_write_request(frame, &link->mac, sender != nullptr ? ip_addr_to_v4(sender) : 0, ip_addr_to_v4(target), to);
	} else if (sender != nullptr) {
		nd_write_solicitation(frame, &link->mac, sender->bytes, target->bytes, to);
		len = ND_SOLICITATION_BYTES;
	} else {
		nd_write_probe(frame, &link->mac, target->bytes);
		len = ND_PROBE_BYTES;
	}
	(void)send_about(s, link, target, frame, len, kind);
}

// Announces the VIP (RFC 5227 section 2.3, RFC 4861 section 7.2.6), or hands it back in its owner's name. Either frame
// comes from our MAC address, so that switches learn nothing wrong.
static void announce(struct segment *s, const struct segment_link *link, const struct claim_action *action)
{
	const struct mac *mac = action->other != nullptr ? action->other : &link->mac;
	const uint32_t len = is_ip4(s) ? SHORTEST_FRAME_BYTES : ND_ADVERTISEMENT_BYTES;
	uint8_t frame[ND_ADVERTISEMENT_BYTES] = {};
	struct nd_info of_nobody = {};
	memcpy(of_nobody.target, action->vip.bytes, sizeof of_nobody.target);
	if (is_ip4(s))
		arp_write_request(frame, mac, ip_addr_to_v4(&action->vip), ip_addr_to_v4(&action->vip), nullptr);
	else
		nd_write_advertisement(frame, mac, &of_nobody, mac, ND_HOST, false);
	((struct eth_header *)frame)->src = link->tag;
	s->counters.announcements += action->other == nullptr;
	if (action->other != nullptr)
		(void)segment_ring_put(s->config.out, frame, len);
	else
		(void)send_about(s, link, &action->vip, frame, len, action->frame);
}

static void greet(struct segment *s, struct election_peer *peer, struct mono_time now)
{
	uint8_t frame[SEGMENT_FRAME_BYTES];
	const struct mac *next_hop = s->config.next_hop;
	struct hello h = election_greet(&s->election, peer, now);
	h.mac = s->config.mac;
	if (next_hop == nullptr && !peer->is_alive && !mono_is_before(now, peer->resolve_at)) {
		peer->resolve_at = mono_add_us(now, RESOLVE_US);
		ask(s, s->links, &s->election.addr, &peer->addr, nullptr, UNREMARKABLE);
	}
	if (s->keys.signing.id == 0 || (next_hop == nullptr && !peer->has_mac))
		return;
	const uint32_t n_pages = (s->roles.n + BIDS_PER_PAGE - 1) / BIDS_PER_PAGE;
	const bool has_room = segment_ring_room(s->config.out) > SEGMENT_RING_FRAMES / 2; // for the other peers' hellos
	const uint32_t n_due = has_room ? election_count_due_pages(&s->election, peer, n_pages, s->roles.changed, now) : 1;
	for (uint32_t page = 0; page < n_due; page++) {
		roles_fill_bids(&s->roles, &peer->addr, page, now, &h.bids);
		const uint32_t len =
			hello_encode(&h, s->cluster_id, &s->keys.signing, next_hop != nullptr ? next_hop : &peer->mac, frame);
		s->counters.hellos_sent += segment_ring_put(s->config.out, frame, len);
	}
}

static void step_contact(struct segment *s, struct mono_time now)
{
	struct contact *c = &s->roles.contact;
	const uint32_t n_missing = s->election.n_peers - election_count_alive(&s->election);
	const uint32_t n_polls = contact_step(c, n_missing, now);
	if (c->has_returned) { // a peer may have announced our VIPs meanwhile, and died since
		c->has_returned = false;
		s->election.are_caches_dirty = true;
		s->election.recount_from = 0;
	}
	for (const struct witness *w = c->witnesses; w < c->witnesses + n_polls; w++)
		if (!ip_addr_is_unspecified(&w->addr))
			ask(s, s->links, &s->election.addr, &w->addr, w->has_mac ? &w->mac : nullptr, UNREMARKABLE);
}

// Sends an action's frame on each of its links. Over ARP a keeper's poll is a probe, which a mux answers only for a
// local VIP. That holds even if a switch drops the marks.
static void carry_out(struct segment *s, const struct claim_action *action, struct mono_time now)
{
	const struct ip_addr *sender = action->other != nullptr && !is_ip4(s) ? &s->election.addr : nullptr;
	for (uint32_t left = action->links; left != 0; left &= left - 1) {
		const struct segment_link *link = &s->links[__builtin_ctz(left)];
		if (action->frame == CLAIM_PROBE || action->frame == CLAIM_YIELDED_PROBE)
			ask(s, link, sender, &action->vip, action->other, action->frame);
		else if (action->other != nullptr || may_speak_on(s, link, now))
			announce(s, link, action);
	}
}

static uint32_t count_links(const struct segment *s)
{
	uint32_t n = 1;
	for (uint32_t i = 1; i < SEGMENT_LINKS; i++)
		n += s->links[i].name[0] != 0;
	return n;
}

struct mono_time segment_step(struct segment *s, struct mono_time now)
{
	struct claim_action actions[CLAIM_BURST];
	struct election *e = &s->election;
	if (s->claims.n == 0)
		return mono_from_us(UINT64_MAX);
	election_expire(e, now);
	own_penalties_update(&s->claims);
	step_contact(s, now);
	const struct mono_time roles_due = roles_step(&s->roles, now);
	claims_follow(&s->claims, now);
	for (uint32_t i = 0; i < e->n_peers; i++)
		if (!mono_is_before(now, e->peers[i].greet_at))
			greet(s, &e->peers[i], now);
	const uint32_t room = segment_ring_room(s->config.out) / count_links(s);
	const uint32_t n = claims_step(&s->claims, now, actions, room < CLAIM_BURST ? room : CLAIM_BURST);
	for (uint32_t i = 0; i < n; i++)
		carry_out(s, &actions[i], now);
	if (e->recount_from != UINT64_MAX) // a keeper is gone
		return now;
	return mono_earlier(mono_earlier(election_due(e), s->claims.due), roles_due);
}
