// The real anantactl with what people type and save: it is read right, or refused with the cause.
#include <stdlib.h>

#include "common/base/text.h"
#include "tests/support/suite.h"
#include "tests/unit/manager/cluster.h"
#include "tests/unit/manager/ctl.h"

#define VIP(address) "{\"vip\": \"" address "\", \"tenant\": \"shop\", \"snat\": {\"dips\": [\"10.1.1.11\"]}}"
#define SHOP VIP("203.0.113.10")
#define WEB(more)                                                                                                   \
	"{\"vip\": \"203.0.113.10\", \"tenant\": \"shop\", \"endpoints\": [{\"name\": \"web\", \"protocol\": \"tcp\", " \
	"\"port\": 80, " more "\"dips\": []}]}"

static struct cluster cluster;

// Commands run in the cluster's directory.
static void begin(void)
{
	cluster_begin(&cluster, 1);
	(void)cluster_leader(&cluster);
	setenv("ANANTA_MANAGERS", cluster.managers[0].api, 1);
	setenv("DIR", cluster.dir, 1);
	unsetenv("COLUMNS");
}

#define RUN(command, ...) CHECK_RUN("cd $DIR; " command, __VA_ARGS__)

START_TEST(documents_are_utf8_or_utf16)
{
	begin();
	RUN("printf '\\357\\273\\277%s\\r\\n' '" SHOP "' >bom.json; ctl vip apply -f bom.json", 0, "applied");
	RUN("echo '" SHOP "' | iconv -t UTF-16 | ctl apply -f -", 0, "unchanged");
	RUN("echo '" SHOP "' | iconv -t UTF-16BE | ctl vip plan -f -", 2, "save the file as UTF-8"); // it has no mark
	RUN("echo '" SHOP "' | iconv -t UTF-16LE | ctl vip plan -f -", 2, "save the file as UTF-8");
	RUN("echo 'keys: {rotate_s: 600}' | iconv -t UTF-16 | ctl settings apply -f - && ctl export", 0,
	    "\"rotate_s\": 600");
	RUN("echo >empty.json; ctl vip apply -f empty.json", 2, "empty.json: is empty");
	RUN("echo '# later' | ctl apply -f -", 2, "standard input: is empty");
	RUN("truncate -s 100M big.json; ctl apply -f big.json", 2, "big.json: larger than 64 MiB");
	cluster_end(&cluster);
}
END_TEST

START_TEST(other_files_are_utf8_with_or_without_a_mark)
{
	begin();
	RUN("(printf '\\357\\273\\277'; sed 's/$/\\r/' m1.json) >m8.json; " ANANTA_MANAGER
	    " --check-config --config m8.json",
	    0, "");
	RUN("iconv -t UTF-16 m1.json >m16.json; " ANANTA_MANAGER " --check-config --config m16.json", 1,
	    "m16.json: is UTF-16 or binary; save the file as UTF-8");
	RUN("printf '{\"data_dir\": \"/caf\\351\"}' >latin.json; " ANANTA_MANAGER " --check-config --config latin.json", 1,
	    "latin.json: line 1", "save the file as UTF-8");
	RUN("mkdir t; for f in tls.key tls.crt ca.crt; do (printf '\\357\\273\\277'; sed 's/$/\\r/' $ANANTA_TLS/$f) >t/$f; "
	    "done; ctl --tls t vips",
	    0, "");
	RUN("(printf 'friendlyName: Zo\\353\\n'; cat $ANANTA_TLS/tls.key) >t/tls.key; ctl --tls t vips", 0, "");
	RUN("iconv -t UTF-16 $ANANTA_TLS/tls.key >t/tls.key; ctl --tls t vips", 2, "t/tls.key: ", "save the file as UTF-8");
	cluster_end(&cluster);
}
END_TEST

