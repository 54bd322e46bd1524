#include <string.h>

#include "manager/clients/kubernetes/core/watch/splitter.h"
#include "tests/support/suite.h"

static char pieces[512]; // each is followed by | if it is an item, or by ;

static int split(const char *text, size_t n, size_t chunk, bool is_list)
{
	struct kube_splitter s = { .is_list = is_list };
	struct kube_split r = { 0 };
	int code = 0;
	pieces[0] = '\0';
	for (size_t at = 0; code == 0 && at < n; at += r.n_read) {
		code = kube_splitter_read(&s, text + at, n - at < chunk ? n - at : chunk, &r, NULL);
		if (code == 0 && r.object != NULL && r.object->n < sizeof pieces)
			snprintf(pieces + strlen(pieces), sizeof pieces - strlen(pieces), "%.*s%c", (int)r.object->n,
			         r.object->bytes, r.is_item ? '|' : ';');
	}
	kube_splitter_fini(&s);
	return code;
}

START_TEST(objects_come_out_the_same_however_the_bytes_arrive)
{
	static const struct {
		bool is_list;
		const char *text;
		const char *pieces;
	} rows[] = {
		{ true, "{\"items\" : [{\"items\":[{}]}, {}],\"b\":[{}]}",
		  "{\"items\":[{}]}|{}|{\"items\" : [0, 0],\"b\":[{}]};" },
		{ false, "{\"items\":[{}]}\r\n\n{}{", "{\"items\":[{}]};{};" },
		{ false, "{\"a\":\"}\\\"}\\\\\"}", "{\"a\":\"}\\\"}\\\\\"};" },
		{ false, "{\"managedFields\":[{\"images\":[\"]\"]}],\"a\":[1]}", "{\"managedFields\":[],\"a\":[1]};" },
		{ false, "{\"images\":\"[1]\",\"a\":[\"images\",[1]]}", "{\"images\":\"[1]\",\"a\":[\"images\",[1]]};" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		for (size_t chunk = 1; chunk <= strlen(rows[i].text); chunk++) {
			ck_assert_int_eq(split(rows[i].text, strlen(rows[i].text), chunk, rows[i].is_list), 0);
			ck_assert_str_eq(pieces, rows[i].pieces);
		}
	}
}
END_TEST

START_TEST(the_limits_hold_for_an_object_and_not_for_a_page)
{
	const size_t n = KUBE_OBJECT_BYTES_MAX;
	char *page = malloc(n + 32);
	char *item = stpcpy(page, "{\"items\":[{},");
	memset(stpcpy(item, "{\""), ',', n);
	ck_assert_int_eq(split(item, n + 1, 65536, false), ERR_LIMIT);
	ck_assert_int_eq(split(page, stpcpy(item + n - 2, "\"}]}") - page, 65536, true), 0);
	ck_assert_str_eq(pieces, "{}|{\"items\":[0,0]};");
	item[1] = ',';
	ck_assert_int_eq(split(item, KUBE_OBJECT_VALUES_MAX, 65536, false), 0);
	ck_assert_int_eq(split(item, KUBE_OBJECT_VALUES_MAX + 1, 65536, false), ERR_LIMIT);
	free(page);
}
END_TEST

SUITE_MAIN("kubernetes-splitter", objects_come_out_the_same_however_the_bytes_arrive,
           the_limits_hold_for_an_object_and_not_for_a_page)
