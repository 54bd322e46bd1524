// A damaged document never passes for a foreign file, and the usual neighbours of documents do.
#include "tests/support/suite.h"

#include <string.h>

#include "manager/clients/documents/file_kind.h"

#define SHOP "{\"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"snat\": {\"dips\": [\"10.1.1.11\"]}}\n"
#define SHOP_YAML "# the shop\nvip: 203.0.113.10\ntenant: shop\nsnat:\n  dips: [10.1.1.11]\n"

START_TEST(yaml_is_foreign_only_when_it_shows_no_sign_of_a_document)
{
	static const struct {
		const char *what;
		const char *text;
		enum file_kind want;
	} rows[] = {
		{ "a VIP", SHOP_YAML, FILE_DOCUMENT },
		{ "a list of VIPs", "- " SHOP, FILE_DOCUMENT },
		{ "a group", "group: db\nrules: []\n", FILE_DOCUMENT },
		{ "settings", "health: {host_gone_ms: 3000}\n", FILE_DOCUMENT },
		{ "no groups", "groups: []\n", FILE_DOCUMENT },
		{ "capitals", "VIP: 203.0.113.10\n", FILE_DOCUMENT },
		{ "all keys misspelt", "vpi: 203.0.113.10\ntennant: shop\n", FILE_DOCUMENT },
		{ "a misspelt list", "vipz:\n- " SHOP, FILE_DOCUMENT },
		{ "a VIP below its name", "shop: " SHOP, FILE_DOCUMENT },
		{ "a VIP behind a play", "hosts: all\n---\n" SHOP_YAML, FILE_DOCUMENT },
		{ "a VIP behind a key that is a list", "? [a, b]\n: c\nvip: 203.0.113.10\n", FILE_DOCUMENT },
		{ "an alias for a key", "status: {a: &k vip}\n*k : 203.0.113.10\n", FILE_DOCUMENT },
		{ "only comments", "---\n# later\n", FILE_DOUBTFUL },
		{ "no VIPs", "[]\n", FILE_DOCUMENT },
		{ "no colons", "vip 203.0.113.10\ntenant shop\n", FILE_DOCUMENT },
		{ "a list of words", "- nginx\n- jq\n", FILE_DOUBTFUL },
		{ "no YAML", "a: [\n", FILE_DOCUMENT },
		{ "an encrypted file", "$ANSIBLE_VAULT;1.1;AES256\n3363\n", FILE_DOUBTFUL },
		{ "too deep", "a: [[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[1]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]]\n", FILE_DOCUMENT },
		{ "one telling key", "lb:\n  vip: 203.0.113.10\n", FILE_DOUBTFUL },
		{ "a network", "network: prod\ntenant: shop\nsubnets: [10.0.0.0/24]\n", FILE_DOCUMENT },
		{ "a list of networks", "networks:\n- {subnets: [10.0.0.0/24], network: prod, tenant: shop}\n", FILE_DOCUMENT },
		{ "the prefixes of networks", "networks: {prefixes: [198.18.0.0/15]}\n", FILE_DOCUMENT },
		{ "Docker Compose", "services: {web: {image: nginx}}\nnetworks: {front: {driver: bridge}}\n", FILE_FOREIGN },
		{ "netplan", "network: {version: 2}\n", FILE_FOREIGN },
		{ "a playbook", "- hosts: all\n", FILE_FOREIGN },
		{ "a playbook with variables", "- name: lb\n  hosts: lb\n  vars: {vip: a, tenant: b, key: !vault x}\n",
		  FILE_FOREIGN },
		{ "a playbook of playbooks", "- import_playbook: lb.yml\n", FILE_FOREIGN },
		{ "tasks", "- name: vip\n  command: anantactl apply -f .\n  tags: [vip, tenant]\n", FILE_FOREIGN },
		{ "requirements", "roles:\n- name: lb\n", FILE_FOREIGN },
		{ "alert rules", "groups:\n- name: lb\n  rules:\n  - {alert: Down, expr: up == 0}\n", FILE_FOREIGN },
		{ "a pipeline", "stages: [deploy]\ndeploy:\n  rules: [{when: manual}]\n", FILE_FOREIGN },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(file_kind_of_yaml(rows[i].text, strlen(rows[i].text)) == rows[i].want, "%s", rows[i].what);
}
END_TEST

START_TEST(a_document_that_is_cut_off_anywhere_is_not_foreign)
{
	for (size_t n = 0; n < sizeof SHOP_YAML; n++)
		ck_assert_msg(file_kind_of_yaml(SHOP_YAML, n) != FILE_FOREIGN, "after %zu bytes", n);
}
END_TEST

START_TEST(a_document_under_another_name_is_doubtful)
{
#define BYTES(text) text, sizeof(text) - 1
	static const struct {
		const char *name;
		const char *bytes;
		size_t n;
		enum file_kind want;
	} rows[] = {
		{ "shop.jsn", BYTES(SHOP), FILE_DOUBTFUL },
		{ "shop", BYTES(SHOP_YAML), FILE_DOUBTFUL },
		{ "shop.txt", BYTES("caf\xe9 {'Vip' : 1"), FILE_DOUBTFUL },
		{ "utf-16", BYTES("\xff\xfev\0i\0p\0:\0"), FILE_DOUBTFUL },
		{ "shop.json.gz", BYTES("\x1f\x8b"), FILE_DOUBTFUL },
		{ "shop.md", BYTES("\xef\xbb\xbf[" SHOP "]"), FILE_DOUBTFUL },
		{ "README", BYTES(SHOP_YAML), FILE_DOUBTFUL },
		{ "README.md", BYTES("# VIPs\n\nFor example:\n\n" SHOP), FILE_FOREIGN },
		{ "readme.txt", BYTES("VIP: a virtual address\n"), FILE_FOREIGN },
		{ "deploy", BYTES("#!/bin/sh\necho '" SHOP "'"), FILE_FOREIGN },
		{ "Makefile", BYTES("all: vips\nvips:\n\tanantactl apply -f .\n"), FILE_FOREIGN },
		{ "LICENSE", BYTES("Licensor: a tenant of the lessor\n"), FILE_FOREIGN },
		{ "hosts.ini", BYTES("my_vip: 1\nvip = 2\n"), FILE_FOREIGN },
		{ "empty", BYTES(""), FILE_FOREIGN },
	};
	for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
		ck_assert_msg(file_kind_of_other(rows[i].name, rows[i].bytes, rows[i].n) == rows[i].want, "%s", rows[i].name);
}
END_TEST

SUITE_MAIN("file kind", yaml_is_foreign_only_when_it_shows_no_sign_of_a_document,
           a_document_that_is_cut_off_anywhere_is_not_foreign, a_document_under_another_name_is_doubtful)
