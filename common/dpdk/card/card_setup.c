#include "common/dpdk/card/card_setup.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/stat.h>

#include "common/base/list_reader.h"
#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/dpdk/card/card_facts.h"
#include "common/dpdk/card/card_numa.h"
#include "common/io/os/child.h"
#include "common/io/os/new_file.h"
#include "common/io/os/pci_address.h"

#define PCI_BUS "/sys/bus/pci"
#define PAGES_NOTE CARD_SETUP_NOTES "/hugepages"
#define PAGES_FILE "hugepages/hugepages-2048kB/nr_hugepages"

enum { N_PAGES = CARD_MEMORY_MB / 2, SPARE_MB = 256, MODPROBE_MS = 30000 };

struct nics {
	const char *root;
	uint32_t n;
	struct card_facts items[NODE_LINKS];
	struct card_numa numa; // of the first NIC
};

// ---- files ----

struct path {
	char text[PATH_MAX];
};

__attribute__((format(printf, 2, 3))) static struct path path_in(const struct nics *nics, const char *format, ...)
{
	struct path path;
	va_list args;
	text_copy(path.text, sizeof path.text, nics->root);
	const size_t n = strlen(path.text);
	va_start(args, format);
	text_vformat(path.text + n, sizeof path.text - n, format, args);
	va_end(args);
	return path;
}

static bool path_exists(struct path path)
{
	return access(path.text, F_OK) == 0;
}

static int write_file(struct path path, const char *text, struct error *err)
{
	const int fd = open(path.text, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644);
	const bool is_written = fd >= 0 && new_file_write(fd, text, strlen(text));
	const int code = is_written ? 0 : error_set(err, ERR_IO, "cannot write %s: %s", path.text, strerror(errno));
	if (fd >= 0)
		close(fd);
	return code;
}

static int read_nics(const char *root, const char *list, struct nics *nics, struct error *err)
{
	char address[PCI_ADDRESS_BYTES];
	*nics = (struct nics){ .root = root };
	for (struct list_reader l = { .rest = list }; list_next(&l);) {
		if (nics->n == NODE_LINKS || !pci_address_parse(l.item, address))
			return error_set(err, ERR_INVALID, "give one or two PCI addresses, like 0000:3b:00.0");
		card_facts_read(root, address, &nics->items[nics->n++]);
	}
	if (nics->n == 0)
		return error_set(err, ERR_INVALID, "give a PCI address");
	nics->numa = card_numa_read(root, nics->items[0].pci.address);
	return 0;
}

static bool needs_binding(const struct card_pci *pci)
{
	return pci->module[0] != '\0' && !card_is_bound(pci);
}

// ---- the plan ----

static void add_text(json_t *plan, const char *list, json_t *text)
{
	json_array_append_new(json_object_get(plan, list), text);
}

// Runs the checks of --probe on the machine as --take-nics would leave it.
static void check_as_taken(const struct nics *nics, uint32_t i, const char *program, struct card_report *ret_report)
{
	struct card_facts f = nics->items[i];
	f.link.exists = false; // anantactl knows the MTU and the operator's login
	f.machine.free_hugepages_mb = CARD_MEMORY_MB;
	if (needs_binding(&f.pci) && f.machine.has_module)
		memcpy(f.pci.kernel_driver, f.pci.module, sizeof f.pci.module);
	if (f.pci.n_neighbors == 1 && strcmp(f.pci.neighbor, nics->items[nics->n - 1 - i].pci.address) == 0)
		f.pci.neighbor[0] = '\0';
	card_check(&f, &(struct card_program){ .name = program, .n_workers_max = 1 }, ret_report);
}

static void check_is_free(const struct nics *nics, const struct card_pci *pci, json_t *plan)
{
	const bool is_open = card_read_number(path_in(nics, PCI_BUS "/devices/%s/enable", pci->address).text) != 0;
	if (strcmp(pci->kernel_driver, "vfio-pci") == 0 && is_open && !path_exists(path_in(nics, PAGES_NOTE)))
		add_text(plan, "missing", json_sprintf("a VM or another program uses %s", pci->address));
	if (pci->kernel_driver[0] != '\0' && !card_is_bound(pci) && pci->interface[0] == '\0')
		add_text(plan, "missing", json_sprintf("the interface of %s is in another network namespace", pci->address));
}

