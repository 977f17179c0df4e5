#!/usr/bin/env python3
"""tidy.py - the rules of the house that a compiler does not check.

    tools/checks/tidy.py             check the tree; TAP, one case per rule; exit 1 when a rule is broken
    tools/checks/tidy.py --self-test show for every rule that it finds a planted mistake

What a rule forbids and somebody must do all the same stands in EXEMPT with the reason. An exemption that
nothing needs any more is a mistake too.
"""

import pathlib
import posixpath
import re
import sys
import tempfile
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]

# The folders inside of each folder, from bottom to top: each may include itself and those before it. "." stands for
# the files of the folder itself. Names in one string are one layer: they may include each other.
ORDER = {
    "": ["protocol", "storage", "processors", "broker", "tools", "tests"],
    "protocol": ["base", "text", "kafka", "formats", "http"],
    "protocol/formats": [".", "json", "avro", "protobuf"],
    "storage": ["platform", "disk", "wal", "segment", ". log write recovery backup cleanup"],
    "processors": ["include", "examples", "remote", "formats", "plugin", "state", "task", "loop", "sql", "loaders",
                   "isolation", "driver", "engine"],
    "processors/include": ["millrace"],
    "processors/state": ["disk", ".", "spill", "tables", "windows"],
    "processors/state/windows": [". spill"],
    "processors/sql": ["time", "language", "functions", "rows", "catalog", "live", "adhoc", "session"],
    "processors/isolation": [". statements"],
    "processors/sql/language": [". parse bind"],
    "processors/sql/adhoc": [". operators"],
    "processors/sql/live": [". stages parallel"],
    "processors/engine": [". runner rescale"],
    "broker": ["include", "config", "request", "persistence", "authentication", "authorization", "quotas",
               "transactions", "groups", "records", "shares", "internal_topics", "topics", "sql", "tls", "network",
               "setup", "metrics", "control", "server", "library"],
    "broker/include": ["millrace"],
    "broker/library": [".", "examples"],
    "tools": ["template", "cli", "link", "kafka", "http", "bench", "cluster", "mirror", "console", "commands"],
    "tools/cluster": [". client"],
    "tools/console": [". routes"],
    "tools/commands": ["topics", "groups", "produce", "consume", "sql", "process", "top", "admin", "."],
}
FOLDERS = ORDER[""]
TOP_LEVEL = {*FOLDERS, "meson.build", "README.md", "LICENSE", "NOTICE", ".git", ".gitignore", ".clang-format",
             ".clang-tidy", ".flake8", ".mypy.ini", ".ci", ".github"}

# Libraries that only some files may know. tests/ may use everything.
CONFINED = {
    "uv.h": ["broker/", "storage/disk/disk_plain.c"],
    "liburing.h": ["storage/disk/disk_uring.c"],
    "librdkafka/rdkafka.h": ["tools/kafka/", "tools/cluster/", "tools/mirror/", "tools/console/", "tools/commands/"],
    "jansson.h": ["tools/", "broker/"],
    "llhttp.h": ["protocol/http/message.c"],
    "rocksdb/c.h": ["processors/state/disk/"],
    "seccomp.h": ["processors/isolation/sandbox.c"],
    "sqlite3.h": ["processors/sql/adhoc/"],
    "openssl/ssl.h": ["broker/tls/", "broker/network/socket_tls.c", "tools/bench/tls.c"],
}

# Headers that only the files of their own folder, and tests, may include.
PRIVATE = {f"processors/task/{name}.h" for name in (
    "task_internal", "step", "host_formats", "host_state", "migrate", "lookups", "spill")}

