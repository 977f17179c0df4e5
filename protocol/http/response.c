/* See response.h. */
#include "protocol/http/response.h"

enum { NOT_MODIFIED = 304 };

static const char *status_text(int status)
{
    switch (status) {
    case 200: return "OK";
    case 201: return "Created";
    case NOT_MODIFIED: return "Not Modified";
    case 400: return "Bad Request";
    case 403: return "Forbidden";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 408: return "Request Timeout";
    case 409: return "Conflict";
    case 413: return "Payload Too Large";
    case 414: return "URI Too Long";
    case 415: return "Unsupported Media Type";
    case 431: return "Request Header Fields Too Large";
    case 500: return "Internal Server Error";
    case 502: return "Bad Gateway";
    case 503: return "Service Unavailable";
    case 504: return "Gateway Timeout";
    default: return ""; /* HTTP allows an empty reason phrase */
    }
}

void http_head_write(struct out *out, const struct http_head *head)
{
    out_printf(out, "HTTP/1.1 %d %s\r\nContent-Type: %s\r\n%s", head->status,
        status_text(head->status), head->type, head->more ? head->more : "");
    if (!head->streaming && head->status != NOT_MODIFIED)
        out_printf(out, "Content-Length: %zu\r\n", head->length);
    out_text(out, head->closing || head->streaming ? "Connection: close\r\n\r\n" : "\r\n");
}
