#include "manager/clients/api/status/findings.h"

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/base/reason.h"
#include "common/base/scope.h"
#include "common/model/event_object.h"
#include "common/model/value_text.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/status/prefix_findings.h"

const char *finding_name_of(const struct finding *f, const char *kind)
{
	const size_t n = strlen(kind);
	return strncmp(f->object, kind, n) == 0 && f->object[n] == ' ' ? f->object + n + 1 : nullptr;
}

bool finding_get_vip(const struct finding *f, struct ip_addr *ret_vip)
{
	const struct event_object o = event_object_parse(EVENT_OBJECT_VIP, f->object);
	if (o.kind == EVENT_OBJECT_NONE)
		return false;
	*ret_vip = o.addr;
	return true;
}

const char *finding_format_subject(const char *object, const char *vip_name, const char *tenant, char *buf)
{
	if (vip_name[0] == '\0')
		text_format(buf, FINDING_SUBJECT_BYTES, "%s", object);
	else
		text_format(buf, FINDING_SUBJECT_BYTES, "%s (%s@%s)", object, vip_name, tenant);
	return buf;
}

void findings_name_vips(struct findings *f, const struct store *vips)
{
	for (uint32_t i = 0; i < f->n; i++) {
		struct ip_addr addr;
		const struct vip_config *vip = finding_get_vip(&f->items[i], &addr) ? store_lookup_vip(vips, &addr) : nullptr;
		if (vip == nullptr)
			continue;
		memcpy(f->items[i].vip_name, vip->name, sizeof vip->name);
		memcpy(f->items[i].tenant, vip->tenant, sizeof vip->tenant);
	}
}

int findings_add(struct findings *f, enum fault_type type, uint64_t since_ms, const char *object, const char *command,
                 const char *format, ...)
{
	struct finding *items = memory_grow(f->items, f->n, &f->capacity, sizeof *items);
	if (items == nullptr)
		return ERR_NO_MEMORY;
	f->items = items;
	struct finding *item = &items[f->n++];
	*item = (struct finding){ .kind = &fault_rows[type], .since_ms = since_ms };
	text_copy(item->repair, sizeof item->repair, item->kind->repair);
	text_format(item->what, sizeof item->what, "%s", item->kind->word);
	text_format(item->object, sizeof item->object, "%s", object);
	text_format(item->command, sizeof item->command, "%s", command);
	va_list args;
	va_start(args, format);
	prose_vformat(item->text, sizeof item->text, format, args);
	va_end(args);
	return 0;
}

int findings_advise(struct findings *f, const char *repair, int code)
{
	if (code == 0 && repair != nullptr)
		text_copy(f->items[f->n - 1].repair, sizeof f->items->repair, repair);
	return code;
}

int findings_advise_holder(struct findings *f, const struct ip_addr *vip, int code)
{
	if (code != 0)
		return code;
	struct finding *last = &f->items[f->n - 1];
	text_format(last->repair, sizeof last->repair, "%s. Behind a provider's or hypervisor's filter, " KEEP_AT_HOLDER,
	            last->kind->repair, IP_ADDR_TEXT(vip));
	return 0;
}

int findings_blame(struct findings *f, const char *culprit, int code)
{
	if (code == 0 && culprit != nullptr)
		text_copy(f->items[f->n - 1].culprit, sizeof f->items->culprit, culprit);
	return code;
}

int findings_explain(struct findings *f, const char *culprit, int code)
{
	if (code == 0)
		f->items[f->n - 1].is_of_culprit = true;
	return findings_blame(f, culprit, code);
}

// Links each effect to the finding that causes it, and gives it the repair of that cause. The effects stay in the list,
// because scripts and alerts look for their kinds.
static void link_effects(struct findings *f)
{
	json_auto_t *down = json_object();
	for (uint32_t i = 0; i < f->n; i++)
		if (f->items[i].is_of_culprit)
			json_object_set_new(down, f->items[i].culprit, json_integer(i));
	for (struct finding *effect = f->items; effect < f->items + f->n; effect++) {
		const json_t *index = json_object_get(down, effect->culprit);
		if (index == nullptr || effect->is_of_culprit)
			continue;
		const struct finding *cause = &f->items[json_integer_value(index)];
		memcpy(effect->cause, cause->object, sizeof effect->cause);
		memcpy(effect->repair, cause->repair, sizeof effect->repair);
		effect->is_summed_up =
			cause->kind == &fault_rows[FAULT_ROUTER_DOWN] || cause->kind == &fault_rows[FAULT_BGP_DOWN];
	}
}

const char *findings_manager_repair(const struct error *why)
{
	if (why->code == ERR_DENIED)
		return "the manager is running: check the certificates and clocks of both sides, and `anantactl pki list`";
	if (why->code == ERR_TIMEOUT)
		return "the manager is silent, and its port is not closed: check the firewalls on both machines and between "
			   "them, and whether it hangs or has lost power";
	if (error_reason(why) == REASON_CONNECTION_LIMIT)
		return "the manager is running: end other connections to it, such as those of `anantactl events --follow`";
	if (error_reason(why) == REASON_NO_ROUTE)
		return "check the manager's address, the routes, gateways and firewalls on the way, and its machine's power";
	if (error_reason(why) == REASON_PORT_CLOSED)
		return "the port is closed: start ananta-manager there, unless the address is wrong or a firewall rejects it";
	return "check the manager's address and port, its log, and the firewalls on the way";
}

static int compare_findings(const void *a, const void *b)
{
	const struct finding *x = a;
	const struct finding *y = b;
	if (x->kind != y->kind)
		return x->kind < y->kind ? -1 : 1;
	int order = strcmp(x->what, y->what);
	if (order == 0)
		order = strverscmp(x->object, y->object); // host2 before host10
	return order != 0 ? order : strcmp(x->text, y->text);
}

int findings_make(const struct status_facts *facts, struct findings *ret_findings)
{
	SCOPED(findings_fini) struct findings f = {};
	TRY(evaluate_managers(facts, &f));
	if (facts->state != nullptr) {
		TRY(evaluate_nodes(facts, &f));
		TRY(evaluate_loss(facts, &f));
		TRY(evaluate_routers(facts, &f));
		TRY(evaluate_prefixes(facts, &f));
		TRY(evaluate_announcing(facts, &f));
		TRY(facts->live != nullptr ? evaluate_live_vips(facts, &f) : evaluate_vips(facts, &f));
	}
	if (facts->networks != nullptr)
		TRY(evaluate_networks(facts, &f));
	TRY(evaluate_prefix_usage(facts, &f));
	TRY(evaluate_clocks(facts, &f));
	if (facts->state != nullptr) {
		TRY(evaluate_isolation(facts, &f));
		findings_name_vips(&f, facts->state);
	}
	link_effects(&f);
	if (f.n > 0)
		qsort(f.items, f.n, sizeof *f.items, compare_findings);
	*ret_findings = TAKE(f);
	return 0;
}

void findings_fini(struct findings *f)
{
	memory_free(f->items);
	*f = (struct findings){};
}