START_TEST(prune_reads_a_document_in_utf16_and_stops_at_another_encoding)
{
	begin();
	RUN("mkdir d; echo '" SHOP "' >d/a.json; echo '" VIP("203.0.113.11") "' >b; ctl apply -f d -f b", 0, "2 changed");
	RUN("echo '- hosts: all' | iconv -t UTF-16 >d/play.yml; iconv -t UTF-16 b >d/b.yaml; ctl apply -f d --prune", 0,
	    "d/play.yml is ignored", "0 changed, 2 unchanged");
	RUN("iconv -t UTF-16LE b >d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml: ", "save the file as UTF-8");
	RUN("iconv -t UTF-32 b >d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml: ", "save the file as UTF-8");
	RUN("(printf '# caf\\351\\n'; cat b) >d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml: line 1",
	    "save the file as UTF-8");
	RUN("ctl vips", 0, "203.0.113.11");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_users_text_stays_text)
{
	begin();
	RUN("printf '%s' '{\"vip\": \"203.0.113.10\", \"tenant\": \"a\", \"x\\u001b[2K\\r\\napplied\": 1}' | ctl vip apply "
	    "-f -",
	    2, "x\\x1b[2K\\x0d\\x0aapplied: unknown field");
	RUN("ctl vip apply -f \"$(printf 'a\\nb')\"", 2, "a\\x0ab: No such file");
	RUN("ctl vip show \"$(printf '\\033[2J')\"", 2, "\\x1b[2J");
	RUN("ctl export \"$(printf 'caf\\351')\" -o json", 0, "\"directory\": \"caf\\\\xe9\"");
	RUN("ctl cluster backup \"$(printf 'caf\\351.bak')\" -o json", 0, "\"file\": \"caf\\\\xe9.bak\"");
	cluster_end(&cluster);
}
END_TEST

START_TEST(what_is_empty_or_lacks_its_length_is_not_taken_for_something_else)
{
	begin();
	RUN("echo '" WEB("\"allow\": [], ") "' | ctl vip plan -f -", 4, "admits every source");
	RUN("echo '" WEB("\"allow\": [], ") "' | ctl vip apply -f -", 0, "admits every source");
	RUN("echo '" WEB("\"deny\": [], ") "' | ctl vip check -", 0, "no fault");
	RUN("echo '" WEB("\"deny\": [\"192.0.2.66\", \"192.0.3.0\"], ") "' | ctl vip apply -f - && ctl export", 0,
	    "warning: standard input: endpoints[0].deny[1]: \"192.0.3.0\" looks like a network", "\"192.0.3.0/32\"");
	ck_assert_ptr_null(strstr(ctl_output, "deny[0]"));
	RUN("echo 'snat: {never: [\"2001:db8::\"]}' | ctl settings apply -f - && ctl settings show", 0,
	    "warning: snat.never[0]: \"2001:db8::\" looks like a network", "2001:db8::/128");
	RUN("echo 'settings: {fastpath: {prefixes: [10.0.0.0]}}' | ctl vip check -", 0,
	    "settings.fastpath.prefixes[0]: \"10.0.0.0\" looks");
	RUN("echo 'walls: {prefixes: [10.0.0.0]}' | ctl settings apply -f -", 2,
	    "prefixes[0]: \"10.0.0.0\" looks like a network; add");
	RUN("echo '{group: db, tenant: a, rules: [{direction: in, prefix: 10.0.0.0}]}' >g.yml; ctl vip check g.yml", 2,
	    "looks like a network; add");
	RUN("echo '{\"group\": \"db\", \"tenant\": \"a\", \"rules\": [{\"direction\": \"in\", \"group\": \"\"}]}' | ctl "
	    "vip check -",
	    2, "rules[0].group: is empty");
	RUN("ctl host set host1 --prefixes 10.1.1.0", 2, "looks like a network");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_null_opens_and_deletes_nothing_in_silence)
{
	begin();
	RUN("echo '- {group: g, tenant: a, rules: [{direction: in, protocol: icmp, ports: null}, "
	    "{direction: in, protocol: tcp, ports: null}, {direction: out, protocol: ~}]}' | ctl group apply -f -",
	    0, "rules[1].ports: is null, so all ports", "rules[2].protocol: is null, so all protocols");
	ck_assert_ptr_null(strstr(ctl_output, "rules[0].ports"));
	RUN("echo '" WEB("\"deny\": null, \"ports\": null, ") "' | ctl vip apply -f -", 0, "endpoints[0].deny: is null");
	ck_assert_ptr_null(strstr(ctl_output, "ports: is null"));
	RUN("echo '- {vip: 2001:db8:f::/64, tenant: a, vm: {dip: fd00::1, as_is: true, prefix_length: ~, deny: ~}}' | "
	    "ctl vip check -",
	    0, "vm.deny: is null");
	RUN("echo 'walls: {link_local: closed, open: [{prefix: 10.0.0.53, protocol: 17, ports: ~}]}' | "
	    "ctl settings apply -f -",
	    0, "walls.open[0].ports: is null");
	RUN("printf 'vips:\\ngroups:\\nsettings: {walls: null}' >s.yml; ctl settings apply -f s.yml", 0,
	    "warning: settings.walls: is null");
	RUN("echo 'walls: {link_local: ~}' | ctl apply -f -", 0, "walls.link_local: is null");
	RUN("echo 'settings:' | ctl settings apply -f -", 2, "got null");
	RUN("ctl apply -f s.yml --prune", 2, "\"vips\" is null, so --prune would delete every VIP");
	cluster_end(&cluster);
}
END_TEST

