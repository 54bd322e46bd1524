// Memory in hugepages: where it lies, what is in it, that it can be had again and again.
#include <sys/mman.h>

#include "common/io/os/pages.h"

#include <errno.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "tests/support/suite.h"

START_TEST(pages_begin_at_a_hugepage_and_are_zero)
{
	static const size_t sizes[] = { 1, 4096, PAGES_HUGE_BYTES - 1, PAGES_HUGE_BYTES, PAGES_HUGE_BYTES + 1 };
	for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
		uint8_t *pages = pages_create(sizes[i]);
		ck_assert_ptr_nonnull(pages);
		ck_assert_uint_eq((uintptr_t)pages % PAGES_HUGE_BYTES, 0);
		for (size_t k = 0; k < sizes[i]; k++)
			ck_assert_uint_eq(pages[k], 0);
		memset(pages, 0xff, sizes[i]); // what is freed here must not come back
		pages_destroy(pages, sizes[i]);
	}
}
END_TEST

START_TEST(several_lie_apart)
{
	enum { N = 4 };
	uint8_t *pages[N];
	for (int i = 0; i < N; i++) {
		pages[i] = pages_create(PAGES_HUGE_BYTES);
		memset(pages[i], i + 1, PAGES_HUGE_BYTES);
	}
	for (int i = 0; i < N; i++) {
		ck_assert_uint_eq(pages[i][0], i + 1);
		ck_assert_uint_eq(pages[i][PAGES_HUGE_BYTES - 1], i + 1);
		pages_destroy(pages[i], PAGES_HUGE_BYTES);
	}
}
END_TEST

START_TEST(too_much_is_refused_and_nothing_is_freed)
{
	ck_assert_ptr_null(pages_create(SIZE_MAX));
	ck_assert_ptr_null(pages_create(SIZE_MAX / 4));
	pages_destroy(NULL, 100);
}
END_TEST

START_TEST(trimming_gives_back_only_whole_pages_of_zeroes)
{
	enum { PAGE = 4096, N = 8 };
	unsigned char is_resident[N];
	uint8_t *pages = pages_create(N * PAGE);
	pages[2 * PAGE] = 1;
	pages[5 * PAGE - 1] = 2;
	pages_trim(pages + 1, N * PAGE - 2);
	ck_assert_int_eq(mincore(pages, N * PAGE, is_resident), 0);
	ck_assert_mem_eq(is_resident, ((unsigned char[N]){ 1, 0, 1, 0, 1, 0, 0, 1 }), N);
	ck_assert_uint_eq(pages[2 * PAGE] + pages[5 * PAGE - 1], 3);
	pages_trim(NULL, 0);
	pages_destroy(pages, N * PAGE);
}
END_TEST

static bool is_before_linux_5_14;

// Takes the place of the C library's function.
int madvise(void *addr, size_t len, int advice)
{
	if (is_before_linux_5_14 && advice == MADV_POPULATE_WRITE) {
		errno = EINVAL;
		return -1;
	}
	return (int)syscall(SYS_madvise, addr, len, advice);
}

START_TEST(populating_keeps_the_contents_and_reports_a_missing_page_on_any_kernel)
{
	enum { PAGE = 4096, N = 4 };
	for (int is_old = 0; is_old < 2; is_old++) {
		unsigned char is_resident[N];
		const int fd = memfd_create("pages", 0);
		is_before_linux_5_14 = is_old;
		ck_assert_int_eq(ftruncate(fd, N * PAGE), 0);
		uint8_t *pages = mmap(NULL, (N + 1) * PAGE, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
		pages[PAGE] = 7;
		ck_assert_int_eq(pages_populate(pages + 1, (N - 1) * PAGE), 0);
		ck_assert_int_eq(mincore(pages, N * PAGE, is_resident), 0);
		ck_assert_mem_eq(is_resident, ((unsigned char[N]){ 1, 1, 1, 1 }), N);
		ck_assert_uint_eq(pages[PAGE], 7);
		ck_assert_int_eq(pages_populate(pages, N * PAGE + 1), ERR_NO_MEMORY); // a write there would raise SIGBUS
		munmap(pages, (N + 1) * PAGE);
		close(fd);
	}
}
END_TEST

SUITE_MAIN("pages", populating_keeps_the_contents_and_reports_a_missing_page_on_any_kernel,
           trimming_gives_back_only_whole_pages_of_zeroes, pages_begin_at_a_hugepage_and_are_zero, several_lie_apart,
           too_much_is_refused_and_nothing_is_freed)
