#include "manager/clients/cli/resolver/view.h"

#include "common/model/value_text.h"
#include "manager/clients/documents/json_values.h"
#include "manager/clients/documents/member_dns.h"

const char *view_format_name(const struct network *n, char buf[VIEW_NAME_BYTES])
{
	for (size_t i = 0; i < sizeof n->id.bytes; i++)
		text_format(buf + 2 * i, 3, "%02x", n->id.bytes[i]);
	return buf;
}

static const char *format_reverse(const struct ip_addr *address, char buf[DNS_NAME_BYTES])
{
	const uint8_t *b = address->bytes;
	if (ip_addr_is_v4(address))
		text_format(buf, DNS_NAME_BYTES, "%u.%u.%u.%u.in-addr.arpa.", b[15], b[14], b[13], b[12]);
	else
		for (size_t i = 0; i < sizeof address->bytes; i++)
			text_format(buf + 4 * i, DNS_NAME_BYTES - 4 * i, "%x.%x.ip6.arpa.", b[15 - i] & 0xf, b[15 - i] >> 4);
	return buf;
}

static void add_record(json_t *names, const char *name, const char *type, const char *data)
{
	if (json_object_get(names, name) == nullptr)
		json_object_set_new(names, name, json_array());
	json_array_append_new(json_object_get(names, name), json_sprintf("%s %d IN %s %s", name, VIEW_TTL_S, type, data));
}

static void add_address(json_t *names, const struct network *n, const char *name, const struct ip_addr *dip)
{
	char forward[DNS_NAME_BYTES];
	char text[DNS_NAME_BYTES];
	struct ip_addr address;
	if (!network_to_address(n, dip, &address) || !member_dns_format(name, n->name, forward))
		return;
	add_record(names, forward, ip_addr_is_v4(dip) ? "A" : "AAAA", ip_addr_format(&address, text));
	add_record(names, format_reverse(&address, text), "PTR", forward);
}

json_t *view_make(const struct store *store, const struct network *n)
{
	char domain[NETWORK_DOMAIN_BYTES];
	json_t *blocks = json_array();
	json_t *names = json_object();
	const bool has_domain = network_format_domain(n, domain);
	for (uint32_t i = 0; i < n->n_blocks; i++)
		json_array_append_new(blocks, json_string(IP_PREFIX_TEXT(&n->blocks[i])));
	for (uint32_t i = 0; i < store_n_addresses(store); i++) {
		const struct dip_info *dip = store_address(store, i);
		if (!dip_info_is_shared(dip))
			add_address(names, n, dip->vm, &dip->dip);
	}
	for (uint32_t i = 0; i < store->vips.n; i++)
		add_address(names, n, store_vip(store, i)->name, &store_vip(store, i)->vip);
	return json_pack("{s:o, s:s*, s:o}", "blocks", blocks, "domain", has_domain ? domain : nullptr, "names", names);
}

// Without an SOA record, no guest caches that a name is missing.
void view_write(const char *name, json_t *view, FILE *file)
{
	const json_t *blocks = json_object_get(view, "blocks");
	json_t *names = json_object_get(view, "names");
	(void)fputs("server:\n", file);
	for (size_t i = 0; i < json_array_size(blocks); i++) {
		const char *block = json_string_value(json_array_get(blocks, i));
		(void)fprintf(file, " access-control: %s allow\n access-control-view: %s %s\n", block, block, name);
	}
	(void)fprintf(file, "view:\n name: %s\n view-first: yes\n", name);
	(void)fputs(" local-zone: in-addr.arpa. transparent\n local-zone: ip6.arpa. transparent\n", file);
	if (json_given(view, "domain") != nullptr)
		(void)fprintf(file, " local-zone: %s. static\n", json_get_text(view, "domain"));
	for (void *at = json_object_iter(names); at != nullptr; at = json_object_iter_next(names, at)) {
		const json_t *records = json_object_iter_value(at);
		for (size_t i = 0; i < json_array_size(records); i++)
			(void)fprintf(file, " local-data: \"%s\"\n", json_string_value(json_array_get(records, i)));
	}
}
