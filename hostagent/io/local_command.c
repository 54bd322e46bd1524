#include "hostagent/io/local_command.h"

#include <string.h>

#include "hostagent/core/config/config.h"

static int check_put(struct dip_info *dip, const char *host, const struct store *store, struct error *err)
{
	if (dip->host[0] == '\0')
		text_copy(dip->host, sizeof dip->host, host);
	if (strcmp(dip->host, host) != 0)
		return error_set(err, ERR_INVALID, "host: this agent is %s, it cannot attach for %s", host, dip->host);
	if (!dip_info_is_vhost_user(dip) && strlen(dip->interface) >= KERNEL_INTERFACE_BYTES)
		return error_set(err, ERR_INVALID, "interface: at most %d characters, got \"%s\"", KERNEL_INTERFACE_BYTES - 1,
		                 dip->interface);
	store_complete_mac(store, dip);
	return 0;
}

static int check_delete(const struct ip_addr *dip, const char *host, const struct store *store, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const struct dip_info *info = store_lookup_dip(store, dip);
	if (info == nullptr || !dip_info_involves(info, host))
		return error_set(err, ERR_NOT_FOUND, "dip: %s is not attached to %s", ip_addr_format(dip, text), host);
	return 0;
}

int local_command_check(struct change_list *changes, const char *host, const struct store *store, struct error *err)
{
	if (changes->n == 0)
		return error_set(err, ERR_INVALID, "the command holds no change");
	for (uint32_t i = 0; i < changes->n; i++) {
		struct change *c = &changes->items[i];
		if (change_is_policy_of_attachment(changes, i))
			continue;
		if (c->key.kind != OBJECT_DIP)
			return error_set(err, ERR_INVALID, "an agent's socket takes only DIPs; ask a manager for the rest");
		int code = c->is_delete ? check_delete(&c->key.addr, host, store, err) : check_put(&c->dip, host, store, err);
		if (code != 0)
			return code;
	}
	return 0;
}

int local_command_check_interfaces(const struct local_socket_config *config, const struct change_list *changes,
                                   struct error *err)
{
	char buf[CAUSE_BYTES];
	for (uint32_t i = 0; i < changes->n; i++) {
		const struct change *c = &changes->items[i];
		const char *refusal = c->is_delete || c->key.kind != OBJECT_DIP || c->dip.move.step == MOVE_STOP
		                          ? nullptr
		                          : config->judge_interface(c->dip.interface, buf, config->user);
		if (refusal != nullptr)
			return error_set(err, ERR_INVALID, "interface: %s", refusal);
	}
	return 0;
}
