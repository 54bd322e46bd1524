#include "manager/clients/cli/site/resolver_unit.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/base/scope.h"
#include "manager/clients/cli/site/system.h"

// anantactl stays root, because root owns its certificate and may have to renew it. unbound changes to its own user.
static const char unit_text[] =
	"# Written by `anantactl resolver enable`.\n"
	"[Unit]\n"
	"Description=Ananta resolver for private networks\n"
	"After=network-online.target\n"
	"Wants=network-online.target\n"
	"StartLimitIntervalSec=0\n\n"
	"[Service]\n"
	"Type=notify\n"
	"ExecStart=anantactl resolver run%s\n"
	"Restart=always\n"
	"RestartSec=2s\n"
	"KillMode=mixed\n"
	"CapabilityBoundingSet=CAP_CHOWN CAP_DAC_OVERRIDE CAP_FOWNER CAP_KILL CAP_NET_BIND_SERVICE CAP_SETGID CAP_SETUID\n"
	"NoNewPrivileges=yes\n"
	"PrivateDevices=yes\n"
	"ProtectHome=read-only\n"
	"ProtectSystem=strict\n"
	"ReadWritePaths=" RESOLVER_DIR " -/etc/ananta\n\n"
	"[Install]\n"
	"WantedBy=multi-user.target\n";

int resolver_unit_enable(const char *options, struct error *err)
{
	if (access("/run/systemd/system", F_OK) != 0)
		return error_set(err, ERR_IO, "systemd does not run here; start `anantactl resolver run` in another way");
	FILE *file = fopen(RESOLVER_UNIT_FILE, "we");
	if (file != nullptr)
		(void)fprintf(file, unit_text, options);
	if (file == nullptr || fclose(file) != 0)
		return error_set(err, ERR_IO, "cannot write " RESOLVER_UNIT_FILE ": %s", strerror(errno));
	TRY(system_make_dir(RESOLVER_DIR, 0750, err));
	TRY(system_run(WORDS("systemctl", "enable", "ananta-resolver"), err));
	if (system_run(WORDS("systemctl", "restart", "ananta-resolver"), err) == 0)
		return 0;
	(void)!resolver_unit_remove(err);
	return error_set(
		err, ERR_IO,
		"the resolver does not start. Does another program use port 53? `journalctl -u ananta-resolver` has the cause");
}

int resolver_unit_remove(struct error *err)
{
	if (!system_is_used(RESOLVER_UNIT_FILE))
		return 0;
	TRY(system_run(WORDS("systemctl", "disable", "--now", "--no-reload", "ananta-resolver"), err));
	TRY(system_remove_all(WORDS(RESOLVER_UNIT_FILE, RESOLVER_DIR), err));
	return system_run(WORDS("systemctl", "daemon-reload"), err);
}
