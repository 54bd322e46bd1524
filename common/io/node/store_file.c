#include "common/io/node/store_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/boot_id.h"
#include "common/io/os/clock.h"
#include "common/io/os/file_access.h"
#include "common/io/os/new_file.h"
#include "common/wire/changes.h"
#include "common/wire/state_header.h"

#define STORE_FILE_BYTES_MAX ((off_t)1 << 30)
#define SPARE_BYTES 65536 // in a copy, beside a quarter of its size

// A file of saved state, and how it is written.
struct location {
	const char *dir;
	const char *name;
	bool is_durable; // it must survive a power cut
	const struct store_copy *copy; // NULL: it lies in a state_dir
};

struct contents {
	uint8_t header[STATE_HEADER_BYTES];
	uint8_t *snapshot;
	size_t n_bytes; // of the snapshot
};

static struct location locate_copy(const struct store_copy *copy)
{
	return (struct location){ .dir = copy->dir, .name = STORE_COPY_NAME, .is_durable = true, .copy = copy };
}

static const char *format_path(const struct location *at, const char *suffix, char buf[PATH_MAX])
{
	(void)text_format(buf, PATH_MAX, "%s/%s%s", at->dir, at->name, suffix);
	return buf;
}

static uint64_t read_booted_ms(void)
{
	return clock_ms(CLOCK_REALTIME) - clock_ms(CLOCK_BOOTTIME);
}

// ---- writing ----

// Not every file system can do this, and the file is whole either way.
static void sync_directory(const char *dir)
{
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	if (fd < 0)
		return;
	(void)fsync(fd);
	close(fd);
}

// Returns 0 or the errno, also that of a failed open.
static int write_and_close(int fd, const struct location *at, const struct contents *c)
{
	if (fd < 0)
		return errno;
	bool is_written = new_file_write(fd, c->header, sizeof c->header) && new_file_write(fd, c->snapshot, c->n_bytes);
	if (is_written && at->copy != NULL)
		(void)fallocate(fd, FALLOC_FL_KEEP_SIZE, 0, (off_t)(c->n_bytes + c->n_bytes / 4 + SPARE_BYTES));
	if (is_written && at->is_durable)
		is_written = fsync(fd) == 0;
	const int cause = is_written ? 0 : errno;
	close(fd);
	return cause;
}

// On a full disk, a copy is overwritten in the room that it has. The checksum detects a power cut during that write.
static int write_file(const struct location *at, const struct contents *c, struct error *err)
{
	char path[PATH_MAX];
	char new_path[PATH_MAX];
	format_path(at, "", path);
	int cause = write_and_close(new_file_create(format_path(at, ".new", new_path), 0600), at, c);
	if (cause == 0 && rename(new_path, path) != 0)
		cause = errno;
	if (cause == 0 && at->is_durable)
		sync_directory(at->dir);
	if (cause == 0)
		return 0;
	(void)unlink(new_path);
	const bool may_overwrite = at->copy != NULL && (cause == ENOSPC || cause == EDQUOT);
	if (may_overwrite && write_and_close(open(path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW), at, c) == 0)
		return 0;
	return error_set(err, ERR_IO, "cannot write %s: %s", path, strerror(cause));
}

// `objects`: NULL for those of `all`.
static int replace_file(const struct location *at, const struct store *objects, const struct state_snapshot *all,
                        struct error *err)
{
	struct state_header header = { .booted_ms = read_booted_ms(), .boot = boot_id_hash() };
	struct contents c;
	uint32_t schema;
	int code = objects != NULL ? snapshot_encode_store(objects, all, &c.snapshot, &c.n_bytes)
	                           : snapshot_encode(all, &c.snapshot, &c.n_bytes);
	if (code != 0)
		return error_set(err, (enum error_code)code, "not enough memory to save the configuration");
	header.n_bytes = c.n_bytes;
	header.owner = at->copy != NULL ? at->copy->owner : 0;
	state_header_encode(&header, c.snapshot, c.header);
	code = snapshot_check(c.snapshot, c.n_bytes, &schema, err);
	if (code != 0)
		error_prefix(err, "the configuration cannot be saved, since it could not be read back: ");
	else
		code = write_file(at, &c, err);
	memory_free(c.snapshot);
	return code;
}

