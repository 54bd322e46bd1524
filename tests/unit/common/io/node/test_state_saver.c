// What muxes and agents keep on their disks for when no manager answers.
#include "tests/support/suite.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/node/state_saver.h"

static uv_loop_t loop;
static struct state_dir dir;
static struct state_saver *saver;
static uint64_t version; // of what is to be saved
static uint32_t n_taken;

static int take(struct state_snapshot *ret_snapshot, void *user)
{
	ret_snapshot->version = version;
	n_taken++;
	return 0;
}

static void begin(void)
{
	char path[] = "/tmp/test-state-saver-XXXXXX";
	struct error err = { 0 };
	log_set_level(LOG_ERROR);
	ck_assert_ptr_nonnull(mkdtemp(path));
	ck_assert_msg(state_dir_open(&dir, path, &err) == 0, "%s", err.text);
	uv_loop_init(&loop);
	struct state_saver_config config = { .dir = &dir, .take = take };
	ck_assert_int_eq(state_saver_create(&loop, &config, &saver, &err), 0);
}

static void end(void)
{
	char command[STATE_PATH_BYTES + 8];
	ck_assert_int_eq(uv_loop_close(&loop), 0);
	state_dir_close(&dir);
	(void)snprintf(command, sizeof command, "rm -r %s", dir.path);
	ck_assert_int_eq(system(command), 0);
}

static void change(uint64_t new_version)
{
	version = new_version;
	state_saver_on_change(saver);
}

static void stop(void)
{
	state_saver_destroy(saver);
	uv_run(&loop, UV_RUN_DEFAULT);
}

// What a new process finds.
static uint64_t load(void)
{
	struct store store;
	struct snat_image leases = { 0 };
	struct error err = { 0 };
	store_init(&store);
	ck_assert_msg(store_file_load(&dir, &store, &leases, &err) == 0, "%s", err.text);
	uint64_t found = store.version;
	snat_image_fini(&leases);
	store_fini(&store);
	return found;
}

START_TEST(a_change_of_the_last_moment_is_saved_when_the_program_stops)
{
	begin();
	change(3);
	stop();
	ck_assert_uint_eq(load(), 3);
	end();
}
END_TEST

START_TEST(so_is_one_that_comes_while_an_older_one_is_written)
{
	char path[STATE_PATH_BYTES];
	struct stat info;
	begin();
	ck_assert_int_eq(mkfifo(state_dir_path(&dir, "config.new", path), 0600), 0); // writing takes until somebody reads
	change(3);
	while (n_taken == 0) { // a turn that may block would wait for the write
		clock_sleep(10);
		uv_run(&loop, UV_RUN_NOWAIT);
	}
	change(4);
	state_saver_destroy(saver);
	int reader = open(path, O_RDONLY | O_NONBLOCK);
	uv_run(&loop, UV_RUN_DEFAULT);
	close(reader);
	ck_assert_int_eq(stat(state_dir_path(&dir, "config", path), &info), 0);
	ck_assert_msg(S_ISREG(info.st_mode), "nothing was written after it");
	ck_assert_uint_eq(load(), 4);
	end();
}
END_TEST

START_TEST(a_write_that_fails_leaves_what_there_was)
{
	char path[STATE_PATH_BYTES];
	begin();
	change(3);
	while (state_saver_saved_version(saver) != 3) {
		ck_assert(state_saver_is_behind(saver));
		uv_run(&loop, UV_RUN_ONCE);
	}
	ck_assert(!state_saver_is_behind(saver));
	ck_assert_int_eq(mkdir(state_dir_path(&dir, "config.new", path), 0700), 0); // in the way of the next one
	change(4);
	stop();
	ck_assert_uint_eq(load(), 3);
	end();
}
END_TEST

START_TEST(nobody_else_reads_it_since_it_holds_keys)
{
	char path[STATE_PATH_BYTES];
	struct stat info;
	begin();
	umask(0);
	change(3);
	stop();
	ck_assert_int_eq(stat(state_dir_path(&dir, "config", path), &info), 0);
	ck_assert_uint_eq(info.st_mode & 0777, 0600);
	end();
}
END_TEST

SUITE_MAIN("state_saver", a_change_of_the_last_moment_is_saved_when_the_program_stops,
           so_is_one_that_comes_while_an_older_one_is_written, a_write_that_fails_leaves_what_there_was,
           nobody_else_reads_it_since_it_holds_keys)
