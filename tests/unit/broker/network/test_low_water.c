/* Low-water marks on a real TCP connection: what low_water.c assumes about the kernel. */
#include "broker/network/low_water.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include "tests/test.h"

enum { MISSING = 2 * LOW_WATER_MIN };

static int client, server;
static struct timers timers;
static struct low_waters all;
static struct low_water mark;

static int64_t time_zero(struct clock *clock)
{
    return 0;
}

static void begin(void)
{
    static struct clock clock = { .monotonic_ns = time_zero };
    static struct platform platform = { .clock = &clock, .timers = &timers };
    struct sockaddr_in address = { .sin_family = AF_INET };
    socklen_t len = sizeof(address);
    int listener = socket(AF_INET, SOCK_STREAM, 0), on = 1;
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    cr_assert_eq(bind(listener, (struct sockaddr *)&address, len), 0);
    cr_assert_eq(listen(listener, 1), 0);
    cr_assert_eq(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    client = socket(AF_INET, SOCK_STREAM, 0);
    cr_assert_eq(setsockopt(client, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)), 0);
    cr_assert_eq(connect(client, (struct sockaddr *)&address, len), 0);
    server = accept(listener, NULL, NULL);
    low_waters_init(&all, &platform);
    low_water_init(&mark, server);
    low_water_set(&all, &mark, MISSING);
}

/* Send bytes until the server's socket has `total` of them. */
static void arrive(int total)
{
    static const char zeros[MISSING];
    int have;
    cr_assert_eq(ioctl(server, FIONREAD, &have), 0);
    cr_assert_eq(write(client, zeros, total - have), total - have);
    while (have < total)
        cr_assert_eq(ioctl(server, FIONREAD, &have), 0);
}

static bool readable(int timeout_ms)
{
    return poll(&(struct pollfd){ .fd = server, .events = POLLIN }, 1, timeout_ms) == 1;
}

TEST(low_water, the_last_missing_byte_makes_a_socket_readable, .init = begin)
{
    arrive(MISSING - 1);
    cr_assert_not(readable(0));
    arrive(MISSING);
    cr_assert(readable(0));
}

TEST(low_water, a_short_rest_removes_the_mark, .init = begin)
{
    arrive(1);
    cr_assert_not(readable(0));
    low_water_set(&all, &mark, LOW_WATER_MIN - 1);
    cr_assert(readable(0));
}

TEST(low_water, the_bytes_of_a_slow_client_are_read_after_a_while, .init = begin)
{
    for (int total = 1; total < 3; total++) {
        arrive(total);
        timers_run(&timers, clock_after_ms(0, LOW_WATER_MS - 1));
        cr_assert_not(readable(0));
        timers_run(&timers, clock_after_ms(0, LOW_WATER_MS));
        cr_assert(readable(0));
        low_water_set(&all, &mark, MISSING);
    }
}

TEST(low_water, a_client_that_disconnects_is_noticed, .init = begin)
{
    arrive(1);
    cr_assert_eq(close(client), 0);
    cr_assert(readable(60000));
}