int store_file_write_as(const struct state_dir *dir, const char *name, const struct state_snapshot *all,
                        struct error *err)
{
	return replace_file(&(struct location){ .dir = dir->path, .name = name }, NULL, all, err);
}

int store_file_write_store(const struct state_dir *dir, const struct store *objects, const struct state_snapshot *rest,
                           struct error *err)
{
	const struct location at = { .dir = dir->path, .name = STORE_FILE_NAME, .is_durable = true };
	return replace_file(&at, objects, rest, err);
}

int store_file_write(const struct state_dir *dir, const struct state_snapshot *all, struct error *err)
{
	return store_file_write_as(dir, STORE_FILE_NAME, all, err);
}

int store_file_write_copy(const struct store_copy *copy, const struct state_snapshot *all, struct error *err)
{
	const struct location at = locate_copy(copy);
	const int code = replace_file(&at, NULL, all, err);
	if (code != 0)
		store_file_remove_copy(copy->dir);
	return code;
}

void store_file_remove_copy(const char *dir)
{
	char path[PATH_MAX];
	if (unlink(format_path(&(struct location){ .dir = dir, .name = STORE_COPY_NAME }, "", path)) == 0)
		sync_directory(dir);
}

// ---- reading ----

static int read_file(const char *path, uint8_t **ret_bytes, size_t *ret_n, struct error *err)
{
	struct stat st;
	int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
	if (fd < 0)
		return error_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot open %s: %s", path, strerror(errno));
	int code = 0;
	uint8_t *bytes = NULL;
	if (fstat(fd, &st) != 0 || !S_ISREG(st.st_mode) || st.st_size > STORE_FILE_BYTES_MAX)
		code = error_set(err, ERR_MALFORMED, "%s is not a saved configuration", path);
	else if ((bytes = memory_array((size_t)st.st_size + 1, 1)) == NULL)
		code = error_set(err, ERR_NO_MEMORY, "not enough memory to read %s", path);
	else if (read(fd, bytes, (size_t)st.st_size) != st.st_size)
		code = error_set(err, ERR_IO, "cannot read %s", path);
	close(fd);
	if (code != 0) {
		memory_free(bytes);
		return code;
	}
	*ret_bytes = bytes;
	*ret_n = (size_t)st.st_size;
	return 0;
}

// Shortens *n to the header and the snapshot. Releases up to 0.5.0 wrote no header, and no copy.
static int check_header(const struct location *at, const uint8_t *bytes, size_t *n, struct error *err)
{
	struct state_header header;
	const int code = state_header_decode(bytes, *n, &header);
	if (code == ERR_NOT_FOUND && at->copy == NULL)
		return 0;
	if (code != 0)
		return error_set(err, ERR_MALFORMED, "the file is cut short or damaged");
	if (at->copy != NULL && header.owner != at->copy->owner)
		return error_set(err, ERR_MALFORMED, "a host with another name or address has saved this file");
	*n = STATE_HEADER_BYTES + header.n_bytes;
	return 0;
}

// `store`: NULL to leave the objects in *ret_saved.
static int decode_file(const struct location *at, struct store *store, struct state_snapshot *ret_saved,
                       struct error *err)
{
	char path[PATH_MAX];
	uint8_t *bytes = NULL;
	size_t n = 0;
	int code = read_file(format_path(at, "", path), &bytes, &n, err);
	if (code != 0)
		return code;
	code = check_header(at, bytes, &n, err);
	if (code == 0)
		code = store != NULL ? snapshot_decode_store(bytes, n, store, ret_saved, err)
		                     : snapshot_decode(bytes, n, ret_saved, err);
	memory_free(bytes);
	return code == 0 ? 0 : error_prefix(err, "%s: ", path);
}

