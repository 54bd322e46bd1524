#include "common/model/vip.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/memory.h"
#include "common/base/scope.h"
#include "common/base/sorted.h"
#include "common/model/fields.h"
#include "common/model/lease.h"
#include "common/model/limits.h"
#include "common/model/replay/old_schemas.h"
#include "common/model/value_text.h"

enum { PROTOCOL_TCP = 6, PROTOCOL_UDP = 17, PROTOCOL_ANY = 255 };

#define INSTANCE_WORD " to "

void vip_config_destroy(struct vip_config *vip)
{
	if (vip == NULL)
		return;
	fields_release(&vip_record, vip);
	fields_release(&vip_announcement_record, &vip->announced);
	memory_free(vip->unknown);
	memory_free(vip);
}

struct vip_config *vip_config_clone(const struct vip_config *vip)
{
	struct vip_config *copy = memory_array(1, sizeof *copy);
	if (copy == NULL)
		return NULL;
	*copy = *vip;
	copy->unknown = memory_copy(vip->unknown, vip->n_unknown);
	const int code = fields_copy_lists(&vip_announcement_record, &copy->announced);
	if (fields_copy_lists(&vip_record, copy) == 0 && code == 0 && copy->unknown != NULL)
		return copy;
	vip_config_destroy(copy);
	return NULL;
}

struct snat_policy snat_policy_default(void)
{
	struct snat_policy p = { 0 };
	fields_set_defaults(&snat_policy_record, &p);
	return p;
}

const char *protocol_name(uint8_t protocol)
{
	const struct field_word *word = field_word_of(protocol_words, protocol);
	return word != NULL ? word->text : NULL;
}

uint8_t protocol_parse(const char *name)
{
	const struct field_word *word = field_word_parse(protocol_words, name);
	// The keys of marks hold this name, and replicas of all versions must read them alike.
	return word != NULL && strcmp(word->text, name) == 0 ? (uint8_t)word->value : 0;
}

const char *probe_type_name(enum probe_type type)
{
	const struct field_word *word = field_word_of(probe_type_words, type);
	return word != NULL ? word->text : "none";
}

static int hex_digit(char c)
{
	static const char digits[] = "0123456789abcdef0123456789ABCDEF";
	const char *at = c != '\0' ? strchr(digits, c) : NULL;
	return at != NULL ? (int)(at - digits) % 16 : -1;
}

int probe_data_decode(const char *text, uint8_t *bytes)
{
	int n = 0;
	for (const char *c = text; *c != '\0'; c++) {
		if (*c < ' ' || *c > '~')
			return -1;
		if (*c != '\\') {
			bytes[n++] = (uint8_t)*c;
			continue;
		}
		switch (*++c) {
		case 'r': bytes[n++] = '\r'; break;
		case 'n': bytes[n++] = '\n'; break;
		case 't': bytes[n++] = '\t'; break;
		case '\\': bytes[n++] = '\\'; break;
		case 'x':
			if (hex_digit(c[1]) < 0 || hex_digit(c[2]) < 0)
				return -1;
			bytes[n++] = (uint8_t)(hex_digit(c[1]) * 16 + hex_digit(c[2]));
			c += 2;
			break;
		default: return -1;
		}
	}
	return n;
}

bool overload_policy_parse(const char *name, enum overload_policy *ret_policy)
{
	const struct field_word *word = field_word_parse(overload_policy_words, name);
	if (word != NULL)
		*ret_policy = (enum overload_policy)word->value;
	return word != NULL;
}

bool endpoint_has_health(const struct endpoint *e, uint32_t schema)
{
	if (e->probe.type != PROBE_NONE || e->n_own_probes > 0)
		return true;
	if (!schema_replays_before(schema, SCHEMA_SERVICES) && endpoint_is_watched(e))
		return true;
	return !schema_replays_before(schema, SCHEMA_SEAMS) && e->protocol == PROTOCOL_TCP && !e->ignores_refusals;
}

uint32_t endpoint_count_backups(const struct endpoint *e)
{
	uint32_t n = 0;
	for (uint32_t i = 0; i < e->n_dips; i++)
		n += e->dips[i].is_backup;
	return n;
}

bool endpoint_is_watched(const struct endpoint *e)
{
	return (e->protocol == PROTOCOL_UDP || e->eject_after != 0) && e->last_port == 0 && e->probe.type == PROBE_NONE &&
	       !e->ignores_refusals;
}

const char *endpoint_ports_format(const struct endpoint *e, char *buf)
{
	if (e->last_port == 0)
		(void)text_format(buf, ENDPOINT_PORTS_BYTES, "%u", e->port);
	else if (e->port == 1 && e->last_port == UINT16_MAX)
		(void)text_copy(buf, ENDPOINT_PORTS_BYTES, "all");
	else
		(void)text_format(buf, ENDPOINT_PORTS_BYTES, "%u-%u", e->port, e->last_port);
	return buf;
}

const char *endpoint_key_format(const struct ip_addr *vip, uint8_t protocol, uint16_t port, char *buf)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *name = protocol_name(protocol);
	(void)text_format(buf, NAME_BYTES, "%s %s %u", ip_addr_format(vip, text), name != NULL ? name : "?", port);
	return buf;
}

