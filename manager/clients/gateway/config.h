// The configuration file of ananta-gateway (docs/reference/configuration.md).
#pragma once

#include "common/io/json/json_reader.h"
#include "common/tls/credentials.h"
#include "manager/clients/gateway/request/proxies.h"
#include "manager/clients/gateway/request/sign_on.h"
#include "manager/clients/gateway/upkeep/upkeep.h"
#include "manager/clients/http/listener.h"

#define GATEWAY_LISTEN_PORT 8443
#define GATEWAY_PATH_BYTES 1024

struct gateway_limits {
	uint32_t body_bytes;
	uint32_t requests_per_s; // of one token
	uint32_t failures_per_s; // bad tokens and codes from one address
	uint32_t connections;
	uint32_t request_ms;
	uint32_t managers_ms;
};

struct gateway_config {
	struct upkeep_managers managers;
	char tls_dir[CREDENTIALS_DIR_BYTES];
	struct http_listen listen;
	char url[GATEWAY_PATH_BYTES]; // as browsers reach the gateway; may be ""
	struct proxies trusted_proxies;
	struct sign_on_config sign_on;
	bool is_plain;
	char certificate[GATEWAY_PATH_BYTES];
	char key[GATEWAY_PATH_BYTES];
	char console[GATEWAY_PATH_BYTES]; // "": ../share/ananta/console from the program
	uint32_t n_workers;
	struct gateway_limits limits;
};

// Reads the configuration from its JSON. If it is invalid, returns ERR_INVALID and names the field.
NODISCARD int gateway_config_read(json_t *root, struct gateway_config *ret_config, struct error *err);
NODISCARD int gateway_config_read_file(const char *path, struct gateway_config *ret_config, struct error *err);
