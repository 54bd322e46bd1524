#include "manager/clients/api/vips/changes/vip_marks.h"

#include "common/base/scope.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/plan/submit.h"

#define MARKS_MAX 4 // two kinds, each by an operator and by the managers

static int submit_marks(struct api_call *call, const json_t *args, struct change_list changes, const char *what,
                        json_t **ret_result)
{
	struct submission s = { .changes = changes };
	TRY(api_submit(call, args, &s));
	*ret_result = submission_result(&s, what, json_pack("{s:o}", "vip", json_from_addr(&changes.items[0].key.addr)));
	return 0;
}

static int mark_vip(struct api_call *call, const json_t *args, enum object_kind kind, const char *what,
                    json_t **ret_result)
{
	struct change put = { .key.kind = kind };
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &put.key.addr));
	return submit_marks(call, args, (struct change_list){ 1, 1, &put }, what, ret_result);
}

int vip_marks_blackhole(struct api_call *call, json_t *args, json_t **ret_result)
{
	return mark_vip(call, args, OBJECT_VIP_BLACKHOLE, "withdrawn", ret_result);
}

int vip_marks_divert(struct api_call *call, json_t *args, json_t **ret_result)
{
	return mark_vip(call, args, OBJECT_VIP_DIVERT, "diverted", ret_result);
}

static void add_deletes(const struct paged_array *marks, const struct ip_addr *vip, struct change_list *deletes)
{
	for (uint32_t i = 0; i < marks->n && deletes->n < MARKS_MAX; i++)
		if (ip_addr_equal(&store_mark_at(marks, i)->key.addr, vip))
			deletes->items[deletes->n++] = (struct change){ .key = store_mark_at(marks, i)->key, .is_delete = true };
}

int vip_marks_restore(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct change items[MARKS_MAX];
	struct change_list deletes = { .capacity = MARKS_MAX, .items = items };
	struct found_vip found;
	TRY(vip_find(call, json_get_text(args, "vip"), 0, &found));
	add_deletes(&call->state.diverted_vips, &found.config->vip, &deletes);
	add_deletes(&call->state.blackholed_vips, &found.config->vip, &deletes);
	if (deletes.n > 0)
		return submit_marks(call, args, deletes, "restored", ret_result);
	const struct submission nothing = { .terms.is_dry_run = json_get_flag(args, "dry_run"),
		                                .version = call->state.version,
		                                .is_unchanged = true };
	*ret_result =
		submission_result(&nothing, "restored", json_pack("{s:o}", "vip", json_from_addr(&found.config->vip)));
	return 0;
}
