#include "common/base/scope.h"
#include "common/io/rpc/manager_link.h"
#include "common/model/value_text.h"
#include "common/tls/certificate.h"
#include "common/tls/issuer_list.h"
#include "manager/clients/api/status/evaluate.h"
#include "manager/clients/api/status/servers.h"

#define LOG_ROOM_LEAST_BYTES (2ull << 20) // docs/guides/recovery.md, when disks fill
#define DISK_FREE_LEAST_BYTES (8ull << 20) // one file of the log

#define CERTIFICATE_WARN_DAYS 14 // of a program that says no more than the days

static int add_certificate(struct findings *f, uint64_t days_left, bool is_due, const char *object, const char *command)
{
	if (days_left == 0)
		return findings_add(f, FAULT_CERTIFICATE_EXPIRED, 0, object, command, "its certificate has expired");
	if (is_due)
		return findings_add(f, FAULT_CERTIFICATE_ENDS, 0, object, command, "its certificate expires in %llu day%s",
		                    (unsigned long long)days_left, days_left == 1 ? "" : "s");
	return 0;
}

int evaluate_certificate(struct findings *f, const struct counter *counters, uint32_t n_counters, const char *object,
                         const char *command)
{
	uint64_t days = counter_value(counters, n_counters, LINK_CERTIFICATE_COUNTER, UINT64_MAX);
	bool is_due = counter_value(counters, n_counters, LINK_CERTIFICATE_DUE_COUNTER, days <= CERTIFICATE_WARN_DAYS) != 0;
	return add_certificate(f, days, is_due, object, command);
}

// Only a site of `init` and `join` has a standby, and such a site announces its VIPs on the segment.
static bool can_be_replaced(const struct status_facts *facts, const struct replica_view *r)
{
	if (facts->state == nullptr || facts->live != nullptr || !r->is_member)
		return false;
	return r->info.state == MEMBER_STANDS_BY || facts->state->settings.announces_on_segment;
}

static int report_lost_data(const struct replica_view *r, const char *object, struct findings *f)
{
	const bool is_of_site = cluster_reply_counter(&r->reply, "data_lost", 0) != 0;
	const int code = findings_add(f, FAULT_MANAGER_DOWN, 0, object, "cluster status", "it has lost its data at %s%s",
	                              r->info.api, is_of_site ? ". Run `anantactl rejoin` on that server" : "");
	return findings_advise(f, is_of_site ? "run `anantactl rejoin` on that server" : nullptr, code);
}

// A server that runs must not be replaced. The finding about its host has the advice for one that is down.
static int report_absent_manager(const struct status_facts *facts, const struct replica_view *r, const char *object,
                                 struct findings *f)
{
	char advice[160] = "";
	struct ip_addr addr;
	uint16_t port;
	if (r->has_lost_data)
		return report_lost_data(r, object, f);
	const char *server = server_at(facts, r->info.api);
	const bool runs = server_of_manager_runs(r) || (server != nullptr && server_shows_life(facts, server));
	const bool is_of_site = can_be_replaced(facts, r) && ip_endpoint_parse(r->info.api, &addr, &port, nullptr) == 0;
	if (is_of_site && runs && r->err.code != ERR_DENIED)
		text_format(advice, sizeof advice,
		            ". Its server runs, so check `systemctl status ananta-manager` there, and open TCP port %u", port);
	else if (is_of_site && !runs && server == nullptr)
		text_format(advice, sizeof advice,
		            ". Changes still work. If the server is lost, run `anantactl server replace %s`",
		            IP_ADDR_TEXT(&addr));
	const int code = findings_add(f, FAULT_MANAGER_DOWN, 0, object, "cluster status", "does not answer at %s: %s%s",
	                              r->info.api, r->err.text, advice);
	return findings_blame(f, facts->live == nullptr ? server : nullptr,
	                      findings_advise(f, findings_manager_repair(&r->err), code));
}

// The log has room allotted ahead, so changes work for a while after the disk has filled.
static int evaluate_disk(const struct cluster_reply *reply, const char *object, struct findings *f)
{
	const uint64_t n_free = cluster_reply_counter(reply, "disk_free_bytes", UINT64_MAX);
	if (cluster_reply_counter(reply, "log_room_bytes", UINT64_MAX) < LOG_ROOM_LEAST_BYTES)
		return findings_add(f, FAULT_DISK_FULL, 0, object, "cluster status", "the disk that holds its log is full");
	if (n_free >= DISK_FREE_LEAST_BYTES)
		return 0;
	return findings_add(f, FAULT_DISK_LOW, 0, object, "cluster status",
	                    "the disk that holds its log is full, with %llu KiB left. It soon takes no more changes, and "
	                    "may not start again",
	                    (unsigned long long)n_free >> 10);
}

