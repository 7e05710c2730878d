/* SPDX-License-Identifier: Apache-2.0 */
/* filter_export.c - for LD_PRELOAD: a program writes its seccomp filter to standard error instead of loading it.
 *
 * qemu-user cannot load a filter, so tests/deploy/packaging/test_arm64.py evaluates the exported one.
 */
#include <seccomp.h>
#include <unistd.h>

#define API_LEVEL 3 /* includes TSYNC and KILL_PROCESS, for which libseccomp would otherwise probe the kernel */

__attribute__((constructor)) static void assume_kernel_support(void) { seccomp_api_set(API_LEVEL); }

int seccomp_load(scmp_filter_ctx ctx) { return seccomp_export_bpf(ctx, STDERR_FILENO); }
