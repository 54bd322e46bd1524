// A mirror against a server that fails in every way. `story` records the callbacks: ( item ) for a list, ! for an abort, +a and -a for events.
#include <string.h>

#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/api/mirror.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/clients/kubernetes/api/stage.h"

#define OBJECT(name, version) "{'metadata':{'name':'" name "','resourceVersion':'" version "'}}"
#define PAGE(version, next, items) \
	"{'kind':'NodeList','metadata':{'resourceVersion':'" version "','continue':'" next "'},'items':[" items "]}"
#define EVENT(type, object) "{'type':'" type "','object':" object "}\n"
#define LIST "GET /nodes?limit=500 "
#define CHECK_VERSION "GET /nodes?limit=1 "
#define OK "200 OK"

static struct kube_mirror *mirror;
static char story[256];
static uint32_t n_became_current;

static int tell(const char *mark, const json_t *object)
{
	const char *name = kube_answer_metadata(object, "name");
	if (strcmp(name, "refused") == 0)
		return ERR_NO_MEMORY;
	snprintf(story + strlen(story), sizeof story - strlen(story), "%s%s", mark, name);
	return 0;
}

static void on_begin(void *user)
{
	tell("(", NULL);
}

static void on_end(void *user)
{
	tell(")", NULL);
}

static void on_abort(void *user)
{
	tell("!", NULL);
}

static int on_item(json_t *object, void *user)
{
	return tell("", object);
}

static int on_event(json_t *object, bool is_deleted, void *user)
{
	return tell(is_deleted ? "-" : "+", object);
}

static void on_current(bool is_current, void *user)
{
	n_became_current += is_current;
}

static void begin(void)
{
	const struct kube_mirror_config config = { .path = "/nodes",
		                                       .kind = "Node",
		                                       .on_begin = on_begin,
		                                       .on_item = on_item,
		                                       .on_end = on_end,
		                                       .on_abort = on_abort,
		                                       .on_event = on_event,
		                                       .on_current = on_current };
	story[0] = '\0';
	n_became_current = 0;
	stage_open(NULL);
	mirror = kube_mirror_create(client, &config);
}

static void end(const char *expected)
{
	stage_run(1);
	ck_assert_str_eq(story, expected);
	kube_mirror_destroy(mirror);
	stage_close();
}

static struct visitor *reach_second_page(void)
{
	begin();
	stage_answer(stage_expect(LIST), OK, PAGE("7", "x+/=", OBJECT("a", "3")));
	return stage_expect("limit=500&continue=x%2B%2F%3D ");
}

static struct visitor *reach_watch(void)
{
	begin();
	stage_answer(stage_expect(LIST), OK, PAGE("7", "", ""));
	return stage_expect("resourceVersion=7 ");
}

START_TEST(pages_make_one_list_and_watches_go_on_from_the_last_version)
{
	stage_answer(reach_second_page(), OK, PAGE("7", "y", ""));
	struct visitor *v = stage_expect("continue=y ");
	ck_assert(!kube_mirror_is_current(mirror));
	stage_answer(v, OK, PAGE("7", "", OBJECT("b", "5") ",{'metadata':{'name':'c'},'note':'\\u0000'}"));
	v = stage_stream(stage_expect("resourceVersion=7 "), EVENT("ADDED", OBJECT("d", "8")));
	stage_write(v, EVENT("DELETED", OBJECT("a", "9")));
	stage_write(v, EVENT("BOOKMARK", OBJECT("", "12")));
	stage_run(1000 * strtoul(strchr(strstr(v->request, "timeoutSeconds"), '=') + 1, NULL, 10));
	stage_hang_up(v);
	stage_expect("resourceVersion=12 ");
	ck_assert(kube_mirror_is_current(mirror) && n_became_current == 1);
	ck_assert_uint_eq(kube_mirror_counters(mirror)->events, 2);
	end("(abc)+d-a");
}
END_TEST

