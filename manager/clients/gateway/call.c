#include "manager/clients/gateway/call.h"

#include <inttypes.h>
#include <sys/param.h>

#include "common/base/memory.h"
#include "common/base/prose.h"
#include "common/base/text.h"
#include "common/io/json/json_text.h"
#include "manager/clients/api/base/acks.h"
#include "manager/clients/api/base/private_addresses.h"
#include "manager/clients/api/names/named_run.h"
#include "manager/clients/api/table/operations.h"
#include "manager/clients/gateway/metrics_page.h"
#include "manager/clients/gateway/path_guard.h"
#include "manager/clients/gateway/persons.h"
#include "manager/clients/gateway/request/arguments.h"
#include "manager/clients/gateway/request/route.h"

// Nodes usually acknowledge within the first look. A longer wait holds no worker.
enum { FIRST_LOOK_MS = 50, LATER_LOOK_MS = 1 };

// Before it reads a copy, a worker looks for a leader at each manager, and the manager waits out an election.
enum { COPY_DELAY_MS = 4000 };

// ---- on a worker's thread ----

static bool report_call_failure(const struct api_call *api, struct problem *p)
{
	problem_from_call(p, api);
	return false;
}

// An action such as /v1/vips/{vip}/rollback has the ETag of the object above it.
static const struct operation *find_tagged(struct span *path)
{
	for (; path->n > 0; path->n = (size_t)((const char *)memrchr(path->at, '/', path->n) - path->at)) {
		const struct operation *op = route_lookup(api_areas, "GET", *path);
		if (op != nullptr && op->has_etag)
			return op;
	}
	return nullptr;
}

static bool bind_to_current_etag(struct call *c, struct problem *p)
{
	struct api_call look = { .client = c->api.client, .managers = c->api.managers };
	const struct operation *get = find_tagged(&c->path);
	char tag[REPLY_ETAG_BYTES];
	if (get == nullptr)
		return problem_set_field(p, 400, "If-Match", "must be a single ETag here");
	json_auto_t *args = json_object();
	json_auto_t *result = nullptr;
	if (!arguments_read_path(get, c->path, args, p))
		return false;
	if (named_run(get, &look, args, &result) != 0 && look.err.code != ERR_NOT_FOUND)
		return report_call_failure(&look, p);
	text_format(tag, sizeof tag, "%" PRIu64, look.etag);
	if (look.err.code != 0 || !http_etag_matches(c->if_match, tag))
		return problem_set_field(p, 412, "If-Match", "the object does not exist, or has another ETag");
	return arguments_read_conditions(c->op, tag, nullptr, c->args, &(bool){ false }, p);
}

// Waits up to `look_ms` for the nodes' acknowledgements. If that fails, the result keeps the previous look's answer.
static bool look_at_acks(struct call *c, uint32_t look_ms)
{
	const int code = acks_wait(c->api.client, json_get_number(c->result, "version"), look_ms, c->result, &c->api.err);
	const json_t *wait = json_object_get(c->result, "wait");
	if (json_get_flag(wait, "done"))
		c->wait_ms = 0;
	return code == 0 || wait != nullptr;
}

// If the error advises an argument that the operation lacks, names a request that has it.
static void place_argument(const struct operation *op, struct error *err)
{
	char name[NAME_BYTES];
	if (err->option == ERROR_OPTION_NONE)
		return;
	text_copy(name, sizeof name, error_option_word(err->option) + strlen("--"));
	for (char *dash = name; (dash = strchr(dash, '-')) != nullptr;)
		*dash = '_';
	for (const struct api_area *const *area = api_areas; *area != nullptr && operation_argument(op, name) == nullptr;
	     area++)
		for (const struct operation *other = (*area)->operations; other->name != nullptr; other++)
			if (operation_argument(other, name) != nullptr && strcmp(other->method, "GET") != 0) {
				prose_append(err->text, sizeof err->text, ". This request lacks that argument, but %s %s has it",
				             other->method, other->path);
				return;
			}
}

