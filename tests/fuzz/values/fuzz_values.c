// Any text as a quantity of each unit, as a list, as ports, as a host and as the object of an event.
#include <stdlib.h>

#include "common/base/check.h"
#include "common/base/list_reader.h"
#include "common/base/quantity.h"
#include "common/model/event_object.h"
#include "common/model/networks/member_name.h"
#include "common/model/typed_port.h"
#include "tests/fuzz/reached.h"

static void try_member(const char *text)
{
	char copy[MEMBER_TEXT_BYTES];
	struct text_part part;
	struct member_name name;
	struct member_name again;
	struct ip_addr addr;
	if (text_find_plain_addr(text, &part, &addr))
		CHECK(part.n > 0 && part.at + part.n <= strlen(text) && text[part.at + part.n] != '%');
	if (!member_name_find(text, &part, &name))
		return;
	REACHED("a member");
	CHECK(text_format(copy, sizeof copy, "%.*s", (int)part.n, text + part.at) && member_name_parse(copy, &again));
	CHECK(ip_addr_equal(&again.address, &name.address) && strcmp(again.network, name.network) == 0);
	CHECK(strcmp(again.tenant, name.tenant) == 0 && text_is_name(name.network));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void try_quantity(const char *text, enum unit unit)
{
	char printed[QUANTITY_TEXT_BYTES];
	struct error err = { 0 };
	uint64_t value;
	uint64_t again;
	if (quantity_parse(text, unit, 0, UINT64_MAX, &value, &err) != 0) {
		CHECK(err.text[0] != '\0');
		return;
	}
	REACHED("a quantity");
	CHECK(quantity_parse(quantity_format(value, unit, printed), unit, value, value, &again, NULL) == 0);
	CHECK(value == 0 || quantity_parse(text, unit, 0, value - 1, &again, NULL) == ERR_INVALID);
}

static void try_list(const char *text)
{
	struct list_reader l = { .rest = text };
	while (list_next(&l)) {
		REACHED("an item");
		CHECK(l.item[0] != '\0' && strstr(text, l.item) != NULL && l.n_items <= strlen(text));
	}
	CHECK(l.n_items == list_count(text));
	CHECK(l.n_items > 0 || (text[strspn(text, ", \t\r\n")] == '\0' && list_check_complete(text, NULL) != 0));
}

static void try_ports(const char *text)
{
	struct typed_ports p;
	if (typed_ports_parse(text, &p, NULL) != 0)
		return;
	REACHED("ports");
	CHECK(p.first != 0 && (p.last == 0 || (p.last > p.first && p.target == 0)));
	CHECK(p.protocol == 0 || p.protocol == 6 || p.protocol == 17);
}

static void try_host(const char *text)
{
	char printed[IP_ENDPOINT_TEXT_BYTES];
	struct typed_host host;
	struct typed_host again;
	if (typed_host_parse(text, &host, NULL) != 0)
		return;
	CHECK(host.path >= text && host.path <= text + strlen(text) && (host.path[0] == '\0' || host.scheme[0] != '\0'));
	if (!host.has_addr || host.port == 0)
		return;
	REACHED("an address with a port");
	CHECK(typed_host_parse(ip_endpoint_format(&host.addr, host.port, printed), &again, NULL) == 0);
	CHECK(ip_addr_equal(&again.addr, &host.addr) && again.port == host.port);
}

static void try_event_object(const char *text, enum event_object_kind kind)
{
	char printed[NAME_BYTES];
	const struct event_object o = event_object_parse(kind, text);
	if (o.kind == EVENT_OBJECT_NONE) {
		CHECK(ip_addr_is_unspecified(&o.addr) && o.tenant[0] == '\0' && o.name[0] == '\0');
		return;
	}
	const struct event_object again = event_object_parse(kind, event_object_format(&o, printed));
	CHECK(o.kind == kind && again.kind == kind && ip_addr_equal(&again.addr, &o.addr));
	CHECK(again.protocol == o.protocol && again.port == o.port && again.entry_idx == o.entry_idx);
	if (event_object_is_name(&o))
		CHECK(strcmp(printed, text) == 0 && ip_addr_is_unspecified(&o.addr));
	if (o.protocol != 0)
		REACHED("the endpoint of an event");
	if (kind == EVENT_OBJECT_QUALIFIED) {
		REACHED("a tenant's object");
		CHECK(text_is_name(o.tenant));
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	char *text = strndup((const char *)data, size);
	for (enum unit unit = UNIT_PLAIN; unit <= UNIT_TIMEOUT_MS; unit++)
		try_quantity(text, unit);
	try_list(text);
	try_ports(text);
	try_host(text);
	try_member(text);
	for (enum event_object_kind kind = EVENT_OBJECT_NONE; kind <= EVENT_OBJECT_GATEWAY; kind++)
		try_event_object(text, kind);
	free(text);
	return 0;
}