const char *health_key_format(const struct ip_addr *vip, uint8_t protocol, uint16_t port, uint16_t instance_port,
                              char *buf)
{
	const size_t n = strlen(endpoint_key_format(vip, protocol, port, buf));
	if (instance_port != 0)
		text_format(buf + n, NAME_BYTES - n, INSTANCE_WORD "%u", instance_port);
	return buf;
}

uint16_t health_key_instance_port(const char *text)
{
	const char *word = strstr(text, INSTANCE_WORD);
	uint64_t port;
	return word != nullptr && text_parse_u64(word + strlen(INSTANCE_WORD), 1, UINT16_MAX, &port) ? (uint16_t)port : 0;
}

int endpoint_key_parse(const char *text, struct ip_addr *ret_vip, uint8_t *ret_protocol, uint16_t *ret_port)
{
	char copy[NAME_BYTES];
	char *rest = NULL;
	uint64_t port;
	if (!text_copy(copy, sizeof copy, text))
		return ERR_INVALID;
	if (health_key_instance_port(copy) != 0)
		*strstr(copy, INSTANCE_WORD) = '\0';
	const char *vip = strtok_r(copy, " ", &rest);
	const char *protocol = strtok_r(NULL, " ", &rest);
	const char *number = strtok_r(NULL, " ", &rest);
	if (vip == NULL || protocol == NULL || number == NULL || strtok_r(NULL, " ", &rest) != NULL)
		return ERR_INVALID;
	uint8_t parsed = protocol_parse(protocol);
	if (ip_addr_parse(vip, ret_vip, NULL) != 0 || parsed == 0 || !text_parse_u64(number, 0, UINT16_MAX, &port) ||
	    (port == 0) != (parsed == PROTOCOL_ANY))
		return ERR_INVALID;
	*ret_protocol = parsed;
	*ret_port = (uint16_t)port;
	return 0;
}

static int compare_endpoint_dips(const void *a, const void *b)
{
	const struct endpoint_dip *x = a;
	const struct endpoint_dip *y = b;
	const int order = ip_addr_compare(&x->dip, &y->dip);
	return order != 0 ? order : (int)x->port - (int)y->port;
}

static int compare_endpoints(const void *a, const void *b)
{
	const struct endpoint *x = a;
	const struct endpoint *y = b;
	return x->protocol != y->protocol ? (int)x->protocol - (int)y->protocol : (int)x->port - (int)y->port;
}

static const char *family_name(const struct ip_addr *a)
{
	return ip_addr_is_v4(a) ? "IPv4" : "IPv6";
}

static int check_dip(const struct vip_config *vip, const struct ip_addr *dip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	const char *problem = ip_addr_problem(dip);
	if (problem != NULL)
		return error_set(err, ERR_INVALID, "%s is not a usable backend address: %s", ip_addr_format(dip, text),
		                 problem);
	if (ip_addr_equal(dip, &vip->vip))
		return error_set(err, ERR_INVALID, "%s is the VIP itself", ip_addr_format(dip, text));
	if (!ip_addr_is_same_family(dip, &vip->vip))
		return error_set(err, ERR_INVALID,
		                 "%s: the DIPs of an %s VIP are %s addresses too; make a second VIP for the other family",
		                 ip_addr_format(dip, text), family_name(&vip->vip), family_name(&vip->vip));
	return 0;
}

// Only protocols with ports have them.
static int check_port(const struct endpoint *e, uint16_t port, struct error *err)
{
	if (e->protocol == PROTOCOL_ANY && port != 0)
		return error_set(err, ERR_INVALID, "must be left out for protocol \"any\", got %u", port);
	if (e->protocol != PROTOCOL_ANY && port == 0)
		return error_set(err, ERR_INVALID, "must be 1 to 65535, got 0 or none");
	return 0;
}

// An address has one weight in the muxes' tables, which is the sum of its instances'. The backends must be sorted.
static int validate_instances(const struct endpoint *e, struct error *err)
{
	uint32_t first = 0;
	uint32_t weight = 0;
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		if (!ip_addr_equal(&d->dip, &e->dips[first].dip)) {
			first = i;
			weight = 0;
		}
		weight += d->weight;
		if (i > first && d[-1].port == d->port)
			return error_set(err, ERR_INVALID, "dips: %s is listed twice", IP_ADDR_TEXT(&d->dip));
		if (i - first >= LIMIT_INSTANCES)
			return error_set(err, ERR_LIMIT, "dips: %s is listed at more than %u ports", IP_ADDR_TEXT(&d->dip),
			                 LIMIT_INSTANCES);
		if (weight > LIMIT_WEIGHT)
			return error_set(err, ERR_LIMIT, "dips: the weights of %s at all its ports add up to more than %u",
			                 IP_ADDR_TEXT(&d->dip), LIMIT_WEIGHT);
	}
	return 0;
}

