#include "manager/clients/cli/kubernetes/listing.h"

#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "common/io/os/input_file.h"
#include "manager/clients/cli/kubernetes/metallb/values.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/json_values.h"

#define LISTING "`kubectl get services --all-namespaces -o json`"
#define FILE_BYTES_MAX (64u << 20)
#define OBJECTS_MAX DOCUMENT_VALUES_MAX // in a file, so that any List fits

struct listing {
	enum listing_purpose purpose;
	json_t *by_name; // the Services
	json_t *others; // by kind and name
	size_t n_objects; // in the current file
	size_t n_foreign; // objects of other kinds in the current file
	bool has_config_map; // of MetalLB before 0.13
};

static int add_service(struct listing *l, json_t *service, struct error *err)
{
	char name[ERROR_TEXT_BYTES];
	const json_t *metadata = json_object_get(service, "metadata");
	text_format(name, sizeof name, "%s/%s", json_get_text(metadata, "namespace"), json_get_text(metadata, "name"));
	const json_t *earlier = json_object_get(l->by_name, name);
	if (earlier != nullptr && !json_equal(earlier, service))
		cli_complain("warning: the Service %s is given more than once, and only the last one counts", name);
	if (strcmp(json_get_text(json_object_get(service, "spec"), "type"), "LoadBalancer") != 0)
		json_object_del(l->by_name, name);
	else if (json_object_set_nocheck(l->by_name, name, service) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return 0;
}

static bool is_namespace(const json_t *object)
{
	return strcmp(json_get_text(object, "kind"), "Namespace") == 0;
}

static int add_other(struct listing *l, json_t *object, struct error *err)
{
	char name[ERROR_TEXT_BYTES];
	text_format(name, sizeof name, "%s %s", json_get_text(object, "kind"),
	            json_get_text(json_object_get(object, "metadata"), "name"));
	const json_t *earlier = json_object_get(l->others, name);
	if (earlier != nullptr && !json_equal(earlier, object))
		cli_complain("warning: the %s is given more than once, and only the last one counts", cli_shown(name));
	return json_object_set_nocheck(l->others, name, object) == 0 ? 0 : error_set(err, ERR_NO_MEMORY, "out of memory");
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
	if (metallb_is_object(object) || is_namespace(object))
		return add_other(l, object, err);
	l->has_config_map |= strstr(json_get_text(json_object_get(object, "data"), "config"), "address-pools") != nullptr;
	l->n_foreign += !json_is_array(items);
	for (size_t i = 0; i < json_array_size(items); i++)
		TRY(add_object(l, json_array_get(items, i), err));
	return 0;
}

static int add_document(const struct document_part *part, void *user, struct error *err)
{
	struct listing *l = user;
	const bool is_known = is_service(part->root) || metallb_is_object(part->root) || is_namespace(part->root);
	if (l->purpose == LISTING_FOR_PLAN && !is_known && !json_is_array(find_items(part->root)))
		return error_set(err, ERR_INVALID, "a document is not a Service, and has no list \"items\"");
	return add_object(l, part->root, err);
}

static int add_file(struct listing *l, const char *path, struct error *err)
{
	const char *wanted = l->purpose == LISTING_FOR_PLAN ? "Services" : "objects of MetalLB";
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (strcmp(path, "-") == 0 && isatty(STDIN_FILENO))
		return error_set(err, ERR_INVALID, "pipe the %s into this command, or name a file with -f", wanted);
	TRY(input_file_read_document(path, FILE_BYTES_MAX, &text, &n, err));
	l->n_objects = l->n_foreign = 0;
	if (document_split(text, n, "", add_document, l, err) != 0)
		return error_prefix(err, "%s: ", input_file_name(path));
	if (l->purpose == LISTING_FOR_VALUES && l->has_config_map && json_object_size(l->others) == 0)
		return error_set(err, ERR_INVALID,
		                 "%s: has the ConfigMap of MetalLB before 0.13; convert it to an IPAddressPool and its "
		                 "advertisements first, with MetalLB's tool configmaptocrs",
		                 input_file_name(path));
	if (l->n_foreign > 0)
		cli_complain("warning: %s: items that are not %s are ignored: %zu", input_file_name(path), wanted,
		             l->n_foreign);
	return 0;
}

static int add_files(struct listing *l, const struct options *o, struct error *err)
{
	const char *last = o->n_files > 0 ? o->files[o->n_files - 1] : "-";
	for (uint32_t i = 0; i + 1 < o->n_files; i++)
		if (strcmp(o->files[i], last) != 0)
			TRY(add_file(l, o->files[i], err));
	return add_file(l, last, err);
}

enum status kube_listing_read(const struct options *o, enum listing_purpose purpose, struct kube_listing *ret_listing)
{
	struct error err = {};
	struct listing l = { .purpose = purpose, .by_name = json_object(), .others = json_object() };
	const int code = add_files(&l, o, &err);
	*ret_listing = (struct kube_listing){ json_array(), json_array(), json_array() };
	for (void *at = json_object_iter(l.by_name); at != nullptr; at = json_object_iter_next(l.by_name, at))
		json_array_append(ret_listing->services, json_object_iter_value(at));
	for (void *at = json_object_iter(l.others); at != nullptr; at = json_object_iter_next(l.others, at)) {
		json_t *object = json_object_iter_value(at);
		json_array_append(is_namespace(object) ? ret_listing->namespaces : ret_listing->metallb, object);
	}
	json_decref(l.by_name);
	json_decref(l.others);
	if (code == 0)
		return STATUS_DONE;
	cli_complain("%s%s", err.text, purpose == LISTING_FOR_PLAN ? "; the input must be the output of " LISTING : "");
	return STATUS_USAGE;
}

void kube_listing_fini(struct kube_listing *listing)
{
	json_decref(listing->services);
	json_decref(listing->namespaces);
	json_decref(listing->metallb);
}
