/* See host_names.h. */
#include "broker/setup/host_names.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <limits.h>
#include <unistd.h>

#include "protocol/base/mem.h"
#include "protocol/text/c_locale.h"

bool host_is_address(const char *text)
{
    uint8_t address[sizeof(struct in6_addr)];
    return inet_pton(AF_INET, text, address) == 1 || inet_pton(AF_INET6, text, address) == 1;
}

void host_names_add(struct host_names *names, const char *text)
{
    for (size_t i = 0; i < names->count; i++)
        if (c_strcasecmp(names->items[i], text) == 0)
            return;
    /* Certificates have no IPv6 addresses with an interface, such as fe80::1%eth0. */
    if (*text && !strchr(text, '%') && names->count < HOST_NAMES_MAX)
        names->items[names->count++] = mem_strdup(text);
}

/* Add the addresses of all interfaces, except link-local ones. */
static void names_add_interfaces(struct host_names *names)
{
    struct ifaddrs *all;
    if (getifaddrs(&all) != 0)
        return;
    for (const struct ifaddrs *at = all; at; at = at->ifa_next) {
        char text[INET6_ADDRSTRLEN] = "";
        const struct sockaddr *address = at->ifa_addr;
        const struct in6_addr *six = &((const struct sockaddr_in6 *)address)->sin6_addr;
        if (address && address->sa_family == AF_INET)
            (void)inet_ntop(
                AF_INET, &((const struct sockaddr_in *)address)->sin_addr, text, sizeof(text));
        else if (address && address->sa_family == AF_INET6 && !IN6_IS_ADDR_LINKLOCAL(six))
            (void)inet_ntop(AF_INET6, six, text, sizeof(text));
        host_names_add(names, text);
    }
    freeifaddrs(all);
}

void host_names_find(const struct broker_config *config, struct host_names *ret_names)
{
    char machine[HOST_NAME_MAX + 1] = "";
    bool all_addresses = false;
    *ret_names = (struct host_names){ 0 };
    host_names_add(ret_names, "localhost");
    host_names_add(ret_names, "127.0.0.1");
    host_names_add(ret_names, "::1");
    if (gethostname(machine, sizeof(machine) - 1) == 0)
        host_names_add(ret_names, machine);
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *listener = &config->listeners[i];
        if (!listener->tls)
            continue;
        if (listener->advertised_host)
            host_names_add(ret_names, listener->advertised_host);
        if (host_is_wildcard(listener->host))
            all_addresses = true;
        else
            host_names_add(ret_names, listener->host);
    }
    if (all_addresses)
        names_add_interfaces(ret_names);
}

void host_names_done(struct host_names *names)
{
    for (size_t i = 0; i < names->count; i++)
        mem_free(names->items[i]);
    *names = (struct host_names){ 0 };
}
