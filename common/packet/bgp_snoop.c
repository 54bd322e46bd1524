#include "common/packet/bgp_snoop.h"

#include <string.h>

#include "common/packet/bfd.h"
#include "common/packet/checksum.h"

enum { BGP_PORT = 179, BGP_MARKER_BYTES = 16, BGP_HEADER_BYTES = 19 };
enum { BGP_OPEN = 1, BGP_UPDATE = 2, BGP_NOTIFICATION = 3, BGP_KEEPALIVE = 4 };
enum { BGP_CEASE = 6, BGP_CEASE_SHUTDOWN = 2, BGP_CEASE_RESET = 4 }; // RFC 4486
enum { BFD_MULTIHOP_PORT = 4784, BFD_STATE_ADMIN_DOWN = 0, BFD_STATE_DOWN = 1, BFD_LASTING_FLAGS = 0x0f };
enum { BFD_VERSION_1 = 1 << 5, BFD_DIAG_PATH_DOWN = 5, BFD_DIAG_ADMIN_DOWN = 7 };
enum { OPEN_FIXED_BYTES = 29, OPEN_CAPABILITIES = 2, CAPABILITY_RESTART = 64, RESTART_FORWARDING = 0x80 };
enum { SEALED_BYTES_MAX = 512 }; // of a TCP segment that this module writes or changes
enum { ADMIN_DOWN_DELAY_US = 100000 };
enum { READ_ATTEMPTS = 1000 };

// ---- Frames ----

static bool is_ip6(const uint8_t *frame)
{
	return frame_ether_type(frame) == be16_from(ETHER_IP6);
}

static uint32_t l4_offset(const uint8_t *frame)
{
	return ETH_BYTES + (is_ip6(frame) ? IP6_BYTES : IP4_BYTES);
}

// BIRD's packets have neither IP options nor extension headers.
static bool parse_plain(const uint8_t *frame, uint32_t len, struct parsed *p)
{
	enum drop_reason reason = DROP_RUNT;
	if (len < ETH_BYTES)
		return false;
	if (is_ip6(frame))
		reason = parse_ip6(frame, len, ETH_BYTES, p);
	else if (frame_ether_type(frame) == be16_from(ETHER_IP4))
		reason = parse_ip4(frame, len, ETH_BYTES, p);
	return reason == DROP_NONE && p->l4_off == l4_offset(frame);
}

static uint32_t l4_length(const struct parsed *p)
{
	return (uint32_t)p->l3_off + p->l3_bytes - p->l4_off;
}

static bool is_bgp(const struct parsed *p)
{
	return p->protocol == IP_PROTO_TCP && (p->src_port == be16_from(BGP_PORT) || p->dst_port == be16_from(BGP_PORT));
}

static bool is_bfd(const struct parsed *p)
{
	if (p->protocol != IP_PROTO_UDP || l4_length(p) != sizeof(struct udp_header) + sizeof(struct bfd_packet))
		return false;
	return p->dst_port == be16_from(BFD_PORT) || p->dst_port == be16_from(BFD_MULTIHOP_PORT);
}

static const struct bfd_packet *bfd_of(const uint8_t *frame)
{
	return (const struct bfd_packet *)(frame + l4_offset(frame) + sizeof(struct udp_header));
}

static const struct tcp_header *tcp_of(const uint8_t *frame)
{
	return (const struct tcp_header *)(frame + l4_offset(frame));
}

static void keep_frame(struct bgp_frame *to, const uint8_t *frame, uint32_t l4_bytes)
{
	to->n_bytes = l4_offset(frame) + l4_bytes;
	memcpy(to->bytes, frame, to->n_bytes);
}

// ---- Checksums and signatures ----

static const uint8_t md5_option[] = { 1, 1, 19, 2 + BGP_MD5_BYTES }; // two NOPs, kind and length, as Linux writes it

