/* SPDX-License-Identifier: Apache-2.0 */
/* time_order.h - how a program's tar gives the order of its files' times without the times.
 *
 * A file's rank is the number of distinct later times in the program. Its mtime in the tar is one of two bases plus
 * that rank, so the tar changes only with the order. The worker turns ranks into recent times (copy.h). Data has no
 * rank, since jobs with different orders share it. */
#ifndef MILLRACE_JOB_TIME_ORDER_H
#define MILLRACE_JOB_TIME_ORDER_H

#define ORDER_RANKS 1000000        /* more than a program has files */
#define ORDER_AFTER_DATA 200000000 /* also if there is no data */
#define ORDER_BEFORE_DATA (ORDER_AFTER_DATA + ORDER_RANKS)
#define ORDER_END (ORDER_BEFORE_DATA + ORDER_RANKS)

#endif
