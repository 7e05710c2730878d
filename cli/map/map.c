/* SPDX-License-Identifier: Apache-2.0 */
/* map.c - millrace map DATASET OUTPUT: each file of a folder through the fleet, into another folder.
 *
 *   options -> folders -> the state of an earlier run -> the plan -> the run -> summary and report
 *
 * The plan is in OUTPUT/.millrace before the first file goes out, so that any
 * end, also kill -9, leaves something to go on with.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cli/cli.h"
#include "cli/client/groups.h"
#include "cli/durable.h"
#include "cli/map/core/batch.h"
#include "cli/map/core/choice.h"
#include "cli/interrupt.h"
#include "cli/map/core/joblog.h"
#include "cli/markers.h"
#include "cli/map/core/names.h"
#include "cli/map/core/prefix.h"
#include "cli/map/run/objects.h"
#include "cli/map/run/options.h"
#include "cli/map/run/program.h"
#include "cli/map/run/report.h"
#include "cli/map/run/run.h"
#include "cli/map/run/show.h"
#include "cli/map/run/summary.h"
#include "cli/map/run/types.h"
#include "cli/map/core/walk.h"
#include "cli/replace.h"
#include "common/clock.h"
#include "common/job/object.h"
#include "common/sys/quote.h"
#include "common/sys/unquoted.h"
#include "common/text.h"

#define ANEW "To do all files again, choose another output folder or %.400s"

struct map {
    struct cli          *cli;
    struct map_options   options;
    struct state         state;
    struct plan          plan;
    struct walk_left_out left_out;
    char                *dataset; /* owned: its absolute path, or a prefix */
    struct buf           home;    /* the folder of the journal, for messages */
    struct buf           anew;    /* how to discard the earlier run, for ANEW */
    struct plan         *found;   /* while the dataset is listed: where its objects go */
    struct sources       sources; /* what the command line changes of them */
    FILE                *joblog;
    size_t               known;     /* files in the plan of the earlier run */
    bool                 is_new;    /* there is no run to go on with */
    bool                 has_begun; /* the gateway took a job */
    bool                 has_lost;  /* files that a job wrote */
    bool                 has_new_program; /* another than the earlier run had */
    size_t               redone;          /* failed files that are to be done again */
    struct fault         why;
};

/* ---- what there is to do ---------------------------------------------------------------- */

static enum outcome refuse(const struct map *m)
{
    return give_up(m->why.err == ERR_PARAM ? EXIT_USAGE : EXIT_LOCAL, "%s", m->why.detail);
}

/* Another command or parameter may be meant for all files, so only --resume-failed accepts it. */
static enum err check_target(struct map *m)
{
    const struct map_options *o = &m->options;
    const char               *old = m->state.target;
    bool                      are_programs = target_is_of_kind(old, "run") && target_is_of_kind(o->target, "run");
    struct buf                words = {0};

    m->has_new_program = strcmp(old, o->target) != 0 ||
                         (m->sources.values && strcmp(m->sources.values, m->state.sources.values) != 0);
    if (!m->has_new_program || (are_programs && (o->redoes_failed || map_is_same_command(old, o->target))))
        return ERR_OK;
    target_put_words(old, &words);
    fault_set(&m->why, ERR_PARAM,
              "the run in the output folder has other options:%.*s. Leave yours out to continue it%s. " ANEW,
              words.len < 500 ? (int)words.len : 500, words.data,
              are_programs ? ", or give --resume-failed to use them for the files that have not completed" : "",
              m->anew.data);
    buf_free(&words);
    return ERR_PARAM;
}

/* A state that is there must be wanted, and be of this dataset. */
static enum err check_state(struct map *m)
{
    const struct map_options *o = &m->options;
    char                      before[CHOICE_EXTENSION_BYTES], now[CHOICE_EXTENSION_BYTES];

