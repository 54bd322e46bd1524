// Translates BGPPeers and BFDProfiles.

#include "common/base/quantity.h"
#include "common/model/routes/bird_config.h"
#include "common/model/typed_addr.h"
#include "manager/clients/cli/kubernetes/metallb/translation.h"

// MetalLB's defaults.
#define HOLD_S 90
#define BFD_INTERVAL_MS 300
#define BFD_MULTIPLIER 3
#define PEER_PORT 179
#define MULTIHOP 255

void translate_bfd_profile(struct translation *t)
{
	uint64_t receive_ms = BFD_INTERVAL_MS;
	uint64_t transmit_ms = BFD_INTERVAL_MS;
	uint64_t multiplier = BFD_MULTIPLIER;
	json_reader_u64_or(&t->spec, "receiveInterval", 10, 60000, &receive_ms);
	json_reader_u64_or(&t->spec, "transmitInterval", 10, 60000, &transmit_ms);
	json_reader_u64_or(&t->spec, "detectMultiplier", 1, 255, &multiplier);
	const int interval_ms = (int)(receive_ms > transmit_ms ? receive_ms : transmit_ms);
	if (receive_ms != transmit_ms)
		translation_note(t, NOTE_REMARK, "both directions get the longer interval, %d ms", interval_ms);
	json_object_set_new(t->profiles, metallb_name_of(t->object),
	                    json_pack("{s:i, s:i}", "interval_ms", interval_ms, "multiplier", (int)multiplier));
}

// ---- the fields of a peer ----

static json_t *read_address(struct json_reader *r, const char *field)
{
	struct ip_addr addr;
	struct error err = {};
	const char *text = json_string_value(translation_read_text(r, field));
	if (text == nullptr)
		return nullptr;
	if (typed_addr_parse(text, &addr, &err) == 0)
		return json_from_addr(&addr);
	json_reader_fail(r, field, "%s", err.text);
	return nullptr;
}

// Rounds down, as MetalLB does. Its older versions write "0s" for a time that is not set.
static int read_seconds(struct json_reader *r, const char *field)
{
	uint64_t ms = 0;
	struct error err = {};
	const char *text = json_string_value(translation_read_text(r, field));
	if (text != nullptr && quantity_parse(text, UNIT_TIMEOUT_MS, 0, UINT16_MAX * 1000ULL, &ms, &err) != 0)
		json_reader_fail(r, field, "%s", err.text);
	return (int)(ms / 1000);
}

static void read_timers(struct json_reader *r, json_t *peer)
{
	int hold_s = read_seconds(r, "holdTime");
	const int keepalive_s = read_seconds(r, "keepaliveTime");
	if (hold_s == 0)
		hold_s = keepalive_s > 0 ? 3 * keepalive_s : HOLD_S;
	if (hold_s < 3 || hold_s > UINT16_MAX)
		json_reader_fail(r, "holdTime", "must be 3 to %d seconds, got %d", UINT16_MAX, hold_s);
	json_object_set_new(peer, "hold_s", json_integer(hold_s));
	if (keepalive_s > 0 && keepalive_s < hold_s)
		json_object_set_new(peer, "keepalive_s", json_integer(keepalive_s));
}

static json_t *read_peer_as(struct json_reader *r)
{
	json_t *dynamic = translation_read_text(r, "dynamicASN");
	json_t *number = translation_read_number(r, "peerASN", UINT32_MAX);
	const char *word = json_string_value(dynamic);
	if (number != nullptr)
		return number;
	if (word == nullptr || (strcmp(word, "internal") != 0 && strcmp(word, "external") != 0))
		json_reader_fail(r, "peerASN", "is required, unless dynamicASN is internal or external");
	return json_incref(dynamic);
}

static json_t *read_local_as(struct json_reader *r)
{
	uint64_t as = 0;
	json_reader_u64(r, "myASN", 1, UINT32_MAX, &as);
	json_reader_u64_or(r, "localASN", 1, UINT32_MAX, &as);
	return json_integer((json_int_t)as);
}

static void read_bfd(struct translation *t, json_t *peer)
{
	const char *name = json_string_value(translation_read_text(&t->spec, "bfdProfile"));
	if (name != nullptr && json_object_set(peer, "bfd", json_object_get(t->profiles, name)) != 0)
		translation_note(t, NOTE_INCOMPLETE, "the input lacks its BFDProfile %s", name);
}

// An internal peer may be any number of hops away. But single-hop BFD differs from multihop BFD, and a single hop is
// the usual case.
static void read_distance(struct translation *t, json_t *peer)
{
	bool is_multihop = false;
	const bool is_internal = json_equal(json_object_get(peer, "as"), json_object_get(peer, "local_as")) ||
	                         strcmp(json_get_text(peer, "as"), "internal") == 0;
	json_reader_bool_or(&t->spec, "ebgpMultiHop", &is_multihop);
	if (is_multihop || (is_internal && json_given(peer, "bfd") == nullptr))
		json_object_set_new(peer, "multihop", json_integer(MULTIHOP));
	else if (is_internal)
		translation_note(t, NOTE_REMARK, "add multihop if this peer is not on a link of the nodes");
}

