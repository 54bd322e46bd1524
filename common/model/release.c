#include "common/model/release.h"

#include "common/model/fields.h"

#define ROW(id, name, schema, setting, setting_schema) [RELEASE_##id] = { name, schema, setting, setting_schema },
const struct release_row releases[RELEASES_END] = { RELEASES(ROW) };

#define WORD(id, name, ...) { name, RELEASE_##id },
static const struct field_word words[] = { RELEASES(WORD){ NULL, 0 } };

int release_parse(const char *text, enum release *ret_release, struct error *err)
{
	char names[FIELD_WORDS_BYTES];
	const struct field_word *word = field_word_parse(words, text);
	if (word == NULL)
		return error_set(err, ERR_INVALID, "must be %s, got \"%.40s\"", field_words_format(words, names), text);
	*ret_release = (enum release)word->value;
	return 0;
}

enum release release_of_schema(uint32_t schema)
{
	enum release r = RELEASE_0_1_0;
	while (r < RELEASE_THIS && releases[r].schema < schema)
		r++;
	return r;
}

enum release release_of_setting(uint8_t setting)
{
	for (enum release r = RELEASE_0_1_0; r < RELEASES_END; r++)
		if (releases[r].setting == setting)
			return r;
	return RELEASE_NONE;
}
