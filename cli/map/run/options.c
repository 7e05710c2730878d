/* SPDX-License-Identifier: Apache-2.0 */
/* options.c - see the header. */
#include "cli/map/run/options.h"

#include <stdlib.h>
#include <string.h>

#include "cli/client/groups.h"
#include "cli/map/core/choice.h"
#include "cli/map/core/names.h"
#include "cli/map/core/state.h"
#include "cli/query.h"
#include "common/buf.h"
#include "common/job/object.h"
#include "common/text.h"
#include "common/textfile.h"

enum {
    KIND,
    OPS,
    COMMAND,
    PROGRAM,
    PARAM = PROGRAM + PROGRAM_PARAM,
    JOBS = PROGRAM + PROGRAM_COUNT,
    RETRIES,
    TIMEOUT,
    HALT,
    DRY_RUN,
    JOBLOG,
    RESUME,
    RESUME_FAILED,
    INCLUDE,
    EXCLUDE,
    TIMES,
    NAME,
    RETAIN,
    EXTENSION
};

const struct option map_option_rows[] = {
    [KIND] = {"kind", 'k', OPTION_TEXT, "KIND", "the kind of the jobs: image, hash ..", 0, 0,
              "image command hash spin"},
    [OPS] = {"ops", 0, OPTION_TEXT, "OPS", "what is done to images (rotate:45,scale:0.5); says --kind image", 0, 0,
             NULL},
    [COMMAND] = {"command", 'c', OPTION_TEXT, "NAME", "a command that the operator has listed; says --kind command", 0,
                 0, NULL},
    PROGRAM_ROWS(PROGRAM),
    [JOBS] = {"jobs", 'j', OPTION_COUNT, "N", "files in flight, at most (twice as many as run, at least 64)", 1, 4096,
              NULL},
    [RETRIES] = {"retries", 0, OPTION_COUNT, "N", "how often the fleet tries a file whose fault may pass", 1, 100,
                 NULL},
    [TIMEOUT] = {"timeout", 0, OPTION_SECONDS, "DURATION",
                 "of one attempt; it is killed after that; may be another with --resume", 1, 1000000000, NULL},
    [HALT] = {"halt", 0, OPTION_TEXT, "RULE", "give up after failures: soon,fail=N now,fail=N or ..,fail=P%", 0, 0,
              "never soon,fail=1 now,fail=1"},
    [DRY_RUN] = {"dry-run", 'n', OPTION_FLAG, NULL, "print what would be done, and do nothing", 0, 0, NULL},
    [JOBLOG] = {"joblog", 0, OPTION_FILE, "FILE", "a line for each file that ended, as GNU parallel writes it", 0, 0,
                NULL},
    [RESUME] = {"resume", 0, OPTION_FLAG, NULL, "continue the run in OUTPUT, with the program as it is now", 0, 0,
                NULL},
    [RESUME_FAILED] = {"resume-failed", 0, OPTION_FLAG, NULL, "continue it, and run the failed files again", 0, 0,
                       NULL},
    [INCLUDE] = {"include", 0, OPTION_TEXTS, "PATTERN", "only files with such a name, as *.jpg; may be repeated", 0, 0,
                 NULL},
    [EXCLUDE] = {"exclude", 0, OPTION_TEXTS, "PATTERN", "no file or folder with such a name; may be repeated", 0, 0,
                 NULL},
    [TIMES] = {"times", 0, OPTION_FLAG, NULL, "outputs get the times of their files", 0, 0, NULL},
    [NAME] = {"name", 0, OPTION_TEXT, "NAME", "by which status, ls and cancel find the jobs (the name of OUTPUT)", 0, 0,
              NULL},
    [RETAIN] = GROUP_RETAIN_ROW,
    [EXTENSION] = {"extension", 0, OPTION_TEXT, "EXT", "of the outputs in a bucket, as png (that of each input)", 0, 0,
                   NULL},
    {0},
};

/* However the list is written, the gateway gets it with commas alone. */
static void put_ops(const char *ops, struct buf *target)
{
    struct buf list = {0};
    char      *copy = xstrdup(ops), *rest = copy, *word;

    while ((word = text_next_word(&rest)))
        buf_printf(&list, "%s%s", list.len ? "," : "", word);
    buf_append(&list, "", 1);
    query_put(target, "ops", list.data);
    buf_free(&list);
    free(copy);
}

