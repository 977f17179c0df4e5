protocol_sources = files(
  'base/arena.c',
  'base/buffer.c',
  'base/bytes.c',
  'base/crc32c.c',
  'base/heap.c',
  'base/mem.c',
  'base/mem_headers.c',
  'base/murmur2.c',
  'base/process.c',
  'base/random.c',
  'base/scope.c',
  'base/thread.c',
  'base/tree.c',
  'base/varint.c',
  'kafka/batch.c',
  'kafka/codec.c',
  'kafka/compress.c',
  'kafka/error.c',
  'kafka/frame.c',
  'kafka/header.c',
  'kafka/record.c',
  'kafka/uuid.c',
  'text/base64.c',
  'text/c_locale.c',
  'text/encoding.c',
  'text/nearest.c',
  'text/terminal.c',
  'text/url_passwords.c',
)

subdir('base')
subdir('kafka')
codec_deps = [dependency('zlib'), dependency('snappy'), dependency('liblz4'), dependency('libzstd')]

protocol_lib = static_library('protocol', protocol_sources, messages, crc32c_tables,
  include_directories: root_include, dependencies: codec_deps, c_args: coverage_args)
protocol_dep = declare_dependency(link_with: protocol_lib, include_directories: root_include,
  sources: messages[0])
