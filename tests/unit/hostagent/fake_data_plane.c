#include "tests/unit/hostagent/fake_data_plane.h"

#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/base/text.h"
#include "hostagent/core/path/explain/moved_scan.h"

void fake_data_plane_init(struct data_plane *dp)
{
	memset(dp, 0, sizeof *dp);
	dp->state = VM_PORT_OPEN;
	dp->orders_max = FAKE_ORDERS_MAX;
	dp->report_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	dp->vm_events_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	CHECK(dp->report_fd >= 0 && dp->vm_events_fd >= 0);
}

void fake_data_plane_fini(struct data_plane *dp)
{
	agent_config_destroy(dp->config);
	close(dp->report_fd);
	close(dp->vm_events_fd);
}

struct agent_config *data_plane_set_config(struct data_plane *dp, struct agent_config *config)
{
	struct agent_config *before = dp->config;
	dp->config = config;
	dp->n_configs++;
	return before;
}

uint32_t data_plane_read_refusals(struct data_plane *dp, uint16_t port, struct refusal ret_refusals[REFUSALS_KEPT])
{
	return 0;
}

int data_plane_explain(struct data_plane *dp, const struct explain_query *query, struct explain_answer *ret_answer,
                       struct error *err)
{
	*ret_answer = (struct explain_answer){ .verdict = EXPLAIN_DELIVERED, .dip = query->dst };
	return 0;
}

const struct agent_config *data_plane_get_config(const struct data_plane *dp)
{
	return dp->config;
}

bool data_plane_tend_ports(struct data_plane *dp)
{
	if (dp->n_tended++ == 0)
		dp->n_given_at_first_tend = dp->n_given;
	return false;
}

enum vm_port_state data_plane_port_state(const struct data_plane *dp, uint16_t port)
{
	return dp->state;
}

const char *data_plane_port_trouble(const struct data_plane *dp, uint16_t port)
{
	return dp->trouble;
}

const char *data_plane_judge_interface(const struct data_plane *dp, const char *interface, char *buf)
{
	if (dp->own_interface == NULL || strcmp(interface, dp->own_interface) != 0)
		return NULL;
	(void)text_format(buf, CAUSE_BYTES, "%s is the host's own uplink", interface);
	return buf;
}

bool data_plane_may_carry_host(const struct data_plane *dp, const char *interface)
{
	return dp->managers_interface != NULL && strcmp(interface, dp->managers_interface) == 0;
}

enum vm_mac data_plane_judge_mac(const struct data_plane *dp, uint16_t port, uint8_t ret_mac[6])
{
	memcpy(ret_mac, dp->mac_seen, sizeof dp->mac_seen);
	return dp->mac;
}

const struct direct_means *data_plane_direct_means(const struct data_plane *dp)
{
	static const struct direct_means none;
	return &none;
}

void data_plane_send_direct(struct data_plane *dp, const struct direct_frame *frames, uint32_t n)
{
}

struct gateway_sets data_plane_gateways(struct data_plane *dp)
{
	static struct gateway_set unknown;
	return (struct gateway_sets){ .core = &unknown };
}

uint32_t data_plane_read_duplicates(const struct data_plane *dp, struct duplicate *ret_duplicates)
{
	memcpy(ret_duplicates, dp->duplicates, dp->n_duplicates * sizeof *ret_duplicates);
	return dp->n_duplicates;
}

int data_plane_vm_events_fd(const struct data_plane *dp)
{
	return dp->vm_events_fd;
}

uint32_t data_plane_read_counters(const struct data_plane *dp, struct counter *ret_values, uint32_t max)
{
	if (max > 0)
		ret_values[0] = (struct counter){ .name = "rx_packets", .value = 7 };
	return 1;
}

uint32_t data_plane_send_orders(struct data_plane *dp, const struct snat_order *orders, uint32_t n)
{
	if (dp->n_orders == 0 && n > 0)
		dp->n_configs_at_first_order = dp->n_configs;
	uint32_t room = dp->orders_max - dp->n_orders;
	uint32_t n_taken = n < room ? n : room;
	memcpy(dp->orders + dp->n_orders, orders, n_taken * sizeof *orders);
	dp->n_orders += n_taken;
	dp->n_given += n_taken;
	return n_taken;
}

int data_plane_report_fd(const struct data_plane *dp)
{
	return dp->report_fd;
}

bool data_plane_next_report(struct data_plane *dp, struct snat_report *ret_report)
{
	uint64_t count;
	if (dp->n_reports == 0) {
		(void)!read(dp->report_fd, &count, sizeof count);
		return false;
	}
	*ret_report = dp->reports[0];
	memmove(dp->reports, dp->reports + 1, --dp->n_reports * sizeof *dp->reports);
	return true;
}

uint32_t data_plane_snat_slots(const struct data_plane *dp)
{
	return 2;
}

void data_plane_hold_uplink(struct data_plane *dp, bool holds)
{
}

