#include "manager/clients/kubernetes/decode/annotations.h"

#include <strings.h>

#include "common/base/hash.h"
#include "common/base/list_reader.h"
#include "common/base/scope.h"
#include "common/model/typed_addr.h"
#include "manager/clients/kubernetes/decode/option_value.h"
#include "manager/clients/kubernetes/decode/reader.h"

#define KUBE_VIP "kube-vip"
#define KUBE_VIP_ADDRESSES "kube-vip.io/loadbalancerIPs"
#define KUBE_VIP_HOST "kube-vip.io/vipHost"
#define KUBE_VIP_EGRESS "kube-vip.io/egress"
#define ALIASES_MAX 3
#define METALLB(name) "metallb.io/" name, "metallb.universe.tf/" name

static const struct form {
	const char *expected; // for the four options that choose the address
	const char *aliases[ALIASES_MAX]; // the keys of other load balancers. The first one that is set counts
} forms[KUBE_OPTIONS] = {
	[KUBE_OPTION_POOL] = { .expected = "the name of a pool", .aliases = { METALLB("address-pool") } },
	[KUBE_OPTION_ADDRESSES] = { .expected = "at most one unicast address for each of the Service's ipFamilies",
	                            .aliases = { METALLB("loadBalancerIPs"), KUBE_VIP_ADDRESSES } },
	[KUBE_OPTION_SHARE] = { .expected = "1 to 62 of A-Z a-z 0-9 . _ -, beginning with a letter or digit, or NAMESPACE/ "
	                                    "and that",
	                        .aliases = { METALLB("allow-shared-ip") } },
	[KUBE_OPTION_SHARE_WITH] = { .expected = "a list of namespaces like \"shop, team-*\", of at most 255 characters" },
	[KUBE_OPTION_EGRESS] = { .aliases = { KUBE_VIP_EGRESS } },
};

// kube-vip takes 0.0.0.0 and :: for any address, which it gets by DHCP.
static bool request_address(struct kube_service *s, const char *text, bool is_of_kube_vip)
{
	struct ip_addr addr;
	if (is_of_kube_vip && (strcmp(text, "0.0.0.0") == 0 || strcmp(text, "::") == 0))
		return true;
	if (typed_addr_parse(text, &addr, nullptr) != 0 || !ip_addr_is_usable(&addr) ||
	    !kube_service_has_family(s, kube_family_of(&addr)))
		return false;
	struct ip_addr *requested = &s->options.addresses[kube_family_of(&addr)];
	if (ip_addr_is_unspecified(requested))
		*requested = addr;
	return ip_addr_equal(requested, &addr);
}

static bool parse_share(struct kube_service *s, const char *text)
{
	struct kube_options *o = &s->options;
	char namespace[NAME_BYTES] = "";
	const char *slash = strchr(text, '/');
	const char *key = slash != nullptr ? slash + 1 : text;
	if (slash != nullptr &&
	    !(text_format(namespace, sizeof namespace, "%.*s", (int)(slash - text), text) && text_is_name(namespace)))
		return false;
	if (!text_is_name(key) || !text_copy(o->share, sizeof o->share, key))
		return false;
	if (strcmp(namespace, s->meta.namespace) != 0)
		memcpy(o->share_namespace, namespace, sizeof namespace);
	return true;
}

// The key becomes a part of a VIP's name, but MetalLB accepts any text.
static bool permit_sharing(struct kube_options *o, const char *key)
{
	o->is_share_optional = true;
	if (text_is_name(key) && text_copy(o->share, sizeof o->share, key))
		return true;
	return text_format(o->share, sizeof o->share, "%016llx", (unsigned long long)hash_bytes(key, strlen(key), 0));
}

static bool parse_share_with(struct kube_options *o, const char *text)
{
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (!kube_pattern_is_valid(l.item))
			return false;
	return text_copy(o->share_with, sizeof o->share_with, text);
}

