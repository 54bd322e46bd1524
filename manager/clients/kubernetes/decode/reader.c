#include "manager/clients/kubernetes/decode/reader.h"

#include "common/base/memory.h"
#include "common/model/typed_addr.h"
#include "common/packet/headers.h"

void kube_read_fail(struct kube_reader *r, const char *key)
{
	if (r->err.code == ERR_OK)
		(void)error_set(&r->err, ERR_MALFORMED, "%s has an unexpected value", key);
}

static json_t *member_of(struct kube_reader *r, const json_t *parent, const char *key)
{
	json_t *value = json_object_get(parent, key);
	if (parent != nullptr && !json_is_object(parent))
		kube_read_fail(r, key);
	return json_is_null(value) ? nullptr : value;
}

json_t *kube_read(struct kube_reader *r, const json_t *parent, const char *key, json_type type)
{
	json_t *value = member_of(r, parent, key);
	if (value == nullptr || json_typeof(value) == type)
		return value;
	kube_read_fail(r, key);
	return nullptr;
}

const char *kube_read_text(struct kube_reader *r, const json_t *parent, const char *key)
{
	const json_t *value = kube_read(r, parent, key, JSON_STRING);
	return value != nullptr ? json_string_value(value) : "";
}

void kube_read_into(struct kube_reader *r, const json_t *parent, const char *key, char *buf, size_t size)
{
	if (!text_copy(buf, size, kube_read_text(r, parent, key)))
		kube_read_fail(r, key);
}

bool kube_read_is(struct kube_reader *r, const json_t *parent, const char *key, const char *text)
{
	return strcmp(kube_read_text(r, parent, key), text) == 0;
}

const char *kube_read_item(struct kube_reader *r, const json_t *texts, size_t i)
{
	const char *text = json_string_value(json_array_get(texts, i));
	if (text == nullptr && i < json_array_size(texts))
		kube_read_fail(r, "a list of strings");
	return text != nullptr ? text : "";
}

bool kube_read_flag(struct kube_reader *r, const json_t *parent, const char *key, bool by_default)
{
	const json_t *value = member_of(r, parent, key);
	if (json_is_boolean(value))
		return json_is_true(value);
	if (value != nullptr)
		kube_read_fail(r, key);
	return by_default;
}

uint16_t kube_read_port(struct kube_reader *r, const json_t *parent, const char *key)
{
	const json_int_t port = json_integer_value(kube_read(r, parent, key, JSON_INTEGER));
	return port > 0 && port <= UINT16_MAX ? (uint16_t)port : 0; // the API server does not check a slice's ports
}

const json_t *kube_read_condition(struct kube_reader *r, const json_t *status, const char *type)
{
	const json_t *conditions = kube_read(r, status, "conditions", JSON_ARRAY);
	for (size_t i = 0; i < json_array_size(conditions); i++)
		if (kube_read_is(r, json_array_get(conditions, i), "type", type))
			return json_array_get(conditions, i);
	return nullptr;
}

void *kube_read_allocate(struct kube_reader *r, size_t n, size_t size)
{
	void *items = memory_array(n, size);
	if (items == nullptr)
		(void)error_set(&r->err, ERR_NO_MEMORY, "out of memory");
	return items;
}

char *kube_read_copy(struct kube_reader *r, const char *text)
{
	const size_t size = strlen(text) + 1;
	char *copy = kube_read_allocate(r, size, 1);
	return copy != nullptr ? memcpy(copy, text, size) : nullptr;
}

struct kube_port *kube_read_ports(struct kube_reader *r, const json_t *parent, uint32_t *ret_n)
{
	const json_t *list = kube_read(r, parent, "ports", JSON_ARRAY);
	struct kube_port *ports = kube_read_allocate(r, json_array_size(list), sizeof *ports);
	*ret_n = ports != nullptr ? (uint32_t)json_array_size(list) : 0;
	for (uint32_t i = 0; i < *ret_n; i++) {
		const json_t *item = json_array_get(list, i);
		const char *protocol = kube_read_text(r, item, "protocol");
		kube_read_into(r, item, "name", ports[i].name, sizeof ports[i].name);
		if (protocol[0] == '\0' || strcmp(protocol, "TCP") == 0)
			ports[i].protocol = IP_PROTO_TCP;
		else if (strcmp(protocol, "UDP") == 0)
			ports[i].protocol = IP_PROTO_UDP;
		ports[i].port = kube_read_port(r, item, "port");
		ports[i].node_port = kube_read_port(r, item, "nodePort");
	}
	return ports;
}

bool kube_prefix_parse(const char *text, struct ip_prefix *ret_prefix)
{
	if (typed_prefix_parse_any(text, ret_prefix, nullptr) != 0)
		return false;
	for (unsigned bit = ret_prefix->bits + (ip_addr_is_v4(&ret_prefix->addr) ? 96u : 0); bit < 128; bit++)
		ret_prefix->addr.bytes[bit / 8] &= (uint8_t) ~(0x80u >> bit % 8);
	return true;
}
