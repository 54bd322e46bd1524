ananta_fuzz_target(frames SOURCES fuzz_frames.c DEPENDS io)
