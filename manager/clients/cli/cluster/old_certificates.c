#include "manager/clients/cli/cluster/old_certificates.h"

#include <string.h>
#include <strings.h>
#include <uv.h>

#include "common/base/scope.h"
#include "common/tls/credentials.h"
#include "common/tls/pki.h"
#include "manager/clients/cli/shell/consent.h"
#include "manager/clients/rpc/leader_time.h"
#include "manager/clients/rpc/transaction.h"
#include "manager/core/trust/revocation_copy.h"

int old_certificates_read(const struct options *o, enum old_certificates *ret_choice, struct error *err)
{
	const char *word = options_get(o, "--old-certificates");
	if (word == nullptr)
		*ret_choice = OLD_CERTIFICATES_UNDECIDED;
	else if (strcasecmp(word, "keep") == 0)
		*ret_choice = OLD_CERTIFICATES_KEEP;
	else if (strcasecmp(word, "refuse") == 0)
		*ret_choice = OLD_CERTIFICATES_REFUSE;
	else
		return error_set(err, ERR_INVALID, "--old-certificates: must be keep or refuse, got \"%.40s\"", word);
	return 0;
}

enum old_certificates old_certificates_ask(const struct options *o)
{
	char answer[16] = "";
	if (!consent_can_ask() || options_has(o, "--yes"))
		return OLD_CERTIFICATES_REFUSE;
	fputs("No copy of the site's revocations has survived, and the backup lacks any that came after it.\n"
	      "Keep the old certificates of all operators and viewers valid? [y/N] ",
	      stderr);
	clearerr(stdin);
	if (fgets(answer, sizeof answer, stdin) == nullptr)
		return OLD_CERTIFICATES_REFUSE;
	const bool agrees = strcasecmp(answer, "y\n") == 0 || strcasecmp(answer, "yes\n") == 0;
	return agrees ? OLD_CERTIFICATES_KEEP : OLD_CERTIFICATES_REFUSE;
}

static int ask_has_copy(struct cli *cli, uint64_t site, bool *ret_has_copy, struct error *err)
{
	SCOPED(message_fini) struct message reply = {};
	TRY(client_request(cli->client, &(struct message){ .type = MESSAGE_CLUSTER_REQUEST }, MESSAGE_CLUSTER_REPLY, &reply,
	                   err));
	*ret_has_copy = reply.cluster.cluster_id == site ||
	                cluster_reply_counter(&reply.cluster, "revocations_former_site", 0) == (uint32_t)site;
	return 0;
}

// The managers' copy carries the cut-off across the restore, so the old certificates never work in between.
static int cut_off_persons(struct cli *cli, struct error *err)
{
	const struct identity *who = &revocation_of_all_persons;
	struct change put = { .key = object_key_of_identity(OBJECT_STANDING, who),
		                  .standing = { .id = identity_id(who), .who = *who, .state = STANDING_ADMITTED } };
	struct leader_time now;
	uint64_t version;
	bool is_unchanged;
	TRY(leader_time_fetch(cli->client, &now, err));
	put.standing.revoked_ms = now.site_ms - PKI_SKEW_S * 1000ull; // a CA dates its certificates back by that much
	memcpy(put.standing.admitted, credentials_certificate(cli->credentials)->fingerprint, sizeof put.standing.admitted);
	TRY(transaction_submit(cli->client, &(struct change_list){ 1, 1, &put }, &(struct command_terms){}, &version,
	                       &is_unchanged, err));
	uv_sleep(1000 - now.site_ms % 1000); // the cut-off covers this whole second
	cli_complain("warning: the old certificates of other operators and viewers are refused. Issue new ones, or make "
	             "them valid again with `anantactl pki forget operator/%s`",
	             who->name);
	return 0;
}

int old_certificates_settle(struct cli *cli, enum old_certificates choice, uint64_t site, struct error *err)
{
	if (choice == OLD_CERTIFICATES_UNDECIDED) {
		bool has_copy = false;
		TRY(ask_has_copy(cli, site, &has_copy, err));
		choice = has_copy ? OLD_CERTIFICATES_KEEP : old_certificates_ask(cli->options);
	}
	return choice == OLD_CERTIFICATES_REFUSE ? cut_off_persons(cli, err) : 0;
}
