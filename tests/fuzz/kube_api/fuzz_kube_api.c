// Any bytes as a kubeconfig, as a page of a list and as a watch. The objects go on into the facts of egress.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/hash.h"
#include "manager/clients/kubernetes/api/access.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/egress/intake.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_kubeconfig(const char *text)
{
	struct kube_access access;
	struct error err = { 0 };
	if (kube_access_parse(text, ".", NULL, &access, &err) != 0) {
		CHECK(err.text[0] != '\0');
		return;
	}
	REACHED("a kubeconfig");
	const char *token = access.credentials[KUBE_TOKEN].text;
	CHECK(strncmp(access.server, "http", 4) == 0 && (token == NULL || strpbrk(token, "\r\n") == NULL));
	kube_access_fini(&access);
}

// A page that is accepted has as many items as a parser of the whole text finds.
static void try_page(const json_t *page, size_t n_items, const struct kube_text *input)
{
	struct kube_follower f = { 0 };
	struct kube_query query;
	if (kube_answer_check_page(page, "Pod", n_items, NULL) != 0 ||
	    kube_follower_on_page(&f, kube_answer_metadata(page, "resourceVersion"), kube_answer_metadata(page, "continue"),
	                          NULL) != 0)
		return;
	REACHED("a page");
	json_t *whole = kube_answer_parse(input, NULL);
	CHECK(whole == NULL || json_array_size(json_object_get(whole, "items")) == n_items);
	json_decref(whole);
	kube_follower_ask(&f, mono_from_us(0), 0, &query);
	CHECK(strpbrk(query.text, " #\r\n") == NULL);
}

static void try_event(const json_t *event, struct egress_facts *facts)
{
	static const char *const kinds[EGRESS_KINDS] = { "Service", "EndpointSlice", "Node", "Pod" };
	for (enum egress_kind kind = 0; kind < EGRESS_KINDS; kind++) {
		enum kube_watch_type type;
		struct egress_plan plan = { 0 };
		if (kube_answer_check_event(event, kinds[kind], &type, NULL) != 0 ||
		    egress_intake_put(facts, kind, json_object_get(event, "object"), &plan, NULL) != 0)
			continue;
		CHECK(egress_plan_make(facts, &plan) == 0);
		for (uint32_t i = 0; i < plan.n_rules; i++) {
			REACHED("a rule");
			CHECK(ip_addr_is_same_family(&plan.rules[i].pod, &plan.rules[i].source));
		}
		egress_plan_fini(&plan);
	}
}

// Returns a hash of the objects.
static uint64_t try_answer(const struct kube_text *input, bool is_list, size_t chunk)
{
	struct kube_splitter s = { .is_list = is_list };
	struct egress_facts facts = { .config = { .node = "n", .class = KUBE_CLASS, .is_default_class = true } };
	struct kube_split split;
	uint64_t hash = 0;
	size_t n_items = 0;
	for (size_t at = 0; at < input->n; at += split.n_read) {
		if (kube_splitter_read(&s, input->bytes + at, input->n - at < chunk ? input->n - at : chunk, &split, NULL) != 0)
			break;
		if (split.object == NULL)
			continue;
		json_t *object = kube_answer_parse(split.object, NULL);
		hash = hash_bytes(split.object->bytes, split.object->n, hash);
		if (split.is_item)
			n_items++;
		else if (is_list)
			try_page(object, n_items, input);
		else
			try_event(object, &facts);
		json_decref(object);
	}
	egress_facts_fini(&facts);
	kube_splitter_fini(&s);
	return hash;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	const struct kube_text input = { .bytes = calloc(size + 1, 1), .n = size };
	memcpy(input.bytes, data, size);
	try_kubeconfig(input.bytes);
	CHECK(try_answer(&input, true, size) == try_answer(&input, true, 1));
	CHECK(try_answer(&input, false, size) == try_answer(&input, false, 3));
	free(input.bytes);
	return 0;
}
