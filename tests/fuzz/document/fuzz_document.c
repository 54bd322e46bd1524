// Any bytes as a file of `anantactl apply`, in any encoding, JSON or YAML; as a ca.crt; and as an address and a time that somebody typed.
#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/unicode.h"
#include "common/io/os/utc.h"
#include "common/model/typed_addr.h"
#include "common/tls/certificate.h"
#include "manager/clients/documents/config_files.h"
#include "manager/clients/documents/file_kind.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct error err = { 0 };
	struct config_set set;
	struct ip_addr addr;
	struct ip_prefix prefix;
	uint64_t ms;
	char *text = memory_array(size + 1, 1);
	CHECK(text != NULL);
	memcpy(text, data, size);
	if (typed_addr_parse(text, &addr, NULL) == 0 && typed_prefix_parse(text, &prefix, NULL) == 0)
		CHECK(ip_addr_equal(&addr, &prefix.addr));
	if (utc_parse_past(text, 1800000000000, &ms, NULL) == 0)
		CHECK(ms <= 1800000000000 + UTC_AHEAD_MAX_MS);
	CHECK(certificate_check_file(text, size, &err) == 0 || strncmp(err.text, "line ", 5) == 0);
	err = (struct error){ 0 };
	CHECK(file_kind_of_other("input", text, size) != FILE_DOCUMENT);
	CHECK(file_kind_of_other("README", text, size) != FILE_DOCUMENT);
	const enum file_kind kind = file_kind_of_yaml(text, size);
	size = unicode_remove_bom(text, size);
	if (config_set_parse(text, size, "input", &set, &err) == 0) {
		CHECK(kind != FILE_FOREIGN || set.n_vips == 0); // or --prune would delete them
		config_set_fini(&set);
	} else {
		CHECK(err.text[0] != '\0' && strpbrk(err.text, "\n\r\x1b") == NULL);
	}
	memory_free(text);
	return 0;
}
