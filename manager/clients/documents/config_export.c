// The configuration as `anantactl export` writes it (config_files.h).
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/scope.h"
#include "common/io/os/new_file.h"
#include "common/model/value_text.h"
#include "manager/clients/documents/config_files.h"
#include "manager/clients/documents/config_kinds.h"
#include "manager/clients/documents/document_dir.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_network.h"

static bool is_of(const char *tenant, struct export_extent extent)
{
	return extent.tenant == nullptr || strcmp(tenant, extent.tenant) == 0;
}

// Returns the documents of one kind, keyed by their file names. No name has an "@", so that can precede the tenant.
static json_t *make_documents(const struct store *state, const struct config_kind *k, struct export_extent extent)
{
	const char *noun = object_type_of(k->kind)->name;
	const struct paged_array *objects = store_objects(state, k->kind);
	json_t *files = json_object();
	for (uint32_t i = 0; i < objects->n; i++) {
		char name[CONFIG_NAME_BYTES + 16];
		const char *owner = config_kind_tenant(k->kind, store_at(objects, i));
		if (owner == nullptr ? !extent.has_pools : !is_of(owner, extent))
			continue;
		json_t *document = k->make(store_at(objects, i));
		text_format(name, sizeof name, "%s-%s%s%s.json", noun, json_get_text(document, noun),
		            owner != nullptr ? "@" : "", owner != nullptr ? owner : "");
		json_object_set_new(files, name, document);
	}
	return files;
}

static json_t *make_vip(const struct store *state, const struct vip_config *vip)
{
	return vip_network_make_document(vip_network_lookup(state, vip), vip);
}

// Adds the documents in `files` as the list `key`, and takes ownership of `files`. An empty list is omitted, so that
// `apply --prune` leaves its kind alone.
static void put_list(json_t *document, const char *key, json_t *files)
{
	if (json_object_size(files) > 0)
		json_object_set_new(document, key, json_array());
	for (void *at = json_object_iter(files); at != nullptr; at = json_object_iter_next(files, at))
		json_array_append(json_object_get(document, key), json_object_iter_value(at));
	json_decref(files);
}

json_t *config_set_make(const struct store *state, struct export_extent extent)
{
	json_t *document = json_object();
	json_t *vips = json_array();
	if (state->has_settings && extent.tenant == nullptr)
		json_object_set_new(document, "settings", settings_json_make_whole(state, SETTINGS_FOR_FILE));
	for (uint32_t i = 0; i < state->vips.n; i++)
		if (is_of(store_vip(state, i)->tenant, extent))
			json_array_append_new(vips, make_vip(state, store_vip(state, i)));
	json_object_set_new(document, "vips", vips);
	for (const struct config_kind *k = config_kinds; k < config_kinds + CONFIG_KINDS; k++)
		put_list(document, k->list, make_documents(state, k, extent));
	return document;
}

// ---- into a directory ----
//
// All files are written under hidden names, and renamed only when all are on the disk. While they are renamed, the
// directory holds a file that makes `apply --prune` refuse it.

#define FILE_NAME_BYTES 256

struct export
{
	const char *dir;
	int dir_fd;
	json_t *names; // an object whose keys are the files that the export has begun to write
	struct error *err;
};

static const char *format_hidden_name(const char *name, char buf[FILE_NAME_BYTES])
{
	text_format(buf, FILE_NAME_BYTES, ".%s.new", name);
	return buf;
}

static int fail_to_write(const struct export *e, const char *name)
{
	return error_set(e->err, ERR_IO, "%.200s/%.80s: cannot be written: %s", e->dir, name, strerror(errno));
}

// Writes the document under the hidden form of `name`. Takes ownership of the document.
static int write_hidden(const struct export *e, const char *name, json_t *document)
{
	char hidden[FILE_NAME_BYTES];
	char path[PATH_MAX];
	errno = ENAMETOOLONG;
	const bool is_named = json_object_set_new(e->names, name, json_true()) == 0 &&
	                      text_format(path, sizeof path, "%s/%s", e->dir, format_hidden_name(name, hidden));
	const int fd = is_named ? new_file_create(path, 0666) : -1;
	FILE *file = fd >= 0 ? fdopen(fd, "w") : nullptr;
	bool ok = file != nullptr && json_dumpf(document, file, JSON_INDENT(2) | JSON_PRESERVE_ORDER) == 0;
	if (fd >= 0)
		ok = (file != nullptr ? fclose(file) : close(fd)) == 0 && ok;
	json_decref(document);
	return ok ? 0 : fail_to_write(e, name);
}

