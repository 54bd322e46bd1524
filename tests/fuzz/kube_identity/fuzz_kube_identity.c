// Any bytes as a list of managers, a Node's name, and the Secret with the controller's identity.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "manager/clients/kubernetes/identity/record.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool try_managers(const char *text)
{
	char list[KUBE_MANAGERS_TEXT_BYTES];
	struct kube_managers managers = { 0 };
	struct kube_managers again = { 0 };
	if (kube_managers_parse(text, &managers, NULL) != 0)
		return false;
	CHECK(kube_managers_parse(kube_managers_format(&managers, list), &again, NULL) == 0 &&
	      memcmp(&managers, &again, sizeof again) == 0);
	return true;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char name[NAME_BYTES];
	struct credentials *credentials;
	struct error err = { 0 };
	char *text = memory_array(size + 1, 1);
	memcpy(text, data, size);
	if (try_managers(text))
		REACHED("managers");
	join_name_format("prod", text, name);
	CHECK(join_name_is_of("prod", name) == (text[0] != '\0'));
	json_t *secret = json_loads(text, 0, NULL);
	json_t *record = kube_record_decode(secret);
	if (try_managers(kube_record_text(record, KUBE_RECORD_MANAGERS)))
		REACHED("managers in a Secret");
	CHECK(kube_record_open(record, "prod", &credentials, &err) != 0 && err.text[0] != '\0'); // the corpus has no key
	kube_record_read_token(secret, &(struct token_text){ 0 }, &(struct kube_managers){ 0 });
	json_decref(record);
	json_decref(secret);
	memory_free(text);
	return 0;
}
