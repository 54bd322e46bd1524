// Lines have priorities for the journal, and only for it.
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/log.h"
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

SUITE_MAIN("log", only_lines_for_the_journal_have_a_priority)
