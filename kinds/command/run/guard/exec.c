/* SPDX-License-Identifier: Apache-2.0 */
/* exec.c - PATH search and diagnosis of a failed exec. This runs inside the sandbox, so it reveals nothing that the
 * program could not see. There the program's memory limit already applies, so it allocates only in place. */
#include "kinds/command/run/guard/exec.h"

#include <ctype.h>
#include <elf.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/utsname.h>
#include <unistd.h>

#include "common/buf.h"
#include "common/str.h"

#define HEAD_BYTES 256 /* what the kernel reads of a script */

static bool is_file(const char *path)
{
    struct stat s;

    return stat(path, &s) == 0 && S_ISREG(s.st_mode);
}

/* False if the name is not in PATH. */
static bool locate(const char *name, char path[PATH_MAX])
{
    snprintf(path, PATH_MAX, "%s", name);
    if (strchr(name, '/'))
        return true;
    for (const char *at = getenv("PATH"); at;) {
        int len = (int)strcspn(at, ":");

        snprintf(path, PATH_MAX, "%.*s%s%s", len, at, len ? "/" : "./", name);
        if (is_file(path) && access(path, X_OK) == 0)
            return true;
        at = at[len] ? at + len + 1 : NULL;
    }
    return false;
}

/* Reads up to capacity - 1 bytes and appends a NUL. Returns the number read. */
static size_t read_at(const char *path, uint64_t offset, void *bytes, size_t capacity)
{
    int     fd = is_file(path) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    ssize_t got = fd < 0 ? 0 : pread(fd, bytes, capacity - 1, (off_t)offset);
    size_t  len = got > 0 ? (size_t)got : 0;

    if (fd >= 0)
        close(fd);
    ((char *)bytes)[len] = '\0';
    return len;
}

/* A shell runs a file without "#!" as a script, unless its first line contains a NUL. */
static bool is_binary(const char *path)
{
    char   head[HEAD_BYTES];
    size_t len = read_at(path, 0, head, sizeof head), line = strcspn(head, "\n");

    return line < len && !head[line];
}

/* Supports only 64-bit ELF files. */
static bool find_loader(const char *path, char loader[HEAD_BYTES])
{
    char       bytes[sizeof(Elf64_Ehdr) + 1];
    Elf64_Ehdr file;
    Elf64_Phdr part;

    if (read_at(path, 0, bytes, sizeof bytes) != sizeof file || strncmp(bytes, ELFMAG, SELFMAG) != 0 ||
        bytes[EI_CLASS] != ELFCLASS64)
        return false;
    memcpy(&file, bytes, sizeof file);
    for (size_t i = 0; i < file.e_phnum; i++) {
        if (read_at(path, file.e_phoff + i * sizeof part, bytes, sizeof part + 1) != sizeof part)
            return false;
        memcpy(&part, bytes, sizeof part);
        if (part.p_type == PT_INTERP)
            return read_at(path, part.p_offset, loader, HEAD_BYTES) > 0;
    }
    return false;
}

/* Returns the machine type of a binary if it is another one that workers can have, else "". */
static const char *other_machine(const char *path, const char *own)
{
    char       bytes[sizeof(Elf64_Ehdr) + 1];
    Elf64_Ehdr file;

    if (read_at(path, 0, bytes, sizeof bytes) != sizeof file || strncmp(bytes, ELFMAG, SELFMAG) != 0)
        return "";
    memcpy(&file, bytes, sizeof file);
    if (file.e_machine == EM_X86_64 && strcmp(own, "x86_64") != 0)
        return "x86_64";
    return file.e_machine == EM_AARCH64 && strcmp(own, "aarch64") != 0 ? "aarch64" : "";
}

static void explain_format(const char *path, struct program_need *need, struct fault *out)
{
    struct utsname host = {0};
    const char    *other;

    (void)uname(&host);
    other = other_machine(path, host.machine);
    if (*other)
        need_set(need, NEED_MACHINE, other);
    fault_set(out, ERR_COMMAND, "it is not a program for Linux on %s. Build it for that system%s%s", host.machine,
              *other ? ", or start a worker on " : "", other);
}

static void explain_noexec(struct program_need *need, struct fault *out)
{
    need_set(need, NEED_EXEC, "");
    fault_set(out, ERR_COMMAND,
              "it is on a file system that is mounted noexec. The worker needs a TMPDIR without that option");
}

static void explain_script(char *line, struct fault *out)
{
    char *interpreter = line + strspn(line, " \t");

    interpreter[strcspn(interpreter, " \t\n")] = '\0';
    if (strchr(interpreter, '\r'))
        fault_set(out, ERR_COMMAND,
                  "its first line ends with a carriage return, as on Windows. Save it with Unix line ends");
    else
        fault_set(out, ERR_COMMAND,
                  "its first line names the interpreter %s, which this worker lacks or may not run. Write "
                  "\"#!/usr/bin/env NAME\" there, or put the interpreter before the script in the command",
                  interpreter);
}

