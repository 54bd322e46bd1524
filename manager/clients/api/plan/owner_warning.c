#include "manager/clients/api/plan/owner_warning.h"

#include <string.h>

#include "common/model/fields.h"

#define KUBERNETES_OWNER "kubernetes/"

// The controller keeps the fields that only operators set, and the limits unless an annotation gives them.
static bool is_kept(const struct vip_config *old, const struct vip_config *new)
{
	struct vip_config rest = *new; // it borrows the lists
	rest.weight = old->weight;
	rest.on_overload = old->on_overload;
	rest.limits = old->limits;
	return vip_config_equal(old, &rest);
}

json_t *owner_warning_make(const struct vip_config *old, const struct vip_config *new)
{
	if (old == nullptr || strncmp(old->owner, KUBERNETES_OWNER, strlen(KUBERNETES_OWNER)) != 0)
		return nullptr;
	const char *effect = "will undo this change; change the Service instead";
	if (new == nullptr)
		effect = "creates it again while its Service exists; delete the Service instead";
	else if (strcmp(old->owner, new->owner) != 0)
		effect = "can no longer update it for its Service afterwards";
	else if (is_kept(old, new) && fields_equal(&vip_limits_record, &old->limits, &new->limits))
		return nullptr;
	else if (is_kept(old, new))
		effect = "restores the limits that the annotations of its Service set";
	return json_sprintf("owner: Kubernetes manages this VIP, and the controller %s %s", old->owner, effect);
}
