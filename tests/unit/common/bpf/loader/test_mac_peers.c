// The peers of MAC forwarding, and the captures for which a packet enters the machine twice.
#include "tests/support/suite.h"

#include "common/base/memory.h"
#include "common/bpf/loader/second_pass.h"
#include "tests/unit/common/bpf/peers.h"

static struct mac_peer_set sets[MAC_PEER_SETS];

static struct node_info numbered_node(uint32_t i)
{
	char name[NAME_BYTES];
	char addr[32];
	char addr6[32];
	text_format(name, sizeof name, "server%u", i);
	text_format(addr, sizeof addr, "10.0.%u.%u", i / 256, i % 256);
	text_format(addr6, sizeof addr6, "2001:db8::%x", i);
	return peers_node(name, addr, addr6, (struct mac){ { 2, 0, 0, 0, (uint8_t)(i >> 8), (uint8_t)i } });
}

static const struct mac_peer *find_server(const struct ip_addr *addr)
{
	uint64_t words[2];
	memcpy(words, addr, sizeof words);
	const uint64_t key = mac_key_of_server(words);
	for (int i = 0; i < MAC_WAYS; i++)
		if (sets[mac_peer_set_of(key)].ways[i].key == key)
			return &sets[mac_peer_set_of(key)].ways[i];
	return nullptr;
}

static uint32_t count_entries(void)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < MAC_PEER_SETS * MAC_WAYS; i++)
		n += sets[i / MAC_WAYS].ways[i % MAC_WAYS].key != 0;
	return n;
}

START_TEST(only_a_trusted_node_of_the_own_subnet_that_takes_part_is_a_peer)
{
	const struct ip_prefix own = { test_addr("10.0.0.9"), 24 };
	struct node_info nodes[] = { numbered_node(1), numbered_node(2), numbered_node(3), numbered_node(4),
		                         numbered_node(256) };
	struct mac_tables t = { .peers = memset(sets, 0, sizeof sets) };
	struct store store;
	nodes[1].forwarding_mac = 0;
	nodes[2].is_revoked = true;
	nodes[3].unproven_family = 6;
	store_init(&store);
	for (size_t i = 0; i < countof(nodes); i++)
		peers_put(&store, OBJECT_HOST, nodes[i]);
	mac_peers_follow(&t, &store, (const struct ip_prefix *[]){ &own, nullptr });
	ck_assert_uint_eq(count_entries(), 1);
	ck_assert_uint_eq(find_server(&nodes[0].addr)->mac, 0x010000000002);
	nodes[0].is_revoked = true;
	peers_put(&store, OBJECT_HOST, nodes[0]);
	mac_peers_follow(&t, &store, (const struct ip_prefix *[]){ &own, nullptr });
	ck_assert_uint_eq(count_entries(), 0);
	store_fini(&store);
}

START_TEST(a_peer_keeps_its_place_while_the_site_grows_to_its_limit)
{
	static const struct mac_peer *places[MAC_PEERS_HOSTS_MAX + 1];
	struct mac_tables t = { .peers = memset(sets, 0, sizeof sets) };
	struct store store;
	uint32_t n_placed = 0;
	store_init(&store);
	for (uint32_t i = 1; i <= MAC_PEERS_HOSTS_MAX; i++) {
		const struct node_info node = numbered_node(i);
		peers_put(&store, OBJECT_HOST, node);
		peers_follow(&t, &store);
		places[i] = find_server(&node.addr);
		n_placed += places[i] != nullptr;
	}
	for (uint32_t i = 1; i <= MAC_PEERS_HOSTS_MAX; i++) {
		const struct node_info node = numbered_node(i);
		ck_assert_ptr_eq(find_server(&node.addr), places[i]);
	}
	ck_assert_uint_ge(n_placed, MAC_PEERS_HOSTS_MAX * 4 / 5);
	peers_put(&store, OBJECT_HOST, numbered_node(MAC_PEERS_HOSTS_MAX + 1));
	peers_follow(&t, &store);
	ck_assert_uint_eq(count_entries(), 0);
	store_fini(&store);
}

START_TEST(a_capture_differs_from_the_sockets_that_are_always_there)
{
	enum { UPLINK = 2 };
	static const struct {
		const char *what;
		const char *line;
		bool is_promiscuous;
		bool is_capture;
	} cases[] = {
		{ "tcpdump", "00000000a1b2c3d4 3      3    0003   2     1 0      0      4711", true, true },
		{ "tcpdump as it starts", "00000000a1b2c3d4 2      3    0000   2     0 0      0      4711", true, true },
		{ "tcpdump -i any", "00000000a1b2c3d4 3      2    0003   0     1 0      0      4711", false, true },
		{ "a DHCP client", "00000000a1b2c3d4 3      3    0003   2     1 0      0      4711", false, false },
		{ "another interface", "00000000a1b2c3d4 3      3    0003   12    1 0      0      4711", true, false },
		{ "our own, for multicast", "00000000a1b2c3d4 2      3    0000   0     0 0      0      4711", true, false },
	};
	for (size_t i = 0; i < countof(cases); i++) {
		char text[256];
		text_format(text, sizeof text, "sk               RefCnt Type Proto  Iface R Rmem   User   Inode\n%s\n",
		            cases[i].line);
		FILE *sockets = fmemopen(text, strlen(text), "r");
		ck_assert_msg(second_pass_lists_capture(sockets, UPLINK, cases[i].is_promiscuous) == cases[i].is_capture, "%s",
		              cases[i].what);
		fclose(sockets);
	}
}

SUITE_MAIN("MAC peers", only_a_trusted_node_of_the_own_subnet_that_takes_part_is_a_peer,
           a_peer_keeps_its_place_while_the_site_grows_to_its_limit,
           a_capture_differs_from_the_sockets_that_are_always_there)
