#include "common/model/counters/counter.h"

#include <stdcountof.h>
#include <stddef.h>
#include <string.h>

#include "common/base/text.h"

// How names and texts begin that have a label. Texts of a later row may begin like those of an earlier one.
static const struct form {
	const char *name; // "vip_" of vip_packets
	const char *text; // "vip_" of vip_203.0.113.10_packets
	const char *label;
	int n_last_words; // in the text, behind the label; 0: it ends at the first '_'
} forms[] = {
	{ "vip_", "vip_", "vip", 0 },          { "direct_", "direct_", "vip", 0 },
	{ "worker_", "worker_", "worker", 0 }, { "interface_", "vm_", "interface", 2 },
	{ "queue_", "queue_", "queue", 1 },
};

// The texts of these counters end with their label, which is a reason.
static const struct reason_form {
	const char *name;
	const char *text;
} reason_forms[] = { { "drops", "drop_" }, { "punts", "punt_" } };

static const struct reason_form *find_reason_form(const struct counter *c)
{
	for (size_t i = 0; i < countof(reason_forms); i++)
		if (strcmp(c->name, reason_forms[i].name) == 0)
			return &reason_forms[i];
	return nullptr;
}

static const struct form *find_form(const struct counter *c)
{
	for (size_t i = 0; i < countof(forms); i++)
		if (strncmp(c->name, forms[i].name, strlen(forms[i].name)) == 0)
			return &forms[i];
	return nullptr;
}

const char *counter_label_name(const struct counter *c)
{
	const struct form *f = find_form(c);
	if (c->label[0] == '\0')
		return nullptr;
	if (f != nullptr)
		return f->label;
	return find_reason_form(c) != nullptr ? "reason" : nullptr;
}

const char *counter_format(const struct counter *c, char buf[COUNTER_TEXT_BYTES])
{
	const struct form *f = find_form(c);
	if (counter_label_name(c) == nullptr)
		text_copy(buf, COUNTER_TEXT_BYTES, c->name);
	else if (f == nullptr)
		text_format(buf, COUNTER_TEXT_BYTES, "%s%s", find_reason_form(c)->text, c->label);
	else
		text_format(buf, COUNTER_TEXT_BYTES, "%s%s_%s", f->text, c->label, c->name + strlen(f->name));
	return buf;
}

// Where the label ends that begins here: at a '_', or NULL.
static const char *find_end(const char *label, int n_last_words)
{
	const char *end = n_last_words == 0 ? strchr(label, '_') : label + strlen(label);
	for (int i = 0; i < n_last_words && end != nullptr; i++) {
		do
			end = end > label ? end - 1 : nullptr;
		while (end != nullptr && *end != '_');
	}
	return end != label ? end : nullptr;
}

void counter_parse(const char *text, struct counter *c)
{
	c->label[0] = '\0';
	for (size_t i = 0; i < countof(reason_forms); i++) {
		const struct reason_form *f = &reason_forms[i];
		if (strncmp(text, f->text, strlen(f->text)) != 0 || text[strlen(f->text)] == '\0')
			continue;
		text_copy(c->name, sizeof c->name, f->name);
		text_format(c->label, sizeof c->label, "%s", text + strlen(f->text));
		return;
	}
	for (size_t i = 0; i < countof(forms); i++) {
		const struct form *f = &forms[i];
		const char *label = text + strlen(f->text);
		const char *end = strncmp(text, f->text, strlen(f->text)) == 0 ? find_end(label, f->n_last_words) : nullptr;
		if (end == nullptr || end[1] == '\0' || (size_t)(end - label) >= sizeof c->label ||
		    strlen(f->name) + strlen(end + 1) >= sizeof c->name)
			continue;
		text_format(c->label, sizeof c->label, "%.*s", (int)(end - label), label);
		text_format(c->name, sizeof c->name, "%s%s", f->name, end + 1);
		return;
	}
	text_format(c->name, sizeof c->name, "%s", text);
}

bool counter_is(const struct counter *c, const char *text)
{
	return strcmp(COUNTER_TEXT(c), text) == 0;
}

uint64_t counter_value(const struct counter *counters, uint32_t n, const char *text, uint64_t otherwise)
{
	for (uint32_t i = 0; i < n; i++)
		if (counter_is(&counters[i], text))
			return counters[i].value;
	return otherwise;
}
