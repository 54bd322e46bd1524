#include "manager/clients/rpc/leader_time.h"

#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "manager/clients/rpc/cluster_view.h"

int leader_time_fetch(struct client *c, struct leader_time *ret_time, struct error *err)
{
	const struct message request = { .type = MESSAGE_CLUSTER_REQUEST };
	struct message reply;
	*ret_time = (struct leader_time){};
	TRY(client_request(c, &request, MESSAGE_CLUSTER_REPLY, &reply, err));
	const uint64_t site_us = cluster_reply_counter(&reply.cluster, "site_time_us", clock_us(CLOCK_REALTIME));
	ret_time->site_ms = site_us / 1000;
	ret_time->state_ms = (site_us + cluster_reply_counter(&reply.cluster, "state_ahead_us", 0)) / 1000;
	message_fini(&reply);
	return 0;
}
