#include "tests/bench/wire/verifier.h"

#include <math.h>

#include "common/base/memory.h"
#include "common/packet/checksum.h"

enum { DIP_NETWORK = 0x0a01, DIPS_PER_SUBNET = 250 };

struct verified_flow {
	uint16_t dip;
	bool is_seen;
	bool is_repeated;
};

void verifier_init(struct verifier *v, struct flows flows, uint32_t n_dips)
{
	*v = (struct verifier){ .flows = flows, .n_dips = n_dips, .of_flow = memory_array(flows.n, sizeof *v->of_flow) };
	CHECK(v->of_flow != NULL && n_dips <= VERIFIER_DIPS_MAX);
	frame_init(v->expected);
}

void verifier_fini(struct verifier *v)
{
	memory_free(v->of_flow);
}

static bool has_outer_header(const uint8_t *frame, uint32_t len)
{
	const struct ip4_header *outer = (const struct ip4_header *)(frame + ETH_BYTES);
	if (len < FRAME_BYTES + IP4_BYTES || frame_ether_type(frame) != be16_from(ETHER_IP4))
		return false;
	return be16_to(outer->total_length) == len - ETH_BYTES && checksum_compute(outer, IP4_BYTES) == 0;
}

// UINT32_MAX: the address is no DIP.
static uint32_t dip_index(uint32_t addr)
{
	const uint32_t host = (addr & 0xff) - 1;
	if (addr >> 16 != DIP_NETWORK || host >= DIPS_PER_SUBNET)
		return UINT32_MAX;
	return (addr >> 8 & 0xff) * DIPS_PER_SUBNET + host;
}

static const char *record_flow(struct verifier *v, struct verified_flow *flow, uint32_t dip)
{
	if (!flow->is_seen) {
		*flow = (struct verified_flow){ .dip = (uint16_t)dip, .is_seen = true };
		v->n_flows_of_dip[dip]++;
		return NULL;
	}
	if (flow->dip != dip)
		return "a flow has changed its DIP";
	v->n_repeated += !flow->is_repeated;
	flow->is_repeated = true;
	return NULL;
}

static const char *verify_frame(struct verifier *v, const uint8_t *frame, uint32_t len)
{
	if (!has_outer_header(frame, len))
		return "a packet has no valid outer header";
	if (memcmp(frame, &TEST_MAC_A, MAC_BYTES) != 0)
		return "a frame does not go to the gateway";
	const uint32_t dip = dip_index(be32_to(load32(frame + FRAME_AT_DST)));
	if (dip >= v->n_dips)
		return "a tunnel leads to no DIP";
	const uint8_t *inner = frame + len - FRAME_BYTES;
	const uint64_t number = load64(inner + FRAME_AT_STAMP);
	frame_set_flow(v->expected, v->flows, number, number);
	if (memcmp(inner + ETH_BYTES, v->expected + ETH_BYTES, FRAME_BYTES - ETH_BYTES) != 0)
		return "an inner packet has changed";
	return record_flow(v, &v->of_flow[number & (v->flows.n - 1)], dip);
}

void verifier_on_frame(struct verifier *v, const uint8_t *frame, uint32_t len)
{
	if (v->fault == NULL)
		v->fault = verify_frame(v, frame, len);
}

bool verifier_is_done(const struct verifier *v)
{
	return v->fault != NULL || v->n_repeated == v->flows.n;
}

struct spread verifier_spread(const struct verifier *v)
{
	struct spread s = { 0 };
	for (uint32_t i = 0; i < v->n_dips; i++) {
		s.n_used += v->n_flows_of_dip[i] > 0;
		if (v->n_flows_of_dip[i] > s.n_most)
			s.n_most = v->n_flows_of_dip[i];
	}
	return s;
}

const char *verifier_fault(const struct verifier *v)
{
	if (v->fault != NULL)
		return v->fault;
	if (v->n_repeated < v->flows.n)
		return "some flows did not return in time";
	// A DIP may get up to twice its share. The other terms allow for chance.
	const double n_expected = 2.0 * v->flows.n / v->n_dips;
	if (verifier_spread(v).n_most > n_expected + 6 * sqrt(n_expected) + 6)
		return "one DIP has too many flows";
	return NULL;
}