void data_plane_pass_anywhere(struct data_plane *dp)
{
}

void data_plane_open_machine(struct data_plane *dp)
{
}

int data_plane_set_usage(struct data_plane *dp, struct usage_counts *ports, const struct site_table *site)
{
	dp->usage = ports;
	return 0;
}

void data_plane_synchronize(struct data_plane *dp)
{
}

void data_plane_set_capture(struct data_plane *dp, struct capture_tap *const *taps)
{
}

const char *data_plane_port_name(const struct data_plane *dp, uint16_t port)
{
	return "uplink";
}

uint32_t data_plane_read_fastpath(const struct data_plane *dp, struct fastpath_vip *ret_vips, uint32_t max)
{
	(void)dp;
	(void)ret_vips;
	(void)max;
	return 0;
}

uint32_t data_plane_dip_flows(const struct data_plane *dp, struct addr_ref dip)
{
	return addr_ref_equal(dip, dp->snat.dip) ? dp->dip_flows : 0;
}

bool data_plane_read_snat(const struct data_plane *dp, uint16_t slot, struct snat_dip_status *ret_status,
                          uint32_t *ret_n_held)
{
	if (slot != 1 || addr_ref_is_none(dp->snat.dip))
		return false;
	*ret_status = dp->snat;
	*ret_n_held = dp->n_held;
	return true;
}

void fake_data_plane_report(struct data_plane *dp, const struct snat_report *report)
{
	uint64_t one = 1;
	CHECK(dp->n_reports < FAKE_REPORTS_MAX);
	dp->reports[dp->n_reports++] = *report;
	(void)!write(dp->report_fd, &one, sizeof one);
}

static void format_order(const struct snat_order *o, char *buf, size_t size)
{
	switch (o->kind) {
	case SNAT_ORDER_LEASE: text_format(buf, size, "+%u/%u@%u", o->first_port, o->n_ports, o->epoch); return;
	case SNAT_ORDER_END: text_format(buf, size, "-%u/%u@%u", o->first_port, o->n_ports, o->epoch); return;
	case SNAT_ORDER_ANSWERED:
		text_format(buf, size, "answer %llu %s", (unsigned long long)o->seq, error_code_name(o->code));
		return;
	case SNAT_ORDER_LINK: text_format(buf, size, "link %s", o->is_up ? "up" : "down"); return;
	case SNAT_ORDER_ASK_AGAIN: text_format(buf, size, "ask again"); return;
	case SNAT_ORDER_REBUILD: text_format(buf, size, "rebuild"); return;
	case SNAT_ORDER_VM_GONE: text_format(buf, size, "vm gone"); return;
	case SNAT_ORDER_HEALTH: text_format(buf, size, "health %u:%u %u", o->protocol, o->first_port, o->health); return;
	case SNAT_ORDER_REPORT:
		text_format(buf, size, "%s %u:%u", o->health == SERVICE_WELL ? "serving" : "failing", o->protocol,
		            o->first_port);
		return;
	}
}

const char *fake_data_plane_take_orders(struct data_plane *dp)
{
	static char text[4096];
	size_t n = 0;
	text[0] = '\0';
	for (uint32_t i = 0; i < dp->n_orders && n < sizeof text - 64; i++) {
		if (i > 0)
			n += strlen(strcpy(text + n, ", "));
		format_order(&dp->orders[i], text + n, sizeof text - n);
		n += strlen(text + n);
	}
	dp->n_orders = 0;
	return text;
}

bool data_plane_run(struct data_plane *dp, uint32_t shard, void (*work)(struct agent *a, void *arg), void *arg)
{
	dp->n_scan_slices += work == moved_scan_slice;
	return false;
}

uint32_t data_plane_shards(const struct data_plane *dp)
{
	return 1;
}

uint64_t data_plane_count_drops(const struct data_plane *dp, enum drop_reason reason)
{
	return dp->drops[reason];
}

bool data_plane_lacks_state_room(const struct data_plane *dp)
{
	return dp->lacks_state_room;
}

bool data_plane_has_flows(const struct data_plane *dp)
{
	return false;
}

void data_plane_use_flows(struct data_plane *dp, const struct flow_table *tables)
{
}

bool data_plane_has_failures(const struct data_plane *dp)
{
	return false;
}

uint32_t data_plane_flow_capacity(const struct data_plane *dp)
{
	return FLOW_TABLE_CAPACITY_MIN;
}

bool data_plane_take_first_frame(struct data_plane *dp, uint16_t port)
{
	return false;
}

void data_plane_probe_tunnel(struct data_plane *dp, const struct dip_info *dip, const struct ip_addr *host)
{
}

void data_plane_announce(struct data_plane *dp, const struct ip_addr *addr)
{
}

void data_plane_set_passive(struct data_plane *dp, struct passive_table table)
{
	memory_free(table.items);
}