/* With such a parameter, all jobs would read or write the same object. */
static bool names_object(const char *param)
{
    static const char *const starts[] = {"input_object=", "output_object=", "input=" OBJECT_SCHEME,
                                         "output=" OBJECT_SCHEME};

    param += strncmp(param, "job.", 4) ? 0 : 4;
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
        if (!strncmp(param, starts[i], strlen(starts[i])))
            return true;
    return false;
}

static enum err put_params(const struct line *line, struct buf *target, struct fault *why)
{
    const char *param;

    for (int at = 0; (param = line_next(line, PARAM, &at));)
        if (names_object(param))
            return fault_set(why, ERR_PARAM,
                             "--param cannot name an object; give s3://BUCKET/PREFIX as DATASET or OUTPUT");
        else if (!query_put_pair(target, param))
            return fault_set(why, ERR_PARAM, "--param takes NAME=VALUE, not '%.80s'", param);
    return ERR_OK;
}

static enum err put_query(const struct line *line, struct buf *target, struct fault *why)
{
    if (line_has(line, COMMAND))
        query_put(target, "command", line_text(line, COMMAND, NULL));
    if (line_has(line, OPS))
        put_ops(line_text(line, OPS, NULL), target);
    return put_params(line, target, why);
}

/* KIND?QUERY; NULL when the line says nothing of it. */
static enum err make_target(const struct line *line, char **out, struct fault *why)
{
    const char *implied = line_has(line, COMMAND) ? "command" : line_has(line, OPS) ? "image" : NULL;
    const char *kind = line_text(line, KIND, implied);
    struct buf  target = {0};
    enum err    e = ERR_OK;

    if (kind && implied && strcmp(kind, implied) != 0)
        e = fault_set(why, ERR_PARAM, "--%s goes with --kind %s", line_has(line, COMMAND) ? "command" : "ops", implied);
    if (!e && line_has(line, COMMAND) && line_has(line, OPS))
        e = fault_set(why, ERR_PARAM, "--command and --ops do not go together");
    if (!e && !kind && !line->program && line_has(line, PARAM))
        e = fault_set(why, ERR_PARAM, "--kind is missing: what is to be done with the files?");
    query_escape(&target, kind ? kind : "");
    if (!e)
        e = put_query(line, &target, why);
    if (!e && kind)
        *out = buf_detach(&target);
    buf_free(&target);
    return e;
}

/* The program itself is sent when there is a gateway. */
static enum err check_program(const struct line *line, const struct map_options *out, struct fault *why)
{
    const char *option = !out->resumes || out->target ? program_option_given(line, PROGRAM) : NULL;

    if (line_has(line, PROGRAM + PROGRAM_ENVIRONMENT))
        option = "env";
    if (!line->program && option)
        return fault_set(why, ERR_PARAM, "--%s goes with a program: -- python3 fit.py {in} {out}", option);
    if (line->program && !*line->program)
        return fault_set(why, ERR_PARAM, "behind \"--\" stands what is run, as in: -- python3 fit.py {in} {out}");
    if (line->program && out->target)
        return fault_set(why, ERR_PARAM,
                         "a program behind \"--\" does not go together with --kind, --ops or --command");
    return ERR_OK;
}

static enum err put_extension(const char *given, struct buf *choice, struct fault *why)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-+";
    const char       *text = given + (*given == '.');

    if (text[strspn(text, plain)] || strlen(text) >= CHOICE_EXTENSION_BYTES || !choice_put(choice, "extension", text))
        return fault_set(why, ERR_PARAM, "--extension is '%.40s'; it takes up to %d letters and digits, as png or tgz",
                         given, CHOICE_EXTENSION_BYTES - 1);
    return ERR_OK;
}

/* True if --extension names a format of images that the operations do not convert to. */
static bool misnames_images(const char *extension, const char *target)
{
    const char *text = extension + (*extension == '.');
    const char *type = names_type_of(text, strlen(text));

    return target_has_pictures(target) && !strncmp(type, "image/", strlen("image/")) &&
           strcmp(type, target_result_type(target)) != 0;
}

