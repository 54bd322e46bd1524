// A real replica starts from a copy of its directory in which one file is cut short or damaged.
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/base/text.h"
#include "manager/raft/data_dir.h"
#include "manager/raft/replica_parts.h"
#include "tests/unit/manager/raft/replicas.h"

enum { FILES_MAX = 16, USED_MAX = 4096, PER_SEGMENT = 3, REFUSED = -1 };

#define PATH_OF(name) format_path(name, (char[PATH_MAX]){ 0 })

struct file {
	char name[NAME_MAX + 1];
	size_t n_bytes;
	size_t n_used; // zeros follow
	uint8_t bytes[USED_MAX];
};

static struct file files[FILES_MAX];
static unsigned n_files;
static size_t ends[2][PER_SEGMENT]; // of each command: in the closed segment, and in the open one

// Small segments keep the many starts cheap.
int posix_fallocate(int fd, off_t offset, off_t len)
{
	return ftruncate(fd, offset + MIN(len, USED_MAX)) == 0 ? 0 : errno;
}

// The library ends two contexts of asynchronous I/O in each run, and the kernel takes 30 ms for each. When the process
// ends, it takes that long for all of them.
__attribute__((no_sanitize("address"))) long syscall(long sysno, ...)
{
	static long (*next)(long, ...);
	static bool has_asked;
	if (!has_asked) {
		has_asked = true;
		next = (typeof(next))dlsym(RTLD_NEXT, "syscall");
	}
	if (next == NULL) // dlsym frees memory, for which ASan reads the clock, and dlsym must not be entered twice
		return -1;
	long a[6];
	va_list list;
	va_start(list, sysno);
	for (int i = 0; i < 6; i++)
		a[i] = va_arg(list, long);
	va_end(list);
	return sysno == SYS_io_destroy ? 0 : next(sysno, a[0], a[1], a[2], a[3], a[4], a[5]);
}

static const char *format_path(const char *name, char buf[PATH_MAX])
{
	ck_assert(text_format(buf, PATH_MAX, "%s/%s", members[0].dir, name));
	return buf;
}

static void read_file(const char *name, struct file *f)
{
	struct stat info;
	const int fd = open(PATH_OF(name), O_RDONLY);
	*f = (struct file){ 0 };
	(void)text_copy(f->name, sizeof f->name, name);
	ck_assert(fd >= 0 && fstat(fd, &info) == 0 && read(fd, f->bytes, USED_MAX) >= 0 && close(fd) == 0);
	f->n_bytes = (size_t)info.st_size;
	for (f->n_used = USED_MAX; f->n_used > 0 && f->bytes[f->n_used - 1] == 0;)
		f->n_used--;
	ck_assert_uint_lt(f->n_used, USED_MAX / 2);
}

static void write_file(const struct file *f)
{
	const int fd = open(PATH_OF(f->name), O_WRONLY | O_CREAT | O_TRUNC, 0600);
	ck_assert(write(fd, f->bytes, USED_MAX) == USED_MAX && ftruncate(fd, (off_t)f->n_bytes) == 0 && close(fd) == 0);
}

static void save_directory(void)
{
	DIR *dir = opendir(members[0].dir);
	ck_assert_ptr_nonnull(dir);
	n_files = 0;
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		if (e->d_name[0] != '.' && n_files < FILES_MAX)
			read_file(e->d_name, &files[n_files++]);
	closedir(dir);
}

// The file takes the place of the saved one of its name.
static void restore_directory(const struct file *changed)
{
	DIR *dir = opendir(members[0].dir);
	ck_assert_ptr_nonnull(dir);
	for (const struct dirent *e; (e = readdir(dir)) != NULL;)
		ck_assert(e->d_name[0] == '.' || unlink(PATH_OF(e->d_name)) == 0);
	closedir(dir);
	for (unsigned i = 0; i < n_files; i++)
		write_file(&files[i]);
	write_file(changed);
}

