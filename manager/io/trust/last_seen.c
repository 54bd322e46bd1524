// Tracks the certificates in use: the manager's own files, its open connections, and the latest certificates of people
// and programs, whose connections are short. It covers only the time since this manager started.
#include "manager/io/trust/last_seen.h"

#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/tls/certificate_text.h"
#include "manager/io/peers/commands.h"
#include "manager/io/peers/peer.h"
#include "manager/io/trust/certificate_watch.h"

#define READERS_KEPT 1000 // more than can be connected
#define AGAIN_MS (24 * 3600 * 1000ull)

struct reader_last_seen {
	struct sighting sighting;
	uint64_t quiet_until_ms; // by the loop's clock: no second warning that it ends comes before
};

struct sightings {
	uint32_t n;
	uint32_t capacity;
	struct reader_last_seen *items;
};

static bool is_node(const struct identity *who)
{
	return who->role == IDENTITY_MUX || who->role == IDENTITY_AGENT;
}

// Makes the last-seen record of a certificate. `peer` is ADDRESS:PORT, or "" if the certificate comes from a file.
static struct sighting last_seen_of(const struct certificate *c, const char *peer)
{
	struct sighting sighting = { .who = c->identity, .from_s = c->from_s, .until_s = c->until_s };
	uint16_t port;
	memcpy(sighting.fingerprint, c->fingerprint, sizeof sighting.fingerprint);
	if (c->identity.role == IDENTITY_NONE)
		text_format(sighting.who.name, sizeof sighting.who.name, "%s", CERTIFICATE_NAME_TEXT(c->subject));
	sighting.n_connections = ip_endpoint_parse(peer, &sighting.address, &port, nullptr) == 0;
	sighting.seen_ms = server_clock_ms();
	return sighting;
}

// ---- people and programs ----

static struct reader_last_seen *find_reader(const struct sightings *all, const struct certificate *c)
{
	for (uint32_t i = 0; i < all->n; i++)
		if (strcmp(all->items[i].sighting.fingerprint, c->fingerprint) == 0)
			return &all->items[i];
	return nullptr;
}

// Returns a place for a new record. If all places are taken, it is that of the reader that has been absent for longest.
// Returns NULL if out of memory.
static struct reader_last_seen *make_room(struct sightings *all)
{
	struct reader_last_seen *oldest = nullptr;
	if (all->n < READERS_KEPT) {
		struct reader_last_seen *items = memory_grow(all->items, all->n, &all->capacity, sizeof *items);
		all->items = items != nullptr ? items : all->items;
		return items != nullptr ? &items[all->n++] : nullptr;
	}
	for (struct reader_last_seen *r = all->items; r < all->items + all->n; r++)
		if (r->sighting.n_connections == 0 && (oldest == nullptr || r->sighting.seen_ms < oldest->sighting.seen_ms))
			oldest = r;
	return oldest;
}

void last_seen_on_accept(struct peer *p)
{
	struct server *s = p->server;
	const struct certificate *c = &p->certificate;
	if (is_node(&c->identity) || c->identity.role == IDENTITY_MANAGER)
		return;
	struct reader_last_seen *r = find_reader(s->sightings, c);
	const struct reader_last_seen old = r != nullptr ? *r : (struct reader_last_seen){};
	if (r == nullptr && (r = make_room(s->sightings)) == nullptr)
		return;
	*r = (struct reader_last_seen){ .sighting = last_seen_of(c, conn_peer(p->conn)),
		                            .quiet_until_ms = old.quiet_until_ms };
	r->sighting.n_connections = old.sighting.n_connections + 1;
	r->sighting.issuer_generation = old.sighting.issuer_generation;
	p->is_in_last_seen = true;
	const uint64_t now_ms = r->sighting.seen_ms;
	if (now_ms / 1000 >= certificate_warn_s(c) && uv_now(s->loop) >= r->quiet_until_ms && server_is_serving(s)) {
		r->quiet_until_ms = uv_now(s->loop) + AGAIN_MS;
		certificate_watch_tell(s, p->author, certificate_days_left(c, now_ms / 1000));
	}
}

void last_seen_on_generation(const struct peer *p)
{
	struct reader_last_seen *r = p->is_in_last_seen ? find_reader(p->server->sightings, &p->certificate) : nullptr;
	if (r != nullptr)
		r->sighting.issuer_generation = p->issuer_generation;
}

static void release_peer(struct peer *p)
{
	struct reader_last_seen *r = p->is_in_last_seen ? find_reader(p->server->sightings, &p->certificate) : nullptr;
	if (r == nullptr)
		return;
	r->sighting.n_connections--;
	r->sighting.seen_ms = server_clock_ms();
}