START_TEST(prune_deletes_nothing_for_a_file_that_was_not_read)
{
	begin();
	RUN("mkdir -p d/.git d/sub; echo '" SHOP
	    "' >d/a.json; echo '" VIP("203.0.113.11") "' >d/B.JSON; ctl apply -f d -f d/B.JSON --prune",
	    0, "warning: d/sub is ignored", "2 changed");
	ck_assert_ptr_null(strstr(ctl_output, ".git"));
	ck_assert_ptr_null(strstr(ctl_output, "B.JSON"));
	RUN("ctl apply -f d/ --prune", 2, "d/B.JSON is ignored",
	    "--prune would delete vip 203.0.113.11, and d/B.JSON may hold");
	RUN("mv d/B.JSON b; cp b d/sub/b.json; ctl apply -f d --prune --dry-run", 2, "d/sub may hold");
	RUN("rm d/sub/b.json; gzip <b >d/b.json.gz; ctl apply -f d --prune", 2, "d/b.json.gz may hold");
	RUN("rm d/b.json.gz; ln -s nowhere d/b; ctl apply -f d --prune", 2, "d/b may hold");
	RUN("rm d/b; mkfifo d/b; ctl apply -f d --prune", 2, "d/b may hold");
	RUN("rm d/b; ln -s nowhere d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml: No such file");
	RUN("rm d/b.yaml; touch d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml may hold");
	RUN("echo \"vipz: [$(cat b)]\" >d/b.yaml; ctl apply -f d --prune", 2, "d/b.yaml: line 1", "vipz");
	RUN("cp b d/b.yaml; cp b d/b.json~; ctl apply -f d --prune", 0, "d/b.json~ is ignored", "0 changed, 2 unchanged");
	cluster_end(&cluster);
}
END_TEST

