// The facts of a round: from the API server, from this node's files, and from the managers.
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/clock.h"
#include "common/io/json/json_reader.h"
#include "common/io/os/pod.h"
#include "common/io/os/scoped.h"
#include "common/model/typed_addr.h"
#include "common/tls/base64.h"
#include "manager/config/config.h"
#include "manager/clients/kubernetes/api/answer.h"
#include "manager/clients/kubernetes/decode/decode.h"
#include "manager/clients/kubernetes/decode/selector.h"
#include "manager/clients/kubernetes/site/round.h"

enum { SELECTED_MUXES_MAX = 256 }; // a selected node gets a mux only while the site has fewer

#define IMPORTED_TLS SITE_SCRATCH "/ananta-context/ananta/tls" // below the container's XDG_CONFIG_HOME

enum { API_PORT = 7400, FILE_BYTES_MAX = 1 << 16 };

// ---- Kubernetes ----

const struct ip_addr *site_node_address(const struct site_node *n, bool is_ip6)
{
	for (uint32_t i = 0; i < n->object->n_addresses; i++)
		if (ip_addr_is_v4(&n->object->addresses[i]) != is_ip6)
			return &n->object->addresses[i];
	return nullptr;
}

const char *site_node_api(const struct site_node *n, char *buf)
{
	const struct ip_addr *addr = site_node_address(n, false);
	return ip_endpoint_format(addr != nullptr ? addr : site_node_address(n, true), API_PORT, buf);
}

static bool has_address(const struct site_node *n, const struct ip_addr *addr)
{
	for (uint32_t i = 0; i < n->object->n_addresses; i++)
		if (ip_addr_equal(&n->object->addresses[i], addr))
			return true;
	return false;
}

static bool has_endpoint(const struct site_node *n, const char *endpoint)
{
	struct ip_addr addr;
	uint16_t port;
	return ip_endpoint_parse(endpoint, &addr, &port, nullptr) == 0 && has_address(n, &addr);
}

static bool has_reported(const struct site_round *r, const char *name)
{
	char key[2 * NAME_BYTES];
	char id[4 * NAME_BYTES];
	const json_t *data = json_object_get(r->secret, "data");
	text_format(key, sizeof key, SITE_REPORT "%s", name);
	return json_object_get(data, key) != nullptr && text_copy(id, sizeof id, kube_answer_text(data, key)) &&
	       base64_decode(id) && strcmp(id, kube_answer_text(r->record, "id")) == 0;
}

static int decode_node(const struct site_round *r, const json_t *object, struct site_node *n, struct error *err)
{
	const char *name = kube_answer_metadata(object, "name");
	const json_t *labels = json_object_get(json_object_get(object, "metadata"), "labels");
	json_t *wanted = json_object_get(r->values, "servers");
	if (!text_is_name(name) || !text_copy(n->name, sizeof n->name, name))
		join_name_format("node", name, n->name); // shortens it
	n->is_up = !kube_answer_is_node_down(object);
	n->may_serve = true;
	for (void *at = json_object_iter(wanted); at != nullptr; at = json_object_iter_next(wanted, at))
		n->may_serve &= json_equal(json_object_iter_value(at), json_object_get(labels, json_object_iter_key(at))) != 0;
	if (kube_labels_decode(object, &n->labels) != 0)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	return kube_node_decode(object, &n->object, err);
}

static int read_own_node(struct site_round *r, struct error *err)
{
	json_auto_t *object = nullptr;
	TRY(kube_blocking_request(&r->process->api, "GET", nullptr, &object, err, "/api/v1/nodes/%s",
	                          r->process->node_name));
	TRY(decode_node(r, object, &r->own, err));
	if (r->own.object->n_addresses == 0)
		return error_set(err, ERR_NOT_FOUND, "the Node %s has no address yet", r->process->node_name);
	return 0;
}

// A Node that gets none of the pods counts as deleted.
static int read_all_nodes(struct site_round *r, struct error *err)
{
	json_auto_t *list = nullptr;
	TRY(kube_blocking_request(&r->process->api, "GET", nullptr, &list, err, "/api/v1/nodes?labelSelector=%s",
	                          kube_answer_text(r->values, "nodes")));
	const json_t *items = json_object_get(list, "items");
	r->nodes = memory_array(json_array_size(items) + 1, sizeof *r->nodes);
	if (r->nodes == nullptr)
		return error_set(err, ERR_NO_MEMORY, "out of memory");
	for (size_t i = 0; i < json_array_size(items); i++) {
		r->n_nodes++; // site_round_fini must also free a node that is decoded only in part
		TRY(decode_node(r, json_array_get(items, i), &r->nodes[i], err));
	}
	return 0;
}

