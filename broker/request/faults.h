/* faults.h - makes the broker drop requests and responses on purpose, to test clients. */
#ifndef BROKER_REQUEST_FAULTS_H
#define BROKER_REQUEST_FAULTS_H

#include <stdbool.h>
#include <stdint.h>

struct broker;
struct request;

enum { FAULTS_MAX = 16 };

struct faults {
    uint32_t count;
    struct request_fault {
        int16_t api;
        bool response;  /* drop the response, after the request was handled */
        uint32_t times; /* how many more to drop */
    } items[FAULTS_MAX];
};

/* Drop the next `times` requests of an API, or their responses, by closing their connections.
 * Replaces an earlier fault of the same kind. Returns -ENOENT if the broker serves no API with this
 * name, and -ENOSPC if FAULTS_MAX other faults exist. */
int fault_add(struct broker *broker, const char *api, bool response, uint32_t times);
/* Close the connection if a fault applies to this request. If `response` is true, look for a fault
 * that drops the response instead. Returns true if a fault applied. */
bool fault_happens(struct request *request, bool response);

#endif
