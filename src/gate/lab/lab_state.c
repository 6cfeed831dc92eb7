#include "gate/lab/lab_state.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The first bytes of a file, and a NUL behind them; their number. */
static size_t read_file(const char *path, char *out, size_t size)
{
    FILE *f = fopen(path, "re");
    size_t len = f ? fread(out, 1, size - 1, f) : 0;
    if (f)
        (void)fclose(f);
    out[len] = 0;
    return len;
}

/* What stands behind `name=` in cluster.conf, without the escapes that bash gave it. */
static void take(const char *conf, const char *name, char *out, size_t size)
{
    size_t len = strlen(name), n = 0;
    *out = 0;
    while (conf && strncmp(conf, name, len) != 0) {
        conf = strchr(conf, '\n');
        conf = conf ? conf + 1 : NULL;
    }
    for (const char *at = conf ? conf + len : ""; *at && *at != '\n' && n + 1 < size; at++)
        if (*at != '\\' && *at != '\'')
            out[n++] = *at;
    out[n] = 0;
}

static uint32_t take_number(const char *conf, const char *name)
{
    char text[16];
    take(conf, name, text, sizeof text);
    return (uint32_t)strtoul(text, NULL, 10);
}

/* A pid file may outlive its process and name a stranger: only kvd has this folder on its command line. */
static enum lab_is look(const char *dir, uint32_t number)
{
    char path[PATH_MAX], own[PATH_MAX], text[4096];
    (void)snprintf(path, sizeof path, "%s/n%u/pid", dir, number);
    int own_len = snprintf(own, sizeof own, "%s/n%u/data", dir, number);
    unsigned long pid = read_file(path, text, 32) ? strtoul(text, NULL, 10) : 0;
    if (!pid || own_len >= (int)sizeof own)
        return LAB_OFF;
    (void)snprintf(path, sizeof path, "/proc/%lu/cmdline", pid);
    if (!memmem(text, read_file(path, text, sizeof text), own, (size_t)own_len + 1))
        return LAB_OFF;
    (void)snprintf(path, sizeof path, "/proc/%lu/stat", pid);
    (void)read_file(path, text, 256);
    const char *name_end = strrchr(text, ')');
    return name_end && strncmp(name_end, ") T", 3) == 0 ? LAB_HANGS : LAB_RUNS;
}

static void note_site(struct lab_state *s, const char *name)
{
    char *slot = !s->sites[0][0] ? s->sites[0] : s->sites[1];
    if (name && !*slot && strcmp(name, s->sites[0]) != 0)
        (void)snprintf(slot, sizeof s->sites[0], "%s", name);
}

void lab_state_read(const char *dir, struct lab_state *out)
{
    char path[PATH_MAX], conf[8192], sites[4096], gone[512], word[16];
    *out = (struct lab_state){0};
    (void)snprintf(path, sizeof path, "%s/cluster.conf", dir);
    (void)read_file(path, conf, sizeof conf);
    (void)snprintf(path, sizeof path, "%s/founded", dir);
    out->founded = access(path, F_OK) == 0;
    out->base = take_number(conf, "BASE=");
    take(conf, "CUT=", out->cut, sizeof out->cut);
    take(conf, "CUT_SITES=", out->cut_sites, sizeof out->cut_sites);
    out->latency_ms = take_number(conf, "LATENCY=");
    gone[0] = ' ';
    take(conf, "GONE=", gone + 1, sizeof gone - 2);
    (void)strcat(gone, " ");
    take(conf, "SITES=", sites, sizeof sites);
    char *next_site = sites;
    uint32_t last = take_number(conf, "NODES=");
    for (uint32_t i = 1; i <= last && out->count < LAB_NODES_MAX; i++) {
        (void)snprintf(word, sizeof word, " %u ", i);
        const char *site = strsep(&next_site, " ");
        if (strstr(gone, word))
            continue;
        note_site(out, site);
        out->nodes[out->count].number = i;
        out->nodes[out->count++].is = look(dir, i);
    }
}

json_t *lab_state_json(const struct lab_state *s)
{
    static const char *const WORDS[] = {[LAB_OFF] = "off", [LAB_RUNS] = "runs", [LAB_HANGS] = "hangs"};
    json_t *is = json_object();
    char name[16];
    for (uint32_t i = 0; i < s->count; i++) {
        (void)snprintf(name, sizeof name, "n%u", s->nodes[i].number);
        json_object_set_new(is, name, json_string(WORDS[s->nodes[i].is]));
    }
    return json_pack("{s:b, s:s, s:s, s:i, s:o}", "founded", s->founded, "cut", s->cut, "cut_sites",
                     s->cut_sites, "latency_ms", (int)s->latency_ms, "is", is);
}
