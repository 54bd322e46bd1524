#include "common/model/vip_policy.h"

#include <stdlib.h>

#include "common/model/fields.h"

int vip_limits_validate(struct vip_limits *l, struct error *err)
{
	if (l->burst_ms == 0 && vip_limits_are_set(l))
		l->burst_ms = BURST_DEFAULT_MS;
	if (fields_are_set(&vip_limits_record, l) && fields_check(&vip_limits_record, l, err) != 0)
		return error_prefix(err, "limits.");
	if (!vip_limits_are_set(l))
		l->burst_ms = 0;
	return 0;
}

static int compare_rules(const void *a, const void *b)
{
	return ip_prefix_compare(&((const struct access_rule *)a)->prefix, &((const struct access_rule *)b)->prefix);
}

int access_rules_validate(struct access_rule *rules, uint32_t n, const struct ip_addr *vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	bool is_v4 = ip_addr_is_v4(vip);
	for (uint32_t i = 0; i < n; i++) {
		const struct ip_prefix *p = &rules[i].prefix;
		const char *list = rules[i].allows ? "allow" : "deny";
		if (!ip_addr_is_same_family(&p->addr, vip))
			return error_set(err, ERR_INVALID, "%s: %s/%u: clients of this VIP have %s addresses", list,
			                 ip_addr_format(&p->addr, text), p->bits, is_v4 ? "IPv4" : "IPv6");
		if (p->bits > (is_v4 ? 32 : 128))
			return error_set(err, ERR_INVALID, "%s: %s/%u: the prefix length must be 0 to %u", list,
			                 ip_addr_format(&p->addr, text), p->bits, is_v4 ? 32u : 128u);
		if (!ip_prefix_is_clean(p))
			return error_set(err, ERR_INVALID, "%s: %s/%u has bits beyond its length", list,
			                 ip_addr_format(&p->addr, text), p->bits);
	}
	if (n > 0)
		qsort(rules, n, sizeof *rules, compare_rules);
	for (uint32_t i = 1; i < n; i++)
		if (compare_rules(&rules[i - 1], &rules[i]) == 0)
			return error_set(err, ERR_INVALID, "allow, deny: %s/%u is listed twice",
			                 ip_addr_format(&rules[i].prefix.addr, text), rules[i].prefix.bits);
	return 0;
}

bool access_rules_equal(const struct access_rule *a, uint32_t n_a, const struct access_rule *b, uint32_t n_b)
{
	if (n_a != n_b)
		return false;
	for (uint32_t i = 0; i < n_a; i++)
		if (compare_rules(&a[i], &b[i]) != 0 || a[i].allows != b[i].allows)
			return false;
	return true;
}
