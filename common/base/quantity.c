#include "common/base/quantity.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdcountof.h>
#include <string.h>

#include "common/base/text.h"

#define SPACES " \t\r\n"
#define MS_NS 1000000ull
#define SECOND_NS (1000 * MS_NS)
#define DAY_NS (86400 * SECOND_NS)
#define KI 1024ull
#define WIDE_MAX ((wide)1 << 120)
#define TOO_LARGE "it is too large"
#define NOT_WHOLE "it is more precise than this value can be"

typedef unsigned __int128 wide;

struct suffix {
	const char *spellings; // with a space after each. The first is printed
	uint64_t factor; // 0 ends a table
	bool is_printed;
};

// Each table begins with its largest factor. "M" is missing on purpose: it is a month to systemd.
static const struct suffix times[] = {
	{ "y year years ", 365 * DAY_NS, false },
	{ "w week weeks ", 7 * DAY_NS, false },
	{ "d D day days ", DAY_NS, true },
	{ "h H hr hrs hour hours ", 3600 * SECOND_NS, true },
	{ "m min mins minute minutes ", 60 * SECOND_NS, true },
	{ "s S sec secs second seconds ", SECOND_NS, true },
	{ "ms msec ", MS_NS, true },
	{ "us usec \xc2\xb5s \xce\xbcs ", 1000, false },
	{ "ns nsec ", 1, false },
	{ 0 },
};

// "m" is missing on purpose: it is a thousandth to Kubernetes.
static const struct suffix multiples[] = {
	{ "T t ", 1000000000000, true }, { "G g ", 1000000000, true }, { "M ", 1000000, true },
	{ "k K ", 1000, true },          { "Ti ", KI << 30, false },   { "Gi ", KI << 20, false },
	{ "Mi ", KI << 10, false },      { "Ki ", KI, false },         { 0 },
};

// Sizes are binary however they are spelt, as in Docker and systemd, and as in the released field max_mb.
static const struct suffix sizes[] = {
	{ "Ti TiB T TB t tb ", KI << 30, true }, { "Gi GiB G GB g gb ", KI << 20, true },
	{ "Mi MiB M MB m mb ", KI << 10, true }, { "Ki KiB K KB kB k kb ", KI, true },
	{ "B b byte bytes ", 1, false },         { 0 },
};

static const struct suffix no_suffixes[] = { { 0 } };

#define TIME_ADVICE "write each number with one of ms, s, m, h, d and w, like 90s or 1h30m"
#define SIZE_ADVICE "write it like 512Ki, 64Mi or 1.5Gi"

static const struct unit_row {
	const struct suffix *suffixes;
	uint64_t bare_factor; // of a number without a suffix
	uint64_t result_factor;
	const char *endings; // that may follow the suffix, and change nothing
	const char *advice;
} units[] = {
	[UNIT_PLAIN] = { no_suffixes, 1, 1, "", nullptr },
	[UNIT_AS] = { no_suffixes, 1, 1, "", "write it like 65001, or dotted like 64086.10" },
	[UNIT_COUNT] = { multiples, 1, 1, "", "write it like 500, 20k or 1.5M" },
	[UNIT_PER_SECOND] = { multiples, 1, 1, "/s pps packets/s ", "write it like 500, 20k or 1.5M" },
	[UNIT_BITS_PER_SECOND] = { multiples, 1, 1, "bits/sec bits/s bit/s bits bit bps b/s /s b ",
	                           "write bits a second, like 100M, 1.5G or 100Mi" },
	[UNIT_PERCENT] = { no_suffixes, 1, 1, "% ", nullptr },
	[UNIT_BYTES] = { sizes, 1, 1, "", SIZE_ADVICE },
	[UNIT_MIB] = { sizes, KI << 10, KI << 10, "", SIZE_ADVICE },
	[UNIT_MS] = { times, MS_NS, MS_NS, "", TIME_ADVICE },
	[UNIT_SECONDS] = { times, SECOND_NS, SECOND_NS, "", TIME_ADVICE },
	[UNIT_DAYS] = { times, DAY_NS, DAY_NS, "", TIME_ADVICE },
	[UNIT_TIMEOUT_MS] = { times, SECOND_NS, MS_NS, "", TIME_ADVICE },
};

// `words` has a space after each word.
static bool has_word(const char *words, const char *text, size_t n)
{
	for (; *words != '\0'; words += strcspn(words, " ") + 1)
		if (strcspn(words, " ") == n && strncmp(words, text, n) == 0)
			return true;
	return false;
}

