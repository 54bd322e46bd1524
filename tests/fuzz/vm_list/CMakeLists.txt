ananta_fuzz_target(vm_list SOURCES fuzz_vm_list.c DEPENDS manager_api)
