#include "manager/clients/cli/site/pci_uplink.h"

#include <stdcountof.h>

#include "common/base/prose.h"
#include "common/base/scope.h"
#include "manager/clients/cli/site/system.h"

#define DROP_IN "ananta-nics.conf"

enum { LIST_BYTES = SITE_UPLINKS_MAX * SITE_INTERFACE_BYTES };

static const char *format_list(const struct site *s, char buf[LIST_BYTES])
{
	text_format(buf, LIST_BYTES, "%s%s%s", s->uplinks[0], s->uplinks[1][0] != '\0' ? "," : "", s->uplinks[1]);
	return buf;
}

// Returns "" if there is no such item.
static const char *item_of(const json_t *plan, const char *list, size_t i)
{
	const char *text = json_string_value(json_array_get(json_object_get(plan, list), i));
	return text != nullptr ? text : "";
}

static void join_items(const json_t *plan, const char *list, char text[ERROR_TEXT_BYTES])
{
	for (size_t i = 0; item_of(plan, list, i)[0] != '\0'; i++)
		prose_append(text, ERROR_TEXT_BYTES, "%s%s", i > 0 ? "; " : "", item_of(plan, list, i));
}

void pci_uplink_read_plan(const json_t *plan, struct pci_facts *ret_facts)
{
	struct pci_facts *f = ret_facts;
	*f = (struct pci_facts){ .worker_cpu = (uint32_t)json_integer_value(json_object_get(plan, "worker_cpu")) };
	join_items(plan, "missing", f->missing);
	join_items(plan, "warnings", f->warnings);
	for (size_t i = 0; i < SITE_UPLINKS_MAX; i++)
		text_copy(f->interfaces[i], sizeof f->interfaces[i], item_of(plan, "interfaces", i));
	for (size_t i = 0; i < countof(f->eal_args) && item_of(plan, "eal", i)[0] != '\0'; i++)
		text_copy(f->eal_args[f->n_eal_args++], sizeof *f->eal_args, item_of(plan, "eal", i));
	if (f->missing[0] == '\0' && f->n_eal_args == 0)
		text_copy(f->missing, sizeof f->missing, "the node's program is not installed, or its --plan-nics fails");
}

void pci_uplink_inspect(const struct site *s, enum join_role role, struct fabric_facts *f)
{
	char list[LIST_BYTES];
	SCOPED_MEMORY char *text = system_ask(WORDS(site_roles[role].program, "--plan-nics", format_list(s, list)));
	json_auto_t *plan = json_loads(text != nullptr ? text : "", 0, nullptr);
	pci_uplink_read_plan(plan, &f->pci);
	f->pci.is_taken = system_has_drop_in(site_roles[role].program, DROP_IN);
	for (size_t i = 0; i < SITE_UPLINKS_MAX; i++)
		f->links[i] = network_read_link(f->pci.interfaces[i]);
}

int pci_uplink_precheck(const struct fabric *wanted, const struct site_facts *f, struct site_plan *p, struct error *err)
{
	const struct pci_facts *pci = &f->fabric.pci;
	if (wanted->n_uplinks == SITE_UPLINKS_MAX && site_is_pci(wanted->uplinks[0]) != site_is_pci(wanted->uplinks[1]))
		return error_set(err, ERR_INVALID, "--uplink: give two interfaces, or two PCI addresses");
	if (!site_is_pci(wanted->uplinks[0]))
		return 0;
	if (wanted->uses_xdp)
		return error_set(err, ERR_INVALID, "--xdp: DPDK's own driver bypasses the kernel, so leave this option out");
	if (f->is_pod)
		return error_set(err, ERR_INVALID,
		                 "--uplink: a PCI address needs systemd, which takes the NIC after each boot");
	if (pci->missing[0] != '\0')
		return error_set(err, ERR_NOT_FOUND, "--uplink: %s", pci->missing);
	if (pci->warnings[0] != '\0' && !pci->is_taken)
		site_plan_warn(p, "%s", pci->warnings);
	return 0;
}

void pci_uplink_plan(const struct site_facts *f, struct site_plan *p)
{
	char list[LIST_BYTES];
	const struct pci_facts *pci = &f->fabric.pci;
	if (pci->n_eal_args > 0 && !pci->is_taken)
		site_plan_add(p, STEP_TAKE_NICS, p->site.roles,
		              "give %s to DPDK and reserve hugepages, now and after each boot; the worker will fill CPU %u",
		              format_list(&p->site, list), pci->worker_cpu);
}

void pci_uplink_configure(const struct pci_facts *f, json_t *config)
{
	if (f->n_eal_args == 0)
		return;
	json_t *eal = json_array();
	for (uint32_t i = 0; i < f->n_eal_args; i++)
		json_array_append_new(eal, json_string(f->eal_args[i]));
	json_object_set_new(config, "uplink", json_object()); // a device needs no "driver", and fabric_config names it
	json_object_set_new(config, "eal", eal);
}

// The drop-in comes first and goes last, because it marks the NICs as Ananta's. If its command fails, so does the
// program, which then pauses before the next attempt.
int pci_uplink_take(const struct site *s, enum join_role role, struct error *err)
{
	char list[LIST_BYTES];
	char settings[256];
	const char *program = site_roles[role].program;
	text_format(settings, sizeof settings, DROP_IN_HEAD "[Service]\nExecStartPre=-+%s --take-nics %s\n", program,
	            format_list(s, list));
	int code = system_write_drop_in(program, DROP_IN, settings, err);
	if (code == 0)
		code = system_run(WORDS(program, "--take-nics", list), err);
	if (code != 0)
		(void)!pci_uplink_give_back(s, role, &(struct error){});
	return code;
}

int pci_uplink_give_back(const struct site *s, enum join_role role, struct error *err)
{
	char list[LIST_BYTES];
	const char *program = site_roles[role].program;
	if (!system_has_drop_in(program, DROP_IN))
		return 0;
	const bool is_installed = system_says(WORDS(program, "--version"), ""); // otherwise the next boot returns them
	if (is_installed)
		TRY(system_run(WORDS(program, "--return-nics", format_list(s, list)), err));
	return system_remove_drop_in(program, DROP_IN, err);
}
