// Any bytes as frames at the gate of a mux, overloaded or not, whose VIPs answer some sources and not others: no packet of a source that a VIP
// denies reaches an endpoint, by no header, option or fragment, and none that it allows is refused for its source. What a list says of a source is
// found out by reading it from top to bottom. Input: frames, each behind its length in two bytes (little-endian, at most 2047).
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "common/base/memory.h"
#include "mux/core/path/gate.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/mux/fixture.h"

enum { N_RULES = 9 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct gate *gate;

// ---- the oracle ----

static bool has_bit(const struct ip_addr *addr, uint32_t bit)
{
	return (addr->bytes[bit / 8] & 0x80 >> bit % 8) != 0;
}

static bool is_in(const struct ip_prefix *prefix, const struct ip_addr *addr)
{
	const uint32_t first = ip_addr_is_v4(&prefix->addr) ? 96 : 0;
	for (uint32_t i = 0; i < prefix->bits; i++)
		if (has_bit(&prefix->addr, first + i) != has_bit(addr, first + i))
			return false;
	return true;
}

// The longest prefix decides; without one, a list that only denies lets the source in.
static bool allows(const struct endpoint *e, const struct ip_addr *source)
{
	bool is_allowed = true;
	int longest = -1;
	for (uint32_t i = 0; i < e->n_access; i++)
		is_allowed &= !e->access[i].allows;
	for (uint32_t i = 0; i < e->n_access; i++) {
		const struct access_rule *r = &e->access[i];
		if (r->prefix.bits <= longest || !is_in(&r->prefix, source))
			continue;
		longest = r->prefix.bits;
		is_allowed = r->allows;
	}
	return is_allowed;
}

// Where the headers have it, whatever they are worth. False: there is none.
static bool read_source(const uint8_t *frame, uint32_t len, struct ip_addr *ret_source)
{
	const be16 type = len >= ETH_BYTES ? frame_ether_type(frame) : 0;
	if (type == be16_from(ETHER_IP4) && len >= ETH_BYTES + IP4_BYTES)
		*ret_source = ip_addr_from_v4(load32(frame + ETH_BYTES + 12));
	else if (type == be16_from(ETHER_IP6) && len >= ETH_BYTES + IP6_BYTES)
		memcpy(ret_source->bytes, frame + ETH_BYTES + 8, sizeof ret_source->bytes);
	else
		return false;
	return true;
}

static void check_vip(struct fixture *f, uint32_t i, const struct ip_addr *source, bool has_source)
{
	const struct vip_config *vip = store_vip(&f->store, i);
	const uint32_t slot = vip_slots_of(&f->pair.slots, &f->store, i);
	const uint64_t n_answered = f->vips.endpoints[slot].packets, n_denied = f->vips.refused[slot].denied;
	f->vips.endpoints[slot].packets = f->vips.refused[slot].denied = 0;
	if (n_answered == 0 && n_denied == 0)
		return;
	CHECK(has_source);
	const bool is_allowed = allows(&vip->endpoints[0], source); // all of them have the same list
	CHECK(is_allowed || n_answered == 0);
	CHECK(!is_allowed || n_denied == 0);
	if (n_answered > 0)
		REACHED("a packet that may enter");
	else
		REACHED("a packet that a list denies");
	if (!ip_addr_is_v4(&vip->vip))
		REACHED("a packet of IPv6");
}

// ---- the mux ----

// Rules about three clients of the corpus, their neighbours and all others; which of them are allowed differs from VIP to VIP.
static void put_list(struct endpoint *e, const struct ip_addr *vip, unsigned n)
{
	static const char *const clients4[] = { "198.51.100.7", "198.51.108.9", "8.8.8.8" };
	static const char *const clients6[] = { "2001:db8:c::7", "2001:db8:c:1::7", "2a00::1" };
	static const uint8_t bits4[N_RULES] = { 32, 32, 32, 26, 25, 24, 15, 9, 0 };
	static const uint8_t bits6[N_RULES] = { 128, 128, 128, 127, 66, 64, 32, 3, 0 };
	const bool is_ip4 = ip_addr_is_v4(vip);
	e->n_access = N_RULES;
	e->access = memory_array(N_RULES, sizeof *e->access);
	for (uint32_t i = 0; i < N_RULES; i++) {
		const struct ip_addr client = test_addr((is_ip4 ? clients4 : clients6)[i % 3]);
		struct access_rule *r = &e->access[i];
		const uint32_t first = is_ip4 ? 96 : 0;
		r->allows = (hash_mix64(n) >> i & 1) != 0;
		r->prefix.bits = is_ip4 ? bits4[i] : bits6[i];
		for (uint32_t bit = 0; bit < first + r->prefix.bits; bit++)
			r->prefix.addr.bytes[bit / 8] |= client.bytes[bit / 8] & 0x80 >> bit % 8;
	}
}

static void put_with_policy_vip(struct fixture *f, struct vip_config *vip, unsigned n)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		put_list(&vip->endpoints[i], &vip->vip, n);
	vip->limits.pps = vip->n_endpoints % 2 == 0 ? 1000000 : 0;
	CHECK(vip_config_validate(vip, NULL) == 0);
	fixture_put_vip(f, vip);
}

static struct fixture *make_mux(void)
{
	unsigned seed = 4711; // the VIPs of fuzz_mux.c, so that its inputs are of use here
	struct fixture *f = fixture_create(MUX_ADDRESS);
	for (unsigned i = 1; i <= 8; i++)
		put_with_policy_vip(f, test_random_vip(&seed, i + 8), i);
	for (unsigned i = 1; i <= 4; i++)
		put_with_policy_vip(f, test_random_vip6(&seed, i + 8), i + 8);
	gate = memory_array(1, sizeof *gate);
	CHECK(gate != NULL);
	gate_init(gate, 0, f->worker.now);
	return f;
}

static void take(struct fixture *f, const uint8_t *bytes, uint32_t len)
{
	uint8_t *memory = malloc(MUX_HEADROOM_BYTES + len); // it ends where the frame ends, so that ASan sees a byte beyond
	CHECK(memory != NULL);
	memcpy(memory + MUX_HEADROOM_BYTES, bytes, len);
	struct mux_frame frame = { .data = memory + MUX_HEADROOM_BYTES, .len = len };
	struct ip_addr source = { 0 };
	const bool has_source = read_source(bytes, len, &source);
	gate->overload.state = len % 2 == 0 ? OVERLOAD_POLICED : OVERLOAD_NONE;
	if (gate_ask_burst(gate, &f->worker, f->tables, &frame, 1) != 0) {
		mux_pipeline_one(&f->worker, f->tables, &frame);
		fixture_keep(f, &frame);
	}
	free(memory);
	for (struct side_frame side; fixture_next(f, &side);)
		REACHED("what waited for a first fragment"); // and goes where that went
	for (uint32_t i = 0; i < f->store.vips.n; i++)
		check_vip(f, i, &source, has_source);
}

// Each input finds an empty table.
static void forget_fragments(struct fixture *f)
{
	f->worker.now = mono_add_us(f->worker.now, FRAGMENT_TIMEOUT_US);
	side_frames_expire(&f->worker);
	for (struct side_frame side; fixture_next(f, &side);)
		;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct fixture *f;
	if (f == NULL)
		f = make_mux();
	forget_fragments(f);
	while (size >= 2) {
		uint32_t len = load16(data) & 2047;
		data += 2;
		size -= 2;
		len = len <= size ? len : (uint32_t)size;
		take(f, data, len);
		data += len;
		size -= len;
	}
	gate_end_window(gate, f->worker.now);
	return 0;
}
