// The last state of a mux or agent on its disk: what could not be read at the next start never takes the place of what can.
#include "tests/support/suite.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io/store_file.h"
#include "tests/support/vip_builder.h"

static char path[] = "/tmp/test-store-file-XXXXXX";

static int save(const struct state_dir *dir, struct change *put, uint64_t version, struct error *err)
{
	struct state_snapshot all = { .version = version, .objects = { .n = 1, .capacity = 1, .items = put } };
	return store_file_write(dir, &all, err);
}

static uint64_t saved_version(const struct state_dir *dir)
{
	struct store store;
	struct snat_image leases;
	struct error err = { 0 };
	store_init(&store);
	ck_assert_msg(store_file_load(dir, &store, &leases, &err) == 0, "%s", err.text);
	uint64_t version = store.version;
	snat_image_fini(&leases);
	store_fini(&store);
	return version;
}

START_TEST(a_state_that_could_not_be_read_again_does_not_replace_the_last_one)
{
	struct state_dir dir;
	struct error err = { 0 };
	char command[64];
	ck_assert_ptr_nonnull(mkdtemp(path));
	ck_assert_msg(state_dir_open(&dir, path, &err) == 0, "%s", err.text);
	struct change put = test_put_vip(test_vip("203.0.113.10", "shop", (const char *[]){ "10.1.1.11", NULL }));
	ck_assert_int_eq(save(&dir, &put, 7, &err), 0);
	put.vip->endpoints[0].probe.type = (enum probe_type)99; // there is none, and who reads it says so
	ck_assert_int_eq(save(&dir, &put, 8, &err), ERR_MALFORMED);
	ck_assert_ptr_nonnull(strstr(err.text, "it could not be read back: a probe that cannot be"));
	ck_assert_uint_eq(saved_version(&dir), 7);
	put.vip->endpoints[0].probe.type = PROBE_NONE;
	ck_assert_int_eq(save(&dir, &put, 9, &err), 0);
	ck_assert_uint_eq(saved_version(&dir), 9);
	change_fini(&put);
	state_dir_close(&dir);
	(void)text_format(command, sizeof command, "rm -r %s", path);
	ck_assert_int_eq(system(command), 0);
}
END_TEST

START_TEST(the_state_never_goes_into_a_file_that_had_the_temporary_name)
{
	static int (*const plant[])(const char *from, const char *to) = { rename, link, symlink };
	struct state_dir dir;
	struct error err = { 0 };
	struct stat st;
	char top[] = "/tmp/test-store-file-XXXXXX";
	char other[STATE_PATH_BYTES];
	char name[STATE_PATH_BYTES];
	ck_assert_ptr_nonnull(mkdtemp(top));
	ck_assert_msg(state_dir_open(&dir, top, &err) == 0, "%s", err.text);
	struct change put = test_put_vip(test_vip("203.0.113.10", "shop", (const char *[]){ "10.1.1.11", NULL }));
	for (uint32_t i = 0; i < sizeof plant / sizeof *plant; i++) {
		int reader = open(state_dir_path(&dir, "other", other), O_RDONLY | O_CREAT | O_CLOEXEC, 0600);
		ck_assert_int_eq(fchmod(reader, 0666), 0);
		ck_assert_int_eq(plant[i](other, state_dir_path(&dir, "config.new", name)), 0);
		ck_assert_msg(save(&dir, &put, 7 + i, &err) == 0, "%s", err.text);
		ck_assert_uint_eq(saved_version(&dir), 7 + i);
		ck_assert_int_eq(fstat(reader, &st), 0);
		ck_assert_int_eq(st.st_size, 0);
		ck_assert_int_eq(lstat(state_dir_path(&dir, "config", name), &st), 0);
		ck_assert_uint_eq(st.st_mode, S_IFREG | 0600);
		close(reader);
	}
	change_fini(&put);
	state_dir_close(&dir);
	ck_assert(unlink(other) == 0 && unlink(name) == 0 && unlink(state_dir_path(&dir, "lock", name)) == 0);
	ck_assert_int_eq(rmdir(top), 0);
}
END_TEST

START_TEST(a_link_in_the_place_of_the_lock_creates_no_file_elsewhere)
{
	struct state_dir dir;
	struct error err = { 0 };
	char top[] = "/tmp/test-store-file-XXXXXX";
	char lock[STATE_PATH_BYTES];
	ck_assert_ptr_nonnull(mkdtemp(top));
	(void)text_format(lock, sizeof lock, "%s/lock", top);
	ck_assert_int_eq(symlink("elsewhere", lock), 0);
	ck_assert_int_eq(state_dir_open(&dir, top, &err), ERR_IO);
	ck_assert_int_eq(unlink(lock), 0);
	ck_assert_int_eq(rmdir(top), 0); // it is empty
}
END_TEST

SUITE_MAIN("store_file", a_state_that_could_not_be_read_again_does_not_replace_the_last_one,
           the_state_never_goes_into_a_file_that_had_the_temporary_name,
           a_link_in_the_place_of_the_lock_creates_no_file_elsewhere)