// Returns its length.
static uint32_t write_pseudo_header(const uint8_t *frame, uint32_t len, uint8_t protocol, uint8_t *to)
{
	const uint32_t l4_off = l4_offset(frame);
	const uint8_t high = (uint8_t)((len - l4_off) >> 8);
	const uint8_t low = (uint8_t)(len - l4_off);
	if (is_ip6(frame)) {
		memcpy(to, frame + l4_off - 32, 32);
		memcpy(to + 32, (const uint8_t[]){ 0, 0, high, low, 0, 0, 0, protocol }, 8);
		return 40;
	}
	memcpy(to, frame + l4_off - 8, 8);
	memcpy(to + 8, (const uint8_t[]){ 0, protocol, high, low }, 4);
	return 12;
}

static be16 l4_checksum(const uint8_t *frame, uint32_t len, uint8_t protocol)
{
	uint8_t pseudo[IP6_BYTES];
	const uint32_t l4_off = l4_offset(frame);
	const uint32_t sum = checksum_add(pseudo, write_pseudo_header(frame, len, protocol, pseudo), 0);
	const be16 checksum = (be16)~checksum_fold(checksum_add(frame + l4_off, len - l4_off, sum));
	return checksum != 0 ? checksum : 0xffff;
}

static uint32_t tcp_header_length(const struct tcp_header *tcp)
{
	return (tcp->data_offset >> 4) * 4u;
}

static bool is_signed(const struct tcp_header *tcp)
{
	return tcp_header_length(tcp) >= sizeof *tcp + sizeof md5_option + BGP_MD5_BYTES &&
	       memcmp(tcp + 1, md5_option, sizeof md5_option) == 0;
}

// NULL: the session has none.
static const char *find_password(const struct bgp_book *book, const struct bgp_record *r)
{
	for (const struct bgp_key *k = book->keys; k < book->keys + BGP_SNOOP_ROUTERS; k++)
		if (k->password[0] != '\0' && memcmp(k->router, r->router, sizeof r->router) == 0)
			return k->password;
	return nullptr;
}

// Writes the signature, if there is a password, and the checksum.
static void seal_segment(uint8_t *frame, uint32_t len, const char *password, bgp_md5 *md5)
{
	struct tcp_header *tcp = (struct tcp_header *)(frame + l4_offset(frame));
	tcp->checksum = 0;
	if (password != nullptr) {
		uint8_t covered[IP6_BYTES + SEALED_BYTES_MAX];
		const uint32_t data_off = l4_offset(frame) + tcp_header_length(tcp);
		uint32_t n = write_pseudo_header(frame, len, IP_PROTO_TCP, covered);
		memcpy(covered + n, tcp, sizeof *tcp);
		n += (uint32_t)sizeof *tcp;
		memcpy(covered + n, frame + data_off, len - data_off);
		md5(covered, n + len - data_off, password, (uint8_t *)(tcp + 1) + sizeof md5_option);
	}
	tcp->checksum = l4_checksum(frame, len, IP_PROTO_TCP);
}

// ---- Recording ----

// RFC 5880 section 6.8.4.
static uint64_t bfd_interval_us(const struct bgp_record *r)
{
	const uint32_t own_us = be32_to(bfd_of(r->bfd.bytes)->desired_tx_us);
	return own_us > r->router_rx_us ? own_us : r->router_rx_us;
}

static uint64_t bfd_timeout_us(const struct bgp_record *r)
{
	return bfd_interval_us(r) * bfd_of(r->bfd.bytes)->detect_multiplier;
}

// If BFD came up again at once after a stall, BIRD would miss the reset, and refuse the router for its hold time.
static void end_if_overdue(const struct bgp_book *book, struct bgp_record *r, struct mono_time now)
{
	if (r->tcp.n_bytes == 0 || r->has_ended || mono_is_before(now, bgp_record_deadline(book, r)))
		return;
	r->has_ended = true;
	r->bfd_at = now;
}

