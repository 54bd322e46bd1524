#include "manager/cli/documents/config_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/base/unicode.h"
#include "common/io/fields_json.h"
#include "common/io/input_file.h"
#include "common/io/json_reader.h"
#include "common/model/limits.h"
#include "manager/cli/documents/document.h"
#include "manager/cli/documents/document_dir.h"
#include "manager/cli/documents/group_json.h"
#include "manager/cli/documents/settings_json.h"
#include "manager/cli/documents/vip_json.h"

static int no_memory(struct error *err)
{
	return error_set(err, ERR_NO_MEMORY, "memory is short");
}

void config_set_fini(struct config_set *set)
{
	for (uint32_t i = 0; i < set->n_vips; i++)
		vip_config_destroy(set->vips[i].config);
	for (uint32_t i = 0; i < set->n_files; i++)
		memory_free(set->files[i]);
	store_fini(&set->groups);
	json_decref(set->ignored);
	json_decref(set->warnings);
	memory_free(set->vips);
	memory_free(set->files);
	*set = (struct config_set){ 0 };
}

const struct vip_config *config_set_lookup(const struct config_set *set, const struct ip_addr *vip)
{
	const struct config_vip *found = sorted_lookup(vip, set->vips, set->n_vips, sizeof *found, ip_addr_compare_pointed);
	return found != NULL ? found->config : NULL;
}

// ---- documents ----

// "shop.json" and "shop.yaml": 0.1.0 read no YAML, so its users converted their documents and kept both.
static bool are_twins(const char *a, const char *b)
{
	const char *dot = strrchr(a, '.');
	if (!document_has_suffix(a) || !document_has_suffix(b) ||
	    document_has_yaml_suffix(a) == document_has_yaml_suffix(b))
		return false;
	return dot - a == strrchr(b, '.') - b && strncmp(a, b, (size_t)(dot - a)) == 0;
}

static void add_warnings(struct config_set *set, const struct record *record, const json_t *root, const char *path)
{
	char where[ERROR_TEXT_BYTES];
	if (set->warnings == NULL)
		set->warnings = json_array();
	(void)text_format(where, sizeof where, "%.200s: %s", set->files[set->n_files - 1], path);
	fields_json_warn(record, root, where, set->warnings);
}

static int add_vip(struct config_set *set, json_t *root, const char *path, struct error *err)
{
	struct vip_config *config;
	if (set->n_vips == LIMIT_VIPS)
		return error_set(err, ERR_LIMIT, "a cluster has at most %d VIPs, and the documents hold more", LIMIT_VIPS);
	const bool lacks_address = vip_json_lacks_address(root);
	int code = lacks_address ? vip_json_read_unplaced(root, path, set->n_vips, &config, err)
	                         : vip_json_read(root, path, &config, err);
	if (code != 0)
		return code;
	struct config_vip *vips = memory_grow(set->vips, set->n_vips, &set->capacity, sizeof *vips);
	if (vips == NULL) {
		vip_config_destroy(config);
		return no_memory(err);
	}
	set->vips = vips;
	set->vips[set->n_vips++] =
		(struct config_vip){ .config = config, .file = set->n_files - 1, .lacks_address = lacks_address };
	add_warnings(set, &vip_record, root, path);
	return 0;
}

static int add_group(struct config_set *set, json_t *root, const char *path, struct error *err)
{
	char name[GROUP_TEXT_BYTES];
	struct change put = { .key.kind = OBJECT_GROUP };
	int code = group_json_read(root, path, &put.group, err);
	if (code != 0)
		return code;
	put.key.addr = put.group->id;
	set->has_groups = true;
	if (store_lookup_group(&set->groups, &put.key.addr) != NULL)
		code = error_set(err, ERR_INVALID, "%sgroup: %s has another document already", path,
		                 security_group_format(put.group, name));
	else if (store_apply(&set->groups, &put) != 0)
		code = no_memory(err);
	change_fini(&put);
	return code;
}

static bool is_group(const json_t *root)
{
	return json_object_get(root, "vip") == NULL &&
	       (json_object_get(root, "group") != NULL || json_object_get(root, "rules") != NULL);
}

static int add_either(struct config_set *set, json_t *root, const char *path, struct error *err)
{
	return is_group(root) ? add_group(set, root, path, err) : add_vip(set, root, path, err);
}

static int add_list(struct config_set *set, json_t *list, const char *name, struct error *err)
{
	char path[JSON_PATH_BYTES];
	int code = 0;
	for (size_t i = 0; code == 0 && i < json_array_size(list); i++) {
		(void)text_format(path, sizeof path, "%s[%zu].", name, i);
		code = add_either(set, json_array_get(list, i), path, err);
	}
	return code;
}

