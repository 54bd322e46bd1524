#include "tests/golden/notation_fastpath.h"

#include <string.h>

#include "common/base/siphash.h"

// Where things lie in the message, and in what is signed.
enum {
	VERSION = 4,
	KIND = 5,
	PROTOCOL = 6,
	KEY_ID = 8,
	PORT = 10,
	COUNT = 12,
	ECHO = 16,
	WAY = 20,
	TAG = 36,
	MESSAGE = 44
};
enum { SIGNED_TO = 16, SIGNED_PORT = 32, SIGNED_INNER = 40, SIGNED_MESSAGE = 48, SIGNED = SIGNED_MESSAGE + TAG };
enum { UDP = 8, SIGNING_KEY = 3 };

// Of tests/unit/hostagent/fixture.c.
[[gnu::nonstring]] static const uint8_t keys[2][SIPHASH_KEY_BYTES] = { "the key of tests", "the next of them" };

struct fastpath_words {
	uint32_t key_id;
	uint32_t count;
	uint32_t echo;
	bool has_bad_tag;
	struct end way;
};

static void put_addr(uint8_t *to, const struct end *e)
{
	static const uint8_t mapped[12] = { [10] = 0xff, [11] = 0xff };
	memcpy(to, mapped, sizeof mapped);
	memcpy(to + sizeof mapped, &e->ip4, sizeof e->ip4);
	if (e->is_ip6)
		memcpy(to, e->ip6, sizeof e->ip6);
}

static void sign(const struct ends *e, const struct fastpath_words *w, uint8_t *message, uint32_t n_inner)
{
	const uint8_t *key = keys[w->key_id == SIGNING_KEY ? 0 : 1];
	uint8_t what[SIGNED] = { 0 };
	put_addr(what, &e->src);
	put_addr(what + SIGNED_TO, &e->dst);
	store16(what + SIGNED_PORT, be16_from(e->dst.port));
	if (n_inner > 0)
		store64(what + SIGNED_INNER, siphash24(key, message + MESSAGE, n_inner));
	memcpy(what + SIGNED_MESSAGE, message, TAG);
	store64(message + TAG, __builtin_bswap64(siphash24(key, what, sizeof what)) ^ w->has_bad_tag);
}

static bool read_words(struct tokens *t, struct packet *p, struct fastpath_words *w)
{
	const char *text;
	for (;;) {
		if ((text = words_value_of(t, "way")) != NULL) {
			if (!words_end(t, text, &w->way))
				return false;
		} else if (words_take(t, "badtag")) {
			w->has_bad_tag = true;
		} else if (!words_number_of(t, "key", &w->key_id) && !words_number_of(t, "count", &w->count) &&
		           !words_number_of(t, "echo", &w->echo) && !packet_read_word(t, p)) {
			return true;
		}
	}
}

static bool read_kind(struct tokens *t, uint8_t *ret_kind)
{
	static const char *const kinds[] = { "offer", "accept", "confirm", "ask", "refuse" };
	for (uint8_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
		if (words_take(t, kinds[i])) {
			*ret_kind = (uint8_t)(i + 1);
			return true;
		}
	return words_fail(t, "offer, accept, confirm, ask or refuse is expected");
}

bool notation_read_fastpath(struct tokens *t, struct packet *p,
                            bool (*read_inner)(struct tokens *t, uint8_t *to, uint32_t *ret_n))
{
	struct ends e;
	struct fastpath_words w = { .key_id = SIGNING_KEY };
	uint32_t n_inner;
	uint8_t kind = 0;
	if (!words_ends(t, &e) || !read_kind(t, &kind))
		return false;
	uint8_t protocol = words_take(t, "udp") ? IP_PROTO_UDP : IP_PROTO_TCP;
	if (!packet_begin(t, p, &e, IP_PROTO_UDP))
		return false;
	if (!p->is_ip6) { // as a packet that is never in fragments (RFC 6864)
		((struct ip4_header *)p->bytes)->id = 0;
		p->fragment = be16_from(IP4_DONT_FRAGMENT);
	}
	if (!read_words(t, p, &w))
		return false;
	uint8_t *udp = p->bytes + p->header_bytes;
	uint8_t *message = udp + UDP;
	if (!read_inner(t, message + MESSAGE, &n_inner))
		return false;
	memcpy(message, "ANFP", 4);
	message[VERSION] = 1;
	message[KIND] = kind;
	message[PROTOCOL] = protocol;
	store16(message + KEY_ID, be16_from((uint16_t)w.key_id));
	store16(message + PORT, be16_from(e.src.port));
	store32(message + COUNT, be32_from(w.count));
	store32(message + ECHO, be32_from(w.echo));
	put_addr(message + WAY, &w.way);
	sign(&e, &w, message, n_inner);
	store16(udp + 2, be16_from(e.dst.port)); // and no port of its own
	store16(udp + 4, be16_from((uint16_t)(UDP + MESSAGE + n_inner)));
	p->n += UDP + MESSAGE + n_inner;
	packet_end_l4(p, p->is_ip6); // over IPv4 there is no checksum: the tag says more
	return true;
}
