// Any bytes as the controller's configuration: it is refused with a sentence, or its names are safe in URLs and VIPs.
#include <string.h>

#include "common/base/check.h"
#include "common/io/json/json_reader.h"
#include "manager/clients/kubernetes/controller/config.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_selector_text(const struct kube_selector *s)
{
	char text[ADVERTISEMENT_SELECTOR_BYTES];
	struct selector parsed;
	if (s->n == 0 || kube_selector_format(s, text, sizeof text, NULL) != 0)
		return;
	REACHED("a selector");
	CHECK(selector_parse(text, &parsed, NULL) == 0 && parsed.n == s->n);
	for (uint32_t i = 0; i < s->n; i++) {
		const struct kube_labels one = { 1, &s->terms[i].label };
		CHECK(selector_matches(&parsed, one.items, 1) == kube_selector_matches(s, &one));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct kube_config c;
	struct error err = { 0 };
	json_t *root;
	if (json_read_text((const char *)data, size, &root, &err) != 0)
		return 0;
	const int code = kube_config_read(root, &c, &err);
	json_decref(root);
	if (code != 0) {
		CHECK(err.text[0] != '\0');
		return 0;
	}
	CHECK(text_is_name(c.namespace) && text_is_name(c.lease) && c.mapping.max_nodes > 0);
	if (c.join_dir[0] == '\0') {
		REACHED("a configuration with managers");
		CHECK(c.managers.n > 0 && text_is_name(c.mapping.tenant) && label_is_word(c.mapping.owner));
	}
	for (uint32_t i = 0; i < c.mapping.pools.n; i++)
		for (uint32_t k = 0; k < c.mapping.pools.items[i].service_selectors.n; k++)
			check_selector_text(&c.mapping.pools.items[i].service_selectors.items[k]);
	kube_config_fini(&c);
	return 0;
}
