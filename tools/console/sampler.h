/*
 * sampler.h - a thread that takes the samples for rates and lags.
 *
 * It works only while a page is open, that is, while the last request of a page was at most a
 * minute ago.
 */
#ifndef CONSOLE_SAMPLER_H
#define CONSOLE_SAMPLER_H

#include <stdatomic.h>
#include <stdint.h>

#include "protocol/base/check.h"

struct console;

struct sampler {
    _Atomic(int64_t) asked_ms; /* when a page last sent a request */
};

/* Start the thread. Returns 0 or an errno. */
int sampler_start(struct console *console) MUST_CHECK;
/* Record that a page is open. */
void sampler_asked(struct sampler *sampler);

#endif
