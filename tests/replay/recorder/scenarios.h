// Scripted logs for the cases that random commands rarely reach.
#pragma once

// Each founding, each jump between two schemas, and each value of `compatibility.release` (behaviours.c).
void record_behaviours();

// Short stories, each told at every schema (scenarios.c).
void record_scenarios();

// Sites that reach a limit which depends on the schema (limits.c).
void record_limits();
