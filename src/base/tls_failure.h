/* Why a TLS connection has failed. The TLS layer finds the reason, and libkv's core keeps it for each node. */
#ifndef BASE_TLS_FAILURE_H
#define BASE_TLS_FAILURE_H

/* A later value is more specific, and so takes precedence when several nodes fail for different reasons. */
enum tls_failure {
    TLS_FAILURE_NONE,
    TLS_FAILURE_HANDSHAKE, /* The handshake broke off without a verdict on either certificate. */
    TLS_FAILURE_PEER_UNTRUSTED,
    TLS_FAILURE_PEER_EXPIRED,
    TLS_FAILURE_OWN_REJECTED,
    TLS_FAILURE_OWN_EXPIRED,
    TLS_FAILURE_OWN_REVOKED,
};

#endif