    m->is_new = !m->state.dataset;
    if (m->is_new)
        return ERR_OK;
    if (object_has_scheme(m->state.output) && *m->state.group.id) /* its jobs write the objects without a client */
        buf_printf(&m->anew, "stop the earlier jobs with `millrace cancel %s`, and then ", m->state.group.id);
    buf_printf(&m->anew, "remove %s", m->home.data);
    if (!o->resumes)
        return fault_set(&m->why, ERR_PARAM,
                         "the output folder has an earlier run. Add --resume to continue it, or --resume-failed to run "
                         "its failed files again too; both use a changed program. " ANEW,
                         m->anew.data);
    if (strcmp(m->state.dataset, m->dataset) != 0)
        return fault_set(&m->why, ERR_PARAM,
                         "the run in the output folder has another dataset, %.400s. Give that to continue it. " ANEW,
                         m->state.dataset, m->anew.data);
    if (o->choice && choice_extension(o->choice, now) &&
        (!choice_extension(m->state.choice, before) || strcmp(now, before) != 0))
        return fault_set(&m->why, ERR_PARAM, "--extension cannot change when a run continues; leave it out. " ANEW,
                         m->anew.data);
    return ERR_OK;
}

static enum err set_target(struct map *m)
{
    const struct map_options *o = &m->options;
    struct state             *st = &m->state;

    if (m->is_new && !o->target && o->resumes)
        return fault_set(&m->why, ERR_PARAM,
                         "there is no run to continue: %.400s has no journal. Resume where the run was started, or "
                         "give its options again to do all files",
                         m->home.data);
    if (m->is_new && !o->target)
        return fault_set(&m->why, ERR_PARAM,
                         "what is to be done with the files? --kind, --ops, --command or a program behind -- says it");
    if (m->is_new) {
        st->dataset = xstrdup(m->dataset);
        st->target = xstrdup(o->target);
        st->choice = xstrdup(o->choice ? o->choice : "");
        sources_update(&st->sources, &m->sources);
        return ERR_OK;
    }
    if (o->target && check_target(m))
        return ERR_PARAM;
    state_note_target(st, o->target, &m->sources);
    return ERR_OK;
}

/* What is said now goes before what the earlier run was told: a time limit that was too short is why one goes on. */
static void heed_options(struct map *m)
{
    const struct try_limits *now = &m->options.limits;
    struct try_limits       *kept = &m->state.limits;
    struct buf               choice = {0};

    kept->attempts = now->attempts ? now->attempts : kept->attempts;
    kept->timeout_s = now->timeout_s ? now->timeout_s : kept->timeout_s;
    if (!m->is_new && m->options.choice) {
        choice_renew(m->state.choice, m->options.choice, &choice);
        state_note_choice(&m->state, choice.data);
        buf_free(&choice);
    }
}

/* A file that was planned, and is another now. New ones are noted when they have their bases. */
static void note_changed(void *ctx, size_t index)
{
    struct map *m = ctx;

    if (index < m->known)
        state_note_file(&m->state, &m->plan, index);
}

static void add_input(void *ctx, const struct listed *object)
{
    struct map *m = ctx;

    prefix_add(&m->state, object, m->found, &m->left_out);
}

static enum outcome read_dataset(struct map *m, struct plan *found)
{
    const struct walk_left_out *n = &m->left_out;
    struct markers              markers = {.each = add_input, .ctx = m};
    enum outcome                o = EXIT_OK;

    m->found = found;
    if (object_has_scheme(m->dataset))
        o = objects_list(m->cli->http, m->dataset, markers_filter, &markers);
    else if (walk_dataset(m->dataset, m->state.choice, target_has_pictures(m->state.target), found, &m->left_out,
                          &m->why))
        o = refuse(m);
    markers_end(&markers);
    m->found = NULL;
    if (o || !m->is_new || found->count)
        return o;
    if (n->unwanted)
        return give_up(EXIT_USAGE, "no file of the dataset is left by --include and --exclude");
    if (object_has_scheme(m->dataset) && !(n->hidden + n->litter + n->outputs)) /* as a folder that does not exist */
        return give_up(EXIT_USAGE, "there is no object below %s/; DATASET is a prefix, not one object", m->dataset);
    return EXIT_OK;
}

/* The dataset as it is now becomes the plan, or goes into that of an earlier run. */
static enum outcome make_plan(struct map *m)
{
    struct plan  now;
    enum outcome o;

