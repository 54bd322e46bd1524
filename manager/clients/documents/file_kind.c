#include "manager/clients/documents/file_kind.h"

#include <ctype.h>
#include <fnmatch.h>
#include <string.h>
#include <strings.h>

#include "common/base/text.h"
#include "common/model/fields.h"
#include "common/model/settings.h"
#include "manager/clients/documents/yaml_tree.h"

#define WORD_BYTES 16 // longer than any key below
#define VAULT "$ANSIBLE_VAULT;"

// Keys that hint at a VIP or group wherever they stand.
static const char *const hint_keys[] = { "vip", "vips", "tenant",    "endpoints", "dips",
	                                     "dip", "snat", "direction", nullptr };

// Keys at the top of a document, beside the groups of the settings.
static const char *const top_keys[] = { "vip",    "vips",  "tenant",   "endpoints", "group",
	                                    "groups", "rules", "settings", nullptr };

// The first key within "networks", in the settings or in a list of networks.
static const char *const network_keys[] = { "prefixes", "locators", "resolvers", "snat_to_open", "network", "tenant",
	                                        "subnets",  "dns",      "routes",    "outside",      nullptr };

// Keys at the top of a play of Ansible.
static const char *const play_keys[] = { "hosts", "import_playbook", "ansible.builtin.import_playbook", nullptr };

// Files that may quote a document without being one.
static const char *const quoting_names[] = { "README*", "*.md", "*.markdown", "*.rst", "*.adoc",   "*.html", "*.pdf",
	                                         "*.sh",    "*.py", "*.ps1",      "*.mk",  "Makefile", nullptr };

// Returns the key's bit in a bit set of `keys`, or 0 if the key is not among them.
static uint32_t bit_of(const char *const *keys, const char *key)
{
	for (uint32_t i = 0; keys[i] != nullptr; i++)
		if (strcasecmp(keys[i], key) == 0)
			return 1u << i;
	return 0;
}

// ---- YAML ----

struct signs {
	uint32_t hints; // bits of hint_keys
	bool has_keys;
	bool has_top_key;
	bool is_play;
	bool is_after_hosts; // the settings have "hosts" too, with "prefixes" inside
	bool is_after_networks; // Docker Compose has "networks" too
	bool is_after_pools; // the values of Helm charts have "pools" too
	bool has_pool;
	bool has_addresses;
	bool has_expr; // Prometheus' rules have "groups" at the top, too
};

static bool is_top_key(const char *key)
{
	for (uint32_t i = 0; i < settings_record.n_fields; i++)
		if (settings_record.fields[i].group != nullptr && strcasecmp(settings_record.fields[i].group, key) == 0)
			return true;
	return bit_of(top_keys, key) != 0 || text_is_like(key, "tenant") || text_is_like(key, "endpoints");
}

// Returns false once the file is a document for certain.
static bool note_key(const char *key, bool is_top, void *user)
{
	struct signs *s = user;
	s->hints |= bit_of(hint_keys, key);
	s->has_keys = true;
	const bool is_hosts = is_top && strcasecmp(key, "hosts") == 0;
	const bool is_networks = is_top && strcasecmp(key, "networks") == 0;
	if (is_top)
		s->has_top_key |= !is_hosts && !is_networks && is_top_key(key);
	else if (s->is_after_hosts)
		s->has_top_key |= strcasecmp(key, "prefixes") == 0;
	else if (s->is_after_networks)
		s->has_top_key |= bit_of(network_keys, key) != 0;
	s->has_pool |= is_top && strcmp(key, "pool") == 0;
	s->has_addresses |= is_top && strcmp(key, "addresses") == 0;
	s->has_top_key |= (s->has_pool && s->has_addresses) || (s->is_after_pools && !is_top && strcmp(key, "pool") == 0);
	s->is_after_pools = is_top && strcmp(key, "pools") == 0;
	s->is_after_hosts = is_hosts;
	s->is_after_networks = is_networks;
	s->is_play = s->is_play || (is_top && bit_of(play_keys, key) != 0);
	s->has_expr = s->has_expr || strcmp(key, "expr") == 0;
	return !s->has_top_key || s->hints == 0;
}

