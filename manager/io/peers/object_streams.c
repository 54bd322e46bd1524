#include "manager/io/peers/object_streams.h"

#include "common/wire/changes.h"
#include "manager/core/snat/snat_view.h"
#include "manager/io/peers/replies.h"
#include "manager/io/peers/reply_filters.h"
#include "manager/io/peers/subscriptions.h"

// The limits of one step:
#define SLICE_OBJECTS 1024 // that it looks at
#define SLICE_BYTES (MESSAGE_MAX_BYTES / 2)
#define SLICE_LEASES 4096

struct objects {
	struct store view;
	struct store_cursor cursor;
	bool has_more;
};

// Copies the next objects that `mux` holds, or the next of all objects if `mux` is NULL. If `present` is not NULL, the
// copies come from that store instead of the frozen view.
static int take_slice(struct objects *o, const struct distribution *mux, const struct store *present,
                      struct change_list *slice)
{
	struct change object;
	size_t n_bytes = 0;
	for (uint32_t i = 0; o->has_more && i < SLICE_OBJECTS && n_bytes < SLICE_BYTES; i++) {
		struct change copy;
		o->has_more = store_walk(&o->view, &o->cursor, &object);
		if (!o->has_more || (mux != nullptr && !distribution_mux_holds(mux, &o->view, &object.key)))
			continue;
		if ((present != nullptr ? store_get_change(present, &object.key, &copy) : change_copy(&object, &copy)) != 0)
			return ERR_NO_MEMORY;
		if (mux != nullptr && distribution_personalise(mux, &o->view, &copy) != 0)
			return ERR_NO_MEMORY;
		n_bytes += change_encoded_bytes(&copy);
		if (!copy.is_delete && change_list_append(slice, &copy) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

// ---- muxes ----

struct mux_stream {
	struct stream stream;
	struct distribution distribution;
	struct update part; // the next one
	struct change_list delta; // those from n_changes on are left
	struct objects objects;
	struct snat_view *leases; // NULL: none are left
	uint32_t lease_cursor;
	uint32_t n_changes; // that were sent
};

static int begin_mux(struct stream *st)
{
	struct mux_stream *m = (struct mux_stream *)st;
	const struct cluster_state *state = &st->server->machine.state;
	struct distribution_update u;
	if (distribution_take_update(&m->distribution, state, LEASE_FLOOR_NONE, &u) != 0)
		return ERR_NO_MEMORY;
	st->peer->distribution = m->distribution;
	m->part = replies_update_of(&u);
	m->part.changes = (struct change_list){};
	m->delta = u.changes;
	touched_list_fini(&u.keys);
	m->objects.has_more = u.from_version == 0;
	if (m->objects.has_more && store_freeze(&state->store, &m->objects.view) != 0)
		return ERR_NO_MEMORY;
	return u.replaces_leases ? snat_view_create(&state->snat, &m->leases) : 0;
}

static int take_delta(struct mux_stream *m)
{
	size_t n_bytes = 0;
	for (uint32_t i = m->n_changes; i < m->delta.n && m->part.changes.n < SLICE_OBJECTS && n_bytes < SLICE_BYTES; i++) {
		struct change moved = m->delta.items[i];
		m->delta.items[i].owned = nullptr;
		n_bytes += change_encoded_bytes(&moved);
		if (change_list_append(&m->part.changes, &moved) != 0)
			return ERR_NO_MEMORY;
	}
	return 0;
}

static int take_leases(struct mux_stream *m)
{
	int code = 0;
	for (uint32_t i = 0; code == 0 && i < SLICE_OBJECTS && m->part.leases.n < SLICE_LEASES; i++)
		code = snat_view_next_leases(m->leases, &m->lease_cursor, &m->part.leases);
	if (code != ERR_NOT_FOUND)
		return code;
	snat_view_destroy(m->leases);
	m->leases = nullptr;
	return 0;
}

static enum stream_step step_mux(struct stream *st)
{
	struct mux_stream *m = (struct mux_stream *)st;
	if (take_delta(m) != 0)
		return STREAM_NO_MEMORY;
	if (take_slice(&m->objects, &m->distribution, nullptr, &m->part.changes) != 0)
		return STREAM_NO_MEMORY;
	if (!m->objects.has_more && m->leases != nullptr && take_leases(m) != 0)
		return STREAM_NO_MEMORY;
	m->n_changes += m->part.changes.n;
	m->part.more = m->objects.has_more || m->leases != nullptr || m->n_changes < m->delta.n;
	subscriptions_allow_silence(st->peer, m->n_changes);
	if (m->part.changes.n + m->part.leases.n > 0 || !m->part.more)
		server_send_update(st->peer, 0, &m->part);
	change_list_fini(&m->part.changes);
	lease_list_fini(&m->part.leases);
	return m->part.more ? STREAM_MORE : STREAM_DONE;
}

static void fini_mux(struct stream *st)
{
	struct mux_stream *m = (struct mux_stream *)st;
	change_list_fini(&m->part.changes);
	lease_list_fini(&m->part.leases);
	change_list_fini(&m->delta);
	store_fini(&m->objects.view);
	snat_view_destroy(m->leases);
}

void object_streams_add_mux(struct peer *p, const struct distribution *d)
{
	static const struct stream_type type = { .begin = begin_mux, .step = step_mux, .fini = fini_mux };
	const struct mux_stream m = { .stream = { .type = &type, .lane = LANE_MUXES, .peer = p }, .distribution = *d };
	p->distribution = m.distribution;
	p->distribution.is_in_flight = true;
	streams_add(&m.stream, sizeof m);
}

// ---- readers ----

struct reader_stream {
	struct stream stream;
	struct objects objects;
};

static int begin_reader(struct stream *st)
{
	struct objects *o = &((struct reader_stream *)st)->objects;
	o->has_more = true;
	return store_freeze(&st->server->machine.state.store, &o->view);
}

// Rights are evaluated against the present state. So a reader with limited rights gets the present objects, because a
// frozen object may belong to an earlier owner.
static enum stream_step step_reader(struct stream *st)
{
	struct reader_stream *r = (struct reader_stream *)st;
	const struct sight sight = peer_sight(st->peer);
	struct update part = { .to_version = r->objects.view.version };
	if (!sight_is_whole(&sight) && st->server->machine.load.is_shed) {
		server_close_peer(st->peer, nullptr);
		return STREAM_DONE;
	}
	const int code =
		take_slice(&r->objects, nullptr, sight_is_whole(&sight) ? nullptr : &sight.state->store, &part.changes);
	sight_filter_objects(&sight, false, &part.changes);
	part.more = r->objects.has_more;
	if (code == 0 && (part.changes.n > 0 || !part.more))
		server_send_update(st->peer, st->request_id, &part);
	change_list_fini(&part.changes);
	if (code != 0)
		return STREAM_NO_MEMORY;
	return part.more ? STREAM_MORE : STREAM_DONE;
}

static void keep_reader_alive(struct stream *st)
{
	const struct update empty = { .to_version = ((struct reader_stream *)st)->objects.view.version, .more = true };
	server_send_update(st->peer, st->request_id, &empty);
}

static void fini_reader(struct stream *st)
{
	store_fini(&((struct reader_stream *)st)->objects.view);
}

void object_streams_add_reader(struct peer *p, const struct message *request)
{
	static const struct stream_type type = { .begin = begin_reader,
		                                     .step = step_reader,
		                                     .keep_alive = keep_reader_alive,
		                                     .fini = fini_reader,
		                                     .needs_leader = true };
	const struct reader_stream r = {
		.stream = { .type = &type,
		            .lane = p->who.role == IDENTITY_OPERATOR ? LANE_OPERATORS : LANE_OTHERS,
		            .peer = p,
		            .request_id = request->request_id },
	};
	streams_add(&r.stream, sizeof r);
}
