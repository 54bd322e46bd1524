// Fills the logs of managers until these refuse changes since their disks are full, and prints what they say.
//
//   ananta-fill N     at most N entries of 700 KB; the managers and the certificate are those of anantactl (ANANTA_MANAGERS, ANANTA_TLS)
//
// Each entry is the first part of a backup: it is refused only when it stands in the log, since there is a VIP. A leader whose disk is full may lose its
// office in the middle of one: whether it was carried out is not known then, and the next one is asked.
// Exit code 0: changes are refused for want of room.
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/text.h"
#include "common/tls/credentials.h"
#include "manager/clients/rpc/client.h"

enum { PART_BYTES = 700 * 1024, TIMEOUT_MS = 5000 };

static int connect_to_all(char *managers, struct client **ret_client, struct error *err)
{
	struct client_config config = { .timeout_ms = TIMEOUT_MS };
	const char *tls = getenv("ANANTA_TLS");
	int code = credentials_load(tls != NULL ? tls : "/etc/ananta/tls", &config.credentials, err);
	for (char *at = strtok(managers, ","); at != NULL && config.n_managers < REPLICAS_MAX; at = strtok(NULL, ","))
		config.managers[config.n_managers++] = at;
	return code != 0 ? code : client_create(&config, ret_client, err);
}

int main(int argc, char **argv)
{
	static uint8_t ballast[PART_BYTES];
	char managers[1024];
	struct client *client = NULL;
	struct error err = { 0 };
	uint64_t version;
	const char *given = getenv("ANANTA_MANAGERS");
	if (argc != 2 || given == NULL || !text_copy(managers, sizeof managers, given)) {
		fprintf(stderr, "usage: ANANTA_MANAGERS=A:P,... ananta-fill N\n");
		return 2;
	}
	if (connect_to_all(managers, &client, &err) != 0) {
		fprintf(stderr, "%s\n", err.text);
		return 2;
	}
	bool is_full = false;
	for (long i = 0; i < strtol(argv[1], NULL, 10) && !is_full; i++) {
		struct state_part part = { .id = (uint64_t)i + 1, .n_bytes = sizeof ballast, .bytes = ballast };
		is_full = client_restore(client, &part, &version, &err) == ERR_LIMIT && strstr(err.text, "full") != NULL;
	}
	printf("%s\n", err.text);
	return is_full ? 0 : 1;
}