// Returns the last saved file whose name begins so.
static struct file find_file(const char *prefix, const char *suffix)
{
	const struct file *found = NULL;
	for (const struct file *f = files; f < files + n_files; f++) {
		const bool has_suffix = strcmp(strchrnul(f->name, '.'), suffix) == 0;
		if (strstr(f->name, prefix) == f->name && has_suffix && (found == NULL || strcmp(f->name, found->name) > 0))
			found = f;
	}
	ck_assert_msg(found != NULL, "no file %s", prefix);
	return *found;
}

static bool try_start(bool is_alone, struct error *err)
{
	struct replica_config config = config_of(0);
	config.n_members = 1;
	config.birth = data_dir_is_empty(config.data_dir) ? REPLICA_FOUNDS : REPLICA_JOINS;
	config.is_alone = is_alone;
	members[0].machine = (struct machine){ 0 };
	if (replica_create(&loop, &config, &members[0].replica, err) != 0) {
		uv_run(&loop, UV_RUN_DEFAULT);
		return false;
	}
	RUN_UNTIL(leader() != NULL);
	return true;
}

// Returns the number of commands with which it starts, or REFUSED.
static int count_commands(bool is_alone)
{
	struct error err = { 0 };
	if (!try_start(is_alone, &err)) {
		ck_assert_msg(err.code == ERR_CONFLICT && strstr(err.text, is_alone ? "restore a backup" : "--alone") != NULL,
		              "%s", err.text);
		return REFUSED;
	}
	const uint64_t n = members[0].machine.n_applied;
	ck_assert_uint_eq(members[0].machine.sum, 100 * n * (n + 1) / 2); // they are the first ones
	stop(0);
	return (int)n;
}

// A second start follows, as systemd would make it. Returns the number of commands that the repair keeps.
static int expect_refusal(const struct file *changed)
{
	restore_directory(changed);
	ck_assert_msg(count_commands(false) == REFUSED, "%s starts with %zu bytes", changed->name, changed->n_bytes);
	ck_assert_int_eq(count_commands(false), REFUSED);
	const int n = count_commands(true);
	ck_assert_int_eq(count_commands(false), n);
	return n;
}

static void expect_start(const struct file *changed, int n_commands)
{
	restore_directory(changed);
	ck_assert_msg(count_commands(false) == n_commands, "%s, with %zu bytes", changed->name, changed->n_bytes);
}

static void add_command(void)
{
	ck_assert_int_eq(propose(leader(), 100 * (members[0].machine.n_applied + 1)).code, 0);
}

static bool has_spare_segment(void)
{
	struct stat info;
	return stat(PATH_OF("open-3"), &info) == 0 && info.st_size > 0;
}

// Saves a directory as a crash leaves it, with commands in a closed and in an open segment.
static void make_log(void)
{
	struct file open;
	begin();
	for (int segment = 0; segment < 2; segment++) {
		ck_assert(try_start(false, &(struct error){ 0 }));
		for (int i = 0; i < PER_SEGMENT; i++) {
			add_command();
			read_file("open-1", &open);
			ends[segment][i] = open.n_used;
		}
		RUN_UNTIL(has_spare_segment());
		save_directory();
		stop(0);
	}
}

static int count_whole(int segment, size_t n_bytes)
{
	int n = 0;
	while (n < PER_SEGMENT && ends[segment][n] <= n_bytes)
		n++;
	return segment * PER_SEGMENT + n;
}

// A crash can leave a file that ends just behind an entry, so only that is no damage.
START_TEST(an_open_segment_is_cut_at_every_byte)
{
	make_log();
	struct file f = find_file("open-1", "");
	const size_t command_bytes = ends[1][1] - ends[1][0];
	for (f.n_bytes = 0; f.n_bytes < f.n_used + 40; f.n_bytes++) {
		const int n = count_whole(1, f.n_bytes);
		const size_t last_end = n > PER_SEGMENT ? ends[1][n - PER_SEGMENT - 1] : ends[1][0] - command_bytes;
		if (f.n_bytes == last_end || f.n_bytes >= f.n_used + 8)
			expect_start(&f, n);
		else
			ck_assert_int_eq(expect_refusal(&f), n);
	}
	end();
}
END_TEST

