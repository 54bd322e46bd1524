#include "common/dpdk/card/card_probe.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/text.h"
#include "common/dpdk/card/card_facts.h"
#include "common/dpdk/card/card_numa.h"
#include "common/io/os/log.h"
#include "common/packet/encap.h"
#include "common/packet/signed/path_probe.h"

static void print_lines(const struct card_report *r)
{
	static const char *const kinds[] = { [CARD_FACT] = "", [CARD_WARNING] = "warning: ", [CARD_MISSING] = "missing: " };
	for (uint32_t i = 0; i < r->n_lines; i++)
		fprintf(stderr, "%s%s\n", kinds[r->lines[i].kind], r->lines[i].text);
}

static json_t *config_of(const struct card_report *r)
{
	json_t *config = r->interface[0] != '\0'
	                     ? json_pack("{s:{s:s,s:s}}", "uplink", "interface", r->interface, "driver", "auto")
	                     : json_pack("{s:{s:s}}", "uplink", "device", r->device);
	char memory[16];
	snprintf(memory, sizeof memory, "%u", CARD_MEMORY_MB);
	if (r->interface[0] == '\0')
		json_object_set_new(config, "eal", json_pack("[s,s,s]", "--in-memory", "-m", memory));
	if (r->mtu != 0)
		json_object_set_new(config, "mtu", json_integer(r->mtu));
	return config;
}

int card_probe(const char *what, const char *program, uint32_t n_workers_max)
{
	const struct card_program requester = { .name = program,
		                                    .n_workers_max = n_workers_max,
		                                    .mtu = NODE_MTU_DEFAULT,
		                                    .mtu_min = PATH_PACKET_BYTES_MAX + ENCAP_BYTES };
	struct card_facts facts;
	struct card_report report;
	card_facts_read("", what, &facts);
	card_check(&facts, &requester, &report);
	print_lines(&report);
	if (report.has_uplink) {
		card_numa_print(what);
		json_auto_t *config = config_of(&report);
		(void)json_dumpf(config, stdout, JSON_INDENT(2));
		printf("\n");
	}
	return report.n_missing == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}

void card_choose_driver(struct node_config *node, uint32_t n_queues)
{
	struct card_facts facts;
	if (!node->uplink_is_auto)
		return;
	card_facts_read_interface(node->uplink_interface, &facts);
	const struct card_choice c = card_choose(&facts, node->mtu, n_queues);
	text_copy(node->uplink_driver, sizeof node->uplink_driver, c.driver);
	if (facts.link.exists)
		log_info("uplink-driver", "interface=%s driver=%s text=\"%s\"", node->uplink_interface, c.driver, c.why);
}