static void check_nic(const struct nics *nics, uint32_t i, const char *program, json_t *plan)
{
	const struct card_pci *pci = &nics->items[i].pci;
	struct card_report report;
	check_as_taken(nics, i, program, &report);
	for (const struct card_line *line = report.lines; line < report.lines + report.n_lines; line++)
		if (line->kind != CARD_FACT)
			add_text(plan, line->kind == CARD_MISSING ? "missing" : "warnings", json_string(line->text));
	add_text(plan, "interfaces", json_string(pci->interface));
	if (!report.has_uplink)
		return;
	check_is_free(nics, pci, plan);
	if (pci->module[0] == '\0' && !path_exists(path_in(nics, PCI_BUS "/devices/%s/infiniband_verbs", pci->address)))
		add_text(plan, "missing", json_sprintf("%s has no verbs device: install rdma-core, and reboot", pci->address));
}

static struct path pages_file(const struct nics *nics)
{
	if (nics->numa.node == CARD_NUMA_NONE)
		return path_in(nics, "/sys/kernel/mm/" PAGES_FILE);
	return path_in(nics, "/sys/devices/system/node/node%d/" PAGES_FILE, nics->numa.node);
}

static void check_memory(const struct nics *nics, json_t *plan)
{
	const uint32_t mb = nics->items[0].machine.available_mb;
	if (!path_exists(pages_file(nics)))
		add_text(plan, "missing", json_string("this kernel has no hugepages of 2 MB"));
	else if (!path_exists(path_in(nics, PAGES_NOTE)) && mb < CARD_MEMORY_MB + SPARE_MB)
		add_text(plan, "missing",
		         json_sprintf("hugepages and tables need %u MB of memory, and %u MB are available",
		                      CARD_MEMORY_MB + SPARE_MB, mb));
}

// Returns the highest CPU of the set, or -1 if the set is empty.
static int last_cpu(const cpu_set_t *cpus)
{
	int cpu = CPU_SETSIZE - 1;
	while (cpu >= 0 && !CPU_ISSET(cpu, cpus))
		cpu--;
	return cpu;
}

// The worker gets the last CPU of the NIC's node, and an isolated one if there is one. The control thread gets the last
// ordinary CPU that remains.
static void choose_cpus(const struct nics *nics, json_t *plan)
{
	cpu_set_t ordinary = card_numa_read_cpus(nics->root, "online");
	cpu_set_t isolated = card_numa_read_cpus(nics->root, "isolated");
	if (CPU_COUNT(&nics->numa.cpus) >= 2)
		CPU_AND(&ordinary, &ordinary, &nics->numa.cpus);
	CPU_AND(&isolated, &isolated, &ordinary);
	CPU_XOR(&ordinary, &ordinary, &isolated);
	cpu_set_t *for_worker = CPU_COUNT(&isolated) > 0 ? &isolated : &ordinary;
	const int worker = last_cpu(for_worker);
	if (worker >= 0)
		CPU_CLR(worker, for_worker);
	const int control = last_cpu(CPU_COUNT(&ordinary) > 0 ? &ordinary : &isolated);
	if (control < 0) {
		add_text(plan, "missing", json_string("the worker needs a CPU of its own, and this machine has only one"));
		return;
	}
	if (for_worker != &isolated)
		add_text(plan, "warnings",
		         json_sprintf("other programs can run on the worker's CPU, and make the NIC lose packets: boot with "
		                      "isolcpus=%d",
		                      worker));
	json_object_set_new(plan, "worker_cpu", json_integer(worker));
	json_object_set_new(plan, "eal",
	                    json_pack("[s, s, o, s, o]", "--in-memory", "-m", json_sprintf("%u", CARD_MEMORY_MB),
	                              "--lcores", json_sprintf("0@%d,1@%d", control, worker)));
}

json_t *card_setup_plan(const char *root, const char *list, const char *program)
{
	struct nics nics;
	struct error err = {};
	json_t *plan = json_pack("{s:[], s:[], s:[]}", "missing", "warnings", "interfaces");
	if (read_nics(root, list, &nics, &err) != 0) {
		add_text(plan, "missing", json_string(err.text));
		return plan;
	}
	for (uint32_t i = 0; i < nics.n; i++)
		check_nic(&nics, i, program, plan);
	check_memory(&nics, plan);
	choose_cpus(&nics, plan);
	return plan;
}

// ---- taking and returning ----

static int set_pages(const struct nics *nics, uint64_t n, struct error *err)
{
	char text[32];
	text_format(text, sizeof text, "%llu\n", (unsigned long long)n);
	return write_file(pages_file(nics), text, err);
}

