/* Runs a fuzz harness on the files that the command line names, so that the corpus is a test in builds without libFuzzer. */
#include <err.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
__attribute__((weak)) int LLVMFuzzerInitialize(int *argc, char ***argv);

static void replay(const char *path)
{
    struct stat status;
    FILE *file = fopen(path, "rb");
    if (!file || fstat(fileno(file), &status) != 0)
        err(1, "cannot open %s", path);

    /* The buffer has the exact size of the input, so that AddressSanitizer reports a read beyond it. */
    size_t size = (size_t)status.st_size;
    uint8_t *data = malloc(size);
    if (!data || fread(data, 1, size, file) != size)
        err(1, "cannot read %s", path);
    fclose(file);

    fprintf(stderr, "replaying %s\n", path);
    LLVMFuzzerTestOneInput(data, size);
    free(data);
}

int main(int argc, char **argv)
{
    if (argc < 2)
        errx(2, "usage: %s FILE...", argv[0]);
    if (LLVMFuzzerInitialize)
        LLVMFuzzerInitialize(&argc, &argv);
    for (int i = 1; i < argc; i++)
        replay(argv[i]);
    return 0;
}
