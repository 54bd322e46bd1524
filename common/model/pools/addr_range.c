#include "common/model/pools/addr_range.h"

#include <stdcountof.h>

#include "common/base/scope.h"
#include "common/base/text.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"

typedef unsigned __int128 addr_number;

static addr_number number_of(const struct ip_addr *addr)
{
	return (addr_number)__builtin_bswap64(load64(addr->bytes)) << 64 | __builtin_bswap64(load64(addr->bytes + 8));
}

static struct ip_addr addr_of(addr_number n)
{
	struct ip_addr addr;
	store64(addr.bytes, __builtin_bswap64((uint64_t)(n >> 64)));
	store64(addr.bytes + 8, __builtin_bswap64((uint64_t)n));
	return addr;
}

struct addr_range addr_range_of_prefix(const struct ip_prefix *prefix)
{
	const unsigned bits = prefix->bits + (ip_addr_is_v4(&prefix->addr) ? 96U : 0U);
	const addr_number rest = bits < 128 ? ~(addr_number)0 >> bits : 0;
	return (struct addr_range){ addr_of(number_of(&prefix->addr) & ~rest), addr_of(number_of(&prefix->addr) | rest) };
}

uint64_t addr_range_size(const struct addr_range *r)
{
	const addr_number span = number_of(&r->last) - number_of(&r->first);
	return span < ADDR_COUNT_MAX ? (uint64_t)span + 1 : ADDR_COUNT_MAX;
}

struct ip_addr addr_range_at(const struct addr_range *r, uint64_t n)
{
	return addr_of(number_of(&r->first) + n);
}

const char *addr_range_format(const struct addr_range *r, char buf[ADDR_RANGE_TEXT_BYTES])
{
	const size_t n = strlen(ip_addr_format(&r->first, buf));
	if (!ip_addr_equal(&r->first, &r->last)) {
		buf[n] = '-';
		ip_addr_format(&r->last, buf + n + 1);
	}
	return buf;
}

static const char *find_problem(const struct addr_range *r)
{
	// One address of each unusable block that can lie between two usable ends: 127.0.0.0/8 (which IPv6 has mapped) and fe80::/10.
	static const struct ip_addr gaps[] = { { { [10] = 0xff, 0xff, 127 } }, { { 0xfe, 0x80 } } };
	if (!ip_addr_is_same_family(&r->first, &r->last))
		return "its ends are of different families";
	if (ip_addr_compare(&r->first, &r->last) > 0)
		return "its first address is above its last";
	for (size_t i = 0; i < countof(gaps); i++)
		if (addr_range_overlaps(r, &(struct addr_range){ gaps[i], gaps[i] }))
			return "it includes loopback or link-local addresses";
	return ip_addr_problem(ip_addr_is_usable(&r->first) ? &r->last : &r->first);
}

int addr_range_check(const struct addr_range *r, struct error *err)
{
	const char *problem = find_problem(r);
	return problem == nullptr
	           ? 0
	           : error_set(err, ERR_INVALID, "%s cannot be used for VIPs: %s", ADDR_RANGE_TEXT(r), problem);
}

static int parse_prefix(const char *text, struct addr_range *r, struct error *err)
{
	struct ip_prefix prefix;
	if (typed_prefix_parse_any(text, &prefix, err) != 0)
		return ERR_INVALID;
	*r = addr_range_of_prefix(&prefix);
	if (!ip_addr_equal(&r->first, &prefix.addr))
		return error_set(err, ERR_INVALID, "%s is not the start of a prefix; write %s/%u, or a range FIRST-LAST", text,
		                 IP_ADDR_TEXT(&r->first), prefix.bits);
	if (addr_range_size(r) == 1)
		return 0;
	const bool is_v4 = ip_addr_is_v4(&r->first);
	if (is_v4 ? r->first.bytes[15] == 0 : load64(r->first.bytes + 8) == 0)
		r->first.bytes[15]++;
	if (is_v4 && r->last.bytes[15] == UINT8_MAX)
		r->last.bytes[15]--;
	return 0;
}

static int parse_ends(const char *text, const char *dash, struct addr_range *r, struct error *err)
{
	char first[ADDR_RANGE_TEXT_BYTES];
	const int n_spaces = dash > text && dash[-1] == ' ' && dash[1] == ' ' ? 1 : 0; // on each side, as MetalLB allows
	text_format(first, sizeof first, "%.*s", (int)(dash - text) - n_spaces, text);
	if (typed_addr_parse(first, &r->first, nullptr) == 0 &&
	    typed_addr_parse(dash + 1 + n_spaces, &r->last, nullptr) == 0)
		return 0;
	return error_set(err, ERR_INVALID, "\"%.100s\" is not a range; write both ends in full, like 192.0.2.10-192.0.2.19",
	                 text);
}

int addr_range_parse(const char *text, struct addr_range *ret_range, struct error *err)
{
	struct addr_range r = {};
	const char *dash = strchr(text, '-');
	if (dash != nullptr)
		TRY(parse_ends(text, dash, &r, err));
	else
		TRY(parse_prefix(text, &r, err));
	TRY(addr_range_check(&r, err));
	*ret_range = r;
	return 0;
}