static int validate_endpoint_dips(const struct vip_config *vip, struct endpoint *e, struct error *err)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		if (check_dip(vip, &d->dip, err) != 0)
			return error_prefix(err, "dips[%u].dip: ", i);
		if (e->last_port != 0 && d->port != 0)
			return error_set(
				err, ERR_INVALID,
				"dips[%u].port: must be left out with \"ports\", got %u; the backend gets the port that the "
				"client asked for",
				i, d->port);
		if (e->last_port == 0 && check_port(e, d->port, err) != 0)
			return error_prefix(err, "dips[%u].port: ", i);
		if (e->as_is && e->last_port == 0 && d->port != e->port)
			return error_set(err, ERR_INVALID,
			                 "dips[%u].port: must be %u or left out, because \"as_is\" translates nothing; got %u", i,
			                 e->port, d->port);
		if (d->is_backup && vip->stays_at_holder)
			return error_set(err, ERR_INVALID,
			                 "dips[%u].%s: cannot be combined with `serve: holder`, whose other servers stand by "
			                 "anyway; name the first choice in \"prefer\"",
			                 i, d->priority != 0 ? "priority" : "backup");
	}
	if (e->n_dips > 0)
		qsort(e->dips, e->n_dips, sizeof *e->dips, compare_endpoint_dips);
	return validate_instances(e, err);
}

// Ports are leased in whole ranges, so that each number must fit them.
static int validate_snat_policy(const struct snat_policy *p, struct error *err)
{
	if (!lease_range_is_valid(0, p->range_size))
		return error_set(err, ERR_INVALID, "snat.range_size: must be a power of two from %u to %u, got %u",
		                 SNAT_UNIT_PORTS, SNAT_RANGE_PORTS_MAX, p->range_size);
	if (p->first_port % p->range_size != 0)
		return error_set(err, ERR_INVALID,
		                 "snat.first_port: must be at least 1024 and a multiple of range_size %u, got %u",
		                 p->range_size, p->first_port);
	uint32_t most = 65536u - p->first_port;
	if (p->max_ports_per_dip < p->range_size)
		return error_set(err, ERR_INVALID, "snat.max_ports_per_dip: must be %u (range_size) to 65536, got %u",
		                 p->range_size, p->max_ports_per_dip);
	if (p->prealloc_ports > p->max_ports_per_dip || p->prealloc_ports > most)
		return error_set(
			err, ERR_INVALID,
			"snat.prealloc_ports: must be at most %u (max_ports_per_dip, and what is above first_port), got %u",
			p->max_ports_per_dip < most ? p->max_ports_per_dip : most, p->prealloc_ports);
	return 0;
}

static int validate_snat(struct vip_config *vip, struct error *err)
{
	for (uint32_t i = 0; i < vip->n_snat_dips; i++)
		if (check_dip(vip, &vip->snat_dips[i], err) != 0)
			return error_prefix(err, "snat.dips[%u]: ", i);
	if (vip->n_snat_dips > 0)
		qsort(vip->snat_dips, vip->n_snat_dips, sizeof *vip->snat_dips, ip_addr_compare_items);
	for (uint32_t i = 1; i < vip->n_snat_dips; i++) {
		char text[IP_ADDR_TEXT_BYTES];
		if (ip_addr_equal(&vip->snat_dips[i - 1], &vip->snat_dips[i]))
			return error_set(err, ERR_INVALID, "snat.dips: %s is listed twice",
			                 ip_addr_format(&vip->snat_dips[i], text));
	}
	return vip->n_snat_dips > 0 ? validate_snat_policy(&vip->snat, err) : 0;
}

static int validate_http(const struct probe *p, struct error *err)
{
	size_t n = strlen(p->path);
	for (size_t i = 0; i < n; i++)
		if (p->path[i] <= ' ' || p->path[i] > '~')
			return error_set(err, ERR_INVALID, "probe.path: character %zu is not allowed in a URL, got \"%s\"", i + 1,
			                 p->path);
	if (p->path[0] != '/')
		return error_set(err, ERR_INVALID, "probe.path: must begin with \"/\", got \"%s\"", p->path);
	if (p->expect_min < 100 || p->expect_max > 599 || p->expect_min > p->expect_max)
		return error_set(err, ERR_INVALID, "probe.expect: must be like \"200-399\", between 100 and 599, got %u-%u",
		                 p->expect_min, p->expect_max);
	return 0;
}

static int validate_probe_data(const struct probe *p, const char *field, const char *text, struct error *err)
{
	uint8_t bytes[PROBE_SEND_BYTES];
	if (text[0] != '\0' && p->type != PROBE_UDP)
		return error_set(err, ERR_INVALID, "probe.%s: belongs to probes of type \"udp\", got type \"%s\"", field,
		                 probe_type_name(p->type));
	if (probe_data_decode(text, bytes) < 0)
		return error_set(
			err, ERR_INVALID,
			"probe.%s: must be printable ASCII, with the escapes \\xNN, \\r, \\n, \\t and \\\\, got \"%.60s\"", field,
			text);
	return 0;
}

