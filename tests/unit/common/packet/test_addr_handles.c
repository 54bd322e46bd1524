// Handles and hashes of IPv6 addresses (common/packet/addr_handles.h).
#include <string.h>

#include "common/base/memory.h"
#include "common/packet/addr_handles.h"
#include "tests/support/suite.h"

static void address(uint32_t i, uint8_t *ret)
{
	memset(ret, 0, IP6_ADDR_BYTES);
	store32(ret, be32_from(0x20010db8));
	store32(ret + 12, be32_from(i));
}

START_TEST(an_ipv4_address_is_itself)
{
	struct addr_handles *n = addr_handles_create();
	uint8_t mapped[IP6_ADDR_BYTES] = { [10] = 0xff, [11] = 0xff, [12] = 10, [13] = 1, [14] = 2, [15] = 3 };
	uint8_t back[IP6_ADDR_BYTES];
	struct addr_ref addr = addr_handles_give(n, mapped);
	ck_assert_uint_eq(be32_to(addr_ref_ip4(addr)), 0x0a010203);
	ck_assert(!addr_ref_is_ip6(addr));
	addr_handles_expand(n, addr, back);
	ck_assert_mem_eq(back, mapped, sizeof back);
	addr_handles_destroy(n);
}
END_TEST

// More than a chunk, and the index grows several times: a handle stays the same, and is the only one of its address.
START_TEST(names_stay_what_they_are)
{
	enum { N = 5000 };
	struct addr_handles *n = addr_handles_create();
	uint8_t addr[IP6_ADDR_BYTES];
	uint8_t back[IP6_ADDR_BYTES];
	static struct addr_ref handles[N];
	for (uint32_t i = 0; i < N; i++) {
		address(i + 1, addr);
		ck_assert_uint_eq(addr_handles_lookup(n, addr).value, 0);
		handles[i] = addr_handles_give(n, addr);
		ck_assert(!addr_ref_is_none(handles[i]) && addr_ref_is_handle(handles[i]) && addr_ref_is_ip6(handles[i]));
	}
	for (uint32_t i = 0; i < N; i++) {
		address(i + 1, addr);
		ck_assert_uint_eq(addr_handles_lookup(n, addr).value, handles[i].value);
		ck_assert_uint_eq(addr_handles_give(n, addr).value, handles[i].value);
		ck_assert_mem_eq(addr_handle_address(n, handles[i]), addr, sizeof addr);
		addr_handles_expand(n, handles[i], back);
		ck_assert_mem_eq(back, addr, sizeof addr);
		for (uint32_t k = i + 1; k < N && k < i + 3; k++)
			ck_assert(!addr_ref_equal(handles[i], handles[k]));
	}
	addr_handles_destroy(n);
}
END_TEST

START_TEST(the_unspecified_address_has_no_name)
{
	struct addr_handles *n = addr_handles_create();
	uint8_t nothing[IP6_ADDR_BYTES] = { 0 };
	uint8_t back[IP6_ADDR_BYTES] = { 1 };
	ck_assert_uint_eq(addr_handles_give(n, nothing).value, 0);
	ck_assert_uint_eq(addr_handles_lookup(n, nothing).value, 0);
	addr_handles_expand(n, ADDR_REF_NONE, back);
	ck_assert_mem_eq(back, nothing, sizeof back);
	addr_handles_destroy(n);
}
END_TEST

// Whichever allocation fails, what was given before is still right, and the next attempt succeeds.
START_TEST(without_memory_nothing_is_lost)
{
	for (uint64_t fail = 0; fail < 4; fail++) {
		struct addr_handles *n = addr_handles_create();
		uint32_t n_refused = 0;
		uint8_t addr[IP6_ADDR_BYTES];
		memory_fail_after(fail);
		for (uint32_t i = 1; i <= 3000; i++) {
			address(i, addr);
			if (addr_ref_is_none(addr_handles_give(n, addr))) {
				n_refused++;
				ck_assert_uint_ne(addr_handles_give(n, addr).value, 0);
			}
		}
		memory_fail_after(UINT64_MAX);
		ck_assert_uint_eq(n_refused, 1);
		for (uint32_t i = 1; i <= 3000; i++) {
			address(i, addr);
			struct addr_ref handle = addr_handles_lookup(n, addr);
			ck_assert_uint_ne(handle.value, 0);
			ck_assert_mem_eq(addr_handle_address(n, handle), addr, sizeof addr);
		}
		addr_handles_destroy(n);
	}
}
END_TEST

START_TEST(a_tag_depends_on_address_and_seed)
{
	uint8_t a[IP6_ADDR_BYTES], b[IP6_ADDR_BYTES];
	address(1, a);
	address(2, b);
	ck_assert(addr_ref_is_hash(addr_hash(a, 7)) && addr_ref_is_ip6(addr_hash(a, 7)) &&
	          !addr_ref_is_handle(addr_hash(a, 7)));
	ck_assert_uint_eq(addr_hash(a, 7).value, addr_hash(a, 7).value);
	ck_assert_uint_ne(addr_hash(a, 7).value, addr_hash(b, 7).value);
	ck_assert_uint_ne(addr_hash(a, 7).value, addr_hash(a, 8).value);
}
END_TEST

START_TEST(the_lookup_of_remotes_finds_each_handle_and_no_other)
{
	struct addr_handles *n = addr_handles_create();
	uint8_t addr[IP6_ADDR_BYTES] = { 0x20 };
	for (uint32_t i = 0; i < 3000; i++) {
		store64(addr + 1, hash_mix64(i / 3));
		addr[15] = (uint8_t)(i % 3);
		ck_assert(addr_ref_is_none(addr_handles_lookup_remote(n, addr)));
		const struct addr_ref handle = addr_handles_give(n, addr);
		ck_assert_uint_eq(addr_handles_lookup_remote(n, addr).value, handle.value);
	}
	addr_handles_destroy(n);
}
END_TEST

SUITE_MAIN("addr-names", the_lookup_of_remotes_finds_each_handle_and_no_other, an_ipv4_address_is_itself,
           names_stay_what_they_are, the_unspecified_address_has_no_name, without_memory_nothing_is_lost,
           a_tag_depends_on_address_and_seed)
