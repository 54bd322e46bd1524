// One row for each field of what operators write (VIPs, the cluster's settings) and of the other objects and messages.
//
// What a field needs everywhere follows from its row: messages and the replicated state (common/wire/pb_fields.h), equality, copying;
// and of what operators write also JSON in both directions (common/io/json/fields_json.h), range, default and
// docs/reference/vip-document.md.
// To add a field: its member in the struct, the same name in proto/ananta.proto, and a row: in fields.c for what operators write,
// in object.c for other objects, in common/wire/records.c for messages.
// Then print the page: build/release/bin/test-manager-vip-document --print > docs/reference/vip-document.md
#pragma once

#include <stddef.h>
#include <stdint.h>

#include "common/base/error.h"
#include "common/base/text.h"

enum field_type {
	FIELD_NUMBER, // unsigned, of 1, 2, 4 or 8 bytes
	FIELD_WORD, // a number that documents write as one of `words`; with a `unit`, also any from `least` to `most`
	FIELD_FLAG, // bool
	FIELD_NOT, // bool that is true where documents say false
	FIELD_NAME, // char[NAME_BYTES], as text_is_name has it
	FIELD_TEXT, // char[]
	FIELD_ADDR, // struct ip_addr; unspecified: not set, unless it is required
	FIELD_PREFIX, // struct optional_prefix
	FIELD_BYTES, // uint8_t[]
	FIELD_RANGE, // two uint16_t, the least and the most: "200-399"; the first of `words`, if it has any, stands for all
	FIELD_BLOCK, // a struct with rows of its own; all 0: it is not there
	FIELD_LIST, // a pointer to structs with rows of their own
	FIELD_ADDRS, // a pointer to struct ip_addr
	FIELD_ALLOW, // a pointer to struct access_rule: those that allow
	FIELD_DENY, // the same member: those that do not
	FIELD_ARRAY, // structs within the struct, which has room for `most`
	FIELD_UNKNOWN, // struct unknown_fields: what only programs of a later version know
	FIELD_OWN, // common/wire has functions for it
};

struct field_word {
	const char *text; // NULL ends the list
	uint64_t value;
};

struct field {
	const char *name; // in documents; NULL: in none
	const char *member; // its name in proto/ananta.proto; NULL: the message has it in another way
	enum field_type type;
	bool is_required;
	// Cannot stand beside the examples of the other rows: the document with all examples leaves it out.
	bool is_alternative;
	bool is_shown; // documents that are printed have it also when it says nothing
	// Messages with less than `least` or more than `most` are refused when they are read, since nothing could be done with it; so are
	// those without it, if it is a block.
	bool is_closed;
	bool grows; // a list whose number has its capacity behind it
	// An empty text means the default, and a prefix may lack its length, since users have stored such documents.
	bool is_lenient;
	uint8_t feature; // if the previous release lacks it: its row in schema_features.h, or FEATURE_IGNORABLE
	uint16_t count; // of lists: the offset of their number, a uint32_t
	uint16_t offset;
	uint16_t size; // of the member; of lists of an element
	// Of numbers, also of those that words and lists stand for. Where no document has the field, a number above `most` (0: any) is read as
	// `standard`, and of a list the first ones are read. A number may be 0 in spite of `least` where the default is 0, and then
	// is not set; documents cannot say that, unless `zero` says what it means.
	uint64_t least;
	uint64_t most;
	uint64_t standard; // the default
	const char *unit; // of a list one of its elements: "DIP"
	const char *example; // as JSON
	const char *text; // for people, in one line
	const char *group; // documents have it in an object of this name, with its neighbours
	const char *zero;
	const char *otherwise; // what holds without it, where `standard` does not say it
	const char *if_null; // a warning for a null, which makes the object wider or more public than a value would
	const struct field_word *words;
	const struct record *record; // of blocks and of the elements of lists
	const struct pb_codec *codec; // of FIELD_OWN
	void (*release)(void *member); // likewise: frees what it has, and may be called again; NULL: it has nothing
	bool (*is_replaced)(const void *object); // documents that are printed have another row in its place; NULL: never
};

// The rows of a struct.
struct record {
	const char *name; // for sentences: "a probe"
	const struct field *fields;
	uint32_t n_fields;
	// After a document was read, with a bit for each row that it had: sets defaults that depend on other fields, and refuses what does
	// not belong together. ERR_INVALID, with a sentence that begins with the field. NULL: nothing to do.
	int (*complete)(void *object, uint64_t given, struct error *err);
};

struct listed_name {
	char name[NAME_BYTES]; // padded with zeros
};