static int evaluate_descriptors(const struct cluster_reply *reply, const char *object, struct findings *f)
{
	const unsigned long long n = cluster_reply_counter(reply, "descriptors_missing", 0);
	if (n == 0)
		return 0;
	return findings_add(f, FAULT_FEW_DESCRIPTORS, 0, object, "cluster status",
	                    "its limit of open files is %llu too low for the muxes and agents of this site", n);
}

static int evaluate_issuers(const struct cluster_view *view, const struct replica_view *r, const char *object,
                            struct findings *f)
{
	const uint64_t generation = cluster_reply_counter(&r->reply, "issuer_generation", 0);
	if (cluster_reply_counter(&r->reply, "issuer_replacing", 0) != 0)
		return findings_add(f, FAULT_ISSUER_OUTGOING, 0, object, "pki issuers",
		                    "the replacement of its issuer is unfinished, so it still accepts the old one");
	for (const struct replica_view *other = view->items; r->is_member && other < view->items + view->n; other++)
		if (other->has_answered && cluster_reply_counter(&other->reply, "issuer_generation", 0) > generation &&
		    cluster_reply_counter(&other->reply, "issuer_generation", 0) != ISSUER_LIST_NO_GENERATION)
			return findings_add(f, FAULT_ISSUER_OUTGOING, 0, object, "pki issuers",
			                    "it accepts an issuer that manager %llu has replaced",
			                    (unsigned long long)other->reply.id);
	return 0;
}

static int evaluate_manager(const struct status_facts *facts, const struct replica_view *r, struct findings *f)
{
	char object[80];
	if (r->info.id != 0)
		text_format(object, sizeof object, "manager %llu", (unsigned long long)r->info.id);
	else
		text_format(object, sizeof object, "manager %s", r->info.api);
	if (!r->has_answered)
		return report_absent_manager(facts, r, object, f);
	TRY(evaluate_certificate(f, r->reply.counters, r->reply.n_counters, object, "cluster status"));
	if (cluster_reply_counter(&r->reply, "certificate_unusable", 0) != 0)
		TRY(findings_add(f, FAULT_CERTIFICATE_UNUSABLE, 0, object, "cluster status",
		                 "its new certificate files are unusable, so it keeps the old certificate"));
	TRY(evaluate_issuers(facts->managers, r, object, f));
	const uint64_t authority_days = cluster_reply_counter(&r->reply, "authority_days", 0);
	const bool is_authority_due = cluster_reply_counter(&r->reply, "authority_due", 0) != 0;
	if (is_authority_due && authority_days == 0)
		TRY(findings_add(f, FAULT_AUTHORITY_ENDS, 0, object, "pki list", "one of its CAs has expired"));
	else if (is_authority_due)
		TRY(findings_add(f, FAULT_AUTHORITY_ENDS, 0, object, "pki list", "one of its CAs expires in %llu day%s",
		                 (unsigned long long)authority_days, authority_days == 1 ? "" : "s"));
	TRY(evaluate_descriptors(&r->reply, object, f));
	const uint32_t n_before = f->n;
	TRY(evaluate_disk(&r->reply, object, f));
	if (f->n == n_before && cluster_reply_counter(&r->reply, "backup_failing", 0) != 0)
		return findings_add(f, FAULT_BACKUP_FAILING, 0, object, "cluster backups",
		                    "it cannot write its backups in %.200s", r->reply.backups_dir);
	return 0;
}