# Calls, why they are banned, and the folders in which they are. Plugins and tests are programs of their own.
HOUSE = ("protocol", "storage", "processors", "broker", "tools")
LIBRARY = ("protocol", "storage", "processors", "broker")
BANNED = [
    ("malloc calloc realloc free strdup strndup asprintf vasprintf reallocarray", "use protocol/base/mem.h", HOUSE),
    ("time gettimeofday clock_gettime localtime gmtime_r localtime_r", "use storage/platform/clock.h", LIBRARY),
    ("rand srand random_r rand_r drand48 lrand48 getrandom getentropy", "use protocol/base/random.h", LIBRARY),
    ("open openat creat fopen mkdir mkdirat rename renameat unlink unlinkat opendir fsync fdatasync truncate "
     "ftruncate", "use storage/platform/disk.h", LIBRARY),
    ("sleep usleep nanosleep", "nothing waits by sleeping", LIBRARY),
    ("getenv secure_getenv", "the environment is read at one place", LIBRARY),
    ("fork vfork system popen", "no child processes here", HOUSE),
    ("exit _exit quick_exit abort", "hand the error to the caller", LIBRARY),
    ("strcpy strcat sprintf vsprintf gets strtok atoi atol atof alloca setjmp longjmp", "never safe enough", HOUSE),
]

# Calls that depend on the locale, and what to use. A program that contains the library can have any locale. The
# programs in tools/ have the locale "C", because nothing calls setlocale.
LOCALE_CALLS = [
    ("isalnum isalpha isblank iscntrl isdigit isgraph islower isprint ispunct isspace isupper isxdigit tolower toupper "
     "strcasecmp strncasecmp strcasestr strtod strtof strtold strfromd strfromf gcvt strerror strerror_r strsignal "
     "perror", "use protocol/text/c_locale.h"),
    ("json_loads json_loadb json_loadf json_loadfd json_load_file json_load_callback json_dumps json_dumpb json_dumpf "
     "json_dumpfd json_dump_file json_dump_callback", "use broker/config/json_text.h"),
    ("scanf sscanf fscanf vscanf vsscanf vfscanf strftime strptime strcoll strxfrm alphasort fnmatch glob localeconv "
     "nl_langinfo mblen mbrlen mbtowc mbrtowc mbstowcs mbsrtowcs wctomb wcrtomb wcstombs wcsrtombs btowc wctob wcwidth "
     "wcswidth wcscoll wcscasecmp iswalnum iswalpha iswdigit iswlower iswprint iswspace iswupper towlower towupper "
     "pcre2_maketables", "depends on the locale"),
]
# These may stand between c_locale_begin and c_locale_end.
C_LOCALE_CALLS = "regcomp regexec regerror dlerror gai_strerror"
# Conversions of printf for reals, for wide characters and for errno, and the flag for thousands.
LOCALE_CONVERSION = re.compile(r"%[-+ #0]*(?:'|[\d*]*(?:\.[\d*]*)?(?:[lL]?[aAeEfFgG]|l[cs]|m))")

# (rule, path or path:name) -> reason
EXEMPT = {
    ("arrows", "processors/include/millrace/formats.h"): "finds processor.h both here and where it is installed",
    ("globals", "processors/include/millrace/processor.h"): "MR_MODULE fills in the declarations of a plugin",
    ("calls", "protocol/base/mem.c"): "the only malloc of the house; aborts when memory runs out",
    ("calls", "protocol/base/process.c"): "opens placeholders for closed standard descriptors",
    ("calls", "protocol/base/scope.c"): "check_failed ends the process, or leaves the work of a broker in a program",
    ("globals", "protocol/base/scope.c"): "the scope of a thread: check_failed has no argument for it",
    ("globals", "protocol/text/terminal.c"): "the first error of stdout, which belongs to the process",
    ("calls", "processors/isolation/stall.c"): "reads /proc",
    ("calls", "processors/task/host_guard.h"): "a failed host call must not jump over the frames of a callback",
    ("calls", "storage/platform/clock.c"): "the system clock",
    ("calls", "storage/disk/disk_posix.c"): "system calls for files",
    ("calls", "storage/disk/disk_boot.c"): "a part of it that reads /proc and /sys",
    ("calls", "broker/server/serve.c"): "the one place that reads the environment and the properties file",
    ("calls", "broker/library/program.c"): "PATH is where programs are searched for",
    ("calls", "broker/control/control.c"): "a stale socket is no file of the data; libuv binds the new one",
    ("calls", "broker/server/daemon.c"): "the process of `millrace serve`: its environment and its end",
    ("calls", "broker/server/server.c"): "makes the first random number",
    ("calls", "broker/setup/setup_files.c"): "files that exist before the storage has opened its disk",
    ("calls", "storage/disk/disk_parents.c"): "creates the parents of the data directory",
    ("calls", "processors/sql/adhoc/text_rows.c"): "files that a query names; the client reads them without a disk",
    ("calls", "processors/sql/time/zone.c"): "the files of the system's tzdata, which TZDIR can name",
    ("calls", "processors/loaders/plugin.c"): "files that dlopen must see, tried in a child that may crash",
    ("calls", "processors/state/disk/disk_files.c"): "the files of RocksDB, which worker processes write",
    ("calls", "processors/isolation/landlock.c"): "names files in the rules of a worker process",
    ("calls", "processors/isolation/sandbox.c"): "writes a file in /proc; ends a worker process",
    ("calls", "processors/isolation/worker_main.c"): "ends a worker process without destructors of its plugin",
    ("output", "tools/cli/table.c"): "filters each character, as it measures its width",
    ("output", "tools/commands/admin/users.c"): "asks for a password on /dev/tty",
    ("calls", "processors/isolation/shared.c"): "gives shared memory its size",
    ("locale", "protocol/text/c_locale.c"): "calls them in the locale C",
    ("locale", "broker/config/json_text.c"): "jansson gets no reals",
}

