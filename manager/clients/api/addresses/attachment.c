#include "manager/clients/api/addresses/attachment.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/model/qualified_name.h"
#include "common/model/typed_addr.h"
#include "manager/clients/api/plan/body.h"
#include "manager/clients/api/plan/edit.h"
#include "manager/clients/documents/member_dns.h"

// ---- policies ----

uint8_t attachment_policy_parts(const json_t *args)
{
	uint8_t parts = 0;
	parts |= json_given(args, "tenant") != nullptr && json_given(args, "network") == nullptr ? POLICY_TENANT : 0;
	parts |= json_given(args, "groups") != nullptr ? POLICY_GROUPS : 0;
	parts |= json_given(args, "firewall") != nullptr ? POLICY_FIREWALL : 0;
	parts |= json_given(args, "egress_pps") != nullptr ? POLICY_PPS : 0;
	parts |= json_given(args, "egress_bps") != nullptr ? POLICY_BPS : 0;
	return parts;
}

static int read_firewall(const json_t *args, struct dip_policy *p, struct error *err)
{
	p->firewall = FIREWALL_UNNAMED;
	if (json_given(args, "firewall") == nullptr)
		return 0;
	const struct field_word *word = field_word_parse(firewall_words, json_get_text(args, "firewall"));
	if (word == nullptr)
		return error_set(err, ERR_INVALID, "firewall: must be %s", FIELD_WORDS_TEXT(firewall_words));
	if (p->tenant[0] == '\0')
		return error_set(err, ERR_INVALID,
		                 "tenant: is needed to open or close a VM, since one without a tenant is open");
	if (p->n_groups > 0)
		return error_set(err, ERR_INVALID, "firewall: applies only to a VM without security groups");
	p->firewall = (enum firewall)word->value;
	return 0;
}

static int read_groups(const json_t *names, struct dip_policy *p, struct error *err)
{
	memory_free(p->groups);
	p->n_groups = 0;
	p->groups = memory_array(json_array_size(names), sizeof *p->groups);
	if (p->groups == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(names); i++) {
		struct qualified_name group;
		if (!qualified_name_parse(json_string_value(json_array_get(names, i)), &group) || !text_is_name(group.name))
			return error_set(err, ERR_INVALID, "groups[%zu]: must be the name of one of the tenant's security groups",
			                 i);
		if (group.tenant[0] != '\0' && p->tenant[0] != '\0' && strcmp(group.tenant, p->tenant) != 0)
			return error_set(err, ERR_INVALID, "groups: %s/%s is not a security group of the DIP's tenant, which is %s",
			                 group.tenant, group.name, p->tenant);
		p->groups[p->n_groups++] = security_group_id(p->tenant, group.name);
	}
	return 0;
}

static int read_policy(const json_t *args, struct dip_policy *p, struct error *err)
{
	const char *tenant = json_string_value(json_object_get(args, "tenant"));
	const json_t *groups = json_given(args, "groups");
	if (json_given(args, "egress_pps") != nullptr)
		p->egress_pps = json_get_number(args, "egress_pps");
	if (json_given(args, "egress_bps") != nullptr)
		p->egress_bps = json_get_number(args, "egress_bps");
	if (tenant != nullptr && groups == nullptr && p->n_groups > 0 && strcmp(tenant, p->tenant) != 0)
		return error_set(err, ERR_INVALID, "groups: is needed, since the DIP's groups are those of tenant \"%s\"",
		                 p->tenant);
	if (tenant != nullptr && !text_copy(p->tenant, sizeof p->tenant, tenant))
		return error_set(err, ERR_INVALID, "tenant: must be 1 to 63 characters from A-Z a-z 0-9 . _ -");
	if (groups != nullptr) {
		TRY(edit_check_words(args, "groups", err));
		TRY(read_groups(groups, p, err));
	}
	TRY(read_firewall(args, p, err));
	const int code = dip_policy_validate(p, err);
	if (code != 0 && strcmp(err->field, "egress-pps") == 0) // the model names the option
		error_rename_field(err, "egress_pps");
	if (code != 0 && strcmp(err->field, "egress-bps") == 0)
		error_rename_field(err, "egress_bps");
	return code;
}

