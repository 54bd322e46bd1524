// What programs count and measure: a name, a value and, where a program has several of them, a label that says which one it is of.
//
//   { "vip_packets", 80, "203.0.113.10" }    its text: vip_203.0.113.10_packets    in Prometheus: vip_packets{vip="203.0.113.10"}
//
// The text is what `anantactl mux show` and the like print, and what goes from program to program. The first word of a name says
// what its labels are (the table in counter.c). Whether a counter is a gauge, and what it means, is in counter_info.h.
// Pure functions.
#pragma once

#include <stdint.h>

#define COUNTER_NAME_BYTES 32
#define COUNTER_LABEL_BYTES 40 // the longest are IPv6 addresses
#define COUNTER_TEXT_BYTES (COUNTER_NAME_BYTES + COUNTER_LABEL_BYTES)

struct counter {
	char name[COUNTER_NAME_BYTES];
	uint64_t value;
	char label[COUNTER_LABEL_BYTES]; // "": none
};

// Returns the name of the counter's label, such as "vip", or NULL if it has no label.
const char *counter_label_name(const struct counter *c);

// Writes the counter's text, which combines its name and label, into `buf`. Returns `buf`.
const char *counter_format(const struct counter *c, char buf[COUNTER_TEXT_BYTES]);
#define COUNTER_TEXT(c) counter_format(c, (char[COUNTER_TEXT_BYTES]){})

// Sets the counter's name and label from its text. A name that is too long for any Ananta program is truncated.
void counter_parse(const char *text, struct counter *c);

// Returns true if counter_format gives `text` for this counter.
bool counter_is(const struct counter *c, const char *text);

// Returns the value of the counter that has this text, or `otherwise` if none has it.
uint64_t counter_value(const struct counter *counters, uint32_t n, const char *text, uint64_t otherwise);