# Folders of files that are no source code, or copies of earlier versions.
UNCHECKED = {"__pycache__", "corpus", "first_header"}
README_LINES_MAX = 60
FUNCTION_LINES_MAX = 70
COLUMNS_MAX = {".c": 100, ".h": 100, ".py": 120, ".build": 120}


class File:
    def __init__(self, root, path):
        self.path = path.relative_to(root).as_posix()
        self.folder = self.path.split("/")[0]
        self.suffix = path.suffix
        self.name = path.name
        self.text = path.read_text(errors="replace")
        self.lines = self.text.splitlines()
        self.is_c = self.suffix in (".c", ".h")
        self.is_plugin = self.path.startswith(("processors/examples/", "tools/template/"))
        self.code = strip_comments(self.text).splitlines() if self.is_c else []


COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|\'(?:\\.|[^\'\\\n])*\'', re.S)


def strip_comments(text):
    """C without comments and without the insides of strings; the lines stay where they are."""
    def blank(match):
        piece = match.group(0)
        if piece[0] in "\"'":
            return piece[0] + piece[0]
        return "\n" * piece.count("\n")
    return COMMENT_OR_STRING.sub(blank, text)


def read_tree(root):
    files = []
    for folder in FOLDERS:
        for path in sorted((root / folder).rglob("*")):
            if not path.is_file() or UNCHECKED.intersection(path.parts):
                continue
            if path.suffix in COLUMNS_MAX or path.suffix in (".sh", ".md", ""):
                files.append(File(root, path))
    return files


# ---- the rules: each yields (path, line, text) --------------------------------------------------

def includes(file):
    for number, line in enumerate(file.lines, 1):
        match = re.match(r'\s*#\s*include\s+(["<])([^">]+)[">]', line)
        if match:
            yield number, match.group(1) == '"', match.group(2)


def layer_of(parent: str, name: str) -> int | None:
    """Return the place of a folder among those in `parent`, or None if ORDER lacks it."""
    return next((i for i, layer in enumerate(ORDER.get(parent, ["."])) if name in layer.split()), None)


def way_to(path: str) -> list[tuple[str, str]]:
    """Return the folders that lead to a file, as pairs of parent and name. The last name is "."."""
    names = [*path.split("/")[:-1], "."]
    return [("/".join(names[:depth]), name) for depth, name in enumerate(names)]


def runs_backwards(path: str, included: str) -> bool:
    """Compare the two folders at which the ways to the files part."""
    for own, other in zip(way_to(path), way_to(included)):
        if own != other:
            own_layer, other_layer = layer_of(*own), layer_of(*other)
            return own_layer is not None and other_layer is not None and other_layer > own_layer
    return False


