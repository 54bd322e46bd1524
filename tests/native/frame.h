// Runs a program on one frame, with the helpers that read, change and redirect it.
#pragma once

#include "tests/native/helpers.h"
#include "tests/native/native.h"

int native_frame_run(struct native_frame *frame, native_program_fn program);
