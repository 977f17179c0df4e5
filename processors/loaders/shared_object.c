/* Loads a plugin that is a shared object: checks its ELF file, and opens it with dlopen. */
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#include "processors/loaders/loader.h"
#include "protocol/text/c_locale.h"

#if defined(__x86_64__)
enum { MACHINE = EM_X86_64 };
#elif defined(__aarch64__)
enum { MACHINE = EM_AARCH64 };
#elif defined(__riscv)
enum { MACHINE = EM_RISCV };
#else
#error "add the ELF machine number (EM_...) of this architecture"
#endif

static const char *segments_fault(struct bytes content, const Elf64_Ehdr *header)
{
    bool dynamic = false;
    for (size_t i = 0; i < header->e_phnum; i++) {
        Elf64_Phdr segment;
        memcpy(&segment, content.data + header->e_phoff + i * sizeof(segment), sizeof(segment));
        if (segment.p_type != PT_LOAD && segment.p_type != PT_DYNAMIC)
            continue;
        if (segment.p_offset > content.len || segment.p_filesz > content.len - segment.p_offset)
            return "the file is cut short or damaged (a segment lies beyond its end)";
        dynamic |= segment.p_type == PT_DYNAMIC;
    }
    return dynamic ? NULL : "it is not a shared object (link it with -shared)";
}

/* Check the ELF header, and that every segment lies inside the file: an access to a mapping beyond
 * the end of a truncated file raises SIGBUS. */
static const char *elf_fault(struct bytes content)
{
    Elf64_Ehdr header;
    if (content.len < SELFMAG || memcmp(content.data, ELFMAG, SELFMAG) != 0)
        return "it is not an ELF file: compile the processor to a shared object (cc -shared -fPIC)";
    if (content.len < sizeof(header))
        return "the file is cut short (its header is not complete)";
    memcpy(&header, content.data, sizeof(header));
    if (header.e_ident[EI_CLASS] != ELFCLASS64 || header.e_ident[EI_DATA] != ELFDATA2LSB ||
        header.e_machine != MACHINE)
        return "it is built for another kind of machine than this one";
    if (header.e_type != ET_DYN)
        return "it is not a shared object (link it with -shared)";
    if (header.e_phentsize != sizeof(Elf64_Phdr) || header.e_phoff > content.len ||
        header.e_phnum > (content.len - header.e_phoff) / sizeof(Elf64_Phdr))
        return "the file is cut short or damaged (its program headers lie beyond its end)";
    return segments_fault(content, &header);
}

/* Report why dlsym did not find the entry function. */
static int no_entry(void *handle, struct loader_result *result)
{
    static const char *const newer[] = { "mr_module_v1", "mr_module_v2" };
    for (size_t i = 0; i < ARRAY_COUNT(newer); i++) {
        if (dlsym(handle, newer[i])) {
            (void)snprintf(result->error, sizeof(result->error),
                "it exports %s instead of " MR_ENTRY
                ": compile it with the millrace/processor.h of this version",
                newer[i]);
            return -ENOEXEC;
        }
    }
    (void)snprintf(result->error, sizeof(result->error),
        "it does not export " MR_ENTRY ": it is not a Millrace processor, or the function is "
        "hidden (include millrace/processor.h in the file that defines it)");
    return -ENOEXEC;
}

/* Report why dlopen failed. */
static int dlopen_failed(const char *path, struct loader_result *result)
{
    struct statvfs mount;
    locale_t locale = c_locale_begin();
    const char *error = dlerror();
    c_locale_end(locale);
    if (statvfs(path, &mount) == 0 && mount.f_flag & ST_NOEXEC) {
        (void)snprintf(result->error, sizeof(result->error),
            "its private copy %s is on a file system that is mounted with noexec: mount it with "
            "exec, or choose another data directory (log.dirs)",
            path);
        return -EACCES;
    }
    const char *advice =
        strstr(error, "cannot open shared object file")
            ? "the broker loads its own copy of the file, so $ORIGIN and relative paths do not "
              "lead to a library beside it: link the library statically, install it, or name its "
              "absolute directory with -Wl,-rpath"
            : "link it with -Wl,-z,defs to see what is missing";
    (void)snprintf(
        result->error, sizeof(result->error), "it can't be loaded: %s (%s)", error, advice);
    return -ENOEXEC;
}

static int open_object(const char *path, struct loader_result *result)
{
    result->handle = dlopen(path, RTLD_NOW | RTLD_LOCAL);
    if (!result->handle)
        return dlopen_failed(path, result);
    void *symbol = dlsym(result->handle, MR_ENTRY);
    if (!symbol)
        return no_entry(result->handle, result);
    /* C has no cast from an object pointer to a function pointer, but POSIX allows this copy. */
    const mr_module *(*entry)(void) = NULL;
    memcpy(&entry, &symbol, sizeof(entry));
    result->module = entry();
    return 0;
}

static void close_object(void *handle)
{
    (void)dlclose(handle);
}

const struct loader shared_object_loader = {
    .suffix = "so",
    .native = true,
    .fault = elf_fault,
    .open_file = open_object,
    .close = close_object,
};