def rule_arrows(root, files):
    """includes follow ORDER at every level, such as tools -> broker -> processors -> storage -> protocol"""
    for file in files:
        if not file.is_c or file.is_plugin:
            continue
        folder = file.path.rpartition("/")[0]
        for number, quoted, name in includes(file):
            if quoted and ("/" not in name or name.startswith(".")):
                whole = posixpath.normpath(f"{folder}/{name}")
                yield file.path, number, f'write the include from the root: "{whole}"'
            elif quoted and runs_backwards(file.path, name):
                yield file.path, number, f"{folder}/ may not know {name}"


def rule_private(root: pathlib.Path, files: list[File]) -> Iterator[tuple[str, int, str]]:
    """a private header is included only in its folder, and there by no public header"""
    for file in files:
        for number, _, name in includes(file) if file.is_c and file.folder != "tests" else ():
            inside = posixpath.dirname(name) == posixpath.dirname(file.path)
            if name in PRIVATE and not (inside and (file.suffix == ".c" or file.path in PRIVATE)):
                yield file.path, number, f"{name} is private"


def rule_order(root: pathlib.Path, files: list[File]) -> Iterator[tuple[str, int, str]]:
    """every folder of the product with C files has a place in ORDER"""
    for file in files:
        if file.is_c and file.folder != "tests":
            missing = [(parent, name) for parent, name in way_to(file.path) if layer_of(parent, name) is None]
            if missing:
                yield file.path, 1, 'ORDER["{}"] lacks "{}"'.format(*missing[0])


def rule_unit_tests(root: pathlib.Path, files: list[File]) -> Iterator[tuple[str, int, str]]:
    """the folders of unit tests have the names of the product's folders"""
    for file in files:
        folder = file.path.removeprefix("tests/unit/").rpartition("/")[0]
        if file.path.startswith("tests/unit/") and file.name.startswith("test_") and not (root / folder).is_dir():
            yield file.path, 1, f"there is no folder {folder}/"


def rule_structs(root: pathlib.Path, files: list[File]) -> Iterator[tuple[str, int, str]]:
    """no two headers define a struct of the same name"""
    first: dict[str, str] = {}
    for file in files:
        for number, line in enumerate(file.code if file.suffix == ".h" else (), 1):
            for name in re.findall(r"\b(?:struct|union) (\w+) \{", line):
                if first.setdefault(name, file.path) != file.path:
                    yield file.path, number, f"{first[name]} also defines struct {name}"


def rule_libraries(root, files):
    """libuv, liburing, librdkafka, jansson and llhttp stay where they belong"""
    for file in files:
        for number, _, name in includes(file) if file.is_c and file.folder != "tests" else ():
            if name in CONFINED and not file.path.startswith(tuple(CONFINED[name])):
                yield file.path, number, f"<{name}> belongs into {' and '.join(CONFINED[name])} only"


def rule_calls(root, files):
    """no banned calls"""
    table = {}
    for names, why, folders in BANNED:
        for name in names.split():
            table[name] = (why, folders)
    pattern = re.compile(r"(?<![\w.>])(" + "|".join(table) + r")\s*\(")
    for file in files:
        if not file.is_c or file.is_plugin:
            continue
        for number, line in enumerate(file.code, 1):
            for match in pattern.finditer(line):
                why, folders = table[match.group(1)]
                if file.folder in folders:
                    yield file.path, number, f"{match.group(1)}(): {why}"


def locale_calls(file: File) -> Iterator[tuple[int, str]]:
    reasons = {"setlocale": "the locale belongs to the program"}
    if file.folder in LIBRARY:
        reasons |= {name: why for names, why in LOCALE_CALLS for name in names.split()}
    in_c_locale = False
    for number, line in enumerate(file.code, 1):
        for name in re.findall(r"(?<![\w.>])(\w+)\s*\(", line):
            if name in ("c_locale_begin", "c_locale_end"):
                in_c_locale = name == "c_locale_begin"
            elif name in reasons:
                yield number, f"{name}(): {reasons[name]}"
            elif name in C_LOCALE_CALLS.split() and file.folder in LIBRARY and not in_c_locale:
                yield number, f"{name}(): call it between c_locale_begin and c_locale_end"