// A new BIRD begins with Down, which must not overtake the watchdog's AdminDown.
static bool record_bfd(struct bgp_record *r, const uint8_t *frame, struct mono_time now)
{
	if (r->has_ended && r->bfd.n_bytes > 0 && mono_elapsed_us(r->bfd_at, now) < 2 * bfd_timeout_us(r))
		return false;
	r->bfd.n_bytes = 0;
	r->bfd_at = now;
	if (bfd_of(frame)->state_flags >> 6 > BFD_STATE_DOWN && !r->has_ended) // or the pause would begin again
		keep_frame(&r->bfd, frame, sizeof(struct udp_header) + sizeof(struct bfd_packet));
	else
		r->router_rx_us = 0; // FRR asks for a longer interval until its session is up
	return true;
}

// 0: no message begins here.
static uint8_t message_type(const uint8_t *data, uint32_t n)
{
	if (n < BGP_HEADER_BYTES)
		return 0;
	for (uint32_t i = 0; i < BGP_MARKER_BYTES; i++)
		if (data[i] != 0xff)
			return 0;
	return data[BGP_HEADER_BYTES - 1];
}

// BIRD sends this NOTIFICATION on SIGTERM. One with an operator's text (RFC 9003) is longer.
static bool is_bare_shutdown(const uint8_t *data, uint32_t n)
{
	const uint8_t *codes = data + BGP_HEADER_BYTES;
	return n == BGP_HEADER_BYTES + 2 && codes[0] == BGP_CEASE && codes[1] == BGP_CEASE_SHUTDOWN;
}

static bool is_recorded(const struct bgp_record *r, const struct tcp_header *tcp)
{
	const struct tcp_header *known = tcp_of(r->tcp.bytes);
	return r->tcp.n_bytes > 0 && known->src_port == tcp->src_port && known->dst_port == tcp->dst_port;
}

// A connection of an earlier session may retransmit any message for minutes, so a new one must have sent its OPEN.
// If two collide, the one that stays sends an UPDATE, at least End-of-RIB.
static bool begins_session(struct bgp_record *r, const struct tcp_header *tcp, uint8_t type)
{
	const uint32_t ports = (uint32_t)tcp->src_port << 16 | tcp->dst_port;
	bool has_opened = false;
	for (uint32_t i = 0; i < BGP_OPENINGS; i++)
		has_opened |= r->opened[i] == ports;
	if (!has_opened && type == BGP_OPEN) {
		memmove(r->opened + 1, r->opened, sizeof r->opened - sizeof *r->opened);
		r->opened[0] = ports;
	}
	if (has_opened && type == BGP_UPDATE) {
		memset(r->opened, 0, sizeof r->opened);
		return true;
	}
	return has_opened && type == BGP_KEEPALIVE && (r->tcp.n_bytes == 0 || r->has_ended);
}

static bool record_tcp(struct bgp_record *r, const uint8_t *frame, const struct parsed *p, struct mono_time now)
{
	const struct tcp_header *tcp = tcp_of(frame);
	const uint32_t header_bytes = tcp_header_length(tcp);
	const uint8_t *data = frame + p->l4_off + header_bytes;
	const uint32_t n = l4_length(p) - header_bytes;
	const uint32_t next_seq = be32_to(tcp->seq) + n;
	const uint8_t type = message_type(data, n);
	const bool begins = begins_session(r, tcp, type);
	if (!is_recorded(r, tcp)) {
		if (!begins)
			return true;
		if (r->has_ended)
			r->bfd.n_bytes = 0;
		r->has_ended = false;
	} else if (type == BGP_NOTIFICATION && is_bare_shutdown(data, n)) {
		r->has_ended = true;
		return false;
	} else if (type == BGP_NOTIFICATION) {
		r->tcp.n_bytes = 0;
		return true;
	} else if ((tcp->flags & (TCP_FIN | TCP_RST)) != 0) {
		r->has_ended = true;
		return true;
	} else if (n == 0 || (int32_t)(next_seq - r->next_seq) <= 0) { // the kernel sends these even while BIRD hangs
		return true;
	}
	keep_frame(&r->tcp, frame, sizeof *tcp);
	r->next_seq = next_seq;
	r->tcp_at = now;
	return true;
}

