/* serve.h - the command `millrace serve`. */
#ifndef BROKER_SERVE_H
#define BROKER_SERVE_H

/* Run `millrace serve`; argv[0] is "serve". Returns the exit code: 0 if the broker has stopped
 * cleanly or the requested text was printed, 1 after a failure, 2 if the command line or the
 * configuration is wrong. */
int serve_main(int argc, char **argv);

#endif