START_TEST(files_that_cannot_be_documents_are_named_and_passed_over)
{
	begin();
	RUN("echo '[" SHOP "," VIP("203.0.113.11") "]' | ctl apply -f - && mkdir -p d/roles/lb && echo '" SHOP
	                                           "' >d/a.json",
	    0, "");
	RUN("(echo '# Our VIPs'; echo 'They look like this:'; cat d/a.json) >d/README.md; echo '- hosts: all' "
	    ">d/deploy.yml; "
	    "echo '- command: anantactl apply -f .' >d/roles/lb/main.yml; ln -s .. d/roles/lb/up; ctl apply -f d --prune",
	    0, "d/README.md is ignored", "d/deploy.yml is ignored: it is not a document", "d/roles is ignored",
	    "vip 203.0.113.11 deleted");
	RUN("ctl vip check d", 0, "d/deploy.yml is ignored", "no fault in 1 file");
	RUN("ctl apply -f d/deploy.yml", 2, "d/deploy.yml: ");
	RUN("rm d/a.json; ctl apply -f d --prune", 2, "holds no file *.json", "ignored: d/README.md");
	RUN("ctl export d && ctl apply -f d --prune", 0, "d/deploy.yml is ignored", "1 files written",
	    "0 changed, 1 unchanged");
	RUN("echo '" VIP("203.0.113.11") "' >d/b.yml; ctl export d", 2, "holds b.yml, which is not part of this export");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_copy_of_a_document_is_refused_with_both_names)
{
	begin();
	RUN("mkdir d; echo '" SHOP "' | tee d/a.json >d/a.yaml; ctl vip check d", 2,
	    "d/a.yaml: ", "is in d/a.json already");
	RUN("rm d/a.yaml; echo '{\"keys\": {\"rotate_s\": 600}}' | tee d/settings.json >d/settings.yml; ctl vip check d", 2,
	    "d/settings.yml: the settings are already defined in d/settings.json");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_export_is_written_whole_or_not_at_all)
{
	begin();
	RUN("echo '" SHOP "' | ctl vip apply -f - && ctl export old && cp -r old copy", 0, "1 files");
	RUN("printf 'vip: 203.0.113.11\\ntenant: a\\nsnat: {dips: [%s]}' $(seq -s, -f 10.1.1.%g 200) | ctl vip apply -f -",
	    0, "applied");
	RUN("echo '" WEB("") "' | ctl vip apply -f -", 0, "applied");
	RUN("trap '' XFSZ; ulimit -f 2; ctl export old", 2, "vip-203.0.113.11.json: cannot be written: File too large");
	RUN("diff -r old copy", 0, "");
	RUN("(trap '' XFSZ; ulimit -f 2; ctl export new); ls new", 2, "No such file");
	RUN("touch old/EXPORT-INCOMPLETE; ctl apply --prune -f old", 2, "EXPORT-INCOMPLETE is ignored");
	RUN("ctl export old && ctl apply --prune -f old", 0, "0 changed, 2 unchanged");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_dash_is_standard_output_or_input)
{
	begin();
	RUN("ctl metrics -", 0, "ananta_manager_schema");
	RUN("ctl cluster backup - | tee copy | ctl cluster restore -", 0, "restored");
	RUN("head -1 copy", 0, "ananta-backup 1 ");
	RUN("ctl pki init -", 2, "name a directory");
	RUN("ls ./-", 2, "No such file");
	cluster_end(&cluster);
}
END_TEST

START_TEST(lost_output_leaves_a_change_its_exit_code)
{
	begin();
	RUN("echo '" SHOP "' | ctl vip apply -f - >/dev/full", 0, "the output cannot be written: No space left");
	RUN("ctl vip list >/dev/full", 2, "the output cannot be written");
	RUN("ctl --help >/dev/full", 2, "the output cannot be written");
	RUN("ctl status >/dev/full", 5, "the output cannot be written");
	RUN("mkfifo p; exec 3<>p 4>p 3<&-; ctl vip list >&4 && ctl metrics >&4 && ctl events -f >&4", 0, "");
	ck_assert_str_eq(ctl_output, "");
	cluster_end(&cluster);
}
END_TEST

START_TEST(a_file_means_the_same_to_every_command)
{
	begin();
	RUN("echo 'keys: {rotate_s: 600}' >mine.yml; ctl apply -f mine.yml && ctl export out && ctl settings apply -f "
	    "out/settings.json",
	    0, "settings changed", "settings applied");
	RUN("echo '[" SHOP "," VIP("203.0.113.11") "]' >two.json; ctl vip plan -f two.json", 4, "203.0.113.11");
	RUN("ctl vip apply -f two.json --if-version 1", 2, "--if-version is the version of one VIP");
	RUN("ctl vip apply -f two.json", 0, "2 changed");
	RUN("ctl export | ctl settings apply -f -", 2, "holds VIPs or security groups");
	cluster_end(&cluster);
}
END_TEST