enum unit quantity_unit_of(const char *name)
{
	static const struct {
		const char *last_words;
		enum unit unit;
	} rows[] = {
		{ "s seconds wait timeout ttl rest ", UNIT_SECONDS },
		{ "as ", UNIT_AS },
		{ "ms ", UNIT_MS },
		{ "days ", UNIT_DAYS },
		{ "pps ", UNIT_PER_SECOND },
		{ "bps ", UNIT_BITS_PER_SECOND },
		{ "percent ", UNIT_PERCENT },
		{ "snaplen ", UNIT_BYTES },
		{ "mb ", UNIT_MIB },
		{ "count limit packets ports tail uses ", UNIT_COUNT },
	};
	const char *last = name + strlen(name);
	while (last > name && last[-1] != '_' && last[-1] != '-')
		last--;
	if (strstr(name, "_per_s") != nullptr)
		return UNIT_PER_SECOND;
	for (size_t i = 0; i < countof(rows); i++)
		if (has_word(rows[i].last_words, last, strlen(last)))
			return rows[i].unit;
	return strncmp(name + strspn(name, "-"), "max", 3) == 0 ? UNIT_COUNT : UNIT_PLAIN;
}

// ---- parsing: each step returns the cause of its failure, "" if the advice says it all, or NULL ----

// digits * 10^exponent
struct decimal {
	wide digits;
	int64_t exponent;
	bool may_be_thousands; // "1.000"
};

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static void multiply_saturating(wide *value, uint64_t factor)
{
	if (ckd_mul(value, *value, factor) || *value > WIDE_MAX)
		*value = WIDE_MAX;
}

// Zeros wait in *n_zeros until another digit follows, so that any number of them may end a fraction.
static int64_t take_digits(const char **at, struct decimal *d, int64_t *n_zeros)
{
	int64_t n = 0;
	for (; is_digit(**at); n++) {
		const unsigned digit = (unsigned)(*(*at)++ - '0');
		for (++*n_zeros; digit != 0 && *n_zeros > 0; --*n_zeros)
			multiply_saturating(&d->digits, 10);
		d->digits += digit;
		*at += **at == '_' && is_digit((*at)[1]);
	}
	return n;
}

static int64_t take_exponent(const char **at)
{
	if (**at != 'e' && **at != 'E')
		return 0;
	const char sign = (*at)[1];
	const char *digit = *at + 1 + (sign == '+' || sign == '-');
	int64_t exponent = 0;
	for (; is_digit(*digit); *at = ++digit)
		if (exponent < INT32_MAX)
			exponent = exponent * 10 + (*digit - '0');
	return sign == '-' ? -exponent : exponent;
}

static const char *take_decimal(const char **at, struct decimal *d)
{
	int64_t n_zeros = 0;
	int64_t n_decimals = 0;
	const int64_t n_whole = take_digits(at, d, &n_zeros);
	if (**at == '.' && (is_digit((*at)[1]) || (*at)[1] == 'e' || (*at)[1] == 'E')) {
		++*at;
		n_decimals = take_digits(at, d, &n_zeros);
	}
	if (n_whole + n_decimals == 0)
		return **at == '-' ? "it is negative" : "";
	if (**at == ',' || **at == '\'')
		return "write a fraction with a point, and thousands without a separator";
	d->may_be_thousands = n_decimals == 3 && **at != 'e' && **at != 'E';
	d->exponent = n_zeros - n_decimals + take_exponent(at);
	return nullptr;
}

static const char *add_term(struct decimal d, uint64_t factor, wide *sum)
{
	multiply_saturating(&d.digits, factor);
	if (d.digits == WIDE_MAX)
		return "it has too many digits";
	for (; d.digits != 0 && d.digits < WIDE_MAX && d.exponent > 0; d.exponent--)
		multiply_saturating(&d.digits, 10);
	for (; d.digits != 0 && d.exponent < 0; d.exponent++) {
		if (d.digits % 10 != 0)
			return NOT_WHOLE;
		d.digits /= 10;
	}
	*sum += d.digits;
	return *sum >= WIDE_MAX ? TOO_LARGE : nullptr;
}

// The factor of the n characters behind a number; 0 if they mean nothing here.
static uint64_t find_factor(const struct unit_row *u, const char *text, size_t n)
{
	if (u == &units[UNIT_BITS_PER_SECOND] && has_word("mbit mbit/s ", text, n)) // tc's spelling is clear
		return 1000000;
	for (size_t n_suffix = n + 1; n_suffix-- > 0;) {
		if (n_suffix < n && !has_word(u->endings, text + n_suffix, n - n_suffix))
			continue;
		if (n_suffix == 0)
			return u->bare_factor;
		for (const struct suffix *s = u->suffixes; s->factor != 0; s++)
			if (has_word(s->spellings, text, n_suffix))
				return s->factor;
	}
	return 0;
}

