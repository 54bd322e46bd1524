// Finds the faults that keep packets from VMs, and reports them to the prober and as alarms.
#include <string.h>

#include "common/model/conditions/conditions.h"
#include "common/model/stored_causes.h"
#include "common/model/value_text.h"
#include "hostagent/io/control/control_parts.h"

// ---- Interfaces of VMs ----

const char *control_dip_state(const struct control *c, const struct agent_dip *dip)
{
	if (dip->problem != DIP_OK)
		return dip_problem_name(dip->problem);
	switch (data_plane_port_state(c->dp, dip->port)) {
	case VM_PORT_OPEN: return "attached";
	case VM_PORT_STARTING:
	case VM_PORT_DOWN: return "interface-down";
	case VM_PORT_FAILED: return "port-failed";
	case VM_PORT_REFUSED: return "interface-refused";
	case VM_PORT_MISSING:
	case VM_PORT_UNUSED: break;
	}
	return "missing-interface";
}

// Describes the fault that keeps packets from the VM, or returns nullptr if none is known. `buf` has room for
// CAUSE_BYTES.
static const char *find_trouble(const struct control *c, const struct agent_dip *dip, char *buf)
{
	static const char *const problems[] = {
		[DIP_NO_PORT_LEFT] = "the agent serves as many interfaces as max_vms allows",
		[DIP_MAC_CONFLICT] = "another DIP of the interface has another MAC",
		[DIP_BAD_INTERFACE] = "invalid interface name",
		[DIP_UNKNOWN_NETWORK] = "the agent does not know the VM's network",
		[DIP_NETWORK_CONFLICT] = "another DIP of the interface is not in the same network",
	};
	uint8_t mac[6];
	if (dip->problem != DIP_OK)
		return problems[dip->problem];
	const char *trouble = data_plane_port_trouble(c->dp, dip->port);
	if (trouble != nullptr)
		return trouble;
	switch (data_plane_port_state(c->dp, dip->port)) {
	case VM_PORT_OPEN: break;
	case VM_PORT_STARTING:
	case VM_PORT_DOWN: return "interface down";
	case VM_PORT_REFUSED: // data_plane_port_trouble has already described this case
	case VM_PORT_FAILED: return "port-failed";
	case VM_PORT_MISSING:
	case VM_PORT_UNUSED: return PORT_NO_INTERFACE;
	}
	switch (data_plane_judge_mac(c->dp, dip->port, mac)) {
	case VM_MAC_SILENT: return "the VM does not answer, so its MAC is unknown";
	case VM_MAC_OTHER:
		text_format(buf, CAUSE_BYTES, "the VM has MAC %s: attach it with that one", MAC_TEXT(mac));
		return buf;
	case VM_MAC_FINE:
	case VM_MAC_SEEN: break;
	}
	return move_control_find_trouble(c->moves, &dip->dip, buf);
}

// Returns the state of the VM's port for the prober. An open port with a fault, such as a wrong MAC, counts as down,
// because the VM gets no packets then either.
static enum prober_port look_at_port(const struct control *c, const struct agent_dip *dip, bool has_trouble)
{
	const enum vm_port_state state = dip->problem == DIP_OK ? data_plane_port_state(c->dp, dip->port) : VM_PORT_UNUSED;
	if (state == VM_PORT_OPEN && !has_trouble)
		return PROBER_PORT_OPEN;
	return state == VM_PORT_OPEN || state == VM_PORT_DOWN ? PROBER_PORT_DOWN : PROBER_PORT_MISSING;
}

static bool is_starting(const struct control *c, const struct agent_dip *dip)
{
	return dip->problem == DIP_OK && data_plane_port_state(c->dp, dip->port) == VM_PORT_STARTING;
}

void control_update_prober(struct control *c, bool is_settled)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	for (uint32_t i = 0; config != nullptr && i < config->n_dips; i++) {
		const struct agent_dip *dip = &config->dips[i];
		char buf[CAUSE_BYTES];
		const char *trouble = find_trouble(c, dip, buf);
		enum prober_port port = look_at_port(c, dip, trouble != nullptr);
		if (!is_starting(c, dip) && (port != PROBER_PORT_MISSING || is_settled))
			prober_set_port(c->prober, &dip->dip, port, trouble != nullptr ? trouble : "");
	}
}

// ---- Alarms ----

static bool is_refused(const struct control *c, const char *interface)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	for (uint16_t i = 0; config != nullptr && i < config->n_ports; i++)
		if (strcmp(config->ports[i].interface, interface) == 0)
			return data_plane_port_state(c->dp, i) == VM_PORT_REFUSED;
	return false;
}