static int read_values(struct site_round *r, struct error *err)
{
	struct kube_blocking *api = &r->process->api;
	json_auto_t *map = nullptr;
	TRY(kube_blocking_request(api, "GET", nullptr, &map, err, "/api/v1/namespaces/%s/configmaps/" SITE_OBJECT,
	                          api->namespace));
	r->values = json_loads(kube_answer_text(json_object_get(map, "data"), SITE_KEY), 0, nullptr);
	r->failover = json_loads(kube_answer_text(json_object_get(map, "data"), "failover.json"), 0, nullptr);
	const json_int_t lost_after_s = json_integer_value(json_object_get(r->values, "lost_after_s"));
	if (lost_after_s <= 0)
		return error_set(err, ERR_INVALID, "the ConfigMap " SITE_OBJECT " is damaged; `helm upgrade` restores it");
	r->facts.lost_after_s = (uint64_t)lost_after_s;
	return 0;
}

// A record that cannot be read counts as none, so the nodes that have a manager write it again.
static int read_record(struct site_round *r, struct error *err)
{
	struct kube_blocking *api = &r->process->api;
	struct site_member_facts *f = &r->facts;
	char text[FILE_BYTES_MAX];
	TRY(kube_blocking_request(api, "GET", nullptr, &r->secret, err, "/api/v1/namespaces/%s/secrets/" SITE_OBJECT,
	                          api->namespace));
	if (text_copy(text, sizeof text, kube_answer_text(json_object_get(r->secret, "data"), SITE_KEY)) &&
	    base64_decode(text))
		r->record = json_loads(text, 0, nullptr);
	f->is_claimed = kube_answer_text(r->record, "id")[0] != '\0';
	f->is_published = json_object_get(r->record, "context") != nullptr;
	f->has_reported = has_reported(r, r->own.name);
	f->has_founder = !f->is_published && kube_answer_text(r->record, "founder")[0] != '\0';
	f->is_founding = f->has_founder && strcmp(kube_answer_text(r->record, "founder"), r->own.name) == 0;
	return 0;
}

// ---- this node ----

static bool has_expired(const char *tls_dir)
{
	struct certificate c;
	SCOPED_MEMORY char *text = nullptr;
	return credentials_read_text(tls_dir, "tls.crt", &text, &(struct error){}) == 0 &&
	       certificate_parse(text, &c, nullptr) == 0 && c.until_s <= clock_ms(CLOCK_REALTIME) / 1000;
}

// A node without the site's mark is reset, so a mark that cannot be read must not count as missing.
int site_read_mark(char **ret_id, struct error *err)
{
	*ret_id = nullptr;
	if (access(SITE_FILES "/" POD_SITE_MARK, F_OK) != 0 && errno == ENOENT)
		return 0;
	return credentials_read_text(SITE_FILES, POD_SITE_MARK, ret_id, err);
}

static int read_files(struct site_round *r, struct error *err)
{
	struct site_member_facts *f = &r->facts;
	struct ip_prefix address;
	json_auto_t *site = nullptr;
	SCOPED_MEMORY char *mark = nullptr;
	f->has_files = access(SITE_FILES "/site.json", F_OK) == 0;
	if (!f->has_files)
		return 0;
	TRY(json_read_file(SITE_FILES "/site.json", FILE_BYTES_MAX, &site, err));
	const char *field = json_object_get(site, "address") != nullptr ? "address" : "address6";
	f->has_moved = typed_prefix_parse_any(kube_answer_text(site, field), &address, nullptr) != 0 ||
	               !has_address(&r->own, &address.addr) || strcmp(kube_answer_text(site, "name"), r->own.name) != 0;
	f->is_member = strcmp(kube_answer_text(site, "stage"), "member") == 0;
	f->was_founder = json_is_true(json_object_get(site, "founder"));
	f->has_manager = access(SITE_FILES "/manager.json", F_OK) == 0;
	f->has_left = access(SITE_MANAGER_DATA "/" MANAGER_REMOVED_NOTE, F_OK) == 0;
	const int code = site_read_mark(&mark, err);
	f->is_of_site = mark != nullptr && strcmp(mark, kube_answer_text(r->record, "id")) == 0;
	r->has_expired = has_expired(SITE_FILES "/agent-tls") || has_expired(SITE_FILES "/mux-tls");
	return code;
}