static int validate_probe_names(const struct probe *p, struct error *err)
{
	const bool is_grpc = p->type == PROBE_GRPC || p->type == PROBE_GRPCS;
	const bool has_name =
		p->type == PROBE_DNS || p->type == PROBE_TLS || p->type == PROBE_HTTP || p->type == PROBE_HTTPS || is_grpc;
	if (p->name[0] != '\0' && !has_name)
		return error_set(err, ERR_INVALID,
		                 "probe.name: belongs to probes of type \"dns\", \"tls\", \"http\", \"https\", \"grpc\" or "
		                 "\"grpcs\", got type \"%s\"",
		                 probe_type_name(p->type));
	if (p->name[0] != '\0' && !text_is_host_name(p->name))
		return error_set(
			err, ERR_INVALID,
			"probe.name: must be labels of 1 to 63 characters from A-Z a-z 0-9 _ -, with dots between them, got \"%s\"",
			p->name);
	if (p->service[0] != '\0' && !is_grpc)
		return error_set(err, ERR_INVALID,
		                 "probe.service: belongs to probes of type \"grpc\" or \"grpcs\", got type \"%s\"",
		                 probe_type_name(p->type));
	for (const char *c = p->service; *c != '\0'; c++)
		if (*c <= ' ' || *c > '~')
			return error_set(err, ERR_INVALID, "probe.service: must be printable ASCII without spaces, got \"%s\"",
			                 p->service);
	return 0;
}

static int validate_probe(const struct endpoint *e, const struct probe *p, struct error *err)
{
	if (p->type == PROBE_NONE)
		return 0;
	if ((p->type == PROBE_HTTP || p->type == PROBE_HTTPS) && validate_http(p, err) != 0)
		return ERR_INVALID;
	if (validate_probe_data(p, "send", p->send, err) != 0 ||
	    validate_probe_data(p, "expect_data", p->expect_data, err) != 0 || validate_probe_names(p, err) != 0)
		return ERR_INVALID;
	if (e->last_port != 0 && p->port == 0)
		return error_set(err, ERR_INVALID, "probe.port: must be given for an endpoint with \"ports\"");
	const bool fits_udp = e->protocol == PROTOCOL_UDP && probe_type_is_udp(p->type);
	if (e->protocol != PROTOCOL_TCP && !fits_udp && p->port == 0)
		return error_set(err, ERR_INVALID, "probe.port: must be given for an endpoint that is not TCP");
	if (p->timeout_ms > p->interval_ms)
		return error_set(err, ERR_INVALID, "probe.timeout_ms: must be 1 to %u (interval_ms), got %u", p->interval_ms,
		                 p->timeout_ms);
	return 0;
}

int endpoint_set_own_probe(struct endpoint *e, struct endpoint_dip *d, const struct probe *probe, struct error *err)
{
	uint32_t i = 0;
	while (i < e->n_own_probes && !fields_equal(&probe_record, &e->own_probes[i], probe))
		i++;
	if (i == LIMIT_OWN_PROBES)
		return error_set(err, ERR_LIMIT, "probe: the backends of a VIP have at most %u different ones",
		                 LIMIT_OWN_PROBES);
	if (i == e->n_own_probes) {
		struct probe *probes = memory_resize(e->own_probes, i + 1, sizeof *probes);
		if (probes == nullptr)
			return error_set(err, ERR_NO_MEMORY, "out of memory");
		e->own_probes = probes;
		probes[e->n_own_probes++] = *probe;
	}
	d->own_probe = (uint8_t)(i + 1);
	return 0;
}

static int validate_own_probes(const struct endpoint *e, struct error *err)
{
	for (uint32_t i = 0; i < e->n_dips; i++) {
		const struct endpoint_dip *d = &e->dips[i];
		if (d->own_probe > e->n_own_probes)
			return error_set(err, ERR_INVALID, "dips[%u].probe: is missing", i);
		if (d->own_probe == 0 || !endpoint_is_probed(e, d))
			continue;
		if (fields_check(&probe_record, endpoint_probe_of(e, d), err) != 0)
			return error_prefix(err, "dips[%u].probe.", i);
		if (validate_probe(e, endpoint_probe_of(e, d), err) != 0)
			return error_prefix(err, "dips[%u].", i);
	}
	return 0;
}

// Renumbers the probes of sorted backends, and drops the unused ones, so that equal endpoints have equal lists.
static int sort_own_probes(struct endpoint *e, struct error *err)
{
	if (e->n_own_probes == 0)
		return 0;
	SCOPED_MEMORY struct probe *unsorted = TAKE(e->own_probes);
	e->n_own_probes = 0;
	for (struct endpoint_dip *d = e->dips; d < e->dips + e->n_dips; d++)
		if (d->own_probe != 0)
			TRY(endpoint_set_own_probe(e, d, &unsorted[d->own_probe - 1], err));
	return 0;
}

static int validate_balance(const struct vip_config *vip, const struct endpoint *e, struct error *err)
{
	if (e->affinity_timeout_s != 0 && e->affinity == AFFINITY_NONE)
		return error_set(err, ERR_INVALID, "affinity_timeout_s: needs `affinity: client`");
	if (e->protocol != PROTOCOL_TCP && (e->max_connections | e->max_client_connections) != 0)
		return error_set(err, ERR_INVALID, "%s: needs protocol \"tcp\", because only connections can be counted",
		                 e->max_connections != 0 ? "max_connections" : "max_client_connections");
	if (e->balance != BALANCE_LOAD)
		return 0;
	if (e->protocol != PROTOCOL_TCP)
		return error_set(err, ERR_INVALID,
		                 "balance: \"load\" needs protocol \"tcp\", because only connections can be counted");
	if (e->affinity != AFFINITY_NONE)
		return error_set(err, ERR_INVALID,
		                 "balance: \"load\" cannot be combined with \"affinity\", which keeps a client at one backend");
	if (vip->stays_at_holder)
		return error_set(
			err, ERR_INVALID,
			"balance: \"load\" cannot be combined with `serve: holder`, which keeps all clients at one server");
	return 0;
}