START_TEST(check_names_the_faults_of_all_files_without_a_cluster)
{
	begin();
	unsetenv("ANANTA_MANAGERS");
	RUN("mkdir d; echo '" SHOP "' >d/a.json", 0, "");
	RUN("printf 'vip: db.example\\ntenant: a\\nsnat:\\n  dips: [10.1.1.11]' "
	    ">d/b.yaml; echo { >d/c.json; ctl vip check d",
	    2, "d/b.yaml: line 1, column 6: vip: \"db.example\" is not an IP address: names are not looked up",
	    "d/c.json: line 2");
	RUN("ctl vip check d -o json", 2, "\"right\": false", "\"d/c.json: line");
	RUN("ctl vip check d/a.json d/a.json", 2, "is in d/a.json already");
	RUN("echo '" VIP("10.1.1.11/32") "' | sed 's/11\"]/12\"]/' | ctl vip check d/a.json -", 2, "10.1.1.11");
	RUN("ctl vip check " EXAMPLES "/shop.yaml", 0, "1 VIP,");
	RUN("ctl vip check d/a.json", 0, "no fault in 1 file: 1 VIP, 0 groups");
	RUN("seq 50001 | awk '{ printf \"---\\nvip: 11.0.%d.%d\\ntenant: a\\nsnat: {dips: [10.1.1.1]}\\n\", $1 / 200, $1 % "
	    "200 + 1 }' | ctl vip check -",
	    2, "a site has at most 50000 VIPs");
	cluster_end(&cluster);
}
END_TEST

START_TEST(addresses_and_managers_are_read_as_people_write_them)
{
	begin();
	RUN("echo '" SHOP "' | ctl vip apply -f - --managers localhost:${ANANTA_MANAGERS#*:}", 0, "applied");
	RUN("ctl vip show 203.0.113.10/32", 0, "shop");
	RUN("ctl vip show '[2001:db8::1]'", 1, "is not configured");
	RUN("ctl vip show 203.0.113.0/24", 2, "it is a prefix");
	RUN("ctl vip show 203.0.113.10:80", 2, "leave out the port");
	RUN("ctl vip show 203.0.113.010", 2, "leading zero");
	RUN("ctl vips --managers https://127.0.0.1:1", 2, "is a URL");
	RUN("ctl vips --managers '127.0.0.1:1;127.0.0.1:2'", 2, "separated by commas");
	cluster_end(&cluster);
}
END_TEST

START_TEST(an_option_is_never_taken_for_another)
{
	begin();
	RUN("ctl vip show 203.0.113.10 --version v14", 2, "must be a whole number");
	RUN("ctl vip rollback 203.0.113.10 --to 3 --version v14", 2, "is not an option of this command");
	RUN("ctl vip show 203.0.113.10 --version", 2, "needs a value");
	RUN("ctl export --tenant --timeout 3", 2, "--tenant: needs a value");
	RUN("ctl events --sin 1h", 2, "did you mean --since?");
	RUN("ctl status --wat", 2, "did you mean --watch?");
	RUN("ctl apply -f - --prune=no", 2, "takes no value");
	RUN("ctl snat whohad 203.0.113.10:2000 --at 202612201000", 2, "looks like a date");
	RUN("ctl snat whohad 203.0.113.10:2000 --at 2999-01-01T00:00Z", 2, "is in the future");
	cluster_end(&cluster);
}
END_TEST

START_TEST(common_words_are_aliases_or_get_the_right_suggestion)
{
	begin();
	RUN("echo '" SHOP "' | ctl vip apply -f - && ctl vips && ctl vip ls && ctl vip get 203.0.113.10 && ctl version", 0,
	    "tenant   shop", "anantactl " ANANTA_VERSION);
	RUN("ctl snat whohad 203.0.113.10:2000 --at '2020-12-20 11:00+01:00'", 0, "at 2020-12-20T10:00:00.000Z");
	RUN("ctl vip rm 203.0.113.10", 0, "deleted");
	RUN("ctl host rm host9", 1, "no host");
	RUN("ctl list vips", 2, "did you mean `anantactl vip list`?");
	RUN("ctl vip frobnicate 203.0.113.10", 2, "vip has: create, check, plan, apply");
	RUN("for i in 1 2 3; do ctl pki revoke viewer/v$i || exit; done >/dev/null; ctl events --since 1h --tail 2 | wc "
	    "-l; ctl events --tail 1",
	    0, "\n3\n", "viewer/v3");
	ck_assert_ptr_null(strstr(ctl_output, "viewer/v2"));
	RUN("sleep 0.001; ctl events --since 0s -o json", 0, "[]");
	cluster_end(&cluster);
}
END_TEST

