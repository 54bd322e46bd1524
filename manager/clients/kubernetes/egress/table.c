#include "manager/clients/kubernetes/egress/table.h"

#include <errno.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

#include "common/base/memory.h"
#include "common/io/os/child.h"
#include "common/io/os/log.h"
#include "common/io/os/scoped.h"
#include "common/model/value_text.h"
#include "manager/clients/kubernetes/egress/netfilter.h"

enum { NFT_TIMEOUT_MS = 30000, LISTING_BYTES_MAX = 16 << 20 };

// The sets are anonymous. Nobody can change those, so a hash of the rules covers them.
static void print_family(FILE *to, const struct egress_plan *plan, enum kube_family family)
{
	const char *ip = family == KUBE_IPV4 ? "ip" : "ip6";
	uint32_t n = 0;
	for (uint32_t i = 0; i < plan->n_exempt; i++) {
		if (kube_family_of(&plan->exempt[i].addr) != family)
			continue;
		if (n++ == 0)
			fprintf(to, "%s daddr {\n", ip);
		fprintf(to, "%s,\n", IP_PREFIX_TEXT(&plan->exempt[i]));
	}
	fputs(n > 0 ? "} return\n" : "", to);
	n = 0;
	for (uint32_t i = 0; i < plan->n_rules; i++) {
		if (kube_family_of(&plan->rules[i].pod) != family)
			continue;
		if (n++ == 0)
			fprintf(to, "snat %s to %s saddr map {\n", ip, ip);
		fprintf(to, "%s : ", IP_ADDR_TEXT(&plan->rules[i].pod));
		fprintf(to, "%s,\n", IP_ADDR_TEXT(&plan->rules[i].source));
	}
	fputs(n > 0 ? "}\n" : "", to);
}

// Prints the rule that refuses closed UDP ports. `family` is that of the Services' addresses, or KUBE_FAMILIES for node
// ports.
static void print_closed(FILE *to, const struct egress_plan *plan, unsigned family)
{
	static const char *const keys[] = { "ip daddr . udp dport", "ip6 daddr . udp dport", "udp dport" };
	uint32_t n = 0;
	for (const struct egress_closed_port *c = plan->closed; c < plan->closed + plan->n_closed; c++) {
		if ((ip_addr_is_unspecified(&c->addr) ? KUBE_FAMILIES : kube_family_of(&c->addr)) != family)
			continue;
		if (n++ == 0)
			fprintf(to, "ct state new ct status & dnat == 0 %s {\n", keys[family]);
		if (family != KUBE_FAMILIES)
			fprintf(to, "%s . ", IP_ADDR_TEXT(&c->addr));
		fprintf(to, "%u,\n", c->port);
	}
	fputs(n > 0 ? "} reject\n" : "", to);
}

// These chains come after kube-proxy's translation and before its filters. So even an outdated rule refuses no packet
// that kube-proxy sends to a pod.
static void print_refusals(FILE *to, const struct egress_plan *plan)
{
	fputs("table inet " EGRESS_TABLE " {\nchain input {\ntype filter hook input priority -120\n", to);
	print_closed(to, plan, KUBE_FAMILIES);
	fputs("}\nchain forward {\ntype filter hook forward priority -120\n", to);
	print_closed(to, plan, KUBE_IPV4);
	print_closed(to, plan, KUBE_IPV6);
	fputs("}\n}\n", to);
}

// Host ports and Services are translated at priority -100, so they win.
static void print_redirects(FILE *to, const struct egress_redirects *redirects, const char *hook)
{
	fprintf(to, "table inet " EGRESS_TABLE " {\nchain %s {\ntype nat hook %s priority -50\n", hook, hook);
	for (const struct egress_redirect *r = redirects->items; r < redirects->items + redirects->n; r++) {
		const char *ip = ip_addr_is_v4(&r->addr) ? "ip" : "ip6";
		fprintf(to, "%s daddr %s tcp dport %u dnat %s to %s\n", ip, IP_ADDR_TEXT(&r->addr), r->port, ip,
		        IP_ENDPOINT_TEXT(&r->addr, (uint16_t)r->target));
	}
	fputs("}\n}\n", to);
}

