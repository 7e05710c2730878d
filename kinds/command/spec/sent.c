/* SPDX-License-Identifier: Apache-2.0 */
/* sent.c - the spec of the kind `run`: a program that a client sends, run in an environment that the operator lists. */
#include "kinds/command/spec/sent.h"

#include <jansson.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/job/blobname.h"
#include "common/job/job.h"
#include "common/str.h"
#include "kinds/command/spec/build.h"
#include "kinds/command/spec/in_place.h"
#include "kinds/command/spec/multipart.h"
#include "kinds/command/spec/fill.h"
#include "kinds/command/spec/language.h"
#include "kinds/command/spec/variables.h"
#include "common/sys/quote.h"
#include "common/sys/unquoted.h"
#include "kinds/render.h"

#define NAME_MAX_BYTES 255     /* of a file name, on most file systems */
#define INPUT_MAX (1ULL << 40) /* bytes; MILLRACE_UPLOAD_MAX is lower */
#define INPUT_NAME "input"

enum {
    ROW_PROGRAM,
    ROW_ENV,
    ROW_NAME,
    ROW_ARG,
    ROW_BLOB,
    ROW_OUTPUT,
    ROW_SEPARATOR,
    ROW_PACKAGES,
    ROW_SET,
    ROW_BUILD,
    ROW_COLLECT,
    ROW_DATA,
    ROW_LOCALE
};

static const struct param params[] = {
    [ROW_PROGRAM] = {"program", PARAM_TEXT, 64, 64, false, NAN, "", "id of the program that was sent: 64 hex digits"},
    [ROW_ENV] = {"env", PARAM_TEXT, 1, 64, false, NAN, "",
                 "the environment; by default the first that the key may use"},
    [ROW_NAME] = {"name", PARAM_TEXT, 1, NAME_MAX_BYTES, false, NAN, "", "file name of the input"},
    [ROW_ARG] = {"arg", PARAM_LIST, 0, PARAMS_REST_BYTES - 5, false, NAN, "",
                 "the program and its arguments, in order"},
    [ROW_BLOB] = {"blob", PARAM_LIST, 38, 37 + NAME_MAX_BYTES, false, NAN, "", "ID/FILE: a blob as another input file"},
    [ROW_OUTPUT] = {"output", PARAM_TEXT, 1, 16, false, NAN, "",
                    "`tar`: return {out} as a tar even if it has one file"},
    [ROW_SEPARATOR] =
        {"separator", PARAM_TEXT, 1, 16, false, NAN, "",
         "a text to delete from the arguments; inside a placeholder such as {in}, it escapes the placeholder"},
    [ROW_PACKAGES] = {"packages", PARAM_TEXT, 64, 64, false, NAN, "",
                      "id of the Python packages that were sent: 64 hex digits"},
    [ROW_SET] = {"set", PARAM_LIST, 0, PARAMS_REST_BYTES - 5, false, NAN, "",
                 "NAME=VALUE: an environment variable of the program; no record shows it"},
    [ROW_BUILD] = {"build", PARAM_TEXT, 1, 16, false, NAN, "",
                   "instead of arg: builds the packages that the input lists, in the format requirements, project, "
                   "script, lock, script-lock or pylock"},
    [ROW_COLLECT] = {"collect", PARAM_INT, 0, 1, false, NAN, "",
                     "1: the result is a tar that also has the files that the program wrote. 0: they are deleted. "
                     "Otherwise they are kept beside the result"},
    [ROW_DATA] = {"data", PARAM_LIST, 1, PARAMS_REST_BYTES - 6, false, NAN, "",
                  "id of data that was sent, or [PATH=]s3://BUCKET/KEY: read-only files in the working directory"},
    [ROW_LOCALE] = {"locale", PARAM_LIST, 0, 100, false, NAN, "",
                    "NAME=VALUE: as set, for LANG or LC_*; but a worker that lacks this locale takes C.UTF-8"},
    {.type = PARAM_END},
};

/* ---- arguments ---- */

/* ${in} and ${out} are variables of a shell, Perl or JavaScript, not placeholders. */
static bool is_placeholder_at(const char *arg, const char *at, const char *placeholder)
{
    return starts_with(at, placeholder) && (at == arg || at[-1] != '$');
}

bool sent_mentions(const struct args *args, const char *text)
{
    const char *arg;

    for (size_t at = 0; (arg = args_next(args, "arg", &at));)
        for (const char *found = arg; (found = strstr(found, text)); found++)
            if (is_placeholder_at(arg, found, text))
                return true;
    return false;
}