def locale_conversions(file: File) -> Iterator[tuple[int, str]]:
    for string in COMMENT_OR_STRING.finditer(file.text) if file.folder in LIBRARY else ():
        text = string.group(0).replace("%%", "")
        found = text.startswith('"') and "%Y" not in text.upper() and LOCALE_CONVERSION.search(text)  # %Y: of dates
        if found and not file.text[:string.start()].rstrip().endswith("c_format_double("):
            yield file.text.count("\n", 0, string.start()) + 1, f"{found.group(0)}: use protocol/text/c_locale.h"


def rule_locale(root: pathlib.Path, files: list[File]) -> Iterator[tuple[str, int, str]]:
    """nothing depends on the locale"""
    for file in files:
        if file.is_c and not file.is_plugin and file.folder in HOUSE and "/examples/" not in file.path:
            for number, text in (*locale_calls(file), *locale_conversions(file)):
                yield file.path, number, text


def rule_output(root, files):
    """output passes the filter of protocol/text/terminal.h"""
    pattern = re.compile(r"(?<![\w.>])(v?[fd]?printf|f?puts|f?putc|putchar|fwrite|perror|json_dumpfd?)\s*\(")
    for file in files:
        if file.folder in ("broker", "tools") and not file.is_plugin and "/examples/" not in file.path:
            for number, line in enumerate(file.code, 1):
                for match in pattern.finditer(line):
                    yield file.path, number, f"{match.group(1)}(): use protocol/text/terminal.h"


def rule_functions(root, files):
    """no function is longer than 70 lines"""
    for file in files:
        began = None
        for number, line in enumerate(file.code, 1):
            if line.startswith("{"):
                began = number
            elif line.startswith("}") and began:
                if number - began - 1 > FUNCTION_LINES_MAX:
                    yield file.path, began, f"a function of {number - began - 1} lines"
                began = None


def rule_columns(root, files):
    """no line of C is longer than 100 columns, no line of Python or Meson longer than 120"""
    for file in files:
        for number, line in enumerate(file.lines, 1):
            columns = len(line.expandtabs(8))
            if columns > COLUMNS_MAX.get(file.suffix, columns):
                yield file.path, number, f"{columns} columns"


def rule_guards(root, files):
    """every header has a guard of its own, named for the file"""
    seen = {}
    for file in files:
        if file.suffix != ".h":
            continue
        match = re.search(r"^#ifndef (\w+)\n#define (\w+)\n", file.text, re.M)
        wanted = re.sub(r"\W", "_", file.name).upper()
        if not match or match.group(1) != match.group(2) or not file.text.rstrip().endswith("#endif"):
            yield file.path, 1, "no include guard around the whole header"
        elif not match.group(1).endswith(wanted):
            yield file.path, 1, f"the guard {match.group(1)} should end with {wanted}"
        elif match.group(1) in seen:
            yield file.path, 1, f"{seen[match.group(1)]} has the same guard"
        else:
            seen[match.group(1)] = file.path


def rule_globals(root, files):
    """no mutable data outside of functions, none that is static inside of one"""
    pattern = re.compile(r"^\s*(static|_Thread_local|thread_local|__thread)\b(?!.*\bconst\b)[^(]*(;|=)")
    for file in files:
        if not file.is_c or file.folder == "tests":
            continue
        for number, line in enumerate(file.code, 1):
            if pattern.match(line):
                yield file.path, number, "mutable data belongs into an owner's struct"


def rule_typedefs(root, files):
    """structs have no typedef (the public headers have a style of their own)"""
    for file in files:
        if not file.is_c or file.is_plugin or "/include/millrace/" in file.path:
            continue
        for number, line in enumerate(file.code, 1):
            if re.match(r"\s*typedef\s+(struct|union|enum)\b", line):
                yield file.path, number, "write struct NAME"


