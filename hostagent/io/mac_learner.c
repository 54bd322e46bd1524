#include "hostagent/io/mac_learner.h"

#include <string.h>

#include "common/io/os/log.h"
#include "common/model/value_text.h"

#define COMMAND_MS 8000

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct mac_learner *l = user;
	l->is_asking = false;
	if (reply == nullptr)
		log_warn("mac-not-learnt", "text=\"%s\"", err->text);
}

// Finds the VM's MAC in another DIP of the VM, or else in the VM's frames.
static bool find_mac(const struct mac_learner *l, const struct store *store, const struct agent_dip *dip,
                     struct dip_info *info)
{
	store_complete_mac(store, info);
	return dip_info_has_mac(info) || data_plane_judge_mac(l->dp, dip->port, info->mac) == VM_MAC_SEEN;
}

void mac_learner_tend(struct mac_learner *l, const struct store *store)
{
	const struct agent_config *config = data_plane_get_config(l->dp);
	struct message request = { .type = MESSAGE_COMMAND_REQUEST };
	if (l->is_asking || config == nullptr)
		return;
	for (uint32_t i = 0; i < config->n_dips; i++) {
		const struct agent_dip *dip = &config->dips[i];
		const struct dip_info *info = dip->port == AGENT_NO_PORT ? nullptr : store_lookup_dip(store, &dip->dip);
		struct change put = { .key = object_key_of_addr(OBJECT_DIP, &dip->dip) };
		if (info == nullptr || dip_info_has_mac(info) || dip_info_is_shared(info) || dip->port == config->machine_port)
			continue;
		put.dip = *info;
		if (!find_mac(l, store, dip, &put.dip))
			continue;
		log_info("mac-learnt", "vm=%s interface=%s mac=%s", info->vm, info->interface, MAC_TEXT(put.dip.mac));
		if (change_list_append(&request.changes, &put) != 0)
			break;
	}
	if (request.changes.n > 0)
		l->is_asking = manager_link_request(l->link, &request, COMMAND_MS, on_reply, l) == 0;
	change_list_fini(&request.changes);
}
