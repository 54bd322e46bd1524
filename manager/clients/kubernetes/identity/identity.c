#include "manager/clients/kubernetes/identity/identity.h"

#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/io/os/clock.h"
#include "common/io/os/log.h"
#include "common/io/os/pod.h"
#include "common/tls/certificate_text.h"
#include "common/tls/credentials_files.h"
#include "common/tls/issuer.h"
#include "common/tls/pki.h"
#include "manager/clients/kubernetes/identity/inquiry.h"
#include "manager/clients/kubernetes/identity/record.h"

enum { ROUND_MS = 60000, RETRY_FIRST_MS = 250, RETRY_LONGEST_MS = 10000, INQUIRY_MS = 45000, ROUNDS_PER_LIFE = 10 };
enum { SITE_RETRY_LONGEST_MS = 2000 }; // a site in the cluster may name other managers at any time

struct kube_identity {
	struct kube_identity_config config;
	struct kube_identity_status status;
	struct kube_secret mounted;
	uv_timer_t timer; // starts the next round, or ends an inquiry that takes too long
	uint64_t retry_ms;
	uint64_t hurry_ms;
	// The controller uses these:
	json_t *record; // NULL with a directory
	struct credentials *credentials;
	struct kube_managers managers;
	char version[NAME_BYTES]; // of the Secret when it was last read. Until that changes, the record is at least as new
	// A site in the cluster names its managers in the Secret. No others count, since they may have a fenced history.
	struct kube_managers published;
	bool must_announce; // after the next reading of the Secret
	// The present round:
	bool is_running;
	bool was_hurried;
	json_t *secret; // NULL: it does not exist, or `unread` says why it is unknown
	struct error unread;
	struct token_text token;
	struct error bad_token;
	struct error reason; // for using the token
	struct credentials *pinned; // while the token is used
	struct pki_pair request;
	struct kube_call *call;
	struct kube_inquiry inquiry;
};

static void begin_round(uv_timer_t *timer);

static void release_round(struct kube_identity *id)
{
	kube_inquiry_cancel(&id->inquiry);
	kube_call_cancel(id->call);
	credentials_unref(id->pinned);
	pki_pair_fini(&id->request);
	json_decref(id->secret);
	id->call = nullptr;
	id->pinned = nullptr;
	id->secret = nullptr;
	id->is_running = false;
}

static uint64_t next_backoff_ms(uint64_t pause_ms)
{
	const uint64_t longest_ms = pod_is_of_site() ? SITE_RETRY_LONGEST_MS : RETRY_LONGEST_MS;
	return pause_ms == 0 ? RETRY_FIRST_MS : MIN(2 * pause_ms, longest_ms);
}

static uint64_t usual_pause_ms(const struct kube_identity *id)
{
	const struct certificate *c = credentials_certificate(id->credentials);
	const uint64_t share_ms = (c->until_s - c->from_s + 1) * 1000 / ROUNDS_PER_LIFE;
	return share_ms < ROUND_MS ? share_ms : ROUND_MS;
}

// Ends the round, and schedules the next one. `err` is NULL after a success.
static void end_round(struct kube_identity *id, const struct error *err)
{
	if (err != nullptr && strcmp(err->text, id->status.problem.text) != 0)
		log_warn("identity-problem", "text=\"%s\"", err->text);
	id->status.problem = err != nullptr ? *err : (struct error){};
	id->status.failures += err != nullptr;
	if (err == nullptr || id->status.failing_since_ms == 0)
		id->status.failing_since_ms = err != nullptr ? uv_now(id->timer.loop) : 0;
	id->retry_ms = err != nullptr ? next_backoff_ms(id->retry_ms) : 0;
	release_round(id);
	uv_timer_start(&id->timer, begin_round,
	               err != nullptr && id->config.join_dir != nullptr ? id->retry_ms : usual_pause_ms(id), 0);
	if (id->was_hurried)
		kube_identity_hurry(id);
}

static void on_timeout(uv_timer_t *timer)
{
	end_round(timer->data, &(struct error){ .code = ERR_TIMEOUT, .text = "the managers do not answer" });
}

