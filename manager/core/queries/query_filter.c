#include "manager/core/queries/query_filter.h"

#include <string.h>

#include "common/model/objects/store.h"
#include "common/model/value_text.h"

int query_matcher_init(struct query_matcher *m, const struct query_filter *filter, struct error *err)
{
	m->filter = filter;
	m->selector.n = 0;
	m->blocks = nullptr;
	m->may_be_address = filter->text[strspn(filter->text, "0123456789abcdefABCDEF.:")] == '\0';
	m->has_range = filter->text[0] != '\0' && addr_range_parse(filter->text, &m->range, &(struct error){}) == 0;
	return filter->labels[0] != '\0' ? selector_parse(filter->labels, &m->selector, err) : 0;
}

void query_filter_set_text(char *member, size_t size, const char *text)
{
	size_t n = 0;
	text += strspn(text, " ");
	while (text[n] > ' ' && text[n] <= '~')
		n++;
	if (text[n + strspn(text + n, " ")] != '\0' || !text_format(member, size, "%.*s", (int)n, text))
		text_copy(member, size, "?");
}

static int fold(char c)
{
	return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c;
}

bool query_text_is_in(const char *text, const char *name)
{
	for (;; name++) {
		size_t n = 0;
		while (text[n] != '\0' && fold(text[n]) == fold(name[n]))
			n++;
		if (text[n] == '\0' || name[n] == '\0')
			return text[n] == '\0';
	}
}

static bool is_in_addr(const struct query_matcher *m, const struct ip_addr *addr)
{
	return m->may_be_address && !ip_addr_is_unspecified(addr) && query_text_is_in(m->filter->text, IP_ADDR_TEXT(addr));
}

bool query_matcher_has_range(const struct query_matcher *m, struct addr_range range)
{
	return m->has_range ? addr_range_overlaps(&m->range, &range) : is_in_addr(m, &range.first);
}

static bool is_in_private_address(const struct query_matcher *m, const struct ip_addr *dip)
{
	if (m->blocks == nullptr)
		return true;
	const struct network *network = block_index_lookup(m->blocks, dip);
	return network != nullptr && query_text_is_in(m->filter->text, NETWORK_DIP_TEXT(network, dip, true));
}

static bool is_in_pair(const char *text, const char *first, char between, const char *second)
{
	char both[VIP_NAME_BYTES + NAME_BYTES];
	if (strchr(text, between) == nullptr)
		return query_text_is_in(text, first) || query_text_is_in(text, second);
	text_format(both, sizeof both, "%s%c%s", first, between, second);
	return query_text_is_in(text, both);
}

static bool has_text(const struct query_matcher *m, enum object_kind kind, const void *object)
{
	const char *text = m->filter->text;
	const struct vip_config *vip = object;
	const struct dip_info *dip = object;
	const struct node_info *node = object;
	const struct security_group *group = object;
	const struct network *network = object;
	if (kind == OBJECT_VIP && vip->is_private && is_in_private_address(m, &vip->vip))
		return true;
	if (kind == OBJECT_DIP && m->blocks != nullptr && is_in_private_address(m, &dip->dip))
		return true;
	if (kind == OBJECT_VIP)
		return is_in_pair(text, vip->name, '@', vip->tenant) || is_in_addr(m, &vip->vip);
	if (kind == OBJECT_DIP)
		return query_text_is_in(text, dip->vm) || is_in_addr(m, &dip->dip);
	if (kind == OBJECT_HOST || kind == OBJECT_MUX)
		return query_text_is_in(text, node->name) || is_in_addr(m, &node->addr) || is_in_addr(m, &node->addr6) ||
		       is_in_addr(m, &node->outside.addrs[0]) || is_in_addr(m, &node->outside.addrs[1]);
	for (uint32_t i = 0; kind == OBJECT_NETWORK && i < network->n_subnets; i++)
		if (query_matcher_has_range(m, addr_range_of_prefix(&network->subnets[i])))
			return true;
	if (kind == OBJECT_NETWORK)
		return is_in_pair(text, network->name, '@', network->tenant);
	if (kind == OBJECT_GROUP)
		return is_in_pair(text, group->tenant, '/', group->name);
	const struct object_key key =
		object_is_mark(kind) ? ((const struct store_mark *)object)->key : object_key_of(kind, object);
	return query_text_is_in(text, key.name);
}

static bool fits(const char *wanted, const char *name)
{
	return wanted[0] == '\0' || strcmp(wanted, name) == 0;
}

bool query_matcher_passes(const struct query_matcher *m, enum object_kind kind, const void *object)
{
	const struct query_filter *f = m->filter;
	const struct vip_config *vip = object;
	if (kind == OBJECT_VIP && !(fits(f->tenant, vip->tenant) && fits(f->owner, vip->owner) &&
	                            fits(f->pool, vip->pool) && selector_matches(&m->selector, vip->labels, vip->n_labels)))
		return false;
	if (kind == OBJECT_DIP && f->has_block && ((const struct dip_info *)object)->outside_slot == 0)
		return false;
	return f->text[0] == '\0' || has_text(m, kind, object);
}