// Of endpoints that are sorted.
static int validate_ranges(const struct vip_config *vip, struct error *err)
{
	char ports[ENDPOINT_PORTS_BYTES];
	uint32_t n = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		const struct endpoint *next = e + 1;
		if (e->last_port == 0)
			continue;
		if (++n > LIMIT_RANGES_PER_VIP)
			return error_set(err, ERR_LIMIT, "endpoints: at most %u with a range of ports", LIMIT_RANGES_PER_VIP);
		if (i + 1 < vip->n_endpoints && next->protocol == e->protocol && next->port <= e->last_port)
			return error_set(err, ERR_INVALID, "endpoints: %s port %u of \"%s\" is among the ports of \"%s\" (%s)",
			                 protocol_name(e->protocol), next->port, next->name, e->name,
			                 endpoint_ports_format(e, ports));
		if (vip->n_snat_dips > 0 && e->port <= vip->snat.first_port && e->last_port == UINT16_MAX)
			return error_set(
				err, ERR_INVALID,
				"snat: endpoint \"%s\" (%s) leaves no port to lease; narrow it, or use another VIP for snat", e->name,
				endpoint_ports_format(e, ports));
	}
	return 0;
}

static int validate_endpoints(struct vip_config *vip, struct error *err)
{
	uint64_t n_dips = vip->n_snat_dips;
	uint64_t n_access = vip->vm.n_access;
	uint32_t n_own_probes = 0;
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		if (e->last_port != 0 && (e->protocol == PROTOCOL_ANY || e->last_port < e->port))
			return error_set(err, ERR_INVALID,
			                 "endpoints[%u].ports: must be an ascending range of \"tcp\" or \"udp\", got %s %u-%u", i,
			                 protocol_name(e->protocol), e->port, e->last_port);
		if (check_port(e, e->port, err) != 0)
			return error_prefix(err, "endpoints[%u].port: ", i);
		if (e->eject_after != 0 && (e->protocol != PROTOCOL_TCP || !endpoint_is_watched(e)))
			return error_set(
				err, ERR_INVALID,
				"endpoints[%u].eject_after: needs a single \"tcp\" port, without a probe or \"passive_health\": false",
				i);
		if (validate_own_probes(e, err) != 0 || validate_endpoint_dips(vip, e, err) != 0 ||
		    sort_own_probes(e, err) != 0 || validate_probe(e, &e->probe, err) != 0 ||
		    validate_balance(vip, e, err) != 0 || access_rules_validate(e->access, e->n_access, &vip->vip, err) != 0)
			return error_prefix(err, "endpoints[%u].", i);
		n_dips += e->n_dips;
		n_access += e->n_access;
		n_own_probes += e->n_own_probes;
	}
	if (n_own_probes > LIMIT_OWN_PROBES)
		return error_set(err, ERR_LIMIT, "endpoints: the backends of a VIP have at most %u different probes, got %u",
		                 LIMIT_OWN_PROBES, n_own_probes);
	if (n_access > LIMIT_ACCESS_RULES_PER_VIP)
		return error_set(err, ERR_LIMIT, "endpoints: at most %u prefixes in \"allow\" and \"deny\" of a VIP, got %llu",
		                 LIMIT_ACCESS_RULES_PER_VIP, (unsigned long long)n_access);
	if (n_dips > LIMIT_DIPS_PER_VIP)
		return error_set(err, ERR_LIMIT, "endpoints: at most %u DIPs in all lists of a VIP together, got %llu",
		                 LIMIT_DIPS_PER_VIP, (unsigned long long)n_dips);
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		for (uint32_t j = i + 1; j < vip->n_endpoints; j++)
			if (strcmp(vip->endpoints[i].name, vip->endpoints[j].name) == 0)
				return error_set(err, ERR_INVALID, "endpoints[%u].name: \"%s\" is also the name of endpoints[%u]", j,
				                 vip->endpoints[j].name, i);
	if (vip->n_endpoints > 0)
		qsort(vip->endpoints, vip->n_endpoints, sizeof *vip->endpoints, compare_endpoints);
	for (uint32_t i = 1; i < vip->n_endpoints; i++)
		if (compare_endpoints(&vip->endpoints[i - 1], &vip->endpoints[i]) == 0)
			return error_set(err, ERR_INVALID, "endpoints: %s port %u is defined twice (\"%s\" and \"%s\")",
			                 protocol_name(vip->endpoints[i].protocol), vip->endpoints[i].port,
			                 vip->endpoints[i - 1].name, vip->endpoints[i].name);
	return validate_ranges(vip, err);
}