// Asks the managers for a certificate. The request is authenticated by the token if id->pinned is set, and otherwise by
// the present certificate.
static void ask_for_certificate(struct kube_identity *id,
                                void (*on_end)(const struct join_reply *, const struct error *, void *))
{
	struct error err = {};
	struct kube_inquiry *q = &id->inquiry;
	if (id->request.key == nullptr && pki_make_request(&id->request, &err) != 0) {
		end_round(id, &err);
		return;
	}
	*q = (struct kube_inquiry){ .loop = id->timer.loop,
		                        .credentials = id->pinned != nullptr ? id->pinned : id->credentials,
		                        .managers = id->managers,
		                        .request.tenant_request = id->request.certificate,
		                        .on_end = on_end,
		                        .user = id };
	if (id->pinned != nullptr) {
		q->managers = id->mounted.managers;
		q->request.roles = JOIN_AS_TENANT;
		memcpy(q->request.machine.name, id->mounted.cluster, NAME_BYTES);
		memcpy(q->request.token, id->token.id, sizeof id->token.id);
		memcpy(q->request.secret, id->token.secret, sizeof id->token.secret);
	}
	const struct kube_managers *others = id->pinned != nullptr ? &id->managers : &id->mounted.managers;
	for (uint32_t i = 0; i < others->n; i++)
		kube_managers_add(&q->managers, others->items[i]);
	if (id->published.n > 0)
		q->managers = id->published;
	uv_timer_start(&id->timer, on_timeout, INQUIRY_MS, 0);
	kube_inquiry_begin(q);
}

static void note_certificate(struct kube_identity *id)
{
	id->status.joins += id->pinned != nullptr;
	id->status.renewals += id->pinned == nullptr;
	log_info(id->pinned != nullptr ? "joined" : "certificate-renewed", "until=\"%s\"",
	         CERTIFICATE_TIME_TEXT(id->status.until_s));
}

// ---- a directory of certificates ----

// Reports a changed certificate to the controller. The connections are refreshed, because an open one would keep the
// old certificate.
static void announce_files(struct kube_identity *id)
{
	conn_refresh(id->credentials);
	if (id->status.until_s == credentials_certificate(id->credentials)->until_s)
		return;
	id->status.until_s = credentials_certificate(id->credentials)->until_s;
	id->config.on_change(id->credentials, &id->managers, id->config.user);
}

static void on_answer_for_files(const struct join_reply *reply, const struct error *failure, void *user)
{
	struct kube_identity *id = user;
	struct error err = reply == nullptr ? *failure : (struct error){};
	if (reply != nullptr && reply->tenant_chain != nullptr &&
	    credentials_install(id->credentials,
	                        &(struct credentials_pem){ reply->authorities, reply->tenant_chain, id->request.key },
	                        &err) == 0) {
		announce_files(id);
		note_certificate(id);
	}
	end_round(id, err.code != 0 ? &err : nullptr);
}

static void poll_files(struct kube_identity *id)
{
	announce_files(id);
	if (issuer_finds_tenant_due(credentials_certificate(id->credentials), clock_ms(CLOCK_REALTIME) / 1000) &&
	    access(id->config.tls_dir, W_OK) == 0)
		ask_for_certificate(id, on_answer_for_files);
	else
		end_round(id, nullptr);
}

// ---- the Secret ----

static void announce_record(struct kube_identity *id)
{
	id->must_announce = false;
	id->config.on_change(id->credentials, id->published.n > 0 ? &id->published : &id->managers, id->config.user);
}

// Makes the controller use the certificate and the managers of `taken`, and takes ownership of that record.
static int adopt_record(struct kube_identity *id, json_t *taken, struct error *err)
{
	struct credentials *credentials;
	json_auto_t *record = taken;
	if (json_equal(record, id->record))
		return 0;
	TRY(kube_record_open(record, id->mounted.cluster, &credentials, err));
	json_decref(id->record);
	credentials_unref(id->credentials);
	id->record = TAKE(record);
	id->credentials = credentials;
	id->managers.n = 0;
	if (kube_managers_parse(kube_record_text(id->record, KUBE_RECORD_MANAGERS), &id->managers, nullptr) != 0)
		id->managers = id->mounted.managers;
	id->status.until_s = credentials_certificate(credentials)->until_s;
	announce_record(id);
	return 0;
}

