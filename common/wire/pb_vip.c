// Configurations of VIPs: pb_from_vip and pb_to_vip of pb_model.h.
#include "common/base/memory.h"
#include "common/wire/pb_fields.h"
#include "common/wire/pb_model.h"
#include "common/wire/pb_unknown.h"

Ananta__VipConfig *pb_from_vip(struct arena *a, const struct vip_config *vip)
{
	Ananta__VipConfig *pb = (void *)pb_from_fields(a, &vip_record, vip, &ananta__vip_config__descriptor);
	if (pb == NULL)
		return NULL;
	// The stored form has a flag for each value.
	pb->refuses_when_down = vip->when_all_down == ALL_DOWN_REFUSE;
	pb->withdraws_when_down = vip->when_all_down == ALL_DOWN_WITHDRAW;
	if (vip->announced.is_by_pool) {
		pb->announced =
			(void *)pb_from_fields(a, &vip_announcement_record, &vip->announced, &ananta__vip_announcement__descriptor);
		if (pb->announced == NULL)
			return NULL;
	}
	return pb_restore_unknown(a, vip, pb) == 0 ? pb : NULL;
}

// Into one order again, which messages do not have. Whether they are of the VIP's family is vip_config_validate's.
static int sort_access(struct endpoint *e, struct error *err)
{
	if (e->n_access == 0 || access_rules_validate(e->access, e->n_access, &e->access[0].prefix.addr, err) == 0)
		return 0;
	return error_set(err, ERR_MALFORMED, "an invalid access list");
}

// A VIP of the state was validated, but not what a mux or agent gets from a manager of another version.
static int fill_vip(const Ananta__VipConfig *pb, struct vip_config *vip, struct error *err)
{
	int code = pb_to_fields(&pb->base, &vip_record, vip, err);
	if (pb->refuses_when_down || pb->withdraws_when_down)
		vip->when_all_down = pb->refuses_when_down ? ALL_DOWN_REFUSE : ALL_DOWN_WITHDRAW;
	if (code == 0 && pb->announced != NULL)
		code = pb_to_fields(&pb->announced->base, &vip_announcement_record, &vip->announced, err);
	if (code == 0 && vip_limits_validate(&vip->limits, err) != 0)
		code = error_set(err, ERR_MALFORMED, "invalid limits");
	for (uint32_t i = 0; code == 0 && i < vip->n_endpoints; i++)
		code = sort_access(&vip->endpoints[i], err);
	return code != 0 ? code : pb_keep_unknown(pb, vip, err);
}

int pb_to_vip(const Ananta__VipConfig *pb, struct vip_config **ret_vip, struct error *err)
{
	struct vip_config *vip = memory_array(1, sizeof *vip);
	int code = vip != NULL ? fill_vip(pb, vip, err) : error_set(err, ERR_NO_MEMORY, "out of memory");
	if (code != 0) {
		vip_config_destroy(vip);
		return code;
	}
	*ret_vip = vip;
	return 0;
}
