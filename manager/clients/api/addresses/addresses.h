// The operations on the addresses of VMs, for their rows.
#pragma once

#include "manager/clients/api/addresses/address_fetch.h"
#include "manager/clients/api/addresses/drain_progress.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/core/state/addr_list.h"

int addresses_list(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_show(struct api_call *call, json_t *args, json_t **ret_result);
// Changes a DIP's tenant, security groups or limits.
int addresses_set(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_delete(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_share(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_unshare(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_show_attachment(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_attach(struct api_call *call, json_t *args, json_t **ret_result);
// Detaches a VM that has stopped.
int addresses_stop(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_drain(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_show_drain(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_undrain(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_list_moves(struct api_call *call, json_t *args, json_t **ret_result);
// Moves a powered-off VM to another host.
int addresses_move_cold(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_prepare_move(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_show_move(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_cancel_move(struct api_call *call, json_t *args, json_t **ret_result);
// Attaches a starting VM to a private network, or to addresses of its host's prefixes.
int addresses_start_member(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_prepare_member(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_stop_member(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_show_vm(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_stop_vm(struct api_call *call, json_t *args, json_t **ret_result);
int addresses_delete_vm(struct api_call *call, json_t *args, json_t **ret_result);

// Fetches the VM that the argument "vm" names or that has this address, replacing call->state, and lists its addresses.
// Returns ERR_CONFLICT if several VMs have that name.
NODISCARD int addresses_fetch_vm(struct api_call *call, const json_t *args, struct addr_list *dips);

// Appends a warning if VIPs of `state` use a DIP that is about to be deleted.
void addresses_warn_of_vips(const struct store *state, const struct ip_addr *dip, json_t *warnings);

// Asks the DIP's host whether a VM may use the DIP's interface. Returns ERR_CONFLICT if the host refuses.
NODISCARD int addresses_check_interface(struct api_call *call, const struct dip_info *dip);

struct address_sink {
	void (*take)(json_t *item, void *user); // the item becomes the sink's
	void *user;
	bool wants_policy; // else tenants and groups stay empty
	bool wants_stopped; // they come last
};

// Passes all items of address.list to the sink, one by one. Unlike a walk through the list's pages, this fetches each
// VIP and queries each host only once.
NODISCARD int addresses_list_all(struct api_call *call, const struct address_sink *sink);
