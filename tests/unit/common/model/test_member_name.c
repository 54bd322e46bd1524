// ADDRESS%NETWORK@TENANT as people type it, and the addresses in a sentence.
#include "tests/support/suite.h"

#include "common/model/networks/member_name.h"

// The first name in the text, as "ADDRESS NETWORK TENANT REST". "": there is none.
static const char *find_member(const char *text)
{
	static char found[512];
	char addr[IP_ADDR_TEXT_BYTES];
	struct text_part part;
	struct member_name name;
	if (!member_name_find(text, &part, &name))
		return "";
	ck_assert(text_format(found, sizeof found, "%s %s %s %s", ip_addr_format(&name.address, addr), name.network,
	                      name.tenant, text + part.at + part.n));
	return found;
}

START_TEST(a_member_is_found_among_ports_brackets_and_lists)
{
	static const char *const cases[][2] = {
		{ "10.0.0.2%prod", "10.0.0.2 prod  " },
		{ "10.0.0.2%25@shop-1.eu", "10.0.0.2 25 shop-1.eu " },
		{ "db1,10.0.0.3,10.0.0.2%prod:80/udp", "10.0.0.2 prod  :80/udp" },
		{ "[FD12::2%prod@shop]:80", "fd12::2 prod shop ]:80" },
		{ "fd12::2%prod:80", "fd12::2 prod  :80" },
		{ "http://10.0.0.2%prod/health", "10.0.0.2 prod  /health" },
		{ "10.0.0.2", "" },
		{ "10.0.0.2%", "" },
		{ "10.0.0.2%prod@", "" },
		{ "10.0.0.2%-prod", "" },
		{ "10.0.0.256%prod", "" },
		{ "010.0.0.2%prod", "" },
		{ "1.10.0.0.2%prod", "" },
		{ "vm-10.0.0.2%prod", "" },
		{ "fe80::1%eth0", "" },
		{ "100%prod", "" },
		{ "10.0.0.2%a123456789b123456789c123456789d123456789e123456789f123456789g123", "" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
		ck_assert_msg(strcmp(find_member(cases[i][0]), cases[i][1]) == 0, "%s: \"%s\"", cases[i][0],
		              find_member(cases[i][0]));
}
END_TEST

START_TEST(a_whole_name_has_nothing_around_it)
{
	struct member_name name;
	ck_assert(member_name_parse("10.0.0.2%prod@shop", &name));
	ck_assert(!member_name_parse("10.0.0.2%prod:80", &name));
	ck_assert(!member_name_parse(" 10.0.0.2%prod", &name));
}
END_TEST

START_TEST(a_sentence_has_addresses_but_neither_prefixes_nor_members)
{
	static const char *const cases[][2] = {
		{ "198.18.0.5", "198.18.0.5 " },
		{ "from 198.18.0.5:80 to 198.18.0.6.", "198.18.0.5 198.18.0.6 " },
		{ "198.18.0.5,198.18.0.6,...", "198.18.0.5 198.18.0.6 " },
		{ "fd00:a::5: refused by [fd00:a::6]:80", "fd00:a::5 fd00:a::6 " },
		{ "packets{vip=198.18.0.5} dip:198.18.0.6 /v1/vips/198.18.0.7/status", "198.18.0.5 198.18.0.6 198.18.0.7 " },
		{ "\033[1;31m198.18.0.5\033[0m", "198.18.0.5 " },
		{ "198.18.0.0/15 fd00:a::/40 198.18.0.5%prod fd00:a::5%prod", "" },
		{ "vm198.18.0.5 198.18.0.5a 1.198.18.0.5 0.4.0", "" },
		{ "2026-12-30T02:19:57.123Z 02:a0:05:01:01:00 a bad face: \033[", "" },
	};
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		char found[256] = "";
		char text[IP_ADDR_TEXT_BYTES];
		struct text_part part;
		struct ip_addr addr;
		for (const char *at = cases[i][0]; text_find_plain_addr(at, &part, &addr); at += part.at + part.n) {
			ck_assert(strncmp(at + part.at, ip_addr_format(&addr, text), part.n) == 0 && strlen(text) == part.n);
			ck_assert(text_format(found + strlen(found), sizeof found - strlen(found), "%s ", text));
		}
		ck_assert_str_eq(found, cases[i][1]);
	}
}
END_TEST

SUITE_MAIN("member-name", a_member_is_found_among_ports_brackets_and_lists, a_whole_name_has_nothing_around_it,
           a_sentence_has_addresses_but_neither_prefixes_nor_members)
