#include "manager/clients/api/plan/dry_run.h"
#include "manager/clients/api/plan/versions.h"
#include "manager/clients/api/settings/settings.h"

#define ARG_VERBOSE ARG("verbose", ARG_FLAG, IN_QUERY, "Add `status`, which lists every setting.")
#define ARGS_SETTINGS                                                                             \
	ARG("unchanged_since", ARG_NUMBER, IN_QUERY,                                                  \
	    "Make the change only if the settings have not changed after this version of the site."), \
		ARG_PREVIEW, ARGS_CHANGE

static const struct operation operations[] = {
	{ "settings.show", "GET", "/v1/settings", "Show the settings", nullptr, ARGUMENTS(ARG_VERBOSE), "Settings",
	  .has_etag = true, .is_shared = true, .run = settings_show },
	{ "settings.put", "PUT", "/v1/settings", "Apply a document of settings",
	  "Omitted settings stay as they are, and the value \"default\" resets a setting.",
	  ARGUMENTS(ARG("document", ARG_JSON, AS_BODY, "The settings.", .is_required = true, .shape = "SettingsInput"),
	            ARGS_SETTINGS),
	  "SettingsChange", .has_etag = true, .run = settings_put },
	{ "settings.patch", "PATCH", "/v1/settings", "Change some settings",
	  "The body is a JSON merge patch: omitted settings stay, and null restores a default.",
	  ARGUMENTS(ARG("document", ARG_JSON, AS_BODY, "The settings to change.", .is_required = true,
	                .shape = "{*: {*: any}|null}"),
	            ARGS_SETTINGS),
	  "SettingsChange", .has_etag = true, .run = settings_patch },
	{ "settings.reset", "DELETE", "/v1/settings", "Restore the default settings", nullptr, ARGUMENTS(ARGS_SETTINGS),
	  "SettingsChange", .has_etag = true, .run = settings_reset },
	{ "settings.set", "POST", "/v1/settings/assignments", "Change settings, or single items of their lists", nullptr,
	  ARGUMENTS(ARG("assignments", ARG_JSON, IN_BODY, "Each is KEY=VALUE, KEY=default, KEY+=ITEM or KEY-=ITEM.",
	                .is_required = true, .shape = "[string]"),
	            ARGS_SETTINGS),
	  "SettingsChange", .has_etag = true, .run = settings_assign },
	{ "settings.versions", "GET", "/v1/settings/versions", "List the versions of the settings, newest first", nullptr,
	  ARGUMENTS(ARGS_PAGE), "Page<SettingsVersion>", .is_shared = true, .run = settings_list_versions },
	{ "settings.version", "GET", "/v1/settings/versions/{version}", "Show the settings as they were at a version",
	  nullptr, ARGUMENTS(ARG_VERSION, ARG_VERBOSE), "Settings", .is_shared = true, .run = settings_show_version },
	{ "settings.rollback", "POST", "/v1/settings/rollback", "Restore an earlier version of the settings", nullptr,
	  ARGUMENTS(ARG_ROLLBACK_TO, ARGS_SETTINGS), "SettingsChange", .has_etag = true, .run = settings_roll_back },
	{ 0 },
};

static const struct shape shapes[] = {
	{ "Settings",
	  "{...SettingsDocument, status?: {applied: boolean (false: all are defaults), fields: [{field: string, value: "
	  "any, default?: string (what an omitted word means in this site)}]}}",
	  "The site's settings. PUT ignores `status`." },
	{ "SettingsVersion",
	  "{version: integer, time: time|null, " SHAPE_AUTHOR ", present: boolean, changes: [FieldChange], "
	  "time_uncertain?: UncertainTime}",
	  "A stored version of the settings." },
	{ "SettingsChange", "{...Change, changes: [FieldChange], warnings: [string]}",
	  "The outcome of a change of the settings." },
	{ 0 },
};

const struct api_area settings_area = {
	.title = "Settings", .text = "What holds for the whole site.", .operations = operations, .shapes = shapes
};
