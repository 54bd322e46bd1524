// The last state of a mux or agent on its disk: what could not be read at the next start never takes the place of what can.
#include "tests/support/suite.h"

#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/io/node/store_file.h"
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

// ---- the copy, on a small disk ----

static char disk[] = "/tmp/test-store-file-XXXXXX";
static struct store_copy copy = { .dir = disk, .owner = 1 };

static void mount_disk(void)
{
	memset(disk + strlen(disk) - 6, 'X', 6);
	ck_assert_ptr_nonnull(mkdtemp(disk));
	ck_assert(unshare(CLONE_NEWNS) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0);
	ck_assert(mount("tmpfs", disk, "tmpfs", 0, "size=512k") == 0 && chdir(disk) == 0);
}

static void remove_disk(void)
{
	ck_assert(chdir("/") == 0 && umount(disk) == 0 && rmdir(disk) == 0);
}

static int write_copy(uint32_t n_dips)
{
	struct state_snapshot all = { .version = n_dips };
	struct change put = test_put_dip("10.1.1.11", "host1", "vm1");
	for (uint32_t i = 0; i < n_dips; i++) {
		struct change next = put;
		next.key.addr = next.dip.dip = ip_addr_from_v4(be32_from(0x0a010001 + i));
		ck_assert_int_eq(change_list_append(&all.objects, &next), 0);
	}
	const int code = store_file_write_copy(&copy, &all, &(struct error){ 0 });
	state_snapshot_fini(&all);
	return code;
}

// Returns the number of DIPs, or the error.
static int load_copy(void)
{
	struct store store;
	struct snat_image leases = { 0 };
	store_init(&store);
	const int code = store_file_load_copy(&copy, &store, &leases, &(struct error){ 0 });
	const int n = (int)store.dips.n;
	snat_image_fini(&leases);
	store_fini(&store);
	return code != 0 ? code : n;
}

START_TEST(a_torn_empty_or_foreign_copy_is_set_aside)
{
	struct stat st;
	mount_disk();
	ck_assert(write_copy(3) == 0 && load_copy() == 3);
	ck_assert_int_eq(stat(STORE_COPY_NAME, &st), 0);
	for (off_t n = 0; n < st.st_size; n++) {
		ck_assert(write_copy(3) == 0 && truncate(STORE_COPY_NAME, n) == 0);
		ck_assert_int_eq(load_copy(), ERR_MALFORMED);
	}
	ck_assert_int_eq(write_copy(3), 0);
	copy.owner++;
	ck_assert_int_eq(load_copy(), ERR_MALFORMED);
	ck_assert(!store_file_has_copy(disk) && access(STORE_COPY_NAME ".damaged", F_OK) == 0);
	remove_disk();
}
END_TEST

START_TEST(on_a_full_disk_the_copy_is_either_current_or_gone)
{
	static const char block[4096];
	mount_disk();
	ck_assert_int_eq(write_copy(1), 0);
	const int filler = open("filler", O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
	while (write(filler, block, sizeof block) > 0)
		continue;
	close(filler);
	ck_assert(write_copy(500) == 0 && load_copy() == 500);
	ck_assert(write_copy(2) == 0 && load_copy() == 2);
	ck_assert_int_eq(write_copy(10000), ERR_IO);
	ck_assert_int_eq(load_copy(), ERR_NOT_FOUND);
	remove_disk();
}
END_TEST

SUITE_MAIN("store_file", a_state_that_could_not_be_read_again_does_not_replace_the_last_one,
           the_state_never_goes_into_a_file_that_had_the_temporary_name,
           a_link_in_the_place_of_the_lock_creates_no_file_elsewhere, a_torn_empty_or_foreign_copy_is_set_aside,
           on_a_full_disk_the_copy_is_either_current_or_gone)