uint32_t last_seen_count(const struct server *s, const struct identity *who)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < s->sightings->n; i++) {
		const struct sighting *other = &s->sightings->items[i].sighting;
		if (identity_equal(&other->who, who))
			n += other->n_connections;
	}
	return n;
}

static void fini(struct server *s)
{
	memory_free(s->sightings->items);
}

// ---- the list ----

struct page {
	struct message *reply;
	uint32_t n_to_skip;
};

static void add_to_page(struct page *page, struct sighting sighting)
{
	struct message *m = page->reply;
	if (page->n_to_skip > 0)
		page->n_to_skip--;
	else if (m->sightings.n < LAST_SEEN_PER_REPLY)
		m->sightings.items[m->sightings.n++] = sighting;
	else
		m->sightings.more = true;
}

// Raft's connection may be older than the manager's certificate, but after a renewal the manager connects again to ask
// for the time. The newest peer comes first.
static const struct certificate *find_newest_certificate(const struct server *s, const struct conn *raft)
{
	for (const struct peer *p = s->peers; p != nullptr; p = p->next)
		if (p->state != PEER_CLOSING && identity_equal(&p->certificate.identity, &conn_certificate(raft)->identity))
			return &p->certificate;
	return conn_certificate(raft);
}

// Returns true if the list omits a certificate because the same identity has a better one. A gateway leaves a
// certificate behind with each renewal, whose expiry is no reason for alarm.
static bool is_superseded(const struct sightings *all, const struct sighting *old)
{
	const struct certificate dates = { .from_s = old->from_s, .until_s = old->until_s };
	const uint64_t now_s = server_clock_ms() / 1000;
	const bool renews_itself = old->who.role == IDENTITY_GATEWAY;
	if (certificate_is_valid(&dates, now_s) && (!renews_itself || now_s < certificate_warn_s(&dates)))
		return false;
	if (old->n_connections > 0 && !renews_itself)
		return false;
	for (const struct reader_last_seen *r = all->items; r < all->items + all->n; r++) {
		const struct sighting *other = &r->sighting;
		const bool is_better = other->until_s > old->until_s || now_s < old->from_s;
		if (identity_equal(&other->who, &old->who) && other->from_s <= now_s && is_better)
			return true;
	}
	return false;
}

static void add_managers(const struct server *s, struct page *page)
{
	const struct store *store = &s->machine.state.store;
	struct certificate issuer;
	uint32_t n;
	const struct certificate *authorities = credentials_authorities(s->credentials, &n);
	for (uint32_t i = 0; i < n; i++)
		add_to_page(page, last_seen_of(&authorities[i], ""));
	if (s->config.issuer.dir[0] != '\0' && issuer_read_certificate(&s->config.issuer, &issuer, &(struct error){}) == 0)
		add_to_page(page, last_seen_of(&issuer, ""));
	add_to_page(page, last_seen_of(credentials_certificate(s->credentials), ""));
	for (uint32_t i = 0; i < store->managers.n; i++) {
		const struct conn *c = replica_conn_of(s->replica, store_manager(store, i)->id);
		if (c != nullptr)
			add_to_page(page, last_seen_of(find_newest_certificate(s, c), conn_peer(c)));
	}
}

void last_seen_send(struct peer *p, uint64_t request_id, uint32_t skip)
{
	const struct server *s = p->server;
	SCOPED(message_fini) struct message m = { .type = MESSAGE_SIGHTINGS_REPLY, .request_id = request_id };
	struct page page = { .reply = &m, .n_to_skip = skip };
	struct error err = {};
	m.sightings.items = memory_array(LAST_SEEN_PER_REPLY, sizeof *m.sightings.items);
	if (m.sightings.items == nullptr) {
		error_set(&err, ERR_NO_MEMORY, "out of memory");
		server_send_error(p, request_id, &err);
		return;
	}
	add_managers(s, &page);
	for (const struct peer *other = s->peers; other != nullptr; other = other->next) {
		if (!is_node(&other->certificate.identity) || other->state == PEER_CLOSING)
			continue;
		struct sighting node = last_seen_of(&other->certificate, conn_peer(other->conn));
		node.issuer_generation = other->issuer_generation;
		add_to_page(&page, node);
	}
	for (uint32_t i = 0; i < s->sightings->n; i++)
		if (!is_superseded(s->sightings, &s->sightings->items[i].sighting))
			add_to_page(&page, s->sightings->items[i].sighting);
	(void)server_send(p, &m);
}

const struct service last_seen_hooks = {
	SERVICE_STATE(sightings),
	.fini = fini,
	.release_peer = release_peer,
};
