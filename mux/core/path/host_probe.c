#include "mux/core/path/host_probe.h"

#include "common/packet/encap.h"
#include "common/packet/icmp_error.h"
#include "common/packet/signed/role_notice.h"
#include "mux/core/path/encap_sources.h"
#include "mux/core/path/relay.h"
#include "mux/core/path/vip_ping.h"

#define TOO_BIG_NOTES_MAX 32

uint32_t host_probe_full_bytes(uint32_t mtu, bool is_ip6)
{
	const uint32_t n_bytes = PATH_PACKET_BYTES_MAX + (is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES);
	return mtu < n_bytes || mtu > MTU_STANDARD_MAX ? mtu : n_bytes;
}

// Returns the address at which the tunnels for `addr` arrive. An agent names a member by its DIP.
static struct pin_addr locate(const struct mux_tables *t, const struct pin_addr *addr)
{
	const struct addr_ref dip = family_find_ref(t->handles, addr);
	if (!relay_is_for_member(t, dip))
		return *addr;
	struct pin_addr locator;
	addr_handles_expand(t->handles, vias_find(&t->vias, dip), locator.bytes);
	return locator;
}

uint32_t host_probe_write(const struct mux_worker *w, const struct mux_tables *t, const struct path_note *probe,
                          uint8_t *frame)
{
	if ((probe->cookie & PATH_COOKIE_OF_VIP) != 0)
		return vip_ping_write(w, t, probe, frame);
	const struct mux_settings *s = &w->settings;
	const bool is_ip6 = !pin_addr_is_ip4(&probe->addr);
	const uint32_t overhead = is_ip6 ? ENCAP6_BYTES : ENCAP_BYTES;
	// One gateway after the other, as flows take them all.
	const uint32_t number = (uint32_t)(hash_mix64(probe->stamp_us ^ probe->cookie) >> 32);
	const struct mac *gateway = neighbor_table_select(is_ip6 ? &w->neighbors6 : &w->neighbors, number);
	struct cluster_key key;
	if (t == nullptr || t->keys.signing.id == 0 || gateway == nullptr ||
	    (is_ip6 ? !s->has_address6 : s->address == 0) ||
	    !speakers_find_key(&t->speakers, &t->keys.signing, &probe->addr, &key))
		return 0;
	uint32_t n_bytes = path_probe_packet_bytes(is_ip6);
	const bool is_notice = probe->cookie == ROLE_NOTICE_COOKIE;
	if (!is_notice && probe->is_full)
		n_bytes = host_probe_full_bytes(s->mtu, is_ip6) - overhead;
	struct path_probe p = {
		.kind = PATH_PROBE,
		.key_id = t->keys.signing.id,
		.cluster_id = t->cluster_id,
		.stamp_us = probe->stamp_us,
		.sender = is_ip6 ? pin_addr_from_ip6(s->address6) : pin_addr_from_ip4(s->address),
		.cookie = probe->cookie,
	};
	if (is_notice) {
		p.next = probe->next;
		p.flags = probe->notice_flags;
	} else if ((probe->cookie & PATH_COOKIE_OF_DIP) != 0) {
		p.next = probe->next;
		p.flags = PATH_TESTS_DIP | (probe->asks_route ? PATH_ASKS_ROUTE : 0);
	} else {
		p.flags = (probe->asks_pins ? PATH_ASKS_PINS : 0) | (probe->asks_reports ? PATH_ASKS_REPORTS : 0);
	}
	const struct pin_addr dst = locate(t, &probe->addr);
	uint8_t *outer = frame + ETH_BYTES;
	if (is_ip6) {
		eth_write_ip6(frame, gateway, &s->mac);
		encap_write_ip6(outer, s->address6, dst.bytes, n_bytes, true, ip6_begin(0, 0));
	} else {
		struct encap_template template;
		encap_template_init(&template, s->address, pin_addr_to_ip4(&dst));
		eth_write_ip4(frame, gateway, &s->mac);
		encap_write_ip4(outer, &template, ip4_begin(0, n_bytes), 0);
	}
	if (!is_notice && probe->source != 0)
		encap_sources_set(&s->encap_sources, outer, probe->source - 1u);
	path_probe_write(&p, cluster_key_own_bytes(&key), &dst, n_bytes, outer + overhead);
	return ETH_BYTES + overhead + n_bytes;
}

static enum drop_reason pass_answer(struct mux_worker *w, const struct path_note *note)
{
	return w->path_answers != nullptr && path_notes_put(w->path_answers, note) ? DROP_NONE : DROP_PATH_PROBE_LIMITED;
}