static int read_policy_of(const struct ip_addr *dip, const json_t *args, const struct dip_policy *old,
                          struct change *ret_change, struct error *err)
{
	const struct dip_policy none = { .dip = *dip };
	struct dip_policy *p = fields_clone(&dip_policy_record, old != nullptr ? old : &none, sizeof *p);
	*ret_change = (struct change){ .key = object_key_of_addr(OBJECT_DIP_POLICY, &none.dip), .policy = p };
	if (p == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	TRY(read_policy(args, p, err));
	if (fields_equal(&dip_policy_record, p, &none)) {
		object_destroy(OBJECT_DIP_POLICY, p);
		ret_change->policy = nullptr;
		ret_change->is_delete = true;
	}
	return 0;
}

int attachment_read_policy(const json_t *args, const struct dip_policy *old, struct change *ret_change,
                           struct error *err)
{
	const struct ip_addr dip = json_get_addr(args, "dip");
	return read_policy_of(&dip, args, old, ret_change, err);
}

// ---- attachments ----

int attachment_read_interface(const json_t *args, char ret_interface[NAME_BYTES], struct error *err)
{
	const char *path = json_get_text(args, "interface");
	if (path[0] != '/')
		return edit_read_name(args, "interface", ret_interface, err);
	if (text_is_path(path) && text_copy(ret_interface, NAME_BYTES, path))
		return 0;
	return error_set(
		err, ERR_INVALID,
		"interface: \"%.80s\" is not a path of up to %d characters from A-Z a-z 0-9 . _ - /, without //, . and ..",
		path, NAME_BYTES - 1);
}

// Parses "ADDRESS/LENGTH".
static int read_gateway(const char *given, struct dip_info *dip, struct error *err)
{
	struct ip_prefix p;
	if (strchr(given, '/') == nullptr || typed_prefix_parse_any(given, &p, nullptr) != 0 || p.bits < 1 || p.bits > 32)
		return error_set(err, ERR_INVALID, "must be like 10.1.1.1/24, got \"%.80s\"", given);
	dip->gateway = p.addr;
	dip->subnet_bits = p.bits;
	return 0;
}

static int read_port(const json_t *args, struct dip_info *dip, struct error *err)
{
	dip->via = json_get_addr(args, "via");
	dip->move.takes_interface = json_get_flag(args, "take_interface");
	TRY(attachment_read_interface(args, dip->interface, err));
	TRY(edit_read_pair(args, "dns", "at most two servers", dip->dns, err));
	if (json_given(args, "gateway") != nullptr && read_gateway(json_get_text(args, "gateway"), dip, err) != 0)
		return error_prefix(err, "gateway: ");
	if (json_given(args, "mac") != nullptr && mac_parse(json_get_text(args, "mac"), dip->mac, err) != 0)
		return error_prefix(err, "mac: ");
	return 0;
}

static int read_membership(const json_t *args, struct dip_info *dip, struct error *err)
{
	char name[NAME_BYTES];
	char tenant[NAME_BYTES];
	TRY(edit_read_name(args, "network", name, err));
	TRY(edit_read_name(args, "tenant", tenant, err));
	dip->move.network = network_id(tenant, name);
	if (json_given(args, "address") == nullptr)
		return 0;
	if (typed_addr_parse(json_get_text(args, "address"), &dip->dip, err) != 0)
		return error_prefix(err, "address: ");
	if (!ip_addr_is_usable(&dip->dip))
		return error_set(err, ERR_INVALID, "address: cannot be used: %s", ip_addr_problem(&dip->dip));
	return 0;
}

json_t *attachment_make_member(const json_t *args, const struct member_address members[2])
{
	json_t *addresses = json_array();
	json_auto_t *warnings = json_array();
	for (int i = 0; i < 2; i++) {
		if (!ip_addr_is_unspecified(&members[i].address))
			json_array_append_new(addresses, json_from_addr(&members[i].address));
		if (members[i].warning[0] != '\0')
			json_array_append_new(warnings, json_string(members[i].warning));
	}
	json_t *result = json_pack("{s:s, s:s, s:s, s:s, s:o}", "vm", json_get_text(args, "vm"), "host",
	                           json_get_text(args, "host"), "network", json_get_text(args, "network"), "tenant",
	                           json_get_text(args, "tenant"), "addresses", addresses);
	if (json_given(args, "network") == nullptr) {
		json_object_del(result, "network");
		json_object_del(result, "tenant");
	}
	if (json_array_size(warnings) > 0)
		json_object_set(result, "warnings", warnings);
	return result;
}

void attachment_warn_of_name(const struct attachment *a, const char *network, json_t *result)
{
	const struct dip_info *dip = &a->changes[0].dip;
	if (network[0] == '\0' || (dip->move.step != MOVE_NONE && dip->move.step != MOVE_START))
		return;
	json_auto_t *warnings = json_pack("[o*]", member_dns_warn("vm", dip->vm, network));
	body_add_warnings(result, warnings);
}

int attachment_read(const json_t *args, enum move_step step, struct attachment *ret_attachment, struct error *err)
{
	struct attachment *a = ret_attachment;
	struct dip_info *dip = &a->changes[0].dip;
	memset(a, 0, sizeof *a);
	dip->dip = json_get_addr(args, "dip");
	dip->move.step = (uint8_t)step;
	if (json_given(args, "network") != nullptr)
		TRY(read_membership(args, dip, err));
	else if (json_given(args, "dip") == nullptr)
		dip->move.network = NETWORK_PLAIN;
	a->changes[a->n++].key = object_key_of_addr(OBJECT_DIP, &dip->dip);
	if (json_given(args, "host") != nullptr)
		TRY(edit_read_name(args, "host", dip->host, err));
	TRY(edit_read_name(args, "vm", dip->vm, err));
	if (step != MOVE_STOP)
		TRY(read_port(args, dip, err));
	return attachment_policy_parts(args) != 0 ? read_policy_of(&dip->dip, args, nullptr, &a->changes[a->n++], err) : 0;
}

void attachment_fini(struct attachment *a)
{
	while (a->n > 0)
		change_fini(&a->changes[--a->n]);
}