static int add_settings(struct config_set *set, json_t *root, const char *path, struct error *err)
{
	struct cluster_settings settings;
	const int code = settings_json_read(root, path, &settings, err);
	if (code != 0)
		return code;
	if (set->has_settings)
		return are_twins(set->files[set->settings_file], set->files[set->n_files - 1]) &&
		               cluster_settings_equal(&set->settings, &settings)
		           ? 0
		           : error_set(err, ERR_INVALID, "settings: are in another file already");
	set->has_settings = true;
	set->settings = settings;
	set->settings_file = set->n_files - 1;
	add_warnings(set, &settings_record, root, path);
	return 0;
}

static int add_bundle(struct config_set *set, json_t *root, struct error *err)
{
	struct json_reader r;
	json_reader_init(&r, root, "", err);
	json_t *settings = json_reader_object(&r, "settings", false);
	json_t *vips = json_reader_array(&r, "vips", false);
	json_t *groups = json_reader_array(&r, "groups", false);
	set->has_groups = set->has_groups || groups != NULL;
	int code = json_reader_finish(&r);
	if (code == 0 && settings == NULL && vips == NULL && groups == NULL)
		code = error_set(err, ERR_INVALID,
		                 "must be a VIP's document or a group's, a list of such, or an object with \"vips\", "
		                 "\"groups\" or \"settings\"");
	if (code == 0 && settings != NULL)
		code = add_settings(set, settings, "settings.", err);
	if (code == 0)
		code = add_list(set, groups, "groups", err);
	return code != 0 || vips == NULL ? code : add_list(set, vips, "vips", err);
}

// Documents by themselves are known by their fields.
static bool is_settings(json_t *root)
{
	const char *key;
	json_t *value;
	json_object_foreach(root, key, value)
	{
		uint32_t i = 0;
		while (i < settings_record.n_fields &&
		       (settings_record.fields[i].group == NULL || strcmp(settings_record.fields[i].group, key) != 0))
			i++;
		if (i == settings_record.n_fields)
			return false;
	}
	return json_object_size(root) > 0 && json_object_get(json_object_get(root, "snat"), "dips") == NULL;
}

static bool is_bundle(const json_t *root)
{
	return json_object_get(root, "settings") != NULL || json_object_get(root, "vips") != NULL ||
	       json_object_get(root, "groups") != NULL;
}

static int add_document(json_t *root, void *user, struct error *err)
{
	struct config_set *set = user;
	const char *name = set->files[set->n_files - 1];
	const char *slash = strrchr(name, '/');
	memset(err, 0, sizeof *err);
	if (json_is_array(root))
		return add_list(set, root, "", err);
	if (json_object_get(root, "vip") != NULL || is_group(root))
		return add_either(set, root, "", err);
	if (!is_bundle(root) && (strncmp(slash != NULL ? slash + 1 : name, "settings.", 9) == 0 || is_settings(root)))
		return add_settings(set, root, "", err);
	const bool lacks_vip =
		!is_bundle(root) && (json_object_get(root, "tenant") != NULL || json_object_get(root, "endpoints") != NULL);
	return lacks_vip ? add_vip(set, root, "", err) : add_bundle(set, root, err);
}

static int begin_file(struct config_set *set, const char *name, struct error *err)
{
	char **files = memory_grow(set->files, set->n_files, &set->files_capacity, sizeof *files);
	if (files == NULL)
		return no_memory(err);
	set->files = files;
	files[set->n_files] = memory_copy(name, strlen(name) + 1);
	return files[set->n_files] != NULL ? (set->n_files++, 0) : no_memory(err);
}

static int compare_vips(const void *a, const void *b)
{
	const struct config_vip *x = a;
	const struct config_vip *y = b;
	int order = ip_addr_compare(&x->config->vip, &y->config->vip);
	return order != 0 ? order : (x->file > y->file) - (x->file < y->file);
}

static int sort_vips(struct config_set *set, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	if (set->n_vips > 1)
		qsort(set->vips, set->n_vips, sizeof *set->vips, compare_vips);
	for (uint32_t i = 1; i < set->n_vips; i++) {
		const struct config_vip *a = &set->vips[i - 1];
		const struct config_vip *b = &set->vips[i];
		if (ip_addr_equal(&a->config->vip, &b->config->vip) &&
		    !(are_twins(set->files[a->file], set->files[b->file]) && vip_config_equal(a->config, b->config)))
			return error_set(err, ERR_INVALID, "%.150s: vip %s is in %.150s already", set->files[b->file],
			                 ip_addr_format(&b->config->vip, text), set->files[a->file]);
	}
	uint32_t n = 0;
	for (uint32_t i = 0; i < set->n_vips; i++) {
		if (n > 0 && ip_addr_equal(&set->vips[n - 1].config->vip, &set->vips[i].config->vip))
			vip_config_destroy(set->vips[i].config);
		else
			set->vips[n++] = set->vips[i];
	}
	set->n_vips = n;
	return 0;
}