static bool parse_choice(struct kube_service *s, enum kube_option option, const char *key, const char *text)
{
	struct kube_options *o = &s->options;
	if (option == KUBE_OPTION_POOL)
		return text_is_name(text) && text_copy(o->pool, sizeof o->pool, text);
	if (option == KUBE_OPTION_SHARE)
		return strcmp(key, kube_option_name(option)) == 0 ? parse_share(s, text) : permit_sharing(o, text);
	if (option == KUBE_OPTION_SHARE_WITH)
		return parse_share_with(o, text);
	for (struct list_reader l = { .rest = text }; list_next(&l);)
		if (!request_address(s, l.item, strcmp(key, KUBE_VIP_ADDRESSES) == 0))
			return false;
	return true;
}

// Appends a name to `texts`, where the names follow each other. The first byte of `texts` stays 0, and stands for an
// empty name.
static int store_name(struct kube_options *o, enum kube_option option, const char *text, struct error *err)
{
	size_t at = 1;
	while (at < sizeof o->texts && o->texts[at] != '\0')
		at += strlen(o->texts + at) + 1;
	if (!text_copy(o->texts + at, sizeof o->texts - at, text))
		return error_set(err, ERR_LIMIT, "must be shorter");
	o->values[option] = text[0] != '\0' ? at : 0;
	return 0;
}

static int parse_option(struct kube_service *s, enum kube_option option, const char *key, const char *text,
                        struct error *err)
{
	struct kube_options *o = &s->options;
	if (forms[option].expected != nullptr) {
		if (parse_choice(s, option, key, text))
			return 0;
		return error_set(err, ERR_INVALID, "must be %s, but is \"%.100s\"", forms[option].expected, text);
	}
	const struct kube_option_row row = kube_option_row(option);
	TRY(kube_option_parse(&row, text, &o->values[option], err));
	if (kube_option_has_text(&row))
		TRY(store_name(o, option, text, err));
	o->is_set[option] = kube_option_has_text(&row) || strcasecmp(text, "default") != 0;
	return 0;
}

static void read_option(const json_t *annotations, const char *key, enum kube_option option, struct kube_service *s,
                        struct kube_problems *problems)
{
	const char *text = json_string_value(json_object_get(annotations, key));
	struct error err;
	if (text == nullptr || parse_option(s, option, key, text, &err) == 0)
		return;
	s->options.is_unclear[option] = true;
	kube_problems_add(problems, "InvalidAnnotation", "%s %s", key, err.text);
}

// Returns the option that one of Ananta's own keys names, or KUBE_OPTIONS.
static enum kube_option option_of_key(const char *key)
{
	if (strncmp(key, KUBE_OPTION_DOMAIN "/", sizeof KUBE_OPTION_DOMAIN) != 0)
		return KUBE_OPTIONS;
	const enum kube_option option = kube_option_lookup(key + sizeof KUBE_OPTION_DOMAIN);
	return kube_option_row(option).is_annotation ? option : KUBE_OPTIONS;
}

// Returns the option that a key in our domain or MetalLB's names, or KUBE_OPTIONS.
static enum kube_option find_option(const char *name)
{
	for (enum kube_option o = 0; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		const char *alias = forms[o].aliases[0];
		if (row.is_annotation && strcasecmp(name, row.key + sizeof KUBE_OPTION_DOMAIN) == 0)
			return o;
		if (alias != nullptr && strcmp(name, strchr(alias, '/') + 1) == 0)
			return o;
	}
	return KUBE_OPTIONS;
}

// Returns true if one name may be a misspelling of the other. Swapped letters count as two mistakes, which text_is_like
// does not allow in a short name.
static bool is_likely_typo(const char *a, const char *b)
{
	return text_is_like(a, b) || (a[strspn(a, b)] == '\0' && b[strspn(b, a)] == '\0');
}

