// Shares an address between VMs, and ends that (common/model/objects/dip_sharing.h).
#include <string.h>

#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/names/vm_lookup.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/rpc/network_cache.h"

static int find_vm(struct api_call *call, const char *name, const struct ip_addr *address, struct ip_addr *ret_dip)
{
	if (!vm_name_parse(name, &(struct vm_name){}))
		return api_refuse(call, "between: \"%.80s\" is neither an address nor the name of a VM", name);
	TRY(vm_lookup_fetch(call->client, name, &call->state, &call->err));
	const struct network *network = network_cache_match(call->client, address);
	const struct vm_scope in = { &call->state, vm_family_of(address), .network = network,
		                         .is_outside_networks = network == nullptr, .prefers_running = true };
	return vm_lookup(in, name, ret_dip, &call->err) == 0 ? 0 : error_prefix(&call->err, "between: ");
}

static int read_sharers(struct api_call *call, const json_t *between, struct dip_info *dip)
{
	struct ip_addr mapped;
	for (size_t i = 0; i < json_array_size(between); i++) {
		const char *word = json_string_value(json_array_get(between, i));
		struct ip_addr *sharer = &dip->sharing.sharers[dip->sharing.n_sharers++];
		if (typed_addr_parse(word, sharer, nullptr) != 0)
			TRY(find_vm(call, word, &dip->dip, sharer));
		// A member may be named by its private address alone.
		const struct network *n = network_cache_match(call->client, &dip->dip);
		if (n != nullptr && network_find_block(n, sharer) < 0 && network_to_dip(n, sharer, &mapped))
			*sharer = mapped;
	}
	return 0;
}

// A claim needs a leader, and fewer than three managers have none after the loss of the wrong machine.
static void warn_of_leader(struct api_call *call, json_t *result)
{
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct error err = {};
	struct message reply;
	if (client_request(call->client, &request, MESSAGE_CLUSTER_REPLY, &reply, &err) != 0)
		return;
	if (reply.cluster.n_replicas == 1 || reply.cluster.n_replicas == 2)
		json_object_set_new(
			result, "warnings",
			json_pack("[s]", "a failover needs the managers' leader, and with fewer than three managers, the loss of "
		                     "one server can leave the site without one. The address then stays at its old VM. "
		                     "Join a third manager"));
	message_fini(&reply);
}

static json_t *list_sharers(const struct dip_info *dip)
{
	json_t *between = json_array();
	for (uint32_t i = 0; dip != nullptr && i < dip->sharing.n_sharers; i++)
		json_array_append_new(between, json_from_addr(&dip->sharing.sharers[i]));
	return json_pack("{s:o}", "sharers", between);
}

static int try_share(struct api_call *call, json_t *args, json_t **ret_result)
{
	const struct ip_addr address = json_get_addr(args, "dip");
	struct change put = { .key = object_key_of_addr(OBJECT_DIP, &address),
		                  .dip = { .dip = address, .sharing.step = SHARING_SET } };
	struct submission s = { .changes = { 1, 1, &put } };
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &address, WITH_POLICY)));
	TRY(read_sharers(call, json_object_get(args, "between"), &put.dip));
	TRY(edit_submit(call, args, put.key, &s));
	call->is_created = !s.terms.is_dry_run && store_lookup_address(&call->state, &address) == nullptr;
	*ret_result = submission_result(&s, "shared", json_pack("{s:o}", "dip", json_from_addr(&address)));
	if (put.dip.sharing.n_sharers > 1)
		warn_of_leader(call, *ret_result);
	body_warn_of_losses("the address", list_sharers(store_lookup_address(&call->state, &address)),
	                    list_sharers(&put.dip), *ret_result);
	return 0;
}

int addresses_share(struct api_call *call, json_t *args, json_t **ret_result)
{
	const size_t n = json_array_size(json_object_get(args, "between"));
	if (edit_check_words(args, "between", &call->err) != 0)
		return api_bad_request(call);
	if (n == 0 || n > LIMIT_SHARERS)
		return api_refuse(call, "between: must name 1 to %d VMs, got %zu", LIMIT_SHARERS, n);
	return edit_run(call, args, try_share, ret_result);
}
