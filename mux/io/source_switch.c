#include "mux/io/source_switch.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/io/os/log.h"
#include "common/model/objects/spreading.h"

#define ASK_EACH_MS 1000
#define ACKNOWLEDGED_WITHIN_MS 5000 // then the answer says who is behind
#define ANSWERED_WITHIN_MS 10000

struct source_switch {
	struct source_switch_parts parts;
	uv_timer_t timer;
	enum spreading state;
	struct source_summary tests; // of link-local sources
	char routed_host[NAME_BYTES]; // has a DIP behind a router; "": no host has
	bool is_asking;
	bool is_in_vain; // the configuration has lost them since it asked
};

static void set_state(struct source_switch *s, enum spreading state)
{
	if (s->state == state)
		return;
	const char *word = spreading_word(state);
	s->state = state;
	atomic_store_explicit(&s->parts.workers->spreads_sources, state == SPREADING_ON, memory_order_relaxed);
	log_info("encap-sources", "used=%d state=%s text=\"%s%s\"", state == SPREADING_ON, word, spreading_describe(word),
	         s->tests.host);
}

// ---- Link-local sources ----

static enum spreading evaluate_tests(struct source_switch *s)
{
	struct path_probes *paths = s->parts.paths;
	enum spreading state = spreading_check_site(s->parts.store, s->parts.node->uplink_is_shared);
	if (state == SPREADING_ON && !paths->has_family[PATH_IP4] && !paths->has_family[PATH_IP6])
		state = SPREADING_NO_PROBES;
	path_probes_test_sources(paths, state == SPREADING_ON);
	if (state != SPREADING_ON) {
		s->tests = (struct source_summary){};
		return state;
	}
	if (paths->have_sources_changed)
		s->tests = path_probes_sum_sources(paths, s->parts.store);
	paths->have_sources_changed = false;
	if (s->routed_host[0] != '\0') {
		text_copy(s->tests.host, sizeof s->tests.host, s->routed_host);
		return SPREADING_FILTERED;
	}
	if (s->tests.verdict == SOURCES_PASSED)
		return SPREADING_ON;
	return s->tests.verdict == SOURCES_FILTERED ? SPREADING_FILTERED : SPREADING_UNTESTED;
}

static void find_routed_host(struct source_switch *s)
{
	const struct ip_prefix *subnet = node_config_address(s->parts.node, false);
	if (subnet == nullptr || !s->parts.node->uplink_is_shared)
		return;
	const struct dip_info *dip = spreading_find_routed_dip(s->parts.store, subnet);
	const char *host = dip != nullptr ? dip->host : "";
	s->parts.paths->have_sources_changed |= strcmp(host, s->routed_host) != 0;
	text_copy(s->routed_host, sizeof s->routed_host, host);
}

// The workers still send to the hosts that the change removes, so it can only end the spreading.
void source_switch_before_change(struct source_switch *s, const struct tables_change *change)
{
	if (s->parts.node->n_encap_sources > 0)
		return;
	s->parts.paths->have_sources_changed |= path_probes_is_affected(s->parts.paths, s->parts.store, change);
	if (change->is_all || change->dips.n > 0)
		find_routed_host(s);
	const enum spreading state = evaluate_tests(s);
	if (state != SPREADING_ON)
		set_state(s, state);
}

void source_switch_on_probes(struct source_switch *s)
{
	if (s->parts.node->n_encap_sources == 0)
		set_state(s, evaluate_tests(s));
}

uint32_t source_switch_count_filtering(const struct source_switch *s)
{
	return s->tests.n_filtered;
}

// ---- Listed sources ----

// Does the configuration that the agents get have what the mux wants to use?
static bool is_configured(const struct source_switch *s)
{
	const struct node_info *told = store_lookup_mux(s->parts.store, s->parts.node->name);
	if (told == nullptr)
		return false;
	struct node_info want = node_config_info(s->parts.node);
	want.knows_stand_ins = told->knows_stand_ins; // no part of the mux's configuration
	want.guards_private_vips = told->guards_private_vips;
	want.segment_mac = told->segment_mac;
	want.forwarding_mac = told->forwarding_mac;
	want.n_other_addresses = told->n_other_addresses;
	memcpy(want.other_addresses, told->other_addresses, sizeof want.other_addresses);
	return node_info_equal(told, &want);
}

static bool has_every_agent(const struct wait_reply *r)
{
	uint32_t n_muxes = 0;
	for (uint32_t i = 0; i < r->n_laggards; i++)
		n_muxes += r->laggards[i].role == ROLE_MUX;
	return n_muxes == r->n_late + r->n_away;
}

static void on_reply(struct message *reply, const struct error *err, void *user)
{
	struct source_switch *s = user;
	s->is_asking = false;
	if (reply != nullptr && reply->type == MESSAGE_WAIT_REPLY && has_every_agent(&reply->wait) && !s->is_in_vain)
		set_state(s, SPREADING_ON);
}

static void ask(struct source_switch *s)
{
	struct manager_link *link = *s->parts.link;
	if (s->is_asking || s->state == SPREADING_ON || !is_configured(s))
		return;
	const struct message m = { .type = MESSAGE_WAIT_REQUEST,
		                       .wait_request = { .version = s->parts.store->version,
		                                         .timeout_ms = ACKNOWLEDGED_WITHIN_MS } };
	s->is_in_vain = false;
	s->is_asking = manager_link_request(link, &m, ANSWERED_WITHIN_MS, on_reply, s) == 0;
}

static void on_timer(uv_timer_t *timer)
{
	ask(timer->data);
}

void source_switch_on_config(struct source_switch *s)
{
	if (s->parts.node->n_encap_sources == 0)
		return;
	if (is_configured(s)) {
		ask(s);
		return;
	}
	s->is_in_vain = true;
	set_state(s, SPREADING_UNACKNOWLEDGED);
}

// ---- Both kinds ----

void source_switch_fill(const struct source_switch *s, struct node_status *status)
{
	text_copy(status->spreading, sizeof status->spreading, spreading_word(s->state));
	text_copy(status->spreading_host, sizeof status->spreading_host, s->tests.host);
}

int source_switch_create(uv_loop_t *loop, const struct source_switch_parts *parts, struct source_switch **ret_switch)
{
	struct source_switch *s = memory_array(1, sizeof *s);
	if (s == nullptr)
		return ERR_NO_MEMORY;
	s->parts = *parts;
	s->state = parts->node->n_encap_sources > 0 ? SPREADING_UNACKNOWLEDGED : evaluate_tests(s);
	uv_timer_init(loop, &s->timer);
	s->timer.data = s;
	if (parts->node->n_encap_sources > 0)
		uv_timer_start(&s->timer, on_timer, ASK_EACH_MS, ASK_EACH_MS);
	*ret_switch = s;
	return 0;
}

static void on_closed(uv_handle_t *handle)
{
	memory_free(handle->data);
}

void source_switch_destroy(struct source_switch *s)
{
	if (s != nullptr)
		uv_close((uv_handle_t *)&s->timer, on_closed);
}
