#include "manager/clients/api/base/private_addresses.h"

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "manager/core/state/addr_list.h"
#include "manager/clients/documents/json_values.h"

struct text_builder {
	char *text;
	size_t n;
	size_t capacity;
	bool is_out_of_memory;
};

static void append_text(struct text_builder *b, const char *text, size_t n)
{
	if (b->n + n >= b->capacity) {
		char *larger = memory_resize(b->text, 2 * (b->n + n + 1), 1);
		b->is_out_of_memory |= larger == nullptr;
		if (larger == nullptr)
			return;
		b->text = larger;
		b->capacity = 2 * (b->n + n + 1);
	}
	memcpy(b->text + b->n, text, n);
	b->n += n;
	b->text[b->n] = '\0';
}

// Appends the rest, and returns the built text. Returns nullptr if nothing was replaced, or if memory has run out.
static char *finish_text(struct text_builder *b, const char *rest)
{
	if (b->text != nullptr)
		append_text(b, rest, strlen(rest));
	if (!b->is_out_of_memory)
		return b->text;
	memory_free(b->text);
	return nullptr;
}

// ---- input ----

int private_resolve_text(struct client *c, const char *text, const char *tenant, char **ret_text, struct error *err)
{
	struct text_builder b = {};
	struct text_part part;
	struct member_name name;
	*ret_text = nullptr;
	for (; c != nullptr && member_name_find(text, &part, &name); text += part.at + part.n) {
		char dip_text[IP_ADDR_TEXT_BYTES];
		struct ip_addr dip;
		if (name.tenant[0] == '\0')
			text_copy(name.tenant, sizeof name.tenant, tenant);
		const int code = network_cache_resolve(c, &name, &dip, err);
		if (code != 0) {
			memory_free(b.text);
			if (code != ERR_NOT_FOUND || client_has_networks(c))
				return code;
			*err = (struct error){};
			return 0;
		}
		// In fd12::2%prod:80 the network's name sets the port apart, and a DIP needs brackets for that.
		const bool needs_brackets = !ip_addr_is_v4(&dip) && text[part.at + part.n] == ':';
		ip_addr_format(&dip, dip_text);
		append_text(&b, text, part.at);
		append_text(&b, "[", needs_brackets);
		append_text(&b, dip_text, strlen(dip_text));
		append_text(&b, "]", needs_brackets);
	}
	*ret_text = finish_text(&b, text);
	return b.is_out_of_memory ? error_set(err, ERR_NO_MEMORY, "out of memory") : 0;
}

// ---- output: text ----

static bool has_work(struct client *c)
{
	return c != nullptr && client_has_networks(c);
}

// Formats a member's DIP as ADDRESS%NETWORK. Returns nullptr for any other address, which is shown as it is.
static const char *format_dip(struct client *c, const struct ip_addr *dip, bool is_in_full, char buf[MEMBER_TEXT_BYTES])
{
	const struct network *network = network_cache_match(c, dip);
	if (network == nullptr)
		return nullptr;
	const bool has_tenant = is_in_full || network_cache_needs_tenant(c, network);
	return network_format_dip(network, dip, has_tenant, buf);
}

const char *private_format_dip(struct client *c, const struct ip_addr *dip, char buf[MEMBER_TEXT_BYTES])
{
	return has_work(c) ? format_dip(c, dip, false, buf) : nullptr;
}

// If memory runs out, the networks of the other addresses are fetched one by one.
static void collect_addrs(const char *text, struct addr_list *addrs)
{
	struct text_part part;
	struct ip_addr addr;
	while (text_find_plain_addr(text, &part, &addr) && addr_list_append(addrs, &addr) == 0)
		text += part.at + part.n;
}

// Fetches the networks of the addresses, and empties the list. Returns true if any address is a member's DIP.
static bool prefetch_dips(struct client *c, struct addr_list *addrs)
{
	bool has_dip = false;
	network_cache_prefetch(c, addrs->items, addrs->n);
	for (uint32_t i = 0; !has_dip && i < addrs->n; i++)
		has_dip = network_cache_match(c, &addrs->items[i]) != nullptr;
	addr_list_fini(addrs);
	return has_dip;
}

static char *replace_dips(struct client *c, const char *text, bool is_in_full)
{
	struct text_builder b = {};
	struct text_part part;
	struct ip_addr addr;
	for (const char *at = text; text_find_plain_addr(at, &part, &addr);) {
		char buf[MEMBER_TEXT_BYTES];
		const char *shown = format_dip(c, &addr, is_in_full, buf);
		const char *start = at + part.at;
		at = start + part.n;
		if (shown == nullptr)
			continue;
		append_text(&b, text, (size_t)(start - text));
		append_text(&b, shown, strlen(shown));
		text = at;
	}
	return finish_text(&b, text);
}

static char *show_text(struct client *c, const char *text, bool is_in_full)
{
	struct addr_list addrs = {};
	if (!has_work(c))
		return nullptr;
	collect_addrs(text, &addrs);
	return prefetch_dips(c, &addrs) ? replace_dips(c, text, is_in_full) : nullptr;
}

