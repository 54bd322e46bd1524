#include "common/io/store_file.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/file_access.h"
#include "common/io/new_file.h"
#include "common/wire/changes.h"

#define STORE_FILE_BYTES_MAX ((off_t)1 << 30)

static int write_file(const char *path, const uint8_t *bytes, size_t n, struct error *err)
{
	int fd = new_file_create(path, 0600);
	if (fd < 0)
		return error_set(err, ERR_IO, "cannot make %s: %s", path, strerror(errno));
	int code = 0;
	if (!new_file_write(fd, bytes, n))
		code = error_set(err, ERR_IO, "cannot write %s: %s", path, strerror(errno));
	close(fd);
	return code;
}

// `objects`: NULL for those of `all`.
static int replace_file(const struct state_dir *dir, const char *name, const struct store *objects,
                        const struct state_snapshot *all, struct error *err)
{
	char path[STATE_PATH_BYTES];
	char new_path[STATE_PATH_BYTES];
	uint8_t *bytes;
	size_t n;
	uint32_t schema;
	(void)text_format(new_path, sizeof new_path, "%s.new", state_dir_path(dir, name, path));
	int code = objects != NULL ? snapshot_encode_store(objects, all, &bytes, &n) : snapshot_encode(all, &bytes, &n);
	if (code != 0)
		return error_set(err, (enum error_code)code, "not enough memory to save the configuration");
	code = snapshot_check(bytes, n, &schema, err);
	if (code != 0)
		error_prefix(err, "the configuration cannot be saved, since it could not be read back: ");
	else
		code = write_file(new_path, bytes, n, err);
	memory_free(bytes);
	if (code == 0 && rename(new_path, path) != 0)
		code = error_set(err, ERR_IO, "cannot name %s: %s", path, strerror(errno));
	return code;
}

int store_file_write_as(const struct state_dir *dir, const char *name, const struct state_snapshot *all,
                        struct error *err)
{
	return replace_file(dir, name, NULL, all, err);
}

int store_file_write_store(const struct state_dir *dir, const struct store *objects, const struct state_snapshot *rest,
                           struct error *err)
{
	return replace_file(dir, "config", objects, rest, err);
}

int store_file_write(const struct state_dir *dir, const struct state_snapshot *all, struct error *err)
{
	return store_file_write_as(dir, "config", all, err);
}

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

// `store`: NULL to leave the objects in *ret_saved.
static int decode_file(const char *path, struct store *store, struct state_snapshot *ret_saved, struct error *err)
{
	uint8_t *bytes = NULL;
	size_t n = 0;
	int code = read_file(path, &bytes, &n, err);
	if (code != 0)
		return code;
	code = store != NULL ? snapshot_decode_store(bytes, n, store, ret_saved, err)
	                     : snapshot_decode(bytes, n, ret_saved, err);
	memory_free(bytes);
	return code == 0 ? 0 : error_prefix(err, "%s: ", path);
}

int store_file_read_as(const struct state_dir *dir, const char *name, struct state_snapshot *ret_saved,
                       struct error *err)
{
	char path[STATE_PATH_BYTES];
	return decode_file(state_dir_path(dir, name, path), NULL, ret_saved, err);
}

bool store_file_exists(const struct state_dir *dir)
{
	char path[STATE_PATH_BYTES];
	return file_is_accessible(state_dir_path(dir, "config", path), F_OK);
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
	if (read_file(state_dir_path(dir, "config", path), &bytes, &n, &err) != 0)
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

int store_file_load(const struct state_dir *dir, struct store *store, struct snat_image *ret_leases, struct error *err)
{
	char path[STATE_PATH_BYTES];
	char kept_path[STATE_PATH_BYTES];
	struct state_snapshot saved;
	int code = decode_file(state_dir_path(dir, "config", path), store, &saved, err);
	if (code == ERR_MALFORMED || code == ERR_VERSION)
		(void)rename(path, state_dir_path(dir, "config.damaged", kept_path));
	if (code != 0)
		return code;
	*ret_leases = saved.snat;
	saved.snat = (struct snat_image){ 0 };
	state_snapshot_fini(&saved);
	return 0;
}
