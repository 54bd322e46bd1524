// Any bytes as a frame that a capture looks at: nothing beyond them is read, and what is found lies in them.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/capture/filter.h"
#include "manager/clients/cli/check/evidence.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

// As a packet of `anantactl check`, from a stranger and from the client. The frame's last bytes end its comment.
static void follow(uint8_t *frame, size_t size, const struct capture_ends *e)
{
	static const char *const fates[] = { "delivered to ", "forwarded to ", "dropped: ", "answered" };
	static struct check c = { .n = 2 };
	struct captured_packet p = { .bytes = frame, .n_bytes = size };
	const size_t n = size < 80 ? size : 80;
	(void)text_format(p.comment, sizeof p.comment, "n: %s", fates[size % 4]);
	memcpy(p.comment + strlen(p.comment), frame + size - n, n);
	memcpy(c.vip.bytes, e->dst, sizeof e->dst);
	memcpy(c.local.bytes, e->src, sizeof e->src);
	c.port = be16_to(e->dst_port);
	c.protocol = e->protocol;
	c.connections[0] = (struct check_connection){ 0 };
	c.connections[1] = (struct check_connection){ .local_port = be16_to(e->src_port) };
	evidence_add_packet(&c, "n", &p);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 9000)
		return 0;
	uint8_t *frame = malloc(size); // exactly as large, so that ASan sees any byte beyond
	struct capture_headers h;
	struct capture_filter f = { .conditions = CAPTURE_VIP | CAPTURE_PORT | CAPTURE_PROTOCOL };
	if (size > 0)
		memcpy(frame, data, size);
	capture_read_headers(frame, (uint32_t)size, &h);
	CHECK(h.n <= CAPTURE_DEPTH_MAX && (capture_inner(&h) != NULL) == (h.n > 0));
	for (uint32_t i = 0; i < h.n; i++) {
		memcpy(f.vip, h.ends[i].dst, sizeof f.vip);
		f.port = h.ends[i].src_port;
		f.protocol = h.ends[i].protocol;
		const uint32_t found = capture_filter_find(&f, &h);
		CHECK((found & CAPTURE_VIP) != 0 && (found & CAPTURE_PROTOCOL) != 0);
		CHECK(!h.ends[i].has_ports || (found & CAPTURE_PORT) != 0);
	}
	if (h.n > 0)
		follow(frame, size, capture_inner(&h));
	if (capture_tunnel(&h) != NULL)
		REACHED("a tunnel");
	if (h.n > 0 && h.ends[h.n - 1].is_quoted)
		REACHED("a packet that an error quotes");
	free(frame);
	return 0;
}