static enum err check_buckets(const struct line *line, const struct map_options *o, struct fault *why)
{
    if (object_has_scheme(o->output) && line_has(line, TIMES))
        return fault_set(why, ERR_PARAM, "--times needs a folder as OUTPUT: the time of an object cannot be set");
    if (!object_has_scheme(o->output) && line_has(line, EXTENSION))
        return fault_set(why, ERR_PARAM,
                         "--extension needs a bucket as OUTPUT: in a folder, the type of a result gives its extension");
    if (o->target && misnames_images(line_text(line, EXTENSION, ""), o->target))
        return fault_set(why, ERR_PARAM,
                         "--extension does not change the format of an image; end --ops with convert, as in "
                         "convert:png, which sets the extension too");
    if (object_has_scheme(o->dataset) && o->target && target_is_of_kind(o->target, "matrix"))
        return fault_set(why, ERR_PARAM,
                         "a product needs two objects, and map gives each job one; use millrace matmul");
    if (o->joblog && object_has_scheme(o->joblog))
        return fault_set(why, ERR_PARAM, "--joblog takes a local file, not an object");
    return ERR_OK;
}

/* What was said of the files, as choice.h has it; NULL: nothing. */
static enum err make_choice(const struct line *line, char **out, struct fault *why)
{
    static const struct {
        int         option;
        const char *word;
    } rows[] = {{INCLUDE, "include"}, {EXCLUDE, "exclude"}};
    struct buf  choice = {0};
    enum err    e = ERR_OK;
    const char *pattern;

    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        for (int at = 0; !e && (pattern = line_next(line, rows[i].option, &at));)
            if (!choice_put(&choice, rows[i].word, pattern))
                e = fault_set(why, ERR_PARAM, "--%s takes the pattern of a name, as *.jpg, not '%.80s'", rows[i].word,
                              pattern);
    if (!e && line_has(line, EXTENSION))
        e = put_extension(line_text(line, EXTENSION, NULL), &choice, why);
    if (line_has(line, TIMES))
        buf_text(&choice, "times\n");
    if (!e && choice.len)
        *out = buf_detach(&choice);
    buf_free(&choice);
    return e;
}

enum err map_options_read(const struct line *line, struct map_options *out, struct fault *why)
{
    const char *halt = line_text(line, HALT, "never");

    *out = (struct map_options){
        .dataset = line->operands[0],
        .output = line->operands[1],
        .name = line_text(line, NAME, NULL),
        .retain_s = line_count(line, RETAIN, -1),
        .joblog = line_text(line, JOBLOG, NULL),
        .limits = {line_count(line, RETRIES, 0), line_count(line, TIMEOUT, 0)},
        .jobs = (unsigned)line_count(line, JOBS, 0),
        .program_option = program_option_given(line, PROGRAM),
        .is_dry = line_has(line, DRY_RUN),
        .resumes = line_has(line, RESUME) || line_has(line, RESUME_FAILED),
        .redoes_failed = line_has(line, RESUME_FAILED),
    };
    if (!halt_parse(halt, &out->halt))
        return fault_set(why, ERR_PARAM,
                         "--halt is '%.40s'; it takes never, soon,fail=N, now,fail=N, or a percentage: soon,fail=10%%",
                         halt);
    if (out->name && text_check("--name", out->name, GROUP_NAME_BYTES - 1, "", why))
        return ERR_PARAM;
    if (make_choice(line, &out->choice, why) || make_target(line, &out->target, why) || check_buckets(line, out, why))
        return ERR_PARAM;
    return check_program(line, out, why);
}

enum outcome map_options_read_program(struct line *line, struct map_options *o)
{
    enum outcome outcome = program_read(line, PROGRAM, &o->program);

    o->program.skipped[0] = o->dataset; /* they may lie in the program's folder */
    o->program.skipped[1] = o->output;
    o->program.is_dry = o->is_dry;
    return outcome;
}

char *map_options_command(const struct line *line)
{
    struct buf target = {0};

    buf_text(&target, "run");
    if (line_has(line, PROGRAM + PROGRAM_ENVIRONMENT))
        query_put(&target, "env", line_text(line, PROGRAM + PROGRAM_ENVIRONMENT, NULL));
    for (const char *const *word = line->program; *word; word++)
        query_put(&target, "arg", *word);
    (void)put_params(line, &target, &(struct fault){0}); /* map_options_read has checked them */
    return buf_detach(&target);
}

void map_options_free(struct map_options *o)
{
    free(o->target);
    free(o->choice);
    program_fini(&o->program);
    *o = (struct map_options){0};
}
