#include "hostagent/io/flows/flow_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/text.h"
#include "common/io/os/boot_id.h"
#include "common/io/os/log.h"
#include "common/io/os/pages.h"

enum { SPARSE_FIRST_BYTES = 1 << 20 }; // of a new table that keeps its holes

// ---- Memory ----

// The block begins on a hugepage, so that the file can have them as well as the index.
static uint8_t *reserve_block(struct flow_file *f, uint32_t capacity, struct error *err)
{
	f->map_bytes = flow_table_bytes(capacity);
	f->map = pages_reserve(f->map_bytes);
	if (f->map == NULL)
		error_set(err, ERR_NO_MEMORY, "out of memory for %" PRIu32 " flows (%zu MB)", capacity, f->map_bytes >> 20);
	return f->map;
}

// Puts the file's pages in the place of the block's persistent part.
static int map_entries(uint8_t *block, int fd, uint32_t capacity, size_t used_bytes, struct error *err)
{
	size_t bytes = flow_table_persistent_bytes(capacity);
	void *at = mmap(block, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_FIXED, fd, 0);
	if (at == MAP_FAILED)
		return error_set(err, ERR_IO, "cannot map the flow table: %s", strerror(errno));
	(void)madvise(block, bytes, MADV_HUGEPAGE);
	if (pages_populate(block, used_bytes) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory for the flow table's file");
	return 0;
}

// The addresses of IPv6 flows get their memory when there is a DIP of it (dpdk/data_plane.c), or when there are such flows already.
static int populate_addrs6(uint8_t *block, uint32_t capacity, struct error *err)
{
	size_t from = flow_table_persistent_bytes_ip4(capacity);
	if (pages_populate(block + from, flow_table_persistent_bytes(capacity) - from) == 0)
		return 0;
	return error_set(err, ERR_NO_MEMORY, "out of memory for the addresses of IPv6 flows");
}

static bool has_addrs6(int fd, uint32_t capacity)
{
	return lseek(fd, (off_t)flow_table_persistent_bytes_ip4(capacity), SEEK_DATA) >= 0;
}

// Whose table it is: this host's, since this boot (the times in it count from there).
static uint64_t owner_of(const char *host)
{
	return hash_bytes(host, strlen(host), boot_id_hash());
}

// ---- What is there ----

static const char *path_of(const struct state_dir *dir, uint32_t shard, const char *suffix, char *buf)
{
	char name[32];
	if (shard == 0)
		(void)text_format(name, sizeof name, "flows%s", suffix);
	else
		(void)text_format(name, sizeof name, "flows.%u%s", shard, suffix);
	return state_dir_path(dir, name, buf);
}

static int open_existing(const char *path, size_t *ret_bytes, struct error *err)
{
	struct stat st;
	int fd = open(path, O_RDWR | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0)
		return error_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_MALFORMED, "cannot open %s: %s", path,
		                 strerror(errno));
	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_uid != geteuid() || (st.st_mode & 077) != 0) {
		close(fd);
		return error_set(err, ERR_MALFORMED, "it is not a regular file that only this user can access");
	}
	*ret_bytes = (size_t)st.st_size;
	return fd;
}

static void set_aside(const struct flow_file_config *c, const char *path, const struct error *why)
{
	char aside[STATE_PATH_BYTES];
	int code = rename(path, path_of(c->dir, c->shard, ".damaged", aside));
	log_warn("flow-file-set-aside", "path=%s kept_as=%s text=\"%s\"", path, code == 0 ? aside : "nothing", why->text);
	if (code != 0)
		unlink(path);
}

// Each usable entry has been written, so no flow lies beyond the first hole. Filling the holes only to punch them again
// would take most of a restart's time.
static int attach_sparse(uint8_t *block, const struct flow_file_config *c, int fd, size_t used_bytes,
                         struct flow_table *t, struct error *err)
{
	const bool had_room6 = has_addrs6(fd, c->capacity);
	(void)madvise(block, flow_table_bytes(c->capacity), MADV_NOHUGEPAGE); // else each flow would bring 2 MB of index
	int code = map_entries(block, fd, c->capacity, used_bytes, err);
	if (code == 0)
		code = flow_table_attach_sparse(t, block, used_bytes, c->capacity, owner_of(c->host), c->handles, c->now, err);
	if (code == 0)
		t->lacks_room6 = !had_room6 || pages_populate(t->addrs6, t->n_usable * sizeof *t->addrs6) != 0;
	return code;
}

