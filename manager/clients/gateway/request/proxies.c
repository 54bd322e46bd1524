#include "manager/clients/gateway/request/proxies.h"

#include <string.h>

#include "common/model/typed_port.h"
#include "manager/clients/http/syntax.h"

bool proxies_contain(const struct proxies *trusted, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < trusted->n; i++)
		if (ip_prefix_contains(&trusted->items[i], addr))
			return true;
	return false;
}

// Removes the last entry from the list. Some proxies add the port, and brackets. Returns false if the entry is not an
// address.
static bool take_last(struct span *list, struct ip_addr *ret_addr)
{
	char text[IP_ENDPOINT_TEXT_BYTES];
	struct typed_host host;
	const char *comma = memrchr(list->at, ',', list->n);
	const size_t start = comma != nullptr ? (size_t)(comma - list->at) + 1 : 0;
	struct span entry = { list->at + start, list->n - start };
	list->n = start > 0 ? start - 1 : 0;
	if (!span_copy(span_cut(&entry, ','), text, sizeof text) || typed_host_parse(text, &host, &(struct error){}) != 0 ||
	    !host.has_addr)
		return false;
	*ret_addr = host.addr;
	return true;
}

struct ip_addr proxies_find_client(const struct proxies *trusted, const struct ip_addr *peer, const char *forwarded_for)
{
	struct ip_addr client = *peer;
	struct span list = span_of(forwarded_for);
	while (proxies_contain(trusted, &client))
		if (!take_last(&list, &client))
			break;
	return client;
}
