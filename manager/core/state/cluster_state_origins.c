// Steps that come from an orchestrator's list, and so name their VM by its id (common/model/objects/vm_origin.h).
#include <string.h>

#include "common/base/scope.h"
#include "common/model/schema.h"
#include "common/model/value_text.h"
#include "manager/core/state/cluster_state_parts.h"
#include "manager/core/trust/rights.h"

bool cluster_state_has_origin(const struct cluster_state *s, const struct change *c)
{
	if (c->key.kind != OBJECT_DIP || c->is_delete || s->store.schema < SCHEMA_VM_LISTS)
		return false;
	return vm_origin_is_set(&c->dip.origin) &&
	       (move_is_start_or_stop(&c->dip.move) || c->dip.move.step == MOVE_PREPARE);
}

// A stop may come from a host that the VM has left, so it renames only the addresses that are still there.
static bool may_rename(const struct cluster_state *s, const struct dip_info *dip, const struct dip_info *step,
                       const struct identity *author)
{
	if (author->role != IDENTITY_AGENT || strcmp(author->name, step->host) != 0)
		return false;
	if (strcmp(dip->host, step->host) == 0)
		return true;
	return step->move.step != MOVE_STOP && rights_check_takeover(&s->store, author, dip, &(struct error){}) == 0;
}

int cluster_state_rename_vm(struct cluster_state *s, const struct dip_info *step, struct progress *p, struct error *err)
{
	if (!text_is_name(step->vm) || !text_is_name(step->origin.orchestrator) || !text_is_name(step->origin.id))
		return error_set(err, ERR_INVALID, "vm: its name and its id must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	const uint64_t key = addr_index_key_of_name(step->origin.id);
	const struct ip_addr *addr;
	for (uint32_t i = 0; (addr = addr_index_at(&s->index.origins, key, i)) != nullptr; i++) {
		const struct dip_info *dip = store_lookup_address(&s->store, addr);
		if (!vm_origin_is_same_vm(&dip->origin, &step->origin) || strcmp(dip->vm, step->vm) == 0 ||
		    !may_rename(s, dip, step, &p->author))
			continue;
		struct change put = { .key = object_key_of(OBJECT_DIP, dip), .dip = *dip };
		memcpy(put.dip.vm, step->vm, sizeof put.dip.vm);
		TRY(cluster_state_put(s, &put, p, err));
	}
	return 0;
}

int cluster_state_check_origin(const struct cluster_state *s, const struct dip_info *step, struct error *err)
{
	const struct dip_info *old = store_lookup_address(&s->store, &step->dip);
	if (old == nullptr || strcmp(old->vm, step->vm) != 0 || // the rules of starts refuse another name
	    vm_origin_may_use(&step->origin, &old->origin, step->move.adopts))
		return 0;
	return error_set(err, ERR_CONFLICT,
	                 "dip: %s belongs to another VM that is called \"%s\"; `anantactl vm delete` frees it",
	                 IP_ADDR_TEXT(&step->dip), step->vm);
}
