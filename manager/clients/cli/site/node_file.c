#include "manager/clients/cli/site/node_file.h"

#include <errno.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/io/json/json_reader.h"
#include "common/io/os/scoped.h"
#include "common/model/typed_addr.h"
#include "common/model/value_text.h"
#include "common/tls/credentials.h"
#include "manager/clients/cli/site/configs.h"
#include "manager/clients/cli/site/second_family.h"
#include "manager/clients/cli/site/system.h"
#include "manager/config/bgp_password.h"

enum { FILE_BYTES = 1 << 16, HOST_RESTART_S = 30 };

// Without IPv4, the last four bytes of the node's address serve as BGP's identifier.
static void add_router_id(json_t *config)
{
	struct ip_prefix own;
	json_t *bgp = json_object_get(config, "bgp");
	const char *address = json_string_value(json_object_get(config, "address"));
	if (address == nullptr || json_given(bgp, "as") == nullptr || json_given(bgp, "router_id") != nullptr)
		return;
	if (typed_prefix_parse_any(address, &own, nullptr) != 0 || ip_addr_is_v4(&own.addr))
		return;
	const struct ip_addr id = ip_addr_from_v4(load32(own.addr.bytes + sizeof own.addr.bytes - sizeof(be32)));
	json_object_set_new(bgp, "router_id", json_string(IP_ADDR_TEXT(&id)));
}

// A host's routes outlive its programs, even if the site's hosts.graceful_restart is off.
static void add_restart_time(json_t *bgp)
{
	if (json_given(bgp, "restart_s") == nullptr)
		json_object_set_new(bgp, "restart_s", json_integer(HOST_RESTART_S));
}

// An operator who has turned "probe_hosts" off has also turned the pings off.
static void add_vip_probes(json_t *config)
{
	if (json_given(config, "probe_vips") == nullptr && !json_is_false(json_object_get(config, "probe_hosts")))
		json_object_set_new(config, "probe_vips", json_true());
}

// Adds the fabric options to the configuration. Returns true if the configuration did not have them already.
static bool add_options(json_t *config, enum join_role role, const struct fabric *wanted, const char *site_password)
{
	json_auto_t *fields = fabric_config(wanted, role);
	const bool drops_password = fabric_keep_passwords(wanted, config, site_password, fields);
	const bool differs = drops_password || !fabric_is_configured(config, fields);
	json_object_update_recursive(config, fields);
	add_router_id(config);
	if (role == JOIN_AGENT && wanted->as != 0)
		add_restart_time(json_object_get(config, "bgp"));
	if (role == JOIN_MUX && wanted->as != 0)
		add_vip_probes(config);
	return differs;
}

// Replaces *config with the present file.
static int read_present(enum join_role role, json_t **config, struct error *err)
{
	json_t *present;
	TRY(json_read_file(site_roles[role].config, FILE_BYTES, &present, err));
	json_decref(*config);
	*config = present;
	return 0;
}

// Has the role's program check the configuration, in a file that exists only in memory. It uses --print-bird, which
// unlike --check-config needs no certificate.
static void have_program_check(enum join_role role, const json_t *config, struct error *refusal)
{
	char path[64];
	struct error said = {};
	SCOPED_FD const int fd = memfd_create("config", MFD_CLOEXEC);
	text_format(path, sizeof path, "/proc/%d/fd/%d", (int)getpid(), fd);
	if (fd < 0 || json_dumpfd(config, fd, 0) != 0) {
		error_set(refusal, ERR_IO, "cannot check the configuration: %s", strerror(errno));
	} else if (system_run(WORDS(site_roles[role].program, "--config", path, "--print-bird"), &said) != 0) {
		error_set(refusal, ERR_INVALID, "these options give an invalid configuration: %s", said.text);
	}
}

void node_file_inspect(const struct site *s, enum join_role role, const struct fabric *wanted, struct site_facts *f)
{
	struct fabric_facts *found = &f->fabric;
	json_auto_t *config =
		configs_node(s, role, json_pack("[s]", "192.0.2.1:7400"), f->memory_mb); // any manager will do
	if (site_keeps_edits(f, role) && read_present(role, &config, &found->refusal) != 0)
		return;
	second_family_configure(f, s, config);
	const json_t *bgp = json_given(config, "bgp");
	found->changes_daemon = bgp != nullptr && (json_given(bgp, "as") != nullptr) != (wanted->as != 0);
	found->changes_config = add_options(config, role, wanted, f->bgp_password);
	if (wanted->as != 0)
		have_program_check(role, config, &found->refusal);
}

int node_file_write(enum join_role role, json_t *fresh, bool keeps_edits, const struct fabric *wanted,
                    struct error *err)
{
	char text[FILE_BYTES] = "";
	char site_password[BGP_PASSWORD_BYTES];
	const char *path = site_roles[role].config;
	json_auto_t *config = fresh;
	if (keeps_edits)
		TRY(read_present(role, &config, err));
	TRY(bgp_password_read(SITE_ISSUER_DIR, site_password, err));
	(void)add_options(config, role, wanted, site_password);
	const size_t n = json_dumpb(config, text, sizeof text - 2, JSON_INDENT(2));
	if (n == 0 || n > sizeof text - 2)
		return error_set(err, ERR_INVALID, "%s: its content cannot be written as JSON", path);
	text[n] = '\n';
	return credentials_write_text(SITE_DIR, basename(path), text, true, err);
}
