#include "common/model/qualified_name.h"

#include <string.h>

#include "common/base/text.h"

bool qualified_name_parse(const char *text, struct qualified_name *ret_name)
{
	struct qualified_name q = {};
	const char *at = strchr(text, '@');
	const char *slash = strchr(text, '/');
	bool fits;
	if (at != nullptr)
		fits = text_format(q.name, sizeof q.name, "%.*s", (int)(at - text), text) &&
		       text_copy(q.tenant, sizeof q.tenant, at + 1);
	else if (slash != nullptr)
		fits = text_format(q.tenant, sizeof q.tenant, "%.*s", (int)(slash - text), text) &&
		       text_copy(q.name, sizeof q.name, slash + 1);
	else
		fits = text_copy(q.name, sizeof q.name, text);
	if (!fits || ((at != nullptr || slash != nullptr) && !text_is_name(q.tenant)))
		return false;
	*ret_name = q;
	return true;
}

const char *qualified_name_within(const char *text, const char *tenant, char buf[VIP_NAME_BYTES])
{
	struct qualified_name q;
	if (!qualified_name_parse(text, &q) || q.name[0] == '\0' || strcmp(q.tenant, tenant) != 0)
		return text;
	memcpy(buf, q.name, sizeof q.name);
	return buf;
}

bool vm_name_parse(const char *text, struct vm_name *ret_name)
{
	struct vm_name vm = {};
	struct qualified_name last;
	const char *percent = strchr(text, '%');
	if (!qualified_name_parse(percent != nullptr ? percent + 1 : text, &last) || !text_is_name(last.name))
		return false;
	memcpy(vm.tenant, last.tenant, sizeof vm.tenant);
	text_copy(percent != nullptr ? vm.network : vm.name, NAME_BYTES, last.name);
	if (percent != nullptr && !text_format(vm.name, sizeof vm.name, "%.*s", (int)(percent - text), text))
		return false;
	*ret_name = vm;
	return text_is_name(vm.name);
}
