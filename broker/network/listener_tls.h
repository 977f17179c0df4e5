/* listener_tls.h - loads the certificates of TLS listeners, and loads them again at run time. */
#ifndef BROKER_NETWORK_LISTENER_TLS_H
#define BROKER_NETWORK_LISTENER_TLS_H

#include "broker/network/listener.h"
#include "broker/tls/tls_context.h"

/* Load the certificates of all TLS listeners. Returns 0, or -EINVAL after an error, which is
 * logged. */
int listeners_load_tls(struct listeners *listeners);
/* Reload the certificates if a broker setting has changed since the last call. New connections get
 * the new certificate. If loading fails, the error is logged and the listener keeps its old
 * certificate. */
void listeners_reload_tls(struct listeners *listeners);

#endif
