// Root gives no rights by a path that another user can change. The tests need root, to make that user's files.
#include "tests/support/suite.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/text.h"
#include "common/io/os/trusted_path.h"
#include "common/tls/credentials_files.h"
#include "manager/clients/cli/site/system.h"
#include "tests/support/skip.h"
#include "tests/support/tmpdir.h"

enum { APPLICATION = 4242 };

static char top[64];

static void begin(const char *script)
{
	ck_assert(text_format(top, sizeof top, "%s/paths-XXXXXX", test_tmpdir()) && mkdtemp(top) != NULL);
	ck_assert(chmod(top, 0755) == 0 && chdir(top) == 0);
	umask(022);
	ck_assert_int_eq(system(script), 0);
}

static void end(void)
{
	ck_assert_int_eq(system_remove(top, &(struct error){ 0 }), 0);
	ck_assert_int_ne(access(top, F_OK), 0);
}

START_TEST(each_directory_on_the_way_counts)
{
	static const struct {
		const char *path;
		uid_t user;
		const char *refusal; // NULL: none
	} rows[] = {
		{ "own/file", 0, NULL },
		{ "own/file", APPLICATION, NULL },
		{ "own/../own//./absolute", 0, NULL },
		{ "own/to-app", APPLICATION, NULL },
		{ "own/to-app", APPLICATION + 1, "another user owns ./own/../app" },
		{ "own/to-app", 0, "another user owns ./own/../app" },
		{ "own/chain", 0, "another user owns ./own/../app" },
		{ "own/dir/roots/file", 0, "another user owns ./own/../app" },
		{ "app/hard", 0, "another user owns ./app" },
		{ "app/../own/file", 0, "another user owns ./app" },
		{ "app/missing", 0, "another user owns ./app" },
		{ "group/file", 0, "others may write ./group" },
		{ "sticky/own/file", 0, NULL },
		{ "sticky/own/.", 0, NULL },
		{ "sticky/.", 0, "others may write ./sticky" },
		{ "sticky/hard", 0, "others may write ./sticky" },
		{ "sticky/app/file", 0, "others may write ./sticky" },
		{ "own/missing", 0, "No such file" },
		{ "own/loop", 0, "too many links" },
	};
	if (geteuid() != 0)
		SKIP_TEST("it needs root");
	begin("set -e; mkdir -p own app/roots group sticky/own sticky/app; chmod 775 group; chmod 1777 sticky;"
	      "touch own/file app/roots/file group/file sticky/own/file sticky/app/file; chown 4242 app sticky/app;"
	      "ln own/file app/hard; ln own/file sticky/hard; ln -s $PWD/own/file own/absolute; ln -s loop own/loop;"
	      "ln -s ../own/file app/back; ln -s ../app/back own/to-app; ln -s to-app own/chain; ln -s ../app own/dir");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		struct error err = { 0 };
		ck_assert_int_eq(seteuid(rows[i].user), 0);
		const int code = trusted_path_check(rows[i].path, &err);
		ck_assert_int_eq(seteuid(0), 0);
		const bool is_right = rows[i].refusal != NULL ? strstr(err.text, rows[i].refusal) != NULL : code == 0;
		ck_assert_msg(is_right, "%s, as %u: %s", rows[i].path, rows[i].user, err.text);
	}
	end();
}
END_TEST

START_TEST(root_reads_no_secret_through_the_link_of_a_service)
{
	static const struct {
		const char *name;
		int code;
	} rows[] = { { "of-root", 0 }, { "to-own", 0 }, { "to-public", 0 }, { "to-secret", ERR_IO }, { "chain", ERR_IO } };
	if (geteuid() != 0)
		SKIP_TEST("it needs root");
	begin("set -e; mkdir tls; echo a > public; umask 077; echo a > secret; echo a > tls/own; cd tls;"
	      "ln -s own to-own; ln -s $PWD/../public to-public; ln -s ../secret to-secret; ln -s of-root chain;"
	      "chown -h 4242 . *; ln -s ../secret of-root");
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
		char *text = NULL;
		ck_assert_msg(credentials_read_text("tls", rows[i].name, &text, NULL) == rows[i].code, "%s", rows[i].name);
		memory_free(text);
	}
	end();
}
END_TEST

// The directory's owner acts just before the first file is removed, by either of these calls.
static bool swaps_directory;

int unlinkat(int fd, const char *name, int flag)
{
	if (swaps_directory)
		ck_assert(rename("data/sub", "away") == 0 && symlink("../roots", "data/sub") == 0);
	swaps_directory = false;
	return (int)syscall(SYS_unlinkat, fd, name, flag);
}

int remove(const char *filename)
{
	return unlinkat(AT_FDCWD, filename, 0) == 0 ? 0 : rmdir(filename);
}

START_TEST(a_directory_that_becomes_a_link_during_its_removal_takes_nothing_else_along)
{
	begin("mkdir -p data/sub roots && touch data/sub/file roots/file");
	swaps_directory = true;
	(void)!system_remove("data", &(struct error){ 0 });
	ck_assert(!swaps_directory);
	ck_assert_int_eq(access("roots/file", F_OK), 0);
	end();
}
END_TEST

SUITE_MAIN("trusted_path", each_directory_on_the_way_counts, root_reads_no_secret_through_the_link_of_a_service,
           a_directory_that_becomes_a_link_during_its_removal_takes_nothing_else_along)
