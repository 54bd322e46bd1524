// Any frames, each behind a byte with its length: whatever the snoop table records makes well-formed frames.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/bgp_snoop.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void fake_md5(const uint8_t *bytes, uint32_t n, const char *suffix, uint8_t ret_digest[BGP_MD5_BYTES])
{
	memcpy(ret_digest, bytes + n - BGP_MD5_BYTES, BGP_MD5_BYTES);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct bgp_book book = { .keepalive_s = 3, .hold_s = 9, .md5 = fake_md5 };
	book.keys[0] = (struct bgp_key){ { [10] = 0xff, 0xff, 10, 0, 0, 1 }, "secret" };
	struct bgp_book closed = { .is_passive = true, .is_closed = true };
	struct bgp_frame frames[BGP_RESTART_FRAMES + 1];
	struct bgp_record r;
	struct parsed p;
	for (size_t at = 0; at < size && data[at] > 0 && data[at] < size - at; at += 1u + data[at]) {
		uint8_t *frame = memcpy(malloc(data[at]), data + at + 1, data[at]);
		(void)bgp_book_on_sending(&book, frame, data[at], 0, mono_from_us(at + 1));
		(void)bgp_book_on_sending(&closed, frame, data[at], 0, mono_from_us(at + 1));
		bgp_snoop_on_received(&book, frame, data[at]);
		free(frame);
	}
	if (!bgp_snoop_read(&book, 0, &r) || r.tcp.n_bytes == 0)
		return 0;
	REACHED("an established session");
	CHECK(bgp_record_deadline(&book, &r).us <= size + 6000000);
	uint32_t n = bgp_record_write_restart(&book, &r, fake_md5, frames);
	bgp_record_write_cease(&book, &r, fake_md5, &frames[n++]);
	for (const struct bgp_frame *f = frames; f < frames + n; f++)
		CHECK(parse_ip4(f->bytes, f->n_bytes, ETH_BYTES, &p) == DROP_NONE ||
		      parse_ip6(f->bytes, f->n_bytes, ETH_BYTES, &p) == DROP_NONE);
	return 0;
}
