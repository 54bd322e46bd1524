#include "manager/clients/kubernetes/core/mapping/agreement.h"

#include <inttypes.h>

#include "common/base/hash.h"

static bool are_equal(const struct kube_value *a, const struct kube_value *b)
{
	return a->number == b->number && strcmp(a->text, b->text) == 0;
}

// ---- documents ----

static const size_t scope_offsets[KUBE_SCOPES] = {
	[KUBE_SCOPE_LIMITS] = offsetof(struct vip_config, limits),
	[KUBE_SCOPE_SNAT] = offsetof(struct vip_config, snat),
	[KUBE_SCOPE_PROBE] = offsetof(struct endpoint, probe),
};

struct kube_value kube_value_read(const void *object, const struct kube_option_row *row)
{
	struct kube_value v = { .is_set = object != nullptr };
	if (object == nullptr)
		return v;
	const char *block = (const char *)object + scope_offsets[row->scope];
	if (kube_option_has_text(row))
		text_copy(v.text, sizeof v.text, block + row->field->offset);
	else
		v.number = field_number(row->field, block);
	return v;
}

void kube_value_write(void *object, const struct kube_option_row *row, const struct kube_value *v)
{
	char *block = (char *)object + scope_offsets[row->scope];
	if (kube_option_has_text(row))
		memcpy(block + row->field->offset, v->text, sizeof v->text);
	else
		field_set_number(row->field, block, v->number);
}

// ---- one Service ----

// A group holds in its whole tenant, so its name gets a suffix for the cluster and the namespace.
static struct kube_value translate_name(const struct kube_draft *d, const struct kube_option_row *row,
                                        const char *namespace, const char *name)
{
	struct kube_value v = { .is_set = true };
	if (name[0] == '\0')
		return v;
	if (row->naming == KUBE_NAMES_NODE) {
		const struct kube_backend *node = kube_node_set_lookup(d->group->nodes, name);
		text_copy(v.text, sizeof v.text, node != nullptr ? node->host : "");
	} else if (row->naming == KUBE_NAMES_GROUP) {
		const char *cluster = d->group->config->cluster;
		const uint64_t suffix = hash_bytes(namespace, strlen(namespace), hash_bytes(cluster, strlen(cluster), 0));
		text_format(v.text, sizeof v.text, "%s.%016" PRIx64, name, suffix);
	} else {
		text_copy(v.text, sizeof v.text, name);
	}
	return v;
}

static struct kube_value read_annotation(const struct kube_draft *d, const struct kube_service *s,
                                         const struct kube_option_row *row)
{
	const struct kube_options *o = &s->options;
	if (!o->is_set[row->option])
		return (struct kube_value){};
	if (kube_option_has_text(row))
		return translate_name(d, row, s->meta.namespace, o->texts + o->values[row->option]);
	return (struct kube_value){ .is_set = true, .number = o->values[row->option] };
}

// An unclear annotation asks for the value in force, if there is one.
static struct kube_value read_request(const struct kube_draft *d, struct kube_member *m,
                                      const struct kube_option_row *row, const struct kube_value *in_force)
{
	static const struct kube_value none;
	const struct kube_options *o = &m->service->options;
	if (o->is_unclear[row->option])
		return are_equal(in_force, &none) ? none : *in_force;
	const struct kube_value v = read_annotation(d, m->service, row);
	const char *node = v.is_set && row->naming == KUBE_NAMES_NODE ? o->texts + o->values[row->option] : "";
	if (node[0] != '\0' && v.text[0] == '\0')
		kube_problems_add(&m->outcome.problems, "UnknownNode",
		                  "%s has no effect, because there is no Node %.100s with an agent", row->key, node);
	return v;
}

static struct kube_value read_default(const struct kube_draft *d, const struct kube_option_row *row)
{
	const struct kube_default *item = kube_defaults_lookup(&d->group->config->defaults, d->pool, row->option);
	if (item == nullptr)
		return (struct kube_value){};
	struct kube_value v = { .is_set = true, .number = item->number };
	if (kube_option_has_text(row))
		v = translate_name(d, row, "", item->text);
	v.is_default = true;
	return v;
}

