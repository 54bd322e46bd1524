#include "manager/clients/documents/counts.h"

#include <ctype.h>
#include <string.h>

#include "common/model/limits.h"
#include "manager/core/trust/share.h"

// The count ends after so many bytes without a VIP or group. The largest VIP has less, and the parser refuses other text sooner.
#define GAP_BYTES (4u << 20)

struct word {
	const char *text; // without quotes and colon
	size_t n;
	bool is_key;
};

static const bool separates[256] = { [' '] = true, ['\t'] = true, ['\r'] = true, ['\n'] = true, [','] = true,
	                                 ['['] = true, [']'] = true,  ['{'] = true,  ['}'] = true };

// Returns the offset behind the word, string or comment that starts at `i`.
static size_t read_word(const char *text, size_t n, size_t i, struct word *ret_word)
{
	const char first = text[i];
	size_t end = i + 1;
	if (first == '#') {
		const char *line_end = memchr(text + i, '\n', n - i);
		*ret_word = (struct word){ text + i, 0, false };
		return line_end != nullptr ? (size_t)(line_end - text) : n;
	}
	if (first == '"' || first == '\'') {
		while (end < n && text[end] != first)
			end += text[end] == '\\' && first == '"' && end + 1 < n ? 2 : 1;
		size_t next = end + 1;
		while (next < n && text[next] == ' ')
			next++;
		*ret_word = (struct word){ text + i + 1, end - i - 1, next < n && text[next] == ':' };
		return next + ret_word->is_key;
	}
	while (end < n && !separates[(unsigned char)text[end]])
		end++;
	const bool is_key = text[end - 1] == ':';
	*ret_word = (struct word){ text + i, end - i - is_key, is_key };
	return end;
}

static bool is(const struct word *w, const char *key)
{
	return w->n == strlen(key) && memcmp(w->text, key, strlen(key)) == 0;
}

// A label may have any key, but its value is no list.
static bool is_at_list(const char *text, size_t n, size_t i)
{
	while (i < n && isspace((unsigned char)text[i]))
		i++;
	return i + 1 < n && (text[i] == '[' || (text[i] == '-' && text[i + 1] == ' '));
}

void census_add(struct census *c, const char *text, size_t n, bool may_be_foreign)
{
	struct census sum = *c;
	struct word key = { "", 0, true }; // the last one
	size_t n_addressed = 0;
	size_t n_with_endpoints = 0; // a VIP of a pool has no key "vip"
	bool has_tenant = false;
	size_t end = n < GAP_BYTES ? n : GAP_BYTES;
	for (size_t i = 0; i < end && sum.n_vips <= LIMIT_VIPS && sum.n_groups <= LIMIT_GROUPS;) {
		if (separates[(unsigned char)text[i]]) {
			i++;
			continue;
		}
		struct word w;
		i = read_word(text, end, i, &w);
		if (!w.is_key) {
			sum.n_access += (is(&key, "allow") || is(&key, "deny")) && w.n > 0 && isdigit((unsigned char)w.text[0]);
			continue;
		}
		key = w;
		if (is(&key, "status")) // the reader ignores it, and it may have any keys
			break;
		if (may_be_foreign && is(&key, "hosts"))
			return;
		has_tenant = has_tenant || is(&key, "tenant");
		const bool has_endpoints = is(&key, "endpoints") && is_at_list(text, end, i);
		n_addressed += is(&key, "vip");
		n_with_endpoints += has_endpoints;
		sum.n_vips = c->n_vips + (n_addressed > n_with_endpoints ? n_addressed : n_with_endpoints);
		sum.n_groups += is(&key, "rules");
		if (is(&key, "vip") || is(&key, "rules") || has_endpoints)
			end = n < i + GAP_BYTES ? n : i + GAP_BYTES;
	}
	if (has_tenant || !may_be_foreign)
		*c = sum;
}

int census_check(const struct census *c, bool is_new_cluster, struct error *err)
{
	if (c->n_vips > LIMIT_VIPS)
		return error_set(err, ERR_LIMIT, "a site has at most %d VIPs, and the documents hold more", LIMIT_VIPS);
	if (c->n_groups > LIMIT_GROUPS)
		return error_set(err, ERR_LIMIT, "a site has at most %d security groups, and the documents hold more",
		                 LIMIT_GROUPS);
	if (is_new_cluster && c->n_access > LIMIT_ACCESS_ENTRIES)
		return error_set(err, ERR_LIMIT,
		                 "a site has at most %d prefixes in \"allow\" and \"deny\" lists, and the documents hold more",
		                 LIMIT_ACCESS_ENTRIES);
	return 0;
}
