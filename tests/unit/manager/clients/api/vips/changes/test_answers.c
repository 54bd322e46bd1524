// No operation reports a change that it has not made: when it is repeated, overtaken, or names something absent.
#include "tests/support/suite.h"

#include "manager/clients/api/table/operations.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/objects.h"

#define TEXT_BYTES 1024

struct step {
	const char *operation;
	const char *args; // JSON with ' for ". In it, @ is the version of the last step that is `noted`
	bool is_noted;
};

struct answer {
	struct error err;
	bool is_created;
	uint64_t etag;
	json_t *result;
};

static struct cluster cluster;
static struct client *clients[2];
static uint64_t noted_version = 1;
static const struct step *rival; // it runs between the next operation's reading and its command
static struct answer rival_answer;

static struct answer perform(struct client *client, const struct step *step)
{
	char text[TEXT_BYTES] = "";
	for (const char *c = step->args; *c != '\0'; c++) {
		const size_t n = strlen(text);
		if (*c == '@')
			(void)text_format(text + n, sizeof text - n, "%llu", (unsigned long long)noted_version);
		else
			(void)text_format(text + n, sizeof text - n, "%c", *c == '\'' ? '"' : *c);
	}
	json_t *args = json_loads(text, 0, NULL);
	ck_assert_msg(args != NULL, "%s", text);
	struct api_call call = { .client = client, .managers = client_config_of(client) };
	json_t *result = NULL;
	call.err.code = operation_run(operation_lookup(step->operation), &call, args, &result);
	json_decref(args);
	return (struct answer){ call.err, call.is_created, call.etag, result };
}

static void run_rival(void)
{
	const struct step *step = rival;
	if (step == NULL)
		return;
	rival = NULL;
	json_decref(rival_answer.result);
	rival_answer = perform(clients[1], step);
	ck_assert_msg(rival_answer.result != NULL, "%s: %s", step->operation, rival_answer.err.text);
}

// The linker routes the two ways to the leader through these.
typeof(client_submit) real_submit __asm__("__real_client_submit"), late_submit __asm__("__wrap_client_submit");
typeof(client_request) real_request __asm__("__real_client_request"), late_request __asm__("__wrap_client_request");

int late_submit(struct client *c, const struct change_list *changes, const struct command_terms *terms,
                uint64_t *ret_version, bool *ret_is_unchanged, struct error *err)
{
	run_rival();
	return real_submit(c, changes, terms, ret_version, ret_is_unchanged, err);
}

int late_request(struct client *c, const struct message *m, enum message_type answer, struct message *ret_reply,
                 struct error *err)
{
	if (answer == MESSAGE_COMMAND_REPLY)
		run_rival();
	return real_request(c, m, answer, ret_reply, err);
}

static struct answer perform_after(const struct step *faster, const struct step *step)
{
	rival = faster;
	const struct answer a = perform(clients[0], step);
	ck_assert_msg(rival == NULL, "%s %s has sent no command: %s", step->operation, step->args, a.err.text);
	return a;
}

static void must(const char *operation, const char *args)
{
	const struct answer a = perform(clients[0], &(struct step){ operation, .args = args });
	ck_assert_msg(a.result != NULL, "%s: %s", operation, a.err.text);
	json_decref(a.result);
}

static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	clients[0] = cluster.client;
	ck_assert_int_eq(client_create(client_config_of(cluster.client), &clients[1], &(struct error){ 0 }), 0);
}

// As its agent would add it, so that it can run members and its DIPs can drain.
static void add_host(const char *text)
{
	uint64_t version;
	struct error err = { 0 };
	struct change_list changes = changes_of(text);
	changes.items[0].node.routes_follow = true;
	ck_assert_msg(client_command(cluster.client, &changes, &version, &err) == 0, "%s", err.text);
	change_list_fini(&changes);
}

static void end(void)
{
	client_destroy(clients[1]);
	cluster_end(&cluster);
}