static const char *field_of_muxes(const struct vip_config *vip)
{
	if (vip->n_endpoints > 0)
		return "endpoints";
	if (vip_limits_are_set(&vip->limits))
		return "limits";
	if (vip->weight != 0)
		return "weight";
	return vip->on_overload != OVERLOAD_POLICE ? "on_overload" : NULL;
}

static int validate_vm_prefix(const struct vip_config *vip, struct error *err)
{
	char text[IP_PREFIX_TEXT_BYTES];
	char dip[IP_ADDR_TEXT_BYTES];
	const struct ip_prefix prefix = vip_config_prefix(vip);
	if (ip_addr_is_v4(&vip->vip) || !vip->vm.as_is)
		return error_set(err, ERR_INVALID, "vm.prefix_length: needs an IPv6 VIP and \"as_is\": true");
	if (!ip_prefix_is_clean(&prefix))
		return error_set(err, ERR_INVALID, "vip: %s has bits beyond its length", ip_prefix_format(&prefix, text));
	if (ip_prefix_contains(&prefix, &vip->vm.dip))
		return error_set(err, ERR_INVALID, "vm.dip: must be outside of %s, got %s", ip_prefix_format(&prefix, text),
		                 ip_addr_format(&vip->vm.dip, dip));
	if (vip->n_endpoints > 0)
		return error_set(err, ERR_INVALID, "endpoints: a prefix cannot have any; use a VIP of one address for them");
	return 0;
}

static int validate_vm_dhcp(const struct vip_config *vip, struct error *err)
{
	if (!vip->vm.as_is)
		return error_set(err, ERR_INVALID, "vm.dhcp: needs \"as_is\": true");
	if (vip->vm.prefix_bits != 0)
		return error_set(err, ERR_INVALID, "vm.dhcp: a lease has one address, so configure a prefix in the VM");
	if (vip->network[0] != '\0')
		return error_set(err, ERR_INVALID,
		                 "vm.dhcp: the VM would lose its address in network \"%s\"; give it a second NIC for the VIP",
		                 vip->network);
	return 0;
}

static int validate_vm(struct vip_config *vip, struct error *err)
{
	if (vip->n_snat_dips > 0)
		return error_set(err, ERR_INVALID,
		                 "vm: cannot be combined with \"snat\", since the VM has all ports that could be leased");
	if (check_dip(vip, &vip->vm.dip, err) != 0)
		return error_prefix(err, "vm.dip: ");
	if (access_rules_validate(vip->vm.access, vip->vm.n_access, &vip->vip, err) != 0)
		return error_prefix(err, "vm.");
	for (uint32_t i = 0; i < vip->vm.n_open; i++)
		if (traffic_validate(&vip->vm.open[i].traffic, err) != 0)
			return error_prefix(err, "vm.open[%u].", i);
	if (vip->refuses_other_ports)
		return error_set(err, ERR_INVALID,
		                 "when_no_endpoint: cannot be combined with \"vm\", which gets those packets");
	if (vip->vm.is_direct && field_of_muxes(vip) != NULL)
		return error_set(err, ERR_INVALID, "%s: needs a mux, and with vm.direct no mux sees the VIP's packets",
		                 field_of_muxes(vip));
	if (vip->vm.by_dhcp)
		return validate_vm_dhcp(vip, err);
	return vip->vm.prefix_bits != 0 ? validate_vm_prefix(vip, err) : 0;
}

bool vip_name_is_valid(const char *text)
{
	return strlen(text) < VIP_NAME_BYTES && label_is_word(text) && text[strspn(text, "0123456789._-/")] != '\0';
}

bool vip_is_unplaced(const struct vip_config *vip)
{
	return (vip->pool[0] != '\0' || vip->is_private) &&
	       (ip_addr_is_v4(&vip->vip) ? ip_addr_to_v4(&vip->vip) == 0 : ip_addr_is_unspecified(&vip->vip));
}

static int validate_naming(struct vip_config *vip, struct error *err)
{
	const bool has_pool = vip->pool[0] != '\0';
	if (vip->name[0] != '\0' && !vip_name_is_valid(vip->name))
		return error_set(err, ERR_INVALID, "name: " LABEL_WORD_RULE " with at least one letter, got \"%s\"", vip->name);
	if (vip->owner[0] != '\0' && !label_is_word(vip->owner))
		return error_set(err, ERR_INVALID, "owner: " LABEL_WORD_RULE ", got \"%s\"", vip->owner);
	if (has_pool && !text_is_name(vip->pool))
		return error_set(err, ERR_INVALID, "pool: must be the name of a pool, got \"%s\"", vip->pool);
	if (has_pool && vip->name[0] == '\0')
		return error_set(err, ERR_INVALID, "name: is missing; a VIP keeps its address in a pool by its name");
	if (has_pool && vip->vm.prefix_bits != 0)
		return error_set(err, ERR_INVALID,
		                 "vm.prefix_length: a pool gives single addresses; set \"vip\", and omit \"pool\"");
	return labels_validate(vip->labels, vip->n_labels, err);
}

static void settle_probe(struct probe *p)
{
	if (p->type == PROBE_NONE)
		*p = (struct probe){};
	if (p->type == PROBE_HTTP || p->type == PROBE_HTTPS)
		return;
	memset(p->path, 0, sizeof p->path);
	p->expect_min = p->expect_max = 0;
}

