// Below SCHEMA_EXPLICIT, a site behaves as one of the releases up to 0.7.0, and a few decisions of the state machine
// depend on that. Stored logs hold such entries, and a replica of 0.7.0 must decide alike until the site is finalized.
//
// A site has two releases in its cluster_info: the one that it began with, and the one that it behaves as unless its
// setting `compatibility` names another. If they are not recorded, the schema implies them. All of this is frozen.
#pragma once

#include "common/model/objects/store.h"

// The numbers are stored.
enum release : uint8_t {
	RELEASE_NONE,
	RELEASE_0_1_0,
	RELEASE_0_2_0,
	RELEASE_0_3_0,
	RELEASE_0_4_0,
	RELEASE_0_5_0,
	RELEASE_0_6_0,
	RELEASE_0_7_0,
};

// The stored values of cluster_settings.compatibility.
enum release_setting : uint8_t {
	SETTING_DEFAULT,
	SETTING_0_2_0,
	SETTING_CURRENT,
	SETTING_0_3_0,
	SETTING_0_4_0,
	SETTING_0_1_0, // this one and the following need SCHEMA_RELEASES
	SETTING_0_5_0,
	SETTING_0_6_0,
	SETTING_0_7_0,
};

enum behaviour {
	BEHAVIOUR_STOP_KEEPS_ADDRESS, // a VM that its agent stops keeps its address
	BEHAVIOUR_FAIR_EVENTS, // a full ring of events loses the oldest event of the busiest tenant
	BEHAVIOUR_DEFAULT_BYTE_QUOTA, // a tenant without `--max-mb` has a quota of bytes
	BEHAVIOUR_UNDEFINE_FREES_ADDRESS, // a libvirt domain that is undefined frees its address
	BEHAVIOUR_REBUILT_VM_KEEPS_ADDRESS, // a member that is rebuilt with a new MAC keeps its address
	BEHAVIOUR_SPREADING, // these two are inherited values (objects/inherited.h)
	BEHAVIOUR_GRACEFUL_RESTART,
};

// Returns true if the site has this behaviour. The store may be that of a mux or an agent, which lacks the schema.
bool replay_has(const struct store *s, enum behaviour b);

// Returns the release that the site would behave as with this value of its setting.
enum release replay_behaves_as(const struct store *s, uint8_t setting);

// Returns the word by which an event names this value of the setting, or NULL if there is no such value.
const char *replay_name_setting(uint8_t setting);

// Records the release of a site that skips the schemas of the next release in a raise, so that it keeps its behaviour.
// Returns false if there is nothing to record.
bool replay_keep_release(struct cluster_info *cluster, uint32_t old_schema, uint32_t schema);
