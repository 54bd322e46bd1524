#include "common/wire/message.h"

#include <string.h>

#include "common/base/check.h"
#include "common/base/memory.h"
#include "common/model/schema.h"
#include "common/wire/records.h"

void node_status_fini(struct node_status *status)
{
	memory_free(status->counters);
	memory_free(status->dips);
	memory_free(status->talkers);
	memory_free(status->paths);
	memory_free(status->troubles);
	memory_free(status->sessions);
	memory_free(status->uplinks);
	memory_free(status->gateways);
	memory_free(status->groups);
	memory_free(status->refused);
	memory_free(status->unused);
	memory_free(status->announce.held);
	memory_free(status->announce.unheard);
	memory_free(status->announce.unannounced);
	memory_free(status->announce.uplink_addrs);
	memory_free(status->announce.other_addrs);
	memory_free(status->announce.bound_services);
	memory_free(status->announce.undelivered);
	memory_free(status->announce.aggregates);
	memory_free(status->announce.roles);
	memory_free(status->announce.moves);
	memory_free(status->announce.impaired);
	memory_free(status->announce.interfaces);
	memory_free(status->announce.unreached);
	memory_free(status->traffic.rows);
	memory_free(status->traffic.usage);
	memory_free(status->live.rows);
	memory_free(status->failures.items);
	memset(status, 0, sizeof *status);
}

// NULL: there is none.
static const struct message_body *body_of(enum message_type type)
{
	const struct message_body *b = message_bodies;
	while (b->type != 0 && b->type != (int)type)
		b++;
	return b->type != 0 ? b : NULL;
}

const char *message_type_name(enum message_type type)
{
	const struct message_body *b = body_of(type);
	return b != NULL ? protobuf_c_message_descriptor_get_field(&ananta__envelope__descriptor, b->number)->name : "";
}

void message_fini(struct message *m)
{
	const struct message_body *b = body_of(m->type);
	if (b != NULL)
		fields_release(b->record, (char *)m + b->offset);
}

// ---- encoding ----

// All bodies stand in the same place, so that `ping` is each of them.
// A dry run has a body of its own.
static bool encode_body(struct arena *a, const struct message *m, Ananta__Envelope *pb)
{
	const struct message_body *b = body_of(m->type);
	CHECK(b != NULL);
	const bool is_dry_run = m->type == MESSAGE_COMMAND_REQUEST && m->terms.is_dry_run;
	const ProtobufCFieldDescriptor *d = protobuf_c_message_descriptor_get_field(pb->base.descriptor, b->number);
	void *body = pb_from_fields(a, b->record, (const char *)m + b->offset, d->descriptor);
	pb->body_case = is_dry_run ? ANANTA__ENVELOPE__BODY_DRY_RUN_REQUEST : (Ananta__Envelope__BodyCase)b->number;
	pb->ping = body;
	return body != NULL;
}

// Encodes the message's own body if `body` is NULL. Fields may come in any order, so an encoded one is just appended.
static int encode_envelope(struct arena *a, const struct message *m, const uint8_t *body, size_t n_body,
                           uint8_t **ret_bytes, size_t *ret_n)
{
	Ananta__Envelope pb = ANANTA__ENVELOPE__INIT;
	pb.request_id = m->request_id;
	pb.term = m->term;
	pb.state_version = m->state_version;
	pb.schema = m->schema;
	pb.issuer_generation = m->issuer_generation;
	pb.is_for_reading = m->is_for_reading;
	pb.has_networks = m->has_networks;
	pb.accepts_copy = m->accepts_copy;
	pb.copy_of = m->copy_of;
	pb.wants_status_links = m->wants_status_links;
	pb.standby = m->standby;
	pb.is_urgent = m->is_urgent;
	pb.ping_ms = m->ping_ms;
	pb.history = m->history;
	pb.heard_term = m->fencing_token.term;
	pb.heard_version = m->fencing_token.version;
	if (m->uncertain_times.n > 0) {
		pb.uncertain_times = (Ananta__TimeSpans *)pb_from_fields(a, &time_spans_record, &m->uncertain_times,
		                                                         &ananta__time_spans__descriptor);
		if (pb.uncertain_times == NULL)
			return ERR_NO_MEMORY;
	}
	if (m->bearer.secret[0] != '\0') {
		pb.bearer = (Ananta__Bearer *)pb_from_fields(a, &bearer_record, &m->bearer, &ananta__bearer__descriptor);
		if (pb.bearer == NULL)
			return ERR_NO_MEMORY;
	}
	if (body == NULL && !encode_body(a, m, &pb))
		return ERR_NO_MEMORY;
	size_t n = ananta__envelope__get_packed_size(&pb) + n_body;
	if (n > MESSAGE_MAX_BYTES)
		return ERR_LIMIT;
	uint8_t *bytes = memory_array(n, 1);
	if (bytes == NULL)
		return ERR_NO_MEMORY;
	ananta__envelope__pack(&pb, bytes);
	if (body != NULL)
		memcpy(bytes + n - n_body, body, n_body);
	*ret_bytes = bytes;
	*ret_n = n;
	return 0;
}

