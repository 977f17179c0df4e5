/*
 * The tree is an AA tree (Arne Andersson, 1993): a red-black tree in which only right children may
 * be "red", which means that they are on the level of their parent. See tree.h.
 *
 * Two operations restore this rule. tree_skew: if a left child is on the level of its parent, it
 * becomes the parent. tree_split: if a node, its right child and that child's right child are on
 * one level, the middle one moves up a level and becomes the parent of the other two.
 *
 * The depth is at most 2 log2(n), so the recursion below is never deep.
 */
#include "protocol/base/tree.h"

#include <stdbool.h>

#include "protocol/base/check.h"

static uint32_t tree_level(const struct tree_node *node)
{
    return node ? node->level : 0;
}

static struct tree_node *tree_skew(struct tree_node *node)
{
    if (!node || !node->left || node->left->level != node->level)
        return node;
    struct tree_node *left = node->left;
    node->left = left->right;
    left->right = node;
    return left;
}

static struct tree_node *tree_split(struct tree_node *node)
{
    if (!node || !node->right || tree_level(node->right->right) != node->level)
        return node;
    struct tree_node *right = node->right;
    node->right = right->left;
    right->left = node;
    right->level++;
    return right;
}

static struct tree_node *tree_insert_below(
    struct tree *tree, struct tree_node *at, const void *key, struct tree_node *node)
{
    if (!at)
        return node;
    int order = tree->compare(key, at);
    CHECK(order != 0);
    if (order < 0)
        at->left = tree_insert_below(tree, at->left, key, node);
    else
        at->right = tree_insert_below(tree, at->right, key, node);
    return tree_split(tree_skew(at));
}

void tree_insert(struct tree *tree, const void *key, struct tree_node *node)
{
    *node = (struct tree_node){ .level = 1 };
    tree->root = tree_insert_below(tree, tree->root, key, node);
    tree->count++;
}

/* Restore the rule of the AA tree in the subtree of `node`, after a node below `node` was removed.
 * Returns the new root of the subtree. */
static struct tree_node *tree_rebalance(struct tree_node *node)
{
    uint32_t left = tree_level(node->left), right = tree_level(node->right);
    uint32_t level = (left < right ? left : right) + 1;
    if (level < node->level) {
        node->level = level;
        if (right > level)
            node->right->level = level;
    }
    node = tree_skew(node);
    node->right = tree_skew(node->right);
    if (node->right)
        node->right->right = tree_skew(node->right->right);
    node = tree_split(node);
    node->right = tree_split(node->right);
    return node;
}

static struct tree_node *tree_remove_last(struct tree_node *node, struct tree_node **ret)
{
    if (!node->right) {
        *ret = node;
        return node->left;
    }
    node->right = tree_remove_last(node->right, ret);
    return tree_rebalance(node);
}

/* Remove the root of a subtree, and return the new root. That is normally the element that sorts
 * just before the old root. A root without a left child is on the lowest level, so it has at most
 * one leaf on its right, and that leaf becomes the new root. */
static struct tree_node *tree_remove_root(struct tree_node *node)
{
    if (!node->left)
        return node->right;
    struct tree_node *heir;
    struct tree_node *left = tree_remove_last(node->left, &heir);
    *heir = (struct tree_node){ .left = left, .right = node->right, .level = node->level };
    return tree_rebalance(heir);
}

static struct tree_node *tree_remove_below(
    struct tree *tree, struct tree_node *at, const void *key, struct tree_node **ret)
{
    if (!at)
        return NULL;
    int order = tree->compare(key, at);
    if (order == 0) {
        *ret = at;
        return tree_remove_root(at);
    }
    if (order < 0)
        at->left = tree_remove_below(tree, at->left, key, ret);
    else
        at->right = tree_remove_below(tree, at->right, key, ret);
    return tree_rebalance(at);
}

struct tree_node *tree_remove(struct tree *tree, const void *key)
{
    struct tree_node *node = NULL;
    tree->root = tree_remove_below(tree, tree->root, key, &node);
    if (node)
        tree->count--;
    return node;
}

struct tree_node *tree_find(const struct tree *tree, const void *key)
{
    struct tree_node *node = tree_at(tree, key);
    return node && tree->compare(key, node) == 0 ? node : NULL;
}

struct tree_node *tree_at(const struct tree *tree, const void *key)
{
    struct tree_node *best = NULL;
    for (struct tree_node *at = tree->root; at;) {
        int order = tree->compare(key, at);
        if (order == 0)
            return at;
        if (order < 0)
            best = at;
        at = order < 0 ? at->left : at->right;
    }
    return best;
}

struct tree_node *tree_after(const struct tree *tree, const void *key)
{
    struct tree_node *best = NULL;
    for (struct tree_node *at = tree->root; at;) {
        bool before = tree->compare(key, at) < 0;
        if (before)
            best = at;
        at = before ? at->left : at->right;
    }
    return best;
}

struct tree_node *tree_floor(const struct tree *tree, const void *key)
{
    struct tree_node *best = NULL;
    for (struct tree_node *at = tree->root; at;) {
        bool before = tree->compare(key, at) < 0;
        if (!before)
            best = at;
        at = before ? at->left : at->right;
    }
    return best;
}

struct tree_node *tree_first(const struct tree *tree)
{
    struct tree_node *node = tree->root;
    while (node && node->left)
        node = node->left;
    return node;
}

struct tree_node *tree_drain(struct tree *tree)
{
    struct tree_node *node = tree->root;
    while (node && node->left) { /* rotate until the first element is the root */
        struct tree_node *left = node->left;
        node->left = left->right;
        left->right = node;
        node = left;
    }
    tree->root = node ? node->right : NULL;
    tree->count -= node != NULL;
    return node;
}
