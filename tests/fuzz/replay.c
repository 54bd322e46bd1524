// Takes libFuzzer's place in a build without instrumentation: gives a fuzz target each file that the command line names, and nothing else.
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
__attribute__((weak)) int LLVMFuzzerInitialize(int *argc, char ***argv);

static void replay(const char *path)
{
	FILE *file = fopen(path, "rb");
	CHECK(file != NULL && fseek(file, 0, SEEK_END) == 0);
	size_t size = (size_t)ftell(file);
	uint8_t *data = malloc(size + (size == 0));
	CHECK(data != NULL && fseek(file, 0, SEEK_SET) == 0 && fread(data, 1, size, file) == size);
	CHECK(fclose(file) == 0);
	(void)fprintf(stderr, "input %s\n", path); // the last such line names the input that failed
	LLVMFuzzerTestOneInput(data, size);
	free(data);
}

int main(int argc, char **argv)
{
	if (LLVMFuzzerInitialize != NULL)
		LLVMFuzzerInitialize(&argc, &argv);
	for (int i = 1; i < argc; i++)
		replay(argv[i]);
	return EXIT_SUCCESS;
}
