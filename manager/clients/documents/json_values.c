#include "manager/clients/documents/json_values.h"

#include "common/io/os/utc.h"
#include "common/io/os/utc_text.h"
#include "common/model/value_text.h"

json_t *json_from_addr(const struct ip_addr *addr)
{
	return json_string(IP_ADDR_TEXT(addr));
}

json_t *json_from_time(uint64_t ms)
{
	return ms == 0 ? json_null() : json_string(UTC_TEXT(ms));
}

json_t *json_from_counters(const struct counter *counters, uint32_t n)
{
	json_t *object = json_object();
	for (uint32_t i = 0; i < n; i++)
		json_object_set_new(object, COUNTER_TEXT(&counters[i]), json_integer((json_int_t)counters[i].value));
	return object;
}

const char *json_get_text(const json_t *object, const char *field)
{
	const char *text = json_string_value(json_object_get(object, field));
	return text != nullptr ? text : "";
}

uint64_t json_get_number(const json_t *object, const char *field)
{
	return (uint64_t)json_integer_value(json_object_get(object, field));
}

bool json_get_flag(const json_t *object, const char *field)
{
	return json_is_true(json_object_get(object, field));
}

struct ip_addr json_get_addr(const json_t *object, const char *field)
{
	struct ip_addr addr;
	return ip_addr_parse(json_get_text(object, field), &addr, nullptr) == 0 ? addr : (struct ip_addr){};
}
