// Any text as the addresses of a pool and as a selector.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/model/pools/pool.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_ranges(const char *text)
{
	char printed[ADDR_RANGE_TEXT_BYTES];
	struct pool pool = { .name = "p" };
	struct error err = { 0 };
	const bool is_valid = pool_parse_ranges(&pool, text, &err) == 0 && pool_validate(&pool, &err) == 0;
	CHECK(is_valid || err.text[0] != '\0');
	for (uint32_t i = 0; is_valid && i < pool.n_ranges; i++) {
		const struct addr_range *r = &pool.ranges[i];
		const struct ip_addr middle = addr_range_at(r, addr_range_size(r) / 2);
		struct addr_range again;
		REACHED("a range");
		CHECK(addr_range_parse(addr_range_format(r, printed), &again, &err) == 0 &&
		      memcmp(r, &again, sizeof again) == 0);
		CHECK(pool_has_addr(&pool, &middle) && ip_addr_is_usable(&middle) &&
		      ip_addr_is_same_family(&middle, &r->first));
	}
	fields_release(&pool_record, &pool);
}

static void try_selector(const char *text)
{
	struct selector s;
	if (selector_parse(text, &s, NULL) != 0)
		return;
	REACHED("a selector");
	for (; s.n > 1; s.n--)
		CHECK(labels_validate(&s.terms[s.n - 1].label, 1, NULL) == 0);
	CHECK(selector_matches(&s, &s.terms[0].label, 1) != selector_matches(&s, NULL, 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	try_ranges(text);
	try_selector(text);
	free(text);
	return 0;
}
