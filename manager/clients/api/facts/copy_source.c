#include "manager/clients/api/facts/copy_source.h"

json_t *copy_source_make(struct copy_source copy)
{
	return json_pack("{s:I, s:I}", "manager", (json_int_t)copy.manager, "version", (json_int_t)copy.version);
}

const char *copy_source_format(struct copy_source copy, char buf[COPY_SOURCE_TEXT_BYTES])
{
	text_format(buf, COPY_SOURCE_TEXT_BYTES,
	            "there is no leader, so this answer comes from the local copy of manager %llu (version %llu) and "
	            "from the live nodes",
	            (unsigned long long)copy.manager, (unsigned long long)copy.version);
	return buf;
}
