// Any bytes as a message of another agent: what is read is written the same, and its flows leave a table that the next process can attach.
#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/path/moves/flow_copy.h"
#include "hostagent/core/path/conntrack/flows.h"
#include "tests/fuzz/reached.h"
#include "tests/unit/hostagent/fixture.h"
#include "tests/unit/hostagent/flow_block.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { N_FLOWS = 16 };

static void take(struct move_message *m)
{
	static struct agent_fixture f;
	struct flow_table again;
	if (f.config == NULL) {
		fixture_init(&f, N_FLOWS);
		fixture_add_snat(&f, NULL);
	}
	const bool is_ip6 = !ip_addr_is_v4(&m->dip);
	const struct addr_ref dip = addr_handles_give(f.handles, test_addr(is_ip6 ? "2001:db8::9" : "10.1.9.9").bytes);
	const struct addr_ref vip6 = addr_handles_give(f.handles, test_addr("2001:db8::10").bytes);
	for (uint32_t i = 0; i < m->n_records; i++)
		m->records[i].vip_ref = is_ip6 ? vip6 : addr_ref_of_ip4(ip_addr_to_v4(&m->records[i].vip));
	if (flow_copy_take(&f.agent, dip, m, m->number % 2 == 0) < m->n_records)
		REACHED("a flow is taken");
	CHECK(flow_table_attach(&again, f.block, flow_table_bytes(N_FLOWS), N_FLOWS, TEST_OWNER, f.handles, f.agent.now,
	                        NULL) == 0);
	CHECK(again.n_flows == f.agent.flows.n_flows);
	agent_use_flows(&f.agent, &again);
	agent_flows_end(&f.agent, dip);
	CHECK(f.agent.flows.n_flows == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static struct move_message m;
	static uint8_t bytes[MOVE_MESSAGE_BYTES_MAX];
	if (move_wire_read(data, size, &m) != 0)
		return 0;
	CHECK(move_wire_write(&m, bytes) == size && memcmp(bytes, data, size) == 0);
	take(&m);
	return 0;
}
