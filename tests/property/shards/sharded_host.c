#include "tests/property/shards/sharded_host.h"

#include <string.h>

#include "common/base/check.h"
#include "hostagent/core/path/explain/agent_explain.h"

struct job {
	struct side_frame in;
	uint32_t shard; // NO_SHARD: its side decides
	bool is_handed_over;
};

// Frames stay in their places until the end, so fragments can wait there.
static struct job jobs[HOST_FRAMES_MAX];
static uint32_t n_jobs;

void sharded_host_place(struct sharded_host *h)
{
	for (uint32_t i = 0; i < h->n_shards; i++) {
		h->shards[i].agent.shard = (struct agent_shard){ .index = (uint8_t)i, .n_others = (uint8_t)(h->n_shards - 1) };
		agent_config_place(h->shards[i].config, NULL, h->n_shards);
	}
}

static void add_job(const struct side_frame *f, uint32_t shard)
{
	CHECK(n_jobs < HOST_FRAMES_MAX);
	jobs[n_jobs++] = (struct job){ .in = *f, .shard = shard };
}

// False: the frame is for the outside.
static bool cross_network(const struct sharded_host *h, struct test_frame *f)
{
	const char *dip = h->route(test_data(f));
	if (dip == NULL)
		return false;
	if (dip[0] != '\0')
		*f = fixture_encapsulate(strchr(dip, ':') != NULL ? fixture_ip6("10.0.0.31") : "10.0.0.31", dip, f);
	memcpy(test_data(f), &TEST_MAC_B, MAC_BYTES);
	return true;
}

static void settle(struct sharded_host *h, struct agent_fixture *shard, const struct agent_packet *p)
{
	if (p->verdict == AGENT_HOLD_FRAGMENT)
		shard->held[p->hold_slot] = *p;
	if (p->verdict == AGENT_HOLD_FRAGMENT || p->verdict == AGENT_DROP || p->verdict == AGENT_HOLD)
		return;
	struct side_frame f = { .side = p->port,
		                    .segment_bytes = p->segment_bytes,
		                    .frame = { .offset = TEST_HEADROOM, .len = p->len } };
	memcpy(test_data(&f.frame), p->frame, p->len);
	if (p->verdict == AGENT_TO_TAP)
		f.side = TAP;
	else if (p->verdict == AGENT_TO_UPLINK || p->port == AGENT_NO_PORT)
		f.side = UPLINK;
	if (p->verdict == AGENT_HAND_OVER) {
		add_job(&f, p->port);
		jobs[n_jobs - 1].is_handed_over = true;
	} else if (p->verdict == AGENT_CUT) {
		f.segment_bytes = 0; // the test's large frames stand for one packet
		add_job(&f, shard->agent.shard.index);
	} else if (f.side == UPLINK && cross_network(h, &f.frame)) {
		add_job(&f, NO_SHARD);
	} else {
		CHECK(h->n_out < HOST_FRAMES_MAX);
		h->out[h->n_out++] = f;
	}
}

static uint32_t shard_of(const struct sharded_host *h, struct job *job)
{
	if (job->shard != NO_SHARD)
		return job->shard;
	if (job->in.side == UPLINK)
		return steering_find_shard(&h->shards[0].agent, test_data(&job->in.frame), job->in.frame.len);
	return job->in.side == TAP ? HOST_SHARD : h->shards[0].config->shard_of_port[job->in.side];
}

static void send_messages(struct sharded_host *h, struct agent_fixture *shard)
{
	uint8_t frame[AGENT_MESSAGE_BYTES];
	struct agent_packet p = { .frame = frame };
	for (uint32_t to; (p.len = agent_next_message(&shard->agent, frame, &to)) > 0;) {
		p.verdict = to == NO_SHARD ? AGENT_TO_UPLINK : AGENT_HAND_OVER;
		p.port = (uint16_t)to;
		settle(h, shard, &p);
	}
}

static void run(struct sharded_host *h, struct job *job)
{
	struct agent_fixture *shard = &h->shards[shard_of(h, job)];
	struct agent_packet p = { .frame = test_data(&job->in.frame),
		                      .len = job->in.frame.len | (job->in.segment_bytes != 0 ? AGENT_LARGE : 0),
		                      .segment_bytes = job->in.segment_bytes,
		                      .port = job->in.side };
	if (job->is_handed_over) {
		const struct handover handover = agent_unpack_handover(&shard->agent, p.frame);
		h->n_handed_over[handover.origin]++;
		agent_take_over(&shard->agent, &p, &handover, 1);
	} else if (job->in.side == TAP) {
		agent_from_host(&shard->agent, &p, 1);
	} else {
		(job->in.side == UPLINK ? agent_inbound : agent_outbound)(&shard->agent, &p, 1);
	}
	do
		settle(h, shard, &p);
	while (fixture_next_fragment(shard, &p));
	send_messages(h, shard);
}

void sharded_host_send(struct sharded_host *h, const struct side_frame *frames, uint32_t n)
{
	n_jobs = h->n_out = 0;
	for (uint32_t i = 0; i < n; i++) {
		struct side_frame f = frames[i];
		if (f.side != UPLINK || cross_network(h, &f.frame))
			add_job(&f, NO_SHARD);
	}
	for (uint32_t i = 0; i < n_jobs; i++)
		run(h, &jobs[i]);
}

struct explain_answer sharded_host_explain(struct sharded_host *h, struct side_frame f, const char *dip)
{
	struct explain_answer answer = { 0 };
	if (f.side == TAP || (f.side == UPLINK && !cross_network(h, &f.frame)) ||
	    f.frame.len - ETH_BYTES > EXPLAIN_PACKET_BYTES)
		return answer;
	struct explain_query query = { .is_from_vm = f.side != UPLINK,
		                           .src = test_addr(dip),
		                           .inner.n_packet = (uint16_t)(f.frame.len - ETH_BYTES) };
	struct agent_explainer *x = agent_explainer_create();
	memcpy(query.inner.packet, test_data(&f.frame) + ETH_BYTES, query.inner.n_packet);
	for (uint32_t shard = HOST_SHARD; shard != NO_SHARD;)
		shard = agent_explain(x, &h->shards[shard].agent, &query, &answer);
	agent_explainer_destroy(x);
	return answer;
}