static bool claims_change(const struct answer *a)
{
	static const char *const parts[] = { "created", "changed", "deleted", "groups", "networks", "changes" };
	if (a->result == NULL)
		return false;
	for (size_t i = 0; i < sizeof parts / sizeof *parts; i++) {
		const json_t *part = json_object_get(a->result, parts[i]);
		if (json_array_size(part) + json_object_size(part) > 0)
			return true;
	}
	if (a->is_created || json_get_flag(a->result, "settings"))
		return true;
	return strcmp(json_get_text(a->result, "result"), "unchanged") != 0;
}

#define ENDPOINTS(dip) "'endpoints':[{'name':'http','protocol':'tcp','port':80,'dips':[{'dip':'" dip "','port':80}]}]"
#define WEB(weight) "{'vip':'203.0.113.10','tenant':'shop','weight':" #weight "," ENDPOINTS("10.1.1.11") "}"
#define NAMED(name, label) \
	"{'name':'" name "','tenant':'shop','pool':'public','reserved':true,'family':'ipv4','labels':{'n':'" #label "'}}"
#define GROUP(name, port) \
	"{'tenant':'shop','group':'" name "','rules':[{'direction':'in','protocol':'tcp','ports':" #port "}]}"
#define NETWORK(name, more) "{'tenant':'shop','network':'" name "','subnets':['10.0.0.0/24'" more "]}"
#define INSIDE(name) "{'name':'inner','tenant':'shop','in':'" name "','private':'10.0.0.100'," ENDPOINTS("10.0.0.2") "}"
#define PUT_GROUP(port) "{'tenant':'shop','name':'db','document':" GROUP("db", port) "}"
#define PUT_NETWORK(more) "{'tenant':'shop','network':'prod','document':" NETWORK("prod", more) "}"
#define PUT_POOL "{'name':'public','document':{'addresses':['203.0.113.64/26'],'tenants':['*']}}"
#define SET_PREFIXES "{'assignments':['networks.prefixes=198.18.0.0/15']}"
#define MEMBER "{'tenant':'shop','network':'prod','vm':'app',"