bool kube_value_is_mentioned(const struct kube_draft *d, enum kube_option option)
{
	for (uint32_t i = 0; i < d->n_members; i++) {
		const struct kube_options *o = &d->members[i]->service->options;
		if (o->is_set[option] || o->is_unclear[option])
			return true;
	}
	return kube_defaults_lookup(&d->group->config->defaults, d->pool, option) != nullptr;
}

// A mistake keeps the setting in force, so it does not bring a default back.
static bool blocks_default(const struct kube_member *m, const struct kube_option_row *row,
                           const struct kube_value *in_force)
{
	return in_force->is_set && m->service->options.is_unclear[row->option];
}

struct kube_value kube_value_of_member(const struct kube_draft *d, struct kube_member *m,
                                       const struct kube_option_row *row, const struct kube_value *in_force)
{
	const struct kube_value v = read_request(d, m, row, in_force);
	return v.is_set || blocks_default(m, row, in_force) ? v : read_default(d, row);
}

// ---- the whole address ----

static bool does_namespace_ask(const struct kube_draft *d, const struct kube_member *of,
                               const struct kube_option_row *row, const struct kube_value *value)
{
	for (uint32_t i = 0; i < d->n_members; i++) {
		if (!kube_draft_are_neighbors(d->members[i], of))
			continue;
		const struct kube_value asked = read_annotation(d, d->members[i]->service, row);
		if (asked.is_set && are_equal(&asked, value))
			return true;
	}
	return false;
}

// These options affect all ports, so the namespace that owns the key sets them. Any other needs all namespaces to
// agree. If the key has no owner, a value that is in force stays, so that joining an address cannot lift its limit.
bool kube_value_may_decide(const struct kube_draft *d, const struct kube_member *m, const struct kube_option_row *row,
                           const struct kube_value *value, const struct kube_value *in_force)
{
	char home[NAME_BYTES];
	const bool is_in_force = in_force->is_set && are_equal(value, in_force);
	if (kube_draft_home(d, home) ? strcmp(home, m->service->meta.namespace) == 0 : is_in_force)
		return true;
	for (uint32_t i = 0; i < d->n_members; i++)
		if (!kube_draft_are_neighbors(d->members[i], m) && !does_namespace_ask(d, d->members[i], row, value))
			return false;
	return true;
}

static void report_loser(struct kube_member *m, const struct kube_member *winner, const struct kube_option_row *row)
{
	if (winner != nullptr && kube_draft_are_neighbors(m, winner))
		kube_draft_report_clash(m, winner, row->option);
	else if (row->naming == KUBE_NAMES_GROUP)
		kube_problems_add(&m->outcome.problems, "SharingConflict",
		                  "%s has no effect, because other namespaces share the address", row->key);
	else
		kube_problems_add(&m->outcome.problems, "SharingConflict",
		                  "%s has no effect until the other namespaces on the shared address set the same value",
		                  row->key);
}

// The oldest Service that sets the option decides, if it may.
struct kube_value kube_value_agree(const struct kube_draft *d, const struct kube_option_row *row,
                                   const struct kube_value *in_force)
{
	const struct kube_member *winner = nullptr;
	struct kube_value agreed = read_default(d, row);
	for (uint32_t i = 0; winner == nullptr && i < d->n_members; i++) {
		struct kube_member *m = d->members[i];
		const struct kube_value value = read_request(d, m, row, in_force);
		if (!value.is_set && !blocks_default(m, row, in_force))
			continue;
		if (!kube_value_may_decide(d, m, row, &value, in_force))
			continue;
		agreed = value;
		if (value.is_set)
			winner = m;
	}
	// Without a winner or a default, the draft keeps the value that it has.
	const struct kube_value result = agreed.is_set ? agreed : kube_value_read(d->vip, row);
	for (uint32_t i = 0; i < d->n_members; i++) {
		const struct kube_value value = read_request(d, d->members[i], row, in_force);
		if (value.is_set && !are_equal(&value, &result))
			report_loser(d->members[i], winner, row);
	}
	return agreed;
}