static void read_password(struct translation *t, json_t *peer)
{
	json_object_set(peer, "password", translation_read_text(&t->spec, "password"));
	const char *password = json_get_text(peer, "password");
	if (password[0] != '\0' && !bgp_password_is_valid(password))
		translation_note(t, NOTE_INCOMPLETE, "change its password to " BGP_PASSWORD_RULE);
}

static json_t *read_secret_name(struct json_reader *spec)
{
	struct json_reader r;
	json_t *secret = json_reader_object(spec, "passwordSecret", false);
	if (secret == nullptr)
		return nullptr;
	json_reader_init(&r, secret, "spec.passwordSecret.", spec->err);
	return translation_read_text(&r, "name");
}

// A generated name has an underscore, so it cannot be the name of another object.
static json_t *make_name(const struct translation *t)
{
	const char *name = metallb_name_of(t->object);
	if (bgp_peer_name_is_valid(name) && strlen(name) < BGP_PEER_NAME_BYTES)
		return json_string(name);
	return json_sprintf("peer_%zu", json_object_size(t->peer_names) + 1);
}

static json_t *read_peer(struct translation *t)
{
	struct json_reader *r = &t->spec;
	json_t *peer = json_pack("{s:o}", "name", make_name(t));
	json_object_set_new(peer, "address", read_address(r, "peerAddress"));
	json_object_set_new(peer, "as", read_peer_as(r));
	json_object_set_new(peer, "local_as", read_local_as(r));
	json_object_set_new(peer, "ttl_security", json_false());
	json_object_set_new(peer, "port", translation_read_number(r, "peerPort", UINT16_MAX));
	if (json_get_number(peer, "port") == PEER_PORT)
		json_object_del(peer, "port");
	json_object_set_new(peer, "source_address", read_address(r, "sourceAddress"));
	if (json_given(peer, "source_address") == nullptr)
		json_object_set_new(peer, "source_address", json_string("auto"));
	json_object_set_new(peer, "router_id", read_address(r, "routerID"));
	read_password(t, peer);
	read_timers(r, peer);
	read_bfd(t, peer);
	read_distance(t, peer);
	json_object_set(peer, "nodeSelectors", translation_read_selectors(r, "nodeSelectors"));
	(void)json_reader_value(r, "dualStackAddressFamily", false); // every session offers both families
	return peer;
}

// ---- all peers ----

static void add_peer(struct translation *t, json_t *peer, json_t *secret)
{
	json_t *local_as = json_object_get(peer, "local_as");
	if (json_given(t->result->values, "bgp") == nullptr)
		json_object_set_new(t->result->values, "bgp",
		                    json_pack("{s:O, s:b, s:[]}", "as", local_as, "bfd", false, "peers"));
	json_t *bgp = json_object_get(t->result->values, "bgp");
	if (json_equal(local_as, json_object_get(bgp, "as")))
		json_object_del(peer, "local_as");
	json_array_append(json_object_get(bgp, "peers"), peer);
	json_object_set(t->peer_names, metallb_name_of(t->object), json_object_get(peer, "name"));
	if (json_object_size(t->peer_names) == BGP_PEERS_MAX + 1)
		translation_note(t, NOTE_REMARK, "a node can have at most %d peers", BGP_PEERS_MAX);
	if (secret == nullptr || json_given(bgp, "passwordSecret") != nullptr)
		return;
	json_object_set(bgp, "passwordSecret", secret);
	translation_note(t, NOTE_REMARK, "copy its Secret %s into Ananta's namespace", json_string_value(secret));
}

void translate_peer(struct translation *t)
{
	json_auto_t *peer = read_peer(t);
	json_t *secret = read_secret_name(&t->spec);
	const bool is_unnumbered = translation_read_text(&t->spec, "interface") != nullptr;
	if (translation_read_text(&t->spec, "vrf") != nullptr)
		translation_note(t, NOTE_INCOMPLETE, "spec.vrf has no equivalent, so the values lack this peer");
	else if (is_unnumbered)
		translation_note(t, NOTE_INCOMPLETE, "spec.interface has no equivalent, so add this peer by its address");
	else if (json_given(peer, "address") == nullptr)
		json_reader_fail(&t->spec, "peerAddress", "is required");
	else
		add_peer(t, peer, secret);
}

void complete_peer(struct translation *t)
{
	const json_t *spec = json_object_get(t->object, "spec");
	const char *shared = json_get_text(json_object_get(t->result->values, "bgp"), "passwordSecret");
	if (json_given(t->peer_names, metallb_name_of(t->object)) == nullptr || json_get_text(spec, "password")[0] != '\0')
		return;
	if (strcmp(shared, json_get_text(json_object_get(spec, "passwordSecret"), "name")) != 0)
		translation_note(t, NOTE_INCOMPLETE,
		                 "it would get the password of the Secret %s, which serves all peers; if that is "
		                 "wrong, replace bgp.passwordSecret by the peers' own passwords",
		                 shared);
}