static int write_all_hidden(const struct export *e, const struct store *state, struct export_extent extent)
{
	char name[FILE_NAME_BYTES];
	for (const struct config_kind *k = config_kinds; k < config_kinds + CONFIG_KINDS; k++) {
		json_auto_t *files = make_documents(state, k, extent);
		for (void *at = json_object_iter(files); at != nullptr; at = json_object_iter_next(files, at))
			TRY(write_hidden(e, json_object_iter_key(at), json_incref(json_object_iter_value(at))));
	}
	if (state->has_settings && extent.tenant == nullptr)
		TRY(write_hidden(e, "settings.json",
		                 json_pack("{s:o}", "settings", settings_json_make_whole(state, SETTINGS_FOR_FILE))));
	for (uint32_t i = 0; i < state->vips.n; i++) {
		const struct vip_config *vip = store_vip(state, i);
		if (!is_of(vip->tenant, extent))
			continue;
		const struct network *n = vip_network_lookup(state, vip);
		text_format(name, sizeof name, "vip-%s.json",
		            n != nullptr ? NETWORK_DIP_TEXT(n, &vip->vip, true) : IP_ADDR_TEXT(&vip->vip));
		TRY(write_hidden(e, name, make_vip(state, vip)));
	}
	return 0;
}

static int check_other(const struct document_dir_entry *entry, const void *user, struct error *err)
{
	const struct export *e = user;
	if (!entry->is_read || json_object_get(e->names, entry->name) != nullptr)
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "%.200s: holds %.80s, which is not part of this export, and `apply -f` would read it; remove it, "
	                 "or choose another directory",
	                 e->dir, entry->name);
}

static int rename_all(const struct export *e)
{
	char hidden[FILE_NAME_BYTES];
	const int fd = openat(e->dir_fd, DOCUMENT_DIR_INCOMPLETE, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0666);
	if (fd < 0 || close(fd) != 0 || syncfs(e->dir_fd) != 0)
		return fail_to_write(e, DOCUMENT_DIR_INCOMPLETE);
	for (void *at = json_object_iter(e->names); at != nullptr; at = json_object_iter_next(e->names, at))
		if (renameat(e->dir_fd, format_hidden_name(json_object_iter_key(at), hidden), e->dir_fd,
		             json_object_iter_key(at)) != 0)
			return fail_to_write(e, json_object_iter_key(at));
	if (fsync(e->dir_fd) != 0 || unlinkat(e->dir_fd, DOCUMENT_DIR_INCOMPLETE, 0) != 0)
		return fail_to_write(e, DOCUMENT_DIR_INCOMPLETE);
	return 0;
}

int config_files_write(const struct store *state, struct export_extent extent, const char *dir, uint32_t *ret_n_files,
                       struct error *err)
{
	char hidden[FILE_NAME_BYTES];
	const bool is_new = mkdir(dir, 0777) == 0;
	const int dir_fd = is_new || errno == EEXIST ? open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC) : -1;
	if (dir_fd < 0)
		return error_set(err, ERR_IO, "%.200s: %s", dir, strerror(errno));
	const struct export e = { dir, dir_fd, json_object(), err };
	int code = write_all_hidden(&e, state, extent);
	if (code == 0)
		code = document_dir_visit(dir, check_other, &e, err);
	if (code == 0)
		code = rename_all(&e);
	for (void *at = json_object_iter(e.names); code != 0 && at != nullptr; at = json_object_iter_next(e.names, at))
		(void)unlinkat(dir_fd, format_hidden_name(json_object_iter_key(at), hidden), 0);
	if (code != 0 && is_new)
		(void)rmdir(dir);
	*ret_n_files = (uint32_t)json_object_size(e.names);
	json_decref(e.names);
	close(dir_fd);
	return code;
}
