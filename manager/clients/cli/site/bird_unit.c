#include "manager/clients/cli/site/bird_unit.h"

#include <ctype.h>
#include <stdcountof.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/input_file.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/doctor/local_bgp.h"
#include "manager/clients/cli/site/system.h"

#define BIRD_PROGRAM "/usr/sbin/bird"
#define DROP_IN "ananta-site.conf"

enum { BFD_PORT = 3784, SAMPLE_BYTES_MAX = 1 << 16 };

// ---- is it free? ----

static bool is_routing_word(const char *word, size_t n)
{
	static const char *const words[] = { "babel", "bfd", "bgp", "include", "ospf", "radv", "rip", "route", "rpki" };
	for (size_t i = 0; i < countof(words); i++)
		if (strlen(words[i]) == n && strncmp(words[i], word, n) == 0)
			return true;
	return false;
}

// This skips only the kind of comment that sample files use, so a text counts as a configuration when in doubt.
bool bird_unit_is_configured(const char *text)
{
	while (*text != '\0') {
		size_t n = 0;
		while (isalpha((unsigned char)text[n]))
			n++;
		if (is_routing_word(text, n))
			return true;
		if (*text == '#')
			n = strcspn(text, "\n");
		text += n > 0 ? n : 1;
	}
	return false;
}

static bool is_file_configured(const char *path)
{
	SCOPED_MEMORY char *text = nullptr;
	size_t n;
	if (input_file_read(path, SAMPLE_BYTES_MAX, &text, &n, &(struct error){}) != 0)
		return system_is_used(path);
	return bird_unit_is_configured(text);
}

// Returns true if bird.service starts BIRD with arguments that may make it read any other file.
static bool has_other_arguments(void)
{
	return system_says(WORDS("grep", "-E", "^[[:space:]]*BIRD_ARGS=.*-", BIRD_DIR "/envvars"), "") ||
	       system_says(WORDS("systemctl", "show", "--property=ExecStart", "bird"), " -c");
}

struct bird_facts bird_unit_inspect(void)
{
	static const char *const files[] = { BIRD_FILE, "/etc/bird.conf", BIRD_DIR "/bird.conf" };
	struct bird_facts f = {
		.is_installed = system_says(WORDS("systemctl", "show", "--property=LoadState", "bird"), "=loaded"),
		.is_ours = system_has_drop_in("bird", DROP_IN),
		.is_port_taken = network_is_port_taken(BGP_PORT, false) || network_is_port_taken(BFD_PORT, true),
	};
	if (access(BIRD_PROGRAM, X_OK) != 0 || access(BIRD_PROGRAM "6", F_OK) == 0) // only BIRD 1 has bird6
		f.is_installed = false;
	f.is_serving = f.is_ours && system_says(WORDS("birdc", "-s", BIRD_SOCKET, "show protocols"), " BGP ");
	if (has_other_arguments())
		f.used_file = "the arguments of bird.service";
	for (size_t i = 0; i < countof(files); i++)
		if (is_file_configured(files[i]))
			f.used_file = files[i];
	return f;
}

// ---- borrowing ----

// Writes BIRD's first configuration. BIRD starts before the mux or agent, which keeps the file current from then on.
static int write_first_file(const struct site_role_info *info, struct error *err)
{
	SCOPED_MEMORY char *text = system_ask(WORDS(info->program, "--config", info->config, "--print-bird"));
	if (text == nullptr)
		return error_set(err, ERR_INVALID, "`%s --config %s --print-bird` fails", info->program, info->config);
	TRY(system_make_dir(BIRD_DIR, 0755, err));
	TRY(credentials_write_text(BIRD_DIR, basename(BIRD_FILE), text, true, err));
	return system_run(WORDS("chown", "--no-dereference", "bird:bird", BIRD_FILE), err);
}

// BIRD's drop-in comes first and goes last, because it marks the other files as Ananta's.
int bird_unit_borrow(enum join_role role, struct error *err)
{
	static const char settings[] =
		DROP_IN_HEAD "[Unit]\n"
					 "StartLimitIntervalSec=0\n\n"
					 "[Service]\n"
					 "Type=simple\n"
					 "ExecStartPre=\n"
					 "ExecStartPre=install -d -o bird -g bird -m 775 /run/bird\n"
					 "ExecStart=\n"
					 "ExecStart=" BIRD_PROGRAM " -f -u bird -g bird -c " BIRD_FILE " -s " BIRD_SOCKET "\n"
					 "Restart=always\n"
					 "RestartSec=1s\n";
	TRY(system_write_drop_in("bird", DROP_IN, settings, err));
	TRY(system_write_drop_in(site_roles[role].program, DROP_IN, DROP_IN_HEAD "[Unit]\nWants=bird.service\n", err));
	TRY(write_first_file(&site_roles[role], err));
	TRY(system_run(WORDS("systemctl", "daemon-reload"), err));
	return system_run(WORDS("systemctl", "restart", "bird"), err);
}

int bird_unit_give_back(enum join_role role, struct error *err)
{
	if (!system_has_drop_in("bird", DROP_IN))
		return 0;
	memory_free(system_ask(WORDS("systemctl", "stop", "bird"))); // its package may be gone
	TRY(system_remove(BIRD_FILE, err));
	TRY(system_remove_drop_in(site_roles[role].program, DROP_IN, err));
	TRY(system_remove_drop_in("bird", DROP_IN, err));
	TRY(system_run(WORDS("systemctl", "daemon-reload"), err));
	if (!system_says(WORDS("systemctl", "is-enabled", "bird"), "enabled"))
		return 0;
	return system_run(WORDS("systemctl", "start", "--no-block", "bird"), err);
}
