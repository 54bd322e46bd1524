// Small values to and from JSON.
#pragma once

#include <jansson.h>

#include "common/io/json/json_reader.h"
#include "common/wire/message.h"

json_t *json_from_addr(const struct ip_addr *addr);
// Returns the counters as an object like {"rx_packets": 7, ..}.
json_t *json_from_counters(const struct counter *counters, uint32_t n);
// Returns a time in ms since 1970 as a UTC string, or JSON null for 0.
json_t *json_from_time(uint64_t ms);

// These four functions return a field of a JSON object whose form is known. An absent field gives "", 0, false or the
// unspecified address; json_given tells an absent field from a present one.
const char *json_get_text(const json_t *object, const char *field);
uint64_t json_get_number(const json_t *object, const char *field);
bool json_get_flag(const json_t *object, const char *field);
struct ip_addr json_get_addr(const json_t *object, const char *field);
