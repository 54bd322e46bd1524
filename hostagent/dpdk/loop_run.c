// The thread of a worker: it runs loop iterations, and sleeps when they are empty.
#include "common/dpdk/eal.h"
#include "common/io/os/clock.h"
#include "common/io/node/watchdog_counter.h"
#include "hostagent/core/path/cache/reach.h"
#include "hostagent/core/path/cache/record_sync.h"
#include "hostagent/dpdk/loop_parts.h"

struct mono_time loop_now(void)
{
	return mono_from_us(clock_us(CLOCK_BOOTTIME));
}

static void sleep_for(struct loop *l, uint32_t most_us)
{
	if (l->shards != nullptr && !inbox_sleep(loop_inbox(l)))
		return;
	dpdk_poller_wait(&l->poller, l->rcu, l->agent.shard.index, most_us);
	if (l->shards != nullptr)
		inbox_wake(loop_inbox(l));
}

// Without flows and waiting frames, all that loop_tend does has a period of a second or more.
static uint32_t longest_sleep_us(const struct loop *l, struct mono_time now)
{
	const struct shaper *shaper = &l->agent.shaper;
	if (shaper->n > 0)
		return (uint32_t)RTE_MIN(mono_elapsed_us(now, shaper->due), (uint64_t)AWAKE_IDLE_US);
	if (failover_is_busy(&l->agent))
		return LOOP_POLL_US;
	if (l->agent.cache != nullptr && record_sync_is_needed(&l->agent)) // a dirty record does not wake the worker
		return RTE_MAX(1u, record_sync_due_in_us(&l->agent));
	const bool is_idle = l->agent.flows.n_flows == 0 && l->held.n == 0 && l->n_first_frames == 0;
	return is_idle && !l->has_sharers && l->idle_sleep_us != 0 ? l->idle_sleep_us : AWAKE_IDLE_US;
}

// Waits for packets, when there have been none for a while. The next iteration wakes the VM ports that have some.
static void wait_or_look(struct loop *l, struct mono_time now)
{
	const bool has_work = l->awake.n > 0 || l->agent.news.at != 0;
	const enum idling_step step = !has_work ? dpdk_poller_linger(&l->poller) : IDLING_POLL;
	if (step == IDLING_SLEEP)
		sleep_for(l, longest_sleep_us(l, now));
	else if (step != IDLING_POLL || mono_elapsed_us(l->awake.looked, now) >= AWAKE_EVENTS_US)
		dpdk_poller_look(&l->poller);
	else
		return;
	l->awake.looked = now;
}

// The control thread may now free the view and its configuration. Without the pointers, a use between loop iterations
// fails every time.
static void release_view(struct loop *l)
{
	l->view_now = nullptr;
	l->usage = nullptr;
	l->agent.config = nullptr;
	dpdk_rcu_quiescent(l->rcu, l->agent.shard.index);
}

// Puts the kernel-only flows into the flow table, which grows with each loop iteration. The filters go on
// opening flows, which the next agent fetches from them.
static void save_last_flows(struct loop *l)
{
	uint32_t at = 0;
	bool is_done;
	do {
		(void)loop_turn(l, loop_now());
		is_done = !reach_has_machine(&l->agent) || (at = record_sync_save(&l->agent, at)) == 0;
		release_view(l);
	} while (!is_done);
}

int loop_run(void *arg)
{
	struct loop *l = arg;
	uint32_t n_frames = 0;
	struct watchdog_counter unwatched = {};
	struct watchdog_counter *iterations = l->iterations != nullptr ? l->iterations : &unwatched;
	watchdog_counter_adopt(iterations);
	dpdk_poller_adopt_thread();
	if (loop_serves_host(l))
		dpdk_take_tap_signals();
	dpdk_rcu_online(l->rcu, l->agent.shard.index);
	while (!atomic_load_explicit(&l->is_stopping, memory_order_relaxed)) {
		const struct mono_time now = loop_now();
		busy_time_note(&l->busy, n_frames > 0, now);
		n_frames = loop_turn(l, now);
		dpdk_poller_on_turn(&l->poller, n_frames, now);
		watchdog_counter_increment(iterations);
		release_view(l);
		wait_or_look(l, now);
	}
	if (l->agent.cache != nullptr)
		save_last_flows(l);
	dpdk_rcu_offline(l->rcu, l->agent.shard.index);
	atomic_store_explicit(&l->has_ended, true, memory_order_release);
	return 0;
}

void loop_stop(struct loop *l)
{
	atomic_store_explicit(&l->is_stopping, true, memory_order_relaxed);
	dpdk_poller_wake(&l->poller);
}

const struct view *loop_publish(struct loop *const *loops, uint32_t n, const struct view *view)
{
	const struct view *old = nullptr;
	for (uint32_t i = 0; i < n; i++)
		old = atomic_exchange_explicit(&loops[i]->view, view, memory_order_acq_rel);
	dpdk_rcu_synchronize(loops[0]->rcu);
	return old;
}
