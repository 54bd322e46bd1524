// The parts of `anantactl report`: what is removed, and its limits.
#include "tests/support/suite.h"

#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/child.h"
#include "manager/clients/cli/bundle/archive.h"
#include "manager/clients/cli/bundle/secrets.h"

#define X SECRETS_MARK

static const char *redacted(json_t *known, const char *text)
{
	static char clean[1024];
	FILE *out = fmemopen(clean, sizeof clean, "w");
	secrets_write_redacted(known, text, out);
	fclose(out);
	return clean;
}

START_TEST(secrets_are_recognised_by_their_form)
{
	static const char *const rows[][2] = {
		{ "{\"Password\" :\n \"a\\\"b\", \"as\": 1}", "{\"Password\" :\n \"" X "\", \"as\": 1}" },
		{ "bfd on; password \"a b\";", "bfd on; password \"" X "\";" },
		{ "text=\"password \\\"a b\\\";\"", "text=\"password \\\"" X "\\\";\"" },
		{ "password \"open\nnext", "password \"" X "\nnext" },
		{ "ananta1-a: join --token ananta1-00000001-0123456789abcdef0123456789abcdef-fedcba98 -o json",
		  "ananta1-a: join --token " X " -o json" },
		{ "net_memif0,secret=abc,id=1 --vfio-vf-token=12", "net_memif0,secret=" X ",id=1 --vfio-vf-token=" X },
		{ "\"send\": \"AUTH a\", \"path\": \"/up?key=a&b=c\"", "\"send\": \"" X "\", \"path\": \"/up?" X "\"" },
		{ "invalid token near '\"it's'\nnext", "invalid token near '" X "'\nnext" },
		{ "expected ':', got '\"abc'", "expected ':', got '" X "'" },
		{ "a -----BEGIN EC PRIVATE KEY-----\nAAAA\n-----END EC PRIVATE KEY-----\nb", "a " X "\nb" },
		{ "a -----BEGIN PRIVATE KEY-----\nAAAA\n", "a " X },
		{ "\"the passwords may differ\", \"and password?\", \"tenant\": \"secret\", \"a\": \"b\"", NULL },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_str_eq(redacted(NULL, rows[i][0]), rows[i][rows[i][1] != NULL]);
}
END_TEST

START_TEST(secrets_of_the_configuration_are_removed_wherever_they_stand)
{
	json_t *known = json_object();
	json_t *config = json_pack("{s:{s:[{s:s, s:s, s:i}]}, s:[s,s]}", "bgp", "peers", "name", "router1", "pasword",
	                           "open sesame", "md5", 4711, "eal", "--vfio-vf-token", "14d6");
	secrets_strip_config(known, config);
	secrets_learn(known, "password \"open\"; password \"abc\"; password \"word\";");
	ck_assert_str_eq(redacted(known, "router1 open sesame, open, 14d6, abc, password=z"),
	                 "router1 " X ", " X ", " X ", abc, pass" X "=" X);
	char *text = json_dumps(config, 0);
	ck_assert_ptr_null(strstr(text, "4711"));
	free(text);
	json_decref(config);
	json_decref(known);
}
END_TEST

START_TEST(a_command_is_bounded_in_size_and_time)
{
	static const struct {
		const char *argv[4];
		uint32_t timeout_ms;
		int code;
		const char *text;
	} rows[] = {
		{ { "printf", "12345\\0007890" }, 600000, 0, "12345 7890" },
		{ { "printf", "12345\n78901" }, 600000, ERR_LIMIT, "12345\n" },
		{ { "yes", "abc" }, 600000, ERR_LIMIT, "abc\nabc\n" },
		{ { "sleep", "600" }, 1, ERR_TIMEOUT, "" },
		{ { "ananta-no-such-tool" }, 600000, ERR_NOT_FOUND, "" },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct child_output out;
		ck_assert_int_eq(child_run(rows[i].argv, 10, rows[i].timeout_ms, &out, NULL), rows[i].code);
		ck_assert_str_eq(out.text, rows[i].text);
		memory_free(out.text);
	}
}
END_TEST

START_TEST(the_archive_is_private_and_bounded_and_replaces_nothing)
{
	char dir[] = "/tmp/report.XXXXXX";
	struct archive a;
	struct stat st;
	ck_assert(mkdtemp(dir) != NULL && chdir(dir) == 0 && symlink("a.tar", "link") == 0);
	ck_assert_int_eq(archive_open(&a, "link", NULL), ERR_CONFLICT);
	ck_assert_int_eq(archive_open(&a, "a.tar", NULL), 0);
	a.n_bytes = ARCHIVE_BYTES_MAX - (1 << 20) - 3;
	archive_add(&a, "four", "1234");
	archive_add(&a, "three", "123");
	ck_assert(json_array_size(a.files) == 1 && json_array_size(a.missing) == 1);
	ck_assert_int_eq(archive_close(&a, NULL), 0);
	archive_fini(&a);
	ck_assert_int_eq(archive_open(&a, "a.tar", NULL), ERR_CONFLICT);
	ck_assert(stat("a.tar", &st) == 0 && (st.st_mode & 0777) == 0600);
	ck_assert(unlink("a.tar") == 0 && unlink("link") == 0 && chdir("/") == 0 && rmdir(dir) == 0);
}
END_TEST

START_TEST(an_archive_with_a_gzip_name_is_read_by_gzip)
{
	static char text[150001];
	char dir[] = "/tmp/report.XXXXXX";
	struct archive a;
	for (size_t i = 0; i + 1 < sizeof text; i++)
		text[i] = "word\n"[i % 5];
	ck_assert(mkdtemp(dir) != NULL && chdir(dir) == 0);
	ck_assert_int_eq(archive_open(&a, "a.tgz", NULL), 0);
	archive_add(&a, "empty", "");
	archive_add(&a, "long", text);
	ck_assert_int_eq(archive_close(&a, NULL), 0);
	archive_fini(&a);
	ck_assert_int_eq(system("gzip -t a.tgz && test $(tar xzOf a.tgz ananta-report/long | grep -cx word) = 30000"), 0);
	ck_assert(unlink("a.tgz") == 0 && chdir("/") == 0 && rmdir(dir) == 0);
}
END_TEST

SUITE_MAIN("report", an_archive_with_a_gzip_name_is_read_by_gzip, secrets_are_recognised_by_their_form,
           secrets_of_the_configuration_are_removed_wherever_they_stand, a_command_is_bounded_in_size_and_time,
           the_archive_is_private_and_bounded_and_replaces_nothing)