// Narrows [*at, *end) to the value of its first item of this type. Each item has a type, a length and a value.
static bool find_value(const uint8_t *data, uint8_t type, uint32_t *at, uint32_t *end)
{
	for (uint32_t i = *at; i + 2 <= *end && i + 2 + data[i + 1] <= *end; i += 2u + data[i + 1]) {
		if (data[i] == type) {
			*at = i + 2;
			*end = *at + data[i + 1];
			return true;
		}
	}
	return false;
}

// BIRD sets these bits only just after `bird -R`, but the agent's forwarding never depends on BIRD.
static void set_forwarding_state(const struct bgp_book *book, const struct bgp_record *r, uint8_t *frame,
                                 const struct parsed *p)
{
	const struct tcp_header *tcp = tcp_of(frame);
	uint8_t *data = frame + p->l4_off + tcp_header_length(tcp);
	uint32_t at = OPEN_FIXED_BYTES;
	uint32_t end = l4_length(p) - tcp_header_length(tcp);
	if (book->md5 == nullptr || message_type(data, end) != BGP_OPEN || l4_length(p) > SEALED_BYTES_MAX)
		return;
	const char *password = find_password(book, r);
	if (is_signed(tcp) != (password != nullptr))
		return;
	if (!find_value(data, OPEN_CAPABILITIES, &at, &end))
		return;
	if (!find_value(data, CAPABILITY_RESTART, &at, &end))
		return;
	for (at += 2; at + 4 <= end; at += 4) // the restart time, and then each family's AFI, SAFI and flags
		data[at + 3] |= RESTART_FORWARDING;
	seal_segment(frame, p->l4_off + l4_length(p), password, book->md5);
}

// The router's entry, or else the least recently used one, since reloads replace routers. *r gets the router's record.
static struct bgp_entry *find_entry(struct bgp_book *book, struct bgp_record *r)
{
	struct bgp_entry *oldest = book->entries;
	for (struct bgp_entry *e = book->entries; e < book->entries + BGP_SNOOP_ROUTERS; e++) {
		if (e->record.link == r->link && memcmp(e->record.router, r->router, sizeof r->router) == 0) {
			*r = e->record;
			return e;
		}
		if (mono_is_before(e->record.used_at, oldest->record.used_at))
			oldest = e;
	}
	return oldest;
}

static void write_entry(struct bgp_entry *e, const struct bgp_record *r)
{
	atomic_fetch_add_explicit(&e->n_changes, 1, memory_order_acq_rel);
	e->record = *r;
	atomic_fetch_add_explicit(&e->n_changes, 1, memory_order_acq_rel);
}

// On a device of DPDK, the frames that end the sessions come through the tap.
static bool passes_when_closed(const uint8_t *frame, const struct parsed *p, bool is_passive)
{
	if (is_bfd(p))
		return bfd_of(frame)->version_diag == (BFD_VERSION_1 | BFD_DIAG_PATH_DOWN);
	if (!is_passive)
		return (p->tcp_flags & TCP_RST) != 0;
	const uint32_t header_bytes = tcp_header_length(tcp_of(frame));
	return message_type(frame + p->l4_off + header_bytes, l4_length(p) - header_bytes) == BGP_NOTIFICATION;
}