static void send_request(struct kube_identity *id, const char *method, const json_t *body,
                         void (*on_reply)(const struct kube_reply *, void *))
{
	char path[256];
	text_format(path, sizeof path, "/api/v1/namespaces/%s/secrets%s", id->config.namespace,
	            strcmp(method, "POST") != 0 ? "/" KUBE_IDENTITY_SECRET : "");
	uv_timer_stop(&id->timer);
	id->call = kube_client_send(
		id->config.client,
		&(struct kube_request){
			.method = method, .path = path, .body = body, .is_urgent = true, .on_reply = on_reply, .user = id });
	if (id->call == nullptr)
		end_round(id, &(struct error){ .code = ERR_NO_MEMORY, .text = "out of memory" });
}

static void on_written(const struct kube_reply *reply, void *user)
{
	struct kube_identity *id = user;
	struct error err = {};
	id->call = nullptr;
	id->was_hurried |= reply->error.code == ERR_CONFLICT; // another replica was faster, and its certificate is as good
	if (reply->error.code != 0 && reply->error.code != ERR_CONFLICT)
		error_set(&err, reply->error.code,
		          "the certificate is not saved in the Secret " KUBE_IDENTITY_SECRET ", so a restart needs a token: %s",
		          reply->error.text);
	end_round(id, err.code != 0 ? &err : nullptr);
}

// The Secret's resourceVersion makes the write fail if somebody else has written since it was read.
static void save_record(struct kube_identity *id)
{
	json_t *saved = kube_record_decode(id->secret);
	const bool is_saved = json_equal(saved, id->record);
	const bool exists = id->secret != nullptr;
	json_decref(saved);
	if (is_saved || id->unread.code != 0) {
		end_round(id, is_saved ? nullptr : &id->unread);
		return;
	}
	if (!exists)
		id->secret = json_pack("{s:s, s:s, s:{s:s}}", "apiVersion", "v1", "kind", "Secret", "metadata", "name",
		                       KUBE_IDENTITY_SECRET);
	json_object_set(id->secret, "stringData", id->record);
	send_request(id, exists ? "PUT" : "POST", id->secret, on_written);
}

static void take_answer(struct kube_identity *id, const struct join_reply *reply)
{
	struct error err = {};
	json_t *record = id->pinned != nullptr ? json_object() : json_copy(id->record);
	kube_record_update(record, reply, id->request.key);
	if (adopt_record(id, record, &err) != 0) {
		end_round(id, &err);
		return;
	}
	if (reply->tenant_chain != nullptr)
		note_certificate(id);
	save_record(id);
}

static void on_answer_to_token(const struct join_reply *reply, const struct error *failure, void *user)
{
	struct kube_identity *id = user;
	struct error err = {};
	if (reply != nullptr) {
		take_answer(id, reply);
		return;
	}
	if (failure->code == ERR_TIMEOUT)
		error_set(&err, ERR_TIMEOUT,
		          "%s. Firewalls must let the controller through, and so must walls.open if it runs in a VM",
		          failure->text);
	else
		error_set(&err, failure->code, "the token in " KUBE_SECRET_NAME " fails: %s. It is needed because: %s",
		          failure->text, id->reason.text);
	end_round(id, &err);
}

// Joins with the token. No use of the token is spent while the Secret cannot be read, because the Secret may have a
// good certificate.
static void use_token(struct kube_identity *id, const struct error *reason)
{
	id->reason = *reason;
	if (id->unread.code != 0)
		end_round(id, &id->unread);
	else if (id->bad_token.code != 0 ||
	         credentials_create_pinned(id->token.pin, nullptr, &id->pinned, &id->bad_token) != 0)
		on_answer_to_token(nullptr, &id->bad_token, id);
	else
		ask_for_certificate(id, on_answer_to_token);
}

// Falls back to the token only after a refusal, so a token of another site does not take the controller from a site
// that still accepts its certificate.
static void on_answer(const struct join_reply *reply, const struct error *failure, void *user)
{
	struct kube_identity *id = user;
	if (reply != nullptr)
		take_answer(id, reply);
	else if (failure->code == ERR_DENIED)
		use_token(id, failure);
	else
		end_round(id, failure);
}

static void read_secret_token(struct kube_identity *id)
{
	char before[KUBE_MANAGERS_TEXT_BYTES];
	if (!kube_record_read_token(id->secret, &id->token, &id->mounted.managers) || !pod_is_of_site())
		return;
	kube_managers_format(&id->published, before);
	id->bad_token = (struct error){};
	id->published = id->mounted.managers;
	id->must_announce |= strcmp(before, KUBE_MANAGERS_TEXT(&id->published)) != 0;
}

