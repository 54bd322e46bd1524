// Any text as a secret, a gateway's URL, a line of the audit record and its cursor.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/clients/api/audit/audit_window.h"
#include "manager/audit/audit_key.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char url[GATEWAY_URL_BYTES];
	char again[GATEWAY_URL_BYTES];
	char key[AUDIT_KEY_BYTES];
	struct audit_page wanted = { 0 };
	struct audit_window window;
	struct error err = { 0 };
	char *text = memory_array(size + 1, 1);
	CHECK(text != NULL);
	memcpy(text, data, size);
	CHECK(!access_is_secret(text) || strlen(text) == ACCESS_SECRET_BYTES - 1);
	if (gateway_url_parse(text, url, &err) == 0) {
		REACHED("a URL");
		CHECK(strpbrk(url, "#?@ \\\"\n\033") == NULL);
		CHECK(gateway_url_parse(url, again, &err) == 0 && strcmp(url, again) == 0);
	}
	CHECK(strlen(audit_key_of(text, key)) == AUDIT_KEY_BYTES - 1);
	if (audit_window_init(&window, &wanted, 1, text, &err) == 0)
		json_decref(audit_window_finish(&window));
	memory_free(text);
	return 0;
}