char *private_show_text(struct client *c, const char *text)
{
	return show_text(c, text, false);
}

char *private_show_text_in_full(struct client *c, const char *text)
{
	return show_text(c, text, true);
}

void private_show_error(struct client *c, struct error *err)
{
	SCOPED_MEMORY char *shown = private_show_text(c, err->text);
	if (shown != nullptr)
		text_format(err->text, sizeof err->text, "%s", shown);
}

// ---- output: JSON ----

static bool is_among(const char *key, const char *const *keys)
{
	while (*keys != nullptr && strcmp(*keys, key) != 0)
		keys++;
	return *keys != nullptr;
}

// A subnet may overlap `networks.prefixes`, so a field that holds private addresses already must not be translated.
static bool is_verbatim(const json_t *object, const char *key)
{
	static const char *const always[] = { "next", "labels", "networks", nullptr };
	static const char *const of_documents[] = { "private", "endpoints", "snat", "vm", nullptr };
	static const char *const of_members[] = { "address", "addresses", nullptr };
	static const char *const names[] = { "group", "groups", "host", "interface", "pool", "tenant", "vm", nullptr };
	if (is_among(key, names) && !json_is_object(json_object_get(object, key))) // a name may look like an address
		return true;
	if (strcmp(key, "changes") == 0) // they quote documents
		return true;
	if (json_given(object, "in") != nullptr && is_among(key, of_documents))
		return true;
	return is_among(key, always) || (json_given(object, "network") != nullptr && is_among(key, of_members));
}

static void collect_json_addrs(json_t *value, struct addr_list *addrs)
{
	const char *key;
	json_t *member;
	if (json_is_string(value))
		collect_addrs(json_string_value(value), addrs);
	for (size_t i = 0; i < json_array_size(value); i++)
		collect_json_addrs(json_array_get(value, i), addrs);
	json_object_foreach(value, key, member)
	{
		collect_addrs(key, addrs);
		collect_json_addrs(member, addrs);
	}
}

static void put_private_address(struct client *c, const json_t *from, json_t *to)
{
	char buf[MEMBER_TEXT_BYTES];
	struct ip_addr address;
	const struct ip_addr dip = json_get_addr(from, "dip");
	const struct network *network = network_cache_match(c, &dip);
	if (network == nullptr || !network_to_address(network, &dip, &address))
		return;
	json_object_set_new(to, "address", json_from_addr(&address));
	json_object_set_new(to, "network", json_string(network->name));
	json_object_set_new(to, "reference", json_string(format_dip(c, &dip, false, buf)));
}

static json_t *copy_shown(struct client *c, json_t *value, bool is_path);

static json_t *copy_object_shown(struct client *c, json_t *object)
{
	const char *key;
	json_t *member;
	// The lease of a former VM names its own subject, and so does a holder from the archive.
	if (json_given(object, "vm_until") != nullptr || json_get_flag(object, "archived"))
		return json_incref(object);
	json_t *copy = json_object();
	const bool is_audit_record = json_given(object, "who") != nullptr && json_given(object, "manager") != nullptr;
	if (is_audit_record)
		network_cache_hide_after(c, json_get_number(object, "version"));
	json_object_foreach(object, key, member)
	{
		const bool is_dip = strcmp(key, "dip") == 0 && json_is_string(member);
		SCOPED_MEMORY char *shown_key = replace_dips(c, key, false);
		json_t *shown =
			is_dip || is_verbatim(object, key) ? json_incref(member) : copy_shown(c, member, strcmp(key, "path") == 0);
		json_object_set_new(copy, shown_key != nullptr ? shown_key : key, shown);
		if (is_dip)
			put_private_address(c, object, copy);
	}
	if (is_audit_record)
		network_cache_hide_after(c, UINT64_MAX);
	return copy;
}

static json_t *copy_string_shown(struct client *c, json_t *string, bool is_path)
{
	SCOPED_MEMORY char *text = replace_dips(c, json_string_value(string), false);
	if (text == nullptr)
		return json_incref(string);
	const char *percent = is_path ? strchr(text, '%') : nullptr;
	if (percent == nullptr)
		return json_string(text);
	return json_sprintf("%.*s%%25%s", (int)(percent - text), text, percent + 1);
}

static json_t *copy_shown(struct client *c, json_t *value, bool is_path)
{
	if (json_is_string(value))
		return copy_string_shown(c, value, is_path);
	if (json_is_object(value))
		return copy_object_shown(c, value);
	if (!json_is_array(value))
		return json_incref(value);
	json_t *copy = json_array();
	for (size_t i = 0; i < json_array_size(value); i++)
		json_array_append_new(copy, copy_shown(c, json_array_get(value, i), false));
	return copy;
}

json_t *private_show_json(struct client *c, json_t *value)
{
	struct addr_list addrs = {};
	if (!has_work(c))
		return value;
	collect_json_addrs(value, &addrs);
	if (!prefetch_dips(c, &addrs))
		return value;
	json_t *shown = copy_shown(c, value, false);
	json_decref(value);
	return shown;
}
