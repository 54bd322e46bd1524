#include "manager/clients/cli/kubernetes/metallb/values.h"

#include <ctype.h>
#include <stdcountof.h>

#include "common/base/scope.h"
#include "manager/clients/cli/kubernetes/metallb/translation.h"

#define GROUP "metallb.io/"

static void refuse_old_pool(struct translation *t)
{
	(void)error_set(t->spec.err, ERR_INVALID, "this kind is too old; convert it to an IPAddressPool first");
}

// Objects of each kind refer only to the kinds that come earlier in this table.
static const struct kind_row {
	const char *kind;
	void (*translate)(struct translation *t);
	void (*complete)(struct translation *t);
} kinds[] = {
	{ "AddressPool", refuse_old_pool, nullptr },
	{ "IPAddressPool", translate_pool, complete_pool },
	{ "BFDProfile", translate_bfd_profile, nullptr },
	{ "BGPPeer", translate_peer, complete_peer },
	{ "Community", translate_community, nullptr },
	{ "L2Advertisement", translate_l2_advertisement, nullptr },
	{ "BGPAdvertisement", translate_bgp_advertisement, nullptr },
};
enum { KINDS = countof(kinds) };

static const struct kind_row *lookup_kind(const json_t *object)
{
	for (const struct kind_row *row = kinds; row < kinds + KINDS; row++)
		if (metallb_has_kind(object, row->kind))
			return row;
	return nullptr;
}

static bool is_of_group(const char *version)
{
	return version[0] == '\0' || strncmp(version, GROUP, strlen(GROUP)) == 0;
}

bool metallb_is_object(const json_t *object)
{
	return lookup_kind(object) != nullptr && is_of_group(json_get_text(object, "apiVersion"));
}

static bool is_dns_name(const char *name)
{
	size_t n = 0;
	while (isalnum((unsigned char)name[n]) || name[n] == '.' || name[n] == '-')
		n++;
	return n > 0 && n <= 253 && name[n] == '\0';
}

static int translate_object(struct translation *t, const struct kind_row *row, struct error *err)
{
	const char *name = metallb_name_of(t->object);
	if (!is_dns_name(name))
		return error_set(err, ERR_INVALID, "%s: metadata.name must have 1 to 253 letters, digits, dots and hyphens",
		                 row->kind);
	json_t *given = json_given(t->object, "spec");
	json_auto_t *spec = given != nullptr ? json_incref(given) : json_object();
	json_reader_init(&t->spec, spec, "spec.", err);
	if (err->code == 0)
		row->translate(t);
	if (err->code == 0)
		translation_note_unread(t, &t->spec);
	return err->code == 0 ? 0 : error_prefix(err, "%s %.70s: ", row->kind, name);
}

static int translate_all(struct translation *t, struct error *err)
{
	for (const struct kind_row *row = kinds; row < kinds + KINDS; row++) {
		for (size_t i = 0; i < json_array_size(t->objects); i++) {
			t->object = json_array_get(t->objects, i);
			if (metallb_has_kind(t->object, row->kind))
				TRY(translate_object(t, row, err));
		}
	}
	for (size_t i = 0; i < json_array_size(t->objects); i++) {
		t->object = json_array_get(t->objects, i);
		const struct kind_row *row = lookup_kind(t->object);
		if (row->complete != nullptr)
			row->complete(t);
	}
	return 0;
}

int metallb_values_make(const json_t *objects, struct metallb_values *ret_values, struct error *err)
{
	*ret_values = (struct metallb_values){ .values = json_pack("{s:{}}", "pools"), .notes = json_array() };
	if (ret_values->values == nullptr || ret_values->notes == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	if (json_array_size(objects) > METALLB_OBJECTS_MAX)
		return error_set(err, ERR_LIMIT, "the input has more than %d objects of MetalLB", METALLB_OBJECTS_MAX);
	struct translation t = { .objects = objects,
		                     .result = ret_values,
		                     .profiles = json_object(),
		                     .aliases = json_object(),
		                     .peer_names = json_object() };
	const int code = translate_all(&t, err);
	json_decref(t.profiles);
	json_decref(t.aliases);
	json_decref(t.peer_names);
	return code;
}

void metallb_values_fini(struct metallb_values *v)
{
	json_decref(v->values);
	json_decref(v->notes);
	*v = (struct metallb_values){};
}
