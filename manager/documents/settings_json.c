#include "manager/documents/settings_json.h"

#include <string.h>

#include "common/model/limits.h"
#include "common/io/fields_json.h"
#include "manager/documents/document.h"

int settings_json_read(json_t *root, const char *path, struct cluster_settings *ret_settings, struct error *err)
{
	struct json_reader r;
	struct cluster_settings s = cluster_settings_default();
	memset(err, 0, sizeof *err);
	json_reader_init(&r, root, path, err);
	fields_json_read(&r, &settings_record, &s);
	int code = json_reader_finish(&r);
	if (code == 0)
		code = cluster_settings_validate(&s, err);
	if (code == 0)
		*ret_settings = s;
	return code;
}

int settings_json_parse(const char *text, size_t n, struct cluster_settings *ret_settings, struct error *err)
{
	json_t *root;
	int code = json_read_text(text, n, &root, err);
	if (code != 0)
		return code;
	code = settings_json_read(root, "", ret_settings, err);
	json_decref(root);
	return code;
}

struct reading {
	struct cluster_settings *settings;
	json_t *warnings;
};

// `export` writes them under "settings".
static int take_settings(json_t *root, void *user, struct error *err)
{
	const struct reading *r = user;
	json_t *inner = json_object_get(root, "settings");
	if (json_given(root, "vips") == NULL && json_given(root, "groups") == NULL && inner != NULL) {
		json_object_del(root, "vips");
		json_object_del(root, "groups");
	}
	if (json_object_get(root, "vips") != NULL || json_object_get(root, "vip") != NULL ||
	    json_object_get(root, "groups") != NULL)
		return error_set(err, ERR_INVALID,
		                 "holds VIPs or groups; `anantactl apply` takes those together with settings");
	const bool is_wrapped = inner != NULL && json_object_size(root) == 1;
	json_t *object = is_wrapped ? inner : root;
	const char *path = is_wrapped ? "settings." : "";
	const int code = settings_json_read(object, path, r->settings, err);
	if (code == 0)
		fields_json_warn(&settings_record, object, path, r->warnings);
	return code;
}

int settings_json_read_file(const char *path, json_t *warnings, struct cluster_settings *ret_settings,
                            struct error *err)
{
	return document_read_file(path, LIMIT_CONFIG_FILE_BYTES, take_settings, &(struct reading){ ret_settings, warnings },
	                          err);
}

json_t *settings_json_make(const struct cluster_settings *s)
{
	json_t *document = json_object();
	fields_json_put(document, &settings_record, s);
	static const char *const last[] = { "overload", "keys" };
	for (int i = 0; i < 2; i++) {
		json_t *group = json_incref(json_object_get(document, last[i]));
		json_object_del(document, last[i]);
		json_object_set_new(document, last[i], group);
	}
	return document;
}
