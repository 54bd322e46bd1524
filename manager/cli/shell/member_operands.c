#include "manager/cli/shell/member_operands.h"

#include "common/base/memory.h"
#include "manager/api/base/private_addresses.h"

// The options that can name a member or a private VIP.
#define ADDRESS_OPTIONS \
	(OPTION_DIP | OPTION_VIA | OPTION_VIP | OPTION_CLIENT | OPTION_ADDRESS | OPTION_TO | OPTION_OBJECT)

static enum status resolve_word(struct cli *cli, const char **word, struct member_operands *room)
{
	struct text_part part;
	struct member_name name;
	struct error err = { 0 };
	char *resolved;
	if (*word == NULL || !member_name_find(*word, &part, &name))
		return STATUS_DONE;
	const enum status status = cli_connect(cli);
	if (status != STATUS_DONE)
		return status;
	const char *tenant = options_get(cli->options, OPTION_TENANT);
	if (private_resolve_text(cli->client, *word, tenant != NULL ? tenant : "", &resolved, &err) != 0)
		return cli_report(&err);
	if (resolved != NULL)
		*word = room->texts[room->n++] = resolved;
	return STATUS_DONE;
}

static bool has_address_operands(const struct command *c)
{
	return c->operand != NULL && (strstr(c->operand, "DIP") != NULL || strstr(c->operand, "VIP") != NULL);
}

enum status member_operands_resolve(struct cli *cli, const struct command *c, int n_words, struct options *o,
                                    struct member_operands *room)
{
	enum status status = STATUS_DONE;
	for (int i = 0; status == STATUS_DONE && i < OPTION_BITS; i++)
		if ((ADDRESS_OPTIONS & OPTION_BIT(i)) != 0)
			status = resolve_word(cli, &o->values[i], room);
	for (int i = n_words; status == STATUS_DONE && has_address_operands(c) && i < n_words + 2; i++)
		status = resolve_word(cli, &o->operands[i], room);
	return status;
}

void member_operands_fini(struct member_operands *room)
{
	while (room->n > 0)
		memory_free(room->texts[--room->n]);
}
