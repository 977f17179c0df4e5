/* url_passwords.h - removes the passwords of URLs from a text that people get to see. */
#ifndef PROTOCOL_TEXT_URL_PASSWORDS_H
#define PROTOCOL_TEXT_URL_PASSWORDS_H

/* Replace the secrets of each URL in `text` by "***", in place, and return `text`. The text never
 * grows. Secrets are the user and password before an '@', and the values of parameters with names
 * such as "password" and "token". A password is also found if its special characters are not
 * percent-encoded, or if an HTTP URL is cut off in the middle of it. */
char *url_passwords_hide(char *text);

#endif
