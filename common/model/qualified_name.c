#include "common/model/qualified_name.h"

#include <string.h>

#include "common/base/text.h"

bool qualified_name_parse(const char *text, struct qualified_name *ret_name)
{
	struct qualified_name q = { 0 };
	const char *at = strchr(text, '@');
	const char *slash = strchr(text, '/');
	bool fits;
	if (at != NULL)
		fits = text_format(q.name, sizeof q.name, "%.*s", (int)(at - text), text) &&
		       text_copy(q.tenant, sizeof q.tenant, at + 1);
	else if (slash != NULL)
		fits = text_format(q.tenant, sizeof q.tenant, "%.*s", (int)(slash - text), text) &&
		       text_copy(q.name, sizeof q.name, slash + 1);
	else
		fits = text_copy(q.name, sizeof q.name, text);
	if (!fits || ((at != NULL || slash != NULL) && !text_is_name(q.tenant)))
		return false;
	*ret_name = q;
	return true;
}
