// Any text as MetalLB's objects. The printed values must read back as the same tree.
#include <stdlib.h>

#include "common/base/check.h"
#include "manager/clients/cli/kubernetes/metallb/differences.h"
#include "manager/clients/cli/kubernetes/metallb/values_file.h"
#include "manager/clients/documents/document.h"
#include "manager/clients/documents/yaml_tree.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int collect_object(const struct document_part *part, void *objects, struct error *err)
{
	if (metallb_is_object(part->root))
		json_array_append(objects, part->root);
	return 0;
}

static void check_round_trip(const struct metallb_values *v)
{
	char *text;
	size_t n;
	json_t *again;
	FILE *out = open_memstream(&text, &n);
	metallb_values_print(v, out);
	fclose(out);
	CHECK(yaml_tree_read(text, n, &again, &(struct error){ 0 }) == 0);
	CHECK(json_equal(again, v->values));
	json_decref(again);
	free(text);
}

static void try_objects(const json_t *objects)
{
	struct metallb_values v;
	struct error err = { 0 };
	struct store site;
	store_init(&site);
	if (metallb_values_make(objects, &v, &err) == 0) {
		if (json_object_get(v.values, "bgp") != NULL)
			REACHED("a peer");
		check_round_trip(&v);
		json_decref(metallb_find_differences(v.values, &site, &(struct node_list){ 0 }));
	} else {
		CHECK(err.text[0] != '\0');
	}
	metallb_values_fini(&v);
	store_fini(&site);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *objects = json_array();
	if (document_split((const char *)data, size, "", collect_object, objects, &(struct error){ 0 }) == 0)
		try_objects(objects);
	json_decref(objects);
	return 0;
}