def rule_top_level(root, files):
    """the top level holds the six folders and a few files"""
    for path in sorted(root.iterdir()):
        if path.name not in TOP_LEVEL and not path.name.startswith("build"):
            yield path.name, 1, "does not belong to the top level"


def rule_readmes(root, files):
    """every folder has a README.md of at most 60 lines"""
    for folder in ["", *FOLDERS]:
        path = root / folder / "README.md"
        name = path.relative_to(root).as_posix()
        if not path.is_file():
            yield name, 1, "is missing"
        elif len(path.read_text().splitlines()) > README_LINES_MAX and folder:
            yield name, 1, f"longer than {README_LINES_MAX} lines"


def rule_leftovers(root, files):
    """nothing is left for later or tied to one machine"""
    pattern = re.compile(r"\b(FIX" + r"ME|TO" + r"DO|X" + r"XX|HA" + r"CK)\b|/wo" + r"rk/")
    for file in files:
        for number, line in enumerate(file.lines, 1):
            match = pattern.search(line)
            if match:
                yield file.path, number, f"'{match.group(0)}'"


def rule_headers_told(root, files):
    """every .c and .h opens with a comment that says what it is"""
    for file in files:
        if file.is_c and not file.text.startswith("/*"):
            yield file.path, 1, "the first line is no comment"


RULES = [rule_arrows, rule_order, rule_unit_tests, rule_structs, rule_libraries, rule_calls, rule_locale,
         rule_functions, rule_columns, rule_guards, rule_globals, rule_typedefs, rule_top_level, rule_readmes,
         rule_leftovers, rule_headers_told, rule_output, rule_private]


def broken(root, rule, files, used):
    name = rule.__name__.removeprefix("rule_")
    for path, line, text in rule(root, files):
        if (name, path) in EXEMPT:
            used.add((name, path))
        else:
            yield f"{path}:{line}: {text}"


def check(root):
    files = read_tree(root)
    used, good = set(), True
    print(f"1..{len(RULES) + 1}")
    for number, rule in enumerate(RULES, 1):
        mistakes = list(broken(root, rule, files, used))
        for mistake in mistakes:
            print("#", mistake)
            print(mistake, file=sys.stderr)
        print("not ok" if mistakes else "ok", number, "-", rule.__doc__)
        good = good and not mistakes
    idle = sorted(set(EXEMPT) - used)
    for rule, path in idle:
        print(f"tools/checks/tidy.py: nothing needs the exemption of {path} from '{rule}' any more", file=sys.stderr)
    print("not ok" if idle else "ok", len(RULES) + 1, "- every exemption is needed")
    return good and not idle


# ---- the self-test: one planted mistake per rule ------------------------------------------------