static void on_read(const struct kube_reply *reply, void *user)
{
	struct kube_identity *id = user;
	struct error why = {};
	id->call = nullptr;
	id->unread = (struct error){};
	if (reply->error.code == 0)
		id->secret = json_deep_copy(reply->body);
	else if (reply->error.code != ERR_NOT_FOUND)
		error_set(&id->unread, reply->error.code, "cannot read the Secret " KUBE_IDENTITY_SECRET ": %s",
		          reply->error.text);
	read_secret_token(id);
	const char *version = kube_record_text(json_object_get(id->secret, "metadata"), "resourceVersion");
	if (id->record == nullptr || (id->secret != nullptr && strcmp(version, id->version) != 0)) {
		text_copy(id->version, sizeof id->version, version);
		(void)adopt_record(id, kube_record_decode(id->secret), &why);
	}
	if (id->must_announce && id->unread.code != 0) {
		end_round(id, &id->unread);
		return;
	}
	if (id->must_announce && id->record != nullptr)
		announce_record(id);
	if (id->record != nullptr)
		ask_for_certificate(id, on_answer);
	else
		use_token(id, &why);
}

// The kubelet replaces the mounted files when their Secret changes.
static void read_mounted(struct kube_identity *id)
{
	struct kube_secret now;
	id->bad_token = (struct error){};
	if (kube_secret_read(id->config.join_dir, &now, &id->bad_token) != 0)
		return;
	if (strcmp(now.pool, id->mounted.pool) != 0)
		log_warn("pool-changed", "pool=%s text=\"restart the controller to use it\"", now.pool);
	memcpy(id->mounted.pool, now.pool, sizeof now.pool);
	id->mounted.managers = now.managers;
	if (strcmp(now.cluster, id->mounted.cluster) != 0)
		error_set(&id->bad_token, ERR_CONFLICT, "it is now for the cluster \"%s\"; restart the controller",
		          now.cluster);
	else
		(void)!kube_secret_read_token(id->config.join_dir, KUBE_SECRET_CONTROLLER_TOKEN, &id->token, &id->bad_token);
}

// ---- life ----

static void begin_round(uv_timer_t *timer)
{
	struct kube_identity *id = timer->data;
	id->hurry_ms = next_backoff_ms(id->was_hurried ? id->hurry_ms : 0);
	id->was_hurried = false;
	id->is_running = true;
	if (id->config.join_dir == nullptr) {
		poll_files(id);
		return;
	}
	read_mounted(id);
	send_request(id, "GET", nullptr, on_read);
}

int kube_identity_create(const struct kube_identity_config *config, struct kube_identity **ret_identity,
                         struct error *err)
{
	SCOPED_MEMORY struct kube_identity *id = memory_array(1, sizeof *id);
	if (id == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	id->config = *config;
	if (config->join_dir == nullptr) {
		id->managers = config->managers;
		credentials_finish_replacing(config->tls_dir);
		TRY(credentials_load(config->tls_dir, &id->credentials, err));
	} else {
		TRY(kube_secret_read(config->join_dir, &id->mounted, err));
	}
	uv_timer_init(kube_client_loop(config->client), &id->timer);
	id->timer.data = id;
	uv_timer_start(&id->timer, begin_round, 0, 0);
	*ret_identity = TAKE(id);
	return 0;
}

static void on_closed(uv_handle_t *timer)
{
	memory_free(timer->data);
}

void kube_identity_destroy(struct kube_identity *identity)
{
	if (identity == nullptr)
		return;
	release_round(identity);
	json_decref(identity->record);
	credentials_unref(identity->credentials);
	uv_close((uv_handle_t *)&identity->timer, on_closed);
}

void kube_identity_hurry(struct kube_identity *identity)
{
	identity->was_hurried = true;
	if (!identity->is_running && uv_timer_get_due_in(&identity->timer) > identity->hurry_ms)
		uv_timer_start(&identity->timer, begin_round, identity->hurry_ms, 0);
}

bool kube_identity_confirm(struct kube_identity *identity)
{
	if (identity->published.n == 0 || identity->record == nullptr)
		return false;
	release_round(identity);
	identity->status.problem = (struct error){}; // it may be about the former managers
	identity->must_announce = true;
	uv_timer_start(&identity->timer, begin_round, 0, 0);
	return true;
}

const struct kube_identity_status *kube_identity_status(const struct kube_identity *identity)
{
	return &identity->status;
}
