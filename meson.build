project('millrace', 'c',
  version: '0.1.0',
  license: 'Apache-2.0',
  meson_version: '>=1.0.0',
  default_options: ['c_std=gnu11', 'warning_level=3', 'buildtype=release', 'debug=true', 'b_ndebug=false'])

cc = meson.get_compiler('c')
add_project_arguments('-D_GNU_SOURCE', '-DMILLRACE_VERSION="@0@"'.format(meson.project_version()),
  language: 'c')
add_project_arguments(cc.get_supported_arguments([
  '-Wconversion', '-Wshadow', '-Wstrict-prototypes', '-Wmissing-prototypes', '-Wold-style-definition',
  '-Wswitch-enum', '-Wvla', '-Wundef', '-Wwrite-strings', '-Wcast-qual', '-Wformat=2',
  '-Wimplicit-fallthrough', '-Wno-unused-parameter', '-Wno-missing-field-initializers', '-Wno-sign-conversion', '-Wno-overlength-strings', '-Wno-gnu-statement-expression',
  '-fno-strict-aliasing', '-fno-common', '-fno-omit-frame-pointer', '-fstack-protector-strong',
]), language: 'c')

# What UBSan finds must fail the test that meets it; by default it only prints.
if get_option('b_sanitize').contains('undefined')
  add_project_arguments('-fno-sanitize-recover=undefined', language: 'c')
endif

# libFuzzer's counters in the product's libraries, for tests/fuzz/. Only a clang build with AddressSanitizer has them.
# They cost the other tests of that build little time. Tracing comparisons, too, makes the decoders 70 % slower: a build
# for long searches does it with -Dc_args=-fsanitize=fuzzer-no-link.
fuzz_search = cc.get_id() == 'clang' and get_option('b_sanitize').contains('address')
coverage_args = fuzz_search ? ['-fsanitize-coverage=inline-8bit-counters,pc-table'] : []

# Every include names its folder ("protocol/base/mem.h"), so the arrows between folders can be checked.
root_include = include_directories('.')
python = find_program('python3')
uv_dep = dependency('libuv')
uring_dep = dependency('liburing')
xxhash_dep = dependency('libxxhash')
threads_dep = dependency('threads')

subdir('protocol')
subdir('storage')
subdir('processors')
subdir('broker')

# Another project gets only the library, by dependency('millrace'). The rest would need more packages.
if meson.is_subproject()
  subdir_done()
endif
subdir('tools')

# The two programs; both lie side by side here, so that one finds the other.
millrace_client_exe = executable('millrace-client', tools_client_main, dependencies: [tools_client_dep],
  install: true, install_dir: get_option('prefix') / 'libexec' / 'millrace')
millrace_exe = executable('millrace', tools_millrace_main,
  dependencies: [tools_text_dep, broker_dep, client_file_dep], install: true)

subdir('tools/packages')
subdir('tests')
