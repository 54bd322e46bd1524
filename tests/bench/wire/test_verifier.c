// The verifier must refuse a program that is fast because it does less than balancing.
#include "common/packet/encap.h"
#include "tests/bench/wire/verifier.h"
#include "tests/support/suite.h"

enum { N_FLOWS = 1 << 14, TUNNEL_BYTES = FRAME_BYTES + ENCAP_BYTES };

static struct verifier verifier;
static uint8_t frame[TUNNEL_BYTES];

static void init_verifier(void)
{
	verifier_init(&verifier, (struct flows){ .n = N_FLOWS, .n_vips = 16 }, VERIFIER_DIPS_MAX);
}

static void encapsulate(uint64_t number, uint32_t dip)
{
	struct encap_template outer;
	encap_template_init(&outer, be32_from(0x0a00001f), be32_from(0x0a010001 + dip / 250 * 256 + dip % 250));
	frame_init(frame + ENCAP_BYTES);
	frame_set_flow(frame + ENCAP_BYTES, verifier.flows, number, number);
	encap_write_ip4(frame + ETH_BYTES, &outer, ip4_begin(0, FRAME_BYTES - ETH_BYTES), 0);
	eth_write_ip4(frame, &TEST_MAC_A, &TEST_MAC_B);
}

static void balance(uint32_t n_packets, uint32_t n_dips)
{
	for (uint32_t i = 0; i < n_packets; i++) {
		encapsulate(i, i % N_FLOWS % n_dips);
		verifier_on_frame(&verifier, frame, sizeof frame);
	}
}

static void assert_fault(const char *expected)
{
	ck_assert_pstr_eq(verifier_fault(&verifier), expected);
	verifier_fini(&verifier);
}

START_TEST(a_balancer_passes)
{
	init_verifier();
	balance(2 * N_FLOWS, VERIFIER_DIPS_MAX);
	ck_assert(verifier_is_done(&verifier));
	ck_assert_uint_eq(verifier_spread(&verifier).n_used, VERIFIER_DIPS_MAX);
	assert_fault(NULL);
}
END_TEST

START_TEST(each_flow_must_return_twice)
{
	init_verifier();
	balance(2 * N_FLOWS - 1, VERIFIER_DIPS_MAX);
	ck_assert(!verifier_is_done(&verifier));
	assert_fault("some flows did not return in time");
}
END_TEST

START_TEST(the_flows_must_be_spread)
{
	init_verifier();
	balance(2 * N_FLOWS, VERIFIER_DIPS_MAX / 5);
	assert_fault("one DIP has too many flows");
}
END_TEST

START_TEST(a_flow_must_keep_its_dip)
{
	init_verifier();
	balance(2, 1);
	balance(2, 2);
	assert_fault("a flow has changed its DIP");
}
END_TEST

START_TEST(a_tunnel_must_lead_to_a_dip)
{
	init_verifier();
	balance(2 * N_FLOWS, VERIFIER_DIPS_MAX + 1);
	assert_fault("a tunnel leads to no DIP");
}
END_TEST

START_TEST(a_packet_must_be_in_a_tunnel)
{
	init_verifier();
	frame_init(frame);
	verifier_on_frame(&verifier, frame, FRAME_BYTES);
	assert_fault("a packet has no valid outer header");
}
END_TEST

static void assert_fault_of_byte(uint32_t offset, const char *expected)
{
	init_verifier();
	encapsulate(0, 0);
	frame[offset] ^= 1;
	verifier_on_frame(&verifier, frame, sizeof frame);
	assert_fault(expected);
}

START_TEST(a_wrong_byte_is_found_in_each_layer)
{
	assert_fault_of_byte(0, "a frame does not go to the gateway");
	assert_fault_of_byte(FRAME_AT_SRC, "a packet has no valid outer header");
	assert_fault_of_byte(TUNNEL_BYTES - 1, "an inner packet has changed");
}
END_TEST

SUITE_MAIN("wire verifier", a_balancer_passes, each_flow_must_return_twice, the_flows_must_be_spread,
           a_flow_must_keep_its_dip, a_tunnel_must_lead_to_a_dip, a_packet_must_be_in_a_tunnel,
           a_wrong_byte_is_found_in_each_layer)
