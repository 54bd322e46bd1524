#include "manager/clients/documents/member_dns.h"

#include <ctype.h>
#include <string.h>

#include "common/model/networks/network.h"

#define DNS_LABEL_CHARS 63
#define DNS_RULE \
	"a DNS name has at most 253 characters, in parts of 1 to 63 from A-Z a-z 0-9 _ - with dots between them"

static bool format_domain(const char *network, char buf[NETWORK_DOMAIN_BYTES])
{
	struct network n = {};
	text_copy(n.name, sizeof n.name, network);
	return network_format_domain(&n, buf);
}

// Tenants choose the names, so nothing but these characters may reach unbound's configuration.
bool member_dns_format(const char *name, const char *network, char buf[DNS_NAME_BYTES])
{
	char domain[NETWORK_DOMAIN_BYTES];
	if (!format_domain(network, domain) || !text_format(buf, DNS_NAME_BYTES, "%s.%s.", name, domain))
		return false;
	for (char *at = buf; *at != '\0'; at++)
		*at = (char)tolower((unsigned char)*at);
	for (const char *label = buf; *label != '\0';) {
		const size_t n = strspn(label, "abcdefghijklmnopqrstuvwxyz0123456789-_");
		if (n == 0 || n > DNS_LABEL_CHARS || label[n] != '.')
			return false;
		label += n + 1;
	}
	return true;
}

json_t *member_dns_warn(const char *field, const char *name, const char *network)
{
	char buf[DNS_NAME_BYTES];
	if (member_dns_format(name, network, buf))
		return nullptr;
	(void)format_domain(network, buf);
	return json_sprintf("%s: the resolver will not know %s.%s; " DNS_RULE, field, name, buf);
}

json_t *member_dns_warn_of_network(const char *network)
{
	char domain[NETWORK_DOMAIN_BYTES];
	if (format_domain(network, domain))
		return nullptr;
	return json_sprintf("network: the resolver will not know %s, or any of its VMs and private VIPs; " DNS_RULE,
	                    domain);
}