// The first two priorities are stored as the previous release knows them.
static void settle_priority(struct endpoint_dip *d)
{
	d->is_backup = endpoint_dip_priority(d) > 1;
	if (d->priority <= 2)
		d->priority = 0;
}

// What is not set becomes its default, and what has no meaning 0.
static void settle(struct vip_config *vip)
{
	if (vip->drain_s == 0)
		vip->drain_s = DRAIN_DEFAULT_S;
	if (vip->n_snat_dips == 0) {
		vip->snat = (struct snat_policy){ 0 };
	} else if (vip->snat.range_size == 0) {
		const bool as_is = vip->snat.as_is;
		vip->snat = snat_policy_default();
		vip->snat.as_is = as_is;
	}
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		struct endpoint *e = &vip->endpoints[i];
		if (e->last_port == e->port)
			e->last_port = 0;
		for (uint32_t k = 0; e->as_is && e->last_port == 0 && k < e->n_dips; k++)
			if (e->dips[k].port == 0)
				e->dips[k].port = e->port;
		for (uint32_t k = 0; k < e->n_dips; k++)
			settle_priority(&e->dips[k]);
		settle_probe(&e->probe);
		for (uint32_t k = 0; k < e->n_own_probes; k++)
			settle_probe(&e->own_probes[k]);
	}
}

// Security groups guard a private VIP, and nothing outside its network can reach it.
static int validate_private(const struct vip_config *vip, struct error *err)
{
	if (vip->network[0] == '\0')
		return error_set(err, ERR_INVALID, "in: is missing; a private VIP needs a network");
	if (vip->pool[0] != '\0')
		return error_set(err, ERR_INVALID, "pool: a private VIP takes its address from its network; omit \"pool\"");
	if (vip_is_unplaced(vip) && vip->name[0] == '\0')
		return error_set(err, ERR_INVALID, "name: is missing; a private VIP keeps an allocated address by its name");
	if (vip->n_snat_dips > 0 || fields_are_set(&vip_vm_record, &vip->vm))
		return error_set(err, ERR_INVALID, "%s: a private VIP cannot lead out of its network; use a public VIP",
		                 vip->n_snat_dips > 0 ? "snat" : "vm");
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (vip->endpoints[i].n_access > 0)
			return error_set(
				err, ERR_INVALID,
				"endpoints[%u]: a private VIP takes no \"allow\" or \"deny\"; give its VMs security groups", i);
	return 0;
}

int vip_config_validate(struct vip_config *vip, struct error *err)
{
	char text[IP_ADDR_TEXT_BYTES];
	settle(vip);
	int code = vip_limits_validate(&vip->limits, err);
	if (code == 0)
		code = fields_check(&vip_record, vip, err);
	if (code == 0)
		code = validate_naming(vip, err);
	if (code == 0 && vip->is_private)
		code = validate_private(vip, err);
	if (code != 0)
		return code;
	const char *problem = vip_is_unplaced(vip) ? NULL : ip_addr_problem(&vip->vip);
	if (problem != NULL)
		return error_set(err, ERR_INVALID, "vip: %s is not a usable service address: %s",
		                 ip_addr_format(&vip->vip, text), problem);
	const bool has_vm = fields_are_set(&vip_vm_record, &vip->vm);
	if (vip->n_endpoints == 0 && vip->n_snat_dips == 0 && !has_vm && !vip->is_reserved)
		return error_set(err, ERR_INVALID,
		                 "endpoints: must contain at least one endpoint, unless snat.dips does or there is a \"vm\"");
	if (vip->announce == ANNOUNCE_SEGMENT && vip->vm.prefix_bits != 0)
		return error_set(err, ERR_INVALID, "announce: must be \"bgp\" for a VIP with a whole prefix");
	if (vip->when_all_down == ALL_DOWN_WITHDRAW && (has_vm || vip->n_snat_dips > 0))
		return error_set(
			err, ERR_INVALID,
			"when_all_down: \"withdraw\" would cut the outbound connections of \"%s\"; use another VIP for those",
			has_vm ? "vm" : "snat");
	if (vip->stays_at_holder && (has_vm || vip->n_snat_dips > 0))
		return error_set(
			err, ERR_INVALID,
			"serve: \"holder\" cannot be combined with \"%s\", whose packets must reach other servers; use "
			"another VIP for that",
			has_vm ? "vm" : "snat");
	if (vip->preferred[0] != '\0' && !text_is_name(vip->preferred))
		return error_set(err, ERR_INVALID, "prefer: must be the name of a server, got \"%s\"", vip->preferred);
	if (vip->preferred[0] != '\0' && !vip->stays_at_holder)
		return error_set(err, ERR_INVALID, "prefer: needs `serve: holder`, because otherwise all servers serve");
	if (vip->sync_group[0] != '\0' && !text_is_name(vip->sync_group))
		return error_set(err, ERR_INVALID, "sync_group: must be a name, got \"%s\"", vip->sync_group);
	if (vip->sync_group[0] != '\0' && !vip->stays_at_holder)
		return error_set(err, ERR_INVALID, "sync_group: needs `serve: holder`, because otherwise all servers serve");
	if (vip->has_manual_failback && vip->stays_at_holder)
		return error_set(err, ERR_INVALID,
		                 "failback: cannot be combined with `serve: holder`, which fails back only with \"prefer\"");
	bool has_as_is = false;
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		has_as_is |= vip->endpoints[i].as_is;
	if (vip->assigns_address && !has_as_is)
		return error_set(err, ERR_INVALID, "assign_address: needs an endpoint with `as_is`, which delivers to the VIP");
	code = validate_endpoints(vip, err);
	if (code == 0 && has_vm)
		code = validate_vm(vip, err);
	return code != 0 ? code : validate_snat(vip, err);
}