// Adds hugepages to the kernel's pool, because the pages that are free may be meant for VMs.
static int reserve_pages(const struct nics *nics, struct error *err)
{
	const uint64_t n_before = card_read_number(pages_file(nics).text);
	if (path_exists(path_in(nics, PAGES_NOTE)))
		return 0;
	TRY(set_pages(nics, n_before + N_PAGES, err));
	if (card_read_number(pages_file(nics).text) >= n_before + N_PAGES)
		return write_file(path_in(nics, PAGES_NOTE), "", err);
	(void)set_pages(nics, n_before, err);
	return error_set(err, ERR_NO_MEMORY, "the kernel finds no room for %u MB of hugepages; a reboot may help",
	                 CARD_MEMORY_MB);
}

// Binds the NIC to another driver. If `driver` is only a newline, the kernel chooses the driver.
static int rebind_nic(const struct nics *nics, const struct card_pci *pci, const char *driver, struct error *err)
{
	const struct path unbind = path_in(nics, PCI_BUS "/devices/%s/driver/unbind", pci->address);
	TRY(write_file(path_in(nics, PCI_BUS "/devices/%s/driver_override", pci->address), driver, err));
	if (path_exists(unbind))
		TRY(write_file(unbind, pci->address, err));
	return write_file(path_in(nics, PCI_BUS "/drivers_probe"), pci->address, err);
}

static int load_module(const struct nics *nics, const char *module, struct error *err)
{
	struct child_output out;
	if (path_exists(path_in(nics, PCI_BUS "/drivers/%s", module)))
		return 0;
	const int code = child_run((const char *const[]){ "modprobe", module, nullptr }, PATH_MAX, MODPROBE_MS, &out, err);
	memory_free(out.text);
	if (code == 0 && out.status != 0)
		return error_set(err, ERR_IO, "cannot load %s: %s", module, out.complaint);
	return code;
}

static int bind_nic(const struct nics *nics, const struct card_pci *pci, struct error *err)
{
	TRY(load_module(nics, pci->module, err));
	TRY(write_file(path_in(nics, CARD_SETUP_NOTES "/%s", pci->address), "", err));
	TRY(rebind_nic(nics, pci, pci->module, err));
	if (!path_exists(path_in(nics, PCI_BUS "/drivers/%s/%s", pci->module, pci->address)))
		return error_set(err, ERR_IO, "%s refuses %s; dmesg may say why", pci->module, pci->address);
	return 0;
}

// After a change of the hardware, the address may belong to another device, so the checks are repeated.
int card_setup_take(const char *root, const char *list, const char *program, struct error *err)
{
	struct nics nics;
	struct card_report report;
	TRY(read_nics(root, list, &nics, err));
	for (uint32_t i = 0; i < nics.n; i++) {
		check_as_taken(&nics, i, program, &report);
		for (const struct card_line *line = report.lines; line < report.lines + report.n_lines; line++)
			if (line->kind == CARD_MISSING)
				return error_set(err, ERR_NOT_FOUND, "%s", line->text);
	}
	(void)mkdir(path_in(&nics, CARD_SETUP_NOTES).text, 0755);
	TRY(reserve_pages(&nics, err));
	for (uint32_t i = 0; i < nics.n; i++)
		if (needs_binding(&nics.items[i].pci))
			TRY(bind_nic(&nics, &nics.items[i].pci, err));
	return 0;
}

int card_setup_return(const char *root, const char *list, struct error *err)
{
	struct nics nics;
	TRY(read_nics(root, list, &nics, err));
	for (const struct card_facts *f = nics.items; f < nics.items + nics.n; f++) {
		const struct path note = path_in(&nics, CARD_SETUP_NOTES "/%s", f->pci.address);
		if (path_exists(note) && f->pci.exists)
			TRY(rebind_nic(&nics, &f->pci, "\n", err));
		(void)unlink(note.text);
	}
	const uint64_t n_pages = card_read_number(pages_file(&nics).text);
	if (path_exists(path_in(&nics, PAGES_NOTE)) && n_pages >= N_PAGES)
		TRY(set_pages(&nics, n_pages - N_PAGES, err));
	(void)unlink(path_in(&nics, PAGES_NOTE).text);
	(void)rmdir(path_in(&nics, CARD_SETUP_NOTES).text);
	return 0;
}

bool card_setup_run(const struct program_flag flags[3], const char *program, int *ret_status)
{
	struct error err = {};
	int code = 0;
	if (flags[0].given != nullptr) {
		json_auto_t *plan = card_setup_plan("", flags[0].given, program);
		(void)json_dumpf(plan, stdout, JSON_INDENT(2));
		printf("\n");
	} else if (flags[1].given != nullptr) {
		code = card_setup_take("", flags[1].given, program, &err);
	} else if (flags[2].given != nullptr) {
		code = card_setup_return("", flags[2].given, &err);
	} else {
		return false;
	}
	*ret_status = code == 0 ? EXIT_SUCCESS : program_fail(program, code, &err);
	return true;
}
