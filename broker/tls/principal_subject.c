/*
 * principal_subject.c - writes the subject of a certificate as Java does.
 *
 * The attributes are in the reverse order of the certificate. For example, emailAddress becomes
 * 1.2.840.113549.1.9.1=#16... with the DER encoding of its value.
 */
#include <openssl/objects.h>

#include "broker/tls/principal_rules.h"

static const char *attribute_name(int nid)
{
    static const struct {
        int nid;
        const char *name;
    } names[] = {
        { NID_commonName, "CN" },
        { NID_countryName, "C" },
        { NID_localityName, "L" },
        { NID_stateOrProvinceName, "ST" },
        { NID_organizationName, "O" },
        { NID_organizationalUnitName, "OU" },
        { NID_streetAddress, "STREET" },
        { NID_domainComponent, "DC" },
        { NID_userId, "UID" },
    };
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (names[i].nid == nid)
            return names[i].name;
    return NULL;
}

static bool is_text(const ASN1_STRING *value)
{
    switch (ASN1_STRING_type(value)) {
    case V_ASN1_PRINTABLESTRING:
    case V_ASN1_UTF8STRING:
    case V_ASN1_T61STRING:
    case V_ASN1_IA5STRING:
    case V_ASN1_GENERALSTRING:
    case V_ASN1_BMPSTRING:
    case V_ASN1_UNIVERSALSTRING: return true;
    default: return false;
    }
}

static void put_text(struct out *to, struct bytes text)
{
    size_t first = 0, end = text.len;
    while (first < end && strchr(" \r", text.data[first]) && text.data[first])
        first++;
    while (end > first && strchr(" \r", text.data[end - 1]) && text.data[end - 1])
        end--;
    for (size_t i = 0; i < text.len; i++) {
        uint8_t c = text.data[i];
        if (!c) {
            out_text(to, "\\00");
            continue;
        }
        if (i < first || i >= end || strchr(",=+<>#;\"\\", c))
            out_text(to, "\\");
        out_bytes(to, &c, 1);
    }
}

static void put_der(struct out *to, const ASN1_STRING *value)
{
    uint8_t *der = NULL;
    ASN1_TYPE type = { .type = ASN1_STRING_type(value) };
    /* i2d_ASN1_TYPE only reads the value, but its struct has no const. */
    union {
        const ASN1_STRING *from;
        ASN1_STRING *to;
    } string = { .from = value };
    type.value.asn1_string = string.to;
    int len = i2d_ASN1_TYPE(&type, &der);
    out_text(to, "#");
    for (int i = 0; i < len; i++)
        out_printf(to, "%02x", der[i]);
    OPENSSL_free(der);
}

static void put_attribute(struct out *to, const X509_NAME_ENTRY *entry)
{
    const ASN1_OBJECT *object = X509_NAME_ENTRY_get_object(entry);
    const ASN1_STRING *value = X509_NAME_ENTRY_get_data(entry);
    const char *name = attribute_name(OBJ_obj2nid(object));
    char number[128];
    if (!name)
        (void)OBJ_obj2txt(number, sizeof(number), object, 1);
    out_printf(to, "%s=", name ? name : number);
    if (name && is_text(value))
        put_text(to, bytes_of(ASN1_STRING_get0_data(value), (size_t)ASN1_STRING_length(value)));
    else
        put_der(to, value);
}

void principal_subject(const X509_NAME *name, struct out *to)
{
    int end = X509_NAME_entry_count(name);
    while (end > 0) {
        /* Attributes of the same set are joined by "+", in the order of the certificate. */
        int first = end - 1, set = X509_NAME_ENTRY_set(X509_NAME_get_entry(name, first));
        while (first > 0 && X509_NAME_ENTRY_set(X509_NAME_get_entry(name, first - 1)) == set)
            first--;
        for (int i = first; i < end; i++) {
            put_attribute(to, X509_NAME_get_entry(name, i));
            if (i + 1 < end)
                out_text(to, "+");
        }
        end = first;
        if (end > 0)
            out_text(to, ",");
    }
}