// Each step changes what the earlier ones have left.
static const struct step story[] = {
	{ "settings.put", .args = "{'document':{'snat':{'quarantine_s':7}}}", .is_noted = true },
	{ "settings.patch", .args = "{'document':{'snat':{'quarantine_s':8}},'if_version':@}" },
	{ "settings.rollback", .args = "{'to':@}" },
	{ "transaction.apply", .args = "{'settings':{'snat':{'quarantine_s':9}}}" },
	{ "settings.reset", .args = "{}" },
	{ "settings.set", .args = SET_PREFIXES },
	{ "tenant.set", .args = "{'tenant':'shop','max_vips':99}" },
	{ "grant.put", .args = "{'role':'tenant','name':'bank','verbs':['read']}" },
	{ "grant.set", .args = "{'role':'tenant','name':'blog','verbs':['read']}" },
	{ "grant.delete", .args = "{'role':'tenant','name':'bank'}" },
	{ "pool.put", .args = "{'name':'spare','document':{'addresses':['198.51.100.0/28']},'if_version':0}",
	  .is_noted = true },
	{ "pool.assign", .args = "{'name':'spare','assignments':['rest_s=4']}" },
	{ "pool.rollback", .args = "{'name':'spare','to':@}" },
	{ "pool.set", .args = "{'name':'spare','document':{'rest_s':5}}" },
	{ "pool.delete", .args = "{'name':'spare'}" },
	{ "pool.put", .args = PUT_POOL },
	{ "mux.set", .args = "{'name':'mux1','addresses':['10.0.0.31']}" },
	{ "mux.set", .args = "{'name':'mux2','addresses':['10.0.0.32']}" },
	{ "server.drain", .args = "{'name':'mux1','force':true}" },
	{ "server.undrain", .args = "{'name':'mux1'}" },
	{ "mux.drain", .args = "{'name':'mux1'}" },
	{ "mux.undrain", .args = "{'name':'mux1'}" },
	{ "mux.remove", .args = "{'name':'mux1'}" },
	{ "host.set", .args = "{'name':'host3','addresses':['10.0.0.23']}" },
	{ "host.prefixes", .args = "{'name':'host3','add':'10.7.0.0/24'}" },
	{ "host.drain", .args = "{'name':'host3'}" },
	{ "host.undrain", .args = "{'name':'host3'}" },
	{ "host.remove", .args = "{'name':'host3'}" },
	{ "attachment.put", .args = "{'dip':'10.1.1.11','host':'host1','vm':'vm1','interface':'vm1','tenant':'shop'}" },
	{ "attachment.put", .args = "{'dip':'10.1.1.12','host':'host1','vm':'vm2','interface':'vm2','tenant':'shop'}" },
	{ "address.set", .args = "{'dip':'10.1.1.12','egress_pps':5000,'firewall':'open'}" },
	{ "tenant.close", .args = "{'tenant':'shop'}" },
	{ "address.share", .args = "{'dip':'10.1.1.100','between':['vm1','vm2']}" },
	{ "address.unshare", .args = "{'dip':'10.1.1.100'}" },
	{ "vip.create", .args = "{'document':" NAMED("mail", 1) "}" },
	{ "vip.put", .args = "{'vip':'203.0.113.10','document':" WEB(1) "}", .is_noted = true },
	{ "vip.put", .args = "{'vip':'203.0.113.10','if_version':@,'document':" WEB(2) "}", .is_noted = true },
	{ "transaction.apply", .args = "{'vips':[" WEB(3) "],'if_versions':{'vips':{'203.0.113.10':@}}}",
	  .is_noted = true },
	{ "transaction.apply",
	  .args = "{'vips':[" WEB(4) "," NAMED("ftp", 1) "],'groups':[" GROUP("ssh", 22) "],'if_version':@}" },
	{ "vip.rollback", .args = "{'vip':'203.0.113.10','to':@}" },
	{ "vip.assign", .args = "{'vip':'203.0.113.10','assignments':['labels.env=prod']}" },
	{ "vip.add_backend", .args = "{'vip':'203.0.113.10','dip':'10.1.1.12'}" },
	{ "address.drain", .args = "{'dip':'10.1.1.12'}" },
	{ "address.undrain", .args = "{'dip':'10.1.1.12'}" },
	{ "vip.remove_backend", .args = "{'vip':'203.0.113.10','dip':'10.1.1.12'}" },
	{ "vip.policy", .args = "{'vip':'203.0.113.10','on_overload':'divert'}" },
	{ "vip.serve", .args = "{'vip':'203.0.113.10','serve':'holder'}" },
	{ "vip.publish", .args = "{'name':'api','port':['80'],'to':['vm1']}" },
	{ "vip.publish", .args = "{'name':'api','port':['81'],'to':['vm1'],'replace':true}" },
	{ "vip.set", .args = "{'vip':'api','probe':'tls'}" },
	{ "vip.delete", .args = "{'vip':'api'}" },
	{ "vip.blackhole", .args = "{'vip':'203.0.113.10'}" },
	{ "vip.divert", .args = "{'vip':'203.0.113.10'}" },
	{ "vip.restore", .args = "{'vip':'203.0.113.10'}" },
	{ "vip.delete", .args = "{'vip':'203.0.113.10'}" },
	{ "vip.give", .args = "{'vip':'203.0.113.50','dip':'10.1.1.12','tenant':'shop'}" },
	{ "vip.take", .args = "{'vip':'203.0.113.50'}" },
	{ "move.prepare", .args = "{'dip':'10.1.1.12','host':'host2','vm':'vm2','interface':'vm2'}" },
	{ "move.cancel", .args = "{'dip':'10.1.1.12'}" },
	{ "move.cold", .args = "{'vm':'vm2','host':'host2','interface':'vm2'}" },
	{ "attachment.delete", .args = "{'dip':'10.1.1.11'}" },
	{ "address.delete", .args = "{'dip':'10.1.1.11'}" },
	{ "group.put", .args = PUT_GROUP(1), .is_noted = true },
	{ "group.put", .args = PUT_GROUP(2) },
	{ "group.rollback", .args = "{'tenant':'shop','name':'db','to':@}" },
	{ "group.assign", .args = "{'tenant':'shop','name':'db','assignments':['rules[0].protocol=udp']}" },
	{ "group.delete", .args = "{'tenant':'shop','name':'db'}" },
	{ "transaction.apply", .args = "{'delete':{'groups':['shop/ssh']}}" },
	{ "network.put", .args = PUT_NETWORK(""), .is_noted = true },
	{ "network.assign", .args = "{'tenant':'shop','network':'prod','assignments':['subnets+=10.0.1.0/24']}" },
	{ "network.rollback", .args = "{'tenant':'shop','network':'prod','to':@}" },
	{ "network.delete", .args = "{'tenant':'shop','network':'prod'}" },
	{ "transaction.apply", .args = "{'networks':[" NETWORK("prod", "") "],'vips':[" INSIDE("prod") "]}" },
	{ "member.put", .args = MEMBER "'host':'host1','interface':'app'}" },
	{ "member.prepare", .args = MEMBER "'host':'host2','interface':'app'}" },
	{ "member.stop", .args = MEMBER "'host':'host2'}" },
	{ "host.prefixes", .args = "{'name':'host1','add':'10.8.0.0/24'}" },
	{ "vm.put", .args = "{'vm':'plain','host':'host1','interface':'plain'}" },
	{ "vm.prepare", .args = "{'vm':'plain','host':'host2','interface':'plain'}" },
	{ "vm.stop", .args = "{'vm':'plain','host':'host2'}" },
	{ "vm.delete", .args = "{'vm':'plain'}" },
};
#define N_STEPS (sizeof story / sizeof *story)

