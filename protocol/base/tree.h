/*
 * tree.h - an ordered map: a balanced tree. Each element contains its struct tree_node, so the tree
 * allocates nothing.
 *
 * Finding, inserting and removing an element, and finding the next one, take O(log n). The shape
 * depends only on the order of the calls, never on addresses or hashes, which makes simulations
 * repeatable.
 */
#ifndef BASE_TREE_H
#define BASE_TREE_H

#include <stddef.h>
#include <stdint.h>

struct tree_node {
    struct tree_node *left, *right;
    uint32_t level;
};

struct tree {
    struct tree_node *root;
    size_t count;
    /* Return < 0, 0 or > 0 if `key` sorts before, equal to or after the element of `node`. */
    int (*compare)(const void *key, const struct tree_node *node);
};

/* Return the element with this key, or NULL. */
struct tree_node *tree_find(const struct tree *tree, const void *key);
/* tree_at returns the smallest element >= `key`, and tree_after the smallest element > `key`. Both
 * return NULL if there is none. */
struct tree_node *tree_at(const struct tree *tree, const void *key);
struct tree_node *tree_after(const struct tree *tree, const void *key);
/* Return the greatest element <= `key`, or NULL. */
struct tree_node *tree_floor(const struct tree *tree, const void *key);
struct tree_node *tree_first(const struct tree *tree);
/* Insert an element. `key` is its key, which must not be in the tree yet. */
void tree_insert(struct tree *tree, const void *key, struct tree_node *node);
/* Remove the element with this key and return it; NULL if there is none. */
struct tree_node *tree_remove(struct tree *tree, const void *key);
/* Remove and return the first element, or NULL if the tree is empty. Takes O(1) on average, because
 * it does not rebalance. Use it only to destroy all elements: call no other function on the tree
 * until tree_drain has returned NULL. */
struct tree_node *tree_drain(struct tree *tree);

#endif