    m->known = m->plan.count;
    plan_init(&now, object_has_scheme(m->dataset));
    o = read_dataset(m, m->is_new ? &m->plan : &now);
    if (!o && !m->is_new)
        plan_merge(&m->plan, &now, note_changed, m);
    plan_free(&now);
    if (!o)
        names_assign(&m->plan, m->known);
    return o;
}

static void add_output(void *outputs, const struct listed *object) { plan_add(outputs, object->name, object->size, 0); }

static enum outcome recover_objects(struct map *m)
{
    struct plan  outputs;
    enum outcome o = EXIT_OK;

    plan_init(&outputs, true);
    if (plan_count(&m->plan).done)
        o = objects_list(m->cli->http, m->state.output, add_output, &outputs);
    if (!o)
        prefix_recover(&m->state, &m->plan, &outputs);
    plan_free(&outputs);
    return o;
}

/* What the plan of an earlier run says of files that have ended, against what there is. */
static enum outcome take_up(struct map *m)
{
    enum outcome o = EXIT_OK;

    for (size_t i = m->known; i < m->plan.count; i++)
        state_note_file(&m->state, &m->plan, i);
    for (size_t i = 0; (m->options.redoes_failed || m->has_new_program) && i < m->known; i++)
        if (plan_at(&m->plan, i)->state == PLAN_FAILED && !plan_at(&m->plan, i)->is_gone) {
            state_note_again(&m->state, &m->plan, i);
            m->redone++;
        }
    if (object_has_scheme(m->state.output))
        o = recover_objects(m);
    else
        batch_recover(&m->state, &m->plan, m->options.is_dry);
    return o;
}

/* Before the state: what cannot be written to is found while nothing has happened yet. */
static enum err open_joblog(struct map *m)
{
    const char *path = m->options.joblog;

    if (path && replace_is_foreign_link(path))
        return fault_set(&m->why, ERR_IO, "%.140s " FOREIGN_LINK, path);
    if (!path || (m->joblog = joblog_open(path, !m->is_new)))
        return ERR_OK;
    if (errno == EINTR && interrupt_count()) /* it is a pipe that nobody reads; nothing will be begun */
        return ERR_OK;
    return fault_set(&m->why, ERR_IO, "%.180s: %s", path, strerror(errno));
}

static enum err begin_session(struct map *m)
{
    enum err e = ERR_OK;

    state_empty_temporaries(&m->state);
    if (m->is_new)
        e = state_begin(&m->state, &m->plan, &m->why);
    state_note_limits(&m->state, &m->state.limits);
    state_note_session(&m->state, wall_ms());
    return e ? e : state_save(&m->state, true, &m->why);
}

/* The journal of a bucket is in the user's state directory. *home is owned. */
static enum err find_home(struct map *m, const char *output, char **home)
{
    char    *real = NULL;
    enum err e = prefix_home(output, home, &m->why);

    if (!e)
        e = walk_find_output(*home, &real, &m->why);
    if (!e && walk_check_apart(m->dataset, real, &m->why) && !strstr(real + strnlen(real, strlen(m->dataset)), "/."))
        e = fault_set(&m->why, ERR_PARAM,
                      "the journal %.160s would lie in the dataset; set XDG_STATE_HOME to another folder", *home);
    free(real);
    return e;
}

/* Before anything is created or sent. */
static enum outcome check_access(struct map *m, const char *output)
{
    enum outcome o = object_has_scheme(m->dataset) ? objects_check(m->cli->http, m->dataset, false) : EXIT_OK;

    return !o && object_has_scheme(output) ? objects_check(m->cli->http, output, true) : o;
}

/* As gs://b, S3://b and s3:/b do. */
static bool resembles_url(const char *path)
{
    size_t len = strcspn(path, ":/");

    return len && !strncmp(path + len, ":/", 2) && !object_has_scheme(path);
}

static enum outcome open_state(struct map *m)
{
    const struct map_options *o = &m->options;
    char                     *output = NULL, *home = NULL;
    enum outcome              outcome;

