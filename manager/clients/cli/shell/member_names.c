#include "manager/clients/cli/shell/member_names.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/unicode.h"
#include "manager/clients/documents/json_values.h"

static struct {
	struct member_source source;
	char *texts[MEMBER_NAMES_KEPT];
	uint32_t n_kept;
} running;

void member_names_begin(struct member_source source)
{
	running.source = source;
}

void member_names_end(void)
{
	running.source.client = nullptr;
	for (uint32_t i = 0; i < MEMBER_NAMES_KEPT; i++) {
		memory_free(running.texts[i]);
		running.texts[i] = nullptr;
	}
}

static bool is_connected(void)
{
	return running.source.client != nullptr && *running.source.client != nullptr;
}

static bool format_member(const struct ip_addr *addr, char buf[MEMBER_TEXT_BYTES])
{
	return is_connected() && running.source.format_dip(*running.source.client, addr, buf) != nullptr;
}

static char *keep_text(char *text)
{
	CHECK(text != nullptr);
	char **oldest = &running.texts[running.n_kept++ % MEMBER_NAMES_KEPT];
	memory_free(*oldest);
	*oldest = text;
	return text;
}

const char *member_name_of_addr(const struct ip_addr *addr, uint16_t port)
{
	enum { TEXT_BYTES = MEMBER_TEXT_BYTES + sizeof "[]:65535" };
	char name[MEMBER_TEXT_BYTES];
	char *text = keep_text(memory_array(TEXT_BYTES, 1));
	if (!format_member(addr, name))
		ip_addr_format(addr, name);
	if (port == 0)
		text_copy(text, TEXT_BYTES, name);
	else
		text_format(text, TEXT_BYTES, ip_addr_is_v4(addr) ? "%s:%u" : "[%s]:%u", name, port);
	return text;
}

const char *member_name_of(const char *text)
{
	char name[MEMBER_TEXT_BYTES];
	struct ip_addr addr;
	const bool is_member = ip_addr_parse(text, &addr, nullptr) == 0 && format_member(&addr, name);
	return is_member ? member_name_of_addr(&addr, 0) : text;
}

const char *member_name_of_field(const json_t *object, const char *field)
{
	return member_name_of(json_get_text(object, field));
}

const char *member_names_in(const char *sentence)
{
	SCOPED_MEMORY char *named = is_connected() ? running.source.show_text(*running.source.client, sentence) : nullptr;
	const char *text = named != nullptr ? named : sentence;
	const size_t size = UNICODE_ESCAPED_BYTES(strlen(text));
	char *shown = memory_array(size, 1);
	CHECK(shown != nullptr);
	unicode_escape(text, shown, size); // before keep_text, which may release the sentence
	return keep_text(shown);
}

const char *member_names_in_field(const json_t *object, const char *field)
{
	return member_names_in(json_get_text(object, field));
}

json_t *member_names_in_json(json_t *value)
{
	return is_connected() ? running.source.show_json(*running.source.client, value) : value;
}