START_TEST(a_closed_segment_is_cut_at_every_byte)
{
	make_log();
	struct file f = find_file("0", "");
	for (f.n_bytes = 0; f.n_bytes < f.n_used; f.n_bytes++)
		ck_assert_int_eq(expect_refusal(&f), count_whole(0, f.n_bytes));
	f = find_file("0000000000000001", "");
	for (const size_t n_bytes = f.n_bytes; f.n_bytes > 0;) {
		f.n_bytes--;
		ck_assert_msg(expect_refusal(&f) == REFUSED, "%zu of %zu bytes", f.n_bytes, n_bytes);
	}
	end();
}
END_TEST

START_TEST(a_term_and_a_vote_are_cut_at_every_byte)
{
	make_log();
	for (int i = 0; i < 2; i++) {
		struct file f = find_file(i == 0 ? "metadata1" : "metadata2", "");
		while (f.n_bytes-- > 0)
			ck_assert_int_eq(expect_refusal(&f), 2 * PER_SEGMENT);
	}
	end();
}
END_TEST

START_TEST(a_last_write_that_a_crash_has_torn_at_any_byte_is_dropped)
{
	make_log();
	struct file f = find_file("open-1", "");
	for (size_t at = f.n_used; at-- > 0;) {
		f.bytes[at] = 0;
		expect_start(&f, count_whole(1, at));
	}
	f = find_file("open-1", "");
	memset(f.bytes + ends[1][1], 0, 16); // its end has reached the disk before its beginning
	expect_start(&f, 2 * PER_SEGMENT - 1);
	end();
}
END_TEST

START_TEST(a_damaged_byte_before_the_last_entry_is_no_torn_write)
{
	make_log();
	for (size_t at = 0; at < ends[1][PER_SEGMENT - 2]; at += 3) {
		struct file f = find_file("open-1", "");
		f.bytes[at] ^= 0x10;
		ck_assert_int_eq(expect_refusal(&f), count_whole(1, at));
	}
	end();
}
END_TEST

START_TEST(entries_behind_a_hole_are_not_moved_into_it)
{
	make_log();
	struct file f = find_file("open-1", "");
	(void)text_copy(f.name, sizeof f.name, "open-2");
	for (unsigned i = 0; i < n_files; i++)
		if (strcmp(files[i].name, "open-1") == 0)
			files[i].bytes[files[i].n_used - 1] = 0;
	ck_assert_int_eq(expect_refusal(&f), 2 * PER_SEGMENT - 1);
	end();
}
END_TEST

START_TEST(a_segment_that_an_earlier_release_has_set_aside_still_counts)
{
	make_log();
	const struct file f = { .name = "corrupt-1795514400000000000-0000000000000020-0000000000000030", .n_bytes = 8 };
	ck_assert_int_eq(expect_refusal(&f), 2 * PER_SEGMENT);
	end();
}
END_TEST

START_TEST(a_snapshot_is_cut_at_every_byte)
{
	enum { N_COMMANDS = 10 };
	snapshot_threshold = 8;
	begin();
	ck_assert(try_start(false, &(struct error){ 0 }));
	for (int i = 0; i < N_COMMANDS; i++)
		add_command();
	RUN_UNTIL(members[0].machine.n_frozen > 0);
	stop(0);
	snapshot_threshold = 0;
	save_directory();
	for (int i = 0; i < 2; i++) {
		struct file f = find_file("snapshot-", i == 0 ? "" : ".meta");
		expect_start(&f, N_COMMANDS);
		while (f.n_bytes-- > 0)
			ck_assert_int_eq(expect_refusal(&f), REFUSED); // the log's beginning is gone
	}
	end();
}
END_TEST

SUITE_MAIN("log_check", an_open_segment_is_cut_at_every_byte, a_closed_segment_is_cut_at_every_byte,
           a_term_and_a_vote_are_cut_at_every_byte, a_last_write_that_a_crash_has_torn_at_any_byte_is_dropped,
           a_damaged_byte_before_the_last_entry_is_no_torn_write, entries_behind_a_hole_are_not_moved_into_it,
           a_segment_that_an_earlier_release_has_set_aside_still_counts, a_snapshot_is_cut_at_every_byte)