int config_set_parse(const char *text, size_t n, const char *name, struct config_set *ret_set, struct error *err)
{
	struct config_set set = { 0 };
	int code = begin_file(&set, name, err);
	if (code == 0)
		code = document_parse(text, n, name, add_document, &set, err);
	if (code == 0)
		code = sort_vips(&set, err);
	if (code == 0)
		*ret_set = set;
	else
		config_set_fini(&set);
	return code;
}

// ---- reading files ----

struct reading {
	struct config_set *set;
	const char *const *paths; // of the command line
	uint32_t n_paths;
	config_fault_fn on_fault; // NULL: the first fault ends it
	void *user;
	struct error *err;
};

static int go_on(const struct reading *r, int code)
{
	if (code == 0 || r->on_fault == NULL)
		return code;
	r->on_fault(r->err, r->user);
	return 0;
}

static int read_file(const struct reading *r, const char *path)
{
	const int code = begin_file(r->set, input_file_name(path), r->err);
	return go_on(r, code != 0 ? code : document_read_file(path, LIMIT_CONFIG_SET_BYTES, add_document, r->set, r->err));
}

// Does the command line name it, too?
static bool is_named(const struct reading *r, const char *path)
{
	struct stat own;
	struct stat other;
	if (stat(path, &own) != 0)
		return false;
	for (uint32_t i = 0; i < r->n_paths; i++)
		if (stat(r->paths[i], &other) == 0 && own.st_dev == other.st_dev && own.st_ino == other.st_ino)
			return true;
	return false;
}

static int read_entry(const struct document_dir_entry *entry, const void *user, struct error *err)
{
	const struct reading *r = user;
	struct config_set *set = r->set;
	if (entry->is_read)
		return read_file(r, entry->path);
	if (is_named(r, entry->path))
		return 0;
	set->is_incomplete = set->is_incomplete || strcmp(entry->name, DOCUMENT_DIR_INCOMPLETE) == 0;
	if (set->ignored == NULL)
		set->ignored = json_array();
	return json_array_append_new(set->ignored, json_string_nocheck(entry->path)) == 0 ? 0 : no_memory(err);
}

static int read_dir(const struct reading *r, const char *dir)
{
	const uint32_t n_before = r->set->n_files;
	const size_t n_ignored = json_array_size(r->set->ignored);
	const int code = document_dir_visit(dir, read_entry, r, r->err);
	if (code != 0 || r->set->n_files > n_before)
		return code;
	char shown[ERROR_TEXT_BYTES];
	const char *first = json_string_value(json_array_get(r->set->ignored, n_ignored));
	return error_set(r->err, ERR_INVALID, "%.200s: holds no file *.json, and no document *.yaml or *.yml%s%.200s", dir,
	                 first != NULL ? "; ignored: " : "",
	                 first != NULL ? unicode_escape(first, shown, sizeof shown) : "");
}

static int read_all(const struct reading *r)
{
	const char *const *paths = r->paths;
	struct stat info;
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < r->n_paths; i++) {
		bool is_dir = strcmp(paths[i], "-") != 0 && stat(paths[i], &info) == 0 && S_ISDIR(info.st_mode);
		code = is_dir ? go_on(r, read_dir(r, paths[i])) : read_file(r, paths[i]);
	}
	return code != 0 ? code : go_on(r, sort_vips(r->set, r->err));
}

int config_files_read(const char *const *paths, uint32_t n_paths, struct config_set *ret_set, struct error *err)
{
	struct config_set set = { 0 };
	const int code = read_all(&(struct reading){ .set = &set, .paths = paths, .n_paths = n_paths, .err = err });
	if (code == 0)
		*ret_set = set;
	else
		config_set_fini(&set);
	return code;
}

void config_files_check(const char *const *paths, uint32_t n_paths, struct config_set *ret_set,
                        config_fault_fn on_fault, void *user)
{
	struct error err = { 0 };
	*ret_set = (struct config_set){ 0 };
	(void)read_all(&(struct reading){ ret_set, paths, n_paths, on_fault, user, &err });
}
