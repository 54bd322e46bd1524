#include "tests/support/newer_vip.h"

#include <string.h>

#include "common/base/check.h"
#include "common/wire/changes.h"

struct bytes {
	size_t n;
	uint8_t data[1024];
};

static void put_number(struct bytes *b, uint64_t value)
{
	for (; value >= 0x80; value >>= 7)
		b->data[b->n++] = (uint8_t)(value | 0x80);
	b->data[b->n++] = (uint8_t)value;
}

static void put_varint(struct bytes *b, uint32_t field, uint64_t value)
{
	put_number(b, field << 3);
	put_number(b, value);
}

static void put_bytes(struct bytes *b, uint32_t field, const void *data, size_t n)
{
	put_number(b, field << 3 | 2);
	put_number(b, n);
	memcpy(b->data + b->n, data, n);
	b->n += n;
}

static void put_dip(struct bytes *endpoint, uint8_t last_byte)
{
	struct bytes dip = { 0 };
	put_bytes(&dip, 1, (uint8_t[]){ 10, 1, 1, last_byte }, 4);
	put_varint(&dip, 2, 8080);
	put_varint(&dip, 3, 1);
	if (last_byte == 12)
		put_varint(&dip, 2000, 7);
	put_bytes(endpoint, 4, dip.data, dip.n);
}

static void put_endpoint(struct bytes *vip, uint16_t port, bool is_reversed)
{
	struct bytes endpoint = { 0 };
	struct bytes probe = { 0 };
	put_bytes(&endpoint, 1, port == 80 ? "http" : "https", port == 80 ? 4 : 5);
	put_varint(&endpoint, 2, 6);
	put_varint(&endpoint, 3, port);
	put_dip(&endpoint, is_reversed ? 12 : 11);
	put_dip(&endpoint, is_reversed ? 11 : 12);
	if (port == 443) {
		put_varint(&probe, 1, 1);
		put_varint(&probe, 6, 2000);
		put_varint(&probe, 7, 1000);
		put_varint(&probe, 8, 2);
		put_varint(&probe, 9, 2);
		put_bytes(&probe, 2001, "often", 5);
		put_bytes(&endpoint, 5, probe.data, probe.n);
		put_bytes(&endpoint, 2002, "", 0);
		put_varint(&endpoint, 2003, 1ULL << 40);
	}
	put_bytes(vip, 3, endpoint.data, endpoint.n);
}

struct vip_config *newer_vip(bool is_reversed)
{
	struct bytes vip = { 0 };
	struct bytes change = { 0 };
	struct bytes command = { 0 };
	struct state_command decoded;
	put_bytes(&vip, 1, (uint8_t[]){ 203, 0, 113, 10 }, 4);
	put_bytes(&vip, 2, "shop", 4);
	put_endpoint(&vip, is_reversed ? 443 : 80, is_reversed);
	put_endpoint(&vip, is_reversed ? 80 : 443, is_reversed);
	put_bytes(&vip, 2004, "of a later version", 18);
	put_bytes(&change, 2, vip.data, vip.n);
	put_bytes(&command, 1, change.data, change.n);
	CHECK(command_decode(command.data, command.n, &decoded, &(struct error){ 0 }) == 0 && decoded.changes.n == 1);
	struct vip_config *config = decoded.changes.items[0].vip;
	decoded.changes.items[0].vip = NULL;
	state_command_fini(&decoded);
	return config;
}