static int evaluate_leader(const struct status_facts *facts, uint32_t n_answering, struct findings *f)
{
	const struct cluster_view *view = facts->managers;
	const struct replica_view *leader = cluster_view_leader(view);
	const struct error *why = &view->items[0].err;
	for (const struct replica_view *r = view->items; n_answering == 0 && r < view->items + view->n; r++)
		if (r->has_lost_data)
			return findings_add(f, FAULT_RESTORE_NEEDED, 0, "managers", "cluster restore --help",
			                    "the manager at %s has lost its data, and no other answers. If another one has the "
			                    "data, start it. Otherwise run `anantactl cluster restore FILE`",
			                    r->info.api);
	if (n_answering == 0 && why->code == ERR_DENIED)
		return findings_advise(
			f, findings_manager_repair(why),
			findings_add(f, FAULT_NO_MANAGER, 0, "managers", "cluster status", "none can be reached: %s", why->text));
	if (n_answering == 0)
		return findings_advise(f, findings_manager_repair(why),
		                       findings_add(f, FAULT_NO_MANAGER, 0, "managers", "cluster status",
		                                    "none can be reached: the state of muxes, hosts and VIPs is unknown"));
	if (leader == nullptr)
		return findings_add(f, FAULT_NO_LEADER, 0, "managers", "cluster status",
		                    "there is no leader: nothing can be changed, and no new SNAT ports are leased");
	if (facts->state == nullptr && facts->refusal != nullptr)
		return findings_advise(f, "use a certificate that may read the state",
		                       findings_add(f, FAULT_NO_ANSWER, 0, "managers", "cluster status",
		                                    "the leader does not report the state: %s", facts->refusal->text));
	if (facts->state == nullptr)
		return findings_add(f, FAULT_NO_ANSWER, 0, "managers", "cluster status",
		                    "the leader does not report the state of muxes, hosts and VIPs");
	if (cluster_reply_counter(&leader->reply, "fail_static", 0) != 0)
		return findings_add(
			f, FAULT_FAIL_STATIC, 0, "hosts", "host list",
			"so many hosts are disconnected that none is marked as gone; muxes avoid only those they cannot reach");
	return 0;
}

static int evaluate_foreign_nodes(const struct cluster_reply *leader, struct findings *f)
{
	const unsigned long long n = cluster_reply_counter(leader, "foreign_nodes", 0);
	const char *hold = n == 1 ? "node holds" : "nodes hold";
	if (n == 0)
		return 0;
	if (cluster_reply_counter(leader, "restore_needed", 0) != 0)
		return findings_add(f, FAULT_RESTORE_NEEDED, 0, "managers", "cluster restore --help",
		                    "%llu %s the state of another site: restore a backup, or begin afresh with `anantactl "
		                    "cluster reset-nodes --yes`",
		                    n, hold);
	return findings_add(f, FAULT_FOREIGN_NODES, 0, "managers", "events",
	                    "%llu %s the state of another site and cannot join: restore a backup if the managers have "
	                    "lost their data, or else run `anantactl cluster reset-nodes --yes`",
	                    n, hold);
}

static int report_newer_nodes(const struct cluster_reply *leader, struct findings *f)
{
	const unsigned long long n = cluster_reply_counter(leader, "newer_nodes", 0);
	if (n == 0)
		return 0;
	return findings_add(f, FAULT_ROLLED_BACK, 0, "managers", "events",
	                    "their data is older than that of %llu node%s, as after a rollback. Start any manager that has "
	                    "the newer data. Otherwise apply the missing changes, and run `anantactl cluster reset-nodes "
	                    "--yes`",
	                    n, n == 1 ? "" : "s");
}

// Returns true if there is no leader and some manager answers, but no majority of the voters does.
static bool has_lost_majority(const struct cluster_view *view)
{
	uint32_t n_voters = 0;
	uint32_t n_voters_up = 0;
	bool has_survivor = false;
	for (const struct replica_view *r = view->items; r < view->items + view->n; r++) {
		const bool votes = r->is_member && r->info.state == MEMBER_VOTES;
		n_voters += votes;
		n_voters_up += votes && r->has_answered;
		has_survivor |= r->is_member && r->has_answered;
	}
	return cluster_view_leader(view) == nullptr && has_survivor && n_voters > 0 && 2 * n_voters_up <= n_voters;
}

static int report_rival(const struct replica_view *own, const struct rival *r, struct findings *f)
{
	const unsigned long long ids[] = { own->reply.id, r->id };
	if (r->kind == RIVAL_UNTRUSTED)
		return findings_add(f, FAULT_SITE_SPLIT, 0, "site", "cluster status",
		                    "manager %llu at %s runs apart from this site, and one side refuses the other's "
		                    "certificate. End that with `anantactl cluster keep %s`, or reset that machine",
		                    ids[1], r->api, own->info.api);
	return findings_add(f, FAULT_SITE_SPLIT, 0, "site", "cluster status",
	                    "manager %llu at %s and manager %llu at %s have %s. Choose the side that stays with "
	                    "`anantactl cluster keep %s` or `anantactl cluster keep %s`",
	                    ids[0], own->info.api, ids[1], r->api,
	                    r->kind == RIVAL_CLUSTER ? "different sites" : "different histories of this site",
	                    own->info.api, r->api);
}

