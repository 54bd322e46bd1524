#include "manager/clients/documents/config_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/memory.h"
#include "common/base/sorted.h"
#include "common/base/unicode.h"
#include "common/io/json/fields_json.h"
#include "common/io/os/input_file.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/document_dir.h"
#include "manager/clients/documents/group_json.h"
#include "manager/clients/documents/network_json.h"
#include "manager/clients/documents/pool_json.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"
#include "manager/core/trust/share.h"

#define FILE_PARTS_MAX 150000 // each VIP and group in a list of its own

// Aliases make documents of any size from a short text. Without them, share_document_bytes stays below this multiple of the text.
#define EXPANSION_FACTOR 24
#define EXPANSION_FREE_MB 128 // as large as a transaction

// Further prefixes of snat.dips are expanded only when all documents are counted. Their errors then name no line.
#define EAGER_PREFIX_BYTES (1u << 20)

// A set while it is read.
struct intake {
	struct config_set *set;
	struct config_resolver *resolver;
	bool is_new_cluster; // as census_check has it
	bool is_full; // the documents are past a limit together, so no further file is read
	struct census census; // of the documents in the set
	json_t *groups_by_tenant; // their numbers
	uint64_t n_text_bytes;
	uint64_t n_document_bytes;
	uint64_t n_prefix_bytes; // of the addresses that prefixes stand for, which the figure above leaves out
	uint32_t n_parts; // of the current file
	uint32_t deferred_capacity;
	struct snat_prefixes *deferred; // for each VIP of the set
};

static int no_memory(struct error *err)
{
	return error_set(err, ERR_NO_MEMORY, "out of memory");
}