bool sent_wants_tar(const struct args *args) { return args_text(args, ROW_OUTPUT) != NULL; }

bool sent_collects(const struct args *args) { return args->real[ROW_COLLECT] > 0; }

bool sent_keeps_files(const struct args *args) { return isnan(args->real[ROW_COLLECT]); }

/* Returns the position of {state} if the whole argument has the form [--NAME=]{state}[/PATH], else NULL. Inside program
 * text, "{state}" may mean something else. */
static const char *find_state(const char *arg)
{
    const char *value = arg + strspn(arg, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-");
    const char *at = *value == '=' ? value + 1 : arg, *after = at + sizeof SENT_STATE - 1;

    return starts_with(at, SENT_STATE) && (!*after || *after == '/') ? at : NULL;
}

bool sent_has_state(const struct args *args)
{
    const char *arg;

    for (size_t at = 0; (arg = args_next(args, "arg", &at));)
        if (find_state(arg))
            return true;
    return false;
}

/* Sets argv[index]. Returns false if a path could not be quoted. */
static bool fill(const char *arg, const char *separator, const struct places *places, char **argv, size_t index)
{
    struct buf  filled = {0};
    const char *state = find_state(arg);
    bool        is_quoted = true;

    for (const char *at = arg; *at;) {
        const char *path = at == state                            ? places->state
                           : is_placeholder_at(arg, at, SENT_IN)  ? places->in
                           : is_placeholder_at(arg, at, SENT_OUT) ? places->out
                                                                  : NULL;

        if (path) {
            is_quoted &= quote_path(argv, index, &filled, path);
            at += strcspn(at, "}") + 1;
        } else if (separator && starts_with(at, separator)) {
            at += strlen(separator);
        } else {
            buf_append(&filled, at++, 1);
        }
    }
    argv[index] = buf_detach(&filled);
    return is_quoted;
}

/* *out is owned, also on failure. */
static bool fill_all(const struct args *args, const struct places *places, char ***out)
{
    size_t      count = 0, at = 0;
    const char *arg;
    bool        is_quoted = true;

    while (args_next(args, "arg", &at))
        count++;
    *out = xcalloc(count + 1, sizeof **out);
    for (at = count = 0; (arg = args_next(args, "arg", &at));)
        is_quoted &= fill(arg, args_text(args, ROW_SEPARATOR), places, *out, count++);
    return is_quoted;
}

char **sent_argv(const struct args *args, const struct places *places)
{
    char **argv;

    (void)fill_all(args, places, &argv); /* sent_check_quoting has checked the name */
    return argv;
}

static enum err check_unquoted(const struct args *args, const char *name, struct fault *why)
{
    char      **words = NULL;
    const char *arg;
    enum err    e;

    for (size_t at = 0, count = 0; (arg = args_next(args, "arg", &at)); count++) {
        words = xrealloc(words, (count + 2) * sizeof *words);
        words[count] = (char *)arg;
        words[count + 1] = NULL;
    }
    e = words ? unquoted_check_input(words, name, why) : ERR_OK;
    free(words);
    return e;
}

enum err sent_check_quoting(const struct args *args, const struct sent *s, struct fault *why)
{
    char in[NAME_MAX_BYTES + 2], **argv;
    bool is_quoted;

    snprintf(in, sizeof in, "/%s", s->is_folder ? "" : s->files->name);
    is_quoted = fill_all(args, &(struct places){in, "/", "/"}, &argv);
    strings_free(argv);
    return is_quoted ? check_unquoted(args, in + 1, why) : command_refuse_name(in + 1, why);
}

enum err sent_environment(const struct commands *environments, const struct args *args, const struct command **out,
                          struct fault *why)
{
    const char *name = args_text(args, ROW_ENV);

    if (!environments)
        return fault_set(why, ERR_NO_PROGRAMS,
                         "no environments are listed here: MILLRACE_ENVIRONMENTS_FILE is not set");
    if (!name)
        return fault_set(why, ERR_PARAM, "env is missing: the environment to run in");
    *out = commands_find(environments, name);
    return *out ? ERR_OK : fault_set(why, ERR_PARAM, "there is no environment '%.60s'", name);
}

enum err sent_check_environment(const struct args *args, const struct command *environment, struct fault *why)
{
    if (args_text(args, ROW_PACKAGES) && !language_of(environment->argv[0]))
        return fault_set(why, ERR_PARAM, "packages are for Python, and the environment '%s' has %.200s; choose another",
                         environment->name, environment->argv[0]);
    return variables_check(args, environment, why);
}

/* ---- locating the input files ---- */

static struct sent_file *add_file(struct sent *s, const char *name, int blob, uint64_t offset, int64_t size)
{
    s->files = xrealloc(s->files, (s->count + 1) * sizeof *s->files);
    s->files[s->count] = (struct sent_file){xstrdup(name), blob, offset, size};
    return &s->files[s->count++];
}

void sent_free(struct sent *s)
{
    for (size_t i = 0; i < s->count; i++)
        free(s->files[i].name);
    free(s->files);
    *s = (struct sent){0};
}

static enum err refuse_refs(struct fault *why)
{
    return fault_set(why, ERR_BODY, "the input's blob references are malformed");
}

/* [NAME, NUMBER] with 0 <= NUMBER < end. */
static bool read_pair(const json_t *pair, json_int_t end, const char **name, json_int_t *number)
{
    const json_t *value = json_array_get(pair, 1);

    *name = json_string_value(json_array_get(pair, 0));
    *number = json_integer_value(value);
    return *name && json_is_integer(value) && *number >= 0 && *number < end;
}

static enum err read_body(const json_t *doc, int blob, uint64_t size, struct sent *out, struct fault *why)
{
    const json_t *files = json_object_get(doc, "files"), *pair;
    uint64_t      at = 0;
    const char   *name;
    json_int_t    bytes;
    size_t        i;

    json_array_foreach(files, i, pair)
    {
        if (!read_pair(pair, (json_int_t)(size - at) + 1, &name, &bytes))
            return refuse_refs(why);
        add_file(out, name, blob, at, bytes);
        at += (uint64_t)bytes;
    }
    return !files || at == size ? ERR_OK : refuse_refs(why);
}

static enum err read_named(const json_t *doc, json_int_t blob_count, struct sent *out, struct fault *why)
{
    const json_t *named = json_object_get(doc, "named"), *pair;
    const char   *name;
    json_int_t    blob;
    size_t        i;

    json_array_foreach(named, i, pair)
    {
        if (!read_pair(pair, blob_count, &name, &blob))
            return refuse_refs(why);
        add_file(out, name, (int)blob, 0, -1);
    }
    return ERR_OK;
}

static enum err check_names(const struct sent *s, struct fault *why)
{
    enum err e = ERR_OK;

    for (size_t i = 0; i < s->count && !e; i++) {
        e = command_check_name(s->files[i].name, why);
        for (size_t j = 0; j < i && !e; j++)
            if (strcmp(s->files[i].name, s->files[j].name) == 0)
                e = fault_set(why, ERR_PARAM, "two input files are called '%.60s'", s->files[i].name);
    }
    return e;
}

/* The refs must name a blob for a program or packages exactly if the job has their id. */
static bool read_archive(const json_t *doc, const struct args *args, int row, const char **id, int *blob)
{
    const json_t *index = json_object_get(doc, params[row].name);
    json_int_t    number = json_integer_value(index);

    *id = args_text(args, row);
    *blob = (int)number;
    return index ? *id && number >= 0 && number < (json_int_t)json_array_size(json_object_get(doc, "blobs")) : !*id;
}

static enum err read_refs(const json_t *doc, const struct args *args, const struct input *in, struct sent *out,
                          struct fault *why)
{
    const json_t *body = json_object_get(doc, "body");
    json_int_t    count = (json_int_t)json_array_size(json_object_get(doc, "blobs"));
    json_int_t    blob = body ? json_integer_value(body) : -1, size = json_integer_value(json_object_get(doc, "size"));
    const char   *name = args_text(args, ROW_NAME);
    enum err      e;

    if (blob >= count || size < 0 || (body && (blob < 0 || in->body_len)) ||
        !read_archive(doc, args, ROW_PROGRAM, &out->program, &out->program_blob) ||
        !read_archive(doc, args, ROW_PACKAGES, &out->packages, &out->packages_blob))
        return refuse_refs(why);
    e = read_body(doc, (int)blob, body ? (uint64_t)size : in->body_len, out, why);
    if (!e)
        e = read_named(doc, count, out, why);
    out->is_folder = json_object_get(doc, "files") || json_object_get(doc, "named");
    if (!e && (!out->is_folder || (!json_object_get(doc, "files") && (body || in->body_len))))
        add_file(out, name ? name : INPUT_NAME, (int)blob, 0, body ? size : (json_int_t)in->body_len);
    return e ? e : check_names(out, why);
}

/* Gateways of version 0.2.0 pass a result as {"blobs":[ID],"size":N}, without marking that blob as the body. */
static void mark_lone_blob_as_body(json_t *doc)
{
    if (json_object_size(doc) == 2 && json_object_get(doc, "size") &&
        json_array_size(json_object_get(doc, "blobs")) == 1)
        json_object_set_new(doc, "body", json_integer(0));
}

enum err sent_read(const struct args *args, const struct input *in, struct sent *out, struct fault *why)
{
    json_t  *doc = *in->refs ? json_loads(in->refs, JSON_REJECT_DUPLICATES, NULL) : json_object();
    enum err e;

    *out = (struct sent){0};
    mark_lone_blob_as_body(doc);
    e = json_is_object(doc) ? read_refs(doc, args, in, out, why) : refuse_refs(why);
    json_decref(doc);
    return e ? e : data_read(args, in->refs, &out->data, why);
}

/* ---- blobs named by parameters ---- */

static enum err add_blob(json_t *blobs, const struct blobs_face *face, const char *name, struct fault *why)
{
    size_t   got;
    uint64_t size;

    json_array_append_new(blobs, json_string(name));
    if (json_array_size(blobs) > INPUT_BLOBS_MAX)
        return fault_set(why, ERR_PARAM, "a job has at most %d blobs, its program and packages among them",
                         INPUT_BLOBS_MAX);
    return face->peek(face->ctx, name, NULL, 0, &got, &size, why);
}

/* row: ROW_PROGRAM or ROW_PACKAGES. */
static enum err refer_archive(const struct args *args, int row, const struct blobs_face *face, json_t *blobs,
                              json_t *doc, struct fault *why)
{
    const char *id = args_text(args, row), *what = params[row].name;
    const char *route = row == ROW_PROGRAM ? "PUT /programs" : "PUT /packages";
    char        name[BLOB_NAME_BYTES];

    if (!id)
        return ERR_OK;
    if (id[strspn(id, "0123456789abcdef")])
        return fault_set(why, ERR_PARAM, "%s must be an id returned by %s", what, route);
    blob_name_digest(name, id);
    json_object_set_new(doc, what, json_integer((json_int_t)json_array_size(blobs)));
    if (add_blob(blobs, face, name, why))
        return fault_set(why, ERR_NO_BLOB, "the fleet has no %s %.64s; %s sends it", what, id, route);
    return ERR_OK;
}

static enum err refer_named(const struct args *args, const struct blobs_face *face, json_t *blobs, json_t *doc,
                            struct fault *why)
{
    const char *blob, *result;
    char        name[JOB_ID_BYTES];
    json_t     *named = NULL;
    enum err    e = ERR_OK;

    for (size_t at = 0; !e && (blob = args_next(args, "blob", &at));) {
        snprintf(name, sizeof name, "%s", blob);
        job_id_lower(name);
        if (!job_id_is_valid(name) || blob[JOB_ID_BYTES - 1] != '/')
            return fault_set(why, ERR_PARAM, "blob must be ID/FILE, with the id of an uploaded blob, not '%.60s'",
                             blob);
        if (!named)
            json_object_set_new(doc, "named", named = json_array());
        json_array_append_new(named, json_pack("[s, I]", blob + JOB_ID_BYTES, (json_int_t)json_array_size(blobs)));
        if ((result = face->resolve(face->ctx, name)))
            json_array_append_new(blobs, json_string(result));
        else
            e = add_blob(blobs, face, name, why);
    }
    return e;
}

/* On entry input->refs is empty or describes only the body: {"blobs":[ID],"size":N} and its "files". */
static enum err refer(const struct args *args, const struct blobs_face *face, struct taken *input, struct fault *why)
{
    json_t  *doc = input->refs.len ? json_loadb(input->refs.data, input->refs.len, 0, NULL) : json_object();
    json_t  *blobs = json_array(), *body = json_incref(json_array_get(json_object_get(doc, "blobs"), 0));
    enum err e = refer_archive(args, ROW_PROGRAM, face, blobs, doc, why);
    char    *text;

    if (!e)
        e = refer_archive(args, ROW_PACKAGES, face, blobs, doc, why);
    if (!e)
        e = refer_named(args, face, blobs, doc, why);
    if (!e)
        e = data_refer(args, face, blobs, doc, input, why);
    if (body) {
        json_object_set_new(doc, "body", json_integer((json_int_t)json_array_size(blobs)));
        json_array_append(blobs, body);
    }
    if (!e && json_array_size(blobs) > INPUT_BLOBS_MAX)
        e = fault_set(why, ERR_PARAM, "a job has at most %d blobs, its program, packages, data and input among them",
                      INPUT_BLOBS_MAX);
    json_object_set(doc, "blobs", blobs);
    text = json_dumps(doc, JSON_COMPACT | JSON_SORT_KEYS);
    input->refs.len = 0;
    if (!e && strlen(text) >= MSG_REFS_BYTES)
        e = fault_set(why, ERR_PARAM, "too many input files: their names may total %d bytes", MSG_REFS_BYTES);
    if (!e && (json_array_size(blobs) || json_object_size(doc) > 1))
        buf_text(&input->refs, text);
    free(text);
    json_decref(body);
    json_decref(blobs);
    json_decref(doc);
    return e;
}

/* ---- the kind ---- */

static enum err check(const struct args *args, const struct input *in, const struct limits *limits,
                      uint64_t *result_bytes, struct fault *why)
{
    const struct command *environment = NULL;
    const char           *first = args_rest(args, "arg"), *output = args_text(args, ROW_OUTPUT);
    struct sent           sent;
    enum err              e = in_place_is_asked(args) ? in_place_check(args, why)
                                                      : sent_environment(limits->environments, args, &environment, why);

    *result_bytes = limits->result_max;
    if (e)
        return e;
    if (build_format(args))
        return build_check(args, in, limits->environments, environment, why);
    if (!first)
        return fault_set(why, ERR_PARAM, "arg is missing: %s", params[ROW_ARG].help);
    if (!*first)
        return fault_set(why, ERR_PARAM, "the first arg names the program; it cannot be empty");
    if (output && (strcmp(output, "tar") != 0 || !sent_mentions(args, SENT_OUT)))
        return fault_set(why, ERR_PARAM, "output can only be tar, and needs {out} in an argument");
    if (output && sent_collects(args))
        return fault_set(why, ERR_PARAM, "collect returns the files of {out} under their names; leave out output=tar");
    if (environment && sent_check_environment(args, environment, why))
        return why->err;
    e = sent_read(args, in, &sent, why);
    sent_free(&sent);
    return e;
}

static enum err check_process(const struct args *args, struct fault *why)
{
    if (in_place_is_asked(args))
        return fault_set(why, ERR_PARAM, "each job in place has its own process; leave out process");
    if (build_format(args))
        return build_refuse("process", why);
    if (sent_collects(args))
        return fault_set(why, ERR_PARAM, "the jobs of a kept process share their files; leave out process or collect");
    if (sent_wants_tar(args))
        return fault_set(why, ERR_PARAM, "with process, the result is the program's answer; leave out output");
    if (sent_has_state(args))
        return fault_set(why, ERR_PARAM, "a kept process has no checkpoints; leave out process or " SENT_STATE);
    return ERR_OK;
}

/* Without their digits, the arguments are the same for all jobs of an array or a numeric sweep. */
static double predict(const struct args *args, const struct input *in, struct buf *history)
{
    const char *program = args_text(args, ROW_PROGRAM), *arg;

    (void)in;
    buf_printf(history, "program %s", program ? program : "");
    for (size_t at = 0; (arg = args_next(args, "arg", &at));) {
        buf_append(history, "", 1);
        for (; *arg; arg++)
            if (!strchr("0123456789.", *arg))
                buf_append(history, arg, 1);
    }
    return 0;
}

static const struct intake intakes[] = {
    {"multipart/form-data", multipart_begin, multipart_feed, multipart_end, multipart_abort, NULL, NULL, NULL},
    {0},
};

static const struct rendering renderings[] = {
    {"", true, render_open_raw, render_read_raw, render_close_raw, NULL},
    {0},
};

const struct kind_spec run_spec = {
    .name = "run",
    .help = "runs a program that the client has sent",
    .params = params,
    .intakes = intakes,
    .raw_max = INPUT_MAX,
    .renderings = renderings,
    .result_type = "application/octet-stream",
    .takes_body = true,
    .is_open_ended = true,
    .runs_programs = true,
    .check = check,
    .predict = predict,
    .check_process = check_process,
    .refer = refer,
};