// Raises and ends the alarms for refused interfaces. An attachment that came with the configuration can be refused only
// on this host.
static void note_refused(struct control *c)
{
	const struct agent_config *config = data_plane_get_config(c->dp);
	const struct troubles *list = &c->troubles.list;
	for (uint32_t i = list->n; i > 0; i--) {
		const struct trouble t = list->items[i - 1];
		if (trouble_is(&t, TROUBLE_INTERFACE_REFUSED) && !is_refused(c, t.object))
			node_trouble_end(&c->troubles, TROUBLE_INTERFACE_REFUSED, t.object);
	}
	for (uint16_t i = 0; config != nullptr && i < config->n_ports; i++)
		if (config->ports[i].interface[0] != '\0' && data_plane_port_state(c->dp, i) == VM_PORT_REFUSED)
			node_trouble_begin(&c->troubles, TROUBLE_INTERFACE_REFUSED, config->ports[i].interface, "%s",
			                   data_plane_port_trouble(c->dp, i));
}

static const struct duplicate *find_duplicate(const struct control *c, const struct duplicate *list, uint32_t n,
                                              const char *object)
{
	for (uint32_t i = 0; i < n; i++) {
		const bool is_dip = agent_config_dip_is_local(&c->store, c->config->node.name, &list[i].addr) ||
		                    direct_vips_is_contested(&c->direct.vips, &list[i]);
		const bool is_host = ip_addr_equal(&list[i].addr, &c->config->node.address.addr) ||
		                     ip_addr_equal(&list[i].addr, &c->config->node.address6.addr);
		if ((is_dip || is_host) && duplicate_is_certain(&list[i], is_dip) &&
		    strcmp(IP_ADDR_TEXT(&list[i].addr), object) == 0)
			return &list[i];
	}
	return nullptr;
}

static void note_duplicates(struct control *c)
{
	struct duplicate list[DUPLICATES_MAX];
	char text[IP_ADDR_TEXT_BYTES];
	const uint32_t n = data_plane_read_duplicates(c->dp, list);
	for (uint32_t i = c->troubles.list.n; i > 0; i--) {
		const struct trouble t = c->troubles.list.items[i - 1];
		if (trouble_is(&t, TROUBLE_DUPLICATE_ADDRESS) && find_duplicate(c, list, n, t.object) == nullptr)
			node_trouble_end(&c->troubles, TROUBLE_DUPLICATE_ADDRESS, t.object);
	}
	for (uint32_t i = 0; i < n; i++)
		if (find_duplicate(c, list, n, ip_addr_format(&list[i].addr, text)) != nullptr)
			node_trouble_begin(&c->troubles, TROUBLE_DUPLICATE_ADDRESS, text, "%s has this address, and %s has it, too",
			                   MAC_TEXT(list[i].ours.bytes), MAC_TEXT(list[i].other.bytes));
}

static void note_workers(struct control *c)
{
	if (c->flows->shortage.code != 0)
		node_trouble_begin(&c->troubles, TROUBLE_WORKERS_MISSING, "workers", "%u of %u workers run: %s",
		                   data_plane_shards(c->dp), c->config->n_workers, c->flows->shortage.text);
}

static void note_flows(struct control *c)
{
	const uint64_t n_of_table = data_plane_count_drops(c->dp, DROP_FLOW_TABLE_FULL);
	const uint64_t n_of_dips = data_plane_count_drops(c->dp, DROP_DIP_FLOWS_FULL);
	struct refused_flows *r = &c->refused_flows;
	const bool lacks_room = data_plane_lacks_state_room(c->dp);
	if (lacks_room)
		node_trouble_begin(&c->troubles, TROUBLE_STATE_DIR_FULL, "state_dir",
		                   "state_dir is full, so the flow table cannot grow");
	else
		node_trouble_end(&c->troubles, TROUBLE_STATE_DIR_FULL, "state_dir");
	if (n_of_table != r->n_of_table && lacks_room)
		node_trouble_begin(&c->troubles, TROUBLE_FLOWS_REFUSED, "flows",
		                   "new flows are refused, because state_dir has no room for them");
	else if (n_of_table != r->n_of_table)
		node_trouble_begin(
			&c->troubles, TROUBLE_FLOWS_REFUSED, "flows",
			"new flows are refused, because the table is full or kept for other tenants (max_flows is %u)",
			c->config->max_flows);
	else if (n_of_dips != r->n_of_dips)
		node_trouble_begin(&c->troubles, TROUBLE_FLOWS_REFUSED, "flows",
		                   "new flows are refused, because a backend has as many as it may (max_dip_flows is %u)",
		                   c->config->max_dip_flows);
	else if (uv_now(c->loop) - r->at_ms >= REFUSED_FLOWS_MS)
		node_trouble_end(&c->troubles, TROUBLE_FLOWS_REFUSED, "flows");
	if (n_of_table != r->n_of_table || n_of_dips != r->n_of_dips)
		*r = (struct refused_flows){ n_of_table, n_of_dips, uv_now(c->loop) };
}

void control_update_alarms(struct control *c)
{
	node_trouble_check_certificate(&c->troubles);
	note_duplicates(c);
	note_refused(c);
	note_workers(c);
	note_flows(c);
}
