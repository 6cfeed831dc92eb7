/* What a node can ask of its machine. The interface of each assignment documents these functions for the student. */
#ifndef COURSE_TESTBED_ENV_H
#define COURSE_TESTBED_ENV_H

#include <stddef.h>
#include <stdint.h>

void env_send(int to, const void *data, size_t size, const char *label, ...)
    __attribute__((format(printf, 4, 5)));

uint64_t env_now_ms(void);
void env_set_timer(int timer, uint64_t ms);
void env_cancel_timer(int timer);
uint64_t env_random(uint64_t bound);

size_t env_disk_size(void);
size_t env_disk_read(size_t offset, void *data, size_t size);
void env_disk_write(size_t offset, const void *data, size_t size);
void env_disk_truncate(size_t size);
void env_disk_sync(void);

void env_reply(uint64_t request_id, uint64_t value);
void env_refuse(uint64_t request_id);

void env_note(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
