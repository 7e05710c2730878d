/* SPDX-License-Identifier: Apache-2.0 */
/* collect-probe - reads the members of struct file_facts from standard input, one byte each. For each set it writes
 * three bytes: the verdict, and the origin without and with an extension. */
#include <stdio.h>

#include "cli/results/files/verdict.h"

int main(void)
{
    for (unsigned char in[6]; fread(in, sizeof in, 1, stdin) == 1;) {
        struct file_facts f = {in[0], in[1], in[2], in[3], in[4], in[5]};
        enum verdict      v = verdict_of(&f);

        printf("%c%c%c", (int)v, (int)verdict_origin(&f, v, false), (int)verdict_origin(&f, v, true));
    }
    return 0;
}
