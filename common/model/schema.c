#include "common/model/schema.h"

int schema_refuse_old(struct error *err, const char *program, const char *version)
{
	return error_set(err, ERR_VERSION,
	                 "%.80s runs %s%.32s, which is too old for version " ANANTA_VERSION
	                 ". To upgrade without downtime, "
	                 "first upgrade the whole site to " SCHEMA_OLDEST_RELEASE " and run `anantactl cluster finalize`. "
	                 "Otherwise stop all managers, install " ANANTA_VERSION " everywhere, start the managers, and "
	                 "restart the muxes and agents",
	                 program, version[0] != '\0' ? "version " : "a version before " SCHEMA_OLDEST_RELEASE, version);
}
