/* See early_footer.h. */
#include "storage/segment/early_footer.h"

#include "protocol/base/mem.h"
#include "storage/platform/clock.h"
#include "storage/segment/segment.h"

struct early_footer {
    struct list link;
    struct segment *segment;
    int64_t written_ns;
    struct footer footer;
};

void early_footers_init(struct early_footers *all)
{
    list_init(&all->by_age);
}

void early_footer_drop(struct early_footers *all, struct segment *segment)
{
    struct early_footer *early = segment->early_footer;
    if (!early)
        return;
    segment->early_footer = NULL;
    list_remove(&early->link);
    all->count--;
    footer_done(&early->footer);
    mem_free(early);
}

/* Return whether there is room for another footer. Drops an idle one if necessary. */
static bool make_room(struct early_footers *all, int64_t now_ns)
{
    if (all->count < EARLY_FOOTERS_MAX)
        return true;
    struct early_footer *oldest = list_entry(list_first(&all->by_age), struct early_footer, link);
    if (oldest->segment->users || now_ns < clock_after_ms(oldest->written_ns, EARLY_FOOTER_IDLE_MS))
        return false;
    early_footer_drop(all, oldest->segment);
    return true;
}

static void create(struct early_footers *all, struct segment *segment)
{
    struct early_footer *early = mem_zalloc(1, sizeof(*early));
    list_init(&early->link);
    early->segment = segment;
    footer_init(&early->footer, segment->meta.base_offset, segment->index.step);
    segment->early_footer = early;
    all->count++;
}

struct footer *early_footer_continue(
    struct early_footers *all, struct segment *segment, int64_t now_ns)
{
    if (!segment->early_footer && segment->written == 0 && make_room(all, now_ns))
        create(all, segment);
    struct early_footer *early = segment->early_footer;
    if (!early)
        return NULL;
    CHECK(early->footer.size == segment->written);
    early->written_ns = now_ns;
    list_remove(&early->link);
    list_append(&all->by_age, &early->link);
    return &early->footer;
}

void early_footer_add(struct footer *footer, const struct iovec *batches, int count)
{
    for (int i = 0; i < count; i++) {
        struct batch_view view;
        CHECK(batch_parse(bytes_of(batches[i].iov_base, batches[i].iov_len), &view) == BATCH_OK);
        footer_batch(footer, &view);
        footer_bytes(footer, batches[i].iov_base, batches[i].iov_len);
    }
}

bool early_footer_take(struct early_footers *all, struct segment *segment, struct footer *ret)
{
    struct early_footer *early = segment->early_footer;
    if (!early)
        return false;
    CHECK(early->footer.size == segment->meta.size);
    *ret = early->footer;
    early->footer = (struct footer){ 0 };
    early_footer_drop(all, segment);
    return true;
}
