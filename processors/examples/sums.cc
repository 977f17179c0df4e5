// sums.cc - C++17: adds up numbers for each key and minute. A value is one number: see fields.h.
// `guard` keeps exceptions, such as those of std::string, from leaving a callback.
#include "fields.h"

#include <millrace/processor.hpp>

#include <algorithm>
#include <cstdio>
#include <string>

using namespace millrace;

struct sum {
    double total, least;
};

static int batch(mr_task *t, mr_batch *b)
{
    fields in = fields_of(t);
    for (const mr_rec &r : records(b)) {
        double x = 0;
        if (int verdict = read_point(&in, r.value, &x, 1); verdict != MR_OK)
            return verdict;
        mr_win_merge(t, 0, r.key, bytes_of(sum{ x, x }));
    }
    return MR_OK;
}

static int merge(mr_acc *acc, mr_buf other) noexcept
{
    auto to = reinterpret_cast<sum *>(acc->p);
    auto from = reinterpret_cast<const sum *>(other.p);
    to->total += from->total;
    to->least = std::min(to->least, from->least);
    return MR_OK;
}

// Print six decimals, or 15 significant digits if those would change the number.
static std::string text_of(double x)
{
    char digits[32];
    std::snprintf(digits, sizeof(digits), "%.15g", x);
    std::string fixed = std::to_string(x);
    double shown = strtod(fixed.c_str(), nullptr);
    return shown == x || shown == strtod(digits, nullptr) ? fixed : digits;
}

static int window(mr_task *t, const mr_window *, mr_rows *all)
{
    for (const mr_row &r : rows(all)) {
        auto s = reinterpret_cast<const sum *>(r.value.p);
        mr_emit(t, 0, r.key, buf(text_of(s->total) + " " + text_of(s->least)));
    }
    return MR_OK;
}

MR_MODULE("sums", "1", "Apache-2.0")
{
    mr_processor *p = mr_new(m, "sums", "sum and minimum of each minute", guard<batch>);
    p->flags = MR_P_DEAD; // for numbers without a key
    p->create = check_fields;
    p->window = guard<window>;
    mr_input(p, 0, MR_IN_STREAM, "numbers");
    mr_output(p, 0, 0, "sums");
    mr_win(p, 0, MR_WIN_TUMBLE, "minute")->size_ms = 60000;
    mr_store(p, 0, MR_STORE_WINDOW, "sums")->merge = merge;
    declare_fields(p, "the path of the number; empty: plain text");
}
