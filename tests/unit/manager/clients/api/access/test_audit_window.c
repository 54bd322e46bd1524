// Pages of the audit record, from records that arrive out of order and more than once.
#include "tests/support/suite.h"

#include "common/base/hash.h"
#include "manager/clients/api/audit/audit_window.h"
#include "manager/audit/audit_key.h"

// Each millisecond has 5 changes, which all managers have, and then 9 refusals, of which each manager has 3.
enum { MANAGERS = 3, CHANGES = 5, PER_MS = 14, MILLISECONDS = 7, RECORDS = PER_MS * MILLISECONDS };

static size_t size_of(int number, uint64_t seed)
{
	const uint64_t r = hash_bytes(&number, sizeof number, seed);
	return r % 8 == 0 ? (r >> 8) % (2ull * AUDIT_WINDOW_BYTES) : 100;
}

static void consider_record(struct audit_window *w, int ms, int i)
{
	char line[128];
	char key[AUDIT_KEY_BYTES];
	char place[64] = "";
	if (i < CHANGES)
		(void)text_format(place, sizeof place, ",\"entry\":%d,\"item\":%d", 9 + i / 3, 9 + i % 3);
	(void)text_format(line, sizeof line, "{\"time\":\"2026-01-01T00:00:00.%03dZ\"%s}", ms, place);
	json_t *record = json_integer(ms * PER_MS + i);
	if (audit_key_is_wanted(audit_key_of(line, key), w->wanted))
		audit_window_consider(w, key, record, size_of(ms * PER_MS + i, w->limit));
	json_decref(record);
}

static json_t *get_page(uint32_t limit, const char *cursor)
{
	struct audit_page wanted = { 0 };
	struct audit_window w;
	ck_assert_int_eq(audit_window_init(&w, &wanted, limit, cursor, NULL), 0);
	for (int manager = 0; manager < MANAGERS; manager++) {
		for (int k = 0; k < MILLISECONDS; k++) {
			const int ms = (k * (manager + 2) + (int)limit) % MILLISECONDS;
			for (int i = 0; i < 3; i++)
				consider_record(&w, ms, CHANGES + 3 * manager + i);
			for (int i = CHANGES; i-- > 0;)
				consider_record(&w, ms, i);
		}
	}
	return audit_window_finish(&w);
}

START_TEST(pages_of_any_size_have_each_record_once_and_in_order)
{
	for (uint32_t limit = 1; limit <= RECORDS + 1; limit++) {
		char cursor[ARG_TEXT_MAX] = "";
		int n = 0;
		do {
			json_t *page = get_page(limit, cursor);
			const json_t *items = json_object_get(page, "items");
			const size_t n_items = json_array_size(items);
			size_t n_bytes = 0;
			for (size_t i = 0; i < n_items; i++, n++) {
				ck_assert_int_eq(json_integer_value(json_array_get(items, i)), n);
				n_bytes += size_of(n, limit);
			}
			ck_assert(n_items == 1 || (n_items > 1 && n_items <= limit && n_bytes <= AUDIT_WINDOW_BYTES));
			ck_assert(text_copy(cursor, sizeof cursor, json_get_text(page, "next")));
			json_decref(page);
		} while (cursor[0] != '\0');
		ck_assert_int_eq(n, RECORDS);
	}
}
END_TEST

SUITE_MAIN("audit_window", pages_of_any_size_have_each_record_once_and_in_order)