static int import_context(struct site_round *r, struct error *err)
{
	json_t *context = json_object_get(r->record, "context");
	if (context == nullptr || json_equal(context, r->process->imported))
		return 0;
	site_links_close(&r->process->links);
	SCOPED_PTR(free) char *text = json_dumps(context, 0);
	TRY(credentials_write_text(SITE_SCRATCH, "context.json", text != nullptr ? text : "", true, err));
	TRY(site_run_locally(SITE_WORDS("context", "import", "--yes", "-f", SITE_SCRATCH "/context.json"), nullptr, err));
	json_decref(r->process->imported);
	r->process->imported = json_incref(context);
	return 0;
}

// ---- the managers ----

static bool is_denied(const struct cluster_view *view)
{
	for (uint32_t i = 0; i < view->n; i++)
		if (view->items[i].err.code == ERR_DENIED)
			return true;
	return false;
}

// Asks each manager for its view of the cluster. Root's certificate is preferred, because it lasts, and the leader
// needs it to renew the context.
static int ask_managers(struct site_round *r, struct error *err)
{
	char own[IP_ENDPOINT_TEXT_BYTES];
	struct kube_managers managers = {};
	const bool is_root = r->facts.is_of_site && access(SITE_ROOTS_TLS "/tls.crt", F_OK) == 0;
	r->tls_dir = is_root ? SITE_ROOTS_TLS : IMPORTED_TLS;
	if (kube_managers_parse(kube_answer_text(r->record, "managers"), &managers, nullptr) != 0)
		return 0;
	if (r->facts.has_manager && r->facts.is_of_site) // the list may name only managers that have left
		kube_managers_add(&managers, site_node_api(&r->own, own));
	for (; r->view.n < managers.n; r->view.n++)
		memcpy(r->view.items[r->view.n].info.api, managers.items[r->view.n], ENDPOINT_TEXT_BYTES);
	if (!is_root && !r->facts.is_published)
		return 0;
	TRY(site_links_ask(&r->process->links, r->tls_dir, &r->view, err));
	// Root's certificate is refused if this Node was deleted for a while, or if the issuer is new.
	if (cluster_view_leader(&r->view) == nullptr && is_root && is_denied(&r->view))
		site_renew_root(r);
	return 0;
}

static void count_managers(struct site_round *r)
{
	for (uint32_t i = 0; i < r->view.n; i++) {
		struct replica_view *m = &r->view.items[i];
		r->known[i] = (struct site_manager){ .is_own = has_endpoint(&r->own, m->info.api),
			                                 .is_recorded = site_record_lists(r, "managers", m->info.api),
			                                 .is_fenced = site_is_fenced(r, m),
			                                 .has_answered = m->has_answered,
			                                 .has_lost_data = m->has_lost_data,
			                                 .knows_leader = m->reply.leader_id != 0 };
		if (r->known[i].is_fenced)
			cluster_view_ignore(&r->view, m);
	}
	for (uint32_t i = 0; i < r->view.n; i++) {
		const struct replica_view *m = &r->view.items[i];
		r->known[i].is_member = m->is_member;
		r->known[i].has_answered &= m->is_member || (m->reply.stage == STAGE_MEMBER && m->reply.n_replicas > 0);
	}
	const struct replica_view *leader = cluster_view_leader(&r->view);
	if (leader != nullptr) {
		r->facts.has_leader = true;
		r->leads = r->facts.is_of_site && has_endpoint(&r->own, leader->info.api);
		text_copy(r->managers, sizeof r->managers, leader->info.api);
	}
	site_count_managers(r->known, r->view.n, &r->facts);
}

const char *site_own_manager(const struct site_round *r)
{
	for (uint32_t i = 0; i < r->view.n; i++)
		if (r->known[i].is_own && r->known[i].has_answered)
			return r->view.items[i].info.api;
	return "";
}

static bool may_have_manager(const struct site_round *r, const struct site_node *n)
{
	for (uint32_t i = 0; i < r->view.n; i++)
		if (site_awaits_manager(&r->facts, &r->known[i]) && has_endpoint(n, r->view.items[i].info.api))
			return true;
	return !r->facts.is_claimed && strcmp(n->name, r->own.name) != 0;
}

static void count_other_nodes(struct site_round *r)
{
	for (struct site_node *n = r->nodes; n < r->nodes + r->n_nodes; n++) {
		n->is_awaited = may_have_manager(r, n) && !has_reported(r, n->name);
		r->facts.n_other_nodes += n->is_awaited;
		r->facts.n_other_nodes_up += n->is_awaited && n->is_up;
	}
}