int store_file_read_as(const struct state_dir *dir, const char *name, struct state_snapshot *ret_saved,
                       struct error *err)
{
	return decode_file(&(struct location){ .dir = dir->path, .name = name }, NULL, ret_saved, err);
}

struct store_file_origin store_file_read_origin(const struct state_dir *dir, const char *name)
{
	char path[STATE_PATH_BYTES];
	struct state_header header;
	uint8_t *bytes = NULL;
	size_t n = 0;
	int code = read_file(state_dir_path(dir, name, path), &bytes, &n, &(struct error){ 0 });
	if (code == 0)
		code = state_header_decode(bytes, n, &header);
	memory_free(bytes);
	if (code != 0)
		return (struct store_file_origin){ 0 };
	if (header.boot != boot_id_hash())
		return (struct store_file_origin){ .is_of_earlier_boot = true };
	return (struct store_file_origin){ .clock_step_ms = (int64_t)(read_booted_ms() - header.booted_ms) };
}

bool store_file_exists(const struct state_dir *dir)
{
	char path[STATE_PATH_BYTES];
	return file_is_accessible(state_dir_path(dir, STORE_FILE_NAME, path), F_OK);
}

bool store_file_has_copy(const char *dir)
{
	char path[PATH_MAX];
	return file_is_accessible(format_path(&(struct location){ .dir = dir, .name = STORE_COPY_NAME }, "", path), F_OK);
}

static int take_cluster(struct change *c, void *store)
{
	if (c->key.kind == OBJECT_CLUSTER || c->key.kind == OBJECT_SETTINGS)
		return store_apply(store, c);
	return ((struct store *)store)->has_cluster ? ERR_LIMIT : 0; // stops the decoding; a store puts these first
}

// Passes the objects to `take` until that fails.
static void scan_file(const struct state_dir *dir, snapshot_take_fn take, void *user)
{
	char path[STATE_PATH_BYTES];
	struct error err = { 0 };
	uint8_t *bytes = NULL;
	size_t n = 0;
	if (read_file(state_dir_path(dir, STORE_FILE_NAME, path), &bytes, &n, &err) != 0)
		return;
	(void)!snapshot_decode_objects(bytes, n, take, user, &err);
	memory_free(bytes);
}

void store_file_load_cluster(const struct state_dir *dir, struct store *store)
{
	scan_file(dir, take_cluster, store);
}

static int take_mux(struct change *c, void *user)
{
	struct store *store = user;
	if (c->key.kind == OBJECT_CLUSTER || c->key.kind == OBJECT_MUX)
		return store_apply(store, c);
	return store->muxes.n > 0 ? ERR_LIMIT : 0; // a store keeps each kind together
}

void store_file_load_muxes(const struct state_dir *dir, struct store *store)
{
	scan_file(dir, take_mux, store);
}

static int load_file(const struct location *at, struct store *store, struct snat_image *ret_leases, struct error *err)
{
	char path[PATH_MAX];
	char kept_path[PATH_MAX];
	struct state_snapshot saved;
	int code = decode_file(at, store, &saved, err);
	if (code == ERR_MALFORMED || code == ERR_VERSION)
		(void)rename(format_path(at, "", path), format_path(at, ".damaged", kept_path));
	if (code != 0)
		return code;
	*ret_leases = saved.snat;
	saved.snat = (struct snat_image){ 0 };
	state_snapshot_fini(&saved);
	return 0;
}

int store_file_load(const struct state_dir *dir, struct store *store, struct snat_image *ret_leases, struct error *err)
{
	return load_file(&(struct location){ .dir = dir->path, .name = STORE_FILE_NAME }, store, ret_leases, err);
}

int store_file_load_copy(const struct store_copy *copy, struct store *store, struct snat_image *ret_leases,
                         struct error *err)
{
	const struct location at = locate_copy(copy);
	return load_file(&at, store, ret_leases, err);
}