// Attaches to the file as it is. 0: *ret_table is ready.
static int attach(struct flow_file *f, const struct flow_file_config *c, int fd, size_t file_bytes, uint32_t capacity,
                  struct flow_table *ret_table, struct error *err)
{
	uint8_t *block = reserve_block(f, capacity, err);
	if (block == NULL)
		return ERR_NO_MEMORY;
	if (file_bytes != flow_table_persistent_bytes(capacity))
		return error_set(err, ERR_MALFORMED, "it has %zu bytes, not %zu", file_bytes,
		                 flow_table_persistent_bytes(capacity));
	const off_t hole = c->keeps_holes && capacity == c->capacity ? lseek(fd, 0, SEEK_HOLE) : 0;
	if (hole > 0 && (size_t)hole < flow_table_persistent_bytes_ip4(capacity))
		return attach_sparse(block, c, fd, (size_t)hole, ret_table, err);
	bool has_room6 = has_addrs6(fd, capacity);
	int code = map_entries(block, fd, capacity, flow_table_persistent_bytes_ip4(capacity), err);
	if (code == 0 && has_room6) // a process that found the directory full has left some of the pages
		has_room6 = populate_addrs6(block, capacity, NULL) == 0;
	if (code == 0)
		code = flow_table_attach(ret_table, block, flow_table_bytes(capacity), capacity, owner_of(c->host), c->handles,
		                         c->now, err);
	if (code == 0)
		ret_table->lacks_room6 = !has_room6;
	return code;
}

// ---- A new file ----

static int create_file(const char *path, uint32_t capacity, struct error *err)
{
	int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC | O_NOFOLLOW, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "cannot make %s: %s", path, strerror(errno));
	int cause = posix_fallocate(fd, 0, (off_t)flow_table_persistent_bytes_ip4(capacity));
	if (cause == 0 && ftruncate(fd, (off_t)flow_table_persistent_bytes(capacity)) != 0)
		cause = errno;
	if (cause == 0)
		return fd;
	close(fd);
	return error_set(err, ERR_IO, "no room for %s (%zu MB for max_flows %" PRIu32 "): %s", path,
	                 flow_table_persistent_bytes_ip4(capacity) >> 20, capacity, strerror(cause));
}

// The flows of further shards move into this table before it can grow.
static bool may_begin_sparse(const struct flow_file_config *c)
{
	char path[STATE_PATH_BYTES];
	return c->keeps_holes && flow_table_persistent_bytes_ip4(c->capacity) > SPARSE_FIRST_BYTES &&
	       stat(path_of(c->dir, 1, "", path), &(struct stat){ 0 }) != 0;
}

static int init_sparse(uint8_t *block, const struct flow_file_config *c, int fd, uint64_t seed,
                       struct flow_table *ret_table, struct error *err)
{
	const int code = map_entries(block, fd, c->capacity, SPARSE_FIRST_BYTES, err);
	if (code != 0)
		return code;
	flow_table_write_header(block, c->capacity, seed, owner_of(c->host));
	return attach_sparse(block, c, fd, SPARSE_FIRST_BYTES, ret_table, err);
}

static int init_whole(uint8_t *block, const struct flow_file_config *c, int fd, uint64_t seed,
                      const struct flow_table *carry_over, struct flow_table *ret_table, struct error *err)
{
	const uint32_t capacity = c->capacity;
	bool has_room6 = carry_over != NULL && !carry_over->lacks_room6;
	int code = map_entries(block, fd, capacity, flow_table_persistent_bytes_ip4(capacity), err);
	if (code == 0 && has_room6)
		code = populate_addrs6(block, capacity, err);
	if (code != 0)
		return code;
	flow_table_init(ret_table, block, capacity, seed, owner_of(c->host), c->handles, c->now);
	ret_table->lacks_room6 = !has_room6;
	if (carry_over != NULL) {
		uint32_t n_left = flow_table_copy(ret_table, carry_over);
		log_info("flow-file-carried-over", "flows=%" PRIu32 " without_room=%" PRIu32, ret_table->n_flows, n_left);
	}
	return 0;
}