// These make a new secret each time, or need one, or need a lease or nodes. The test of commands revokes tokens.
#define NOT_IN_STORY                                                                                               \
	" access.create access.rotate access.revoke code.create session.create session.end token.create token.revoke " \
	"snat.revoke vip.move connection.close "

START_TEST(the_story_has_every_changing_operation)
{
	char word[NAME_BYTES];
	for (const struct api_area *const *area = api_areas; *area != NULL; area++)
		for (const struct operation *op = (*area)->operations; op->name != NULL; op++) {
			(void)text_format(word, sizeof word, " %s ", op->name);
			bool is_covered = strcmp(op->method, "GET") == 0 || strstr(NOT_IN_STORY, word) != NULL;
			for (size_t i = 0; i < N_STEPS; i++)
				is_covered |= strcmp(story[i].operation, op->name) == 0;
			ck_assert_msg(is_covered, "%s needs a step", op->name);
		}
}
END_TEST

static void check_no_claim(const struct step *step, struct answer a)
{
	ck_assert_msg(!claims_change(&a), "%s: %d %s", step->operation, a.is_created, json_dumps(a.result, 0));
	ck_assert_msg(a.result == NULL || a.etag == rival_answer.etag, "%s has an outdated ETag", step->operation);
	json_decref(a.result);
}

START_TEST(only_the_first_of_identical_requests_reports_a_change)
{
	begin();
	add_host("host host1 10.0.0.21");
	add_host("host host2 10.0.0.22");
	for (const struct step *step = story; step < story + N_STEPS; step++) {
		check_no_claim(step, perform_after(step, step));
		ck_assert_msg(claims_change(&rival_answer), "%s", step->operation);
		check_no_claim(step, perform(clients[0], step));
		if (step->is_noted)
			noted_version = json_get_number(rival_answer.result, "version");
	}
	end();
}
END_TEST

static uint64_t ask_version(void)
{
	struct cluster_reply reply;
	ck_assert(cluster_ask(&cluster, 0, &reply));
	return reply.version;
}