bool vip_config_equal(const struct vip_config *a, const struct vip_config *b)
{
	return fields_equal(&vip_record, a, b) && a->n_unknown == b->n_unknown &&
	       (a->n_unknown == 0 || memcmp(a->unknown, b->unknown, a->n_unknown) == 0);
}

// Half of its limit at most: a DIP that has done nothing yet is not near the end of what it may have.
uint32_t vip_config_prealloc_ports(const struct vip_config *vip)
{
	const struct snat_policy *p = &vip->snat;
	if (!p->prealloc_grows || vip->n_snat_dips == 0)
		return p->prealloc_ports;
	uint32_t n_ports = (65536u - p->first_port) / SNAT_PREALLOC_SHARE / vip->n_snat_dips;
	if (p->as_is) // a DIP may be in hundreds of these lists, and no other VIP helps when this one is full
		return n_ports < p->prealloc_ports ? n_ports : p->prealloc_ports;
	if (n_ports > SNAT_PREALLOC_PORTS_MAX)
		n_ports = SNAT_PREALLOC_PORTS_MAX;
	if (n_ports > p->max_ports_per_dip / 2)
		n_ports = p->max_ports_per_dip / 2;
	return n_ports > p->prealloc_ports ? n_ports : p->prealloc_ports;
}

const struct endpoint_dip *endpoint_lookup_dip(const struct endpoint *e, const struct ip_addr *dip)
{
	const struct endpoint_dip *d = sorted_lookup(dip, e->dips, e->n_dips, sizeof *e->dips, ip_addr_compare_items);
	while (d != nullptr && d > e->dips && ip_addr_equal(&d[-1].dip, dip))
		d--;
	return d;
}

const struct endpoint_dip *endpoint_lookup_backend(const struct endpoint *e, const struct ip_addr *dip, uint16_t port)
{
	const struct endpoint_dip key = { .dip = *dip, .port = port };
	return sorted_lookup(&key, e->dips, e->n_dips, sizeof key, compare_endpoint_dips);
}

const struct endpoint_dip *endpoint_lookup_counterpart(const struct endpoint *other, const struct endpoint *e,
                                                       const struct endpoint_dip *d)
{
	if (other == e)
		return d;
	const struct endpoint_dip *first = other != nullptr ? endpoint_lookup_dip(other, &d->dip) : nullptr;
	if (first == nullptr || (!endpoint_dip_is_instance(other, first) && !endpoint_dip_is_instance(e, d)))
		return first;
	return endpoint_lookup_backend(other, &d->dip, d->port);
}

bool vip_config_has_dip(const struct vip_config *vip, const struct ip_addr *dip)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++)
		if (endpoint_lookup_dip(&vip->endpoints[i], dip) != NULL)
			return true;
	if (sorted_lookup(dip, vip->snat_dips, vip->n_snat_dips, sizeof *dip, ip_addr_compare_items) != NULL)
		return true;
	return vip_config_has_vm(vip) && ip_addr_equal(&vip->vm.dip, dip);
}

struct ip_prefix vip_config_prefix(const struct vip_config *vip)
{
	const uint8_t width = ip_addr_is_v4(&vip->vip) ? 32 : 128;
	return (struct ip_prefix){ .addr = vip->vip, .bits = vip->vm.prefix_bits != 0 ? vip->vm.prefix_bits : width };
}

bool vip_config_is_fastpath_vm(const struct vip_config *vip)
{
	return vip_config_has_vm(vip) && !vip->avoids_fastpath && vip->n_endpoints == 0 &&
	       !vip_limits_are_set(&vip->limits);
}

const struct endpoint *vip_config_lookup_endpoint(const struct vip_config *vip, uint8_t protocol, uint16_t port)
{
	const struct endpoint key = { .protocol = protocol, .port = port };
	return sorted_lookup(&key, vip->endpoints, vip->n_endpoints, sizeof key, compare_endpoints);
}

const struct endpoint *vip_config_match_endpoint(const struct vip_config *vip, uint8_t protocol, uint16_t port)
{
	for (uint32_t i = 0; i < vip->n_endpoints; i++) {
		const struct endpoint *e = &vip->endpoints[i];
		if (e->protocol == protocol && port >= e->port && port <= endpoint_last_port(e))
			return e;
	}
	return NULL;
}

bool vip_config_has_access_lists(const struct vip_config *vip)
{
	for (uint32_t i = 0; vip != NULL && i < vip->n_endpoints; i++)
		if (vip->endpoints[i].n_access > 0)
			return true;
	return vip != NULL && vip->vm.n_access > 0;
}
