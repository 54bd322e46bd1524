#include "manager/clients/kubernetes/pods/node_fields.h"

#include "common/base/scope.h"
#include "manager/clients/kubernetes/decode/selector.h"

enum { GUEST_BGP_PORT = 7409 }; // BIRD cannot do without a listener

static int match_peer(json_t *peer, const json_t *node, bool *ret_matches, struct error *err)
{
	struct json_reader r;
	SCOPED(kube_selectors_fini) struct kube_selectors selectors = {};
	SCOPED(kube_labels_fini) struct kube_labels labels = {};
	json_reader_init(&r, peer, "bgp.peers[].", err);
	kube_selectors_read(&r, "nodeSelectors", &selectors);
	if (kube_labels_decode(node, &labels) != 0)
		error_set(err, ERR_NO_MEMORY, "out of memory");
	if (err->code == 0 && selectors.n > 0 && node == nullptr)
		error_set(err, ERR_NOT_FOUND, "the pod of ananta-manager has not written the node's labels yet");
	*ret_matches = kube_selectors_match(&selectors, &labels);
	return err->code;
}

int kube_fields_adapt_to_node(json_t *fields, const json_t *node, struct error *err)
{
	json_t *bgp = json_object_get(fields, "bgp");
	json_t *peers = json_object_get(bgp, "peers");
	for (size_t i = json_array_size(peers); i-- > 0;) {
		bool matches;
		TRY(match_peer(json_array_get(peers, i), node, &matches, err));
		json_object_del(json_array_get(peers, i), "nodeSelectors");
		if (matches)
			continue;
		json_array_remove(peers, i);
		json_object_set_new(bgp, "warn_unknown_peers", json_false()); // a pool may name the peers of all racks
	}
	if (json_array_size(peers) == 0)
		json_object_del(fields, "bgp");
	else if (json_is_true(json_object_get(node, "guest")) && json_given(bgp, "listen_port") == nullptr)
		json_object_set_new(bgp, "listen_port", json_integer(GUEST_BGP_PORT));
	return 0;
}
