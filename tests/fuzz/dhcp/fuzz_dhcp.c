// Any bytes as the payload of a request by DHCP and by DHCPv6: nothing beyond it is read, and each answer is a right packet to the client.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/packet/dhcp/dhcp.h"
#include "tests/support/packet_builder.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void ask(const struct test_tuple *t, const uint8_t *data, size_t size)
{
	static const uint8_t address[IP6_ADDR_BYTES] = { 0x20, 1, [12] = 10, 1, 1, 11 };
	static const uint8_t server[IP6_ADDR_BYTES] = { 0xfe, 0x80, [12] = 169, 254, 0, 1 };
	struct guest_route routes[GUEST_ROUTES_MAX];
	memset(routes, 32, sizeof routes); // each is a /32
	const struct dhcp_lease longest = { .server_mac = TEST_MAC_B,
		                                .client_mac = TEST_MAC_A,
		                                .server = server,
		                                .address = address,
		                                .dns = { server, address },
		                                .host_name = "a23456789.123456789.123456789.123456789.123456789.123456789.123",
		                                .domain =
		                                    "a23456789-123456789-123456789-123456789-123456789-123456789-123.internal",
		                                .renew_s = 30,
		                                .n_routes = GUEST_ROUTES_MAX,
		                                .routes = routes,
		                                .gateway = server,
		                                .subnet_bits = 32,
		                                .mtu = 1500 };
	struct test_frame whole = test_udp(t, data, (uint32_t)size);
	uint8_t *frame = memcpy(malloc(whole.len), test_data(&whole), whole.len); // so that ASan sees any byte beyond
	struct dhcp_answer answer;
	struct parsed p;
	CHECK(test_parse(frame, whole.len, &p) == DROP_NONE);
	const enum drop_reason reason = (p.is_ip6 ? dhcp6_answer : dhcp4_answer)(frame, &p, &longest, &answer);
	CHECK(reason == DROP_NONE || answer.n == 0);
	if (answer.n > 0) {
		CHECK(test_parse(answer.frame, answer.n, &p) == DROP_NONE && test_checksums_ok(answer.frame, answer.n, NULL));
		CHECK(be16_to(p.dst_port) == t->src_port && (uint32_t)p.l3_off + p.l3_bytes == answer.n);
	}
	free(frame);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size > 1400)
		return 0;
	ask(
		&(struct test_tuple){
			.src = "0.0.0.0", .dst = "255.255.255.255", .src_port = DHCP_CLIENT_PORT, .dst_port = DHCP_SERVER_PORT },
		data, size);
	ask(
		&(struct test_tuple){
			.src = "fe80::11", .dst = "ff02::1:2", .src_port = DHCP6_CLIENT_PORT, .dst_port = DHCP6_SERVER_PORT },
		data, size);
	return 0;
}