void config_set_fini(struct config_set *set)
{
	for (uint32_t i = 0; i < set->n_vips; i++)
		vip_config_destroy(set->vips[i].config);
	for (uint32_t i = 0; i < set->n_files; i++)
		memory_free(set->files[i]);
	store_fini(&set->groups);
	store_fini(&set->networks);
	store_fini(&set->pools);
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

int config_set_blame(const struct config_set *set, uint32_t i, struct error *err)
{
	return error_prefix(err, "%.200s%s", set->files[set->vips[i].file], set->is_of_request ? "." : ": ");
}

int config_set_check_networks(const struct config_set *set, const struct store *state, struct error *err)
{
	for (uint32_t i = 0; i < set->n_vips; i++) {
		const struct vip_config *vip = set->vips[i].config;
		const struct network *n = vip_network_lookup(&set->networks, vip);
		if (vip->network[0] == '\0' || (n == NULL && state == NULL))
			continue;
		if (vip_network_check(n != NULL ? n : vip_network_lookup(state, vip), vip, err) != 0)
			return config_set_blame(set, i, err);
	}
	return 0;
}

// ---- documents ----

static void add_warnings(struct config_set *set, const struct record *record, const json_t *root, const char *path)
{
	char where[ERROR_TEXT_BYTES];
	if (set->warnings == NULL)
		set->warnings = json_array();
	(void)text_format(where, sizeof where, "%.200s: %s", set->files[set->n_files - 1], path);
	fields_json_warn(record, root, set->is_of_request ? path : where, set->warnings);
}

static int check_room(struct intake *in, const struct census *census, struct error *err)
{
	int code = census_check(census, in->is_new_cluster, err);
	if (code == 0 && in->n_document_bytes > ((uint64_t)EXPANSION_FREE_MB << 20) + EXPANSION_FACTOR * in->n_text_bytes)
		code = error_set(err, ERR_LIMIT,
		                 "aliases expand %llu bytes of YAML to more than %d MiB of documents; write them out, or apply "
		                 "fewer at a time",
		                 (unsigned long long)in->n_text_bytes, EXPANSION_FREE_MB);
	if (code == 0 && in->n_prefix_bytes > (uint64_t)LIMIT_DOCUMENTS_MB << 20)
		code = error_set(err, ERR_LIMIT,
		                 "the prefixes in snat.dips stand for more than %d MiB of addresses, which no site can hold; "
		                 "list only the subnets or VMs that use each VIP",
		                 LIMIT_DOCUMENTS_MB);
	in->is_full = code != 0;
	return code;
}

static int add_vip(struct intake *in, json_t *root, const char *path, struct error *err)
{
	struct config_set *set = in->set;
	struct vip_config *config;
	const bool lacks_address = vip_json_lacks_address(root);
	struct snat_prefixes *deferred = memory_grow(in->deferred, set->n_vips, &in->deferred_capacity, sizeof *deferred);
	if (deferred == NULL)
		return no_memory(err);
	in->deferred = deferred;
	struct snat_prefixes prefixes = { 0 };
	struct snat_prefixes *aside = in->n_prefix_bytes > EAGER_PREFIX_BYTES ? &prefixes : NULL;
	int code = lacks_address ? vip_json_read_stand_in(root, path, set->n_vips, aside, &config, err)
	                         : vip_json_read_deferring(root, path, aside, &config, err);
	if (code != 0)
		return code;
	struct config_vip *vips = memory_grow(set->vips, set->n_vips, &set->capacity, sizeof *vips);
	if (vips == NULL) {
		vip_config_destroy(config);
		snat_prefixes_fini(&prefixes);
		return no_memory(err);
	}
	set->vips = vips;
	in->deferred[set->n_vips] = prefixes;
	set->vips[set->n_vips++] = (struct config_vip){
		.config = config,
		.file = set->n_files - 1,
		.lacks_address = lacks_address,
		.asks_pool = vip_is_unplaced(config),
		.omitted_probes = omitted_probes_find(root, config),
	};
	add_warnings(set, &vip_record, root, path);
	in->census.n_vips++;
	set->vips[set->n_vips - 1].omitted_protections = omitted_protections_find(root, config);
	const size_t n_listed = json_array_size(json_object_get(json_object_get(root, "snat"), "dips"));
	const size_t n_expanded = config->n_snat_dips > n_listed ? config->n_snat_dips - n_listed : 0;
	in->n_prefix_bytes += SHARE_ENTRY_BYTES * (n_expanded + prefixes.n_addrs);
	in->n_document_bytes += share_document_bytes(config, NULL) - SHARE_ENTRY_BYTES * n_expanded;
	in->census.n_access += share_access_entries(config);
	return check_room(in, &in->census, err);
}

static int count_group(struct intake *in, const char *tenant, const char *path, struct error *err)
{
	const json_int_t n = json_integer_value(json_object_get(in->groups_by_tenant, tenant)) + 1;
	if (json_object_set_new(in->groups_by_tenant, tenant, json_integer(n)) != 0)
		return no_memory(err);
	in->census.n_groups++;
	if (n <= LIMIT_GROUPS_PER_TENANT)
		return check_room(in, &in->census, err);
	in->is_full = true;
	return error_set(err, ERR_LIMIT,
	                 "%stenant: a tenant has at most %d security groups, and the documents hold more for \"%s\"", path,
	                 LIMIT_GROUPS_PER_TENANT, tenant);
}

static int add_group(struct intake *in, json_t *root, const char *path, struct error *err)
{
	struct config_set *set = in->set;
	char name[GROUP_TEXT_BYTES];
	struct change put = { .key.kind = OBJECT_GROUP };
	int code = group_json_read(root, path, &put.group, err);
	if (code != 0)
		return code;
	put.key.addr = put.group->id;
	set->has_groups = true;
	add_warnings(set, &security_group_record, root, path);
	in->n_document_bytes += share_document_bytes(NULL, put.group);
	if (store_lookup_group(&set->groups, &put.key.addr) != NULL)
		code =
			error_set(err, ERR_INVALID, "%sgroup: %s is defined twice", path, security_group_format(put.group, name));
	else
		code = count_group(in, put.group->tenant, path, err);
	if (code == 0 && store_apply(&set->groups, &put) != 0)
		code = no_memory(err);
	change_fini(&put);
	return code;
}

static bool is_group(const json_t *root)
{
	return json_object_get(root, "vip") == NULL &&
	       (json_object_get(root, "group") != NULL || json_object_get(root, "rules") != NULL);
}

static int add_network(struct intake *in, json_t *root, const char *path, struct error *err)
{
	struct config_set *set = in->set;
	char name[NETWORK_TEXT_BYTES];
	struct change put = { .key.kind = OBJECT_NETWORK };
	int code = network_json_read(root, path, &put.network, err);
	if (code != 0)
		return code;
	put.key.addr = put.network->id;
	set->has_networks = true;
	in->n_document_bytes += sizeof *put.network + put.network->n_routes * sizeof *put.network->routes;
	if (store_lookup_network(&set->networks, &put.key.addr) != NULL)
		code = error_set(err, ERR_INVALID, "%snetwork: %s is defined twice", path,
		                 network_json_format_name(put.network, name));
	else if (set->networks.networks.n == LIMIT_NETWORKS)
		code = error_set(err, ERR_LIMIT, "a site has at most %d networks, and the documents hold more", LIMIT_NETWORKS);
	else
		code = check_room(in, &in->census, err);
	if (code == 0 && store_apply(&set->networks, &put) != 0)
		code = no_memory(err);
	change_fini(&put);
	return code;
}

// A VIP's document may have "network" by mistake, for "in".
static bool is_network(const json_t *root)
{
	static const char *const of_vips[] = { "vip", "private", "endpoints", "snat", "vm" };
	for (size_t i = 0; i < sizeof of_vips / sizeof *of_vips; i++)
		if (json_object_get(root, of_vips[i]) != NULL)
			return false;
	return json_object_get(root, "network") != NULL || json_object_get(root, "subnets") != NULL;
}

static int add_pool(struct intake *in, json_t *root, const char *path, struct error *err)
{
	struct config_set *set = in->set;
	struct pool *pool = NULL;
	int code = pool_json_read(root, path, &pool, err);
	if (code != 0)
		return code;
	struct change put = { .key = object_key_of(OBJECT_POOL, pool), .pool = pool };
	set->has_pools = true;
	add_warnings(set, &pool_announce_record, root, path);
	if (store_lookup_pool(&set->pools, pool->name) != NULL)
		code = error_set(err, ERR_INVALID, "%spool: %s is defined twice", path, pool->name);
	else if (set->pools.pools.n == LIMIT_POOLS)
		code = error_set(err, ERR_LIMIT, "a site has at most %d pools, and the documents hold more", LIMIT_POOLS);
	else if (store_apply(&set->pools, &put) != 0)
		code = no_memory(err);
	change_fini(&put);
	return code;
}

static int add_pools(struct intake *in, const json_t *list, const char *path, struct error *err)
{
	char inner[JSON_PATH_BYTES];
	int code = 0;
	in->set->has_pools |= list != NULL;
	for (size_t i = 0; code == 0 && i < json_array_size(list); i++) {
		(void)text_format(inner, sizeof inner, "%spools[%zu].", path, i);
		code = add_pool(in, json_array_get(list, i), inner, err);
	}
	return code;
}

// A VIP's document has the field "pool", too. A pool that lacks that field is still a pool, so its error names the field.
static bool is_pool(const json_t *root)
{
	if (json_object_get(root, "vip") != NULL || json_object_get(root, "addresses") == NULL)
		return false;
	if (json_object_get(root, "pool") != NULL)
		return json_object_get(root, "name") == NULL;
	return json_object_get(root, "tenant") == NULL && json_object_get(root, "endpoints") == NULL;
}

static int add_part(const struct document_part *part, void *user, struct error *err);

// The readers split most lists themselves, and leave them empty. `name` is the list's key in a bundle, or "".
static int add_list(struct intake *in, json_t *list, const char *path, const char *name, struct error *err)
{
	char inner[JSON_PATH_BYTES];
	const bool is_in_bundle = name[0] != '\0';
	const int n_path = (int)strlen(path) - (!is_in_bundle && path[0] != '\0');
	int code = 0;
	for (size_t i = 0; code == 0 && i < json_array_size(list); i++) {
		(void)text_format(inner, sizeof inner, "%.*s%s[%zu].", n_path, path, name, i);
		code = add_part(&(struct document_part){ json_array_get(list, i), inner, is_in_bundle }, in, err);
	}
	return code;
}

static int add_settings(struct config_set *set, json_t *root, const char *path, struct error *err)
{
	struct settings_patch settings;
	const int code = settings_json_read(root, path, &settings, err);
	if (code != 0)
		return code;
	if (set->has_settings)
		return error_set(err, ERR_INVALID, "the settings are already defined in %.200s",
		                 set->files[set->settings_file]);
	set->has_settings = true;
	set->settings = settings;
	set->settings_file = set->n_files - 1;
	add_warnings(set, &settings_record, root, path);
	return 0;
}

static int fail_kind(const char *path, const char *got, struct error *err)
{
	error_set(err, ERR_INVALID,
	          "expected a VIP, a security group, a network, a pool, settings, or an object with \"vips\", \"groups\", "
	          "\"networks\", \"pools\" or \"settings\", got %s",
	          got);
	return path[0] != '\0' ? error_prefix(err, "%.*s: ", (int)strlen(path) - 1, path) : ERR_INVALID;
}

static int add_bundle(struct intake *in, json_t *root, const char *path, struct error *err)
{
	struct config_set *set = in->set;
	char inner[JSON_PATH_BYTES];
	struct json_reader r;
	json_reader_init(&r, root, path, err);
	json_t *settings = json_reader_object(&r, "settings", false);
	json_t *vips = json_reader_array(&r, "vips", false);
	json_t *groups = json_reader_array(&r, "groups", false);
	json_t *networks = json_reader_array(&r, "networks", false);
	json_t *pools = json_reader_array(&r, "pools", false);
	set->has_groups = set->has_groups || groups != NULL;
	set->has_networks = set->has_networks || networks != NULL;
	set->has_null_vips = set->has_null_vips || json_is_null(json_object_get(root, "vips"));
	int code = json_reader_finish(&r);
	if (code == 0 && settings == NULL && vips == NULL && groups == NULL && networks == NULL && pools == NULL)
		code = fail_kind(path, json_object_size(root) == 0 ? "an empty object" : "only null", err);
	if (code == 0 && settings != NULL)
		code = add_settings(set, settings, json_reader_path(&r, "settings", -1, inner), err);
	if (code == 0)
		code = add_pools(in, pools, path, err);
	if (code == 0)
		code = add_list(in, groups, path, "groups", err);
	if (code == 0)
		code = add_list(in, networks, path, "networks", err);
	return code != 0 ? code : add_list(in, vips, path, "vips", err);
}

static bool is_bundle(const json_t *root)
{
	return json_object_get(root, "settings") != NULL || json_object_get(root, "vips") != NULL ||
	       json_object_get(root, "groups") != NULL || json_is_array(json_object_get(root, "networks"));
}

static int add_part(const struct document_part *part, void *user, struct error *err)
{
	char got[JSON_DESCRIPTION_BYTES];
	struct intake *in = user;
	const char *path = part->path;
	const char *name = in->set->files[in->set->n_files - 1];
	const char *slash = strrchr(name, '/');
	memset(err, 0, sizeof *err);
	if (++in->n_parts > FILE_PARTS_MAX)
		return error_set(err, ERR_LIMIT, "the file has more than %d documents and lists", FILE_PARTS_MAX);
	json_auto_t *root =
		in->resolver != NULL ? in->resolver->resolve(in->resolver, part->root, err) : json_incref(part->root);
	if (root == NULL)
		return error_prefix(err, "%s", path);
	if (is_group(root))
		return add_group(in, root, path, err);
	if (is_network(root))
		return add_network(in, root, path, err);
	if (is_pool(root))
		return add_pool(in, root, path, err);
	if (part->is_in_bundle || json_object_get(root, "vip") != NULL)
		return add_vip(in, root, path, err);
	if (json_is_array(root))
		return add_list(in, root, path, "", err);
	if (!json_is_object(root)) {
		const int code = fail_kind(path, json_describe(root, got), err);
		return path[0] == '\0' ? error_prefix(err, "line 1, column 1: ") : code;
	}
	if (settings_json_is_document(root))
		return add_settings(in->set, root, path, err);
	if (is_bundle(root))
		return add_bundle(in, root, path, err);
	if (json_object_get(root, "tenant") != NULL || json_object_get(root, "endpoints") != NULL)
		return add_vip(in, root, path, err);
	const char *kind = json_string_value(json_object_get(root, "kind"));
	if (kind != NULL && json_object_get(root, "apiVersion") != NULL) {
		(void)text_format(got, sizeof got, "a Kubernetes %.60s (it has apiVersion and kind)", kind);
		return fail_kind(path, got, err);
	}
	if (path[0] == '\0' && strncmp(slash != NULL ? slash + 1 : name, "settings.", 9) == 0)
		return add_settings(in->set, root, path, err);
	return add_bundle(in, root, path, err);
}

static int add_text(struct intake *in, const char *text, size_t n, const char *name, struct error *err)
{
	struct census ahead = in->census;
	census_add(&ahead, text, n, false);
	in->n_parts = 0;
	in->n_text_bytes += n;
	const int code = check_room(in, &ahead, err);
	return code != 0 ? code : document_split(text, n, name, add_part, in, err);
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

static int compare_places(const struct vip_config *a, const struct vip_config *b)
{
	int order = ip_addr_compare(&a->vip, &b->vip);
	if (order == 0)
		order = (int)a->is_private - (int)b->is_private;
	if (order == 0 && a->is_private) // the same private address may be in many networks
		order = strcmp(a->tenant, b->tenant);
	if (order == 0 && a->is_private && !vip_is_unplaced(a))
		order = strcmp(a->network, b->network);
	return order != 0 || !vip_is_unplaced(a) ? order : vip_name_compare(a, b);
}

static int compare_vips(const void *a, const void *b, void *is_by_name)
{
	const struct config_vip *x = a;
	const struct config_vip *y = b;
	int order = (*(bool *)is_by_name ? vip_name_compare : compare_places)(x->config, y->config);
	return order != 0 ? order : (x->file > y->file) - (x->file < y->file);
}

static int sort_unique(struct config_set *set, bool is_by_name, struct error *err)
{
	char text[VIP_NAME_BYTES];
	if (set->n_vips > 1)
		qsort_r(set->vips, set->n_vips, sizeof *set->vips, compare_vips, &is_by_name);
	for (uint32_t i = 1; i < set->n_vips; i++) {
		const struct config_vip *a = &set->vips[i - 1];
		const struct config_vip *b = &set->vips[i];
		const bool is_same = is_by_name ? a->config->name[0] != '\0' && vip_name_compare(a->config, b->config) == 0
		                                : compare_places(a->config, b->config) == 0;
		if (is_same)
			return error_set(err, ERR_INVALID, "%.150s: vip %s is in %.150s already", set->files[b->file],
			                 is_by_name ? b->config->name : vip_title(b->config, text), set->files[a->file]);
	}
	return 0;
}

int config_set_sort(struct config_set *set, struct error *err)
{
	const int code = sort_unique(set, true, err);
	return code != 0 ? code : sort_unique(set, false, err);
}

// Completes the set unless the reading has failed with `code`, and frees the intake.
static int finish_intake(struct intake *in, int code, struct error *err)
{
	struct config_set *set = in->set;
	for (uint32_t i = 0; i < set->n_vips; i++) {
		if (code == 0 && snat_prefixes_expand(&in->deferred[i], set->vips[i].config, err) != 0)
			code = config_set_blame(set, i, err);
		snat_prefixes_fini(&in->deferred[i]);
	}
	memory_free(in->deferred);
	json_decref(in->groups_by_tenant);
	return code != 0 ? code : config_set_sort(set, err);
}

int config_set_parse(const char *text, size_t n, const char *name, struct config_set *ret_set, struct error *err)
{
	struct config_set set = { 0 };
	struct intake in = { .set = &set, .groups_by_tenant = json_object() };
	int code = begin_file(&set, name, err);
	if (code == 0)
		code = add_text(&in, text, n, name, err);
	code = finish_intake(&in, code, err);
	if (code == 0)
		*ret_set = set;
	else
		config_set_fini(&set);
	return code;
}

int config_set_read(json_t *body, struct config_set *set, struct error *err)
{
	char path[JSON_PATH_BYTES];
	struct json_reader r;
	json_reader_init(&r, body, "", err);
	const json_t *vips = json_reader_array(&r, "vips", false);
	const json_t *groups = json_reader_array(&r, "groups", false);
	const json_t *networks = json_reader_array(&r, "networks", false);
	const json_t *pools = json_reader_array(&r, "pools", false);
	json_t *settings = json_reader_object(&r, "settings", false);
	struct intake in = { .set = set, .groups_by_tenant = json_object() };
	*set = (struct config_set){ .is_of_request = true, .has_groups = groups != NULL, .has_networks = networks != NULL };
	int code = err->code != 0 ? (int)err->code : begin_file(set, "", err);
	if (code == 0)
		code = census_check(&(struct census){ .n_vips = json_array_size(vips) }, false, err);
	if (code == 0 && settings != NULL)
		code = add_settings(set, settings, "settings.", err);
	if (code == 0)
		code = add_pools(&in, pools, "", err);
	for (size_t i = 0; code == 0 && i < json_array_size(groups); i++)
		code = add_group(&in, json_array_get(groups, i), json_reader_path(&r, "groups", (int)i, path), err);
	for (size_t i = 0; code == 0 && i < json_array_size(networks); i++)
		code = add_network(&in, json_array_get(networks, i), json_reader_path(&r, "networks", (int)i, path), err);
	for (size_t i = 0; code == 0 && i < json_array_size(vips); i++) {
		(void)text_format(path, sizeof path, "vips[%zu]", i);
		code = begin_file(set, path, err);
		if (code == 0)
			code = add_vip(&in, json_array_get(vips, i), json_reader_path(&r, "vips", (int)i, path), err);
	}
	return finish_intake(&in, code, err);
}

// ---- reading files ----

struct reading {
	struct config_set *set;
	const char *const *paths; // of the command line
	uint32_t n_paths;
	config_fault_fn on_fault; // NULL: the first fault ends it
	void *user;
	struct error *err;
	struct intake *intake;
	struct config_resolver *resolver;
};

static int go_on(const struct reading *r, int code)
{
	if (code == 0 || r->on_fault == NULL || r->intake->is_full)
		return code;
	r->on_fault(r->err, r->user);
	return 0;
}

static int read_file(const struct reading *r, const char *path)
{
	char *text = NULL;
	size_t n = 0;
	int code = begin_file(r->set, input_file_name(path), r->err);
	if (code == 0)
		code = input_file_read_document(path, LIMIT_CONFIG_SET_BYTES, &text, &n, r->err);
	if (code == 0 && add_text(r->intake, text, n, path, r->err) != 0)
		code = error_prefix(r->err, "%.200s: ", input_file_name(path));
	memory_free(text);
	return go_on(r, code);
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

static bool is_directory(const char *path)
{
	struct stat info;
	return strcmp(path, "-") != 0 && stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

// Several files may pass a limit together. A single one is counted when it is read.
static int count_all(const struct reading *r)
{
	struct census census = { 0 };
	for (uint32_t i = 0; i < r->n_paths; i++) {
		const bool is_counted = r->n_paths > 1 ? strcmp(r->paths[i], "-") != 0 : is_directory(r->paths[i]);
		if (is_counted && document_dir_count(r->paths[i], &census, r->intake->is_new_cluster, r->err) != 0)
			return error_prefix(r->err, "%.200s: ", r->paths[i]);
	}
	return 0;
}

static int read_all(struct reading r)
{
	struct intake in = {
		.set = r.set, .resolver = r.resolver, .is_new_cluster = r.on_fault != NULL, .groups_by_tenant = json_object()
	};
	r.intake = &in;
	int code = count_all(&r);
	for (uint32_t i = 0; code == 0 && i < r.n_paths; i++)
		code = is_directory(r.paths[i]) ? go_on(&r, read_dir(&r, r.paths[i])) : read_file(&r, r.paths[i]);
	return finish_intake(&in, code, r.err);
}

int config_files_read(const char *const *paths, uint32_t n_paths, struct config_resolver *resolver,
                      struct config_set *ret_set, struct error *err)
{
	struct config_set set = { 0 };
	const int code =
		read_all((struct reading){ .set = &set, .paths = paths, .n_paths = n_paths, .err = err, .resolver = resolver });
	if (code == 0)
		*ret_set = set;
	else
		config_set_fini(&set);
	return code;
}

void config_files_check(const char *const *paths, uint32_t n_paths, struct config_resolver *resolver,
                        struct config_set *ret_set, config_fault_fn on_fault, void *user)
{
	struct error err = { 0 };
	*ret_set = (struct config_set){ 0 };
	if (read_all((struct reading){ ret_set, paths, n_paths, on_fault, user, &err, NULL, resolver }) != 0)
		on_fault(&err, user);
}
