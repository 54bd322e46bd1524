// Any bytes as a pool's entries of `announce`: they are refused with a sentence, or name only a mux that they select.
#include "common/base/check.h"
#include "manager/clients/kubernetes/decode/announce.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct label rack = { "rack", "a" };
	static const struct kube_labels labels = { 1, &rack };
	static const struct kube_muxes muxes = { 1, { { "node1", &labels } } };
	struct pool pool = { 0 };
	struct error err = { 0 };
	json_t *root;
	if (json_read_text((const char *)data, size, &root, &err) != 0)
		return 0;
	const bool is_selected = kube_announce_selects(root, &labels);
	const int code = kube_announce_resolve(root, &muxes, &pool, &err);
	CHECK(code == 0 ? pool.n_advertisements > 0 : err.text[0] != '\0');
	for (uint32_t i = 0; code == 0 && i < pool.n_advertisements; i++) {
		if (pool.advertisements[i].n_muxes > 0 && pool.advertisements[i].by != ADVERTISE_NONE) {
			REACHED("a selected mux");
			CHECK(is_selected);
		}
	}
	fields_release(&pool_announce_record, &pool);
	json_decref(root);
	return 0;
}
