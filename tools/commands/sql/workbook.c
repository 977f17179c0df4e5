/* workbook.c - see workbook.h. */
#include "tools/commands/sql/workbook.h"

#include "protocol/base/mem.h"
#include "protocol/text/terminal.h"
#include "tools/commands/sql/zip_writer.h"

enum {
    /* the limits of Excel */
    ROWS_MAX = 1048576,
    COLUMNS_MAX = 16384,
    TEXT_MAX = 32767, /* in code units of UTF-16 */
    DIGITS_MAX = 15,

    SHEETS_MAX = 10000,
    LETTERS = 26,
    FLUSH_SIZE = 64 << 10,
};

#define XML         "<?xml version=\"1.0\" encoding=\"UTF-8\" standalone=\"yes\"?>\n"
#define SCHEMAS     "http://schemas.openxmlformats.org/"
#define MAIN        "xmlns=\"" SCHEMAS "spreadsheetml/2006/main\""
#define RELATION    SCHEMAS "officeDocument/2006/relationships"
#define RELATIONS   XML "<Relationships xmlns=\"" SCHEMAS "package/2006/relationships\">"
#define SPREADSHEET "application/vnd.openxmlformats-officedocument.spreadsheetml."

struct workbook {
    struct zip_writer *zip;
    struct out xml; /* of the present part, not yet in the archive */
    size_t sheets, rows, columns;
    const char *error;
};

struct workbook *workbook_create(void (*write)(void *context, struct bytes data), void *context)
{
    struct workbook *book = mem_zalloc(1, sizeof(*book));
    book->zip = zip_writer_create(write, context);
    return book;
}

void workbook_destroy(struct workbook *book)
{
    zip_writer_destroy(book->zip);
    out_done(&book->xml);
    mem_free(book);
}

const char *workbook_error(const struct workbook *book)
{
    return book->error;
}

/* Store `error` unless `holds` is true or an error is stored. Returns whether there is no error. */
static bool require(struct workbook *book, bool holds, const char *error)
{
    if (!holds && !book->error)
        book->error = error;
    return !book->error;
}

static void flush(struct workbook *book)
{
    int status = zip_writer_add(book->zip, bytes_of(book->xml.data, book->xml.len));
    (void)require(book, status == 0, "a workbook has at most 4 GB before compression");
    book->xml.len = 0;
}

static void begin_part(struct workbook *book, const char *name, const char *xml)
{
    flush(book);
    zip_writer_begin(book->zip, name);
    out_text(&book->xml, xml);
}

/* ---- sheets and rows ------------------------------------------------------------------------- */

static void end_sheet(struct workbook *book)
{
    if (book->sheets)
        out_printf(&book->xml, "%s</sheetData></worksheet>", book->rows ? "</row>" : "");
    book->rows = 0;
}

void workbook_sheet(struct workbook *book)
{
    if (!require(book, book->sheets < SHEETS_MAX, "a workbook has at most 10,000 sheets"))
        return;
    end_sheet(book);
    char *name = mem_printf("xl/worksheets/sheet%zu.xml", ++book->sheets);
    begin_part(book, name, XML "<worksheet " MAIN "><sheetData>");
    mem_free(name);
}

void workbook_row(struct workbook *book)
{
    if (!require(book, book->rows < ROWS_MAX, "a sheet has at most 1,048,576 rows"))
        return;
    if (book->xml.len >= FLUSH_SIZE)
        flush(book);
    out_printf(&book->xml, "%s<row r=\"%zu\">", book->rows ? "</row>" : "", book->rows + 1);
    book->rows++;
    book->columns = 0;
}

/* ---- cells ----------------------------------------------------------------------------------- */

static bool begin_cell(struct workbook *book, const char *type)
{
    char letters[sizeof("XFD")] = "", *first = letters + sizeof(letters) - 1;
    if (!require(book, book->columns < COLUMNS_MAX, "a sheet has at most 16,384 columns"))
        return false;
    for (size_t number = ++book->columns; number; number = (number - 1) / LETTERS)
        *--first = (char)('A' + (number - 1) % LETTERS);
    out_printf(&book->xml, "<c r=\"%s%zu\" t=\"%s\">", first, book->rows, type);
    return true;
}

void workbook_empty(struct workbook *book)
{
    book->columns++;
}

