#include "manager/clients/cli/capture/pcapng.h"

#include <string.h>

#include "common/base/memory.h"

enum { BLOCK_SECTION = 0x0a0d0d0a, BLOCK_INTERFACE = 1, BLOCK_STATISTICS = 5, BLOCK_PACKET = 6 };
enum { OPTION_END = 0, OPTION_COMMENT = 1, OPTION_IF_NAME = 2, OPTION_PROGRAM = 4, OPTION_LOSSES = 5 };
enum { BYTE_ORDER_MAGIC = 0x1a2b3c4d, LINK_ETHERNET = 1, TEXT_MAX = 1024 };

void pcapng_fini(struct pcapng *w)
{
	memory_free(w->bytes);
	*w = (struct pcapng){};
}

// ---- bytes ----

static void put(struct pcapng *w, const void *bytes, size_t n)
{
	if (w->n + n > w->capacity) {
		const size_t capacity = 2 * (w->n + n) + 4096;
		uint8_t *larger = w->is_short ? nullptr : memory_resize(w->bytes, capacity, 1);
		if (larger == nullptr) {
			w->is_short = true;
			return;
		}
		w->bytes = larger;
		w->capacity = capacity;
	}
	if (n > 0)
		memcpy(w->bytes + w->n, bytes, n);
	w->n += n;
}

// The file has this machine's byte order; readers see which it is.
static void put16(struct pcapng *w, uint16_t value)
{
	put(w, &value, sizeof value);
}

static void put32(struct pcapng *w, uint32_t value)
{
	put(w, &value, sizeof value);
}

static void put_time(struct pcapng *w, uint64_t time_us)
{
	put32(w, (uint32_t)(time_us >> 32));
	put32(w, (uint32_t)time_us);
}

static void put_padded(struct pcapng *w, const void *bytes, size_t n)
{
	static const uint8_t zeros[3];
	put(w, bytes, n);
	put(w, zeros, -n & 3);
}

static void put_option(struct pcapng *w, uint16_t code, const void *value, size_t n)
{
	put16(w, code);
	put16(w, (uint16_t)n);
	put_padded(w, value, n);
}

static void put_text(struct pcapng *w, uint16_t code, const char *text)
{
	const size_t n = strnlen(text, TEXT_MAX);
	if (n > 0)
		put_option(w, code, text, n);
}

// ---- blocks ----

// Where it begins, for end_block.
static size_t begin_block(struct pcapng *w, uint32_t type)
{
	const size_t at = w->n;
	put32(w, type);
	put32(w, 0);
	return at;
}

// Its length stands in front and behind. One for which there is no memory is taken back.
static void end_block(struct pcapng *w, size_t at)
{
	put_option(w, OPTION_END, nullptr, 0);
	const uint32_t n = (uint32_t)(w->n + sizeof n - at);
	put32(w, n);
	if (w->is_short)
		w->n = at;
	else
		memcpy(w->bytes + at + sizeof n, &n, sizeof n);
}

void pcapng_begin(struct pcapng *w, const char *program, const char *comment)
{
	const size_t at = begin_block(w, BLOCK_SECTION);
	put32(w, BYTE_ORDER_MAGIC);
	put16(w, 1); // version 1.0
	put16(w, 0);
	put(w, &(uint64_t){ UINT64_MAX }, 8); // as long as the file
	put_text(w, OPTION_COMMENT, comment);
	put_text(w, OPTION_PROGRAM, program);
	end_block(w, at);
}

uint32_t pcapng_add_interface(struct pcapng *w, const char *name, uint32_t snaplen)
{
	const size_t at = begin_block(w, BLOCK_INTERFACE);
	put16(w, LINK_ETHERNET);
	put16(w, 0);
	put32(w, snaplen);
	put_text(w, OPTION_IF_NAME, name);
	end_block(w, at);
	return w->n_interfaces++;
}

void pcapng_add_packet(struct pcapng *w, const struct pcapng_packet *p)
{
	const size_t at = begin_block(w, BLOCK_PACKET);
	put32(w, p->interface);
	put_time(w, p->time_us);
	put32(w, p->n_bytes);
	put32(w, p->length);
	put_padded(w, p->bytes, p->n_bytes);
	put_text(w, OPTION_COMMENT, p->comment);
	end_block(w, at);
}

void pcapng_add_losses(struct pcapng *w, uint32_t interface, uint64_t time_us, uint64_t n_lost, const char *comment)
{
	const size_t at = begin_block(w, BLOCK_STATISTICS);
	put32(w, interface);
	put_time(w, time_us);
	put_text(w, OPTION_COMMENT, comment);
	put_option(w, OPTION_LOSSES, &n_lost, sizeof n_lost);
	end_block(w, at);
}