START_TEST(a_bad_page_never_ends_a_list)
{
	static const char *const rows[][2] = {
		{ "", "cut short" },
		{ "{'kind':'NodeList','metadata':{'resourceVersion':'7'},'items':[", "cut short" },
		{ "<html>Please log in</html>", "not a JSON object" },
		{ "{}", "not a NodeList" },
		{ "{'kind':'PodList','metadata':{'resourceVersion':'7'},'items':[]}", "not a NodeList" },
		{ "{'kind':'NodeList','metadata':{'resourceVersion':'7'}}", "items are missing" },
		{ "{'kind':'NodeList','metadata':{'resourceVersion':'7','continue':1},'items':[]}", "incomplete" },
		{ "{'kind':'NodeList','metadata':{'resourceVersion':'7','remainingItemCount':1},'items':[]}", "incomplete" },
		{ PAGE("7", "", "null"), "not objects" },
		{ PAGE("7", "", "{}"), "no name" },
		{ PAGE("7", "", "{'a':}"), "not a JSON object" },
		{ PAGE("7", "", OBJECT("refused", "1")), "cannot take in" },
		{ PAGE("8", "", ""), "different versions" },
		{ PAGE("7", "x+/=", ""), "repeated" },
		{ PAGE("7", "", "") "{}", "goes on" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		stage_answer(reach_second_page(), OK, rows[i][0]);
		stage_expect(LIST);
		ck_assert_msg(strstr(kube_mirror_trouble(mirror), rows[i][1]) != NULL, "%zu: %s", i,
		              kube_mirror_trouble(mirror));
		ck_assert_uint_eq(n_became_current, 0);
		end("(a!");
	}
}
END_TEST

START_TEST(a_page_that_stalls_fails_although_its_json_is_whole)
{
	stage_write(reach_second_page(), "HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n" PAGE("7", "", ""));
	const uint64_t start_ms = stage_now_ms();
	stage_expect(LIST);
	ck_assert_uint_le(stage_now_ms() - start_ms, 30000);
	end("(a!");
}
END_TEST

START_TEST(a_throttled_page_is_asked_for_again_after_its_retry_after)
{
	stage_answer(reach_second_page(), "429 Slow\r\nRetry-After: 5", "Too many requests");
	const uint64_t start_ms = stage_now_ms();
	stage_answer(stage_expect("continue="), OK, PAGE("7", "", OBJECT("b", "5")));
	ck_assert_uint_ge(stage_now_ms() - start_ms, 5000);
	end("(ab)");
}
END_TEST

START_TEST(a_list_that_expires_is_repeated_in_one_piece)
{
	stage_answer(reach_second_page(), "410 Gone", "{'metadata':{'continue':'inconsistent'}}");
	stage_answer(stage_expect("limit=0 "), OK, PAGE("9", "", OBJECT("b", "5")));
	end("(a!(b)");
}
END_TEST

START_TEST(a_restart_abandons_the_list_in_progress)
{
	reach_second_page();
	kube_mirror_restart(mirror);
	stage_answer(stage_expect(LIST), OK, "{'items':null,'metadata':{'resourceVersion':'9'},'kind':'NodeList'}");
	end("(a!()");
}
END_TEST

START_TEST(a_failed_watch_resumes_if_it_can_and_lists_otherwise)
{
	static const char *const rows[][3] = {
		{ OK, EVENT("ERROR", "{'code':410}"), LIST },
		{ OK, EVENT("ERROR", "{'code':500}"), LIST },
		{ OK, EVENT("ERROR", "{'code':429}"), CHECK_VERSION },
		{ OK, EVENT("RENAMED", OBJECT("a", "8")), LIST },
		{ OK, EVENT("DELETED", OBJECT("a", "")), LIST },
		{ OK, EVENT("DELETED", "{'kind':'Pod','metadata':{'name':'a','resourceVersion':'8'}}"), LIST },
		{ OK, EVENT("ADDED", OBJECT("refused", "8")), LIST },
		{ OK, "noise\n", LIST },
		{ OK, "{'type':'DELETED','object':" OBJECT("a", "8"), CHECK_VERSION },
		{ OK, "", CHECK_VERSION },
		{ "410 Gone", "", LIST },
		{ "504 Timeout", "{'message':'Timeout: Too large resource version: 7, current: 2'}", LIST },
		{ "504 Timeout", "", CHECK_VERSION },
		{ "403 Forbidden", "", CHECK_VERSION },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		stage_answer(reach_watch(), rows[i][0], rows[i][1]);
		stage_expect(rows[i][2]);
		ck_assert_msg(!kube_mirror_is_current(mirror) && kube_mirror_counters(mirror)->watch_failures == 1, "%zu", i);
		end("()");
	}
}
END_TEST

START_TEST(a_silent_watch_is_replaced_without_a_list)
{
	struct visitor *silent = stage_stream(reach_watch(), EVENT("ADDED", OBJECT("a", "8")));
	const uint64_t start_ms = stage_now_ms();
	stage_answer(stage_expect(CHECK_VERSION), OK, PAGE("20", "x", OBJECT("a", "8")));
	ck_assert(silent->has_left && stage_now_ms() - start_ms <= 41000);
	stage_stream(stage_expect("resourceVersion=8 "), "");
	stage_run(100);
	ck_assert(!kube_mirror_is_current(mirror));
	stage_run(500);
	ck_assert(kube_mirror_is_current(mirror));
	ck_assert_str_eq(kube_mirror_trouble(mirror), "");
	end("()+a");
}
END_TEST

START_TEST(a_server_that_was_restored_from_a_backup_is_listed_again)
{
	stage_hang_up(stage_stream(reach_watch(), EVENT("ADDED", OBJECT("a", "10"))));
	stage_answer(stage_expect(CHECK_VERSION), OK, PAGE("9", "", ""));
	stage_answer(stage_expect(LIST), OK, PAGE("9", "", ""));
	stage_expect("resourceVersion=9 ");
	end("()+a()");
}
END_TEST

START_TEST(the_backoff_grows_to_its_limit_while_lists_work_but_watches_do_not)
{
	struct visitor *watch = reach_watch();
	for (uint32_t i = 0; i < 8; i++) {
		const uint64_t start_ms = stage_now_ms();
		const uint64_t most_ms = i < 6 ? KUBE_BACKOFF_MIN_MS << i : KUBE_BACKOFF_MAX_MS;
		stage_stream(watch, EVENT("ERROR", "{'code':410}"));
		stage_answer(stage_expect(LIST), OK, PAGE("7", "", ""));
		ck_assert_uint_ge(stage_now_ms() - start_ms, most_ms / 2);
		ck_assert_uint_le(stage_now_ms() - start_ms, most_ms + 20);
		watch = stage_expect("watch=1");
	}
	end("()()()()()()()()()");
}
END_TEST

START_TEST(a_list_has_a_limit_of_pages_and_of_token_bytes)
{
	struct kube_follower f = { 0 };
	struct kube_query query;
	char token[KUBE_CONTINUE_BYTES + 1] = "";
	for (uint32_t i = 1; i <= KUBE_PAGES_MAX; i++)
		ck_assert_int_eq(kube_follower_on_page(&f, "7", i % 2 ? "a" : "b", NULL), i < KUBE_PAGES_MAX ? 0 : ERR_LIMIT);
	kube_follower_restart(&f);
	memset(token, '/', KUBE_CONTINUE_BYTES);
	ck_assert_int_eq(kube_follower_on_page(&f, "7", token, NULL), ERR_MALFORMED);
	ck_assert_int_eq(kube_follower_on_page(&f, "7", token + 1, NULL), 0);
	kube_follower_ask(&f, mono_from_us(0), 0, &query);
	ck_assert_uint_eq(strlen(strchr(query.text, '%')), 3 * strlen(token + 1));
}
END_TEST

SUITE_MAIN("kubernetes-mirror", pages_make_one_list_and_watches_go_on_from_the_last_version,
           a_bad_page_never_ends_a_list, a_page_that_stalls_fails_although_its_json_is_whole,
           a_throttled_page_is_asked_for_again_after_its_retry_after, a_list_that_expires_is_repeated_in_one_piece,
           a_restart_abandons_the_list_in_progress, a_failed_watch_resumes_if_it_can_and_lists_otherwise,
           a_silent_watch_is_replaced_without_a_list, a_server_that_was_restored_from_a_backup_is_listed_again,
           the_backoff_grows_to_its_limit_while_lists_work_but_watches_do_not,
           a_list_has_a_limit_of_pages_and_of_token_bytes)
