# cmake -DNM=nm -DOBJECT=FILE.bpf.o -DSOURCE=FILE.c -DPREFIX=prefix -DOUTPUT=FILE.c -P symbols.cmake
#
# Writes a file that includes the filters' source. Each global name of their BPF object gets the prefix, so that both
# roles and the programs' own code can be linked together, and a row in the array `prefix_symbols`.
execute_process(COMMAND ${NM} --extern-only --defined-only --format=just-symbols ${OBJECT} OUTPUT_VARIABLE names COMMAND_ERROR_IS_FATAL ANY)
string(REGEX REPLACE "([^\n]+)" "#define \\1 ${PREFIX}_\\1" renames "${names}")
string(REGEX REPLACE "([^\n]+)" "{ \"\\1\", (void *)&\\1 }," rows "${names}")
file(WRITE ${OUTPUT} "${renames}#include \"${SOURCE}\"\nconst struct native_symbol ${PREFIX}_symbols[] = {\n${rows}{ 0 } };\n")
