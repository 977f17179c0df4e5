/* listing.h - describes the processors of one name, without the cost of describing all. */
#ifndef PROCESSORS_ENGINE_LISTING_H
#define PROCESSORS_ENGINE_LISTING_H

#include "processors/engine/processors.h"

/* Call `each` like processors_each, but only for processors with this name. NULL: for all. */
void processors_look(struct processors *processors, const char *name,
    bool (*each)(void *context, const struct processors_info *info), void *context);

#endif
