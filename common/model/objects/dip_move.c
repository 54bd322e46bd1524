#include "common/model/objects/dip_move.h"

#include <string.h>

#include "common/model/objects/object.h"

bool dip_info_involves(const struct dip_info *dip, const char *host)
{
	return host[0] != '\0' && (strcmp(dip->host, host) == 0 || strcmp(dip->move.other_host, host) == 0 ||
	                           strcmp(dip->move.first_host, host) == 0);
}

bool dip_info_moves_with(const struct dip_info *dip, const char *host)
{
	return (dip->move.other_host[0] != '\0' || dip->move.first_host[0] != '\0') && dip_info_involves(dip, host);
}

const char *dip_info_interface_on(const struct dip_info *dip, const char *host)
{
	if (strcmp(dip->host, host) == 0)
		return dip->interface;
	return strcmp(dip->move.other_host, host) == 0 ? dip->move.other_interface : "";
}

uint16_t dip_info_slot_left_on(const struct dip_info *dip, const char *host)
{
	if (strcmp(dip->move.first_host, host) == 0)
		return dip->move.first_slot;
	return strcmp(dip->move.other_host, host) == 0 ? dip->move.other_slot : 0;
}

static void swap_names(char *a, char *b)
{
	char kept[NAME_BYTES];
	memcpy(kept, a, sizeof kept);
	memcpy(a, b, sizeof kept);
	memcpy(b, kept, sizeof kept);
}

void dip_info_switch(struct dip_info *dip, const char *host, uint64_t number)
{
	struct dip_move *m = &dip->move;
	m->number = number;
	m->is_incoming = false;
	if (strcmp(dip->host, host) == 0)
		return;
	swap_names(dip->host, m->other_host);
	swap_names(dip->interface, m->other_interface);
	m->other_slot = dip->outside_slot;
	dip->outside_slot = 0;
	const struct ip_addr locator = m->other_locator;
	m->other_locator = dip->locator;
	dip->locator = locator;
	if (m->first_host[0] == '\0') {
		memcpy(m->first_host, m->other_host, sizeof m->first_host);
		m->first_slot = m->other_slot;
		m->first_locator = m->other_locator;
	} else if (strcmp(m->first_host, dip->host) == 0) {
		memset(m->first_host, 0, sizeof m->first_host);
		m->first_locator = (struct ip_addr){ { 0 } };
	}
}