static int ask_leader(struct site_round *r, struct error *err)
{
	struct site_member_facts *f = &r->facts;
	struct identity agent = { .role = IDENTITY_AGENT };
	const char *name = r->own.name;
	memcpy(agent.name, name, sizeof agent.name);
	TRY(site_links_follow(&r->process->links, r->managers, err));
	r->client = r->process->links.client;
	TRY(client_query(r->client, query_name(OBJECT_HOST, QUERY_KEY, name, 0), &r->state, err));
	TRY(client_query_more(r->client, query_name(OBJECT_DIP, QUERY_HOST, name, WITH_POLICY), &r->state, err));
	TRY(client_query_more(r->client, query_all(OBJECT_MUX, 0), &r->state, err));
	TRY(client_query_more(r->client, query_all(OBJECT_STANDING, 0), &r->state, err));
	const struct node_info *host = store_lookup_host(&r->state, name);
	const struct standing *standing = store_lookup_standing(&r->state, &agent);
	f->has_host = host != nullptr;
	const bool has_room = r->state.muxes.n < SELECTED_MUXES_MAX;
	f->needs_mux = has_room && access(SITE_FILES "/mux.json", F_OK) != 0 && site_selects_node(r, &r->own);
	f->is_listed = host != nullptr || store_lookup_mux(&r->state, name) != nullptr;
	f->is_removed = standing != nullptr && standing->state == REVOCATION_REMOVED;
	f->is_tenants =
		host != nullptr && strcmp(store_owner(&r->state, &host->addr), SITE_TENANT) == 0 &&
		(ip_addr_is_unspecified(&host->addr6) || strcmp(store_owner(&r->state, &host->addr6), SITE_TENANT) == 0);
	return 0;
}

// ---- all facts ----

// A round that has failed has seen nothing, so the waits begin again.
static void measure_waits(struct site_round *r, bool has_failed)
{
	struct site_process *p = r->process;
	struct site_member_facts *f = &r->facts;
	const uint64_t now_ms = clock_ms(CLOCK_MONOTONIC);
	// Each founder gets the whole time.
	const bool has_new_claim = strcmp(p->site_id, kube_answer_text(r->record, "id")) != 0;
	text_copy(p->site_id, sizeof p->site_id, kube_answer_text(r->record, "id"));
	if (has_failed || !f->is_claimed || !site_may_take_over(f) || f->n_other_nodes_up > 0 || p->unstranded_ms == 0)
		p->unstranded_ms = now_ms;
	if (has_failed || f->is_published || has_new_claim || p->published_ms == 0)
		p->published_ms = now_ms;
	if (has_failed || !f->has_leader || !r->has_expired || p->unexpired_ms == 0)
		p->unexpired_ms = now_ms;
	if (!r->watches_kubelets)
		p->leases = (struct lease_watch){};
	f->expired_s = (now_ms - p->unexpired_ms) / 1000;
	f->stranded_s = (now_ms - p->unstranded_ms) / 1000;
	f->unpublished_s = (now_ms - p->published_ms) / 1000;
}

static int gather_facts(struct site_round *r, struct error *err)
{
	TRY(read_values(r, err));
	TRY(read_own_node(r, err));
	TRY(read_record(r, err));
	TRY(read_files(r, err));
	TRY(import_context(r, err));
	TRY(ask_managers(r, err));
	r->facts.may_serve = r->own.may_serve;
	r->facts.is_set_up = r->process->is_set_up;
	count_managers(r);
	if (r->leads || site_may_take_over(&r->facts))
		TRY(read_all_nodes(r, err));
	count_other_nodes(r);
	site_watch_kubelets(r);
	return r->facts.has_leader ? ask_leader(r, err) : 0;
}

int site_observe(struct site_round *r, struct error *err)
{
	const int code = gather_facts(r, err);
	measure_waits(r, code != 0);
	return code;
}

void site_round_fini(struct site_round *r)
{
	for (uint32_t i = 0; i < r->n_nodes; i++) {
		kube_node_destroy(r->nodes[i].object);
		kube_labels_fini(&r->nodes[i].labels);
	}
	kube_labels_fini(&r->own.labels);
	memory_free(r->nodes);
	kube_node_destroy(r->own.object);
	store_fini(&r->state);
	json_decref(r->failover);
	json_decref(r->record);
	json_decref(r->secret);
	json_decref(r->values);
}
