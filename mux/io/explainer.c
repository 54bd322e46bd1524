#include "mux/io/explainer.h"

#include "mux/core/path/explain/mux_explain.h"
#include "mux/dpdk/ask.h"

void explainer_on_request(struct manager_link *link, struct workers *workers, const struct mux_tables *tables,
                          const char *state, const struct message *request)
{
	struct message reply = { .type = MESSAGE_EXPLAIN_REPLY, .request_id = request->request_id };
	struct error err = {};
	if (ask_workers(workers, &request->explain, &reply.explained, &err) != 0) {
		reply.type = MESSAGE_ERROR;
		reply.error = err;
	} else {
		text_copy(reply.explained.state, sizeof reply.explained.state, state);
		if (tables != nullptr && request->explain.wants_shares)
			mux_explain_shares(tables, &request->explain, &reply.explained);
	}
	(void)manager_link_send(link, &reply); // a leader that has gone asks no more
}
