#include "common/model/objects/locator.h"

#include <string.h>

#include "common/model/field_rows.h"
#include "common/model/objects/object.h"

static const struct field rest_fields[] = {
	{ .type = FIELD_ADDR, AT(locator_rest, locator), .is_required = true },
	{ .type = FIELD_ADDR, AT(locator_rest, dip) },
	{ NUMBER(locator_rest, networks) },
	{ NUMBER(locator_rest, version) },
	{ NUMBER(locator_rest, granted_version) },
	{ UNKNOWN(locator_rest) },
};
const struct record locator_rest_record = { "a resting locator", RECORD(rest_fields) };

void dip_info_list_locators(const struct dip_info *dip, struct ip_addr ret_locators[DIP_LOCATORS])
{
	ret_locators[0] = dip->locator;
	ret_locators[1] = dip->move.other_locator;
	ret_locators[2] = dip->move.first_locator;
}

bool dip_info_has_locator(const struct dip_info *dip, const struct ip_addr *addr)
{
	struct ip_addr locators[DIP_LOCATORS];
	dip_info_list_locators(dip, locators);
	for (int i = 0; i < DIP_LOCATORS; i++)
		if (ip_addr_equal(&locators[i], addr))
			return !ip_addr_is_unspecified(addr);
	return false;
}

struct ip_addr dip_info_locator_on(const struct dip_info *dip, const char *host)
{
	const char *const hosts[DIP_LOCATORS] = { dip->host, dip->move.other_host, dip->move.first_host };
	struct ip_addr locators[DIP_LOCATORS];
	dip_info_list_locators(dip, locators);
	for (int i = 0; i < DIP_LOCATORS && host[0] != '\0'; i++)
		if (strcmp(hosts[i], host) == 0)
			return locators[i];
	return (struct ip_addr){ { 0 } };
}

struct ip_addr dip_info_published_locator(const struct dip_info *dip)
{
	if (dip->locator_stage < LOCATOR_PUBLISHED)
		return (struct ip_addr){ { 0 } };
	return dip->locator;
}

bool dip_info_needs_route(const struct dip_info *dip)
{
	return dip->locator_stage != LOCATOR_ALONE || ip_addr_is_unspecified(&dip->locator);
}

void dip_info_copy_locators(struct dip_info *dip, const struct dip_info *from)
{
	dip->locator = from->locator;
	dip->locator_stage = from->locator_stage;
	dip->move.other_locator = from->move.other_locator;
	dip->move.first_locator = from->move.first_locator;
	dip->located_version = from->located_version;
	dip->stage_version = from->stage_version;
}