// Network plugins and kube-proxy masquerade at priority 100, and the first translation wins. A connection whose
// destination was translated goes to a Service.
static void print_script(FILE *to, const struct egress_plan *plan)
{
	fprintf(to, "add table inet %s\ndelete table inet %s\n", EGRESS_TABLE, EGRESS_TABLE);
	if (plan->n_closed > 0)
		print_refusals(to, plan);
	if (plan->redirects.n > 0) {
		print_redirects(to, &plan->redirects, "prerouting");
		print_redirects(to, &plan->redirects, "output");
	}
	if (plan->n_rules == 0)
		return;
	fputs("table inet " EGRESS_TABLE " {\n"
	      "chain postrouting {\n"
	      "type nat hook postrouting priority 90\n"
	      "ct status dnat return\n"
	      "meta l4proto != { 1, 6, 17, 58 } return\n" // ICMP, TCP, UDP and ICMPv6. Names would need /etc/protocols
	      "ip daddr 224.0.0.0/3 return\n"
	      "ip6 daddr { fe80::/10, ff00::/8 } return\n",
	      to);
	print_family(to, plan, KUBE_IPV4);
	print_family(to, plan, KUBE_IPV6);
	fputs("}\n}\n", to);
}

// Runs nft. The caller frees its output in *ret_text, unless `ret_text` is NULL.
static int run_nft(const char *option, const char *operand, size_t max_bytes, char **ret_text, struct error *err)
{
	struct child_output out = {};
	const int code =
		child_run((const char *[]){ "nft", option, operand, nullptr }, max_bytes, NFT_TIMEOUT_MS, &out, err);
	SCOPED_MEMORY char *text = out.text;
	if (code != 0)
		return error_prefix(err, "nftables: ");
	if (out.status != 0)
		return error_set(err, ERR_IO, "nft failed: %.*s", (int)strcspn(out.complaint, "\n"), out.complaint);
	if (ret_text != nullptr)
		*ret_text = TAKE(text);
	return 0;
}

static int load_plan(const struct egress_plan *plan, struct error *err)
{
	SCOPED_FD int fd = memfd_create(EGRESS_TABLE, 0); // nft inherits it
	SCOPED_PTR(fclose) FILE *script = fd >= 0 ? fdopen(fd, "w") : nullptr;
	if (script == nullptr)
		return error_set(err, ERR_IO, "cannot write the rules: %s", strerror(errno));
	char path[32];
	text_format(path, sizeof path, "/proc/self/fd/%d", fd_take(&fd)); // the stream owns the descriptor now
	print_script(script, plan);
	if (fflush(script) != 0 || ferror(script))
		return error_set(err, ERR_IO, "cannot write the rules: %s", strerror(errno));
	return run_nft("--file", path, ERROR_TEXT_BYTES, nullptr, err);
}

// Finds each "POD : SOURCE" in nft's listing.
static int read_rules(char *listing, struct egress_plan *plan, struct error *err)
{
	const char *before[2] = { "", "" };
	uint32_t capacity = 0;
	for (const char *word; (word = strsep(&listing, " ,\t\n")) != nullptr; before[0] = before[1], before[1] = word) {
		struct egress_rule rule;
		if (strcmp(before[1], ":") != 0 || ip_addr_parse(before[0], &rule.pod, nullptr) != 0 ||
		    ip_addr_parse(word, &rule.source, nullptr) != 0)
			continue;
		struct egress_rule *rules = memory_grow(plan->rules, plan->n_rules, &capacity, sizeof *rules);
		if (rules == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		plan->rules = rules;
		rules[plan->n_rules++] = rule;
	}
	return 0;
}

int egress_table_init(struct egress_table *t, struct error *err)
{
	SCOPED_MEMORY char *listing = nullptr;
	*t = (struct egress_table){};
	TRY(netfilter_hash_table(&t->hash, err));
	TRY(run_nft(t->hash != 0 ? "list table inet " EGRESS_TABLE : "--version", nullptr, LISTING_BYTES_MAX, &listing,
	            err));
	const int code = read_rules(listing, &t->plan, err);
	if (code != 0)
		egress_table_fini(t);
	return code;
}

void egress_table_fini(struct egress_table *t)
{
	egress_plan_fini(&t->plan);
}

int egress_table_write(struct egress_table *t, struct egress_plan *plan, struct error *err)
{
	TRY(load_plan(plan, err));
	TRY(netfilter_hash_table(&t->hash, err));
	struct error problem;
	if (netfilter_forget_flows(&t->plan, plan, &problem) != 0)
		log_warn("egress-flows-kept", "text=\"%s\"", problem.text);
	egress_plan_fini(&t->plan);
	t->plan = TAKE(*plan);
	t->is_written = true;
	return 0;
}

// The last condition catches a flush between a write and its hash.
bool egress_table_is_intact(const struct egress_table *t)
{
	uint64_t hash = 0;
	return t->is_written && netfilter_hash_table(&hash, nullptr) == 0 && hash == t->hash &&
	       (hash != 0) == (t->plan.n_rules + t->plan.n_closed + t->plan.redirects.n > 0);
}
