// How long a test on the real clock waits for an event that must come. The limit only ends a test that hangs: it asserts no speed.
#pragma once

#define HANG_MS 30000