// An empty table in a new file; the file gets its name when it is whole.
static int make_table(struct flow_file *f, const struct flow_file_config *c, const struct flow_table *carry_over,
                      struct flow_table *ret_table, struct error *err)
{
	char path[STATE_PATH_BYTES];
	char new_path[STATE_PATH_BYTES];
	const uint32_t capacity = c->capacity;
	uint8_t *block = reserve_block(f, capacity, err);
	if (block == NULL)
		return ERR_NO_MEMORY;
	uint64_t seed;
	if (getrandom(&seed, sizeof seed, 0) != sizeof seed)
		return error_set(err, ERR_IO, "no random numbers: %s", strerror(errno));
	int fd = create_file(path_of(c->dir, c->shard, ".new", new_path), capacity, err);
	if (fd < 0)
		return fd;
	const int code = carry_over == NULL && may_begin_sparse(c)
	                     ? init_sparse(block, c, fd, seed, ret_table, err)
	                     : init_whole(block, c, fd, seed, carry_over, ret_table, err);
	close(fd);
	if (code != 0)
		return code;
	if (rename(new_path, path_of(c->dir, c->shard, "", path)) != 0)
		return error_set(err, ERR_IO, "cannot name %s: %s", path, strerror(errno));
	return 0;
}

static uint32_t capacity_in(int fd, size_t file_bytes, uint64_t owner)
{
	uint8_t head[64];
	if (pread(fd, head, sizeof head, 0) != (ssize_t)sizeof head)
		return 0;
	uint32_t capacity = flow_table_capacity_of(head, sizeof head, owner);
	return capacity != 0 && file_bytes == flow_table_persistent_bytes(capacity) ? capacity : 0;
}

// ---- Opening ----

static void remove_unfinished(const struct flow_file_config *c)
{
	char path[STATE_PATH_BYTES];
	(void)unlink(path_of(c->dir, c->shard, ".new", path));
}

static int use_existing(struct flow_file *f, const struct flow_file_config *c, const char *path,
                        struct flow_table *ret_table, struct error *err)
{
	size_t file_bytes = 0;
	int fd = open_existing(path, &file_bytes, err);
	if (fd < 0)
		return fd;
	const uint32_t capacity = capacity_in(fd, file_bytes, owner_of(c->host));
	const int code = attach(f, c, fd, file_bytes, capacity != 0 ? capacity : c->capacity, ret_table, err);
	close(fd);
	return code;
}

int flow_file_open_left(struct flow_file *f, const struct flow_file_config *c, struct flow_table *ret_table,
                        struct error *err)
{
	char path[STATE_PATH_BYTES];
	struct error why = { 0 };
	*f = (struct flow_file){ 0 };
	*ret_table = (struct flow_table){ 0 };
	remove_unfinished(c);
	const int code = use_existing(f, c, path_of(c->dir, c->shard, "", path), ret_table, &why);
	f->is_restored = code == 0;
	if (code == 0)
		return 0;
	flow_file_close(f);
	if (code == ERR_MALFORMED || code == ERR_VERSION)
		set_aside(c, path, &why);
	else if (code != ERR_NOT_FOUND) // the file may be good: it is not ours to throw away
		return error_copy(err, &why);
	return 0;
}

int flow_file_open(struct flow_file *f, const struct flow_file_config *c, struct flow_table *ret_table,
                   struct error *err)
{
	int code = flow_file_open_left(f, c, ret_table, err);
	if (code != 0 || ret_table->capacity == c->capacity)
		return code;
	struct flow_file old = *f;
	const struct flow_table old_table = *ret_table;
	code = make_table(f, c, old.is_restored ? &old_table : NULL, ret_table, err);
	flow_file_close(&old);
	if (code != 0) {
		flow_file_close(f);
		remove_unfinished(c);
	}
	return code;
}

void flow_file_remove(const struct state_dir *dir, uint32_t shard)
{
	char path[STATE_PATH_BYTES];
	(void)unlink(path_of(dir, shard, "", path));
}

void flow_file_close(struct flow_file *f)
{
	pages_destroy(f->map, f->map_bytes);
	f->map = NULL;
}