static const char *explain_suffix(const struct unit_row *u, const char *text, size_t n)
{
	if ((unsigned char)text[0] > '~')
		return "it contains an invisible or non-ASCII character";
	if (u->suffixes == times && has_word("M month months ", text, n))
		return "months differ in length; write days like 30d, or minutes like 30m";
	if (u->suffixes == multiples && text[0] == 'm')
		return "m may mean a thousandth or a million; write a million as 1M";
	if (u == &units[UNIT_BITS_PER_SECOND] && memchr(text, 'B', n) != nullptr)
		return "B means bytes; write bits a second, like 800M for 100 MB/s";
	return "";
}

// Only a duration has several terms, and then each needs its suffix: "1h30" may mean minutes or seconds.
static const char *sum_components(const char *at, const struct unit_row *u, wide *sum)
{
	enum { SUFFIX_MAX = 16 };
	at += strspn(at, SPACES);
	for (bool is_first = true; is_first || *at != '\0'; is_first = false) {
		struct decimal d = {};
		const char *cause = take_decimal(&at, &d);
		if (cause != nullptr)
			return cause;
		at += strspn(at, SPACES);
		const size_t n = strcspn(at, SPACES ".0123456789");
		const uint64_t factor = n <= SUFFIX_MAX ? find_factor(u, at, n) : 0;
		if (factor == 0)
			return explain_suffix(u, at, n);
		at += n + strspn(at + n, SPACES);
		const bool is_alone = is_first && *at == '\0';
		if (!is_alone && (u->suffixes != times || n == 0))
			return "";
		if (d.may_be_thousands && (n == 0 || factor == 1))
			return "the point may separate thousands; leave it out";
		cause = add_term(d, factor, sum);
		if (cause != nullptr)
			return cause;
	}
	return *sum % u->result_factor != 0 ? NOT_WHOLE : nullptr;
}

// Reads an AS number. Two halves of 16 bits are the dotted notation, unless a leading zero shows that the point
// separates thousands or a fraction, as in 65.001.
static const char *read_as_number(const char *at, wide *sum)
{
	char high_text[sizeof "65535"];
	uint64_t high;
	uint64_t low;
	at += strspn(at, SPACES);
	if (strncasecmp(at, "AS", 2) == 0)
		at += 2;
	const char *dot = strchr(at, '.');
	if (dot == nullptr || (dot[1] == '0' && dot[2] != '\0') ||
	    !text_format(high_text, sizeof high_text, "%.*s", (int)(dot - at), at) ||
	    !text_parse_u64(high_text, 0, UINT16_MAX, &high) || !text_parse_u64(dot + 1, 0, UINT16_MAX, &low))
		return sum_components(at, &units[UNIT_AS], sum);
	*sum = high << 16 | low;
	return nullptr;
}

int quantity_parse(const char *text, enum unit unit, uint64_t least, uint64_t most, uint64_t *ret_value,
                   struct error *err)
{
	const struct unit_row *u = &units[unit];
	wide sum = 0;
	const char *cause = unit == UNIT_AS ? read_as_number(text, &sum) : sum_components(text, u, &sum);
	const wide value = sum / u->result_factor;
	if (cause == nullptr && value >= least && value <= most) {
		*ret_value = (uint64_t)value;
		return 0;
	}
	char from[QUANTITY_TEXT_BYTES];
	char to[QUANTITY_TEXT_BYTES];
	char range[3 * QUANTITY_TEXT_BYTES] = "a whole number";
	if (least > 0 || most < INT64_MAX)
		text_format(range, sizeof range, "%s to %s", quantity_format(least, unit, from),
		            quantity_format(most, unit, to));
	if (cause == nullptr && value > INT64_MAX)
		cause = TOO_LARGE;
	if (cause != nullptr && cause[0] == '\0')
		cause = u->advice;
	if (cause == nullptr)
		return error_set(err, ERR_INVALID, "must be %s, got \"%.40s\"", range, text);
	return error_set(err, ERR_INVALID, "must be %s, got \"%.40s\": %s", range, text, cause);
}

const char *quantity_format(uint64_t value, enum unit unit, char buf[QUANTITY_TEXT_BYTES])
{
	const struct unit_row *u = &units[unit];
	wide rest = (wide)value * u->result_factor;
	size_t n = 0;
	text_format(buf, QUANTITY_TEXT_BYTES, "%" PRIu64, value);
	for (const struct suffix *s = u->suffixes; s->factor != 0 && unit != UNIT_COUNT; s++) {
		if (!s->is_printed || rest < s->factor || (u->suffixes != times && rest % s->factor != 0))
			continue;
		text_format(buf + n, QUANTITY_TEXT_BYTES - n, "%" PRIu64 "%.*s", (uint64_t)(rest / s->factor),
		            (int)strcspn(s->spellings, " "), s->spellings);
		n = strlen(buf);
		rest %= s->factor;
	}
	return buf;
}