bool bgp_book_on_sending(struct bgp_book *book, uint8_t *frame, uint32_t len, uint32_t link, struct mono_time now)
{
	struct parsed p;
	if (!parse_plain(frame, len, &p) || !(is_bgp(&p) || is_bfd(&p)))
		return true;
	if (is_bfd(&p) && bfd_of(frame)->state_flags >> 6 == BFD_STATE_ADMIN_DOWN) // the watchdog's, sent through the tap
		return true;
	const bool is_passive = atomic_load_explicit(&book->is_passive, memory_order_relaxed);
	if (atomic_load_explicit(&book->is_closed, memory_order_relaxed))
		return passes_when_closed(frame, &p, is_passive);
	struct bgp_record r = { .router = { [10] = 0xff, [11] = 0xff }, .link = link };
	if (p.is_ip6)
		memcpy(r.router, parsed_dst6(frame, &p), IP6_ADDR_BYTES);
	else
		store32(r.router + 12, addr_ref_ip4(p.dst));
	if (is_bgp(&p))
		set_forwarding_state(book, &r, frame, &p);
	struct bgp_entry *e = find_entry(book, &r);
	if (!is_passive)
		end_if_overdue(book, &r, now);
	const bool passes = is_bfd(&p) ? record_bfd(&r, frame, now) : record_tcp(&r, frame, &p, now);
	if (r.used_at.us == 0 && r.opened[0] == 0 && r.bfd.n_bytes == 0) // answers to a port scan must evict no router
		return true;
	if (is_passive && r.has_ended) { // the router has seen the end
		r.tcp.n_bytes = 0;
		r.has_ended = false;
	}
	r.used_at = now;
	write_entry(e, &r);
	return passes || is_passive;
}

void bgp_snoop_on_received(struct bgp_book *book, const uint8_t *frame, uint32_t len)
{
	struct parsed p;
	if (!parse_plain(frame, len, &p) || !is_bfd(&p))
		return;
	const struct bfd_packet *bfd = bfd_of(frame);
	for (struct bgp_entry *e = book->entries; e < book->entries + BGP_SNOOP_ROUTERS; e++) {
		if (e->record.bfd.n_bytes == 0 || bfd_of(e->record.bfd.bytes)->discriminators[0] != bfd->discriminators[1])
			continue;
		if (!bfd_is_up(bfd_of(e->record.bfd.bytes)))
			continue;
		struct bgp_record r = e->record;
		r.router_rx_us = be32_to(bfd->required_rx_us);
		write_entry(e, &r);
	}
}

// ---- Reading ----

bool bgp_snoop_read(const struct bgp_book *book, uint32_t index, struct bgp_record *ret_record)
{
	const struct bgp_entry *e = &book->entries[index];
	for (uint32_t i = 0; i < READ_ATTEMPTS; i++) {
		const uint32_t before = atomic_load_explicit(&e->n_changes, memory_order_acquire);
		*ret_record = e->record;
		atomic_thread_fence(memory_order_acquire);
		if (before % 2 == 0 && before == atomic_load_explicit(&e->n_changes, memory_order_relaxed))
			return ret_record->tcp.n_bytes > 0 || ret_record->bfd.n_bytes > 0;
	}
	return false;
}

// Half-way between the moment when the next packet is due and the one when the router gives up.
struct mono_time bgp_record_deadline(const struct bgp_book *book, const struct bgp_record *r)
{
	if (r->has_ended)
		return r->tcp_at;
	const struct mono_time by_bgp = mono_add_us(r->tcp_at, (book->keepalive_s + book->hold_s) * UINT64_C(500000));
	if (r->bfd.n_bytes == 0 || r->router_rx_us == 0)
		return by_bgp;
	const struct mono_time by_bfd = mono_add_us(r->bfd_at, (bfd_interval_us(r) + bfd_timeout_us(r)) / 2);
	return mono_is_before(by_bfd, by_bgp) ? by_bfd : by_bgp;
}

// ---- The frames that end a session ----

static void set_ip_length(struct bgp_frame *f)
{
	uint8_t *l3 = f->bytes + ETH_BYTES;
	if (is_ip6(f->bytes)) {
		((struct ip6_header *)l3)->payload_length = be16_from((uint16_t)(f->n_bytes - ETH_BYTES - IP6_BYTES));
		return;
	}
	struct ip4_header *ip = (struct ip4_header *)l3;
	ip->total_length = be16_from((uint16_t)(f->n_bytes - ETH_BYTES));
	ip->checksum = 0;
	ip->checksum = checksum_compute(ip, IP4_BYTES);
}