// Marks each missing option that this key may stand for. Returns the first, or KUBE_OPTIONS.
static enum kube_option mark_meant(const json_t *annotations, const char *name, struct kube_options *options)
{
	const enum kube_option exact = find_option(name);
	enum kube_option first = KUBE_OPTIONS;
	for (enum kube_option o = 0; o < KUBE_OPTIONS; o++) {
		const struct kube_option_row row = kube_option_row(o);
		if (!row.is_annotation || json_object_get(annotations, row.key) != nullptr)
			continue;
		const bool is_meant =
			exact != KUBE_OPTIONS ? o == exact : is_likely_typo(name, row.key + sizeof KUBE_OPTION_DOMAIN);
		options->is_unclear[o] |= is_meant;
		if (is_meant && first == KUBE_OPTIONS)
			first = o;
	}
	return first;
}

bool kube_annotation_is_read(const char *key)
{
	for (enum kube_option o = 0; o < KUBE_OPTION_FIELDS; o++)
		for (size_t i = 0; i < ALIASES_MAX && forms[o].aliases[i] != nullptr; i++)
			if (strcmp(key, forms[o].aliases[i]) == 0)
				return true;
	return option_of_key(key) != KUBE_OPTIONS;
}

static bool is_in_wrong_domain(const char *domain, const char *name)
{
	const bool is_metallb = strcmp(domain, "metallb.io") == 0 || strcmp(domain, "metallb.universe.tf") == 0;
	return (is_metallb || text_is_like(domain, KUBE_OPTION_DOMAIN)) && find_option(name) != KUBE_OPTIONS;
}

static void check_key(const json_t *annotations, const char *key, struct kube_options *options,
                      struct kube_problems *problems)
{
	char domain[NAME_BYTES];
	const char *slash = strchr(key, '/');
	if (slash == nullptr || !text_format(domain, sizeof domain, "%.*s", (int)(slash - key), key))
		return;
	const bool is_ours = strcmp(domain, KUBE_OPTION_DOMAIN) == 0;
	if (kube_annotation_is_read(key) || (!is_ours && !is_in_wrong_domain(domain, slash + 1)))
		return;
	const char *reason = kube_option_row(kube_option_lookup(slash + 1)).reason;
	if (reason != nullptr) {
		kube_problems_add(problems, "UnknownAnnotation", "the annotation %s has no effect, because %s", key, reason);
		return;
	}
	const struct kube_option_row meant = kube_option_row(mark_meant(annotations, slash + 1, options));
	if (meant.is_annotation)
		kube_problems_add(problems, "UnknownAnnotation", "the annotation %s is unknown; you may mean %s", key,
		                  meant.key);
	else if (is_ours)
		kube_problems_add(problems, "UnknownAnnotation", "the annotation %s is unknown, and has no effect", key);
}

// Returns the key that sets an option. Ananta's own key wins. An empty alias counts as not set, as it does in the load
// balancer that defines the alias.
static const char *choose_key(const json_t *annotations, const struct kube_options *options, enum kube_option option)
{
	const char *own = kube_option_name(option);
	const char *const *aliases = forms[option].aliases;
	for (size_t i = 0; json_object_get(annotations, own) == nullptr && i < ALIASES_MAX && aliases[i] != nullptr; i++)
		if (json_string_length(json_object_get(annotations, aliases[i])) > 0 &&
		    (options->is_of_kube_vip || strncmp(aliases[i], KUBE_VIP, strlen(KUBE_VIP)) != 0))
			return aliases[i];
	return own;
}

const char *kube_annotation_in_force(const json_t *annotations, const struct kube_service *s, enum kube_option option)
{
	const char *key = choose_key(annotations, &s->options, option);
	return json_object_get(annotations, key) != nullptr ? key : nullptr;
}

bool kube_annotation_is_overruled(const json_t *annotations, const struct kube_service *s, const char *key)
{
	for (enum kube_option o = 0; o < KUBE_OPTION_FIELDS; o++) {
		const json_t *in_force = json_object_get(annotations, choose_key(annotations, &s->options, o));
		for (size_t i = 0; i < ALIASES_MAX && forms[o].aliases[i] != nullptr; i++)
			if (strcmp(key, forms[o].aliases[i]) == 0)
				return in_force != nullptr && !json_equal(in_force, json_object_get(annotations, key));
	}
	return false;
}