// Backwards, each step comes before the one that creates its object.
START_TEST(a_change_of_something_absent_is_not_reported_as_done)
{
	begin();
	must("settings.set", SET_PREFIXES);
	for (size_t i = N_STEPS; i-- > 0;) {
		const uint64_t before = ask_version();
		const struct answer a = perform(clients[0], &story[i]);
		ck_assert_msg(claims_change(&a) == (ask_version() > before), "%s: %s", story[i].operation, a.err.text);
		json_decref(a.result);
	}
	end();
}
END_TEST

START_TEST(only_the_first_of_two_different_documents_is_created)
{
	static const char *const cases[][3] = {
		{ "vip.put", "{'vip':'203.0.113.10','document':" WEB(1) "}", "{'vip':'203.0.113.10','document':" WEB(2) "}" },
		{ "vip.put", "{'vip':'a','document':" NAMED("a", 1) "}", "{'vip':'a','document':" NAMED("a", 2) "}" },
		{ "group.put", PUT_GROUP(1), PUT_GROUP(2) },
		{ "network.put", PUT_NETWORK(""), PUT_NETWORK(",'10.0.1.0/24'") },
	};
	begin();
	must("settings.set", SET_PREFIXES);
	must("pool.put", PUT_POOL);
	for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
		const struct answer a = perform_after(&(struct step){ cases[i][0], .args = cases[i][1] },
		                                      &(struct step){ cases[i][0], .args = cases[i][2] });
		ck_assert_msg(rival_answer.is_created && claims_change(&a) && !a.is_created, "%s", cases[i][2]);
		json_decref(a.result);
	}
	const struct answer a = perform_after(&(struct step){ "group.delete", .args = "{'tenant':'shop','name':'db'}" },
	                                      &(struct step){ "group.put", .args = PUT_GROUP(3) });
	ck_assert(a.is_created);
	json_decref(a.result);
	end();
}
END_TEST

static json_t *apply_after(const char *faster, const char *args)
{
	return perform_after(&(struct step){ "transaction.apply", .args = faster },
	                     &(struct step){ "transaction.apply", .args = args })
	    .result;
}

START_TEST(a_transaction_and_its_plan_list_only_their_own_changes)
{
	begin();
	json_t *result = apply_after("{'vips':[" WEB(1) "]}", "{'vips':[" WEB(1) "],'groups':[" GROUP("db", 1) "]}");
	ck_assert_str_eq(json_get_text(result, "result"), "applied");
	ck_assert_str_eq(json_get_text(json_object_get(result, "groups"), "shop/db"), "created");
	ck_assert_uint_eq(json_array_size(json_object_get(result, "created")), 0);
	ck_assert_uint_eq(json_get_number(result, "unchanged"), 1);
	json_decref(result);
	result = apply_after("{'vips':[" WEB(2) "]}", "{'vips':[" WEB(2) "],'dry_run':true}");
	ck_assert_str_eq(json_get_text(result, "result"), "unchanged");
	ck_assert_uint_eq(json_get_number(json_object_get(result, "plan"), "change"), 0);
	ck_assert_uint_eq(json_get_number(json_object_get(result, "plan"), "unchanged"), 1);
	json_decref(result);
	end();
}
END_TEST

START_TEST(a_refused_transaction_does_not_undo_the_network_of_another_caller)
{
	begin();
	must("settings.set", SET_PREFIXES);
	ck_assert_ptr_null(
		apply_after("{'networks':[" NETWORK("prod", "") "]}",
	                "{'networks':[" NETWORK("prod", "") "],'vips':[" INSIDE("prod") "," NAMED("no-pool", 1) "]}"));
	must("network.show", "{'tenant':'shop','network':'prod'}");
	end();
}
END_TEST

SUITE_MAIN("api answers", the_story_has_every_changing_operation, only_the_first_of_identical_requests_reports_a_change,
           a_change_of_something_absent_is_not_reported_as_done, only_the_first_of_two_different_documents_is_created,
           a_transaction_and_its_plan_list_only_their_own_changes,
           a_refused_transaction_does_not_undo_the_network_of_another_caller)
