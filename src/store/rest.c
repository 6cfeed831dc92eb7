/* Background reads on a disk that clients' reads need, too. Sequential reads take nearly all of a disk's bandwidth, and a
 * store that is larger than memory is read for minutes: to count its rows, to hash them, to fill the memory table. So a
 * thread that has read in the background sleeps before it goes on, in proportion to the time that the read has taken. Rows
 * that the kernel has in memory are read without a pause, and so are all while no client waits.
 *
 * Compaction gives way, too, after a start. It would take half of the processor's time from filling the memory and then from
 * gets, which have no use for it as long as they are answered from there. */
#include "store/engine.h"

#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#define REST_MAX_US    400000u /* a process that ends waits for it */
#define NEW_TABLES_MAX 12u     /* at 20 the engine slows writes down */
#define WANTED_US      500000u /* after a client's read */

static uint64_t mono_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

/* That this thread has had from a disk. */
static long blocks_read(void)
{
    struct rusage usage;
    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_inblock : 0;
}

void store_disk_wanted(struct store *s)
{
    atomic_store_explicit(&s->wanted_us, mono_us(), memory_order_relaxed);
}

void stretch_begin(struct stretch *t)
{
    *t = (struct stretch){.begun_us = mono_us(), .blocks = blocks_read()};
}

void stretch_end(struct store *s, const struct stretch *t, uint32_t rests)
{
    uint64_t now_us = mono_us(), wanted_us = atomic_load_explicit(&s->wanted_us, memory_order_relaxed);
    if (!wanted_us || now_us > wanted_us + WANTED_US || blocks_read() == t->blocks)
        return;
    uint64_t rest_us = (now_us - t->begun_us) * rests;
    if (rest_us > REST_MAX_US)
        rest_us = REST_MAX_US;
    struct timespec rest = {.tv_nsec = (long)rest_us * 1000};
    (void)nanosleep(&rest, NULL);
}

/* An engine that has failed is opened anew, and a damaged family replaced, with the options of that time. */
void store_begin_compacting(struct store *s)
{
    if (s->uncompacted_bytes && s->db && !s->refused && !(atomic_load(&s->damaged) >> FAMILY_DATA & 1))
        (void)family_set_compacting(s, FAMILY_DATA, true); /* a failure sets `refused` for the next write */
    s->uncompacted_bytes = 0;
}

/* Each start makes a table of the log. */
void compaction_look(struct store *s)
{
    char *tables = rocksdb_property_value_cf(s->db, s->families[FAMILY_DATA], "rocksdb.num-files-at-level0");
    if (!tables || strtoul(tables, NULL, 10) >= NEW_TABLES_MAX)
        store_begin_compacting(s);
    rocksdb_free(tables);
}

void compaction_count(struct store *s, uint64_t bytes)
{
    if (bytes < s->uncompacted_bytes)
        s->uncompacted_bytes -= bytes;
    else
        store_begin_compacting(s);
}
