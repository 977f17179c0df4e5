/* url_passwords.h - removes the passwords of URLs from a text that people get to see. */
#ifndef PROTOCOL_TEXT_URL_PASSWORDS_H
#define PROTOCOL_TEXT_URL_PASSWORDS_H

/* Replace the secrets of each URL in `text` by "***", and return `text`, which never grows. Secrets
 * are the user and the password before an '@', and the values of parameters with names such as
 * "password" and "token". Characters that a password should have as %XX may be there as they are,
 * and a URL of HTTP may be cut off in its password. */
char *url_passwords_hide(char *text);

#endif
