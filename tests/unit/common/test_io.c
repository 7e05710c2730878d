/* SPDX-License-Identifier: Apache-2.0 */
/* test_io.c - whole reads and writes, with signals, limits and short files. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/sys/io.h"
#include "tests/unit/check.h"

#define BYTES (4 << 20) /* more than a pipe holds */

static unsigned char         sent[BYTES], received[BYTES];
static int                   ends[2];
static volatile sig_atomic_t signal_count, received_len;

/* Reads at every second signal only, so that a blocked write alternates between a short count and EINTR. */
static void on_alarm(int number)
{
    int     saved = errno;
    ssize_t got;

    (void)number;
    if (syscall(SYS_gettid) != getpid()) /* a thread of OpenBLAS, which would race with the main one */
        return;
    got = ++signal_count % 2 ? 0 : read(ends[0], received + received_len, BYTES - (size_t)received_len);
    received_len += got > 0 ? (int)got : 0;
    errno = saved;
}

static void write__continues_after_signals(void **state)
{
    (void)state;
    for (size_t i = 0; i < BYTES; i++)
        sent[i] = (unsigned char)(i % 251);
    assert_false(pipe(ends) || fcntl(ends[0], F_SETFL, O_NONBLOCK));
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = on_alarm}, NULL);
    setitimer(ITIMER_REAL, &(struct itimerval){{0, 1000}, {0, 1000}}, NULL);
    assert_int_equal(io_write(ends[1], sent, BYTES), BYTES);
    while (received_len < BYTES)
        pause();
    setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL);
    assert_memory_equal(received, sent, BYTES);
}

static void write__stops_at_a_full_non_blocking_pipe(void **state)
{
    (void)state;
    assert_false(pipe2(ends, O_NONBLOCK));
    assert_int_equal(io_write(ends[1], sent, BYTES), fcntl(ends[1], F_GETPIPE_SZ));
    assert_int_equal(errno, EAGAIN);
}

static void transfer_at_an_offset__returns_its_count_and_why_it_stopped(void **state)
{
    int           fd = memfd_create("io", 0);
    char          text[8] = "";
    struct rlimit limit;
    size_t        written;

    (void)state;
    signal(SIGXFSZ, SIG_IGN);
    getrlimit(RLIMIT_FSIZE, &limit);
    setrlimit(RLIMIT_FSIZE, &(struct rlimit){6, limit.rlim_max});
    written = io_write_at(fd, "abcdef", 6, 2);
    setrlimit(RLIMIT_FSIZE, &limit);
    assert_int_equal(errno, EFBIG);
    assert_int_equal(written, 4);
    assert_int_equal(io_read_at(fd, text, 7, 3), 3);
    assert_int_equal(errno, 0);
    assert_string_equal(text, "bcd");
    close(fd);
    assert_int_equal(io_read_at(-1, text, 1, 0), 0);
    assert_int_equal(errno, EBADF);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(write__continues_after_signals),
        cmocka_unit_test(write__stops_at_a_full_non_blocking_pipe),
        cmocka_unit_test(transfer_at_an_offset__returns_its_count_and_why_it_stopped),
    };

    return cmocka_run_group_tests_name("io", tests, NULL, NULL);
}
