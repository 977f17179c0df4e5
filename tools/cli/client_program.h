/* client_program.h - starts the program millrace-client. */
#ifndef TOOLS_CLIENT_PROGRAM_H
#define TOOLS_CLIENT_PROGRAM_H

/* Replace this process by millrace-client with the same arguments. That program must be in the
 * directory of this one or, if Millrace is installed, in ../libexec/millrace. Returns only on
 * failure: prints the reason, and returns the exit code. */
int client_program_run(char **argv);

#endif