START_TEST(help_and_tables_fit_the_terminal)
{
	begin();
	RUN("export COLUMNS=80; { ctl --help; ctl host --help; ctl host attach --help; } | awk 'length > 80 { print; n++ } "
	    "END { exit n || NR < 100 }'",
	    0, "");
	RUN("echo '" SHOP "' | ctl vip apply -f - && COLUMNS=30 ctl vips", 0, "TENANT  BACKENDS  SNAT  HEALTH\n");
	RUN("COLUMNS=80 ctl vips", 0, "TENANT  ENDPOINTS");
	cluster_end(&cluster);
}
END_TEST

START_TEST(the_manual_page_is_what_the_table_says)
{
	CHECK_RUN("ctl help man | diff " EXAMPLES "/../../docs/man/anantactl.8 -", 0, "");
	CHECK_RUN("ctl help markdown | diff " EXAMPLES "/../../docs/reference/commands.md -", 0, "");
}
END_TEST

START_TEST(help_explains_each_option_for_its_command)
{
	CHECK_RUN("ctl help markdown | grep ': $'", 1, "");
	CHECK_RUN("ctl dip drain --help", 0, "wait until no connection is left");
	CHECK_RUN("ctl dip set --help", 0, "wait until the affected");
}
END_TEST

#define COMPLETE(line)                                                                             \
	"bash -c '. " EXAMPLES "/../completion/anantactl.bash; COMP_LINE=\"" ANANTACTL " " line "\"; " \
	"COMP_POINT=${#COMP_LINE} COMP_WORDBREAKS=:; _anantactl; echo \"<${COMPREPLY[*]}>\"'"

START_TEST(bash_completes_words_options_and_the_clusters_objects)
{
	begin();
	cluster_must(&cluster,
	             "mux mux1 10.0.0.31 ; host host1 10.0.0.101 ; dip 10.1.1.11 host1 vm1 if1 02:00:00:00:00:01 ; "
	             "vip 203.0.113.10 shop web tcp 80 10.1.1.11:80 ; vip 2001:db8::10 shop web tcp 80 [fd00::11]:80");
	RUN(COMPLETE("vi"), 0, "<vip>");
	RUN(COMPLETE("-o json vip r"), 0, "<remove-backend reserve rollback restore>");
	RUN(COMPLETE("vip show 203"), 0, "<203.0.113.10>");
	RUN(COMPLETE("vip show 2001:d"), 0, "<db8::10>");
	RUN("ctl pool create default 192.0.2.240/28 && ctl vip apply -f " EXAMPLES "/web.yaml", 0,
	    "vip 192.0.2.240 applied");
	RUN(COMPLETE("vip show w"), 0, "<web>");
	RUN(COMPLETE("vip create shop --pool "), 0, "<default>");
	RUN(COMPLETE("mux drain "), 0, "<mux1>");
	RUN(COMPLETE("host attach "), 0, "<host1>");
	RUN(COMPLETE("host detach host1 --dip "), 0, "<10.1.1.11>");
	RUN(COMPLETE("apply --pr"), 0, "<--prune>");
	RUN(COMPLETE("apply -f "), 0, "<>");
	cluster_end(&cluster);
}
END_TEST

SUITE_MAIN("cli input", documents_are_utf8_or_utf16, other_files_are_utf8_with_or_without_a_mark,
           prune_reads_a_document_in_utf16_and_stops_at_another_encoding, a_users_text_stays_text,
           what_is_empty_or_lacks_its_length_is_not_taken_for_something_else,
           a_null_opens_and_deletes_nothing_in_silence, prune_deletes_nothing_for_a_file_that_was_not_read,
           files_that_cannot_be_documents_are_named_and_passed_over, a_copy_of_a_document_is_refused_with_both_names,
           an_export_is_written_whole_or_not_at_all, a_dash_is_standard_output_or_input,
           lost_output_leaves_a_change_its_exit_code, a_file_means_the_same_to_every_command,
           check_names_the_faults_of_all_files_without_a_cluster, addresses_and_managers_are_read_as_people_write_them,
           an_option_is_never_taken_for_another, common_words_are_aliases_or_get_the_right_suggestion,
           help_and_tables_fit_the_terminal, the_manual_page_is_what_the_table_says,
           help_explains_each_option_for_its_command, bash_completes_words_options_and_the_clusters_objects)