static bool run_operation(struct call *c, struct problem *p)
{
	if (!path_guard_check(&c->api, c->op, c->path, c->minds_all_paths, p) ||
	    !arguments_read_body(c->op, c->body, c->is_yaml, c->args, p))
		return false;
	if (named_check(c->op, c->args, &c->api.err) != 0) {
		api_bad_request(&c->api);
		return report_call_failure(&c->api, p);
	}
	if (c->if_match != nullptr && !bind_to_current_etag(c, p))
		return false;
	const uint64_t wait_s = json_get_flag(c->args, "dry_run") ? 0 : json_get_number(c->args, "wait");
	json_object_del(c->args, "wait");
	if (named_run(c->op, &c->api, c->args, &c->result) != 0) {
		place_argument(c->op, &c->api.err);
		return report_call_failure(&c->api, p);
	}
	if (c->must_create && strcmp(json_get_text(c->result, "result"), "unchanged") == 0)
		return problem_set_field(p, 412, "If-None-Match", "the object exists already");
	c->wait_ms = wait_s * 1000;
	return true;
}

// Returns the client for private_show_json, or NULL for the operations of networks. They return private addresses
// themselves, which must not be taken for DIPs if a subnet overlaps `networks.prefixes`.
static struct client *translator_of(const struct call *c)
{
	return strncmp(c->op->path, "/v1/networks", strlen("/v1/networks")) == 0 ? nullptr : c->api.client;
}

struct printed_list {
	struct list_printer printer; // first
	const struct call *call;
	struct http_body *text;
};

static bool print_item(struct list_printer *printer, json_t *item)
{
	struct printed_list *list = (struct printed_list *)printer;
	json_auto_t *shown = private_show_json(translator_of(list->call), json_incref(item));
	return reply_print_item(&list->text, shown);
}

static bool changes_nothing(const struct call *c)
{
	return strcmp(c->op->method, "GET") == 0 || json_get_flag(c->args, "dry_run") || json_get_flag(c->args, "preview");
}

// The caller must learn of a change that was made, however short memory is.
static void finish_change(struct call *c)
{
	allowance_end(&c->allowance);
	if (c->allowance.is_cut_short)
		json_array_append_new(json_object_get(c->result, "warnings"),
		                      json_string("the gateway had too little memory to find all warnings about this change"));
}

static bool produce_reply(struct call *c, struct problem *p)
{
	const bool is_first = c->result == nullptr;
	if (c->unproven != nullptr && !persons_provide_token(&c->api, c->unproven, &c->peer, p))
		return false;
	if (client_act_for(c->api.client, c->token[0] != '\0' ? c->token : nullptr, &c->peer, &c->api.err) != 0)
		return report_call_failure(&c->api, p);
	client_accept_copy(c->api.client, c->accepts_copy);
	if (c->accepts_copy)
		client_allow_delay(c->api.client, COPY_DELAY_MS);
	if (is_first)
		allowance_begin(&c->allowance, c->api.client, changes_nothing(c));
	if (c->op == &metrics_page_row)
		return metrics_page_make(&c->api, c->args, c->gauges, &c->reply) == 0 || report_call_failure(&c->api, p);
	if (is_first && !run_operation(c, p))
		return false;
	if (is_first && !c->allowance.is_read && client_has_lifted_limit(c->api.client))
		finish_change(c);
	if (c->wait_ms != 0 && !look_at_acks(c, is_first ? FIRST_LOOK_MS : LATER_LOOK_MS))
		return report_call_failure(&c->api, p);
	c->result = private_show_json(translator_of(c), c->result);
	if (c->op->is_stream && c->filter == nullptr)
		c->filter = private_show_json(translator_of(c), json_copy(c->args));
	json_object_clear(c->args);
	if (c->sign_out_url != nullptr)
		json_object_set_new(
			c->result, "sign_on",
			json_pack("{s:s?}", "sign_out_url", c->sign_out_url[0] != '\0' ? c->sign_out_url : nullptr));
	c->reply.status = c->api.is_created ? 201 : 200;
	if (c->wants_reply)
		c->reply = reply_from_json(c->reply.status, c->result);
	if (c->api.has_etag)
		text_format(c->reply.etag, sizeof c->reply.etag, "\"%" PRIu64 "\"", c->api.etag);
	return true;
}

