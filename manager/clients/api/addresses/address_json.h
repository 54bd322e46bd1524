// The shapes Address, Attachment and AddressMove, made from the managers' answers.
#pragma once

#include "manager/clients/api/base/operation.h"
#include "manager/core/index/addr_index.h"

struct address_view {
	const struct store *state;
	const struct node_list *hosts;
	struct addr_index holders; // of a DIP: its VIPs
	size_t n_vips_most; // that an address names; 0: all
	bool lacks_vips; // the state may not have all holders
};

// Builds view->holders, the index from each DIP to its VIPs. Returns ERR_NO_MEMORY if out of memory. The caller frees
// the index even after a failure.
NODISCARD int address_view_index(struct address_view *view, struct error *err);

json_t *address_json_make(const struct address_view *view, const struct dip_info *dip);
json_t *address_json_make_attachment(const struct dip_info *dip);
json_t *address_json_make_move(const struct dip_move *m);