PLANTED = {
    "arrows": ("storage/a.c", '/* a */\n#include "broker/b.h"\n'),
    "private": ("processors/loop/a.c", '/* a */\n#include "processors/task/task_internal.h"\n'),
    "order": ("processors/sql/new/a.c", "/* a */\n"),
    "unit_tests": ("tests/unit/storage/new/test_a.c", "/* a */\n"),
    "structs": ("storage/a.h", "/* a */\n#ifndef A_H\n#define A_H\nstruct first {\n};\n#endif\n"),
    "libraries": ("protocol/base/a.c", "/* a */\n#include <uv.h>\n"),
    "calls": ("storage/a.c", "/* a */\nvoid f(void)\n{\n    g(malloc(1));\n}\n"),
    "locale": ("storage/a.c", "/* a */\nvoid f(void)\n{\n    g(strtod(a, 0));\n}\n"),
    "output": ("tools/cli/a.c", "/* a */\nvoid f(void)\n{\n    puts(name);\n}\n"),
    "functions": ("storage/a.c", "/* a */\nvoid f(void)\n{\n" + "    g();\n" * 71 + "}\n"),
    "columns": ("storage/a.c", "/* " + "a" * 100 + " */\n"),
    "guards": ("storage/a.h", "/* a */\n#ifndef B_H\n#define B_H\n#endif\n"),
    "globals": ("storage/a.c", "/* a */\nstatic int count;\n"),
    "typedefs": ("storage/a.c", "/* a */\ntypedef struct { int a; } a_t;\n"),
    "top_level": ("notes.txt", "x\n"),
    "readmes": ("storage/README.md", "x\n" * 61),
    "leftovers": ("storage/a.c", "/* TO" + "DO: a */\n"),
    "headers_told": ("storage/a.c", "int a(void);\n"),
}
PLANTED_INCLUDES = [(rule, (path, f'/* a */\n#include "{name}"\n')) for rule, path, name in [
    ("arrows", "broker/config/a.c", "broker/groups/b.h"),
    ("arrows", "tools/cli/a.c", "tools/commands/topics/b.h"),
    ("arrows", "processors/sql/rows/a.c", "processors/sql/live/b.h"),
    ("arrows", "processors/state/a.c", "processors/state/tables/b.h"),
    ("arrows", "tools/commands/top/a.c", "tools/commands/b.h"),
    ("arrows", "storage/wal/a.c", "../log/b.h"),
    ("nothing", "processors/task/a.c", "processors/task/task_internal.h"),
    ("order", "broker/a.c", "broker/config/b.h"),
    ("order", "broker/config/new/a.c", "broker/config/b.h"),
    ("nothing", "processors/sql/live/a.c", "processors/sql/rows/b.h"),
    ("nothing", "storage/log/a.c", "storage/write/b.h"),
]]
PLANTED_LOCALE = [("locale", (path, f"/* a */\nvoid f(void)\n{{\n    {code}\n}}\n")) for path, code in [
    ("broker/server/a.c", 'out_printf(a, "%s is %.2f", b, c);'),
    ("broker/server/a.c", "json_dumpb(a, 0, 0, 0);"),
    ("broker/server/a.c", "a = c_locale_begin(); c_locale_end(a); regexec(b);"),
    ("tools/cli/a.c", 'setlocale(LC_ALL, "");'),
]]
CLEAN = ("storage/a.c", '/* a */\n#include "protocol/base/mem.h"\nstatic const int one = 1;\n'
         'void f(void)\n{\n    mem_free(0); /* free() and "malloc(" in a comment */\n    t->free("open(");\n'
         '    a = c_locale_begin(); regexec(c_format_double("%g", b), "100%% full"); c_locale_end(a);\n'
         + "    g();\n" * 67 + "}\n")


def tree_with(directory, planted):
    root = pathlib.Path(directory)
    for folder in ["", *FOLDERS]:
        (root / folder).mkdir(exist_ok=True)
        (root / folder / "README.md").write_text("# readme\n")
    (root / "storage/first.h").write_text("/* a */\n#ifndef FIRST_H\n#define FIRST_H\nstruct first {\n};\n#endif\n")
    if planted:
        (root / planted[0]).parent.mkdir(parents=True, exist_ok=True)
        (root / planted[0]).write_text(planted[1])
    return root


def self_test():
    cases = [*PLANTED.items(), *PLANTED_INCLUDES, *PLANTED_LOCALE, ("nothing", CLEAN)]
    good = True
    print(f"1..{len(cases)}")
    for number, (expected, planted) in enumerate(cases, 1):
        with tempfile.TemporaryDirectory() as directory:
            root = tree_with(directory, planted)
            files = read_tree(root)
            found = {rule.__name__.removeprefix("rule_") for rule in RULES if list(rule(root, files))}
        right = found == ({expected} - {"nothing"})
        good = good and right
        print("ok" if right else "not ok", number, f"- a planted mistake is found by: {expected}")
        if not right:
            print(f"# found by {sorted(found)}")
    if set(PLANTED) != {rule.__name__.removeprefix("rule_") for rule in RULES}:
        sys.exit("tidy.py: a rule without a planted mistake")
    return good


if __name__ == "__main__":
    if sys.argv[1:] == ["--self-test"]:
        sys.exit(0 if self_test() else 1)
    sys.exit(0 if check(ROOT) else 1)
