// Keeps a static program from loading the system's NSS modules, which bring another C library and can crash it.
// ananta_link_alone() adds this file to each such program, so it also covers the lookups that libraries make.
#include <nss.h>
#include <stdcountof.h>
#include <stddef.h>

// The C library contains the sources "files" and "dns". These calls override /etc/nsswitch.conf for every database.
__attribute__((constructor)) static void use_builtin_name_sources(void)
{
	static const char *const databases[] = { "aliases",  "ethers",   "group",  "gshadow",   "initgroups",
		                                     "netgroup", "networks", "passwd", "protocols", "publickey",
		                                     "rpc",      "services", "shadow" };
	for (size_t i = 0; i < countof(databases); i++)
		(void)__nss_configure_lookup(databases[i], "files");
	(void)__nss_configure_lookup("hosts", "files dns");
}