int message_encode_with_body(const struct message *header, const uint8_t *body, size_t n_body, uint8_t **ret_bytes,
                             size_t *ret_n)
{
	struct arena a;
	arena_init(&a);
	int code = encode_envelope(&a, header, body, n_body, ret_bytes, ret_n);
	arena_fini(&a);
	return code;
}

int message_encode(const struct message *m, uint8_t **ret_bytes, size_t *ret_n)
{
	return message_encode_with_body(m, NULL, 0, ret_bytes, ret_n);
}

// ---- decoding ----

// What rows do not say.
static int check_body(const struct message *m, struct error *err)
{
	if (m->type == MESSAGE_SUBSCRIBE && m->subscribe.role == ROLE_NONE)
		return error_set(err, ERR_MALFORMED, "a subscription without a role");
	if ((m->type == MESSAGE_BACKUP_REPLY || m->type == MESSAGE_RESTORE_REQUEST) && m->state_part.id == 0)
		return error_set(err, ERR_MALFORMED, "a part that belongs to no state");
	for (uint32_t i = 0; m->type == MESSAGE_HEALTH && i < m->health.n; i++)
		if (protocol_name(m->health.items[i].protocol) == NULL)
			return error_set(err, ERR_MALFORMED, "a probe of protocol %u", m->health.items[i].protocol);
	return 0;
}

static int decode_body(const Ananta__Envelope *pb, struct message *m, struct error *err)
{
	const bool is_dry_run = pb->body_case == ANANTA__ENVELOPE__BODY_DRY_RUN_REQUEST;
	const uint32_t number = is_dry_run ? ANANTA__ENVELOPE__BODY_COMMAND_REQUEST : pb->body_case;
	const struct message_body *b = message_bodies;
	while (b->type != 0 && b->number != number)
		b++;
	if (b->type == 0)
		return error_set(err, ERR_MALFORMED, "a message of a kind that this version does not know");
	m->type = (enum message_type)b->type;
	int code = pb_to_fields(&pb->ping->base, b->record, (char *)m + b->offset, err);
	if (is_dry_run)
		m->terms.is_dry_run = true;
	return code != 0 ? code : check_body(m, err);
}

int message_decode(const uint8_t *bytes, size_t n, struct message *ret_message, struct error *err)
{
	struct message *m = ret_message;
	memset(m, 0, sizeof *m);
	Ananta__Envelope *pb = ananta__envelope__unpack(NULL, n, bytes);
	if (pb == NULL)
		return error_set(err, ERR_MALFORMED, "a message that cannot be read");
	m->request_id = pb->request_id;
	m->term = pb->term;
	m->state_version = pb->state_version;
	m->schema = pb->schema;
	m->fencing_token = (struct fencing_token){ .term = pb->heard_term, .version = pb->heard_version };
	m->is_for_reading = pb->is_for_reading;
	m->has_networks = pb->has_networks;
	m->accepts_copy = pb->accepts_copy;
	m->copy_of = pb->copy_of;
	m->wants_status_links = pb->wants_status_links;
	m->standby = pb->standby;
	m->is_urgent = pb->is_urgent;
	m->ping_ms = pb->ping_ms;
	m->history = pb->history;
	m->issuer_generation = pb->issuer_generation;
	int code = decode_body(pb, m, err);
	if (code == 0 && pb->bearer != NULL)
		code = pb_to_fields(&pb->bearer->base, &bearer_record, &m->bearer, err);
	if (code == 0 && pb->uncertain_times != NULL)
		code = pb_to_fields(&pb->uncertain_times->base, &time_spans_record, &m->uncertain_times, err);
	ananta__envelope__free_unpacked(pb, NULL);
	if (code != 0)
		message_fini(m);
	return code;
}