static void run_call(struct job *job, struct client *client)
{
	struct call *c = (struct call *)job;
	const bool is_read = strcmp(c->op->method, "GET") == 0;
	const struct span path = c->path;
	json_t *args = json_copy(c->args); // the operation changes them
	struct printed_list list = { .printer.print = print_item, .call = c };
	struct problem p;
	c->api.printer = c->wants_reply ? &list.printer : nullptr;
	c->api.is_behind_proxy = c->is_behind_proxy;
	c->api.may_consume_args = true;
	c->api.client = client;
	c->api.managers = client_config_of(client);
	client_set_reading(client, is_read && !c->op->follows_change);
	reply_fini(&c->reply);
	bool is_done = produce_reply(c, &p);
	if (is_done && list.text != nullptr)
		reply_insert_list(&c->reply, list.text);
	else
		http_body_unref(list.text);
	allowance_end(&c->allowance);
	if (c->allowance.shortage == SHORTAGE_OF_LIMIT && allowance_raise_limit(&c->allowance))
		c->allowance.shortage = SHORTAGE_OF_POOL;
	if (c->allowance.shortage != SHORTAGE_NONE)
		is_done = allowance_refuse(&c->allowance, &p);
	if (!is_done) {
		private_show_error(translator_of(c), &p.err);
		reply_fini(&c->reply);
		c->reply = reply_from_problem(&p);
	}
	c->reply.copy = client_copy_source(client);
	client_accept_copy(client, false);
	// The answer to a change may hold a secret, which compression could reveal. A strong ETag names one encoding.
	if (c->wants_gzip && is_read && !c->api.has_etag)
		reply_compress(&c->reply);
	// Large trees must not be freed on the loop.
	json_decref(c->args);
	c->args = args;
	c->path = path;
	if (c->allowance.shortage != SHORTAGE_NONE)
		c->wait_ms = 0;
	if (c->allowance.shortage != SHORTAGE_NONE ||
	    (c->wants_reply && (is_read || json_get_flag(c->result, "dry_run")))) {
		json_decref(c->result);
		c->result = nullptr;
	}
}

// ---- on the loop's thread ----

static void note_verdict(struct gateway *g, struct call *c)
{
	if (c->reply.status == 401) {
		callers_count_failure(&g->callers, &c->peer, c->token, gateway_now_ms(g));
		if (c->caller != nullptr)
			c->caller->is_refused = true;
	} else if (c->op == g->session_show && c->result != nullptr) {
		struct known_caller *learnt = caller_ref(callers_learn(&g->callers, c->token, c->result, c->submitted_ms));
		caller_unref(c->caller);
		c->caller = learnt;
	}
}

// Returns true if the call ran short of memory and may succeed in another run. It may close spare connections to make
// room.
static bool may_run_again(struct gateway *g, struct allowance *a)
{
	if (a->shortage != SHORTAGE_OF_BUDGET || a->has_closed_connections)
		return a->shortage == SHORTAGE_OF_POOL;
	a->has_closed_connections = true;
	const bool has_closed = http_server_close_spare(g->http);
	(void)gateway_is_crowded(g, 0);
	return has_closed;
}