    if (resembles_url(o->output))
        complain("the output %s is taken as a local folder; a bucket is written s3://BUCKET/PREFIX", o->output);
    if (prefix_resolve(o->dataset, o->output, &m->dataset, &output, &m->why))
        return refuse(m);
    outcome = object_has_scheme(output) && find_home(m, output, &home) ? refuse(m) : check_access(m, output);
    if (outcome) {
        free(output);
        free(home);
        return outcome;
    }
    buf_printf(&m->home, "%s%s", home ? home : o->output, home ? "" : "/" STATE_FOLDER);
    if (home)
        m->options.program.skipped[1] = m->home.data;
    return state_open(output, home, o->is_dry, &m->state, &m->plan, &m->why) || check_state(m) ? refuse(m) : EXIT_OK;
}

/* A worker would refuse such a name too, but only while the other files run. */
static enum outcome check_names(struct map *m)
{
    char   **words = target_words(m->state.target), *name_for_all = target_value(m->state.target, "name", 0);
    enum err e = ERR_OK;

    for (size_t i = 0; !e && !name_for_all && i < m->plan.count; i++)
        if (plan_at(&m->plan, i)->state == PLAN_TO_DO && !plan_at(&m->plan, i)->is_gone) {
            char *name = target_input_name(plan_name(&m->plan, i));

            e = unquoted_check_input(words, name, &m->why);
            free(name);
        }
    strings_free(words);
    free(name_for_all);
    return e ? give_up(EXIT_USAGE, "%s; or give all files one name, as with --param name=input", m->why.detail)
             : EXIT_OK;
}

static enum outcome prepare(struct map *m)
{
    enum outcome o;

    if (set_target(m))
        return refuse(m);
    heed_options(m);
    o = make_plan(m);
    if (!o && !m->is_new)
        o = take_up(m);
    if (!o && target_is_of_kind(m->state.target, "run"))
        o = check_names(m);
    if (!o && !m->options.is_dry && (open_joblog(m) || begin_session(m)))
        o = refuse(m);
    return o;
}

/* ---- doing it ----------------------------------------------------------------------------- */

static void tell_left_out(const struct map *m)
{
    const struct walk_left_out *n = &m->left_out;

    if (n->unwanted)
        complain("left out by --include and --exclude: %zu", n->unwanted);
    if (n->litter)
        complain("left out: %zu files named Thumbs.db or desktop.ini; --include '*' would take them", n->litter);
    if (n->outputs)
        complain("left out: %zu objects below the output prefix", n->outputs);
    if (n->hidden && object_has_scheme(m->dataset))
        complain("left out of the dataset: %zu hidden", n->hidden);
    else if (n->hidden + n->links + n->others)
        complain("left out of the dataset: %zu hidden, %zu links that lead to no file, %zu that are neither file nor "
                 "folder",
                 n->hidden, n->links, n->others);
}

static void tell_of_program(const struct map *m)
{
    struct plan_counts n = plan_count(&m->plan);

    if (m->has_new_program && n.to_do)
        complain("the program has changed: the new one runs for the files that have not completed (%zu), and finished "
                 "outputs stay (%zu)",
                 n.to_do, n.done);
    else if (m->has_new_program)
        complain("the program has changed, but all files are done. " ANEW, m->anew.data);
    else if (m->redone && m->options.target && target_has_program(m->options.target))
        complain("the files of --with have not changed since the last run");
}

/* The command line that would start this run. Owned. */
static char *describe(const struct map *m)
{
    struct buf text = {0};

    quote_words(&text, (const char *const[]){"millrace", "map", m->options.dataset, m->options.output}, 4);
    target_put_words(m->state.target, &text);
    return buf_detach(&text);
}

static enum run_end go(struct map *m, double *wall_s)
{
    struct plan_counts n = plan_count(&m->plan);
    char              *description = describe(m);
    struct progress    progress;
    struct run_config  config = {.http = m->cli->http,
                                 .plan = &m->plan,
                                 .state = &m->state,
                                 .progress = &progress,
                                 .joblog = m->joblog,
                                 .jobs = m->options.jobs,
                                 .halt = m->options.halt,
                                 .patience = &m->cli->patience,
                                 .name = m->options.name,
                                 .retain_s = m->options.retain_s,
                                 .description = description,
                                 .variables = m->options.program.variables,
                                 .has_new_program = m->has_new_program};
    int64_t            began = mono_us();
    enum run_end       end;