extern const struct record vip_record; // struct vip_config, without `unknown` and `announced`
extern const struct record endpoint_record;
extern const struct record endpoint_dip_record;
extern const struct record probe_record;
extern const struct record vip_limits_record;
extern const struct record vip_vm_record;
extern const struct record snat_policy_record;
extern const struct record settings_record; // struct cluster_settings
extern const struct record prefix_record;
extern const struct record name_record; // documents write a list of these as strings
extern const struct record label_record; // documents write a list of these as one object: { "KEY": "VALUE" }
extern const struct record node_record; // struct node_info and so on, which no documents have
extern const struct record dip_record;
extern const struct record manager_record;
extern const struct record mark_record;
extern const struct record cluster_record;
extern const struct record keys_record;

extern const struct field_word protocol_words[]; // "tcp", "udp", "any", with their numbers
extern const struct field_word probe_type_words[];
extern const struct field_word overload_policy_words[];
extern const struct field_word default_announce_words[]; // the value is true for the segment

// The rows of the two ways to announce, for every list of words that has them.
// clang-format off
#define ANNOUNCE_WORDS(bgp, segment) { "bgp", (bgp) }, { "segment", (segment) }, { "arp", (segment) }
// clang-format on

// Returns the value of a number, word or flag field of the object.
uint64_t field_number(const struct field *f, const void *object);
void field_set_number(const struct field *f, void *object, uint64_t value);

// Returns the entry of `words` that has this value, or NULL.
const struct field_word *field_word_of(const struct field_word *words, uint64_t value);
const struct field_word *field_word_parse(const struct field_word *words, const char *text);

// Returns advice that begins with "; " if the text is another program's word for a value of this field, or else "".
const char *field_word_advise(const char *field, const char *text);

// Returns true if a FIELD_WORD field accepts `value` as a number, whether or not the value has a word.
static inline bool field_takes_number(const struct field *f, uint64_t value)
{
	return f->unit != nullptr && value >= f->least && value <= f->most;
}

// Lists the words, as in `"tcp", "udp" or "any"`, in `buf`, which has FIELD_WORDS_BYTES. Returns `buf`.
#define FIELD_WORDS_BYTES 96
const char *field_words_format(const struct field_word *words, char *buf);
#define FIELD_WORDS_TEXT(words) field_words_format(words, (char[FIELD_WORDS_BYTES]){})

// Returns the array of a list field's elements, and sets *ret_n to their number.
const char *field_items(const struct field *f, const void *object, uint32_t *ret_n);

// Appends `n` zeroed elements to a list, and returns the first of them, or NULL if out of memory. A list within its
// struct (FIELD_ARRAY) is instead cleared and given the length `n`.
char *field_extend(const struct field *f, void *object, uint32_t n);

// Returns the plural ending for the unit of a list: "es" for "prefix", "s" for "DIP".
const char *field_plural(const struct field *f);

// Sets each number, word and flag of the struct itself to its default.
void fields_set_defaults(const struct record *record, void *object);

// Returns true if any field of the block is set.
bool fields_are_set(const struct record *record, const void *object);

bool fields_equal(const struct record *record, const void *a, const void *b);

// Frees the lists of an object, and leaves them empty.
void fields_release(const struct record *record, void *object);

// Replaces the lists of a shallow copy with copies of its own. Even after ERR_NO_MEMORY, the caller must release the
// object with fields_release.
NODISCARD int fields_copy_lists(const struct record *record, void *object);

// Returns a copy of an object of `size` bytes, with lists of its own, or NULL if out of memory.
void *fields_clone(const struct record *record, const void *object, size_t size);
// Frees an object and its lists. Accepts NULL.
void fields_destroy(const struct record *record, void *object);

// Returns true if the document had the field of this name. `given` is the mask that a record's `complete` receives.
bool field_was_given(const struct record *record, uint64_t given, const char *name);

// Returns true for the field that documents write as a backend's own probe. The struct has only that probe's number.
static inline bool field_is_own_probe(const struct field *f)
{
	return f->type == FIELD_NUMBER && f->record == &probe_record;
}

// Returns true if the field is a list whose elements documents write as objects, and not as strings.
static inline bool field_lists_objects(const struct field *f)
{
	return (f->type == FIELD_LIST || f->type == FIELD_ARRAY) && f->record != &prefix_record &&
	       f->record != &name_record;
}

// Checks the range of each field of an object, of its blocks and of its lists' elements. Fails with ERR_INVALID or
// ERR_LIMIT, and a message that begins with the field's path.
NODISCARD int fields_check(const struct record *record, const void *object, struct error *err);
