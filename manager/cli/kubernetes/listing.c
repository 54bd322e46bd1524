#include "manager/cli/kubernetes/listing.h"

#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/input_file.h"
#include "common/io/json_text.h"
#include "manager/documents/json_values.h"

#define LISTING "`kubectl get services --all-namespaces -o json`"
#define FILE_BYTES_MAX (64u << 20)
#define OBJECTS_MAX DOCUMENT_VALUES_MAX // in a file, so that any List fits

struct listing {
	json_t *by_name;
	size_t n_objects; // in the current file
	size_t n_foreign; // likewise: those that are no Services
};

static int add_service(struct listing *l, json_t *service, struct error *err)
{
	char name[ERROR_TEXT_BYTES];
	const json_t *metadata = json_object_get(service, "metadata");
	(void)text_format(name, sizeof name, "%s/%s", json_get_text(metadata, "namespace"),
	                  json_get_text(metadata, "name"));
	const json_t *earlier = json_object_get(l->by_name, name);
	if (earlier != NULL && !json_equal(earlier, service))
		cli_complain("warning: the Service %s is given more than once, and only the last one counts", name);
	if (strcmp(json_get_text(json_object_get(service, "spec"), "type"), "LoadBalancer") != 0)
		json_object_del(l->by_name, name);
	else if (json_object_set_nocheck(l->by_name, name, service) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

// The items of a ServiceList have no kind.
static bool is_service(const json_t *object)
{
	const char *kind = json_get_text(object, "kind");
	const char *type = json_get_text(json_object_get(object, "spec"), "type");
	if (kind[0] == '\0')
		return type[0] != '\0';
	return strcmp(kind, "Service") == 0;
}

static const json_t *find_items(const json_t *object)
{
	return json_is_array(object) ? object : json_object_get(object, "items");
}

static int add_object(struct listing *l, json_t *object, struct error *err)
{
	const json_t *items = find_items(object);
	if (++l->n_objects > OBJECTS_MAX)
		return error_set(err, ERR_LIMIT, "has more than %d objects", OBJECTS_MAX);
	if (is_service(object))
		return add_service(l, object, err);
	l->n_foreign += !json_is_array(items);
	int code = 0;
	for (size_t i = 0; code == 0 && i < json_array_size(items); i++)
		code = add_object(l, json_array_get(items, i), err);
	return code;
}

static int add_document(const struct document_part *part, void *user, struct error *err)
{
	if (!json_is_array(find_items(part->root)) && !is_service(part->root))
		return error_set(err, ERR_INVALID, "a document is not a Service, and has no list \"items\"");
	return add_object(user, part->root, err);
}

static int add_file(json_t *by_name, const char *path, struct error *err)
{
	struct listing l = { .by_name = by_name };
	char *text;
	size_t n;
	if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO))
		return error_set(err, ERR_INVALID, "pipe the Services into this command, or name a file with -f");
	int code = input_file_read_text(path, FILE_BYTES_MAX, &text, &n, err);
	if (code != 0)
		return code;
	code = json_text_split(text, n, add_document, &l, err);
	memory_free(text);
	if (code != 0)
		return error_prefix(err, "%s: ", input_file_name(path));
	if (l.n_foreign > 0)
		cli_complain("warning: %s: items that are not Services are ignored: %zu", input_file_name(path), l.n_foreign);
	return 0;
}

enum status kube_listing_read(const struct options *o, json_t *services)
{
	struct error err = { 0 };
	const char *last = o->n_files > 0 ? o->files[o->n_files - 1] : "-";
	json_t *by_name = json_object();
	// Up to 0.5.0 only the last file was read, so a fault in another one does not end the command.
	for (uint32_t i = 0; i + 1 < o->n_files; i++)
		if (strcmp(o->files[i], last) != 0 && add_file(by_name, o->files[i], &err) != 0)
			cli_complain("warning: %s; the plan lacks Services of this file", err.text);
	const int code = add_file(by_name, last, &err);
	for (void *at = json_object_iter(by_name); at != NULL; at = json_object_iter_next(by_name, at))
		json_array_append(services, json_object_iter_value(at));
	json_decref(by_name);
	if (code == 0)
		return STATUS_DONE;
	cli_complain("%s; the input must be the output of " LISTING, err.text);
	return STATUS_USAGE;
}