static void explain_file(const char *path, int error, struct program_need *need, struct fault *out)
{
    char           head[HEAD_BYTES];
    struct statvfs disk;

    (void)read_at(path, 0, head, sizeof head);
    if (error == EACCES && statvfs(path, &disk) == 0 && (disk.f_flag & ST_NOEXEC))
        explain_noexec(need, out);
    else if (error == EACCES && access(path, X_OK))
        fault_set(out, ERR_COMMAND,
                  "it is not executable. Run chmod +x on it, or put its interpreter before it in the command");
    else if (strncmp(head, "#!", 2) == 0)
        explain_script(head + 2, out);
    else if (error == ENOEXEC)
        explain_format(path, need, out);
    else if (find_loader(path, head))
        fault_set(out, ERR_COMMAND,
                  "it needs the loader %s, which this worker lacks or may not run. Link it statically", head);
}

static void explain_missing(const char *name, struct fault *out)
{
    if (*name == '/')
        fault_set(out, ERR_COMMAND,
                  "a job does not see this path. For an installed tool use run or sweep --in-place; send a "
                  "self-contained file with --with and use its relative name");
    else if (strchr(name, '/'))
        fault_set(out, ERR_COMMAND, "it is not among the files that were sent. Add it with --with");
    else if (is_file(name))
        fault_set(out, ERR_COMMAND, "it was sent, but its folder is not in PATH. Write ./%.200s", name);
    else if (strchr(name, ' '))
        fault_set(out, ERR_COMMAND, "there is no shell to split it into words. Pass each as an argument, or use sh -c");
    else
        fault_set(out, ERR_COMMAND,
                  "it is not in this worker's PATH (%.200s). For a tool of conda or a module, or a shell function, use "
                  "run or sweep --in-place; send a self-contained file with --with and write ./%.200s",
                  getenv("PATH"), name);
}

/* The client's PATH is private, like all its variables. */
static void explain_missing_in_place(const char *name, struct fault *out)
{
    if (strchr(name, ' '))
        fault_set(out, ERR_COMMAND, "there is no shell to split it into words. Pass each as an argument, or use sh -c");
    else if (strchr(name, '/'))
        fault_set(out, ERR_COMMAND, "this worker's host has no such file. Check the path");
    else if (is_file(name))
        fault_set(out, ERR_COMMAND, "the working directory is not in PATH. Write ./%.200s", name);
    else
        fault_set(out, ERR_COMMAND, "it is not in your PATH on this worker's host. A function needs `export -f`");
}

static bool is_assignment(const char *word)
{
    const char *end = word;

    while (isalnum((unsigned char)*end) || *end == '_')
        end++;
    return end > word && *end == '=' && !strchr(word, ' ') && !is_file(word);
}

/* At a prompt and under GNU parallel, bash runs a script without "#!" itself. Returns if there is no bash. */
static void exec_with_bash(const char *path, char *const *argv)
{
    size_t       count = strings_count(argv);
    const char **words = xcalloc(count + 2, sizeof *words);

    memcpy(words + 1, argv, count * sizeof *words);
    words[0] = "bash";
    words[1] = path;
    execvp(words[0], (char *const *)words);
    free(words);
}

void exec_program(char *const *argv, char *const *envp, bool is_in_place, struct program_need *need, struct fault *why)
{
    char         path[PATH_MAX];
    struct fault cause = {0};
    struct stat  s;
    int          error = ENOENT;
    bool         is_found;

    environ = (char **)envp;
    is_found = locate(argv[0], path);
    if (is_found) {
        execv(path, argv);
        error = errno;
    }
    if (error == ENOEXEC && !is_binary(path)) {
        if (is_in_place)
            exec_with_bash(path, argv);
        execvp(path, argv); /* runs the file with /bin/sh */
    }
    if (is_assignment(argv[0]))
        fault_set(&cause, ERR_COMMAND, "there is no shell to set the variable. Write `env` before it, or use --set");
    else if (!is_found || stat(path, &s))
        (is_in_place ? explain_missing_in_place : explain_missing)(argv[0], &cause);
    else if (S_ISDIR(s.st_mode))
        fault_set(&cause, ERR_COMMAND, "it is a folder");
    else if (error == ENOENT || error == EACCES || error == ENOEXEC)
        explain_file(path, error, need, &cause);
    fault_set(why, ERR_COMMAND, "the program %.200s cannot be started: %s%s%s", argv[0], strerror(error),
              *cause.detail ? ": " : "", cause.detail);
}