static int report_separate_leader(const struct cluster_view *view, struct findings *f)
{
	const struct replica_view *own = cluster_view_leader(view);
	if (own == nullptr)
		return 0;
	const struct replica_view *other = cluster_view_separate_leader(view, &own->reply);
	if (other == nullptr)
		return 0;
	return findings_add(f, FAULT_SITE_SPLIT, 0, "site", "cluster status",
	                    "two leaders have different histories. Choose the side that stays with "
	                    "`anantactl cluster keep %s --managers %s` or `anantactl cluster keep %s --managers %s`",
	                    own->info.api, other->info.api, other->info.api, own->info.api);
}

// Reports a split of the site. Both sides may have answered, and one side's report is enough. The findings name the
// other side's leaders, and all its managers that cannot be asked whether they lead.
static int report_split(const struct cluster_view *view, struct findings *f)
{
	const struct replica_view *own = nullptr;
	for (const struct replica_view *r = view->items; r < view->items + view->n; r++)
		if (r->has_answered && r->reply.n_rivals > 0 && (own == nullptr || r->reply.is_leader))
			own = r;
	if (own == nullptr)
		return report_separate_leader(view, f);
	const uint32_t n_before = f->n;
	for (uint32_t i = 0; i < own->reply.n_rivals; i++)
		if (own->reply.rivals[i].leads || own->reply.rivals[i].kind == RIVAL_UNTRUSTED)
			TRY(report_rival(own, &own->reply.rivals[i], f));
	return f->n > n_before ? 0 : report_rival(own, &own->reply.rivals[0], f);
}

// Makes the findings about missing managers the details of the finding that no leader answers.
static void list_missing_managers(struct findings *f)
{
	for (struct finding *missing = f->items; missing < f->items + f->n; missing++)
		if (missing->kind == &fault_rows[FAULT_MANAGER_DOWN])
			text_copy(missing->cause, sizeof missing->cause, "managers");
}

static int report_lost_majority(const struct status_facts *facts, struct findings *f)
{
	static const char repair[] =
		"start the missing managers. If they are lost, run `anantactl cluster recover` on a surviving server";
	list_missing_managers(f);
	const int code =
		findings_add(f, FAULT_NO_LEADER, 0, "managers", "cluster status",
	                 "there is no leader: nothing can be changed. If the others are lost, run `anantactl cluster "
	                 "recover` on a surviving server. No new SNAT ports are leased%s",
	                 facts->state == nullptr ? ", and the state of the VIPs is unknown" : "");
	return findings_advise(f, repair, code);
}

static int report_hidden_leader(const struct replica_view *leader, struct findings *f)
{
	const int code = findings_add(f, FAULT_NO_LEADER, 0, "managers", "cluster status",
	                              "manager %llu leads, but cannot be reached at %s, so nothing can be changed from "
	                              "here. Open that port",
	                              (unsigned long long)leader->info.id, leader->info.api);
	list_missing_managers(f);
	return findings_advise(f, findings_manager_repair(&leader->err), code);
}

int evaluate_managers(const struct status_facts *facts, struct findings *f)
{
	const struct cluster_view *view = facts->managers;
	const struct replica_view *hidden = cluster_view_hidden_leader(view);
	uint32_t n_answering = 0;
	TRY(report_split(view, f));
	const bool is_split = f->n > 0;
	for (uint32_t i = 0; i < view->n; i++)
		n_answering += view->items[i].has_answered;
	for (uint32_t i = 0; n_answering > 0 && i < view->n; i++)
		TRY(evaluate_manager(facts, &view->items[i], f));
	if (hidden != nullptr)
		TRY(report_hidden_leader(hidden, f));
	else if (!is_split && has_lost_majority(view))
		TRY(report_lost_majority(facts, f));
	else
		TRY(evaluate_leader(facts, n_answering, f));
	TRY(evaluate_foreign_nodes(cluster_view_best(facts->managers), f));
	if (!is_split)
		TRY(report_newer_nodes(cluster_view_best(facts->managers), f));
	if (facts->own != nullptr)
		TRY(add_certificate(f, certificate_days_left(facts->own, facts->now_ms / 1000),
		                    facts->now_ms / 1000 >= certificate_warn_s(facts->own), "you", "pki show"));
	return 0;
}