// Returns true if kube-vip's annotation overrides spec.loadBalancerIP, as it does in kube-vip. But the field still
// counts if the Service has that address, so that the Service does not move.
static bool is_superseded(const struct kube_service *s, const char *key, const char *load_balancer_ip)
{
	struct ip_addr addr;
	const bool is_in_use = s->n_ingress > 0 && typed_addr_parse(load_balancer_ip, &addr, nullptr) == 0 &&
	                       ip_addr_equal(&addr, &s->ingress[0].addr);
	return strcmp(key, KUBE_VIP_ADDRESSES) == 0 && !is_in_use;
}

static void read_load_balancer_ip(const json_t *annotations, const char *text, bool is_of_kube_vip,
                                  struct kube_service *s, struct kube_problems *problems)
{
	const char *key = choose_key(annotations, &s->options, KUBE_OPTION_ADDRESSES);
	if (text[0] == '\0' || is_superseded(s, key, text) || request_address(s, text, is_of_kube_vip))
		return;
	s->options.is_unclear[KUBE_OPTION_ADDRESSES] = true;
	kube_problems_add(problems, "InvalidAddress",
	                  "spec.loadBalancerIP must be a unicast address of the Service's ipFamilies that does not "
	                  "contradict %s, but is \"%.100s\"",
	                  key, text);
}

static void read_last_addresses(const json_t *annotations, struct kube_service *s)
{
	const char *text = json_string_value(json_object_get(annotations, KUBE_LAST_ADDRESSES));
	struct ip_addr addr;
	s->has_last_addrs = text != nullptr;
	for (struct list_reader l = { .rest = text }; text != nullptr && list_next(&l);)
		if (typed_addr_parse(l.item, &addr, nullptr) == 0)
			s->last_addrs[kube_family_of(&addr)] = addr;
}

void kube_annotations_decode(json_t *annotations, const char *load_balancer_ip, struct kube_service *s,
                             struct kube_problems *problems)
{
	struct kube_options *options = &s->options;
	const bool names_address = json_object_get(annotations, KUBE_VIP_ADDRESSES) != nullptr ||
	                           json_object_get(annotations, KUBE_VIP_HOST) != nullptr;
	// A Service that Ananta has served without these annotations must not move because of stale ones.
	const bool may_follow = s->came_from_kube_vip || !s->condition.is_present;
	options->is_of_kube_vip = may_follow && (names_address || json_object_get(annotations, KUBE_VIP_EGRESS) != nullptr);
	for (enum kube_option o = 0; o < KUBE_OPTION_FIELDS; o++)
		read_option(annotations, choose_key(annotations, options, o), o, s, problems);
	for (void *i = json_object_iter(annotations); i != nullptr; i = json_object_iter_next(annotations, i)) {
		const enum kube_option o = option_of_key(json_object_iter_key(i));
		if (o >= KUBE_OPTION_FIELDS && o < KUBE_OPTIONS)
			read_option(annotations, json_object_iter_key(i), o, s, problems);
	}
	const bool is_of_kube_vip = options->is_of_kube_vip && names_address;
	read_load_balancer_ip(annotations, load_balancer_ip, is_of_kube_vip, s, problems);
	read_last_addresses(annotations, s);
	// kube-vip has no keys: it lets all Services share that request the same address.
	if (is_of_kube_vip && options->share[0] == '\0' && !ip_addr_is_unspecified(&options->addresses[s->families[0]]))
		permit_sharing(options, KUBE_VIP);
	for (void *i = json_object_iter(annotations); i != nullptr; i = json_object_iter_next(annotations, i))
		check_key(annotations, json_object_iter_key(i), &s->options, problems);
}
