#include "manager/clients/gateway/streams.h"

#include <inttypes.h>
#include <stdcountof.h>

#include "common/base/memory.h"
#include "manager/clients/api/events/events.h"
#include "manager/clients/gateway/answer.h"
#include "manager/clients/gateway/call.h"

// The least time between two checks of a token, while its stream holds events and while it holds none.
enum { VERIFY_HOLDING_MS = 1000, VERIFY_IDLE_MS = 3000 };

struct stream {
	LIST_ENTRY(stream) link;
	struct exchange *exchange;
	struct caller_key sight;
	uint64_t seq; // it has all events up to this one
	struct http_body *held;
	uint64_t held_ms;
	uint64_t beat_ms;
	bool must_end; // it gets no further event, and its reader may resume with a new request
};

struct event_poll {
	LIST_ENTRY(event_poll) link;
	struct caller_key sight;
	uint64_t after;
	const struct exchange *sponsor; // whose token it uses; NULL once it is submitted
};

// ---- writing ----

// Appends an event to those that the stream holds back. Takes ownership of `data`. An ordinary event has the name "".
static void hold_event(struct stream *s, const char *name, uint64_t id, json_t *data)
{
	char head[96];
	struct reply line = reply_from_json(200, data);
	text_format(head, sizeof head, "id: %" PRIu64 "%s%s\ndata: ", id, name[0] != '\0' ? "\nevent: " : "", name);
	s->must_end |= line.body == nullptr || !http_body_append(&s->held, head, strlen(head)) ||
	               !http_body_append(&s->held, line.body->bytes, line.body->n) || !http_body_append(&s->held, "\n", 1);
	reply_fini(&line);
	json_decref(data);
}

// Holds back the events of a page. While the caller's streams hold too many bytes, each stream takes only one event,
// and the next poll continues after that event.
static void hold_page(struct stream *s, const json_t *page, uint64_t now_ms)
{
	const json_t *items = json_object_get(page, "items");
	uint64_t last_seq = json_get_number(page, "last_seq");
	exchange_hold_bytes(s->exchange, HELD_EVENTS, 0);
	if (json_get_flag(page, "gap"))
		hold_event(s, "gap", s->seq < last_seq ? s->seq : last_seq,
		           json_pack("{s:I}", "lost", (json_int_t)json_get_number(page, "lost")));
	for (size_t i = 0; i < json_array_size(items); i++) {
		json_t *event = json_array_get(items, i);
		const uint64_t seq = json_get_number(event, "seq");
		if (seq <= s->seq || !events_match(event, s->exchange->args))
			continue;
		hold_event(s, "", seq, json_incref(event));
		if (s->exchange->account->n_held[HELD_EVENTS] + http_body_size(s->held) > ACCOUNT_EVENTS_BYTES) {
			last_seq = seq;
			break;
		}
	}
	s->seq = last_seq;
	s->held_ms = now_ms;
	if (s->beat_ms == 0 || now_ms - s->beat_ms >= STREAM_HEARTBEAT_MS) {
		hold_event(s, "heartbeat", last_seq, json_pack("{s:I}", "last_seq", (json_int_t)last_seq));
		s->beat_ms = now_ms;
	}
	exchange_hold_bytes(s->exchange, HELD_EVENTS, http_body_size(s->held));
}

static void send_held_events(struct stream *s)
{
	if (s->held == nullptr || s->must_end || !caller_key_equal(s->sight, s->exchange->caller->sight))
		return;
	http_stream_write(s->exchange->request, s->held->bytes, s->held->n);
	http_body_clear(&s->held);
}

static bool is_ready(const struct stream *s)
{
	return s->held == nullptr && http_stream_is_drained(s->exchange->request);
}

// ---- opening and closing ----

static void on_first_page(struct call *c)
{
	struct exchange *x = c->user;
	struct gateway *g = x->gateway;
	struct stream *s = c->result != nullptr ? memory_array(1, sizeof *s) : nullptr;
	if (c->result == nullptr) {
		answer_exchange(x, &c->reply, nullptr);
	} else if (s == nullptr) {
		answer_no_memory(x);
	} else {
		*s = (struct stream){ .exchange = x, .sight = x->caller->sight, .seq = json_get_number(x->args, "after") };
		json_object_update(x->args, c->filter);
		x->stream = s;
		LIST_INSERT_HEAD(&g->streams, s, link);
		g->counters.streams++;
		answer_begin_stream(x);
		hold_page(s, c->result, gateway_now_ms(g));
		send_held_events(s);
	}
	call_destroy(c);
}

// A browser resumes with the URL that it began with, so Last-Event-ID overrides the query.
static bool choose_start(json_t *args, struct span last_id)
{
	static const char *const starts[] = { "after", "cursor", "since", "tail" };
	bool has_start = false;
	uint64_t seq = 0;
	if (last_id.n > 0 && !span_parse_number(last_id, &seq))
		return false;
	for (size_t i = 0; i < countof(starts); i++) {
		if (last_id.n > 0)
			json_object_del(args, starts[i]);
		has_start |= json_object_get(args, starts[i]) != nullptr;
	}
	if (!has_start)
		json_object_set_new(args, last_id.n > 0 ? "after" : "tail", json_integer((json_int_t)seq));
	json_object_del(args, "limit");
	return true;
}

