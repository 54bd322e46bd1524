// Lines are logfmt. They have priorities for the journal, and only for it.
#include <regex.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/log.h"
#include "tests/support/suite.h"

static void check_start(enum log_level level, bool is_journal, const char *start)
{
	char text[256] = "";
	int fds[2];
	struct stat st;
	ck_assert(pipe(fds) == 0 && fstat(fds[1], &st) == 0);
	(void)text_format(text, sizeof text, "%llu:%llu", (unsigned long long)st.st_dev,
	                  (unsigned long long)st.st_ino + !is_journal);
	setenv("JOURNAL_STREAM", text, 1);
	const int before = dup(STDERR_FILENO);
	dup2(fds[1], STDERR_FILENO);
	log_event(level, "test", "a=%d", 1);
	dup2(before, STDERR_FILENO);
	ck_assert_int_gt(read(fds[0], text, sizeof text - 1), 0);
	ck_assert_msg(strncmp(text, start, strlen(start)) == 0, "%s", text);
	close(before);
	close(fds[0]);
	close(fds[1]);
}

START_TEST(only_lines_for_the_journal_have_a_priority)
{
	check_start(LOG_ERROR, true, "<3>2");
	check_start(LOG_WARN, true, "<4>2");
	check_start(LOG_INFO, true, "<6>2");
	check_start(LOG_ERROR, false, "2"); // the variable was inherited, and stderr redirected
}
END_TEST

// The line behind its event.
static const char *log_values(const char *bare, const char *quoted)
{
	static char text[2048];
	int fds[2];
	ck_assert_int_eq(pipe(fds), 0);
	const int before = dup(STDERR_FILENO);
	dup2(fds[1], STDERR_FILENO);
	log_info("test", "a=%s b=\"it is %s\" c=%d", bare, quoted, 7);
	dup2(before, STDERR_FILENO);
	memset(text, 0, sizeof text);
	ck_assert_int_gt(read(fds[0], text, sizeof text - 1), 0);
	close(before);
	close(fds[0]);
	close(fds[1]);
	return strstr(text, "event=test") + strlen("event=test");
}

START_TEST(a_value_cannot_end_early_or_add_a_key)
{
	ck_assert_str_eq(log_values("x", "y"), " a=x b=\"it is y\" c=7\n");
	ck_assert_str_eq(log_values("", "\" c=\"1"), " a= b=\"it is \\\" c=\\\"1\" c=7\n");
	ck_assert_str_eq(log_values("x\nc=1", "\x1b\\"), " a=\"x c=1\" b=\"it is \\\\x1b\\\\\" c=7\n");
	ck_assert_str_eq(log_values("\"x\"", "%s"), " a=\"\\\"x\\\"\" b=\"it is %s\" c=7\n");
}
END_TEST

START_TEST(a_line_is_logfmt_wherever_it_is_cut)
{
	char bare[1100] = "";
	regex_t logfmt;
	ck_assert_int_eq(regcomp(&logfmt, "^( [abc]=([x7]*|\"([a-z01 ]|\xe2\x82\xac|\\\\[\"\\])*\"))+( cut=true)?\n$",
	                         REG_EXTENDED | REG_NOSUB),
	                 0);
	for (size_t n = 900; n < sizeof bare; n++) {
		const char *line = log_values(memset(bare, 'x', n), "\"\\\xe2\x82\xac\"\x01");
		ck_assert_msg(regexec(&logfmt, line, 0, NULL, 0) == 0, "%s", line);
		ck_assert_msg((strstr(line, " c=7\n") != NULL) != (strstr(line, " cut=true\n") != NULL), "%s", line);
	}
	regfree(&logfmt);
}
END_TEST

SUITE_MAIN("log", a_value_cannot_end_early_or_add_a_key, a_line_is_logfmt_wherever_it_is_cut,
           only_lines_for_the_journal_have_a_priority)
