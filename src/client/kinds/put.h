/* The state of a put or a delete. put.c tells its life. */
#ifndef CLIENT_PUT_H
#define CLIENT_PUT_H

#include "client/kinds/put_queue.h"
#include "model/message.h"

enum put_stage {
    PUT_NEW,
    PUT_READING,    /* A strict put asks a majority for the key's version, so that its own will be higher. */
    PUT_STORING,    /* The row is on its way to the replicas. */
    PUT_STORED,     /* W replicas have acknowledged the row to libkv, but their verdict is open. */
    PUT_CONFIRMING, /* The row is stored but was not chosen, so a Paxos round orders it. */
    PUT_PROPOSING,  /* A strict put that cannot be offered is stored and ordered by a round. */
};

struct put_state {
    enum put_stage stage;
    enum put_verdict verdict; /* PUT_CONFIRMING: the replicas' verdict on the offer. */
    bool home_unheard;        /* Some replica has not acknowledged the row that libkv sent to it. */
    struct put_queue queue;
};

#endif
