// Any lines as assignments to a VIP's document. The comparison must see each change, and YAML must keep the result.
#include <stdlib.h>
#include <string.h>

#include "common/base/check.h"
#include "manager/clients/api/vips/changes/vip_documents.h"
#include "manager/clients/documents/document_diff.h"
#include "manager/clients/documents/document_schema.h"
#include "manager/clients/documents/vip_json.h"
#include "manager/clients/documents/yaml_print.h"
#include "manager/clients/documents/yaml_tree.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const char start[] =
	"{\"vip\": \"192.0.2.1\", \"tenant\": \"shop\", \"endpoints\": [{\"name\": \"web\", "
	"\"protocol\": \"tcp\", \"port\": 80, \"dips\": [{\"dip\": \"10.1.1.11\", \"port\": 80}]}]}";

static void check_valid_document(const json_t *before, const json_t *after)
{
	char line[DOCUMENT_CHANGE_BYTES];
	char *text = NULL;
	size_t n = 0;
	json_t *again = NULL;
	json_t *changes = document_diff(before, after);
	CHECK(json_array_size(changes) == 0 || !json_equal(before, after));
	for (size_t i = 0; i < json_array_size(changes); i++) {
		REACHED("a change");
		CHECK(document_format_change(json_array_get(changes, i), line)[0] != '\0');
	}
	FILE *out = open_memstream(&text, &n);
	CHECK(out != NULL && yaml_print(after, out) && fclose(out) == 0);
	CHECK(yaml_tree_read(text, n, &again, &(struct error){ 0 }) == 0 && json_equal(again, after));
	json_decref(again);
	json_decref(changes);
	free(text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static json_t *schema;
	struct error err = { 0 };
	struct vip_config *vip = NULL;
	char *text = strndup(size > 0 ? (const char *)data : "", size);
	CHECK(text != NULL);
	schema = schema != NULL ? schema : document_schema_of(OBJECT_VIP);
	json_t *before = json_loads(start, 0, NULL);
	json_t *after = json_deep_copy(before);
	struct document_editor editor = {
		.schema = schema, .record = &vip_record, .make_item = vip_documents.make_item, .warnings = json_array()
	};
	for (char *rest = text; err.code == 0 && rest != NULL;) {
		const int code = document_edit_apply(&editor, after, strsep(&rest, "\n"), &err);
		CHECK((code == 0) == (err.code == 0) && (code == 0 || err.text[0] != '\0'));
	}
	if (err.code == 0 && vip_json_read(after, "", &vip, &err) == 0)
		check_valid_document(before, after);
	vip_config_destroy(vip);
	json_decref(editor.warnings);
	json_decref(after);
	json_decref(before);
	free(text);
	return 0;
}