// Classifies YAML that has no keys. An empty file may be a document that was cut off, and Ansible's vault may hide a
// document. Other text counts as a document that lacks its colons.
static enum file_kind kind_without_keys(const char *text, size_t n)
{
	struct error err = {};
	json_auto_t *root = nullptr;
	if (yaml_tree_read(text, n, &root, &err) != 0)
		return FILE_DOUBTFUL;
	const bool is_doubtful = json_array_size(root) > 0 ||
	                         (json_is_string(root) && strncmp(json_string_value(root), VAULT, strlen(VAULT)) == 0);
	return is_doubtful ? FILE_DOUBTFUL : FILE_DOCUMENT;
}

enum file_kind file_kind_of_yaml(const char *text, size_t n)
{
	struct signs s = {};
	const int code = yaml_tree_visit_keys(text, n, note_key, &s);
	if (code == ERR_LIMIT && (!s.has_top_key || s.has_expr)) // the unread rest may hold documents
		return FILE_DOUBTFUL;
	if (code != 0)
		return FILE_DOCUMENT;
	if (!s.has_keys)
		return kind_without_keys(text, n);
	if (s.hints == 0 && s.has_expr)
		return FILE_FOREIGN;
	if (s.has_top_key)
		return FILE_DOCUMENT;
	if (s.is_play || s.hints == 0)
		return FILE_FOREIGN;
	return __builtin_popcount(s.hints) > 1 ? FILE_DOCUMENT : FILE_DOUBTFUL;
}

// ---- other files ----

// Returns true if a word of hint_keys is followed by a colon. Zero bytes are skipped, which turns UTF-16 into ASCII.
static bool has_hint_key(const char *bytes, size_t n)
{
	char word[WORD_BYTES] = "";
	size_t length = 0;
	bool is_in_word = false;
	for (size_t i = 0; i < n; i++) {
		const unsigned char c = (unsigned char)bytes[i];
		if (c == '\0')
			continue;
		if (c == ':' && bit_of(hint_keys, word) != 0)
			return true;
		const bool is_letter = isalnum(c) || c == '_';
		if (is_letter ? !is_in_word : strchr("\"' \t", c) == nullptr)
			length = 0;
		if (is_letter && length + 1 < sizeof word)
			word[length++] = (char)c;
		word[length] = '\0';
		is_in_word = is_letter;
	}
	return false;
}

// Returns true if the first line that is not a comment opens a JSON object, or begins with a word of hint_keys.
static bool begins_as_document(const char *bytes, size_t n)
{
	bool is_comment = false;
	for (size_t i = 0; i < n; i++) {
		const unsigned char c = (unsigned char)bytes[i];
		is_comment = c == '#' || (is_comment && c != '\n');
		if (is_comment || c <= ' ' || c > '~' || c == '-' || c == '[')
			continue;
		size_t end = i;
		while (end < n && islower((unsigned char)bytes[end]))
			end++;
		return c == '{' || (end < n && has_hint_key(bytes + i, end + 1 - i));
	}
	return false;
}

static bool may_quote(const char *name, const char *bytes, size_t n)
{
	for (uint32_t i = 0; quoting_names[i] != nullptr; i++)
		if (fnmatch(quoting_names[i], name, FNM_CASEFOLD) == 0)
			return true;
	return n >= 2 && bytes[0] == '#' && bytes[1] == '!';
}

// Returns true for names like "shop.json.gz" or "shop.yml.gpg", which reveal a compressed or encrypted document.
static bool is_wrapped(const char *name)
{
	return strcasestr(name, ".json.") != nullptr || strcasestr(name, ".yaml.") != nullptr ||
	       strcasestr(name, ".yml.") != nullptr;
}

enum file_kind file_kind_of_other(const char *name, const char *bytes, size_t n)
{
	const bool may_be = may_quote(name, bytes, n) ? begins_as_document(bytes, n) && has_hint_key(bytes, n)
	                                              : is_wrapped(name) || has_hint_key(bytes, n);
	return may_be ? FILE_DOUBTFUL : FILE_FOREIGN;
}
