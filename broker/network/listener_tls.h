/* listener_tls.h - loads the certificates of TLS listeners, and loads them again at run time. */
#ifndef BROKER_NETWORK_LISTENER_TLS_H
#define BROKER_NETWORK_LISTENER_TLS_H

#include "broker/network/listener.h"
#include "broker/tls/tls_context.h"

/* Load the certificates of all TLS listeners. Returns 0, or -EINVAL after an error, which is
 * logged. */
int listeners_load_tls(struct listeners *listeners);
/* Load the certificates again if a value of the broker was set at run time since the last call. New
 * connections get the new certificate. After an error, which is logged, a listener keeps the one it
 * has. */
void listeners_reload_tls(struct listeners *listeners);

#endif
