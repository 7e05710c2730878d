/* SPDX-License-Identifier: Apache-2.0 */
/* spelling.c - compares words by their optimal string alignment distance. */
#include "common/spelling.h"

#include <ctype.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#define WORD_MIN 3  /* a shorter word is close to too many others */
#define WORD_MAX 32 /* longer ones are not compared */
#define TWO_EDITS_MIN 6
#define PREFIX_COST 6 /* more than two edits cost */

static bool is_same(char a, char b) { return tolower((unsigned char)a) == tolower((unsigned char)b); }

/* An edit inserts, deletes or replaces a letter, or swaps two neighbours. */
static size_t count_edits(const char *a, size_t a_len, const char *b, size_t b_len)
{
    size_t edits[WORD_MAX + 1][WORD_MAX + 1] = {0};

    for (size_t i = 0; i <= a_len; i++)
        for (size_t j = 0; j <= b_len; j++) {
            size_t least = i + j;

            if (i && j) {
                least = MIN(edits[i - 1][j], edits[i][j - 1]) + 1;
                least = MIN(least, edits[i - 1][j - 1] + !is_same(a[i - 1], b[j - 1]));
            }
            if (i > 1 && j > 1 && is_same(a[i - 1], b[j - 2]) && is_same(a[i - 2], b[j - 1]))
                least = MIN(least, edits[i - 2][j - 2] + 1);
            edits[i][j] = least;
        }
    return edits[a_len][b_len];
}

/* Returns SIZE_MAX if the word is not close. The same length breaks a tie: "stauts" is "status", not "stats". */
static size_t cost_of(const struct spelling *s, const char *known)
{
    size_t len = strlen(known), edits;

    if (s->len < WORD_MIN || s->len > WORD_MAX || len > WORD_MAX)
        return SIZE_MAX;
    edits = count_edits(s->given, s->len, known, len);
    if (edits <= (s->len < TWO_EDITS_MIN ? 1 : 2))
        return 2 * edits + (len != s->len);
    return len >= WORD_MIN && !strncasecmp(s->given, known, MIN(len, s->len)) ? PREFIX_COST : SIZE_MAX;
}

struct spelling spelling_of(const char *given, size_t len) { return (struct spelling){given, len, NULL, SIZE_MAX}; }

void spelling_consider(struct spelling *s, const char *known)
{
    size_t cost = cost_of(s, known);

    if (cost < s->cost) {
        s->best = known;
        s->cost = cost;
    }
}

void spelling_suggest(const struct spelling *s, struct fault *why)
{
    if (why && s->best) {
        size_t len = strlen(why->detail);

        snprintf(why->detail + len, sizeof why->detail - len, "; did you mean '%s'?", s->best);
    }
}