// Writes the headers. It keeps BIRD's IP header, and so the TTL that GTSM asks for.
static void begin_segment(const struct bgp_record *r, be32 seq, uint8_t flags, bool has_password, struct bgp_frame *f)
{
	*f = r->tcp;
	struct tcp_header *tcp = (struct tcp_header *)(f->bytes + l4_offset(f->bytes));
	tcp->seq = seq;
	tcp->flags = flags;
	tcp->data_offset = 0x50;
	if (has_password) {
		memcpy(tcp + 1, md5_option, sizeof md5_option);
		f->n_bytes += (uint32_t)sizeof md5_option + BGP_MD5_BYTES;
		tcp->data_offset = 0xa0;
	}
}

static void write_reset(const struct bgp_record *r, be32 seq, const char *password, bgp_md5 *md5, struct bgp_frame *f)
{
	begin_segment(r, seq, TCP_RST, password != nullptr, f);
	((struct tcp_header *)(f->bytes + l4_offset(f->bytes)))->ack = 0;
	set_ip_length(f);
	seal_segment(f->bytes, f->n_bytes, password, md5);
}

void bgp_record_write_cease(const struct bgp_book *book, const struct bgp_record *r, bgp_md5 *md5, struct bgp_frame *f)
{
	static const uint8_t cease[] = { 0, BGP_HEADER_BYTES + 2, BGP_NOTIFICATION, BGP_CEASE, BGP_CEASE_RESET };
	const char *password = find_password(book, r);
	begin_segment(r, be32_from(r->next_seq), TCP_ACK | TCP_PSH, password != nullptr, f);
	memset(f->bytes + f->n_bytes, 0xff, BGP_MARKER_BYTES);
	memcpy(f->bytes + f->n_bytes + BGP_MARKER_BYTES, cease, sizeof cease);
	f->n_bytes += BGP_MARKER_BYTES + (uint32_t)sizeof cease;
	set_ip_length(f);
	seal_segment(f->bytes, f->n_bytes, password, md5);
}

static void write_bfd(const struct bgp_record *r, uint8_t state, uint8_t diag, struct bgp_frame *f)
{
	*f = r->bfd;
	struct udp_header *udp = (struct udp_header *)(f->bytes + l4_offset(f->bytes));
	struct bfd_packet *bfd = (struct bfd_packet *)(udp + 1);
	bfd->version_diag = BFD_VERSION_1 | diag;
	bfd->state_flags = (uint8_t)(state << 6 | (bfd->state_flags & BFD_LASTING_FLAGS));
	udp->checksum = 0;
	udp->checksum = l4_checksum(f->bytes, f->n_bytes, IP_PROTO_UDP);
}

void bgp_record_write_down(const struct bgp_record *r, struct bgp_frame *f)
{
	write_bfd(r, BFD_STATE_DOWN, BFD_DIAG_PATH_DOWN, f);
}

uint64_t bgp_record_write_admin_down(const struct bgp_record *r, struct bgp_frame *f)
{
	write_bfd(r, BFD_STATE_ADMIN_DOWN, BFD_DIAG_ADMIN_DOWN, f);
	return bfd_interval_us(r) < ADMIN_DOWN_DELAY_US ? bfd_interval_us(r) : ADMIN_DOWN_DELAY_US;
}

// A reset needs the exact sequence number (RFC 5961), and the latest message may not have left the host.
uint32_t bgp_record_write_restart(const struct bgp_book *book, const struct bgp_record *r, bgp_md5 *md5,
                                  struct bgp_frame ret_frames[BGP_RESTART_FRAMES])
{
	const char *password = find_password(book, r);
	uint32_t n = 0;
	write_reset(r, be32_from(r->next_seq), password, md5, &ret_frames[n++]);
	write_reset(r, tcp_of(r->tcp.bytes)->seq, password, md5, &ret_frames[n++]);
	if (r->bfd.n_bytes > 0)
		ret_frames[n++] = r->bfd;
	return n;
}