// Takes one of this mux's own probes, which a host's filters have sent back (hostagent/bpf/echo.h). The mux has signed
// it with that host's key.
static enum drop_reason take_echo(struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                  const struct parsed *p, const struct path_probe *probe)
{
	const struct mux_settings *s = &w->settings;
	const struct ip4_header *ip4 = (const struct ip4_header *)(frame + p->l3_off);
	const struct pin_addr own = p->is_ip6 ? pin_addr_from_ip6(s->address6) : pin_addr_from_ip4(s->address);
	const struct pin_addr host = p->is_ip6 ? pin_addr_from_ip6(parsed_src6(frame, p)) : pin_addr_from_ip4(ip4->src);
	struct cluster_key key;
	if (!pin_addr_equal(&probe->sender, &own))
		return DROP_PATH_PROBE_MALFORMED;
	if (pin_senders_lookup(t->pin_senders, p->src) == PIN_SENDER_NONE ||
	    !speakers_find_key(&t->speakers, cluster_keys_lookup(&t->keys, probe->key_id), &host, &key) ||
	    !path_ping_is_authentic(frame, p, probe, cluster_key_own_bytes(&key)))
		return DROP_PATH_PROBE_FORGED;
	if (probe->cookie == ROLE_NOTICE_COOKIE)
		return DROP_NONE;
	const struct path_note note = {
		.addr = host, .stamp_us = probe->stamp_us, .cookie = probe->cookie, .is_echo = true
	};
	return pass_answer(w, &note);
}

enum drop_reason host_probe_take_answer(struct mux_worker *w, const struct mux_tables *t, const uint8_t *frame,
                                        const struct parsed *p)
{
	struct path_probe answer;
	if (!path_probe_read(frame, p, t->cluster_id, &answer))
		return DROP_PATH_PROBE_MALFORMED;
	if (answer.kind == PATH_PROBE)
		return take_echo(w, t, frame, p, &answer);
	struct cluster_key key;
	if (pin_senders_lookup(t->pin_senders, p->src) == PIN_SENDER_NONE ||
	    !speakers_find_key(&t->speakers, cluster_keys_lookup(&t->keys, answer.key_id), &answer.sender, &key) ||
	    !path_probe_is_authentic(frame, p, cluster_key_own_bytes(&key)))
		return DROP_PATH_PROBE_FORGED;
	if (!speakers_allow(&t->speakers, &key, &answer.sender, &answer.next))
		answer.next = (struct pin_addr){ { 0 } };
	const struct path_note note = { .addr = answer.sender,
		                            .next = answer.next,
		                            .stamp_us = answer.stamp_us,
		                            .cookie = answer.cookie,
		                            .load = answer.load };
	return pass_answer(w, &note);
}

// Returns true if the IP header at `quoted` is the outer one of a tunnel from this mux.
static bool is_own_tunnel(const struct mux_settings *s, const uint8_t *quoted, bool is_ip6)
{
	const struct ip4_header *ip4 = (const struct ip4_header *)quoted;
	const struct ip6_header *ip6 = (const struct ip6_header *)quoted;
	if (is_ip6)
		return ip_protocol_is_tunnel(ip6->next_header) && memcmp(ip6->src, s->address6, IP6_ADDR_BYTES) == 0;
	return ip_protocol_is_tunnel(ip4->protocol) && ip4->src == s->address;
}

bool host_probe_take_too_big(struct mux_worker *w, struct mux_frame *f, const struct parsed *p)
{
	const uint8_t *frame = f->data;
	enum { FRAGMENTATION_NEEDED = 4 };
	const struct icmp_header *icmp = (const struct icmp_header *)(frame + p->l4_off);
	const uint32_t quoted_off = p->l4_off + (uint32_t)sizeof *icmp;
	if (icmp_kind_of(frame, p) != ICMP_KIND_ERROR)
		return false;
	if (p->is_ip6 && icmp->type != ICMP6_PACKET_TOO_BIG)
		return false;
	if (!p->is_ip6 && (icmp->type != ICMP_UNREACHABLE || icmp->code != FRAGMENTATION_NEEDED))
		return false;
	if (quoted_off + (p->is_ip6 ? IP6_BYTES : IP4_BYTES) > (uint32_t)p->l3_off + p->l3_bytes)
		return false;
	if (!is_own_tunnel(&w->settings, frame + quoted_off, p->is_ip6))
		return false;
	const struct ip4_header *ip4 = (const struct ip4_header *)(frame + p->l3_off);
	const struct path_note note = {
		.addr = p->is_ip6 ? pin_addr_from_ip6(parsed_src6(frame, p)) : pin_addr_from_ip4(ip4->src),
		.cookie = PATH_COOKIE_TOO_BIG,
		.mtu = be16_to(icmp->seq),
	};
	// Each large packet of a tenant can cause such an error, and a flood of them must not displace the hosts' answers.
	if (w->path_answers != nullptr && path_notes_count(w->path_answers) < TOO_BIG_NOTES_MAX)
		(void)path_notes_put(w->path_answers, &note);
	f->verdict = MUX_CONSUMED;
	f->reason = DROP_NONE;
	return true;
}
