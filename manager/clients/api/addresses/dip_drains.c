// Drains and undrains single DIPs.
#include "common/base/scope.h"
#include "manager/clients/api/addresses/addresses.h"
#include "manager/clients/api/addresses/drain_plan.h"
#include "manager/clients/api/facts/dip_health.h"
#include "manager/clients/api/names/vip_find.h"
#include "manager/clients/api/names/vm_lookup.h"

struct target {
	struct ip_addr dip;
	struct ip_addr vip; // unspecified: all of its VIPs
	struct object_key key;
};

static int read_target(struct api_call *call, const json_t *args, struct target *t)
{
	*t = (struct target){ .dip = json_get_addr(args, "dip") };
	t->key = object_key_of_addr(OBJECT_DRAIN, &t->dip);
	if (json_given(args, "vip") == nullptr)
		return 0;
	TRY(vip_find_addr(call, json_get_text(args, "vip"), &t->vip));
	ip_addr_format(&t->vip, t->key.name);
	const int code = api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &t->vip, WITH_NETWORK));
	if (code != 0 && code != ERR_DENIED) // the right to drain does not need the right to read
		return code;
	call->err = (struct error){};
	vm_lookup_in_network_of(&call->state, &t->vip, &t->dip);
	t->key.addr = t->dip;
	return 0;
}

static json_t *make_result(const struct submission *s, const char *what, const struct target *t)
{
	return submission_result(s, what,
	                         json_pack("{s:o, s:s?}", "dip", json_from_addr(&t->dip), "vip",
	                                   t->key.name[0] != '\0' ? t->key.name : nullptr));
}

static int add_plan(struct api_call *call, struct target *t, json_t *result)
{
	if (t->key.name[0] != '\0')
		TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_KEY, &t->vip, WITH_DIPS)));
	else
		TRY(api_query(call, query_addr(OBJECT_VIP, QUERY_DIP, &t->dip, WITH_DIPS)));
	drain_plan_begin(result);
	for (uint32_t i = 0; i < call->state.vips.n; i++)
		drain_plan_add_endpoints(result, &call->state, store_vip(&call->state, i),
		                         &(struct addr_list){ 1, 1, &t->dip });
	return 0;
}

static int submit_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct target t;
	TRY(read_target(call, args, &t));
	struct change put = { .key = t.key };
	struct submission s = { .changes = { 1, 1, &put } };
	TRY(api_submit(call, args, &s));
	*ret_result = make_result(&s, "drained", &t);
	return s.terms.is_dry_run ? add_plan(call, &t, *ret_result) : 0;
}

int addresses_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	return drain_plan_run(call, args, submit_drain, ret_result);
}

int addresses_show_drain(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct target t;
	struct drain_facts facts = { .state = &call->state };
	enum drain_end end;
	TRY(read_target(call, args, &t));
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &t.dip, 0)));
	TRY(api_query_more(call, query_addr(OBJECT_VIP, QUERY_DIP, &t.dip, 0)));
	const struct dip_info *dip = store_lookup_dip(&call->state, &t.dip);
	if (store_lookup_address(&call->state, &t.dip) == nullptr && call->state.vips.n == 0)
		return address_refuse_unknown(call, &t.dip);
	if (drain_lookup(&call->state, &t.dip, &t.vip) != nullptr)
		TRY(drain_ask(call, args, dip != nullptr ? dip->host : nullptr, &facts));
	*ret_result = drain_make_progress(&facts, &t.dip, &t.vip, &end);
	return 0;
}

// A DIP can have a drain of one VIP and a drain of all at once.
static void warn_of_other_drain(const struct store *state, const struct target *t, json_t *result)
{
	const struct object_key of_all = object_key_of_addr(OBJECT_DRAIN, &t->dip);
	if (t->key.name[0] != '\0' && store_lookup_mark(state, &of_all) != nullptr)
		json_object_set_new(result, "warnings",
		                    json_pack("[s]", "it is still drained of all its VIPs; undrain it without naming a VIP"));
}

static int refuse_undrain(const struct store *state, const struct target *t, struct error *err)
{
	char dip[IP_ADDR_TEXT_BYTES];
	ip_addr_format(&t->dip, dip);
	if (drain_lookup(state, &t->dip, &t->vip) != nullptr)
		return error_advise(err, ERR_CONFLICT, ERROR_OPTION_VIP,
		                    "dip: %s is drained of all of its VIPs; undrain it without --vip", dip);
	return error_set(err, ERR_NOT_FOUND, "dip: %s is not drained%s%s", dip, t->key.name[0] != '\0' ? " of " : "",
	                 t->key.name);
}

static int list_undrains(const struct store *state, const struct target *t, struct change_list *list, struct error *err)
{
	const struct store_mark *drain;
	for (uint32_t i = 0; (drain = dip_health_mark(state, OBJECT_DRAIN, &t->dip, i)) != nullptr; i++)
		if ((t->key.name[0] == '\0' || object_key_equal(&drain->key, &t->key)) &&
		    change_list_append(list, &(struct change){ .key = drain->key, .is_delete = true }) != 0)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
	return list->n > 0 ? 0 : refuse_undrain(state, t, err);
}

int addresses_undrain(struct api_call *call, json_t *args, json_t **ret_result)
{
	struct target t;
	TRY(read_target(call, args, &t));
	TRY(api_query(call, query_addr(OBJECT_DIP, QUERY_KEY, &t.dip, 0)));
	SCOPED(change_list_fini) struct change_list undrains = {};
	TRY(list_undrains(&call->state, &t, &undrains, &call->err));
	struct submission s = { .changes = undrains };
	TRY(api_submit(call, args, &s));
	*ret_result = make_result(&s, "undrained", &t);
	warn_of_other_drain(&call->state, &t, *ret_result);
	return 0;
}