    progress_init(&progress, isatty(STDERR_FILENO), n.all, n.done, n.failed, mono_ms());
    end = map_run(&config, &m->has_begun, &m->has_lost, &m->why);
    *wall_s = (double)(mono_us() - began) / 1e6;
    free(description);
    return end;
}

static void finish(struct map *m, enum run_end end, double wall_s)
{
    bool                 may_ask = end == RUN_ALL || end == RUN_HALTED;
    struct summary       summary;
    struct report_config config = {may_ask ? m->cli->http : NULL, &m->state, &m->plan, &summary};
    struct fault         why;
    char                *report = NULL;

    types_warn(&m->state, &m->plan);
    summary_make(&m->state, &m->plan, wall_s, &summary);
    if (report_write(&config, &report, &why))
        complain("%s", why.detail);
    summary_print(&summary, &m->state, &m->plan, report ? report : "", m->cli->is_json);
    free(report);
}

/* As a shell takes it. */
static void put_word(struct buf *out, const char *word)
{
    static const char plain[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._/:,+=@%";

    if (*word && strspn(word, plain) == strlen(word)) {
        buf_printf(out, " %s%s", *word == '-' ? "./" : "", word);
        return;
    }
    buf_printf(out, " %s'", *word == '-' ? "./" : "");
    for (; *word; word++)
        if (*word == '\'')
            buf_text(out, "'\\''");
        else if (text_is_control(*word)) /* as bash, zsh and ksh have it; no terminal would show it */
            buf_printf(out, "'$'\\%03o''", (unsigned char)*word);
        else
            buf_append(out, word, 1);
    buf_text(out, "'");
}

static void tell_how_to_go_on(const struct map *m, const char *purpose, const char *option)
{
    const char *url = line_text(&m->cli->line, OPTION_URL, NULL);
    struct buf  words = {0};

    if (url) {
        buf_text(&words, " --url");
        put_word(&words, url);
    }
    put_word(&words, m->options.dataset);
    put_word(&words, m->options.output);
    complain("%s%s: millrace map %s%.*s", purpose, *m->options.program.variables ? ", add your --set options to" : "",
             option, (int)words.len, words.data);
    buf_free(&words);
}

static void tell_of_failures(const struct map *m)
{
    const struct state_group *group = &m->state.group;
    struct buf                name = {0};

    put_word(&name, group->size ? group->name : group->id);
    if (*group->id)
        complain("to list the failed jobs: millrace ls --state failed --group%.*s", (int)name.len, name.data);
    tell_how_to_go_on(m, "to run the failed files again", "--resume-failed");
    buf_free(&name);
}

static enum outcome outcome_of(struct map *m, enum run_end end)
{
    static const enum outcome outcomes[] = {
        [RUN_ALL] = EXIT_OK,
        [RUN_HALTED] = EXIT_JOB,
        [RUN_INTERRUPTED] = EXIT_INTERRUPTED,
        [RUN_REFUSED] = EXIT_REFUSED,
        [RUN_CANCELLED] = EXIT_INTERRUPTED,
        [RUN_AWAY] = EXIT_AWAY,
        [RUN_LOCAL] = EXIT_LOCAL,
    };
    struct plan_counts n = plan_count(&m->plan);

    if (end != RUN_ALL)
        complain("%s", end == RUN_CANCELLED ? "cancelled" : m->why.detail);
    if (n.to_do)
        tell_how_to_go_on(m, "to go on", "--resume");
    else if (n.failed)
        tell_of_failures(m);
    if (m->state.has_lost_files && !m->has_lost)
        complain("jobs of an earlier start have lost files that they wrote, so their outputs may be wrong; mend the "
                 "command, and map into another folder");
    return end == RUN_ALL && (n.failed || m->has_lost || m->state.has_lost_files) ? EXIT_JOB : outcomes[end];
}

static enum outcome run_it(struct map *m)
{
    double       wall_s;
    enum run_end end;

    end = go(m, &wall_s);
    if (m->is_new && !m->has_begun && (end == RUN_REFUSED || end == RUN_AWAY)) {
        state_forget(&m->state); /* a mistyped option or url: the next attempt is no other run */
        return give_up(end == RUN_AWAY ? EXIT_AWAY : EXIT_REFUSED, "%s", m->why.detail);
    }
    finish(m, end, wall_s);
    return outcome_of(m, end);
}

static void close_joblog(const struct map *m)
{
    bool is_torn = ferror(m->joblog);

    durable_add(m->options.joblog);
    if (fclose(m->joblog))
        complain("%s: %s", m->options.joblog, strerror(errno));
    else if (is_torn)
        complain("%s: lines are missing, it could not be written at a time", m->options.joblog);
}

static enum outcome start(struct map *m)
{
    enum outcome o;

    if (map_options_read(&m->cli->line, &m->options, &m->why))
        return refuse(m);
    if (m->options.name && !group_name_is_usable(m->options.name))
        return EXIT_USAGE;
    if (map_options_read_program(&m->cli->line, &m->options))
        return EXIT_USAGE;
    patience_await(&m->cli->patience, "the jobs of the map");
    o = open_state(m);
    m->cli->patience.expects_fleet = true; /* a map may be started before its fleet */
    if (!o)
        o = map_send_program(m->cli, &m->options, &m->state, m->dataset, &m->sources);
    if (!o)
        o = prepare(m);
    if (o)
        return o;
    tell_left_out(m);
    tell_of_program(m);
    if (object_has_scheme(m->state.output) && !m->options.is_dry)
        complain("the journal and the report are in %s", m->state.home);
    if (!m->options.is_dry)
        return run_it(m);
    map_show_plan(&m->plan, &m->options, &m->state, m->cli->is_json);
    return EXIT_OK;
}

static enum outcome run(struct cli *cli)
{
    struct map   m = {.cli = cli, .state = {.lock_fd = -1, .journal_fd = -1}};
    enum outcome o;

    plan_init(&m.plan, object_has_scheme(cli->line.operands[0]));
    o = start(&m);
    if ((!o || o == EXIT_JOB) && !m.options.is_dry && m.state.journal_fd >= 0 && batch_sync(&m.state, &m.why))
        o = refuse(&m);
    if (m.joblog)
        close_joblog(&m);
    state_close(&m.state);
    plan_free(&m.plan);
    map_options_free(&m.options);
    free(m.dataset);
    buf_free(&m.home);
    buf_free(&m.anew);
    sources_fini(&m.sources);
    return o;
}

const struct verb verb_map = {
    .name = "map",
    .operands = "DATASET OUTPUT [-- PROGRAM ARGUMENT...]",
    .summary = "Do the same with every file of a folder or bucket",
    .examples = "millrace map photos small --ops scale:0.5\n"
                "millrace map logs packed -- gzip -c {in}\n",
    .text = "Each file below DATASET becomes one job; its result is written into OUTPUT under the same relative\n"
            "name, with the extension of the result's type, when it is whole. Hidden files, and links to\n"
            "folders, are left out, and with --ops Thumbs.db and desktop.ini. What is done is said by --ops (images),\n"
            "--command, or --kind, and --param; or by a program behind \"--\", which finds each file as {in} and\n"
            "writes {out}. --with sends what it needs.\n"
            "\n"
            "OUTPUT/.millrace remembers the plan and each end, so that --resume needs no other option after\n"
            "Ctrl-C, kill -9, or a power cut: nothing that is done is done again. The first Ctrl-C begins\n"
            "nothing new and waits for what is under way, the second one cancels that.\n"
            "\n"
            "--resume and --resume-failed pack the paths of --with again. If the program has changed, it runs for all\n"
            "files that have not completed, and finished outputs stay. The jobs are a group, which `millrace status`,\n"
            "`ls --group` and `cancel` find by --name. Changed packages or variables count as a changed program.\n"
            "The values of --set are not stored, so give these options again with --resume.\n"
            "\n"
            "DATASET and OUTPUT may each be s3://BUCKET/PREFIX. Workers then read and write the objects; the\n"
            "client needs no credentials. For a bucket as OUTPUT, journal and report are below XDG_STATE_HOME\n"
            "(~/.local/state), and outputs are named before their jobs run: see --extension.\n"
            "\n"
            "OUTPUT/report.html tells what happened. The exit status is 0 only if every file succeeded.\n",
    .options = map_option_rows,
    .operands_min = 2,
    .operands_max = 2,
    .completes = OPERAND_FILE,
    .takes_program = true,
    .run = run,
};
