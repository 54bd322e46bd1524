#include "hostagent/io/agent_watchdog.h"

#include <stdlib.h>

const struct watchdog_program agent_watchdog = {
	.process_name = "agent-watchdog",
	.node_key = "host",
	.kill_text = "the agent hangs; its connections continue when it has restarted",
	.page_bytes = sizeof(struct session_guard_page),
};

int agent_watchdog_main(void)
{
	const struct watchdog_page *page = watchdog_process_attach(&agent_watchdog);
	if (page == nullptr)
		return EXIT_FAILURE;
	(void)session_guard_watch(&agent_watchdog, page);
	return EXIT_SUCCESS;
}
