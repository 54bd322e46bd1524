// Whoever asks much delays others who ask, and nobody else:
//
//   questions of a connection that wait    SERVER_PEER_QUESTIONS_MAX at most; more are refused
//   answers                                are given for QUESTIONS_SLICE_US at a time, then for as long everything else is served: commands
//                                          of operators, requests for ports, health. A long answer is a slice of its own
//   edits of one VIP's backends            wait for the one before to be applied, so that none is derived from a
//                                          document that is about to change
//
// Of the leader, whose questions come here when a read barrier allows their answers (read_barriers.c); of every manager, the digest of its state.
#include "manager/io/peers/questions.h"

#include "common/base/hash.h"
#include "common/base/memory.h"
#include "common/base/reason.h"
#include "manager/core/trust/share.h"
#include "manager/io/peers/peer.h"
#include "manager/io/peers/read_barriers.h"
#include "manager/io/peers/requests.h"
#include "manager/io/peers/shares.h"

#define QUESTIONS_SLICE_US 5000
#define EDIT_LANES 64 // the edits of VIPs that share a lane wait for each other

// Questions whose turn to be answered comes.
struct question_service {
	struct held_message *first;
	struct held_message **end;
	uint32_t n;
	uv_timer_t timer;
	uint64_t lane_ends[EDIT_LANES]; // a lane is free when so many commands have finished (shares.h)
};

bool questions_is_one(const struct message *m)
{
	if (m->type == MESSAGE_ACCESS_REQUEST && m->access_request.step == ACCESS_SHOW)
		return false;
	return message_rules_of(m->type)->is_query || (m->type == MESSAGE_CLUSTER_REQUEST && m->wants_digest);
}

// ---- messages that wait ----

static int check_room(const struct peer *p, bool is_question, struct error *err)
{
	const struct server *s = p->server;
	uint32_t n = s->read_barriers->n + s->questions->n;
	if (is_question && p->n_questions >= SERVER_PEER_QUESTIONS_MAX)
		return error_because(err, REASON_BUSY,
		                     "%u questions of this connection are waiting, which is the limit; try again later",
		                     p->n_questions);
	if (n >= SERVER_QUESTIONS_MAX)
		return error_because(err, REASON_BUSY, "%u questions are waiting, which is the limit; try again later", n);
	return 0;
}

struct held_message *held_message_create(struct peer *p, struct message *m)
{
	struct error err = { 0 };
	bool is_question = questions_is_one(m);
	struct held_message *h = NULL;
	if (check_room(p, is_question, &err) == 0 && (h = memory_array(1, sizeof *h)) == NULL)
		error_set(&err, ERR_NO_MEMORY, "out of memory");
	if (h != NULL) {
		*h = (struct held_message){ .peer = p, .is_question = is_question, .message = *m };
		p->n_questions += is_question;
		if (shares_slot_of(m) != SHARE_SLOTS)
			h->account = account_take(p->account, shares_slot_of(m));
		*m = (struct message){ .type = MESSAGE_PING }; // what it owned has moved
		return h;
	}
	p->server->refused.questions++;
	if (m->request_id != 0)
		server_send_error(p, m->request_id, &err);
	else // it told something, which is lost: it must come back
		server_close_peer(p, &err);
	return NULL;
}

void held_message_destroy(struct held_message *h)
{
	h->peer->n_questions -= h->is_question;
	if (h->account != NULL)
		account_release(h->account, shares_slot_of(&h->message));
	message_fini(&h->message);
	memory_free(h);
}

// ---- answers ----

// NULL: the message waits for no other.
static uint64_t *find_lane(struct question_service *q, const struct message *m)
{
	if (m->type != MESSAGE_VIP_EDIT_REQUEST || !vip_edit_is_of_backend(&m->vip_edit))
		return NULL;
	return &q->lane_ends[hash_bytes(&m->vip_edit.vip, sizeof m->vip_edit.vip, 0) % EDIT_LANES];
}

// Takes the first message that may be answered now out of the queue. NULL: there is none.
static struct held_message *take_next(struct server *s)
{
	struct question_service *q = s->questions;
	for (struct held_message **at = &q->first; *at != NULL; at = &(*at)->next) {
		struct held_message *h = *at;
		const uint64_t *lane_end = find_lane(q, &h->message);
		if (lane_end != NULL && s->shares->n_finished < *lane_end)
			continue;
		*at = h->next;
		if (*at == NULL)
			q->end = at;
		q->n--;
		return h;
	}
	return NULL;
}

static void answer(struct server *s, struct held_message *h)
{
	struct peer *p = h->peer;
	uint64_t *lane_end = find_lane(s->questions, &h->message);
	const bool is_for_any = h->message.type == MESSAGE_CLUSTER_REQUEST || h->message.type == MESSAGE_ARCHIVE_REQUEST;
	bool is_for_leader = !is_for_any && !server_answers_from_copy(p, &h->message);
	if (p->state == PEER_CLOSING)
		return;
	if (is_for_leader && !server_is_serving(s))
		server_send_redirect(p, h->message.request_id);
	else
		server_take_message(p, &h->message);
	if (lane_end != NULL)
		*lane_end = s->shares->n_proposed;
}

static void on_timer(uv_timer_t *timer)
{
	struct server *s = timer->data;
	struct question_service *q = s->questions;
	struct mono_time began = server_now();
	uint64_t took_us = 0;
	for (struct held_message *h; took_us < QUESTIONS_SLICE_US && (h = take_next(s)) != NULL;) {
		answer(s, h);
		account_charge_work(h->account, mono_add_us(began, took_us));
		held_message_destroy(h);
		took_us = mono_elapsed_us(began, server_now());
	}
	if (q->first == NULL)
		return;
	uv_update_time(s->loop); // the pause begins now
	uv_timer_start(timer, on_timer, took_us / 1000 + 1, 0);
}

void questions_add(struct server *s, struct held_message *h)
{
	struct question_service *q = s->questions;
	h->next = NULL;
	*q->end = h;
	q->end = &h->next;
	q->n++;
	if (!uv_is_active((uv_handle_t *)&q->timer))
		uv_timer_start(&q->timer, on_timer, 0, 0);
}

bool questions_hold(struct peer *p, struct message *m)
{
	if (!questions_is_one(m))
		return false;
	struct held_message *h = held_message_create(p, m);
	if (h != NULL)
		questions_add(p->server, h);
	return true;
}

static void forget_peer(struct peer *p)
{
	struct question_service *q = p->server->questions;
	struct held_message *rest = q->first;
	q->first = NULL;
	q->end = &q->first;
	while (rest != NULL) {
		struct held_message *h = rest;
		rest = h->next;
		if (h->peer == p) {
			q->n--;
			held_message_destroy(h);
			continue;
		}
		h->next = NULL;
		*q->end = h;
		q->end = &h->next;
	}
}

// ---- life ----

static void start(struct server *s)
{
	s->questions->end = &s->questions->first;
	server_add_timer(s, &s->questions->timer);
}

uint32_t questions_n_waiting(const struct server *s)
{
	return s->read_barriers->n + s->questions->n;
}

const struct service questions_hooks = {
	SERVICE_STATE(questions),
	.start = start,
	.forget_peer = forget_peer,
};
