// Any JSON as [Service, EndpointSlice, Node]. Whatever decodes is mapped, and then mapped again on top of its result.
#include "common/base/check.h"
#include "manager/clients/kubernetes/core/mapping/mapping.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "tests/fuzz/reached.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void map_twice(const struct kube_service *service, const struct kube_slice *slice, const struct kube_node *node)
{
	static const struct kube_mapping_config config = { .tenant = "t", .cluster = "c", .max_nodes = 1 };
	char name[VIP_NAME_BYTES];
	struct kube_mapped first[KUBE_FAMILIES];
	struct kube_mapped second[KUBE_FAMILIES];
	struct kube_dip dip = { .is_server = true };
	if (node->n_addresses > 0)
		dip.addr = node->addresses[0];
	struct kube_node_set *nodes = kube_node_set_create(&node, 1, &dip, node->n_addresses > 0);
	struct kube_member member = { .service = service, .slices = &slice, .n_slices = 1 };
	struct kube_group g = {
		.config = &config, .nodes = nodes, .name = kube_vip_name("c", service, name), .members = &member, .n_members = 1
	};
	CHECK(kube_map(&g, first) == 0);
	CHECK(member.outcome.has_family[service->families[0]] || member.outcome.problems.n > 0);
	for (int f = 0; f < KUBE_FAMILIES; f++)
		g.present[f] = first[f].vip;
	CHECK(kube_map(&g, second) == 0);
	for (int f = 0; f < KUBE_FAMILIES; f++) {
		if (first[f].vip == NULL)
			continue;
		REACHED("a VIP");
		CHECK(vip_config_equal(first[f].vip, second[f].vip) && second[f].moved == NULL);
		CHECK(vip_config_has_access_lists(first[f].vip) == service->is_restricted);
	}
	kube_mapped_fini(first);
	kube_mapped_fini(second);
	kube_node_set_destroy(nodes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *json = json_loadb((const char *)data, size, 0, NULL);
	struct kube_service *service = NULL;
	struct kube_slice *slice = NULL;
	struct kube_node *node = NULL;
	if (kube_service_decode(json_array_get(json, 0), &service, NULL) == 0 &&
	    kube_slice_decode(json_array_get(json, 1), &slice, NULL) == 0 &&
	    kube_node_decode(json_array_get(json, 2), &node, NULL) == 0 &&
	    kube_service_is_wanted(service, KUBE_CLASS, true))
		map_twice(service, slice, node);
	kube_service_destroy(service);
	kube_slice_destroy(slice);
	kube_node_destroy(node);
	json_decref(json);
	return 0;
}