/* Return whether a text begins with _xHHHH_, which stands for a character (ST_Xstring). */
static bool begins_with_escape(struct bytes text)
{
    size_t len = strlen("_x");
    if (text.len < strlen("_xHHHH_") || !bytes_begin_with(text, bytes_text("_x")))
        return false;
    while (len < strlen("_xHHHH") && hex_value(text.data[len]) >= 0)
        len++;
    return len == strlen("_xHHHH") && text.data[len] == '_';
}

void workbook_text(struct workbook *book, struct bytes text)
{
    size_t units = 0;
    if (!begin_cell(book, "inlineStr"))
        return;
    out_text(&book->xml, "<is><t xml:space=\"preserve\">");
    while (text.len && units <= TEXT_MAX) {
        struct terminal_character one = terminal_character(text);
        uint32_t code = one.code;
        if (code == '<' || code == '>' || code == '&' || code == '\r' || code == 0xfffd)
            out_printf(&book->xml, "&#%u;", code);
        else if ((code < ' ' && code != '\t' && code != '\n') || code == 0xfffe || code == 0xffff ||
                 (code == '_' && begins_with_escape(text)))
            out_printf(&book->xml, "_x%04X_", code);
        else
            out_bytes(&book->xml, text.data, one.len);
        units += code > 0xffff ? 2 : 1;
        text = bytes_of(text.data + one.len, text.len - one.len);
    }
    out_text(&book->xml, "</t></is></c>");
    (void)require(book, units <= TEXT_MAX, "a cell has at most 32,767 characters");
}

void workbook_boolean(struct workbook *book, bool value)
{
    if (begin_cell(book, "b"))
        out_printf(&book->xml, "<v>%d</v></c>", value);
}

/* Count the digits of a number, without its leading and trailing zeros and its exponent. */
static size_t significant_digits(struct bytes number)
{
    size_t digits = 0, significant = 0;
    for (size_t i = 0; i < number.len && (number.data[i] | 0x20) != 'e'; i++) {
        if (number.data[i] >= '1' && number.data[i] <= '9')
            significant = ++digits;
        else if (number.data[i] == '0' && digits)
            digits++;
    }
    return significant;
}

void workbook_number(struct workbook *book, struct bytes number, bool exact)
{
    if (exact && significant_digits(number) > DIGITS_MAX)
        workbook_text(book, number);
    else if (begin_cell(book, "n"))
        out_printf(&book->xml, "<v>%.*s</v></c>", (int)number.len, (const char *)number.data);
}

/* ---- the parts that list the sheets ---------------------------------------------------------- */

void workbook_finish(struct workbook *book)
{
    struct out *xml = &book->xml;
    if (!book->sheets) /* a workbook needs at least one sheet */
        workbook_sheet(book);
    if (book->error)
        return;
    end_sheet(book);
    begin_part(book, "xl/workbook.xml", XML "<workbook " MAIN " xmlns:r=\"" RELATION "\"><sheets>");
    for (size_t i = 1; i <= book->sheets; i++)
        out_printf(xml, "<sheet name=\"Result %zu\" sheetId=\"%zu\" r:id=\"rId%zu\"/>", i, i, i);
    out_text(xml, "</sheets></workbook>");

    begin_part(book, "xl/_rels/workbook.xml.rels", RELATIONS);
    for (size_t i = 1; i <= book->sheets; i++)
        out_printf(xml,
            "<Relationship Id=\"rId%zu\" Type=\"" RELATION "/worksheet\" "
            "Target=\"worksheets/sheet%zu.xml\"/>",
            i, i);
    out_text(xml, "</Relationships>");

    begin_part(book, "_rels/.rels",
        RELATIONS "<Relationship Id=\"rId1\" Type=\"" RELATION "/officeDocument\" "
                  "Target=\"xl/workbook.xml\"/></Relationships>");

    begin_part(book, "[Content_Types].xml",
        XML "<Types xmlns=\"" SCHEMAS "package/2006/content-types\">"
            "<Default Extension=\"rels\" "
            "ContentType=\"application/vnd.openxmlformats-package.relationships+xml\"/>"
            "<Override PartName=\"/xl/workbook.xml\" "
            "ContentType=\"" SPREADSHEET "sheet.main+xml\"/>");
    for (size_t i = 1; i <= book->sheets; i++)
        out_printf(xml,
            "<Override PartName=\"/xl/worksheets/sheet%zu.xml\" "
            "ContentType=\"" SPREADSHEET "worksheet+xml\"/>",
            i);
    out_text(xml, "</Types>");
    flush(book);
    if (!book->error)
        zip_writer_finish(book->zip);
}
