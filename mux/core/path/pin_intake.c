#include "mux/core/path/pin_intake.h"

#include "common/packet/signed/pin.h"
#include "mux/core/health/path_notes.h"
#include "mux/core/pins/pin_ring.h"
#include "mux/core/tables/family.h"

// Not heard before, and of this minute.
static bool is_fresh(struct mux_worker *w, uint32_t slot, struct addr_ref sender, const struct pin_message *m)
{
	uint64_t now_us = w->now_real_us;
	uint64_t skew_us = m->stamp_us > now_us ? m->stamp_us - now_us : now_us - m->stamp_us;
	if (skew_us > PIN_STAMP_SKEW_US)
		return false;
	// Both clocks have been set back if the last stamp is now out of reach. It would block the host until that time.
	pin_stamps_forget_after(w->stamps, slot, now_us + PIN_STAMP_SKEW_US);
	return pin_stamps_advance(w->stamps, slot, sender, m->stamp_us);
}

static uint64_t hash_of_pin(const struct pin *pin, const struct flow_hash_key *key)
{
	if (!pin_addr_is_ip4(&pin->vip))
		return flow_hash_ip6(pin->remote.bytes, pin->vip.bytes, pin->remote_port, pin->vip_port, pin->protocol, key);
	return flow_hash_v4(pin_addr_to_ip4(&pin->remote), pin_addr_to_ip4(&pin->vip), pin->remote_port, pin->vip_port,
	                    pin->protocol, key->seed);
}

static uint64_t hash_of_bucket(const struct pin *pin, const struct flow_hash_key *key, bool is_by_client)
{
	const struct pin client = { .remote = pin->remote, .vip = pin->vip };
	return hash_of_pin(is_by_client ? &client : pin, key);
}

static const struct vip_entry *endpoint_of(const struct mux_tables *t, const struct pin *pin)
{
	return vip_lookup(t, family_find_ref(t->handles, &pin->vip), pin->vip_port, ip_protocol_of_endpoint(pin->protocol));
}

static void insert(struct mux_worker *w, uint64_t hash, struct addr_ref dip, uint32_t dip_idx)
{
	w->counters.pins_taken++;
	w->counters.pins_evicted += pins_insert(w->pins, hash, dip, (uint16_t)dip_idx);
	if (w->pin_ring != NULL && !pin_ring_write(w->pin_ring, hash, dip, (uint16_t)dip_idx))
		w->counters.pins_not_shared++;
}

// A pin for an endpoint that the tables have, in a bucket that asks for pins, to a DIP that the endpoint lists.
static void take_pin(struct mux_worker *w, const struct mux_tables *t, const struct pin *pin)
{
	struct addr_ref pin_dip = family_find_ref(t->handles, &pin->dip);
	const struct vip_entry *e = endpoint_of(t, pin);
	uint32_t dip = NOT_A_DIP;
	if (w->pins != NULL && e != NULL && !vip_entry_has_nobody(e) && !addr_ref_is_none(pin_dip) &&
	    (vip_entry_owner(e, hash_of_bucket(pin, &t->hash, vip_entry_is_by_client(e))) & BUCKET_HAD_OTHERS) != 0)
		dip = vip_entry_lookup_dip(e, pin_dip);
	if (dip == NOT_A_DIP)
		w->counters.pins_ignored++;
	else
		insert(w, hash_of_pin(pin, &t->hash), pin_dip, dip);
}

// The bucket will ask for it as soon as the control thread has made the endpoint unsettled. It gives way to the flow's
// present pin, since the host may be reporting a connection that its client has replaced.
static void take_stand_in_pin(struct mux_worker *w, const struct mux_tables *t, const struct vip_entry *e,
                              const struct pin *pin)
{
	const struct addr_ref dip = family_find_ref(t->handles, &pin->dip);
	const uint32_t dip_idx = vip_entry_lookup_dip(e, dip);
	if (w->pins == NULL || addr_ref_is_none(dip) || dip_idx == NOT_A_DIP)
		return;
	const uint64_t hash = hash_of_pin(pin, &t->hash);
	const struct pin_set *s = pins_set_of(w->pins, hash);
	const uint32_t way = pin_set_lookup(s, hash);
	if (way == PIN_WAYS || vip_entry_lookup_dip(e, s->dips[way]) == NOT_A_DIP)
		insert(w, hash, dip, dip_idx);
}

static bool is_same_report(const struct pin *a, const struct pin *b)
{
	return a->kind == b->kind && a->vip_port == b->vip_port && a->protocol == b->protocol &&
	       pin_addr_equal(&a->dip, &b->dip) && pin_addr_equal(&a->vip, &b->vip);
}

// The control thread hears of each backend once for a message. Hosts repeat what finds the ring full.
static void take_report(struct mux_worker *w, const struct mux_tables *t, const struct pin_message *m, uint32_t i)
{
	const struct pin *pin = &m->pins[i];
	const struct vip_entry *e = endpoint_of(t, pin);
	if (e == NULL || (e->traits & ENTRY_IS_ENDPOINT) == 0) {
		w->counters.pins_ignored++;
		return;
	}
	if (pin->kind == PIN_STAND_IN)
		take_stand_in_pin(w, t, e, pin);
	for (uint32_t k = 0; k < i; k++)
		if (is_same_report(&m->pins[k], pin))
			return;
	const struct path_note note = {
		.addr = pin->vip,
		.next = pin->dip,
		.backend = { .port = be16_to((be16)(e->key >> 48)), .protocol = (uint8_t)(e->key >> 32), .kind = pin->kind }
	};
	if (w->backend_reports != NULL)
		(void)path_notes_put(w->backend_reports, &note);
}

enum drop_reason pin_intake_take(struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                 const struct parsed *p)
{
	const struct udp_header *udp = (const struct udp_header *)(frame + p->l4_off);
	const uint8_t *message = (const uint8_t *)(udp + 1);
	uint32_t n_bytes = (uint32_t)(p->l3_off + p->l3_bytes - p->l4_off) - (uint32_t)sizeof *udp;
	uint32_t slot = pin_senders_lookup(t->pin_senders, p->src);
	struct pin_addr sender =
		p->is_ip6 ? pin_addr_from_ip6(parsed_src6(frame, p)) : pin_addr_from_ip4(addr_ref_ip4(p->src));
	struct pin_message m;
	if (be16_to(udp->length) != sizeof *udp + n_bytes || !pin_message_is_well_formed(message, n_bytes, t->cluster_id))
		return DROP_PIN_MALFORMED;
	struct cluster_key key;
	if (slot == PIN_SENDER_NONE ||
	    !speakers_find_key(&t->speakers, cluster_keys_lookup(&t->keys, pin_message_key_id(message)), &sender, &key) ||
	    !pin_message_is_authentic(message, n_bytes, &sender, cluster_key_own_bytes(&key)))
		return DROP_PIN_FORGED;
	pin_message_decode(message, &m);
	if (!is_fresh(w, slot, p->src, &m))
		return DROP_PIN_REPLAYED;
	w->counters.pin_messages++;
	for (uint32_t i = 0; i < m.n_pins; i++)
		if (!speakers_allow(&t->speakers, &key, &sender, &m.pins[i].dip))
			w->counters.pins_refused++;
		else if (m.pins[i].kind == PIN_DETOUR)
			take_pin(w, t, &m.pins[i]);
		else
			take_report(w, t, &m, i);
	return DROP_NONE;
}
