// Any bytes as a VIP document, as one of the cluster's settings, and as a file of many with groups and networks:
// refused with a sentence, or a configuration that prints and parses back to itself.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/documents/config_diff.h"
#include "manager/clients/documents/network_json.h"
#include "manager/clients/documents/settings_edit.h"
#include "manager/clients/documents/settings_json.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/vip_network.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n);

// The text of a document, which goes.
static char *print(json_t *document)
{
	CHECK(document != NULL);
	char *text = json_dumps(document, 0);
	CHECK(text != NULL);
	json_decref(document);
	return text;
}

static void try_vip(const char *text, size_t n)
{
	struct error err = { 0 };
	struct vip_config *vip;
	struct vip_config *again;
	if (vip_json_parse(text, n, &vip, &err) != 0) {
		CHECK(err.code != 0 && err.text[0] != '\0');
		return;
	}
	REACHED("a VIP");
	char *printed = print(vip_json_make(vip));
	CHECK(vip_json_parse(printed, strlen(printed), &again, &err) == 0);
	CHECK(vip_config_equal(vip, again));
	vip_config_destroy(vip);
	vip_config_destroy(again);
	free(printed);
}

static void try_settings(const char *text, size_t n)
{
	struct error err = { 0 };
	struct cluster_settings settings;
	struct cluster_settings again;
	if (settings_json_parse(text, n, &settings, &err) != 0) {
		CHECK(err.code != 0 && err.text[0] != '\0');
		return;
	}
	REACHED("settings");
	char *printed = print(settings_json_make(&settings));
	CHECK(settings_json_parse(printed, strlen(printed), &again, &err) == 0);
	CHECK(cluster_settings_equal(&settings, &again));
	free(printed);
}

static void try_assignment(const char *text, size_t n)
{
	struct error err = { 0 };
	const struct cluster_settings defaults = cluster_settings_default();
	struct cluster_settings settings = defaults;
	char *assignment = strndup(text, n);
	if (settings_edit_apply(&settings, assignment, NULL, &err) == 0)
		CHECK(cluster_settings_validate(&settings, &err) == 0);
	else
		CHECK(err.text[0] != '\0' && cluster_settings_equal(&settings, &defaults));
	free(assignment);
}

// The blocks are in the opposite order of the subnets, so that the lists must be sorted again.
static void try_network(struct network n, const struct vip_config *typed)
{
	struct error err = { 0 };
	struct vip_config *again;
	struct vip_config *stored = vip_config_clone(typed);
	CHECK(stored != NULL);
	n.n_blocks = n.n_subnets;
	for (uint32_t i = 0; i < n.n_subnets; i++) {
		const uint8_t number = (uint8_t)(100 - i);
		const struct ip_addr v4 = { { [10] = 0xff, 0xff, 100, number } };
		const struct ip_addr v6 = { { 0xfd, 0, 0, number } };
		n.blocks[i] = (struct ip_prefix){ ip_addr_is_v4(&n.subnets[i].addr) ? v4 : v6, n.subnets[i].bits };
	}
	if (vip_network_to_dips(&n, stored, &err) == 0) {
		REACHED("a VIP in a network");
		char *printed = print(vip_network_make_document(&n, stored));
		CHECK(vip_json_parse(printed, strlen(printed), &again, &err) == 0);
		CHECK(vip_network_to_dips(&n, again, &err) == 0 && vip_config_equal(stored, again));
		vip_config_destroy(again);
		free(printed);
	} else {
		CHECK(err.field[0] != '\0');
	}
	vip_config_destroy(stored);
}

static void try_network_name(const char *text, size_t n)
{
	struct error err = { 0 };
	struct network_name name;
	char *word = strndup(text, n);
	if (network_json_parse_name(word, NULL, &name, &err) == 0)
		CHECK(text_is_name(name.name) && (name.tenant[0] == '\0' || text_is_name(name.tenant)));
	free(word);
}

static void try_file(const char *text, size_t n)
{
	struct error err = { 0 };
	struct config_set set;
	struct config_set again;
	struct config_diff d;
	struct config_scope scope = { .prunes = true };
	struct store s;
	if (config_set_parse(text, n, "settings.json", &set, &err) != 0) {
		CHECK(err.code != 0 && err.text[0] != '\0');
		return;
	}
	REACHED("a file of many");
	if (set.groups.groups.n > 0)
		REACHED("a security group");
	for (uint32_t i = 0; i < set.n_vips; i++)
		if (vip_network_lookup(&set.networks, set.vips[i].config) != NULL)
			try_network(*vip_network_lookup(&set.networks, set.vips[i].config), set.vips[i].config);
	store_init(&s);
	CHECK(config_diff_make(&s, &set, &scope, &d, &err) == 0);
	for (uint32_t i = 0; i < d.changes.n; i++)
		CHECK(store_apply(&s, &d.changes.items[i]) == 0);
	config_diff_fini(&d);
	char *printed = print(config_set_make(&s, (struct export_extent){ 0 }));
	CHECK(config_set_parse(printed, strlen(printed), "all.json", &again, &err) == 0);
	CHECK(config_diff_make(&s, &again, &scope, &d, &err) == 0 && d.changes.n == 0);
	config_diff_fini(&d);
	config_set_fini(&set);
	config_set_fini(&again);
	store_fini(&s);
	free(printed);
}

// As the body of a transaction, and as a patch of the settings.
static void try_body(const char *text, size_t n)
{
	struct cluster_settings settings = cluster_settings_default();
	struct error err = { 0 };
	struct config_set set;
	json_t *body;
	if (json_read_text(text, n, &body, &err) != 0)
		return;
	if (config_set_read(body, &set, &err) == 0)
		CHECK(set.n_vips == json_array_size(json_object_get(body, "vips")));
	else
		CHECK(err.text[0] != '\0');
	config_set_fini(&set);
	struct settings_patch patch;
	if (settings_json_read(body, "", &patch, &err) == 0) {
		settings_patch_apply(&patch, &settings);
		CHECK(cluster_settings_equal(&settings, &patch.values)); // it names each value that is not the default
	} else {
		CHECK(err.text[0] != '\0');
	}
	json_decref(body);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t n)
{
	try_body((const char *)data, n);
	try_file((const char *)data, n);
	try_assignment((const char *)data, n);
	try_network_name((const char *)data, n);
	try_vip((const char *)data, n);
	try_settings((const char *)data, n);
	return 0;
}