void streams_open(struct exchange *x)
{
	struct problem p;
	if (!choose_start(x->args, span_of(http_request_field(x->request, "Last-Event-ID")))) {
		problem_set_field(&p, 400, "Last-Event-ID", "must be the id of an event");
		answer_problem(x->gateway, x->request, &p, nullptr);
		return;
	}
	struct call *c = call_create(x, x->op, json_deep_copy(x->args), on_first_page, x);
	if (c != nullptr)
		call_submit(c);
	else
		answer_no_memory(x);
}

void streams_end_of_person(struct gateway *g, const char *person)
{
	for (struct stream *s = LIST_FIRST(&g->streams); s != nullptr; s = LIST_NEXT(s, link))
		s->must_end |= s->exchange->sign_on.config != nullptr && strcmp(s->exchange->sign_on.person, person) == 0;
}

void streams_close(struct exchange *x)
{
	if (x->stream == nullptr)
		return;
	LIST_REMOVE(x->stream, link);
	x->gateway->counters.streams--;
	http_body_unref(x->stream->held);
	memory_free(x->stream);
	x->stream = nullptr;
}

// ---- verifying ----

static void on_verified(struct call *c)
{
	c->caller->is_being_verified = false;
	for (struct stream *s = LIST_FIRST(&c->gateway->streams); s != nullptr; s = LIST_NEXT(s, link))
		if (s->exchange->caller == c->caller && c->caller->verified_ms > s->held_ms)
			send_held_events(s);
	call_destroy(c);
}

static void verify_if_due(struct stream *s)
{
	const struct exchange *x = s->exchange;
	if (x->caller->verified_ms > s->held_ms)
		send_held_events(s);
	const uint64_t due_ms = x->caller->verified_ms + (s->held != nullptr ? VERIFY_HOLDING_MS : VERIFY_IDLE_MS);
	if (x->caller->is_being_verified || gateway_now_ms(x->gateway) < due_ms)
		return;
	struct call *c = call_create(x, x->gateway->session_show, json_object(), on_verified, nullptr);
	x->caller->is_being_verified = c != nullptr;
	if (c != nullptr)
		call_submit(c);
}

// ---- polling ----

static bool page_continues(const struct stream *s, uint64_t after, const json_t *page)
{
	const uint64_t last_seq = json_get_number(page, "last_seq");
	if (s->seq < after)
		return false;
	if (json_get_flag(page, "gap")) // a later stream may have lost nothing, unless the numbers have gone back
		return s->seq == after || last_seq < after;
	return s->seq <= last_seq;
}

static void forget_poll(struct event_poll *poll)
{
	LIST_REMOVE(poll, link);
	memory_free(poll);
}

static void on_polled(struct call *c)
{
	struct event_poll *poll = c->user;
	for (struct stream *s = LIST_FIRST(&c->gateway->streams); c->result != nullptr && s != nullptr;
	     s = LIST_NEXT(s, link)) {
		if (!caller_key_equal(s->sight, poll->sight) || !is_ready(s) || !page_continues(s, poll->after, c->result))
			continue;
		hold_page(s, c->result, gateway_now_ms(c->gateway));
		if (s->exchange->caller == c->caller)
			send_held_events(s);
	}
	forget_poll(poll);
	call_destroy(c);
}

static void plan_poll(struct gateway *g, const struct stream *s)
{
	struct event_poll *poll = LIST_FIRST(&g->polls);
	while (poll != nullptr && !caller_key_equal(poll->sight, s->sight))
		poll = LIST_NEXT(poll, link);
	if (poll != nullptr) {
		if (poll->sponsor != nullptr && s->seq < poll->after)
			poll->after = s->seq;
		return;
	}
	poll = memory_array(1, sizeof *poll);
	if (poll == nullptr)
		return;
	*poll = (struct event_poll){ .sight = s->sight, .after = s->seq, .sponsor = s->exchange };
	LIST_INSERT_HEAD(&g->polls, poll, link);
}

static void submit_polls(struct gateway *g)
{
	struct event_poll *next;
	for (struct event_poll *poll = LIST_FIRST(&g->polls); poll != nullptr; poll = next) {
		next = LIST_NEXT(poll, link);
		if (poll->sponsor == nullptr)
			continue;
		struct call *c = call_create(poll->sponsor, poll->sponsor->op,
		                             json_pack("{s:I}", "after", (json_int_t)poll->after), on_polled, poll);
		poll->sponsor = nullptr;
		g->counters.event_polls++;
		if (c != nullptr)
			call_submit(c);
		else
			forget_poll(poll);
	}
}

void streams_on_tick(struct gateway *g)
{
	struct stream *next;
	for (struct stream *s = LIST_FIRST(&g->streams); s != nullptr; s = next) {
		struct exchange *x = s->exchange;
		next = LIST_NEXT(s, link);
		s->must_end |= x->sign_on.config != nullptr && gateway_now_ms(g) - x->began_ms >= STREAM_SIGN_ON_MS;
		if (g->stop_by_ms != 0 || s->must_end || x->caller->is_refused ||
		    !caller_key_equal(s->sight, x->caller->sight)) {
			http_stream_end(x->request);
			streams_close(x);
		} else if (g->leader.has_leader) {
			verify_if_due(s);
			if (is_ready(s)) {
				exchange_hold_bytes(x, HELD_EVENTS, 0);
				plan_poll(g, s);
			}
		}
	}
	submit_polls(g);
}