static void on_job_done(struct job *job, const struct error *err)
{
	struct call *c = (struct call *)job;
	struct gateway *g = c->gateway;
	struct problem p;
	allowance_release(&c->allowance);
	if (may_run_again(g, &c->allowance)) {
		g->counters.operations_repeated++;
		job->ticket.n_bytes = 2 * c->allowance.n_wanted_bytes;
		c->allowance.shortage = SHORTAGE_NONE;
		c->api = (struct api_call){ .figures = c->api.figures };
		reply_fini(&c->reply);
		workers_submit(g->workers, job);
		return;
	}
	if (err == nullptr) {
		g->counters.refused_for_memory += c->allowance.shortage != SHORTAGE_NONE;
		g->counters.operations++;
		g->counters.operations_us += job->wall_us;
	} else if (c->wait_ms == 0) {
		problem_set(&p, 503, "%s", err->text);
		c->reply = reply_from_problem(&p);
	}
	uv_update_time(g->tick.loop); // others compare the times of calls
	note_verdict(g, c);
	c->on_done(c);
}

struct call *call_create(const struct exchange *x, const struct operation *op, json_t *args,
                         void (*on_done)(struct call *c), void *user)
{
	struct call *c = args != nullptr ? memory_array(1, sizeof *c) : nullptr;
	if (c == nullptr) {
		json_decref(args);
		return nullptr;
	}
	c->job = (struct job){ .ticket.lane = &x->account->lane, .kind = op, .run = run_call, .on_done = on_job_done };
	c->api.figures = x->gateway->sampler.history;
	c->allowance = (struct allowance){ .job = &c->job, .budget = &x->gateway->budget };
	if (x->caller != nullptr && x->caller->is_tenant)
		c->allowance.n_tenants = MAX(x->caller->n_tenants, 1);
	c->gateway = x->gateway;
	c->caller = caller_ref(x->caller);
	memcpy(c->token, x->token, sizeof c->token);
	c->peer = x->client;
	c->accepts_copy = x->accepts_copy;
	c->op = op;
	c->args = args;
	c->on_done = on_done;
	c->user = user;
	c->submitted_ms = gateway_now_ms(x->gateway);
	if (op == &metrics_page_row && x->caller != nullptr && !x->caller->is_tenant)
		c->gauges = metrics_page_read_gauges(x->gateway);
	return c;
}

// Returns the size that the scheduler assumes for a body. YAML with aliases counts as the largest body, because a few
// aliases can stand for as many values.
static size_t weigh_body(const struct http_body *body, bool is_yaml)
{
	const size_t n = http_body_size(body);
	if (n > 0 && n <= SCHEDULER_POOL_BYTES && is_yaml && memchr(body->bytes, '&', n) != nullptr &&
	    memchr(body->bytes, '*', n) != nullptr)
		return DOCUMENT_BYTES_MAX;
	return n;
}

// Copies the path, and decides whether path_guard_check compares it with all escaping VIP names. That is needless for
// placers, which see no VIPs, and for the reads of a single tenant, which only its own names could mislead. The few
// reads that work without a leader skip the comparison during an outage, because it would wait for a leader.
bool call_set_path(struct call *c, struct span path)
{
	const struct known_caller *caller = c->caller;
	const bool is_read = strcmp(c->op->method, "GET") == 0;
	c->path_text = memory_copy(path.at, path.n);
	c->path = (struct span){ c->path_text, path.n };
	c->minds_all_paths = caller != nullptr && !caller->is_placer && !(is_read && c->allowance.n_tenants == 1) &&
	                     !(c->op->is_shared && !c->accepts_copy && !c->gateway->leader.has_leader);
	return c->path_text != nullptr;
}

void call_submit(struct call *c)
{
	c->allowance.n_body_bytes = c->result == nullptr ? weigh_body(c->body, c->is_yaml) : 0;
	c->job.ticket.n_bytes = c->allowance.n_body_bytes;
	c->job.ticket.is_silent = !c->wants_reply;
	workers_submit(c->gateway->workers, &c->job);
}

void call_destroy(struct call *c)
{
	if (c == nullptr)
		return;
	caller_unref(c->caller);
	json_decref(c->args);
	json_decref(c->result);
	json_decref(c->filter);
	http_body_unref(c->body);
	reply_fini(&c->reply);
	memory_free(c->if_match);
	memory_free(c->path_text);
	memory_free(c->gauges);
	explicit_bzero(c->token, sizeof c->token);
	memory_free(c);
}
